"""Checks that an app keeps its claims while it is scaled to 0, and starts again on the volumes that it had."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.checks import WITH_DATA, check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import is_stateful_set
from portkey_migrate.core.model import CLUSTERS, Ref, Volume, escape_key, value_at
from portkey_migrate.core.model.results import CheckResult, block, first_problem, ok
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import shell_line

_POLICY = "persistentVolumeClaimRetentionPolicy"
_RETAIN = {"whenScaled": "Retain", "whenDeleted": "Retain"}
#: Annotation of a claim on K3s. Its value is the recorded volume, in place of which the operator accepts the claim's own.
REPLACES = "portkey-migrate.io/replaces"
_CASE = "test_claims.py::test_statefulset_never_loses_its_claim"


@check(data=WITH_DATA, real_case=_CASE, needs_target=False, sources="facts/kubernetes#claims-of-a-statefulset")
def statefulsets_keep_their_claims(context: Context) -> CheckResult:
    """No StatefulSet of the app deletes its claims when it is scaled to 0 or deleted. A move and its rollback do both."""
    members = [member for member in inventory_of(context).members if is_stateful_set(member.kind)]
    for side in ("target",) if context.rolling_back else context.sides:  # a rollback stops nothing on K3s
        for member in members:
            spec = value_at(context.get(member.ref(side)).object, "spec") or {}
            deletes = [when for when in _RETAIN if value_at(spec, f"{_POLICY}.{when}") == "Delete"]
            if deletes and (spec.get("volumeClaimTemplates") or value_at(spec, "storage.volumeClaimTemplate")):
                patch = ["patch", member.kind.lower(), member.name, "--type=merge", "-p", json.dumps({"spec": {_POLICY: _RETAIN}})]
                fix = ["set Retain where the app is defined (Git, or the values of its chart), or:", _kubectl(context, side, member.namespace, patch)]
                kind = member.kind.partition(".")[0]
                what = f"{kind} {member.name} on {CLUSTERS[side]} would delete its claims: its {_POLICY} has {deletes[0]}: Delete"
                return block(what, fix, value="Delete", threshold="Retain", cluster=side)
    return ok("no StatefulSet deletes its claims", cluster="both")


@check(real_case=_CASE, reads=("source",), sources="facts/kubernetes#claims-of-a-statefulset")
def claims_have_their_volumes(context: Context) -> CheckResult:
    """Each claim of the app on K3s still has the volume that it had before the move, so the app does not start on an empty one."""
    results = (_has_its_volume(context, volume) for volume in inventory_of(context).volumes)
    return first_problem(results, none=ok("the app has no claim", cluster="source"))


def volume_in_use(context: Context, volume: Volume) -> str:
    """The PersistentVolume on which the app starts on K3s: the recorded one, unless the operator has accepted another."""
    return _wanted_volume(context.get(Ref("source", "PersistentVolumeClaim", volume.namespace, volume.claim)).object, volume)


def _wanted_volume(claim: Mapping[str, Any] | None, volume: Volume) -> str:
    is_accepted = value_at(claim, f"metadata.annotations.{escape_key(REPLACES)}") == volume.volume
    return str(value_at(claim, "spec.volumeName") or volume.volume) if is_accepted else volume.volume


def _has_its_volume(context: Context, volume: Volume) -> CheckResult:
    claim = context.get(Ref("source", "PersistentVolumeClaim", volume.namespace, volume.claim))
    bound_to = value_at(claim.object, "spec.volumeName")
    is_lost = value_at(claim.object, "status.phase") == "Lost"
    if not claim.deleting and not is_lost and bound_to == _wanted_volume(claim.object, volume):
        return ok("each claim has its volume", cluster="source")
    if claim.object is None or claim.deleting:
        problem = "is being deleted" if claim.deleting else "was deleted"
    else:
        problem = "has lost its volume" if is_lost else f"has the volume {bound_to}" if bound_to else "has no volume"
    accept = _kubectl(context, "source", volume.namespace, ["annotate", "pvc", volume.claim, f"{REPLACES}={volume.volume}"])
    fix, state = ["to start the app on another volume, create the claim, put the data into it, and confirm:", accept], "no longer exists"
    if context.get(Ref("source", "PersistentVolume", "", volume.volume)).object is not None:
        release = _kubectl(context, "source", "", ["patch", "pv", volume.volume, "--type=merge", "-p", '{"spec":{"claimRef":{"uid":null}}}'])
        fix, state = [f"create the claim again with `volumeName: {volume.volume}`, and let it bind:", release, f"or {fix[0]}", accept], "still exists"
    what = f"claim {volume.namespace}/{volume.claim} on K3s {problem}. Its volume {volume.volume} {state}"
    return block(what, fix, value=bound_to or "none", threshold=volume.volume, cluster="source")


def _kubectl(context: Context, side: str, namespace: str, words: list[str]) -> str:
    return f"{context.ask(side, 'kubectl')['begins']} {shell_line([*(['-n', namespace] if namespace else []), *words])}"
