"""What is wrong after the whole plan."""

from portkey_migrate.commands.rehearsal.whole_plan import problems

LEFT = ["target/Middleware/notes/pm-probe"]


def test_objects_for_a_rollback_may_stay_only_while_one_is_possible() -> None:
    states = {"phase/last": "closed", "task/free-k3s-disks": "todo"}
    assert problems(states, ["last"], "closed", LEFT) == []
    assert problems({**states, "task/free-k3s-disks": "done"}, ["last"], "closed", LEFT) == ["not removed: target/Middleware/notes/pm-probe"]


def test_open_phases_are_named() -> None:
    assert problems({"phase/first": "closed"}, ["first", "last"], "closed", LEFT) == ["these phases are not closed: last"]
