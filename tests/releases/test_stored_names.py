"""Today's code knows every name and field that a release has stored. `names.json` of a release is never edited for an addition."""

import json
from dataclasses import make_dataclass

import pytest

from tests.releases.replay import HERE
from tests.releases.stored_names import breaks, records, stored_names


@pytest.mark.parametrize("path", sorted(HERE.glob("*/names.json")), ids=lambda path: path.parent.name)
def test_names_of_a_release_are_still_known(path):
    assert breaks(json.loads(path.read_text()), stored_names(), records()) == []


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
