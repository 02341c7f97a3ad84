"""Mutations of the rule that only one client writes to a volume, also during a rollback."""

from collections.abc import Sequence
from typing import Any

import pytest

from portkey_migrate.apps.gitops.argocd import engine as argocd
from portkey_migrate.apps.workloads import scaling
from portkey_migrate.apps.workloads.scaling import Scale
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.items import Item
from portkey_migrate.core.model import Change
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.data import writers
from portkey_migrate.inspection.nodes import node_liveness
from tests.long.mutation import disturbances
from tests.long.mutation.lab_run import LabRun
from tests.long.mutation.mutation import (
    DOWN,
    TWO_WRITERS,
    Mutation,
    Patch,
    Removal,
    always_passing,
    change_recipe,
    change_rollback,
    combined,
    without,
)

NO_FENCE = Removal("no fence on the source", change_recipe(without("fence-on:source")))
WATCHERS_IGNORED = Removal("volume-has-no-writer always passes", always_passing("volume-has-no-writer"))


# ---- mutations of other functions ----


def _not_terminating(pods: Sequence[Any]) -> list[Any]:
    return [pod for pod in pods if "deletionTimestamp" not in pod["metadata"]]


def ignore_terminating_pods(patch: pytest.MonkeyPatch) -> None:
    pods_of_workload, pods_of_app = Context.pods, node_liveness.app_pods
    patch.setattr(Context, "pods", lambda context, workload, **options: _not_terminating(pods_of_workload(context, workload, **options)))
    for module in (node_liveness, writers):
        patch.setattr(module, "app_pods", lambda context, side: _not_terminating(pods_of_app(context, side)))


def ignore_attachments(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(writers, "_attached", lambda *_: [])


def accept_unready_pods(patch: pytest.MonkeyPatch) -> None:
    """A scale-up is complete when its Pods exist."""
    patch.setattr(scaling, "is_ready", lambda _: True)


def skip_check_of_source(patch: pytest.MonkeyPatch) -> None:
    """A scale-up on the source is complete when its request is sent."""
    verify = Scale.verify

    def verify_only_target(step: Scale, change: Change, context: Context) -> CheckResult:
        scales_source_up = step.side == "source" and change.after is not None and change.after["spec.replicas"]
        return ok("sent") if scales_source_up else verify(step, change, context)

    patch.setattr(Scale, "verify", verify_only_target)


def create_claims_late() -> Patch:
    """Create the volume and the claim after the source has stopped instead of before. The earlier sync omits the claim."""
    late_items: list[Item] = []

    def move_items(state: str, items: Sequence[Item]) -> Sequence[Item]:
        if state == "prepared":
            late_items[:] = [item for item in items if item.name.startswith(("volume:target", "claim:target"))]
            return [item for item in items if item not in late_items]
        return _insert_before("fence-off:target", items, late_items) if state == "started" else items

    def stage_without_claims(patch: pytest.MonkeyPatch) -> None:
        patch.setattr(argocd, "NOT_STAGED", argocd.NOT_STAGED | {"PersistentVolumeClaim"})

    return combined(change_recipe(move_items), stage_without_claims)


def scale_source_up_first() -> Patch:
    """During a rollback, scale the source up before the target has stopped. Its Pods start when the fence is lifted."""

    def move_items(_: str, items: Sequence[Item]) -> Sequence[Item]:
        early_items = [item for item in items if item.name.startswith("undo-scale-to-0:source")]
        return _insert_before("undo-scale-up:target", [item for item in items if item not in early_items], early_items)

    return combined(change_rollback(move_items), skip_check_of_source)


def _insert_before(name: str, items: Sequence[Item], inserted: Sequence[Item]) -> list[Item]:
    position = next((n for n, item in enumerate(items) if item.name.startswith(name)), len(items))
    return [*items[:position], *inserted, *items[position:]]


FORWARD = [
    Mutation(
        "sync not paused",
        change_recipe(without("pause-sync:source")),
        LabRun(to="protected", disturbance=disturbances.argocd_backs_off),
        TWO_WRITERS,
        guards=(NO_FENCE,),
        verdict_alone="on K3s it is scaled to 1",
    ),
    Mutation(
        "paused sync not checked again",
        always_passing("gitops-stays-paused"),
        LabRun(to="protected", scenario="pause-reverted", disturbance=disturbances.argocd_backs_off),
        TWO_WRITERS,
        guards=(NO_FENCE,),
        verdict_alone="its sync is not paused on K3s",
    ),
    Mutation("Pod starts not blocked", NO_FENCE.apply, LabRun(to="protected", disturbance=disturbances.scale_source_up_for_60_s), TWO_WRITERS),
    Mutation(
        "Terminating Pod ignored",
        ignore_terminating_pods,
        LabRun(to="protected", disturbance=disturbances.source_pod_does_not_end),
        TWO_WRITERS,
        guards=(Removal("volume attachment ignored", ignore_attachments), WATCHERS_IGNORED),
        refused_by="source-is-quiet",
    ),
    Mutation(
        "volume attachment ignored",
        ignore_attachments,
        LabRun(to="protected", disturbance=disturbances.detach_slowly),
        TWO_WRITERS,
        guards=(WATCHERS_IGNORED,),
        refused_by="volume-has-no-writer",
    ),
    Mutation(
        "Ceph watchers ignored", WATCHERS_IGNORED.apply, LabRun(to="protected", disturbance=disturbances.other_client_writes_for_40_s), TWO_WRITERS
    ),
    Mutation(
        "frozen node ignored",
        change_recipe(without("blocklist:")),
        LabRun(scenario="node-frozen-400"),  # runs to `committed`, because the node continues long after the switchover
        TWO_WRITERS,
    ),
    Mutation(
        "claim created during the outage",
        create_claims_late(),
        LabRun(to="protected"),
        DOWN,
        guards=(Removal("volume-is-retained always passes", always_passing("volume-is-retained")),),
        refused_by="volume-is-retained",
        not_clean=False,
        note="the outage stays within its budget of 3 min, so the verdict is clean; the metric is compared with that of the run without the mutation",
    ),
    Mutation(
        "routed before ready",
        accept_unready_pods,
        LabRun(to="routed", scenario="target-never-ready"),
        DOWN,
        guards=(
            Removal("single-writer always passes", always_passing("single-writer")),
            Removal("app-answers-on-target always passes", always_passing("app-answers-on-target")),
        ),
        refused_by="single-writer",
    ),
]

BACK = [
    Mutation(
        "rollback without stopping the target",
        change_rollback(without("undo-scale-up:target")),
        LabRun(rollback_at="protected"),
        TWO_WRITERS,
        guards=(
            Removal("target-is-quiet always passes", always_passing("target-is-quiet")),
            Removal("target-node-is-responsive always passes", always_passing("target-node-is-responsive")),
        ),
        refused_by="target-is-quiet",
    ),
    Mutation(
        "rollback without pausing sync",
        change_rollback(without("undo-resume-sync:target", "pause-sync:target")),
        LabRun(rollback_at="committed", disturbance=disturbances.argocd_backs_off_on_target),
        TWO_WRITERS,
        guards=(
            Removal("gitops-stays-paused always passes", always_passing("gitops-stays-paused")),
            Removal("no fence on the target", change_rollback(without("undo-fence-off:target"))),
        ),
        refused_by="gitops-stays-paused",
    ),
    Mutation(
        "source scaled up before target stops",
        scale_source_up_first(),
        LabRun(rollback_at="protected", disturbance=disturbances.target_pod_ends_after_80_s),
        DOWN,
    ),
]

MUTATIONS = [*FORWARD, *BACK]
