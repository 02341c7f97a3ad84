"""Steps and checks pass typed values to each other. Only a few modules see the dictionaries in which those are kept."""

import ast
import re
from pathlib import Path

import pytest

import portkey_migrate

PACKAGE = Path(portkey_migrate.__file__).parent
#: The mechanism, the encoding of the journal, and the documents that print all values of a result.
MAY_SEE_VALUES = {"core/model/results.py", "journal/rows.py", "commands/report/preflight.py", "commands/report/status/history.py"}
#: These get no results, and call the values of charts, plans and kubeconfigs so.
WITHOUT_RESULTS = ("planning/", "systems/", "lab/", "moves/rebuild/")
#: What has `values` elsewhere, and is no result.
OTHER_OWNERS = re.compile(r"self|release|running|demand|.*settings|read_values\(.*")


def uses_of_values(source):
    nodes = list(ast.walk(ast.parse(source)))
    calls = [node for node in nodes if isinstance(node, ast.Call)]
    called = {call.func for call in calls}
    for node in nodes:
        is_read = isinstance(node, ast.Attribute) and node.attr == "values" and node not in called
        if is_read and not OTHER_OWNERS.fullmatch(ast.unparse(node.value)):
            yield node.lineno
    for call in calls:
        name = ast.unparse(call.func)
        if name == "CheckResult" or (name.endswith(".changed") and any(keyword.arg == "values" for keyword in call.keywords)):
            yield call.lineno


def sources():
    return {path.relative_to(PACKAGE).as_posix(): path.read_text() for path in PACKAGE.rglob("*.py")}


@pytest.mark.parametrize("line", ['row.result.values["rows"]', "result.changed(values={})", 'CheckResult("ok", {})'])
def test_use_of_the_dictionary_is_found(line):
    assert list(uses_of_values(line)) == [1]


def test_values_of_results_are_used_only_as_marks_and_details():
    checked = {name: text for name, text in sources().items() if name not in MAY_SEE_VALUES and not name.startswith(WITHOUT_RESULTS)}
    suspects = {name: text for name, text in checked.items() if re.search(r"\.values\b(?!\()|values=|CheckResult\(", text)}
    assert [f"{name}:{line}" for name, text in suspects.items() for line in uses_of_values(text)] == []


def test_only_the_context_reads_its_memory():
    assert [name for name, text in sources().items() if re.search(r"context\.(memory|observations)\b", text)] == []
