"""Today's code knows every name and field that a release has stored. `names.json` of a release is never edited for an addition."""

import json
from dataclasses import make_dataclass

import pytest

from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.core.errors import UnknownName
from portkey_migrate.moves import kinds
from portkey_migrate.moves.recorded import stored_items
from tests.releases.record_names import CHANGELOG, COMMAND, due_names, record_additions, record_files, unrecorded
from tests.releases.stored_names import breaks, earlier_names, records, stored_names


@pytest.mark.parametrize("path", record_files(), ids=lambda path: f"{path.parent.name}/{path.stem}")
def test_names_of_a_release_are_still_known(path):
    assert breaks(json.loads(path.read_text()), stored_names() | earlier_names(), records()) == []


def test_every_stored_name_is_in_a_record():
    missing = sorted(unrecorded(due_names(CHANGELOG.read_text())))
    assert not missing, f"Run `{COMMAND}` and commit the file that it writes. These are new, or have a new field or state: {', '.join(missing)}"


@pytest.mark.parametrize(("heading", "is_due"), [("Unreleased", False), ("0.9.0", True)])
def test_id_of_a_check_needs_its_record_only_in_a_release(heading, is_due):
    due = due_names(f"# Changelog\n\n## {heading}\n")
    assert ("check plan-can-finish" in due, "step scale" in due) == (is_due, True)


def test_new_names_and_fields_are_recorded_once_and_leave_earlier_records_alone(tmp_path):
    earlier, added = {"check ready": [], "step wait": ["side"]}, {"check new": [], "step wait": ["seconds", "side"]}
    files = [record_additions(names, tmp_path) for names in (earlier, earlier | added)]
    assert [json.loads(path.read_text()) for path in files] == [earlier, added]
    assert record_additions(earlier | added, tmp_path) is None


@pytest.mark.parametrize(
    ("todays", "expected"),
    [
        ({"step wait": [("side", str)]}, []),
        ({"step wait": [("side", str), ("seconds", int, 0)], "step new": [("side", str)]}, []),
        ({"step wait": [("side", str), ("seconds", int)]}, ["step wait has no default for the new field seconds"]),
        ({"step wait": [("cluster", str, "")]}, ["step wait has lost side"]),
        ({"step pause": [("side", str)]}, ["step wait is gone"]),
    ],
)
def test_only_additions_with_a_default_pass(todays, expected):
    names = {what: [field[0] for field in fields] for what, fields in todays.items()}
    assert breaks({"step wait": ["side"]}, names, {what: make_dataclass("Step", fields) for what, fields in todays.items()}) == expected


@pytest.mark.parametrize("kind", ["app", "node", "task"])
def test_inventory_with_other_fields_is_an_error_of_the_journal(kind):
    with pytest.raises(UnknownName, match=f"describes one {kind} with other fields"):
        kinds.by_name(kind).restore({"of_another_version": 1})


def test_step_with_other_arguments_is_an_error_of_the_journal():
    stored = MakeNamespace("notes").data()
    with pytest.raises(UnknownName, match="with other arguments"):
        stored_items.step_from_data({**stored, "args": {**stored["args"], "of_another_version": 1}})
