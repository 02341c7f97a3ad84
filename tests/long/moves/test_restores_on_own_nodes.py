"""An all-at-once migration of three nodes restores each volume on the node that had it."""

import json
from contextlib import contextmanager

import pytest

from portkey_migrate.inspection.nodes.machine_data import only_node
from portkey_migrate.planning.files import relocations
from tests.long.moves.owner import owner_of
from tests.support.homes import answer, load

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
ON_K3S = {"photos": "pc1", "notes": "pc2", "recipes": "pc3"}
STARTED = ("started", "routed", "protected")


@contextmanager
def shelf(folder):
    (home := folder / "home").mkdir()
    with owner_of(folder, home, "shelf") as owner:
        owner.expect(0, "init --strategy all-at-once")
        answer(home)
        owner.operator.change_plan("192.168.0.", "192.168.1.", "migration.yaml")
        yield owner


def ask(owner, *words):
    owner.operator.lab.ask("scenario", name=json.dumps(words))
    return json.loads((owner.operator.folder / "reply").read_text())


def nodes_of_volumes(owner):
    volumes = ask(owner, "list", "target", "PersistentVolume")
    return {volume["spec"]["claimRef"]["namespace"]: only_node(volume) for volume in volumes}


def nodes_of_pods(owner):
    pods = (pod for pod in ask(owner, "list", "target", "Pod") if pod["metadata"]["namespace"] in ON_K3S)
    return {pod["metadata"]["namespace"]: pod["spec"]["nodeName"] for pod in pods if pod["status"]["phase"] == "Running"}


def convert_all_nodes(owner):
    """Takes the plan up to the first start of an app."""
    for phase in load(owner.operator.home).phases:
        for item in (item for row in phase.items for item in row):
            if item.subject.startswith("app/") and item.to in STARTED:
                return
            to = "" if item.subject.startswith("task/") else f"--to {item.to}"
            owner.expect(0, f"advance {item.subject.replace('/', ' ')} {to}")


def test_each_app_starts_on_its_own_node_also_after_a_kill_and_a_cordon(tmp_path):
    with shelf(tmp_path) as owner:
        operator = owner.operator
        assert [phase.name for phase in load(operator.home).phases] == ["0-ready", "1-all-at-once"]
        convert_all_nodes(owner)

        owner.patch("target", "Node", "pc2", spec={"unschedulable": True})
        code, said = owner.migrate("advance app notes --to protected -y")
        assert code
        assert "PVC notes/notes belongs on node pc2, which is cordoned" in said
        assert "uncordon pc2" in said
        assert nodes_of_volumes(owner) == {}
        owner.patch("target", "Node", "pc2", spec={"unschedulable": None})

        def has_restore_pod():
            return any(pod["metadata"]["name"].startswith("pm-restore-") for pod in ask(owner, "list", "target", "Pod"))

        operator.kill("advance", "app", "notes", "--to", "protected", "-y", when=has_restore_pod)
        for app in ON_K3S:
            owner.expect(0, f"advance app {app} --to protected -y")
        assert nodes_of_volumes(owner) == nodes_of_pods(owner) == ON_K3S


def test_volume_of_a_failed_node_goes_to_the_one_that_the_plan_names(tmp_path):
    with shelf(tmp_path) as owner:
        convert_all_nodes(owner)
        ask(owner, "delete", "target", "Node", "", "pc2")
        assert "node-names: {pc2: NODE}" in owner.migrate("advance app notes --to protected -y")[1]
        owner.operator.change_plan("\nnodes:", "\nnode-names: {pc2: pc3}\nnodes:", "migration.yaml")
        owner.expect(0, "advance app notes --to protected -y")
        assert nodes_of_volumes(owner) == nodes_of_pods(owner) == {"notes": "pc3"}


def test_tasks_with_which_an_earlier_release_returned_the_volumes_have_nothing_to_do(tmp_path, monkeypatch):
    monkeypatch.setattr(relocations, "_apps_that_return", lambda _home: [*ON_K3S])
    with shelf(tmp_path) as owner:
        assert "task/notes-back-to-pc2" in load(owner.operator.home).subjects()
        convert_all_nodes(owner)
        owner.expect(0, "advance app notes --to protected -y")
        volumes = ask(owner, "list", "target", "PersistentVolume")
        owner.operator.wait(49 * 3600)
        owner.expect(0, "advance app notes")
        owner.expect(0, "advance task notes-back-to-pc2")
        assert [volume["spec"] for volume in ask(owner, "list", "target", "PersistentVolume")] == [volume["spec"] for volume in volumes]
