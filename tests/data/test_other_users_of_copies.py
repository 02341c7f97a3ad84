"""A claim or a folder of a node that is copied has no other user. What that one wrote after the last pass would stay on K3s."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.core.cluster.names import MADE_BY
from portkey_migrate.core.model import Change, Ref
from portkey_migrate.core.model.tasks import ALL_AT_ONCE, ROLLING
from portkey_migrate.data.volumes import separate_copies
from portkey_migrate.moves import kinds, methods, registry
from tests.support.vaultwarden import APP, INVENTORY, NAME, make_object, pod

CHECK = "nothing-else-mounts-the-volume"
CLAIM = replace(INVENTORY.volumes[0], way="copy", pool="", image="")
FOLDER = replace(CLAIM, folder="/srv/files", node="metal0")


def mounting(folder, node="metal0"):
    return {"nodeName": node, "containers": [{"name": "main"}], "volumes": [{"name": "files", "hostPath": {"path": folder}}]}


def visitor(folder, node="metal0", phase="Running"):
    return make_object("Pod", "import", "jobs", spec=mounting(folder, node), status={"phase": phase})


def cron_job(folder, node="metal0", **spec):
    return make_object("CronJob", "import", "jobs", spec={**spec, "jobTemplate": {"spec": {"template": {"spec": mounting(folder, node)}}}})


def run(clusters, volume, check=CHECK):
    clusters.inventory = replace(clusters.inventory, volumes=(volume,))
    return registry.check_by_id(check).run(clusters.context())


@pytest.mark.parametrize("strategy", [ROLLING, ALL_AT_ONCE])
def test_other_pod_on_a_copied_claim_is_found_before_the_downtime(clusters, strategy):
    clusters.inventory = replace(clusters.inventory, volumes=(CLAIM,))
    clusters.source.put(pod("a-look", "metal0", selected=False))
    method, context = methods.method_for("copy", strategy), clusters.context()
    if strategy == ALL_AT_ONCE:
        del context.systems["target"]
    before = {check.id: check for check in kinds.entry_checks(method, kinds.lifecycle_of(method, replace(APP, method="copy")), "quiesced", context)}
    result = before[CHECK].run(context)
    assert (result.verdict, result.message) == ("block", f"Pod a-look on K3s mounts {NAME}")


@pytest.mark.parametrize("meta", [{"annotations": {MADE_BY: "pm-1"}}, {"ownerReferences": [{"kind": "Job", "name": f"volsync-src-{NAME}"}]}])
def test_pod_of_an_interrupted_copy_or_backup_is_no_other_user(clusters, meta):
    helper = pod("helper", "metal0", selected=False)
    helper["metadata"] |= meta
    clusters.source.put(helper)
    assert run(clusters, CLAIM).verdict == "ok"


@pytest.mark.parametrize(
    ("other", "message"),
    [
        (visitor("/srv/files"), "Pod jobs/import mounts /srv/files of node metal0"),
        (visitor("/srv"), "Pod jobs/import mounts /srv of node metal0"),
        (visitor("/srv/files/new/"), "Pod jobs/import mounts /srv/files/new of node metal0"),
        (cron_job("/srv/files"), "CronJob jobs/import mounts /srv/files of node metal0"),
    ],
)
def test_later_user_of_a_copied_folder_blocks_the_downtime(clusters, other, message):
    clusters.source.put(other)
    result = run(clusters, FOLDER)
    assert (result.verdict, result.message) == ("block", message)


@pytest.mark.parametrize(
    "other",
    [
        visitor("/srv/files", node="metal1"),
        visitor("/srv/files", phase="Succeeded"),
        visitor("/srv/files-old"),
        visitor("/"),
        cron_job("/srv/files", node="metal1"),
        cron_job("/srv/files", suspend=True),
    ],
)
def test_other_folders_and_nodes_and_what_does_not_run_block_nothing(clusters, other):
    clusters.source.get("Pod", "vaultwarden-1")["spec"] = mounting("/srv/files")
    clusters.source.put(other)
    assert run(clusters, FOLDER).verdict == "ok"


def test_app_does_not_start_on_talos_if_a_pod_has_mounted_its_folder_in_the_downtime(clusters):
    """The fence refuses only Pods that mount a claim."""
    clusters.stop_source()
    assert run(clusters, FOLDER, "source-is-quiet").verdict == "ok"
    clusters.source.put(visitor("/srv/files"))
    result = run(clusters, FOLDER, "source-is-quiet")
    assert (result.verdict, result.message) == ("block", "Pod jobs/import mounts /srv/files of node metal0")


@pytest.mark.parametrize("start", ["scale-up:target/vaultwarden", "unsuspend:target/DaemonSet/agent", "unsuspend:target/CronJob/clean"])
def test_pod_that_the_move_has_started_may_have_the_image_open(clusters, start):
    """The check runs again before each further workload starts."""
    clusters.stop_source()
    clusters.target.put(pod("vaultwarden-2", "metal2"))
    clusters.ceph.clients = [f"{clusters.target.get('Node', 'metal2', '')['status']['addresses'][0]['address']}:0/1"]
    check = registry.check_by_id("volume-has-no-writer")
    assert check.run(clusters.context()).verdict == "not-yet"
    clusters.changes[start] = Change(Ref("target", "Deployment", NAME, NAME), {}, {})
    assert check.run(clusters.context()).verdict == "ok"


def test_app_without_a_backup_gets_one_warning(clusters):
    clusters.inventory = replace(clusters.inventory, backups=())
    ids = ("backup-is-fresh", "backup-is-real", "backup-keeps-three", "restic-has-one-writer", "volsync-is-idle")
    assert [registry.check_by_id(id_).run(clusters.context()).verdict for id_ in ids] == ["warn", *["skip"] * 4]


def test_agent_that_only_reads_a_folder_above_blocks_nothing(clusters):
    agent = visitor("/srv")
    agent["metadata"]["ownerReferences"] = [{"kind": "DaemonSet", "name": "disks"}]
    clusters.source.put(agent)
    assert run(clusters, FOLDER).verdict == "ok"


def test_later_writer_in_the_folder_of_a_copied_claim_blocks_the_downtime(clusters, monkeypatch):
    monkeypatch.setattr(separate_copies, "read_assignment", lambda _: None)
    volume = clusters.source.get("PersistentVolume", CLAIM.volume, "")
    volume["spec"] = {"claimRef": {"namespace": NAME, "name": CLAIM.claim}, "hostPath": {"path": "/srv/files"}}
    assert run(clusters, CLAIM).verdict == "ok"
    writer = visitor("/srv")
    writer["spec"]["containers"][0]["volumeMounts"] = [{"name": "files", "mountPath": "/files"}]
    clusters.source.put(writer)
    result = run(clusters, CLAIM)
    assert result.verdict == "block"
    assert "has the same files as /srv of Pod jobs/import" in result.message


@pytest.mark.parametrize(
    ("leads_to", "has_ssh", "verdict"),
    [("/srv/files/new", True, "block"), ("/srv", True, "block"), ("/srv/other", True, "ok"), ("/srv/files", False, "ok")],
)
def test_user_behind_a_symbolic_link_is_found_on_the_node(clusters, monkeypatch, leads_to, has_ssh, verdict):
    monkeypatch.setattr(separate_copies, "read_assignment", lambda _: None)
    clusters.source.put(visitor("/link"))
    clusters.inventory = replace(clusters.inventory, volumes=(FOLDER,))
    context = clusters.context()
    output = {'for path in /srv/files /link; do realpath "$path" || echo "$path"; done': f"/srv/files\n{leads_to}\n"}
    context.systems = {**context.systems, "hosts": SimpleNamespace(lets_root_in=lambda _: has_ssh, output=lambda _, line: output[line])}
    result = registry.check_by_id(CHECK).run(context)
    assert (result.verdict, "has the same files as /link of Pod jobs/import" in result.message) == (verdict, verdict == "block")
