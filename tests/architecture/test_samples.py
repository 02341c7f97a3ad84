"""The samples of CI reach each test on clusters, apart from those for releases, and a failure names a command that repeats it."""

import shlex
from pathlib import Path
from typing import NamedTuple

from portkey_migrate.commands.rehearsal.sampling import EVERYTHING, Sample
from tests.conftest import command_to_repeat
from tests.e2e import selection

FOLDER = Path(selection.__file__).parent
FILES = sorted(FOLDER.glob("test_*.py"))


class Item(NamedTuple):
    path: Path
    name: str = "test_it"
    fixturenames: tuple = ("site",)

    @property
    def nodeid(self):
        return f"{self.path.name}::{self.name}"


def test_lists_name_only_what_exists_and_each_file_once():
    listed = [*selection.FOR_RELEASES, *selection.LONG, *selection.SHORT]
    assert sorted(listed) == [file.name for file in FILES if file.name in listed]
    assert f"def {selection.CONFINEMENT}(" in (FOLDER / "test_cilium.py").read_text()
    source = "".join(file.read_text() for file in FILES)
    for name in selection.LONG_TESTS:
        assert source.count(f"def {name}(") == 1, name


def test_long_test_of_a_usual_file_takes_the_place_of_a_long_file():
    usual = Item(FOLDER / "test_operators.py")
    long_test = Item(FOLDER / "test_operators.py", selection.LONG_TESTS[0])
    long_file = Item(FOLDER / "test_rolling.py")
    samples = {tuple(selection.sampled([usual, long_test, long_file], Sample(str(seed)))) for seed in range(20)}
    assert samples == {(usual, long_test), (usual, long_file)}


def test_samples_reach_each_file_that_is_not_for_releases():
    items = [Item(file) for file in FILES]
    never_drawn = set(items)
    for seed in range(400):
        never_drawn -= set(selection.sampled(items, Sample(str(seed))))
    assert {item.path.name for item in never_drawn} == set(selection.FOR_RELEASES)
    assert selection.sampled(items, EVERYTHING) == items


def test_sample_takes_a_journey_whole_or_not_at_all():
    journey = tuple(Item(FOLDER / "test_routes.py", f"test_{number}", ("journey",)) for number in range(3))
    other = Item(FOLDER / "test_rolling.py")
    samples = {tuple(selection.sampled([*journey, other], Sample(str(seed)))) for seed in range(20)}
    assert samples == {journey, (other,)}


def test_files_without_the_shared_clusters_run_first_and_no_file_is_split():
    shared = Item(FOLDER / "test_judge.py", "test_first", ("clusters",))
    neighbour = Item(FOLDER / "test_judge.py", "test_second")
    short = Item(FOLDER / "test_boards.py")
    long = Item(FOLDER / "test_three_machines.py")
    assert selection.ordered([shared, neighbour, short, long]) == [long, short, shared, neighbour]


def test_failed_test_on_clusters_is_repeated_in_a_private_network():
    nodeid = "tests/e2e/test_routes.py::test_route[the owner's name]"
    assert shlex.split(command_to_repeat(nodeid, 7))[-3:] == ["tests/e2e/run", nodeid, "-s"]
