"""The objects of a deployer of the platform that it must not create on Talos."""

from collections.abc import Collection

from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.deployers import DEPLOYER_KINDS
from portkey_migrate.inspection.assignment.objects import short_kind
from portkey_migrate.inspection.platform.fates import Fates

_PARENTS = (*DEPLOYER_KINDS, "ApplicationSet")
#: These end by themselves, or `migrate` does not list them.
_CAN_BE_ABSENT = ("Job", "Pod", "ReplicationDestination", "VolumeSnapshot", "Endpoints", "Lease")


def obstacle_for_git(fates: Fates, keys: Collection[ObjectKey], waiting: Collection[str]) -> str:
    """Why GitOps on Talos must not deploy these objects; "" if it may. `waiting`: the apps that it must not start."""
    for key in sorted(keys):
        name = f"{short_kind(key)} {key.name}"
        if key.kind in _PARENTS:
            return f"it deploys {name}, which could start apps"
        if key not in fates.assignment.objects:
            if key.kind in _CAN_BE_ABSENT:
                continue
            return f"it deploys {name}, which K3s lacks"
        fate = fates.of(key)
        late = sorted(set(waiting).intersection(fates.assignment.places[key].apps))
        if fate.way == "moves" and key.kind != "Namespace" and late:
            return f"it deploys objects of {late[0]}, which is not committed"
        if not fate.suits_git or not fate.way:
            return f"it deploys objects that stay on K3s, as {fate.reason}"
    return ""
