"""Each check of an app with data passes on healthy clusters, and fails when the thing that it checks is wrong."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest

from portkey_migrate.apps.copies.copying import CopyObject
from portkey_migrate.core.model import App, Change, Member, Ref
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.ports import HttpReply
from portkey_migrate.inspection.nodes.node_liveness import NodesOfApp, Report
from portkey_migrate.moves import kinds, methods
from portkey_migrate.moves.registry import check_by_id
from tests.support.accepting import accepting
from tests.support.vaultwarden import KEY, NAME, VOLUME, Clusters, attachment, backup, lease, make_object, pod

Fault = Callable[[Clusters], Any]
#: The checks for apps with data. Each needs a line in `FAULTS`.
IDS = (
    "backup-is-fresh", "backup-is-real", "backup-keeps-three", "claim-is-bound", "claim-name-is-free", "csi-secrets-are-there",
    "image-names-are-plain", "images-are-equal", "node-is-responsive", "nothing-else-mounts-the-volume",
    "restic-has-one-writer", "route-is-closed", "same-ceph", "secret-generator-is-quiet", "single-writer", "source-has-single-writer",
    "source-is-quiet", "source-pods-have-ended", "storage-drivers-are-on-target", "target-backup-is-real", "target-claim-leaves-its-volume",
    "target-is-quiet", "target-node-is-responsive", "target-repository-is-its-own", "volsync-is-idle", "volume-has-no-writer", "volume-is-in-use",
    "volume-is-retained", "writer-is-known",
)  # fmt: skip
LATER = "2026-01-10T13:30:05.000000Z"


def _restic(**spec: Any) -> Fault:
    return lambda c: c.source.get("ReplicationSource")["spec"]["restic"].update(spec)


def _status(side: str, **status: Any) -> Fault:
    return lambda c: getattr(c, side).get("ReplicationSource")["status"].update(status)


def _logs(side: str, logs: str, result: str = "Successful") -> Fault:
    return _status(side, latestMoverStatus={"result": result, "logs": logs})


def _image(reference: str) -> Fault:
    return lambda c: c.target.get("Deployment")["spec"]["template"]["spec"]["containers"][0].update(image=reference)


def _add(side: str, *new_objects: dict[str, Any]) -> Fault:
    return lambda c: getattr(c, side).put(*new_objects)


def _remove(side: str, kind: str, name: str = NAME, namespace: str = NAME) -> Fault:
    return lambda c: getattr(c, side).remove(kind, name, namespace)


def _reclaim_policy_delete(side: str) -> Fault:
    return lambda c: getattr(c, side).get("PersistentVolume", "pvc-1", "")["spec"].update(persistentVolumeReclaimPolicy="Delete")


def _watchers(*addresses: str) -> Fault:
    return lambda c: setattr(c.ceph, "clients", list(addresses))


def _volume_with(**names: Any) -> Fault:
    return lambda c: setattr(c, "inventory", replace(c.inventory, volumes=(replace(VOLUME, **names),)))


def _scaled_up(side: str) -> Fault:
    return lambda c: getattr(c, side).get("Deployment")["spec"].update(replicas=1)


def _other_pool(c: Clusters) -> None:
    c.target.get("StorageClass", "ceph-block", "")["parameters"]["pool"] = "another"


def _other_monitors(c: Clusters) -> None:
    c.target.get("ConfigMap", "rook-ceph-mon-endpoints", "rook-ceph")["data"]["data"] = "a=10.0.0.9:6789"


def _same_repository(c: Clusters) -> None:
    c.target.get("Secret", "vaultwarden-volsync")["data"]["RESTIC_REPOSITORY"] = "hmac:mine"


def _second_source(c: Clusters) -> None:
    c.source.put({**backup()[0], "metadata": {**backup()[0]["metadata"], "name": "another"}})


def _second_volume(c: Clusters) -> None:
    c.target.put({**c.source.get("PersistentVolume", "pvc-1", ""), "metadata": {"name": "static-1", "uid": "x"}})


def _outdated_leases(side: str) -> Fault:
    def set_leases(c: Clusters) -> None:
        for node in ("metal0", "metal1", "metal2"):
            if ("Lease", "kube-node-lease", node) in getattr(c, side).objects:
                c.context().state(NodesOfApp, side).reports = dict.fromkeys(("metal0", "metal1", "metal2"), Report(LATER, ()))

    return set_leases


def _terminating_pod(c: Clusters) -> None:
    ending = pod("vaultwarden-2", "metal0", claim="other")
    ending["metadata"]["deletionTimestamp"] = LATER
    c.source.put(ending)


def _unready_pod(c: Clusters) -> None:
    c.source.remove("Pod", "vaultwarden-1")
    c.source.put(pod("vaultwarden-1", "metal0", ready=False))


FAULTS: list[tuple[str, Fault]] = [
    ("volume-is-in-use", _remove("source", "PersistentVolumeClaim")),
    (
        "target-claim-leaves-its-volume",
        lambda c: c.target.get("PersistentVolume", "pvc-1", "")["spec"].update(persistentVolumeReclaimPolicy="Delete"),
    ),
    ("route-is-closed", lambda c: setattr(c, "reply", HttpReply(200, {}, b"", "cert"))),
    ("backup-is-fresh", _status("source", lastSyncTime="2026-01-09T06:30:00Z")),
    ("backup-is-fresh", _status("source", lastSyncTime=None)),
    ("backup-is-fresh", _remove("source", "ReplicationSource")),
    ("backup-is-real", _logs("source", "Directory is empty")),
    ("backup-is-real", _logs("source", "")),
    ("backup-is-real", _logs("source", "snapshot b70d967d saved", "Failed")),
    ("backup-is-real", _logs("source", "created restic repository 1a2b at /repository\nsnapshot b70d967d saved")),
    ("backup-keeps-three", _restic(retain=None)),
    ("backup-keeps-three", _restic(retain={"last": "2"})),
    ("claim-is-bound", lambda c: c.source.get("PersistentVolumeClaim")["status"].update(phase="Lost")),
    ("claim-is-bound", lambda c: c.source.get("PersistentVolume", "pvc-1", "")["spec"]["claimRef"].update(uid="another")),
    ("claim-name-is-free", lambda c: c.target.get("PersistentVolumeClaim")["spec"].update(volumeName="pvc-9")),
    ("claim-name-is-free", lambda c: c.target.get("PersistentVolumeClaim")["metadata"].pop("annotations")),
    ("claim-name-is-free", lambda c: c.target.get("PersistentVolume", "pvc-1", "")["metadata"].pop("annotations")),
    ("csi-secrets-are-there", _remove("target", "Secret", "rook-csi-rbd-node", "rook-ceph")),
    ("storage-drivers-are-on-target", _remove("target", "StorageClass", "ceph-block", "")),
    ("volume-has-no-writer", _watchers("192.168.0.11:0/4711")),
    ("image-names-are-plain", _volume_with(image="x;id>/tmp/OWNED;#")),
    ("image-names-are-plain", _volume_with(pool="--id=admin")),
    ("images-are-equal", _image("ghcr.io/dani-garcia/vaultwarden:1.34.3")),
    ("images-are-equal", _image("ghcr.io/dani-garcia/vaultwarden:1.35.0@sha256:" + "0" * 64)),
    ("images-are-equal", _remove("target", "Deployment")),
    ("images-are-equal", _unready_pod),
    ("node-is-responsive", _outdated_leases("source")),
    ("node-is-responsive", _add("source", pod("vaultwarden-9", "metal0"))),
    ("nothing-else-mounts-the-volume", _add("source", pod("a-look", "metal1", selected=False))),
    ("nothing-else-mounts-the-volume", _second_volume),
    ("single-writer", _watchers()),
    ("single-writer", _watchers("192.168.0.13:0/1", "192.168.0.2:0/2")),
    ("single-writer", _watchers("192.168.0.2:0/2")),
    ("restic-has-one-writer", _second_source),
    ("restic-has-one-writer", lambda c: c.source.get("Secret", "vaultwarden-volsync")["data"].clear()),
    ("same-ceph", _other_pool),
    ("same-ceph", _other_monitors),
    ("same-ceph", _remove("target", "StorageClass", "ceph-block", "")),
    ("secret-generator-is-quiet", _add("target", make_object("Job", "secret-generator-1", "global-secrets", status={"active": 1}))),
    ("source-has-single-writer", _watchers("192.168.0.12:0/1")),
    ("source-is-quiet", _add("source", pod("vaultwarden-9", "metal0"))),
    ("source-is-quiet", _add("source", pod("a-look", "metal1", selected=False))),
    ("source-is-quiet", _add("source", attachment("metal0"))),
    ("source-is-quiet", _scaled_up("source")),
    ("source-pods-have-ended", _terminating_pod),
    ("target-backup-is-real", _logs("target", "Directory is empty")),
    ("target-backup-is-real", _remove("target", "ReplicationSource")),
    ("target-is-quiet", _add("target", pod("vaultwarden-9", "metal2"))),
    ("target-is-quiet", _scaled_up("target")),
    ("target-node-is-responsive", _outdated_leases("target")),
    ("target-repository-is-its-own", _same_repository),
    ("target-repository-is-its-own", _remove("target", "Secret", "vaultwarden-volsync")),
    ("volsync-is-idle", _status("source", lastSyncStartTime="2026-01-10T13:29:00Z")),
    ("volsync-is-idle", _status("source", conditions=[{"type": "Synchronizing", "reason": "CleaningUp"}])),
    ("volume-is-retained", _reclaim_policy_delete("source")),
    ("volume-is-retained", _reclaim_policy_delete("target")),
    ("writer-is-known", _watchers()),
    ("writer-is-known", _watchers("192.168.0.11:0/1", "192.168.0.12:0/2")),
]


def prepare_clusters(clusters: Clusters, id_: str) -> Clusters:
    """Adjust the clusters to the moment at which this check runs."""
    if id_ in ("source-is-quiet", "volume-has-no-writer", "node-is-responsive"):
        clusters.stop_source()
    if id_ == "node-is-responsive":
        clusters.context().state(NodesOfApp, "source").reports = {"metal0": Report("2026-01-10T13:29:55.000000Z", ())}
        clusters.source.put(lease("metal0", LATER), lease("metal1", LATER))
    if id_ == "target-node-is-responsive":
        clusters.context().state(NodesOfApp, "target").reports = {"metal2": Report("2026-01-10T13:29:55.000000Z", ())}
        clusters.target.put(lease("metal2", LATER))
    if id_ == "single-writer":
        clusters.target.put(pod("vaultwarden-t", "metal2"))
        clusters.ceph.clients = ["192.168.0.13:0/1"]
    if id_ == "target-backup-is-real":
        source = backup()[0]
        source["status"]["latestMoverStatus"]["logs"] = "created restic repository 1a2b at /repository/vaultwarden-talos\nsnapshot 2d6f570e saved"
        clusters.target.put(source)
    return clusters


@pytest.mark.parametrize("id_", IDS)
def test_check_passes_on_healthy_clusters(clusters: Clusters, id_: str) -> None:
    """The result has a message, and the cluster as data."""
    result = check_by_id(id_).run(prepare_clusters(clusters, id_).context())
    assert (result.verdict, result.fix) == ("ok", "") or (id_ == "backup-is-real" and result.verdict == "ok")
    assert result.message
    assert result.values["cluster"] in ("source", "target", "both", "ceph")


@pytest.mark.parametrize(("id_", "fault"), FAULTS, ids=[f"{id_}-{n}" for n, (id_, _) in enumerate(FAULTS)])
def test_check_fails_on_its_fault(clusters: Clusters, id_: str, fault: Fault) -> None:
    fault(prepare_clusters(clusters, id_))
    result = check_by_id(id_).run(clusters.context())
    assert (result.passes, check_by_id(id_).blocks) == (False, True)
    assert result.message
    assert not result.message.endswith(".")


def test_each_check_has_a_fault() -> None:
    assert {id_ for id_, _ in FAULTS} == set(IDS)


@pytest.mark.parametrize("state", ["transferred", "started", "routed"])
def test_no_guard_runs_during_the_outage(state: str) -> None:
    """It would add seconds. The recipe contains the checks that are needed there."""
    assert kinds.lifecycle_of(methods.METHODS["handover"], App("n", "handover", (), 0.0, 0.0)).checks_before(state) == ()


def test_advice_after_an_update_on_talos_has_the_tag_of_k3s_and_needs_no_git(clusters):
    _image("ghcr.io/dani-garcia/vaultwarden:2")(clusters)
    (fix,) = check_by_id("images-are-equal").run(replace(clusters.context(), products={})).fixes
    assert fix.text.endswith(" on Talos")
    assert "vaultwarden:1.34.3@sha256:" in fix.to_copy


def test_image_without_a_digest_is_reported_with_the_line_to_commit(clusters: Clusters) -> None:
    """The line contains the digest that runs on the source."""
    _image("ghcr.io/dani-garcia/vaultwarden:1.34.3")(clusters)
    result = check_by_id("images-are-equal").run(clusters.context())
    digest = clusters.source.get("Pod", "vaultwarden-1")["status"]["containerStatuses"][0]["imageID"].partition("@")[2]
    assert result.fix == f"commit: image: ghcr.io/dani-garcia/vaultwarden:1.34.3@{digest}"
    clusters.inventory = replace(clusters.inventory, applications=())
    assert " on Talos: image: " in check_by_id("images-are-equal").run(clusters.context()).fix


def test_missing_backup_is_a_warning(clusters: Clusters) -> None:
    """The app still has a restore point."""
    view = clusters.context()
    view.inventory = replace(view.inventory, backups=()) if view.inventory else None
    assert check_by_id("backup-is-fresh").run(view).verdict == "warn"


def overdue_backup(clusters, *lines, **spec):
    _status("source", lastSyncTime="2026-01-09T06:30:00Z")(clusters)
    clusters.source.get("ReplicationSource")["spec"].update(spec)
    context = clusters.context()
    return check_by_id("backup-is-fresh").run(replace(context, plan=accepting(context.plan, *lines)))


def test_overdue_backup_of_volsync_is_accepted_by_the_printed_line(clusters):
    line = overdue_backup(clusters).fixes[-1].to_copy
    assert line == f"- app/{NAME}:volsync-backup:{NAME}/{NAME}"
    assert overdue_backup(clusters, line).verdict == "warn"
    assert overdue_backup(clusters, f"{line}-cache").verdict == "block"


def test_no_line_accepts_a_paused_source_which_would_not_make_the_safety_backup(clusters):
    result = overdue_backup(clusters, f"app/{NAME}:volsync-backup", paused=True)
    assert (result.verdict, result.fix) == ("block", "remove `paused` from it")


def test_paused_source_blocks_although_its_last_backup_is_fresh(clusters):
    assert check_by_id("backup-is-fresh").run(clusters.context()).verdict == "ok"
    clusters.source.get("ReplicationSource")["spec"]["paused"] = True
    assert check_by_id("backup-is-fresh").run(clusters.context()).verdict == "block"


def test_safety_backup_that_has_not_ended_is_waited_for(clusters: Clusters) -> None:
    """Until the status contains its tag, it belongs to another backup."""
    clusters.changes[f"safety-backup:source/{NAME}"] = Change(
        Ref("source", "ReplicationSource", NAME, NAME), {}, {"spec.trigger.manual": f"{KEY}-backup"}
    )
    clusters.source.get("ReplicationSource")["spec"]["trigger"]["manual"] = f"{KEY}-backup"
    assert check_by_id("backup-is-real").run(clusters.context()).verdict == "not-yet"


def test_address_of_the_writer_is_recorded_before_the_move(clusters: Clusters) -> None:
    """A frozen writer is not listed as a watcher, but writes again when it continues."""
    result: CheckResult = check_by_id("writer-is-known").run(clusters.context())
    assert result.values["addresses"] == {"csi-vol-1": "192.168.0.11:0/4711"}
    assert result.values["nodes"] == ["metal0"]


def test_own_safety_backup_does_not_count_as_a_foreign_sync(clusters: Clusters) -> None:
    """The request took effect, but its reply was lost."""
    source = clusters.source.get("ReplicationSource")
    source["spec"]["trigger"]["manual"] = f"{KEY}-backup"
    source["status"]["lastSyncStartTime"] = "2026-01-10T13:29:00Z"
    assert check_by_id("volsync-is-idle").run(clusters.context()).verdict == "ok"


def test_backup_of_the_target_does_not_depend_on_that_of_the_source(clusters: Clusters) -> None:
    """Its ReplicationSource can be deleted on K3s after the app has moved."""
    prepare_clusters(clusters, "target-backup-is-real").source.remove("ReplicationSource")
    assert check_by_id("target-backup-is-real").run(clusters.context()).verdict == "ok"


def _add_cron_job(clusters: Clusters, on_source: str, on_target: str, *runs: tuple[str, str], ran: str = "clean:1") -> None:
    """`runs`: the time and the digest of each finished Job. `ran`: the image of their Pods."""
    clusters.inventory = replace(clusters.inventory, members=(*clusters.inventory.members, Member("CronJob", "clean", 0, NAME)))
    for cluster, image in ((clusters.source, on_source), (clusters.target, on_target)):
        template = {"spec": {"containers": [{"name": "main", "image": image}]}}
        cluster.put(make_object("CronJob", "clean", spec={"jobTemplate": {"spec": {"template": template}}}))
    for n, (created, digest) in enumerate(runs):
        meta = {"creationTimestamp": created, "ownerReferences": [{"kind": "Job", "name": f"clean-{n}"}]}
        status = {"phase": "Succeeded", "containerStatuses": [{"name": "main", "imageID": f"clean@{digest}"}]}
        clusters.source.put(make_object("Pod", f"clean-{n}-x", meta=meta, spec={"containers": [{"name": "main", "image": ran}]}, status=status))


OLD, NEW = ("sha256:" + digit * 64 for digit in "12")


@pytest.mark.parametrize(
    ("on_target", "runs", "verdict"),
    [
        ("clean:1", (), "ok"),
        ("clean:2", (), "unknown"),
        (f"clean:1@{NEW}", (("2026-01-09", NEW), ("2026-01-08", OLD)), "ok"),
        (f"clean:1@{OLD}", (("2026-01-09", NEW), ("2026-01-08", OLD)), "block"),
        ("clean:1", (("2026-01-09", NEW),), "block"),
    ],
)
def test_image_of_a_cron_job_is_that_of_its_newest_run(clusters: Clusters, on_target: str, runs: Any, verdict: str) -> None:
    """Before its first run, no image has worked with the data, and the same reference is enough."""
    _add_cron_job(clusters, "clean:1", on_target, *runs)
    assert check_by_id("images-are-equal").run(clusters.context()).verdict == verdict


def test_image_of_a_cron_job_that_has_not_run_since_its_update_is_not_taken_from_an_earlier_run(clusters: Clusters) -> None:
    _add_cron_job(clusters, "clean:2", "clean:2", ("2026-01-09", OLD), ran="clean:1")
    assert check_by_id("images-are-equal").run(clusters.context()).verdict == "ok"


def test_copied_cron_job_gets_the_image_of_its_newest_run(clusters: Clusters) -> None:
    """Like a Deployment, whose Pods run now."""
    _add_cron_job(clusters, "clean:1", "clean:1", ("2026-01-09", NEW), ("2026-01-08", OLD))
    content = CopyObject("CronJob", NAME, "clean").sent_only(clusters.context())
    assert content["spec.jobTemplate.spec.template.spec.containers"] == [{"name": "main", "image": f"clean:1@{NEW}"}]


@pytest.mark.parametrize(("state", "verdict"), [("removed", "ok"), ("drained", "not-yet")])
def test_converted_machine_cannot_write_again(clusters: Clusters, state: str, verdict: str) -> None:
    """It was switched off when it left K3s, so another machine of K3s can start the app. A drained one still runs."""
    clusters.stop_source()
    clusters.source.remove("Lease", "metal0", "kube-node-lease")
    clusters.source.remove("Node", "metal0", "")
    clusters.results["writer-is-known"] = ok("", nodes=["metal0"])
    context = clusters.context()
    plan: Any = type("Plan", (), {"nodes": {"metal0": None}})
    context.plan, context.migration.reached = plan, lambda subject, wanted: (subject, wanted) == ("node/metal0", state)
    assert check_by_id("source-pods-have-ended").run(context).verdict == verdict


def test_rollback_needs_the_machine_with_the_volume(clusters: Clusters) -> None:
    """Else the app would stop on Talos and could not start on K3s."""
    volume = clusters.source.get("PersistentVolume", VOLUME.volume, "")
    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["gone"]}]}
    clusters.source.put({**volume, "spec": {**volume["spec"], "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}})
    result = check_by_id("rollback-is-possible").run(clusters.context())
    assert result.verdict == "block"
    assert "is on the disk of gone" in result.message
