"""Plans that were written for release 90853d10 load, with each key and name that it accepted."""

import json
import shutil
from pathlib import Path

import pytest
import yaml

from portkey_migrate.commands.cli.main import main
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.core import errors
from portkey_migrate.core.plan import jsonschema, rules
from portkey_migrate.moves import methods, registry

RELEASE = Path(__file__).parent / "90853d10"
OFFERED = json.loads((RELEASE.parent / "plan_names.json").read_text())


def plan_with(folder, *, do, apps=None, **phase):
    (folder / "phases").mkdir()
    shutil.copy(RELEASE / "shipped/phases/migration.yaml", folder / "phases")
    (folder / "phases/apps.yaml").write_text(yaml.safe_dump({"apps": apps or {}}))
    (folder / "phases/1-all.yaml").write_text(yaml.safe_dump({"goal": "Everything is named", "do": do, **phase}))
    return load_plan(folder)


def plan_keys():
    """Each key of the plan's files, and each value that a key lists."""
    schema = jsonschema.schema()
    return {key for file in jsonschema.FILES for key in _schema_keys(schema["$defs"][file], schema["$defs"], file)}


def _schema_keys(part, definitions, path):
    if "$ref" in part:
        yield from _schema_keys(definitions[part["$ref"].rpartition("/")[2]], definitions, path)
    for alternative in part.get("anyOf", ()):
        yield from _schema_keys(alternative, definitions, path)
    for key, value in part.get("properties", {}).items():
        yield f"{path}.{key}"
        yield from _schema_keys(value, definitions, f"{path}.{key}")
    for element in (part.get("items"), part.get("additionalProperties"), *part.get("patternProperties", {}).values()):
        if isinstance(element, dict):
            yield from _schema_keys(element, definitions, f"{path}[]")
    yield from (f"{path}: {value}" for value in part.get("enum", [part["const"]] if "const" in part else []))


def test_plan_keys_exist():
    """`seen` becomes `done` before a file is validated."""
    assert {key.rpartition(".")[2] for key in set(OFFERED["plan keys"]) - plan_keys()} == {"seen"}


def test_shipped_plan_has_no_faults(capsys):
    assert main(["lint", "-C", str(RELEASE / "shipped")]) == 0
    assert "no faults" in capsys.readouterr().out


def test_seen_runs_the_check_of_today():
    task = load_plan(RELEASE / "shipped").tasks["source-tolerates-a-hold"]
    assert (task.method, task.text) == ("check", "applicationsets-tolerate-a-pause")


def test_each_check_can_be_named_in_a_task_and_in_done_when(tmp_path):
    names = [name for name in OFFERED["checks"] if name != "storage-carries-a-write"]
    plan = plan_with(tmp_path, do=[{"task": name, "seen": name} for name in names], **{"done-when": names})
    assert {task.text for task in plan.tasks.values()} == set(plan.phases[0].done_when) <= set(registry.CHECKS)


def test_check_that_became_a_task_runs_that_task(tmp_path):
    plan = plan_with(tmp_path, do=[{"task": "storage-works", "seen": "storage-carries-a-write"}])
    assert plan.tasks["storage-works"].method == "storage-carries-a-write"


def test_check_that_became_a_task_ends_the_phase_that_waits_for_it(tmp_path):
    plan = plan_with(tmp_path, do=[{"task": "storage-carries-a-write"}], **{"done-when": ["storage-carries-a-write"]})
    [phase] = plan.phases
    assert ([plan.method_of(item.subject) for [item] in phase.items], phase.done_when) == (["storage-carries-a-write"] * 2, ())


def test_each_task_is_built_in_or_asks_the_operator(tmp_path):
    plan = plan_with(tmp_path, do=[{"task": name} for name in OFFERED["tasks"]])
    assert {task.method for task in plan.tasks.values()} <= set(methods.METHODS)
    assert plan.tasks["k3s-reboots-held"].method == "pause-k3s-reboots"
    assert plan.tasks["install-cilium"].method == "ask"
    assert "install-cilium has no `run` and `done`" in plan.tasks["install-cilium"].text


def test_task_without_commands_runs_once_it_has_them(tmp_path):
    plan = plan_with(tmp_path, do=[{"task": "install-cilium", "run": ["helm", "version"], "done": ["true"]}])
    assert plan.tasks["install-cilium"].method == "run"


def test_each_method_and_warning_can_be_named(tmp_path):
    apps = {name: {"method": name} for name in OFFERED["methods"]}
    assert plan_with(tmp_path, do=[{"app": name} for name in apps], apps=apps).apps.keys() == apps.keys()
    assert set(OFFERED["warnings"]) <= set(rules.RULES)


@pytest.mark.parametrize(
    ("item", "fault"),
    [
        ({"task": "a", "seen": "source-is-frozen", "done": "source-is-frozen"}, "do.0.seen: unknown key"),
        ({"task": "a", "seen": "source-is-frozen", "ask": "Is it?"}, "do.0.done: a task cannot have both ask and done"),
        ({"task": "a", "seen": "source-is-frosen"}, "do.0.done: unknown check, did you mean source-is-frozen?"),
        ({"node": "metal0", "seen": "source-is-frozen"}, "do.0.done: only a task can have this key"),
    ],
)
def test_fault_of_seen_is_reported(tmp_path, item, fault):
    with pytest.raises(errors.PlanInvalid) as raised:
        plan_with(tmp_path, do=[item])
    (reported,) = raised.value.faults
    assert fault in reported
