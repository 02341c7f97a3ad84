"""`migrate talos` keeps the owner's edits, and writes the files for the machines that earlier releases have installed."""

import json
from dataclasses import asdict

import pytest
import yaml

from portkey_migrate.commands.session.generated_files import write_unless_edited
from portkey_migrate.core.model import Change, Ref
from portkey_migrate.machines.talos.patch_files import recorded_machines
from portkey_migrate.systems.talos.client_files import with_endpoints
from portkey_migrate.systems.talos.configuration import Setup
from tests.machines.talos.conftest import Home
from tests.releases import replay


def test_edited_file_stays_and_gets_a_proposal_only_if_something_is_new(tmp_path):
    write_unless_edited(tmp_path, {"all.yaml": "a: 1\n"})
    file, proposal = tmp_path / "all.yaml", tmp_path / "all.yaml.new"
    file.write_text(edited := file.read_text() + "own: 1\n")
    assert write_unless_edited(tmp_path, {"all.yaml": "a: 1\n"}) == ([], [], [])
    assert write_unless_edited(tmp_path, {"all.yaml": "a: 2\n"}) == (["all.yaml.new"], [], ["all.yaml"])
    assert file.read_text() == edited

    file.write_text(proposal.read_text() + "own: 1\n")
    assert write_unless_edited(tmp_path, {"all.yaml": "a: 2\n"}) == ([], ["all.yaml.new"], [])
    write_unless_edited(tmp_path, {})
    assert yaml.safe_load(file.read_text()) == {"a": 2, "own": 1}


def test_unedited_file_is_replaced_or_removed_however_it_was_saved_but_not_its_copy(tmp_path):
    write_unless_edited(tmp_path, {"README.md": "old\n", "nodes/a.yaml": "a: 1\n"})
    (tmp_path / "README.md").write_text((tmp_path / "README.md").read_text(), encoding="utf-8-sig", newline="\r\n")
    (tmp_path / "nodes/b.yaml").write_text((tmp_path / "nodes/a.yaml").read_text())
    assert write_unless_edited(tmp_path, {"README.md": "new\n"}) == (["README.md"], ["nodes/a.yaml"], [])
    assert sorted(file.name for file in tmp_path.rglob("*.*")) == ["README.md", "b.yaml"]


def test_file_behind_a_linked_folder_is_not_overwritten(tmp_path):
    for name in ("machines", "own"):
        (tmp_path / name).mkdir()
    (tmp_path / "own/a.yaml").write_text("own: 1\n")
    (tmp_path / "machines/nodes").symlink_to("../own")
    assert write_unless_edited(tmp_path / "machines", {"nodes/a.yaml": "a: 1\n"}).outdated == ["nodes/a.yaml"]
    assert (tmp_path / "own/a.yaml").read_text() == "own: 1\n"


@pytest.mark.parametrize(("endpoints", "is_set"), [([], True), (["a"], True), (["a", "b"], False), (["talos.lan"], False), (["b"], False)])
def test_endpoints_of_the_owner_stay(tmp_path, endpoints, is_set):
    (tmp_path / "talosconfig").write_text(json.dumps({"contexts": {"home": {"endpoints": endpoints, "key": "k"}}}))
    expected = {"contexts": {"home": {"endpoints": ["a", "b"], "key": "k"}}} if is_set else None
    assert yaml.safe_load(with_endpoints(tmp_path / "talosconfig", ["a", "b"])) == expected


def test_machine_has_only_the_disks_that_it_has_got_and_kept_since_its_last_installation(tmp_path):
    plan, address = Home(tmp_path).plan, "192.168.0.11"
    setup = Setup.of(plan.nodes["metal1"], plan, address=f"{address}/24", mac="02:00:00:00:00:01", disk="/dev/sda")
    install = Change(Ref("talos", "Machine", address, "metal1"), {}, {}, {"setup": asdict(setup)})
    earlier, returned, kept = (Change(Ref("talos", "ExistingVolume", address, uuid), None, {}) for uuid in ("earlier", "returned", "kept"))
    (machine,) = recorded_machines([install, earlier, install, returned, kept, returned.inverse], plan)
    assert machine.data_disks == ["kept"]


@pytest.mark.world("fork")
@pytest.mark.parametrize("release", ["d6c8758a", "fefa409d"])
def test_files_are_written_for_a_machine_of_an_earlier_release(release, tmp_path, monkeypatch):
    with replay.operator_at(replay.Point(release, "all-at-once", "committed"), tmp_path, monkeypatch) as operator:
        result = operator.run_command("talos", "-o", "json")
        assert result.code == 0, result
        (node,) = (operator.state / "talos/machines/nodes").iterdir()
        assert f"hostname: {node.stem}\n" in node.read_text()
        assert json.loads(result.out)["notes"] == []
        assert not (operator.home / "talos/machines").exists()


@pytest.mark.world("fork")
def test_command_is_refused_if_migrate_has_installed_no_machine(tmp_path, monkeypatch):
    with replay.operator_at(replay.Point("d6c8758a", "ceph", "committed"), tmp_path, monkeypatch) as operator:
        result = operator.run_command("talos")
        assert (result.code, "no node runs with" in result.err) == (3, True)
