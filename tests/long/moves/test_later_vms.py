"""What Proxmox would refuse for a later machine is found before anything stops."""

import pytest

from portkey_migrate.lab.initial_objects import INITIAL_WRITER
from tests.long.moves.test_fit_of_talos import BEGIN, home_with, refusal, verdict

pytestmark = pytest.mark.world("fork")


def test_evening_does_not_begin_without_the_iso(tmp_path):
    begin = ("task", "begin-downtime")
    with home_with(tmp_path) as operator:
        assert operator.run_command("preflight").code == 0
        assert verdict(operator, "talos-iso-exists", *begin) == "ok"
        operator.change_plan("local:iso/", "local:iso/missing-", "migration.yaml")
        assert verdict(operator, "talos-iso-exists") == "block"
        assert verdict(operator, "talos-iso-exists", *begin) == "block"
        assert "does not have local:iso/missing-" in refusal(operator, *BEGIN)


def remove_isos(world):
    for host in world.pve.hosts.values():
        for storage in host.storages.values():
            storage.isos.clear()


def add_capability(world):
    (notes,) = world.store.list("source", "Deployment", "notes")
    (container,) = notes["spec"]["template"]["spec"]["containers"]
    pods = {"containers": [{**container, "securityContext": {"capabilities": {"add": ["SYS_MODULE"]}}}]}
    world.store.patch("source", "Deployment", "notes", "notes", {"spec": {"template": {"spec": pods}}}, INITIAL_WRITER)


@pytest.mark.parametrize(("change", "found"), [(remove_isos, "the plan stops at node/solo"), (add_capability, "these apps cannot move: notes")])
def test_what_changes_while_the_question_is_open_is_found_before_an_app_stops(tmp_path, change, found):
    def changing_before_the_answer(world):
        answer = world.operator.answer

        def answer_late(question, kind):
            if "All apps stop now" in question:
                change(world)
            return answer(question, kind)

        world.operator.answer = answer_late

    with home_with(tmp_path, changing_before_the_answer) as operator:
        assert found in refusal(operator, "advance", "task", "begin-downtime")
        assert operator.states()["task/begin-downtime"] == "todo"
