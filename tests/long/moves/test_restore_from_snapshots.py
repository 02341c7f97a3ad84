"""`migrate rollback all --from-snapshots` from the middle of each phase of the shipped plan, killed once."""

import re
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

import pytest

from portkey_migrate.commands.rehearsal import processes, repeated_advance, run, subjects
from portkey_migrate.lab import copies
from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.lab.storage.records import minus, union
from portkey_migrate.lab.verdict import data_audit
from portkey_migrate.lab.verdict.judge import users
from tests.long.moves.plans import one_vm
from tests.support.lab_operator import REPO, LabOperator, lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
RESTORE = ("rollback", "all", "--from-snapshots", "--confirm", "portkey")
SNAPSHOT_SECONDS = 60
APPS = ("speedtest", "pairdrop", "excalidraw", "vaultwarden")
#: In each phase: the subject and state up to which the plan runs, and the request after which the restore is killed.
MIDDLES = {
    "0-ready": ("task/vm-snapshots", "done", "status/shutdown"),
    "1-bootstrap-talos": ("task/install-cilium", "done", "/rollback"),
    "2-platform-and-first-apps": ("app/speedtest", "protected", "status/start"),
    "3-metal1": ("node/metal1", "installed", "/rollback"),
    "4-critical-apps-and-metal0": ("app/vaultwarden", "protected", "104/config"),
    "5-cleanup": ("task/settle-load-balancer-pool", "done", "/scale@source"),
}


def write_plan(folder):
    return subjects.write_world_plan(REPO, folder, APPS, ["task/git-takes-over"])


def advance(rehearsal, subject, state):
    """Runs the plan up to a subject, from where it is."""
    if rehearsal.plan.phase_of(subject) == "5-cleanup":  # `advance_to` would replace the last snapshots of K3s with ones of Talos
        assert repeated_advance.advance_phases(rehearsal, until="4-critical-apps-and-metal0"), rehearsal.commands[-1]
    else:
        assert repeated_advance.advance_to(rehearsal, subject), rehearsal.commands[-1]
    assert rehearsal.advance(subject, state), rehearsal.commands[-1]


def save_middles(folder, home, world="portkey-start", phases=MIDDLES):
    """One migration, with a copy in the middle of each phase."""
    processes.import_modules()
    request = run.RehearsalRequest("all", world=world, draws=False)
    with run.start_rehearsal(request, home, folder / "state", folder) as rehearsal:
        rehearsal.lab.ask("advance", seconds=run.WARM_UP_SECONDS)
        for phase in phases:
            advance(rehearsal, *MIDDLES[phase][:2])
            rehearsal.lab.ask("advance", seconds=600)  # so that there are writes to lose
            rehearsal.lab.ask("save", path=str(folder / phase))


@pytest.fixture(scope="module")
def middles(tmp_path_factory):
    folder = tmp_path_factory.mktemp("middles")
    save_middles(folder, write_plan(folder / "plan"))
    return folder


@contextmanager
def operator_in(middles, phase, folder, change=lambda _: None):
    def make_world():
        world = copies.load(middles / phase)
        change(world)
        return world

    processes.import_modules()
    copies.unpack(middles / phase, "state", folder / "state")
    with processes.lab(make_world, folder / "lab", folder / "state") as lab:
        copies.unpack(middles / phase, "operator", Path(lab.path).with_name("operator"))
        yield LabOperator(middles / "plan", folder / "state", lab, folder)


def restore_with_a_kill(operator, after, command=RESTORE):
    """Returns what was announced for each app, and the simulation at the end."""

    def is_reached():
        what = operator.lab.ask("points")[-1]["what"]
        return what.startswith("after") and after in what

    killed = operator.kill(*command, when=is_reached)
    result = operator.run_command(*command)
    assert result.code == 0, result.err[-3000:]
    operator.wait(run.SETTLE_SECONDS)
    operator.lab.ask("save", path=str(operator.folder / "end"), state=False)
    announced = dict(re.findall(r"app/(\S+): ((?:LOSES|keeps|has no|its volumes).*?)\.(?= |$)", " ".join(killed.err.split())))
    return announced, copies.load(operator.folder / "end")


def assert_k3s_serves(operator, world, announced):
    """All apps are back, and have lost the writes between the announced time and their last answer before the restore, and no others."""
    assert {*operator.states().values()} <= {"planned", "k3s", "absent", "todo", "pending"}
    assert operator.apps_down() == []
    assert world.control_planes.accepts_writes("source")
    assert {machine.running for machine in world.machines.machines.values()} == {"k3s"}
    assert world.control_planes.servers["source"] == {*world.machines.machines}
    assert {app: seen["serves"] for app, seen in users(world).items()} == dict.fromkeys(announced, "source")
    assert [name for name in operator.lab.ask("verdict", request={"apps": []})["leftovers"] if name.startswith("source/")] == []
    stopped = next(line["t"] for line in world.store.ledger if line["verb"] == "qmrollback")
    for app, text in announced.items():
        lost = data_audit.lost(world, app, world.started)
        assert sum(data_audit.two_writer_seconds(world, app, world.started)) == 0
        if "LOSES" not in text:
            assert lost == (), app
            continue
        since = datetime.strptime(re.search(r"since \w+ (.*?) UTC", text)[1], "%Y-%m-%d %H:%M:%S").replace(tzinfo=UTC).timestamp()
        clients = world.environment.users
        # A snapshot has the content of some moment within its task.
        at_most, at_least = (
            union(*(clients.records_of(client.name, start, stopped) for client in clients.clients_of(app) if client.writes))
            for start in (since, since + SNAPSHOT_SECONDS)
        )
        assert at_least, app
        assert (minus(lost, at_most), minus(at_least, lost)) == ((), ()), app


def switch_k3s_off(world):
    for name in ("metal0", "metal1"):
        world.machines.power_off(name, clean=False)


@pytest.mark.parametrize("phase", MIDDLES)
def test_k3s_serves_again_and_only_the_announced_writes_are_lost(middles, phase, tmp_path):
    with operator_in(middles, phase, tmp_path, switch_k3s_off if phase == "3-metal1" else lambda _: None) as operator:
        announced, world = restore_with_a_kill(operator, MIDDLES[phase][2])
        assert announced.keys() == {*APPS}
        assert_k3s_serves(operator, world, announced)


def test_talos_that_runs_again_stops_a_continued_restore(middles, tmp_path, monkeypatch):
    monkeypatch.setattr(scenarios, "apply", lambda world, _name, machine: world.machines.power_on(machine))
    with operator_in(middles, "1-bootstrap-talos", tmp_path) as operator:
        operator.kill(*RESTORE, when=lambda: "status/start" in operator.lab.ask("points")[-1]["what"])
        operator.lab.ask("scenario", name="power-on", app="metal2")
        result = operator.run_command(*RESTORE)
    assert (result.code, "metal2 (VM 104) runs Talos again" in result.err) == (7, True), result


def test_volumes_on_the_disk_of_a_vm_lose_the_writes_since_the_snapshot(tmp_path):
    home, world_file = one_vm(tmp_path)
    processes.import_modules()
    with run.start_rehearsal(run.RehearsalRequest("all", world=world_file, draws=False), home, tmp_path / "state", tmp_path) as rehearsal:
        assert repeated_advance.advance_phases(rehearsal, until="0-ready")
        rehearsal.lab.ask("advance", seconds=600)
        assert repeated_advance.advance_to(rehearsal, "task/names-lead-to-talos"), rehearsal.commands[-1]
        operator = LabOperator(home, rehearsal.state, rehearsal.lab, tmp_path / "restore")
        announced, world = restore_with_a_kill(operator, "/rollback", (*RESTORE[:-1], "solo"))
        assert {app for app, text in announced.items() if "LOSES" in text} == {"notes", "photos"}
        assert_k3s_serves(operator, world, announced)


def test_nothing_is_stopped_without_a_complete_set_or_the_name_of_the_plan(tmp_path):
    def refusal(*argv):
        changes = operator.lab.ask("ledger", ours=True)
        result = operator.run_command(*argv, "-o", "json")
        assert operator.lab.ask("ledger", ours=True) == changes
        return result.code, result.error["what"]

    home = write_plan(tmp_path / "plan")
    migration = home / "phases" / "migration.yaml"
    plan = migration.read_text()
    with lab_operator(tmp_path, "portkey-start", home) as operator:
        assert refusal(*RESTORE) == (3, "`migrate` has no snapshots of the VMs")
        assert operator.run_command("advance", "task", "vm-snapshots", "-y").code == 0
        assert refusal(*RESTORE[:-1], "wrong")[0] in (2, 3)
        assert refusal("rollback", "app", "speedtest", "--from-snapshots")[0] == 2
        migration.write_text(plan.replace('"vm": 107', '"mac": "bc:24:11:1f:7d:4c"'))
        assert refusal(*RESTORE) == (3, "metal1 can be neither stopped nor restored")
        migration.write_text(plan)
        operator.kill(*RESTORE, when=lambda: "status/shutdown" in operator.lab.ask("points")[-1]["what"])
        operator.wait(120)
        for argv in (("advance",), ("rollback", "all")):
            assert refusal(*argv) == (3, "the restore of K3s from snapshots is not complete")


@pytest.mark.parametrize(
    ("fault", "refusal"),
    [
        (lambda pve: pve.vms[107].snapshots.clear(), "metal1 (VM 107) has no snapshot in the set"),
        (lambda pve: pve.failures.update(qmshutdown="VM quit/powerdown failed"), "not all VMs can be stopped"),
    ],
    ids=["no-snapshot", "no-stop"],
)
def test_machine_that_cannot_be_restored_or_stopped_refuses_the_restore(middles, tmp_path, fault, refusal):
    with operator_in(middles, "0-ready", tmp_path, lambda world: fault(world.pve)) as operator:
        result = operator.run_command(*RESTORE)
        assert (result.code, refusal in result.err) == (3, True), result
        assert not any(line["verb"] == "qmrollback" for line in operator.lab.ask("ledger"))
        assert operator.run_command("advance", "task", "users-are-informed").code == 0


def test_later_snapshots_on_zfs_refuse_the_restore_before_any_vm_stops(tmp_path, monkeypatch):
    def add_snapshots_on(world, _name, storage_type):
        pve = world.pve
        for vm in (pve.vms[106], pve.vms[107]):
            ours = next(snapshot for snapshot in vm.snapshots if snapshot.name.startswith("pm-"))
            vm.snapshots = [ours, ours._replace(name="nightly", snaptime=ours.snaptime + 1, parent=ours.name)]
        for host in pve.hosts.values():
            for storage in host.storages.values():
                storage.type = storage_type

    monkeypatch.setattr(scenarios, "apply", add_snapshots_on)
    with lab_operator(tmp_path, "portkey-start", write_plan(tmp_path / "plan")) as operator:
        assert operator.run_command("advance", "task", "vm-snapshots", "-y").code == 0
        operator.lab.ask("scenario", name="later-snapshots", app="zfspool")
        changes = operator.lab.ask("ledger", ours=True)
        result = operator.run_command(*RESTORE)
        assert (result.code, operator.lab.ask("ledger", ours=True)) == (3, changes), result
        assert sorted(re.findall(r"(?m)^ +qm delsnapshot (\d+) nightly$", result.err)) == ["106", "107"]
        operator.lab.ask("scenario", name="later-snapshots", app="lvmthin")
        assert operator.run_command(*RESTORE).code == 0
