"""One app of each method moves with all apps of the plan around it, and comes back."""

from pathlib import Path

import pytest

from portkey_migrate.commands.rehearsal.rehearse import rehearse

pytestmark = pytest.mark.world("fork")
WORLD = "portkey-apps"


@pytest.mark.parametrize("app", ["home-automation", "immich", "nextcloud", "monitoring-system"])
def test_app_moves_without_data_loss(home: Path, tmp_path: Path, app: str) -> None:
    """Four apps of three folders, a database beside files, files on NFS, and an app of which only one cluster may run one."""
    document = rehearse(f"app/{app}", home=home, folder=tmp_path, world=WORLD)
    assert (document["verdict"], document["reasons"]) == ("clean", [])
    assert document["apps"][-1]["serves"] == "target"


def test_tunnel_stays_on_k3s_while_talos_lacks_the_routes_behind_it(home: Path, tmp_path: Path) -> None:
    """A rehearsal of one app leaves the others `planned`. In the plan, the tunnel moves after them."""
    document = rehearse("app/cloudflared", home=home, folder=tmp_path, world=WORLD)
    assert (document["verdict"], document["blocked_by"]) == ("blocked", ["tunnel-reaches-all-routes"])
    assert document["apps"][-1]["serves"] == "source"


@pytest.mark.parametrize("app", ["immich", "external-dns", "home-automation"])
def test_app_comes_back_with_what_was_written_on_the_target(home: Path, tmp_path: Path, app: str) -> None:
    document = rehearse(f"app/{app}", home=home, folder=tmp_path, world=WORLD, rollback_at="protected")
    assert (document["verdict"], document["reasons"]) == ("clean", [])
    assert document["apps"][-1]["serves"] == "source"


@pytest.mark.parametrize(
    ("app", "scenario", "check"),
    [
        ("immich", "database-not-answering", "rows-are-counted"),
        ("immich", "database-empty", "database-is-complete"),
        ("immich", "nfs-folder-used-on-target", "folders-have-no-other-writers"),
        ("external-dns", "external-dns-deletes", "dns-names-are-kept"),
    ],
)
def test_scenario_is_refused(home: Path, tmp_path: Path, app: str, scenario: str, check: str) -> None:
    document = rehearse(f"app/{app}", home=home, folder=tmp_path, world=WORLD, scenario=scenario)
    assert document["blocked_by"] == [check]
    assert document["apps"][-1]["lost_writes"] == document["apps"][-1]["double_writer_seconds"] == 0


@pytest.mark.parametrize(("scenario", "check"), [("stick-not-plugged", ""), ("usb-mapping-missing", "usb-device-can-be-mapped")])
def test_app_stays_on_k3s_if_its_stick_cannot_reach_talos(home, tmp_path, scenario, check):
    document = rehearse("app/home-automation", home=home, folder=tmp_path, world=WORLD, scenario=scenario)
    assert (document["apps"][-1]["serves"], document["apps"][-1]["lost_writes"]) == ("source", 0)
    assert check in [*document["blocked_by"], ""]
    assert ("hotplug problem" in str(document)) == (not check)
