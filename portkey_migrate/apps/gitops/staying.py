"""Divides the objects of a deployer of the platform into those that it deploys on Talos too, and those that it must not create there."""

from collections.abc import Collection, Mapping
from typing import NamedTuple

from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.deployers import DEPLOYER_KINDS
from portkey_migrate.inspection.assignment.objects import short_kind
from portkey_migrate.inspection.platform.fates import Fates

CHILDREN = (*DEPLOYER_KINDS, "ApplicationSet")
#: These end by themselves, or `migrate` does not list them.
_CAN_BE_ABSENT = ("Job", "Pod", "ReplicationDestination", "VolumeSnapshot", "Endpoints", "Lease")


class Division(NamedTuple):
    left_out: Mapping[ObjectKey, str]  # each with the reason
    obstacle: str  # why nothing is left for the deployer to do on Talos; "": Talos gets it


def divide(fates: Fates, deployed: Collection[ObjectKey], waiting: Collection[str] = ()) -> Division:
    """`waiting`: the apps that the deployer must not start."""
    left_out = {key: reason for key in sorted(deployed) if (reason := _reason(fates, key, waiting))}
    is_parent = any(key.kind in CHILDREN for key in left_out)
    loses_a_workload = any(key in fates.assignment.index.workloads for key in left_out)
    # Talos' root has the AppProjects that Applications need, and the CRDs of a component that stays have nothing to serve.
    incidental = {"Namespace": bool(left_out), "AppProject": is_parent, "CustomResourceDefinition": loses_a_workload}
    if any(key not in left_out and not incidental.get(key.kind) for key in deployed):
        return Division(left_out, "")
    if not left_out:
        return Division(left_out, "it deploys nothing on K3s")
    telling = max(left_out, key=lambda key: (key in fates.assignment.index.workloads, key.kind not in CHILDREN))
    return Division(left_out, f"it deploys {left_out[telling]}")


def _reason(fates: Fates, key: ObjectKey, waiting: Collection[str]) -> str:
    """What an object is that GitOps must not create on Talos; "" if it may."""
    name = f"{short_kind(key)} {key.name}"
    if key.kind in CHILDREN:
        return f"{name}, which could start apps"
    if key not in fates.assignment.objects:
        return "" if key.kind in _CAN_BE_ABSENT else f"{name}, which K3s lacks"
    fate = fates.of(key)
    late = sorted(set(waiting).intersection(fates.assignment.places[key].apps))
    if fate.way == "moves" and key.kind != "Namespace" and late:
        return f"objects of {late[0]}, which is not committed"
    return "" if fate.suits_git and fate.way else f"objects that stay on K3s, as {fate.reason}"
