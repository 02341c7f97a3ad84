"""Mutations of what only some methods guarantee, and of an app with several members, a USB device and counted devices."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

import pytest

from portkey_migrate.apps.workloads.scaling import Scale
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.items import Item
from portkey_migrate.data import writers
from portkey_migrate.data.copy import copies
from portkey_migrate.data.copy import steps as copy_steps
from portkey_migrate.data.databases import servers
from portkey_migrate.inspection.nodes import node_liveness
from portkey_migrate.lab.verdict import data_audit
from tests.long.mutation import disturbances
from tests.long.mutation.lab_run import LabRun, RunResult
from tests.long.mutation.mutation import DOWN, LOST, TWO_WRITERS, Metric, Mutation, Removal, always_passing, change_recipe, without

WORLD = "portkey-apps"
COPY = LabRun("app/notes", world="attic", written_plan=True, to="protected")


def incomplete_dumps(result: RunResult) -> int:
    """1 if the app has moved although the last dump of its database was cut off."""
    return int(result.app["state"] == "protected" and result.world.environment.last_dump_is_cut_off[result.app["name"]])


ON_BOTH = Metric("both_clusters_seconds", "s", lambda result: result.app["both_clusters_seconds"])
DUMPS = Metric("incomplete_dumps", "dumps", incomplete_dumps)
UNFINISHED = Metric("unfinished_copies", "volumes", lambda result: data_audit.unfinished_copies(result.world, result.app["name"]))


def ignore_pods_of_jobs(patch: pytest.MonkeyPatch) -> None:
    """A CronJob has stopped when it is suspended, although its last Job still runs."""

    def others(pods: Sequence[Mapping[str, Any]]) -> list[Any]:
        return [pod for pod in pods if not any(owner["kind"] == "Job" for owner in pod["metadata"].get("ownerReferences", ()))]

    pods_of_workload, pods_of_app = Context.pods, node_liveness.app_pods
    patch.setattr(Context, "pods", lambda context, workload, **options: others(pods_of_workload(context, workload, **options)))
    for module in (node_liveness, writers):
        patch.setattr(module, "app_pods", lambda context, side: others(pods_of_app(context, side)))


def accept_every_dump(patch: pytest.MonkeyPatch) -> None:
    """A dump is complete if its program has ended with status 0."""
    patch.setattr(servers, "END_MARKS", dict.fromkeys(servers.END_MARKS, ("",)))


def scale_only_the_statefulset(_: str, items: Sequence[Item]) -> Sequence[Item]:
    """On the source, scale what the operator has created from the Alertmanager, and not the Alertmanager."""
    return [
        replace(item, workload="StatefulSet", member=f"alertmanager-{item.member}")
        if isinstance(item, Scale) and (item.side, item.to) == ("source", 0)
        else item
        for item in items
    ]


def copy_without_comparison(patch: pytest.MonkeyPatch) -> None:
    """The last pass is made like the first one."""
    patch.setitem(copy_steps._REQUESTS, copies.LAST, {"pass": "early"})


def accept_copy_without_checksum(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(copy_steps, "LAST", "")


MUTATIONS = [
    Mutation(
        "other writer of an NFS folder accepted",
        always_passing("folders-have-no-other-writers"),
        LabRun("app/nextcloud", world=WORLD, to="protected", scenario="nfs-folder-used-on-target"),
        TWO_WRITERS,
    ),
    Mutation(
        "running Job ignored",
        ignore_pods_of_jobs,
        LabRun("app/nextcloud", world=WORLD, to="protected", disturbance=disturbances.job_runs_for_200_s),
        TWO_WRITERS,
    ),
    Mutation(
        "empty database accepted",
        always_passing("database-is-complete"),
        LabRun("app/immich", world=WORLD, to="protected", scenario="database-empty"),
        LOST,
    ),
    Mutation("incomplete dump accepted", accept_every_dump, LabRun("app/immich", world=WORLD, to="protected", scenario="dump-cut-off"), DUMPS),
    Mutation(
        "single app starts while it is prepared",
        change_recipe(without("fence-binding:target", "fence-on:target"), "singleton"),
        LabRun("app/renovate", world=WORLD, to="protected"),  # a CronJob counts at once, and a Pod only if it starts before it is scaled down
        ON_BOTH,
    ),
    Mutation(
        "operator restarts the single app",
        change_recipe(scale_only_the_statefulset, "singleton"),
        LabRun("app/monitoring-system", world=WORLD, to="protected"),
        ON_BOTH,
        guards=(
            Removal("source-is-quiet always passes", always_passing("source-is-quiet")),
            Removal("node-is-responsive always passes", always_passing("node-is-responsive")),
            Removal("no fence on the source", change_recipe(without("fence-on:source"), "singleton")),
        ),
        refused_by="source-is-quiet",
    ),
    Mutation("no copy after the app has stopped", change_recipe(without("copy-last:", "end-copy-last:"), "copy"), COPY, LOST),
    Mutation(
        "copied files not compared",
        copy_without_comparison,
        COPY,
        UNFINISHED,
        guards=(Removal("copy-last needs no checksum", accept_copy_without_checksum),),
        refused_by="copy-last",
    ),
    Mutation(
        "copy that cannot fit its limit is begun",
        always_passing("downtime-fits-the-limit"),
        replace(COPY, scenario="copy-too-slow"),
        DOWN,
        not_clean=False,
        note="the automatic rollback ends the downtime within its limit",
    ),
    Mutation(
        "paired devices not counted",
        always_passing("database-is-complete"),
        LabRun("app/home-automation", world=WORLD, to="protected", disturbance=disturbances.coordinator_starts_empty),
        LOST,
    ),
    Mutation(
        "USB device not given to the new node",
        change_recipe(without("map-usb-device:")),
        LabRun("app/home-automation", world=WORLD, to="protected"),
        DOWN,
    ),
]
