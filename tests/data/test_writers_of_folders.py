"""Everything that can write to an app's NFS folder is found, however it was started."""

from dataclasses import replace
from typing import Any

import pytest

from portkey_migrate.moves.registry import check_by_id
from tests.support.vaultwarden import NAME, Clusters, make_object

FOLDER = "192.0.2.7:/files"
PODS = {
    "containers": [{"name": "main", "volumeMounts": [{"name": "files", "mountPath": "/files"}]}],
    "volumes": [{"name": "files", "nfs": {"server": "192.0.2.7", "path": "/files"}}],
}


def writing_pod(name: str, owner: tuple[str, str] | None = None, phase: str = "Running") -> dict[str, Any]:
    meta = {"ownerReferences": [{"kind": owner[0], "name": owner[1]}]} if owner else {}
    return make_object("Pod", name, "jobs", meta=meta, spec=PODS, status={"phase": phase})


def workload(kind: str, name: str, **spec: Any) -> dict[str, Any]:
    template = {"metadata": {}, "spec": PODS}
    return make_object(
        kind, name, "jobs", spec={**spec, **({"jobTemplate": {"spec": {"template": template}}} if kind == "CronJob" else {"template": template})}
    )


@pytest.mark.parametrize(
    ("objects", "writers"),
    [
        ([writing_pod("copy")], ["Pod jobs/copy"]),
        ([writing_pod("copy", phase="Succeeded")], []),
        ([writing_pod("import-x", ("Job", "import"))], ["Pod jobs/import-x"]),
        ([writing_pod("import-x", ("Job", "import"), "Failed")], []),
        ([writing_pod("db-1", ("Cluster", "db"))], ["Pod jobs/db-1"]),
        ([workload("Deployment", "web", replicas=1), writing_pod("web-5f-x", ("ReplicaSet", "web-5f"))], ["Deployment jobs/web"]),
        ([workload("Deployment", "web", replicas=0), writing_pod("web-5f-x", ("ReplicaSet", "web-5f"))], ["Pod jobs/web-5f-x"]),
        ([workload("CronJob", "clean"), writing_pod("clean-29441-x", ("Job", "clean-29441"))], ["CronJob jobs/clean"]),
        ([workload("CronJob", "clean", suspend=True), writing_pod("clean-29441-x", ("Job", "clean-29441"))], ["Pod jobs/clean-29441-x"]),
    ],
)  # fmt: skip
@pytest.mark.parametrize("side", ["source", "target"])
def test_running_pods_are_writers_and_ended_ones_are_not(clusters: Clusters, side: str, objects: list[dict[str, Any]], writers: list[str]) -> None:
    clusters.inventory = replace(clusters.inventory, shares=(FOLDER,))
    (clusters.source if side == "source" else clusters.target).put(*objects)
    result = check_by_id("folders-have-no-other-writers").run(clusters.context())
    named = ", ".join(f"{one} on {'K3s' if side == 'source' else 'Talos'}" for one in writers)
    access = result.message if writers else result.value
    assert access.startswith(f"{named} can also write to {FOLDER}" if writers else f"only the app writes to {FOLDER}")


@pytest.mark.parametrize(("way", "passes"), [("remount", True), ("export", False)])
def test_all_at_once_migration_refuses_other_writers_only_for_a_share_that_it_exports(clusters: Clusters, way: str, *, passes: bool) -> None:
    volume = replace(clusters.inventory.volumes[0], way=way, share=FOLDER)
    clusters.inventory = replace(clusters.inventory, shares=(FOLDER,), volumes=(volume,), strategy="all-at-once")
    clusters.source.put(workload("Deployment", "web", replicas=1))
    assert check_by_id("folders-have-no-other-writers").run(clusters.context()).passes == passes


def test_backup_of_the_app_is_no_other_writer(clusters: Clusters) -> None:
    clusters.inventory = replace(clusters.inventory, shares=(FOLDER,), backups=("jobs/files",))
    clusters.source.put(writing_pod("volsync-src-files-x", ("Job", "volsync-src-files")))
    assert check_by_id("folders-have-no-other-writers").run(clusters.context()).value.startswith("only the app writes")


def test_pods_of_the_app_are_no_other_writers(clusters: Clusters) -> None:
    clusters.inventory = replace(clusters.inventory, shares=(FOLDER,))
    running = clusters.source.get("Pod", "vaultwarden-1")
    clusters.source.put({**running, "spec": {**running["spec"], **PODS}, "metadata": {**running["metadata"], "namespace": NAME}})
    assert check_by_id("folders-have-no-other-writers").run(clusters.context()).passes
