"""A rollback ends with the app on K3s, whatever has happened to it on Talos."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from portkey_migrate.core.model.results import ok
from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.lab.initial_objects import INITIAL_WRITER
from portkey_migrate.lab.machines import nodes
from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.lab.scenarios.traffic import target_ingress_down
from portkey_migrate.moves import registry
from tests.long.moves.plans import attic_with_a_copy
from tests.support.lab_operator import REPO, lab_operator

pytestmark = pytest.mark.world("fork")
APP = "vaultwarden"
BINDING = "ValidatingAdmissionPolicyBinding"


def delete(world, app, kind):
    namespace, name = {"Namespace": ("", app), "Application": ("argocd", app), BINDING: ("", f"pm-fence-{app}.{app}")}.get(kind, (app, app))
    world.store.delete("target", kind, namespace, name, INITIAL_WRITER)


def scale_up(world, app):
    world.store.patch("target", "Deployment", app, app, {"spec": {"replicas": 3}}, INITIAL_WRITER)


def switch_off(world, app, what):
    """`what`: all of Talos, or only the machine of the app."""
    every = [node["metadata"]["name"] for node in world.store.list("target", "Node")]
    for node in every if what == "talos" else {pod["spec"]["nodeName"] for pod in world.store.list("target", "Pod", app)}:
        nodes.stop_containers(world, "target", node)
    if what == "talos":
        world.control_planes.servers["target"] = set()
        world.control_planes.update("target", planned=True)


def switch_on(world, _app):
    world.control_planes.servers.pop("target", None)
    world.control_planes.update("target")
    for node in world.store.list("target", "Node"):
        nodes.start_kubelet(world, "target", node["metadata"]["name"])


def lose_another_node(world, _app):
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "spare"}, "spec": {}, "status": {"conditions": [], "addresses": []}}
    world.store.create("target", "Node", node, INITIAL_WRITER)
    nodes.stop_containers(world, "target", "spare")


EVENTS = {"delete": delete, "scale-up": scale_up, "switch-off": switch_off, "switch-on": switch_on, "lose-another-node": lose_another_node}


class Move:
    """An operator who moves one app."""

    def __init__(self, operator, app, plan):
        self.operator, self.app, self.plan = operator, app, plan

    def run(self, verb, *options, code=0, typed=True):
        result = self.operator.run_command(verb, "app", self.app, *options, "-y", *(["--confirm", self.plan] if typed else []))
        assert result.code == code, result.err
        return " ".join(f"{result.out} {result.err}".split())

    def read(self, verb):
        return " ".join(self.operator.run_command(verb, "app", self.app).out.split())

    def happen(self, event, seconds=30):
        self.operator.lab.ask("scenario", name=event, app=self.app)
        self.operator.wait(seconds)

    def verdict(self):
        self.operator.wait(10)
        return self.operator.lab.ask("verdict", request={"apps": [{"name": self.app, "state": "prepared", "outage_budget_seconds": 1e6}]})


@contextmanager
def moved(folder: Path, app: str = APP, to: str = "protected", home: Path = REPO) -> Iterator[Move]:
    """An app on Talos. The lab is forked from this process, so it knows the events of this file as scenarios."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(scenarios, "apply", lambda world, name, app: EVENTS[name.split()[0]](world, app, *name.split()[1:]))
        with lab_operator(folder, "portkey" if home == REPO else home.name, home) as operator:
            if home == REPO:
                assert operator.run_command("advance", "task", "vm-snapshots", "-y", "--confirm", "portkey").code == 0
            move = Move(operator, app, "portkey" if home == REPO else home.name)
            move.run("advance", "--to", to)
            yield move


@pytest.mark.parametrize("kind", ["Deployment", "Application", BINDING, "PersistentVolumeClaim", "Namespace"])
def test_rollback_ends_after_an_object_was_deleted_on_talos(tmp_path, kind):
    with moved(tmp_path) as move:
        move.happen(f"delete {kind}")
        move.run("rollback")
        verdict = move.verdict()
        assert (verdict["reasons"], verdict["apps"][0]["serves"]) == ([], "source")
        if kind not in ("PersistentVolumeClaim", "Application"):  # a check finds a missing claim, and an ApplicationSet restores the other
            assert "has to be prepared again" in move.run("advance", code=3)
        move.run("rollback", "--to", "planned")


def test_rollback_stops_an_app_that_was_scaled_on_talos(tmp_path):
    with moved(tmp_path, "speedtest") as move:
        move.happen("scale-up")
        move.run("rollback")
        assert move.verdict()["reasons"] == []


@pytest.fixture
def attic(tmp_path):
    return attic_with_a_copy(tmp_path)


@pytest.mark.parametrize(("app", "what"), [(APP, "talos"), (APP, "machine"), ("speedtest", "talos")])
def test_app_returns_while_talos_is_off(tmp_path, app, what):
    with moved(tmp_path, app) as move:
        assert "Talos is not off" in move.run("rollback", "--talos-is-off", code=3)
        move.happen(f"switch-off {what}", 60)
        assert "--talos-is-off" in move.run("rollback", code=10 if what == "talos" else 3)

        said = move.run("rollback", "--talos-is-off")

        assert ("deny its nodes access to the storage" in said) == ((app, what) == (APP, "talos"))
        after = move.verdict()["apps"][0]
        assert (after["serves"], after["lost_writes"], after["double_writer_seconds"]) == ("source", 0, 0)
        move.happen("switch-on", 30 if what == "machine" else 0)  # a node needs a moment to be ready again
        assert "not complete there" in move.run("advance", code=3)
        move.run("rollback")
        assert not [reason for reason in move.verdict()["reasons"] if "scaled to" in reason]
        move.run("advance")


def test_copy_back_that_talos_interrupts_is_undone(tmp_path, attic):
    with moved(tmp_path, "notes", home=attic) as move:
        journal = ReadOnlyJournal(move.operator.state)

        def is_closed():
            return any(row.attempt and row.item.get("effect") == "stops:target" for row in journal.rows(journal.transitions("app/notes")[-1].id))

        move.operator.kill("rollback", "app", "notes", "-y", when=is_closed)
        move.happen("switch-off talos", 60)

        assert "copy-restore:source/notes" in move.run("rollback", "--talos-is-off")

        verdict = move.verdict()
        assert verdict["apps"][0]["serves"] == "source"
        assert not [reason for reason in verdict["reasons"] if "unfinished copy" in reason]
        assert "wait for Talos" in move.read("status")
        assert "stated that Talos is off" in move.read("history")
        move.happen("switch-on", 0)
        assert "copy-last:target" not in move.run("rollback").replace("end-copy-last", "")
        assert "the answer was no" in move.run("rollback", "--to", "planned", "--confirm", "another-plan", typed=False, code=3)


def test_rollback_can_keep_files_in_the_volume_after_the_name_of_the_plan(tmp_path, attic):
    with moved(tmp_path, "notes", home=attic) as move:
        assert "cannot be combined" in move.run("rollback", "--keep-in-volume", "--overwrite", code=2)
        assert "the answer was no" in move.run("rollback", "--keep-in-volume", "--confirm", "another-plan", typed=False, code=3)
        move.run("rollback", "--keep-in-volume")
        assert "lets the app see" in move.read("history")
        assert move.verdict()["reasons"] == []


def test_app_does_not_start_on_a_volume_that_was_partly_overwritten(tmp_path, attic):
    with moved(tmp_path, "notes", home=attic) as move:
        journal = ReadOnlyJournal(move.operator.state)

        def is_closed():
            return any(row.attempt and row.item.get("effect") == "stops:target" for row in journal.rows(journal.transitions("app/notes")[-1].id))

        move.operator.kill("rollback", "app", "notes", "--overwrite", "--confirm", move.plan, when=is_closed)
        assert "partly overwritten" in move.run("rollback", "--without-copy", code=3)
        move.happen("switch-off talos", 60)

        said = move.run("rollback", "--talos-is-off", code=7)

        assert "will not start until you have restored a backup" in said
        assert "has not kept the earlier files" in said
        assert "undo-scale-to-0:source" not in said


def test_rollback_without_a_copy_is_offered_after_the_claim_was_deleted(tmp_path, attic):
    with moved(tmp_path, "notes", home=attic) as move:
        move.happen("delete PersistentVolumeClaim")
        assert "--without-copy" in move.run("rollback", code=3)
        assert move.operator.apps_down() == []
        assert "is not copied back" in move.run("rollback", "--without-copy")
        assert move.verdict()["apps"][0]["serves"] == "source"


def test_postponed_steps_are_not_lost_on_the_way_to_planned(tmp_path, attic):
    with moved(tmp_path, "blog", "protected", home=attic) as move:
        move.happen("switch-off talos", 60)
        move.run("rollback", "--talos-is-off", "--to", "planned")
        move.happen("switch-on", 0)

        assert "not complete there" in move.run("rollback", "--talos-is-off", "--to", "planned", code=3)

        assert "undo-scale-up:target" in move.run("rollback", "--to", "planned")
        assert move.operator.states()["app/blog"] == "planned"


def test_node_that_the_app_does_not_use_is_no_reason_to_drop_its_writes(tmp_path, attic):
    with moved(tmp_path, "notes", home=attic) as move:
        move.happen("lose-another-node", 60)
        assert "Talos is not off" in move.run("rollback", "--talos-is-off", code=3)

        result = move.operator.run_command("rollback", "all", "--talos-is-off", "-y", "--confirm", "attic")

        assert result.code == 0, result.err
        after = move.verdict()["apps"][0]
        assert (after["serves"], after["lost_writes"]) == ("source", 0)


def test_second_statement_covers_an_api_server_that_has_died_since(tmp_path, attic):
    with moved(tmp_path, "notes", home=attic) as move:
        journal = ReadOnlyJournal(move.operator.state)
        move.happen("switch-off machine", 60)
        command = ("rollback", "app", "notes", "--talos-is-off", "--confirm", "attic")
        move.operator.kill(*command, when=lambda: journal.transitions("app/notes")[-1].direction == "back")
        move.happen("switch-off talos", 60)

        assert "the answer was no" in move.run("rollback", "--talos-is-off", "--confirm", "another-plan", typed=False, code=3)
        move.run("rollback", "--talos-is-off")

        assert move.verdict()["apps"][0]["serves"] == "source"


def test_waivers_do_not_take_an_app_from_those_that_need_it(tmp_path, attic):
    apps = attic / "phases" / "apps.yaml"
    apps.write_text(apps.read_text().replace("blog: {", "blog: { needs: { app/notes: protected },"))
    (attic / "phases" / "1-apps.yaml").write_text("goal: The apps have moved\ndo: [{ app: notes }, { app: blog }, { app: feeds }, { app: photos }]\n")
    with moved(tmp_path, "notes", home=attic) as move:
        Move(move.operator, "blog", "attic").run("advance", "--to", "protected")
        assert "other apps need it: app/blog" in move.run("rollback", "--without-copy", code=3)
        move.happen("switch-off talos", 60)
        assert "other apps need it: app/blog" in move.run("rollback", "--talos-is-off", code=3)

        result = move.operator.run_command("rollback", "all", "--talos-is-off", "--confirm", "attic")

        assert result.code == 0, result.err
        assert [move.operator.states()[app] for app in ("app/notes", "app/blog")] == ["prepared", "prepared"]


def test_rollback_uses_the_plan_of_the_move_while_the_plan_has_a_typo(tmp_path, attic):
    with moved(tmp_path, "notes", home=attic) as move:
        apps = attic / "phases" / "apps.yaml"
        apps.write_text(apps.read_text().replace("  feeds", "\tfeeds"))
        refusal = move.run("advance", code=2)
        assert "the plan has 1 fault" in refusal
        assert "indented with a tab" in refusal
        (copy,) = move.operator.state.glob("plans/*/phases/apps.yaml")
        text = copy.read_text()
        copy.write_text(f"{text}# changed\n")
        move.run("rollback", code=2)
        copy.write_text(text)

        assert "uses the plan of the last move" in move.run("rollback")

        assert move.verdict()["reasons"] == []


def test_ingress_address_returns_while_talos_is_off(tmp_path, monkeypatch):
    """The address moves after only one app here, to keep the test short."""
    monkeypatch.setitem(registry.CHECKS, "k3s-serves-nothing", replace(registry.check_by_id("k3s-serves-nothing"), run=lambda _: ok()))
    with moved(tmp_path, "speedtest") as move:

        def task(verb, *options):
            result = move.operator.run_command(verb, "task", "move-ingress-address", *options, "-y", "--confirm", "portkey")
            assert result.code == 0, result.err
            return result.out + result.err

        task("advance")
        move.happen("switch-off talos", 60)
        assert "migrate rollback task move-ingress-address" in move.run("rollback", "--talos-is-off", code=3)
        assert "take-address" in task("rollback", "--talos-is-off")
        assert move.operator.run_command("rollback", "all", "--talos-is-off", "--confirm", "portkey").code == 0
        assert move.verdict()["apps"][0]["serves"] == "source"
        move.happen("switch-on", 0)
        assert "undo-take-address" in task("rollback")


def test_ingress_address_returns_by_itself_if_talos_does_not_answer_there(tmp_path, monkeypatch):
    monkeypatch.setitem(registry.CHECKS, "k3s-serves-nothing", replace(registry.check_by_id("k3s-serves-nothing"), run=lambda _: ok()))
    monkeypatch.setitem(EVENTS, "target-ingress-down", target_ingress_down.apply)
    with moved(tmp_path, "speedtest") as move:
        move.happen("target-ingress-down", 0)
        result = move.operator.run_command("advance", "task", "move-ingress-address", "-y")
        said = result.out + result.err
        places = [said.find(f"{words} 192.168.0.224") for words in ("K3s has released", "Talos has", "Talos has released", "K3s has")]
        assert (result.code != 0, min(places) > 0, places) == (True, True, sorted(places)), said
