"""Two machines move to real Talos in one downtime. Each has the volume of one app, and gets it back from the export."""

from contextlib import ExitStack

import pytest

from tests.e2e.case import CASES
from tests.e2e.home import Home
from tests.e2e.site import hardware
from tests.e2e.site.network import COMPUTER

pytestmark = pytest.mark.for_releases

REST_SERVER = f"{COMPUTER}:8000"
HOLDERS = {"notes": "hall", "recipes": "barn"}


@pytest.fixture
def home(tmp_path, installed, site):
    with ExitStack() as stack:
        hall = site.add_machine("hall", "192.168.1.43")
        stack.callback(hall.remove)
        barn = site.add_machine("barn", "192.168.1.41")
        stack.callback(barn.remove)
        site.computer.start("rest-server", ["rclone", "serve", "restic", "--config=", "--addr", REST_SERVER, tmp_path / "exports"])
        stack.callback(site.computer.stop, "rest-server")
        home = Home(tmp_path, installed, site, hall, [hardware.k3s_disk()])
        stack.callback(home.close)
        home.add_agent(barn, [hardware.k3s_disk()])
        yield home


def start_on(k3s, machine, app):
    """The app names no machine. Only its volume keeps it there."""
    (other,) = set(HOLDERS.values()) - {machine}
    k3s.kubectl("cordon", other)
    k3s.kubectl("apply", "--filename=-", stdin=(CASES / "notes.yaml").read_text().replace("notes", app))
    k3s.wait_for_workloads(app)
    k3s.kubectl("uncordon", other)


def test_each_volume_is_restored_on_its_own_node(home):
    for app, machine in HOLDERS.items():
        start_on(home.source, machine, app)
    home.start_users()
    home.write_plan("--strategy all-at-once", apps_as_written=True, returns_volumes=True)
    home.edit("migration.yaml", {"all-at-once": {"exports": f"rest:http://{REST_SERVER}/home"}})
    assert sorted(file.stem for file in home.folder.glob("phases/[0-9]*.yaml")) == ["0-ready", "1-all-at-once"]

    home.do("advance --once")
    home.do("advance --once")

    assert {app: home.served_by(f"http://{app}.home.arpa/") for app in HOLDERS} == HOLDERS
    assert home.faults() == []
