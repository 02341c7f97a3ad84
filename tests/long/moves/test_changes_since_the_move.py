"""What `rollback`, `guard` and `status` do about an app that has changed since its move."""

import base64
import json
import re
from contextlib import contextmanager

import pytest

from portkey_migrate.core.cluster.names import fence_label
from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.lab.initial_objects import INITIAL_WRITER
from portkey_migrate.lab.scenarios import catalog as scenarios
from tests.long import lost_computer
from tests.long.moves.owner import K3S, owner_of
from tests.long.moves.plans import attic_with_a_copy
from tests.long.moves.test_lost_computer import Team
from tests.long.moves.test_rollbacks_end import Move, switch_off
from tests.support.lab_operator import lab_operator

pytestmark = pytest.mark.world("fork")
DECLINED = 3


def encoded(value):
    return base64.b64encode(f"{value}-password".encode()).decode()


def change_pods(world, side, app, **fields):
    world.store.patch(side, "Deployment", app, app, {"spec": {"template": {"spec": fields}}}, INITIAL_WRITER)


def add_settings(world, app):
    for kind, data in (("Secret", {"key": encoded("first"), "old.key": encoded("old")}), ("ConfigMap", {"says": "first"})):
        world.store.create(
            "source", kind, {"apiVersion": "v1", "kind": kind, "metadata": {"name": "own", "namespace": app}, "data": data}, INITIAL_WRITER
        )
    world.store.patch("source", "Secret", app, "own", {"type": "Opaque"}, INITIAL_WRITER)
    (container,) = world.store.get("source", "Deployment", app, app)["spec"]["template"]["spec"]["containers"]
    change_pods(world, "source", app, containers=[{**container, "envFrom": [{"secretRef": {"name": "own"}}, {"configMapRef": {"name": "own"}}]}])


def change_settings(world, app, value):
    world.store.patch("target", "Secret", app, "own", {"data": {"key": encoded(value), "old.key": None}}, INITIAL_WRITER)
    world.store.patch("target", "ConfigMap", app, "own", {"data": {"says": value}}, INITIAL_WRITER)


def change_on_k3s(world, app):
    world.store.patch("source", "ConfigMap", app, "own", {"data": {"says": "only here"}}, INITIAL_WRITER)


def drop_volume(world, app):
    (container,) = world.store.get("source", "Deployment", app, app)["spec"]["template"]["spec"]["containers"]
    change_pods(world, "source", app, containers=[{**container, "volumeMounts": []}], volumes=[])
    world.store.delete("source", "PersistentVolumeClaim", app, app, INITIAL_WRITER)


def move_by_hand(world, app):
    world.store.patch("target", "Namespace", "", app, {"metadata": {"labels": {fence_label(app): "open"}}}, INITIAL_WRITER)
    for side, replicas in (("source", 0), ("target", 1)):
        world.store.patch(side, "Deployment", app, app, {"spec": {"replicas": replicas}}, INITIAL_WRITER)


def other_claim(world, app):
    spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": "local-path", "resources": {"requests": {"storage": "50Gi"}}}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "notes-big", "namespace": app}, "spec": spec}
    world.store.create("target", "PersistentVolumeClaim", claim, INITIAL_WRITER)
    (volume,) = world.store.get("target", "Deployment", app, app)["spec"]["template"]["spec"]["volumes"]
    change_pods(world, "target", app, volumes=[{**volume, "persistentVolumeClaim": {"claimName": "notes-big"}}])


def dump(world, app, path):
    found = (item for kind in ("Secret", "ConfigMap") for item in world.store.list("source", kind, app) if item["metadata"]["name"].startswith("own"))
    with open(path, "w") as file:  # noqa: PTH123 (a word of the event)
        json.dump(sorted(([item["metadata"]["name"].partition("-pm-")[0], item["data"]] for item in found), key=lambda pair: pair[0]), file)


EVENTS = {event.__name__: event for event in (add_settings, change_settings, change_on_k3s, drop_volume, move_by_hand, other_claim, dump, switch_off)}
FIRST = [{"key": encoded("first"), "old.key": encoded("old")}, {"says": "first"}]
CARRIED = [["own", {"key": encoded("second")}], ["own", {"says": "second"}], *(["own-before", data] for data in FIRST)]


class ChangingMove(Move):
    def on_k3s(self):
        path = self.operator.folder / "settings.json"
        self.happen(f"dump {path}")
        return json.loads(path.read_text())

    def without_the_name(self, *options, code=0):
        """A rollback in which a question for the name of the plan gets a wrong answer."""
        return self.run("rollback", *options, "--confirm", "no", code=code, typed=False)

    def kill_rollback_at(self, step):
        journal = ReadOnlyJournal(self.operator.state)

        def is_attempted():
            return any(row.attempt and row.name.startswith(step) for move in journal.open_transitions() for row in journal.rows(move.id))

        self.operator.kill("rollback", "app", self.app, "-y", when=is_attempted)


@contextmanager
def moved(folder, app="notes", *events, to="protected"):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(scenarios, "apply", lambda world, name, app: EVENTS[name.split()[0]](world, app, *name.split()[1:]))
        with lab_operator(folder, "attic", attic_with_a_copy(folder, app)) as operator:
            lost_computer.give_key(operator.lab, "attic")
            move = ChangingMove(operator, app, "attic")
            for event in events:
                move.happen(event)
            if "drop_volume" in events:
                operator.change_plan("method: copy", "method: stateless")
            move.run("advance", "--to", to)
            yield move


def test_settings_go_back_through_kills_and_again_after_a_second_move(tmp_path):
    with moved(tmp_path, "notes", "add_settings") as move:
        move.happen("change_settings second")
        for step in ("keep-setting", "carry-setting:source/ConfigMap", "carry-setting:source/Secret"):
            move.kill_rollback_at(step)
        assert "K3s keeps the earlier values of Secret/notes/own" in move.without_the_name()
        assert move.on_k3s() == CARRIED
        move.run("advance", "--to", "protected")
        move.happen("change_settings third")
        move.without_the_name("--to", "planned")
        assert move.on_k3s()[:2] == [["own", {"key": encoded("third")}], ["own", {"says": "third"}]]
        assert move.operator.leaks("first-password") + move.operator.leaks("second-password") == []


def test_earlier_data_keeps_its_settings_and_their_deletion_on_talos_is_named(tmp_path):
    with moved(tmp_path, "notes", "add_settings") as move:
        move.happen("change_settings second")
        assert re.search(r"Secret/notes/own was changed on Talos \([^)]+\)\. It does not go back", move.run("rollback", "--without-copy"))
        assert move.on_k3s() == [["own", data] for data in FIRST]
        assert re.search(r"Secret/notes/own was changed on Talos \([^)]+\)\. Save it first", move.without_the_name("--to", "planned", code=DECLINED))
        move.run("rollback", "--to", "planned")


def test_rollback_ends_if_talos_dies_while_settings_go_back(tmp_path):
    with moved(tmp_path, "notes", "add_settings") as move:
        move.happen("change_settings second")
        move.kill_rollback_at("carry-setting")
        move.happen("switch_off talos")
        assert "Secret/notes/own was changed on Talos" in move.run("rollback", "--talos-is-off")
        assert move.operator.apps_down() == []


def test_app_without_data_gets_its_settings_back_in_a_rollback_of_all(tmp_path):
    with moved(tmp_path, "notes", "add_settings", "drop_volume") as move:
        move.happen("change_settings second")
        Team(move.operator).run("rollback", "all", "-y", "--confirm", "no")
        assert move.on_k3s() == CARRIED


def test_another_computer_completes_the_rollback_with_the_settings(tmp_path):
    with moved(tmp_path, "notes", "add_settings") as move:
        move.happen("change_settings second")
        move.kill_rollback_at("carry-setting:source/Secret")
        team = Team(move.operator)
        team.lose_computer()
        team.restore("--confirm", "attic")
        move.without_the_name()
        assert {*map(str, move.on_k3s())} == {*map(str, CARRIED)}  # each of the two rollbacks has kept the Secret


def test_adoption_names_a_setting_that_talos_lacks(tmp_path):
    with moved(tmp_path, "notes", "add_settings", to="prepared") as move:
        move.happen("change_on_k3s")
        move.happen("move_by_hand", 120)
        assert "ConfigMap/notes/own differs between K3s and Talos" in move.run("adopt")


def test_finish_names_what_only_k3s_has(tmp_path):
    with moved(tmp_path, "notes", "add_settings") as move:
        team, apps = Team(move.operator), ("notes", "blog", "feeds", "photos")
        move.operator.wait(3600)
        move.operator.change_plan("photos: { method: stateless", "photos: { method: copy")
        move.operator.change_plan("soak: 1h", "soak: 1s")
        for app in apps:
            team.run("advance", "app", app, "--to", "committed", "-y")
            move.operator.lab.ask("point", host=f"{app}.home.arpa", address="192.168.1.60")
        move.happen("change_on_k3s")
        said = team.run("finish", "--confirm", "no", status=DECLINED)
        assert "ConfigMap/notes/own was changed on K3s only" in said


def test_other_claim_is_named_by_each_command(tmp_path):
    with moved(tmp_path) as move:
        move.happen("other_claim", 120)
        guard = move.operator.run_command("guard")
        assert "notes-big" in guard.out + guard.err
        assert "notes-big is new on Talos" in move.read("status")
        assert "notes-big is new on Talos" in move.without_the_name(code=DECLINED)
        move.run("rollback")
        assert "does not mount PVC" in move.run("advance", code=DECLINED)
        assert "notes-big" in move.without_the_name("--to", "planned", code=DECLINED)


def test_commit_of_flux_is_no_change_and_allows_a_second_move(tmp_path):
    with moved(tmp_path, "photos") as move:
        move.operator.wait(3 * 86400)
        move.run("advance", "--to", "committed")
        move.operator.wait(120)
        said = move.without_the_name()
        assert "Warning" not in said
        assert said.count("GitOps on K3s applies what Git has today") == 1
        move.run("advance", "--to", "protected")
        assert "Warning" not in move.without_the_name("--to", "planned")


@pytest.mark.parametrize("kind", ["Secret", "ConfigMap"])
def test_setting_that_changes_on_k3s_after_the_preparation_blocks_the_move(tmp_path, kind):
    with owner_of(tmp_path, attic_with_a_copy(tmp_path)) as owner:
        owner.create(K3S, kind, "own", data={"key": encoded("first")}, **({"type": "Opaque"} if kind == "Secret" else {}))
        owner.change_container(K3S, envFrom=[{"secretRef" if kind == "Secret" else "configMapRef": {"name": "own"}}])
        owner.operator.wait(120)
        owner.expect(0, "advance app notes --to prepared -y")
        owner.patch(K3S, kind, "own", data={"key": encoded("second")})
        assert f"{kind}/notes/own was changed" in owner.expect(DECLINED, "advance app notes -y --confirm attic")


def test_guard_knows_on_which_cluster_a_secret_has_changed(tmp_path):
    with moved(tmp_path, "notes", "add_settings") as move:
        move.happen("change_settings second")
        guard = move.operator.run_command("guard")
        assert "cannot carry" not in guard.out + guard.err
        assert "Secret/notes/own was changed on Talos" in move.read("status")


def test_rollback_says_before_its_question_that_git_is_applied_afterwards(tmp_path):
    with moved(tmp_path, "photos") as move:
        move.happen("other_claim", 120)
        said = move.without_the_name(code=DECLINED)
        assert said.count("GitOps on K3s applies what Git has today") == 1
        assert "notes-big is new on Talos" in said


def test_name_that_will_stop_a_rollback_halfway_is_named_before_it_begins(tmp_path):
    with moved(tmp_path, "notes", "add_settings") as move:
        move.operator.lab.ask("point", host="notes.home.arpa", address="192.168.1.60")
        result = move.operator.run_command("rollback", "app", "notes", "--to", "planned")
        assert result.err.index("this stops at prepared") < result.err.index("(rollback)")
        assert (result.code, move.operator.states()["app/notes"]) == (3, "prepared")
