"""The state machines of a node: one that is converted while K3s runs, one that is converted while everything is stopped, and a new one."""

from portkey_migrate.moves.state_machines.lifecycle import PLAN_ALLOWS_IT, ROLLBACK_CAN_END, Arrow, Lifecycle, advance, back, repeat, stay
from portkey_migrate.moves.state_machines.triggers import ABORT, RESOLVE, ROLLBACK

STATES = ("k3s", "drained", "removed", "detached", "installed", "joined")
STATES_OF_A_NEW_NODE = ("absent", "provisioned", "installed", "joined")

#: Before a machine is changed.
CONVERSION = (
    "addresses-have-one-owner",
    "control-planes-accept-pods",
    "disk-for-talos-is-certain",
    "etcd-snapshot-is-fresh",
    "installer-image-exists",
    "k3s-api-is-elsewhere",
    "k3s-service-can-be-controlled",
    "machine-firmware-fits",
    "machine-reaches-what-talos-needs",
    "network-fits-talos",
    "no-program-is-lost-with-the-node",
    "node-disk-has-no-data",
    "permissions-suffice",
    "proxmox-has-room",
    "talos-configuration-is-valid",
    "talos-etcd-is-healthy",
    "talos-iso-exists",
    "talos-protects-like-k3s",
    "talos-secrets-fit",
    "talos-signs-like-k3s",
    "talosctl-has-the-machines-version",
    "vm-can-be-changed",
    "vm-id-is-free",
    "vm-is-the-machine",
    "vm-snapshot-exists",
)
#: Only if K3s goes on running.
DRAIN = (
    "backup-is-fresh",
    "drained-pods-come-back",
    "images-fit-the-machines",
    "k3s-keeps-quorum",
    "longhorn-volumes-are-redundant",
    "no-data-ends-with-a-pod",
    "no-name-ends-with-k3s",
    "plan-can-finish",
    "pods-fit-on-other-nodes",
    "reboots-are-paused",
    "starts-need-no-person",
    "talos-disks-have-room",
    "talos-gets-the-options",
    "talos-gets-the-registries",
    "talos-has-the-backups",
    "waiting-apps-can-move",
)


def _ways_back(states: tuple[str, ...]) -> tuple[Arrow, ...]:
    return (
        back(ROLLBACK, states, states[0], "undos-are-known", *ROLLBACK_CAN_END, "operator-agrees", "operator-can-answer", "k3s-disk-is-whole"),
        back(ABORT, states, states[0], "rollback-is-safe", "vm-holds-no-data", "undos-are-known"),
        stay(RESOLVE, states, "operator-agrees"),
    )


CONVERTED = Lifecycle(
    states=STATES,
    gates=("joined",),
    resting=("installed",),  # it waits for the bootstrap of etcd, which is a task of its own
    arrows=(
        advance("k3s", "drained", *PLAN_ALLOWS_IT, "operator-can-answer", checks=CONVERSION + DRAIN),
        advance("drained", "removed"),
        advance("removed", "detached"),
        advance("detached", "installed"),
        advance("installed", "joined", *PLAN_ALLOWS_IT, "operator-can-answer"),
        repeat(("detached", "installed"), "installed"),
        *_ways_back(STATES),
    ),
)

STOPPED = CONVERTED._replace(
    arrows=(
        advance("k3s", "detached", *PLAN_ALLOWS_IT, "operator-can-answer", checks=CONVERSION),
        advance("detached", "installed"),
        advance("installed", "joined", *PLAN_ALLOWS_IT, "operator-can-answer"),
        repeat(("detached", "installed"), "installed"),
        *_ways_back(STATES),
    ),
)

NEW = Lifecycle(
    states=STATES_OF_A_NEW_NODE,
    gates=("joined",),
    resting=("provisioned", "installed"),
    arrows=(
        advance("absent", "provisioned", *PLAN_ALLOWS_IT, "operator-can-answer", checks=CONVERSION + DRAIN),
        advance("provisioned", "installed", *PLAN_ALLOWS_IT, "operator-can-answer"),
        advance("installed", "joined", *PLAN_ALLOWS_IT, "operator-can-answer"),
        repeat(("provisioned", "installed"), "installed"),
        *_ways_back(STATES_OF_A_NEW_NODE),
    ),
)
