"""The state machine of an app."""

from __future__ import annotations

from portkey_migrate.moves.state_machines.lifecycle import PLAN_ALLOWS_IT, ROLLBACK_CAN_END, Lifecycle, advance, back, jump, stay
from portkey_migrate.moves.state_machines.triggers import ABORT, ADOPT, COMPLETE, CONTINUE, FINISH, FORGET, RESOLVE, ROLLBACK, WAIVE

FORGOTTEN = "forgotten"
STATES = ("planned", "prepared", "quiesced", "transferred", "started", "routed", "protected", "committed", "reclaimed", FORGOTTEN)

#: Before anything is created on Talos.
PREPARATION = (
    "addresses-can-move",
    "api-server-works-without-the-app",
    "app-is-as-planned",
    "app-is-not-on-the-target",
    "app-keeps-no-data",
    "app-needs-no-cluster-ip",
    "app-needs-no-host-port",
    "app-needs-no-peer-address",
    "app-needs-no-udp-relay",
    "app-starts-without-its-hosts",
    "app-trusts-the-new-proxies",
    "awaited-jobs-are-on-target",
    "backup-is-fresh",
    "backup-keeps-three",
    "backups-can-continue",
    "callers-still-reach-the-app",
    "claim-is-bound",
    "claim-name-is-free",
    "claims-fit-their-definitions",
    "clusters-are-different",
    "csi-secrets-are-there",
    "databases-can-be-read",
    "dns-has-one-owner",
    "dns-is-recorded",
    "dns-names-are-kept",
    "fence-blocks-only-its-app",
    "flux-can-take-over",
    "flux-mounts-no-copied-folder",
    "flux-pause-is-tolerated",
    "folders-have-no-other-writers",
    "gitops-pause-is-tolerated",
    "helper-pods-fit",
    "host-paths-exist-on-talos",
    "hosts-answer-before-the-move",
    "image-names-are-plain",
    "images-fit-the-machines",
    "k3s-does-not-deploy-the-app",
    "kinds-are-served",
    "local-time-is-kept",
    "move-works-without-the-app",
    "no-data-ends-with-a-pod",
    "node-ports-are-free",
    "node-selectors-match",
    "nothing-else-mounts-the-volume",
    "permissions-suffice",
    "relays-fit",
    "routes-are-served",
    "same-ceph",
    "scalers-are-paused",
    "secret-generator-is-quiet",
    "secrets-are-equal",
    "secrets-are-there",
    "settings-are-on-target",
    "source-is-serving",
    "stand-in-is-current",
    "start-fits-the-limit",
    "starts-need-no-person",
    "statefulsets-keep-their-claims",
    "stop-fits-the-limit",
    "storage-drivers-are-on-target",
    "talos-kernel-suffices",
    "target-allows-the-sysctls",
    "target-enforces-policies",
    "target-gitops-is-paused",
    "target-nodes-are-ready",
    "tls-secret-is-there",
    "tokens-can-be-reviewed",
    "tunnel-reaches-all-routes",
    "usb-device-can-be-mapped",
    "vm-snapshot-exists",
    "vm-snapshot-is-fresh",
)
#: Before users can notice the move. Days can have passed since the preparation, so many of its checks run again.
CUTOVER = (
    "addresses-can-move",
    "api-server-works-without-the-app",
    "app-needs-no-cluster-ip",
    "app-needs-no-host-port",
    "app-needs-no-udp-relay",
    "app-starts-without-its-hosts",
    "app-trusts-the-new-proxies",
    "awaited-jobs-are-on-target",
    "backup-is-fresh",
    "backup-is-real",
    "backup-keeps-three",
    "callers-still-reach-the-app",
    "claim-is-bound",
    "claim-name-is-free",
    "clients-know-the-address",
    "clusters-are-different",
    "csi-secrets-are-there",
    "dns-has-one-owner",
    "dns-is-recorded",
    "dns-names-are-kept",
    "fence-blocks-only-its-app",
    "fences-are-in-place",
    "folders-have-no-other-writers",
    "hosts-answer-before-the-move",
    "image-names-are-plain",
    "images-fit-the-machines",
    "local-time-is-kept",
    "move-works-without-the-app",
    "no-data-ends-with-a-pod",
    "node-selectors-match",
    "nothing-else-mounts-the-volume",
    "objects-are-as-prepared",
    "objects-are-healthy",
    "only-nodes-reach-called-services",
    "permissions-suffice",
    "relays-are-ready",
    "restic-has-one-writer",
    "rollback-is-possible",
    "same-ceph",
    "scalers-are-paused",
    "secret-generator-is-quiet",
    "secrets-are-equal",
    "settings-are-on-target",
    "source-is-serving",
    "stand-ins-are-ready",
    "start-fits-the-limit",
    "starts-need-no-person",
    "statefulsets-keep-their-claims",
    "stop-fits-the-limit",
    "storage-drivers-are-on-target",
    "talos-kernel-suffices",
    "target-admits-the-pods",
    "target-allows-the-sysctls",
    "target-enforces-policies",
    "target-gitops-is-paused",
    "target-ingress-answers",
    "target-nodes-are-ready",
    "tls-secret-is-there",
    "tokens-can-be-reviewed",
    "tunnel-reaches-all-routes",
    "usb-device-can-be-mapped",
    "vm-snapshot-exists",
    "volsync-is-idle",
    "volume-is-retained",
)
#: If everything moves at once, K3s answers in the place of Talos. `begin-downtime` asks again, while all apps still run.
PREPARATION_AT_ONCE = tuple(sorted((*PREPARATION, "copies-are-valid", "images-outlive-k3s")))
#: Before an app stops, if everything moves at once. `plan-can-finish` runs them for all apps before the first one stops.
STOP_AT_ONCE = (
    "app-needs-no-cluster-ip",
    "app-trusts-the-new-proxies",
    "host-paths-exist-on-talos",
    "local-time-is-kept",
    "node-selectors-match",
    "nothing-else-mounts-the-volume",
    "objects-are-as-prepared",
    "secrets-are-equal",
    "target-allows-the-sysctls",
    "target-enforces-policies",
)
#: Before Talos makes backups, and the soak begins.
PROTECTION = (
    "permissions-suffice",
    "restic-has-one-writer",
    "rollback-is-possible",
    "target-gitops-is-paused",
    "target-repository-is-its-own",
)
#: After the soak.
RELEASE = (
    "dns-has-one-owner",
    "objects-are-healthy",
    "permissions-suffice",
    "rollback-is-possible",
)

_BEGUN = STATES[1:-2]
_REQUESTED = ("undos-are-known", "talos-can-be-changed", *ROLLBACK_CAN_END, "operator-agrees", "operator-can-answer")
WAYS_BACK = (
    back(ROLLBACK, _BEGUN, "prepared", *_REQUESTED),
    back(ABORT, _BEGUN, "prepared", "rollback-is-safe", "undos-are-known"),
    back(WAIVE, _BEGUN, "prepared", "operator-agrees", "operator-can-answer"),
    back(CONTINUE, _BEGUN, "prepared", "undos-are-known"),
    back(ROLLBACK, ("planned", "prepared"), "planned", *_REQUESTED),
    back(ABORT, ("planned",), "planned", "rollback-is-safe", "undos-are-known"),
    stay(COMPLETE, STATES, "talos-can-be-changed", "operator-can-answer"),
    stay(RESOLVE, STATES, "operator-agrees"),
)
_ADOPTION = jump(ADOPT, STATES[: STATES.index("protected")], "routed", "rollback-is-complete", "runs-only-on-talos", "operator-agrees")
_ENDS = (jump(FINISH, ("committed",), "reclaimed"), jump(FORGET, STATES[:-1], FORGOTTEN, "is-gone", "operator-agrees"))

#: The app moves while both clusters run.
ONE_BY_ONE = Lifecycle(
    states=STATES,
    gates=("prepared", "protected", "committed"),
    prepared="prepared",
    soaks=("protected",),
    one_way=("reclaimed", FORGOTTEN),
    arrows=(
        advance("planned", "prepared", *PLAN_ALLOWS_IT, "operator-can-answer", checks=PREPARATION),
        advance("prepared", "quiesced", *PLAN_ALLOWS_IT, "prepared-objects-exist", "operator-can-answer", "window-is-open", checks=CUTOVER),
        advance("quiesced", "transferred"),
        advance("transferred", "started"),
        advance("started", "routed", checks=CUTOVER),  # only for an app that still serves its users on K3s: see `Lifecycle.of`
        advance("routed", "protected", checks=PROTECTION),
        advance("protected", "committed", *PLAN_ALLOWS_IT, "soak-is-over", "operator-can-answer", checks=RELEASE),
        *WAYS_BACK,
        _ADOPTION,
        *_ENDS,
    ),
)

#: All apps stop, and wait in `transferred` until the machines run Talos. The two clusters never run together, so no later check can compare them.
ALL_AT_ONCE = ONE_BY_ONE._replace(
    gates=("prepared", "transferred", "protected", "committed"),
    arrows=(
        advance("planned", "prepared", *PLAN_ALLOWS_IT, "operator-can-answer", checks=PREPARATION_AT_ONCE),
        advance("prepared", "quiesced", *PLAN_ALLOWS_IT, "prepared-objects-exist", "operator-can-answer", "window-is-open", checks=STOP_AT_ONCE),
        advance("quiesced", "transferred"),
        advance("transferred", "started", *PLAN_ALLOWS_IT, "operator-can-answer"),
        advance("started", "routed"),
        advance("routed", "protected"),
        advance("protected", "committed", *PLAN_ALLOWS_IT, "soak-is-over", "operator-can-answer", checks=("objects-are-healthy",)),
        *WAYS_BACK,
        _ADOPTION,
        *_ENDS,
    ),
)

#: The operator has moved the app. Nothing was prepared for it, and it has no soak.
ADOPTED = ONE_BY_ONE._replace(
    gates=("committed",),
    prepared="",
    soaks=(),
    arrows=(
        _ADOPTION,
        advance("routed", "committed"),
        back(ROLLBACK, ("routed", "committed"), "planned", "undos-are-known", *ROLLBACK_CAN_END, "operator-agrees", "operator-can-answer"),
        stay(RESOLVE, STATES, "operator-agrees"),
        *_ENDS,
    ),
)
