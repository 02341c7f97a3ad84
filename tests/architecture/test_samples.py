"""The samples of CI reach each test on clusters, apart from those for releases, and a failure names a command that repeats it."""

import json
import shlex
from pathlib import Path
from types import SimpleNamespace
from typing import NamedTuple

import pytest

from portkey_migrate.commands.rehearsal.sampling import EVERYTHING, Sample
from tests.conftest import command_to_repeat
from tests.e2e import durations, selection

FILES = sorted(durations.AREAS.glob("*/test_*.py"))
ROUTES = durations.AREAS / "routes/test_routes.py"


class Item(NamedTuple):
    name: str
    fixturenames: tuple = ("site",)
    marks: tuple = ()
    path: Path = ROUTES

    def get_closest_marker(self, name):
        return next((mark for mark in self.marks if mark.name == name), None)


def samples(items, seconds):
    """The names of the tests in each of many samples. `seconds`: the record, by name."""
    record = {durations.key_of(item): seconds[item.name] for item in items if item.name in seconds}
    return {tuple(item.name for item in selection.sampled(items, Sample(str(seed)), record)) for seed in range(40)}


def test_each_test_on_clusters_has_an_area_and_a_file_name_of_its_own():
    assert sorted(durations.AREAS.parent.rglob("test_*.py")) == FILES
    assert len({file.name for file in FILES}) == len(FILES)


@pytest.mark.parametrize("area", sorted({file.parent.name for file in FILES}))
def test_usual_run_of_an_area_has_a_home_with_the_plan_that_owners_get(area):
    sources = [file.read_text() for file in FILES if file.parent.name == area]
    assert any("_as_written" in source and "for_releases" not in source for source in sources)


def test_each_sample_has_the_confinement_of_cilium():
    assert f"def {selection.CONFINEMENT}(" in (durations.AREAS / "addresses/test_cilium.py").read_text()
    assert all(selection.CONFINEMENT in sample for sample in samples([Item("other"), Item(selection.CONFINEMENT)], {}))


def test_sample_has_one_long_test_and_a_new_test_counts_as_long():
    items = [Item("short"), Item("usual"), Item("long"), Item("new")]
    assert samples(items, {"short": 2, "usual": 90, "long": 400}) == {("short", "usual", "long"), ("short", "usual", "new")}
    assert selection.sampled(items, EVERYTHING, {}) == items


def test_samples_reach_each_file():
    items = [Item("test_it", path=file) for file in FILES]
    never_drawn = set(items)
    for seed in range(400):
        record = {durations.key_of(item): (2, 90, 400)[seed % 3] for item in items}
        never_drawn -= set(selection.sampled(items, Sample(str(seed)), record))
    assert not never_drawn


def test_quick_test_of_a_shared_home_counts_as_usual():
    items = [Item(name, ("clusters",)) for name in "abc"]
    assert samples(items, dict.fromkeys("abc", 5)) == {("a", "b"), ("a", "c"), ("b", "c")}


def test_sample_takes_a_journey_whole_or_not_at_all():
    items = [*(Item(name, ("journey",)) for name in "abc"), Item("other")]
    assert samples(items, dict.fromkeys("abc", 100)) == {("a", "b", "c"), ("other",)}


@pytest.mark.parametrize(("is_release", "named_files", "runs"), [(False, set(), False), (False, {ROUTES}, True), (True, set(), True)])
def test_test_for_releases_runs_only_on_request(monkeypatch, is_release, named_files, runs):
    monkeypatch.setattr(selection, "IS_RELEASE", is_release)
    item = Item("slow", marks=(SimpleNamespace(name="for_releases"),))
    assert selection.wanted([item], named_files) == ([item] if runs else [])


@pytest.mark.parametrize(("is_release", "count"), [(False, 3), (True, 10)])
def test_release_takes_each_repetition(monkeypatch, is_release, count):
    monkeypatch.setattr(selection, "IS_RELEASE", is_release)
    assert len(set(selection.repetitions(range(10), 3))) == count


def test_tests_without_the_shared_clusters_run_first_and_no_home_is_split():
    home = SimpleNamespace(name="home", args=("plain",))
    last = Item("last", ("clusters",), (home, SimpleNamespace(name="ends_home")))
    middle = Item("middle", ("clusters",), (home,))
    first = Item("first", ("clusters",), (home, SimpleNamespace(name="begins_home")))
    alone = Item("alone", ("clusters",))
    machine = Item("machine")
    assert selection.ordered([last, middle, alone, first, machine]) == [machine, alone, first, middle, last]


def test_record_keeps_the_other_tests_and_forgets_those_that_are_gone(tmp_path):
    file = tmp_path / "durations.json"
    key = f"addresses/test_cilium.py::{selection.CONFINEMENT}"
    file.write_text(json.dumps({f"{key}[a]": 7, f"{key}_renamed": 8, "gone/test_it.py::test_it": 9}))
    durations.record(key, 11.6, file)
    assert durations.read(file) == {key: 12, f"{key}[a]": 7}


def test_failed_test_on_clusters_is_repeated_in_a_private_network():
    nodeid = "tests/e2e/areas/routes/test_routes.py::test_route[the owner's name]"
    assert shlex.split(command_to_repeat(nodeid, 7))[-3:] == ["tests/e2e/run", nodeid, "-s"]
