"""The state machine of an app."""

from __future__ import annotations

from portkey_migrate.moves.state_machines.lifecycle import Lifecycle, advance, back, jump, stay
from portkey_migrate.moves.state_machines.rules import (
    IS_GONE,
    OPERATOR_AGREES,
    OPERATOR_CAN_ANSWER,
    PLAN_ALLOWS_IT,
    PREPARED_OBJECTS_EXIST,
    ROLLBACK_CAN_END,
    ROLLBACK_IS_COMPLETE,
    ROLLBACK_IS_SAFE,
    RUNS_ONLY_ON_TALOS,
    SOAK_IS_OVER,
    TALOS_CAN_BE_CHANGED,
    UNDOS_ARE_KNOWN,
    WINDOW_IS_OPEN,
)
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
    "app-needs-no-peer-address",
    "app-needs-no-udp-relay",
    "backup-is-fresh",
    "backup-keeps-three",
    "callers-still-reach-the-app",
    "claim-is-bound",
    "claim-name-is-free",
    "clusters-are-different",
    "csi-secrets-are-there",
    "databases-can-be-read",
    "dns-has-one-owner",
    "dns-names-are-kept",
    "fence-blocks-only-its-app",
    "folders-have-no-other-writers",
    "gitops-pause-is-tolerated",
    "helper-pods-fit",
    "host-paths-exist-on-talos",
    "hosts-answer-before-the-move",
    "image-names-are-plain",
    "kinds-are-served",
    "node-ports-are-free",
    "node-selectors-match",
    "nothing-else-mounts-the-volume",
    "permissions-suffice",
    "relays-fit",
    "routes-are-served",
    "same-ceph",
    "secret-generator-is-quiet",
    "secrets-are-equal",
    "secrets-are-there",
    "source-is-serving",
    "stand-in-is-current",
    "statefulsets-keep-their-claims",
    "storage-drivers-are-on-target",
    "target-enforces-policies",
    "target-gitops-is-paused",
    "target-nodes-are-ready",
    "tls-secret-is-there",
    "vm-snapshot-exists",
    "vm-snapshot-is-fresh",
)
#: Before users can notice the move. Days can have passed since the preparation, so many of its checks run again.
CUTOVER = (
    "addresses-can-move",
    "api-server-works-without-the-app",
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
    "dns-names-are-kept",
    "fence-blocks-only-its-app",
    "fences-are-in-place",
    "folders-have-no-other-writers",
    "hosts-answer-before-the-move",
    "image-is-on-the-target",
    "image-names-are-plain",
    "node-selectors-match",
    "nothing-else-mounts-the-volume",
    "objects-are-as-prepared",
    "only-nodes-reach-called-services",
    "permissions-suffice",
    "relays-are-ready",
    "restic-has-one-writer",
    "rollback-is-possible",
    "same-ceph",
    "secret-generator-is-quiet",
    "secrets-are-equal",
    "source-is-serving",
    "stand-ins-are-ready",
    "statefulsets-keep-their-claims",
    "storage-drivers-are-on-target",
    "target-admits-the-pods",
    "target-gitops-is-paused",
    "target-ingress-answers",
    "target-nodes-are-ready",
    "tls-secret-is-there",
    "volsync-is-idle",
    "volume-is-retained",
)
#: Before an app stops, if everything moves at once. `plan-can-finish` runs them for all apps before the first one stops.
STOP_AT_ONCE = (
    "host-paths-exist-on-talos",
    "nothing-else-mounts-the-volume",
    "objects-are-as-prepared",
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
    "permissions-suffice",
    "rollback-is-possible",
)

_BEGUN = STATES[1:-2]
_REQUESTED = (UNDOS_ARE_KNOWN, TALOS_CAN_BE_CHANGED, *ROLLBACK_CAN_END, OPERATOR_AGREES, OPERATOR_CAN_ANSWER)
WAYS_BACK = (
    back(ROLLBACK, _BEGUN, "prepared", *_REQUESTED),
    back(ABORT, _BEGUN, "prepared", ROLLBACK_IS_SAFE, UNDOS_ARE_KNOWN),
    back(WAIVE, _BEGUN, "prepared", OPERATOR_AGREES, OPERATOR_CAN_ANSWER),
    back(CONTINUE, _BEGUN, "prepared", UNDOS_ARE_KNOWN),
    back(ROLLBACK, ("planned", "prepared"), "planned", *_REQUESTED),
    back(ABORT, ("planned",), "planned", ROLLBACK_IS_SAFE, UNDOS_ARE_KNOWN),
    stay(COMPLETE, STATES, TALOS_CAN_BE_CHANGED, OPERATOR_CAN_ANSWER),
    stay(RESOLVE, STATES, OPERATOR_AGREES),
)
_ADOPTION = jump(ADOPT, STATES[: STATES.index("protected")], "routed", ROLLBACK_IS_COMPLETE, RUNS_ONLY_ON_TALOS, OPERATOR_AGREES)
_ENDS = (jump(FINISH, ("committed",), "reclaimed"), jump(FORGET, STATES[:-1], FORGOTTEN, IS_GONE, OPERATOR_AGREES))

#: The app moves while both clusters run.
ONE_BY_ONE = Lifecycle(
    states=STATES,
    gates=("prepared", "protected", "committed"),
    prepared="prepared",
    soaks=("protected",),
    one_way=("reclaimed", FORGOTTEN),
    arrows=(
        advance("planned", "prepared", *PLAN_ALLOWS_IT, OPERATOR_CAN_ANSWER, *PREPARATION),
        advance("prepared", "quiesced", *PLAN_ALLOWS_IT, PREPARED_OBJECTS_EXIST, OPERATOR_CAN_ANSWER, WINDOW_IS_OPEN, *CUTOVER),
        advance("quiesced", "transferred"),
        advance("transferred", "started"),
        advance("started", "routed", *CUTOVER),  # only for an app that still serves its users on K3s: see `Lifecycle.of`
        advance("routed", "protected", *PROTECTION),
        advance("protected", "committed", *PLAN_ALLOWS_IT, SOAK_IS_OVER, OPERATOR_CAN_ANSWER, *RELEASE),
        *WAYS_BACK,
        _ADOPTION,
        *_ENDS,
    ),
)

#: All apps stop, and wait in `transferred` until the machines run Talos. The two clusters never run together, so no later check can compare them.
ALL_AT_ONCE = ONE_BY_ONE._replace(
    gates=("prepared", "transferred", "protected", "committed"),
    arrows=(
        advance("planned", "prepared", *PLAN_ALLOWS_IT, OPERATOR_CAN_ANSWER, *PREPARATION),
        advance("prepared", "quiesced", *PLAN_ALLOWS_IT, PREPARED_OBJECTS_EXIST, OPERATOR_CAN_ANSWER, WINDOW_IS_OPEN, *STOP_AT_ONCE),
        advance("quiesced", "transferred"),
        advance("transferred", "started", *PLAN_ALLOWS_IT, OPERATOR_CAN_ANSWER),
        advance("started", "routed"),
        advance("routed", "protected"),
        advance("protected", "committed", *PLAN_ALLOWS_IT, SOAK_IS_OVER, OPERATOR_CAN_ANSWER),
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
        back(ROLLBACK, ("routed", "committed"), "planned", UNDOS_ARE_KNOWN, *ROLLBACK_CAN_END, OPERATOR_AGREES, OPERATOR_CAN_ANSWER),
        stay(RESOLVE, STATES, OPERATOR_AGREES),
        *_ENDS,
    ),
)
