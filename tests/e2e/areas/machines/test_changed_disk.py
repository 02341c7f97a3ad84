"""After a failed installation of real Talos, the owner connects another disk and names it in the plan."""

import pytest

from tests.e2e.home import Home
from tests.e2e.site import hardware
from tests.e2e.site.network import COMPUTER


@pytest.fixture
def home(tmp_path, installed, site, machine):
    home = Home(tmp_path, installed, site, machine, [hardware.k3s_disk()])
    site.computer.start("rest-server", ["rclone", "serve", "restic", "--config=", "--addr", f"{COMPUTER}:8000", tmp_path / "exports"])
    try:
        home.deploy("notes.yaml")
        home.write_plan("--strategy all-at-once", apps_as_written=True)
        home.edit("migration.yaml", {"all-at-once": {"exports": f"rest:http://{COMPUTER}:8000/home"}})
        yield home
    finally:
        home.close()
        site.computer.stop("rest-server")


def test_failed_installation_gets_an_added_disk_and_k3s_comes_back(home, machine):
    talos = home.talos[machine.name]
    talos.finds_installer = lambda: False
    home.do("advance --once")
    assert "maintenance mode again" in home.do("advance --once", status=7)

    added = hardware.empty_disk("sdc")
    home.edit("migration.yaml", {"nodes": {machine.name: {"install-disk": added.symlinks[0]}}})
    assert "has no disk" in home.do("advance --once", status=3)
    talos.stop()
    talos.disks.append(added)
    talos.finds_installer = lambda: True
    talos.start_from_iso()
    home.do("advance --once")
    assert f"Talos will erase {added.symlinks[0]} (" in home.question_with("gets a new configuration")
    assert talos.system_disk is added

    home.do("rollback all")
    assert home.served_by("http://notes.home.arpa/") == machine.name
    assert home.faults() == []
