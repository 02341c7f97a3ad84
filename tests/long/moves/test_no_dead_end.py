"""Steps of a conversion that were done, and then did not hold. The operator only mends the named cause, and types the printed commands."""

import re
import shutil
from contextlib import contextmanager
from dataclasses import replace
from functools import cache

import pytest

from portkey_migrate.commands.rehearsal import crash_points, printed_commands, repeated_advance, run
from portkey_migrate.commands.rehearsal.rehearse import rehearse
from portkey_migrate.journal import read
from portkey_migrate.lab import copies
from portkey_migrate.lab.machines.machine import ISO
from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.planning.home import Home
from tests.support import homes
from tests.support.lab_operator import REPO
from tests.support.lab_worlds import new_world

pytestmark = pytest.mark.world("fork")
SOLO = REPO / "tests" / "plans" / "solo"
AGENT = "spare: {ip: 192.168.1.11, cpu: '4', memory: 16000Mi, agent: true}"
#: By home: the nodes that differ from the world `solo`, and the machine that fails.
HOMES = {
    "evening": ("", "solo"),
    "two-disks": ("solo: {spare-disk: true}", "solo"),
    "two-machines": (AGENT, "solo"),
    "rolling": (AGENT, "spare"),
}
WORLD = "{like: solo, clusters: {source: {nodes: {NODES}}}}"
#: The first machine of a rolling plan may have no volume, and the lab would place some there.
WITHOUT_DATA = "{like: solo, clusters: {source: {nodes: {NODES}, flux: {apps: [blog]}}}, apps: {notes: null, photos: null, feeds: null}}"
WHOLE_DISK = ["installation-fails", "configuration-lost"]


def replace_in(file, old, new):
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))


def write_plan(name, world, folder):
    settings = folder / "phases" / "migration.yaml"
    if HOMES[name][0] != AGENT:
        shutil.copytree(SOLO, folder)
        if name == "two-disks":
            replace_in(settings, "becomes: controlplane", "becomes: controlplane, install-disk: /dev/sdb")
        return
    simulation = new_world(world, 1)
    homes.answer(homes.write(replace(Home("solo", "UTC", *homes.clusters_of(simulation)), all_at_once=name == "two-machines"), folder))
    replace_in(settings, "192.168.0.", "192.168.1.")
    for machine in simulation.machines.machines.values():
        (line,) = (line for line in settings.read_text().splitlines() if line.startswith(f"  {machine.name}:"))
        replace_in(settings, line, line.replace(homes.ANSWERS["MAC address"], f'"{machine.mac}"'))


@pytest.fixture(scope="module")
def before_installation(tmp_path_factory):
    """Returns the folder of a home, with its plan and a copy of its lab. The machine has left K3s, and is off."""

    @cache
    def prepared(name):
        nodes, machine = HOMES[name]
        folder = tmp_path_factory.mktemp(name)
        world = folder / "world.yaml"
        world.write_text((WITHOUT_DATA if name == "rolling" else WORLD).replace("NODES", nodes))
        write_plan(name, str(world), folder / "plan")
        request = run.RehearsalRequest(f"node/{machine}", world=str(world), to="detached", draws=False)
        with run.start_rehearsal(request, folder / "plan", folder / "state", folder) as rehearsal:
            run.run_commands(rehearsal)
            assert rehearsal.state_of(request.subject) == "detached", rehearsal.commands[-1].out
            rehearsal.lab.ask("save", path=str(folder / "copy"))
        return folder

    return prepared


def reset(world, name):
    """The owner erases Talos, and starts the ISO."""
    machine = world.machines.machines[name]
    world.machines.power_off(name, clean=True)
    for disk in machine.disks.values():
        disk.system = ""
        disk.content = {}
    machine.boots_next = ISO
    world.machines.power_on(name)


def start_k3s(world, name):
    assert world.machines.run(name, "systemctl start --no-block k3s.service")["code"] == 0


def cut_power(world, name):
    world.machines.power_off(name, clean=False)


def lose_volumes(world, _name):
    """As after an emptied repository, into which `migrate advance` has saved the objects of K3s again."""
    for repository in world.exports.repositories.values():
        repository.snapshots = [snapshot for snapshot in repository.snapshots if snapshot.text]


class Operator:
    def __init__(self, rehearsal, machine):
        self.rehearsal = rehearsal
        self.machine = machine
        self.migrate = rehearsal.run_command
        self.phases = rehearsal.home / "phases"

    def meets(self, scenario):
        self.rehearsal.lab.ask("scenario", name=scenario, app=self.machine)

    def advance(self):
        """Returns the first failure, or None when the machine has joined and no app waits for it."""
        while self.rehearsal.state_of(f"node/{self.machine}") != "joined" or "transferred" in repeated_advance.states_of(self.rehearsal).values():
            if (result := self.migrate("advance")).code:
                return result
        return None

    def reach(self, subject, state):
        assert self.rehearsal.advance(subject, state), self.rehearsal.commands[-1].out

    def follow(self, failure, verb="advance"):
        return printed_commands.follow(failure, self.migrate, lambda advice: self.rehearsal.lab.ask("mend", advice=advice), verb)

    def gets_to_talos(self, failure):
        assert self.follow(failure) == ""
        later = self.advance()
        assert later is None, later.out
        assert self.served_by() == {"target" if self.rehearsal.plan.all_at_once else "source"}

    def served_by(self):
        self.rehearsal.lab.ask("advance", seconds=run.SETTLE_SECONDS)
        verdict = self.rehearsal.lab.ask("verdict", request={"apps": run.apps_to_judge(self.rehearsal), "machines": True})
        assert verdict["reasons"] == []
        return {app["serves"] for app in verdict["apps"]}

    def disk(self):
        snapshot = read.load(self.rehearsal.state)
        node = f"node/{self.machine}"
        return "erased" if node in snapshot.erased else "may be erased" if node in snapshot.may_be_erased else "kept"

    def configuration(self):
        self.rehearsal.lab.ask("save", path=str(self.rehearsal.scratch / "now"), state=False)
        return str(copies.load(self.rehearsal.scratch / "now").talos.running[self.machine].config.documents)


@pytest.fixture
def operator_of(before_installation, tmp_path, monkeypatch):
    """The lab is forked from this process, and takes the owner's own actions as scenarios."""
    apply = scenarios.apply
    actions = {action.__name__: action for action in (reset, start_k3s, cut_power, lose_volumes)}
    monkeypatch.setattr(scenarios, "apply", lambda world, name, node: actions[name](world, node) if name in actions else apply(world, name, node))

    @contextmanager
    def continued(name):
        folder = before_installation(name)
        machine = HOMES[name][1]
        plan = shutil.copytree(folder / "plan", tmp_path / "plan")
        with crash_points.continued(folder / "copy", run.RehearsalRequest(f"node/{machine}"), plan, tmp_path) as rehearsal:
            yield Operator(rehearsal, machine)

    return continued


@pytest.mark.parametrize("scenario", [*WHOLE_DISK, "installation-breaks-off", "iso-starts-again", "power-cut-in-bootstrap"])
@pytest.mark.parametrize("name", ["evening", "rolling"])
def test_printed_commands_lead_to_talos(operator_of, name, scenario):
    with operator_of(name) as operator:
        operator.meets(scenario)
        operator.gets_to_talos(operator.advance())
        assert operator.disk() == "erased"


@pytest.mark.parametrize("scenario", WHOLE_DISK)
@pytest.mark.parametrize("name", ["evening", "rolling", "two-disks"])
def test_printed_commands_lead_back_while_the_disk_is_whole(operator_of, name, scenario):
    with operator_of(name) as operator:
        operator.meets(scenario)
        began = operator.rehearsal.lab.ask("stats")["now"]
        failure = operator.advance()
        assert operator.rehearsal.lab.ask("stats")["now"] - began < 480, "two starts, an installation, and a minute"
        assert operator.disk() == ("kept" if name == "two-disks" else "may be erased")
        assert operator.follow(failure, "rollback") == ""
        assert (operator.rehearsal.state_of(f"node/{operator.machine}"), operator.disk()) == ("k3s", "kept")
        assert operator.served_by() == {"source"}


def test_rollback_that_finds_the_disk_erased_records_nothing_and_leads_on(operator_of):
    with operator_of("evening") as operator:
        operator.meets("installation-breaks-off")
        assert "cannot return to K3s" in operator.follow(operator.advance(), "rollback")
        operator.gets_to_talos(operator.rehearsal.commands[-1])


def test_old_system_that_starts_before_talos(operator_of):
    with operator_of("two-disks") as operator:
        failure = operator.advance()
        assert "although Talos is on another disk" in failure.error["what"]
        operator.gets_to_talos(failure)


def test_no_rollback_is_offered_after_another_machine_was_erased(operator_of):
    with operator_of("two-machines") as operator:
        operator.meets("installation-fails")
        failure = operator.advance()
        assert "migrate rollback" not in str(failure.error)
        operator.gets_to_talos(failure)


def test_disk_is_not_erased_after_somebody_has_started_k3s_again(operator_of):
    with operator_of("evening") as operator:
        operator.meets("installation-fails")
        operator.advance()
        operator.meets("start_k3s")
        refusal = operator.migrate("advance")
        assert "somebody has started K3s" in refusal.error["what"]
        assert operator.follow(refusal, "rollback") == ""
        assert operator.served_by() == {"source"}


def test_disk_is_not_erased_after_the_exports_of_volumes_were_lost(operator_of):
    with operator_of("evening") as operator:
        operator.meets("lose_volumes")
        refusal = operator.advance()
        assert refusal.error["check"] == "everything-is-exported"
        assert re.search(r"last export .*notes/notes .*photos/photos", refusal.out)
        assert operator.disk() == "kept"
        assert refusal.error["fix"][-1].endswith(": migrate rollback all")
        assert operator.migrate("rollback", "all").code == 0
        assert operator.advance() is None
        assert operator.served_by() == {"target"}


def test_second_installation_has_the_corrected_values(operator_of):
    with operator_of("evening") as operator:
        operator.meets("configuration-lost")
        failure = operator.advance()
        replace_in(operator.phases / "migration.yaml", "nameserver: 192.168.1.1", "nameserver: 192.168.1.2")
        assert operator.follow(failure) == ""
        assert "192.168.1.2'" in operator.configuration()


@pytest.mark.parametrize("name", ["evening", "rolling"])
def test_value_that_is_corrected_after_the_installation_reaches_the_machine(operator_of, name):
    with operator_of(name) as operator:
        operator.meets("power-cut-in-bootstrap")
        failure = operator.advance()
        replace_in(operator.phases / "migration.yaml", "vip: 192.168.1.99", "vip: 192.168.1.98")
        operator.gets_to_talos(failure)
        assert "192.168.1.99" not in operator.configuration()


@pytest.mark.parametrize("scenario", ["installation-fails", "power-cut-in-bootstrap"])
def test_repetition_survives_a_kill_at_each_of_its_first_points(operator_of, scenario, tmp_path):
    """The first scenario leads to a second installation, and the other one to a corrected configuration."""
    with operator_of("rolling") as operator:
        operator.meets(scenario)
        operator.advance()
        replace_in(operator.phases / "migration.yaml", "nameserver: 192.168.1.1", "nameserver: 192.168.1.2")
        failed = operator.rehearsal
        failed.lab.ask("save", path=str(tmp_path / "failed"))
    for point in range(1, 13):
        with crash_points.continued(tmp_path / "failed", failed.request, failed.home, tmp_path / str(point)) as rehearsal:
            rehearsal.kill_at = point
            survivor = Operator(rehearsal, operator.machine)
            failure = survivor.advance()
            assert failure is None, f"point {point}: {failure.out}"
            assert rehearsal.killed
            assert "192.168.1.2'" in survivor.configuration()


def test_failed_task_runs_its_corrected_commands(operator_of):
    with operator_of("evening") as operator:
        (phase,) = operator.phases.glob("1-*.yaml")
        replace_in(phase, "--install, traefik,", "--instal, traefik,")
        failure = operator.advance()
        assert "task/install-traefik" in failure.error["what"]
        assert "leads in a circle" in operator.follow(failure)
        replace_in(phase, "--instal,", "--install,")
        operator.gets_to_talos(failure)


@pytest.mark.parametrize(("name", "action"), [("evening", "cut_power"), ("rolling", "cut_power"), ("rolling", "reset")])
def test_machine_fails_after_the_bootstrap(operator_of, name, action):
    """An evening has no case with a reset, because the lab's users cannot reach a second new cluster."""
    with operator_of(name) as operator:
        operator.reach(f"node/{operator.machine}", "installed")
        operator.reach("task/bootstrap-etcd", "done")
        operator.meets(action)
        operator.gets_to_talos(operator.advance())


def test_power_cut_before_the_apps_start(operator_of):
    with operator_of("evening") as operator:
        assert repeated_advance.advance_subject(operator.rehearsal, "node/solo", "joined")
        operator.meets("cut_power")
        operator.gets_to_talos(operator.advance())


def test_app_that_cannot_start_keeps_no_other_one_down(operator_of):
    with operator_of("evening") as operator:
        operator.rehearsal.lab.ask("scenario", name="target-never-ready", app="blog")
        failure = operator.advance()
        assert "migrate rollback" not in failure.out
        states = repeated_advance.states_of(operator.rehearsal)
        assert [name for name in operator.rehearsal.plan.apps if states[f"app/{name}"] != "protected"] == ["blog"]


def test_later_app_can_be_started_while_an_earlier_one_is_stuck(operator_of):
    with operator_of("evening") as operator:
        (phase,) = operator.phases.glob("1-*.yaml")
        replace_in(phase, "[{ app: blog, to: protected }, ", "{ app: blog, to: protected }\n  - [")
        operator.rehearsal.lab.ask("scenario", name="target-never-ready", app="blog")
        others = [f"app/{name}" for name in operator.rehearsal.plan.apps if name != "blog"]
        for _ in others:
            error = operator.advance().error
            assert "app/blog" in error["what"]
            command, _, remark = error["next"][-1].partition(" (")
            assert remark == "starts it meanwhile)"
            assert operator.migrate(*command.split()[1:]).code == 0
        assert {operator.rehearsal.state_of(app) for app in others} == {"protected"}
        assert "meanwhile" not in str(operator.migrate("advance").error["next"])


def test_rehearsal_follows_the_printed_commands(tmp_path):
    document = rehearse("node/solo", world="solo", home=SOLO, scenario="configuration-lost", folder=tmp_path)
    assert (document["verdict"], document["reasons"]) == ("clean", [])
    assert any(entry.move and entry.move.transition.is_repetition for entry in read.history(tmp_path / "state"))
