"""The script of a rollback runbook, with the real shell and tar. A folder stands for each cluster."""

import os
import subprocess
import tarfile
from types import SimpleNamespace

import pytest

from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.model import Change, Member, Ref, Volume
from portkey_migrate.data.copy.steps import CopyVolume
from portkey_migrate.data.copy.volume_copy.tree import FILLED, KEPT
from portkey_migrate.moves.rollback.runbook_script import Script
from tests.support.inventories import inventory_with

pytestmark = pytest.mark.world("subprocess")
#: `get KIND` prints the file of that name. $CUT names the stream that loses its end.
KUBECTL = r"""
side=$1 verb=$4 kind=$5
for last; do :; done
command=$(printf %s "$last" | sed "s#/volume#$side/volume#g; s#/tmp/archive#$side/archive#g")
case "$verb:${CUT:-}:$last" in
get:*) cat "$side/$kind" ;;
exec:upload:"cat >"*) head -c 512 | sh -ec "$command" ;;
exec:$side:*" .") sh -ec "$command" | head -c 512 ;;
exec:*) sh -ec "$command" ;;
esac
"""
COPY = CopyVolume("notes", "data", "target", "last")
MEMBERS = (Member("Deployment", "web", 1, "notes"), Member("CronJob", "tidy", 0, "notes", pod_labels={"app": "notes", "task": "tidy"}))
INVENTORY = inventory_with(*MEMBERS, volumes=(Volume("notes", "data", "pv", "1Gi", "local-path", way="copy"),))
FILLING = Change(Ref("copies", "Pass", "notes", "data"), None, {MADE_BY_FIELD: "pm-1"}, {"request": {"mark": "pm-1"}})
SCRIPT = Script("rollback.sh", INVENTORY, [COPY], {"copy-last:source/data": FILLING})
KEPT_FILE = f"{KEPT}-1.tar"


@pytest.fixture
def run(tmp_path):
    systems = {side: SimpleNamespace(kubectl=lambda side=side: ("sh", "kubectl", side)) for side in ("source", "target")}
    files = {
        "kubectl": KUBECTL,
        SCRIPT.file: "\n".join(SCRIPT.lines(systems)),
        "source/pods": "",
        "source/volume/old": "old",
        f"source/volume/{KEPT_FILE}": "",
        "target/pods": "",
        "target/leases": "cellar=12:00 ",
        "target/volume/new": "new",
        f"target/volume/{FILLED}": "pm-1\n1 2\n",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)

    def status_of(words, **variables):
        return subprocess.run(words, cwd=tmp_path, env={"PATH": os.environ["PATH"], "WAIT": "0", **variables}, check=False).returncode

    return status_of


def files_on_k3s(folder):
    return {path.name for path in (folder / "source/volume").iterdir()}


def test_copy_keeps_the_earlier_files_on_this_computer_and_allows_the_start(run, tmp_path):
    original = tmp_path / "target/volume/new"
    os.truncate(original, 1 << 24)
    original.chmod(0o664)

    assert run(SCRIPT.copy_back(COPY)) == 0

    assert files_on_k3s(tmp_path) == {KEPT_FILE, "new"}
    copy = tmp_path / "source/volume/new"
    assert copy.read_bytes() == original.read_bytes()
    assert (copy.stat().st_mode, copy.stat().st_mtime_ns) == (original.stat().st_mode, original.stat().st_mtime_ns)
    (saved,) = tmp_path.glob("data-replaced-*.tar")
    assert saved.stat().st_mode & 0o777 == 0o600
    with tarfile.open(saved) as archive:
        assert archive.extractfile("./old").read() == b"old"
    assert run(SCRIPT.call("files-are-copied-back")) == 0


@pytest.mark.parametrize("stream", ["target", "upload", "source"])
def test_incomplete_archive_replaces_nothing_and_forbids_the_start(run, tmp_path, stream):
    assert run(SCRIPT.copy_back(COPY), CUT=stream) == 1
    assert files_on_k3s(tmp_path) == {KEPT_FILE, "old"}
    assert run(SCRIPT.call("files-are-copied-back")) == 1


@pytest.mark.parametrize("side", ["source", "target"])
def test_app_that_has_started_during_the_copy_keeps_its_files(run, tmp_path, side):
    (tmp_path / side / "pods").write_text("web-1-a ReplicaSet/web-1 \n")
    assert run(SCRIPT.copy_back(COPY)) == 1
    assert files_on_k3s(tmp_path) == {KEPT_FILE, "old"}


def test_volume_without_the_mark_is_copied_only_if_the_operator_confirms_it(run, tmp_path):
    (tmp_path / "target/volume" / FILLED).unlink()
    assert run(SCRIPT.copy_back(COPY), COPY_ANYWAY="notes/other") == 1
    assert files_on_k3s(tmp_path) == {KEPT_FILE, "old"}
    assert run(SCRIPT.copy_back(COPY), COPY_ANYWAY="notes/data") == 0


@pytest.mark.parametrize(
    ("pod", "status"),
    [
        ("web-1-a ending ReplicaSet/web-1", 1),
        ("debug claim/data", 1),
        ("tidy-12-a Job/tidy-12", 1),
        ("now-a Job/now app=notes job-name=now task=tidy", 1),
        ("web-cache-1-a ReplicaSet/web-cache-1 app=notes claim/data-2", 0),
        (f"{COPY.pod_by_hand} claim/data", 0),
    ],
)
def test_only_pods_that_can_write_for_the_app_are_awaited(run, tmp_path, pod, status):
    (tmp_path / "target/pods").write_text(f"{pod} \n")
    assert run(SCRIPT.call("target-is-quiet")) == status


def test_cluster_that_does_not_answer_is_not_quiet(run, tmp_path):
    (tmp_path / "target/pods").unlink()
    assert run(SCRIPT.call("target-is-quiet")) == 1


def test_silent_node_blocks_until_the_operator_states_that_it_is_off(run):
    assert run(SCRIPT.call("target-node-is-responsive")) == 1
    assert run(SCRIPT.call("target-node-is-responsive"), NODES_OFF="cellar") == 0
