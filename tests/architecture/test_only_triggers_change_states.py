"""A subject changes its state only by a trigger of its state machine, so that no change can skip the guards."""

import ast
import re

#: The methods of the journal that begin or end a transition, or set a state, and the stage of a trigger in which each may be called.
STAGES = {"begin": "record", "end_transition": "commit", "set_state": "commit", "record_statement": "commit"}


def calls(repo, names):
    """(file, function, call) for each call of one of these methods outside of the journal and the lab."""
    package = repo / "portkey_migrate"
    for file in package.rglob("*.py"):
        name = str(file.relative_to(package))
        if not name.startswith(("journal/", "lab/")) and re.search(rf"\.({'|'.join(names)})\b", file.read_text()):
            for function in (node for node in ast.walk(ast.parse(file.read_text())) if isinstance(node, ast.FunctionDef)):
                methods = (node for node in ast.walk(function) if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute))
                yield from ((name, function.name, call) for call in methods if call.func.attr in names)


def keeps_the_state(call):
    """The journal refuses a blocked transition that ends in another state."""
    return any(keyword.arg == "outcome" and ast.unparse(keyword.value) == "'blocked'" for keyword in call.keywords)


def is_on_the_journal(call):
    return call.func.attr != "begin" or any(keyword.arg == "reaches" for keyword in call.keywords)


def test_journal_gets_a_new_state_only_in_a_stage_of_a_trigger(repo):
    found = [
        (file, function, call.func.attr) for file, function, call in calls(repo, STAGES) if is_on_the_journal(call) and not keeps_the_state(call)
    ]
    assert {method for _, _, method in found} == set(STAGES)
    assert [
        (file, function, method) for file, function, method in found if not file.startswith("moves/triggers/") or function != STAGES[method]
    ] == []


def test_only_the_state_machine_calls_the_stages_of_a_trigger(repo):
    stages = [(file, call) for file, _, call in calls(repo, ("record", "act", "commit")) if not call.args and not call.keywords]
    stages = [(file, call) for file, call in stages if ast.unparse(call.func.value) != "super()"]  # a stage can extend that of its base class
    assert [
        f"{file}:{call.lineno}" for file, call in stages if file.startswith(("moves/", "commands/")) and file != "moves/state_machines/lifecycle.py"
    ] == []
