"""The judge's rule against dead ends notices each kind."""

import json

import pytest

from portkey_migrate.commands.rehearsal.printed_commands import follow
from portkey_migrate.commands.rehearsal.processes import CommandResult

SUCCESS = CommandResult(("advance",), 0, "{}", "")


def failure(code, what, **fields):
    document = {"kind": "Error", "what": what, "next": ["migrate advance node solo (tries again)"], **fields}
    return CommandResult(("advance",), code, json.dumps(document), "")


def test_operator_mends_the_cause_and_types_each_printed_command():
    done = []

    def run(*words):
        done.append(words)
        return SUCCESS

    assert follow(failure(7, "solo is off", fix=["switch it on", "migrate rollback task cilium"]), run, done.append) == ""
    assert done == ["switch it on\nmigrate rollback task cilium", ("rollback", "task", "cilium"), ("advance", "node", "solo")]


@pytest.mark.parametrize(
    ("results", "dead_end"),
    [
        ([failure(7, "solo is maintenance")], "leads in a circle"),
        ([failure(7, f"solo is maintenance, after {seconds} s") for seconds in range(9)], "leads in a circle"),
        ([failure(3, "apply-config:solo has no undo")], "was printed, and is refused"),
        ([failure(2, "There is no open step")], "was printed, and is refused"),
        ([failure(7, "solo is off", next=["migrate status"])], "prints no `migrate advance`"),
    ],
)
def test_dead_end_is_named(results, dead_end):
    ahead = iter(results)
    assert dead_end in follow(failure(7, "solo is maintenance"), lambda *_: next(ahead), lambda _: None)
