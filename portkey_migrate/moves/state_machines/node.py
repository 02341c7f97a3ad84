"""The state machines of a node: one that is converted while K3s runs, one that is converted while everything is stopped, and a new one."""

from __future__ import annotations

from portkey_migrate.moves.state_machines.lifecycle import Arrow, Lifecycle, advance, back, stay
from portkey_migrate.moves.state_machines.rules import (
    OPERATOR_AGREES,
    OPERATOR_CAN_ANSWER,
    PLAN_ALLOWS_IT,
    ROLLBACK_CAN_END,
    ROLLBACK_IS_SAFE,
    UNDOS_ARE_KNOWN,
    VM_HOLDS_NO_DATA,
)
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
    "network-fits-talos",
    "node-disk-has-no-data",
    "permissions-suffice",
    "proxmox-has-room",
    "talos-configuration-is-valid",
    "talos-etcd-is-healthy",
    "talos-iso-exists",
    "talos-secrets-fit",
    "talosctl-has-the-machines-version",
    "vm-can-be-changed",
    "vm-id-is-free",
    "vm-is-the-machine",
    "vm-snapshot-exists",
)
#: Only if K3s goes on running.
DRAIN = (
    "drained-pods-come-back",
    "k3s-keeps-quorum",
    "no-name-ends-with-k3s",
    "plan-can-finish",
    "pods-fit-on-other-nodes",
    "reboots-are-paused",
    "talos-disks-have-room",
    "talos-gets-the-registries",
)


def _ways_back(states: tuple[str, ...]) -> tuple[Arrow, ...]:
    return (
        back(ROLLBACK, states, states[0], UNDOS_ARE_KNOWN, *ROLLBACK_CAN_END, OPERATOR_AGREES, OPERATOR_CAN_ANSWER),
        back(ABORT, states, states[0], ROLLBACK_IS_SAFE, VM_HOLDS_NO_DATA, UNDOS_ARE_KNOWN),
        stay(RESOLVE, states, OPERATOR_AGREES),
    )


CONVERTED = Lifecycle(
    states=STATES,
    gates=("joined",),
    resting=("installed",),  # it waits for the bootstrap of etcd, which is a task of its own
    arrows=(
        advance("k3s", "drained", *PLAN_ALLOWS_IT, OPERATOR_CAN_ANSWER, *CONVERSION, *DRAIN),
        advance("drained", "removed"),
        advance("removed", "detached"),
        advance("detached", "installed"),
        advance("installed", "joined", *PLAN_ALLOWS_IT, OPERATOR_CAN_ANSWER),
        *_ways_back(STATES),
    ),
)

STOPPED = CONVERTED._replace(
    arrows=(
        advance("k3s", "detached", *PLAN_ALLOWS_IT, OPERATOR_CAN_ANSWER, *CONVERSION),
        advance("detached", "installed"),
        advance("installed", "joined", *PLAN_ALLOWS_IT, OPERATOR_CAN_ANSWER),
        *_ways_back(STATES),
    ),
)

NEW = Lifecycle(
    states=STATES_OF_A_NEW_NODE,
    gates=("joined",),
    resting=("provisioned", "installed"),
    arrows=(
        advance("absent", "provisioned", *PLAN_ALLOWS_IT, OPERATOR_CAN_ANSWER, *CONVERSION, *DRAIN),
        advance("provisioned", "installed", *PLAN_ALLOWS_IT, OPERATOR_CAN_ANSWER),
        advance("installed", "joined", *PLAN_ALLOWS_IT, OPERATOR_CAN_ANSWER),
        *_ways_back(STATES_OF_A_NEW_NODE),
    ),
)
