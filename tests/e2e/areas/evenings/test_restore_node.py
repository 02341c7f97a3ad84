"""The real scheduler and local-path create a restored volume on the node that `migrate` asks for. No machine is converted, which saves time."""

import json
import shutil

import pytest

from tests.e2e.operating import PLAN_NAME
from tests.e2e.relocating import second_node
from tests.e2e.site.network import COMPUTER

pytestmark = pytest.mark.for_releases

REST_SERVER = f"{COMPUTER}:8000"
PHASE = "goal: Talos runs notes\ndo: [{app: notes, to: prepared}, {task: begin-downtime}, {app: notes, to: protected}]\n"


@pytest.fixture
def rest_server(site, tmp_path):
    site.computer.start("rest-server", ["rclone", "serve", "restic", "--config=", "--addr", REST_SERVER, tmp_path / "exports"])
    yield f"rest:http://{REST_SERVER}/home"
    site.computer.stop("rest-server")


def report_disk_size(cluster, machine):
    """A kubelet of Talos reports it. Those of the site do not, because they run without `localStorageCapacityIsolation`."""
    patch = {"status": {"capacity": {"ephemeral-storage": str(shutil.disk_usage(machine.var).total)}}}
    cluster.kubectl("patch", "node", machine.name, "--subresource=status", "--type=merge", f"--patch={json.dumps(patch)}")


def test_volume_is_restored_on_the_second_node_although_the_scheduler_prefers_the_first(machine, case, rest_server):
    talos = case.target
    case.deploy("notes.yaml")
    case.stop_users()
    case.init()
    for file in case.folder.glob("phases/[0-9]*.yaml"):
        file.unlink()
    (case.folder / "phases" / "1-all-at-once.yaml").write_text(PHASE)
    names = {case.source.machine.name: machine.name}
    case.edit("migration.yaml", {"all-at-once": {"outage": "8h", "exports": rest_server}, "node-names": names})
    with second_node(talos, machine):
        talos.kubectl("taint", "node", machine.name, "spare=true:PreferNoSchedule")
        report_disk_size(talos, talos.machine)
        report_disk_size(talos, machine)
        case.migrate("advance app notes --to prepared -y")
        case.migrate(f"advance task begin-downtime -y --confirm {PLAN_NAME}")
        case.migrate("advance app notes --to protected -y")

        (pod,) = talos.get("/api/v1/namespaces/notes/pods?labelSelector=app%3Dnotes")["items"]
        assert pod["spec"]["nodeName"] == machine.name
        database = talos.volume_folder("notes", "notes") / "notes.db"
        assert (database.is_relative_to(machine.var), database.exists()) == (True, True)
