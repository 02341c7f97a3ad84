"""Divides the tests between `make test` and `make test-lab SUITE=slow`, by the list in `tests/slow.txt`. Without `--part`, all tests run."""

from pathlib import Path

import pytest

REPOSITORY = Path(__file__).parents[1]
LISTED = frozenset(line for line in (REPOSITORY / "tests" / "slow.txt").read_text(encoding="utf-8").splitlines() if line and not line.startswith("#"))
SLOW_FILES = frozenset(REPOSITORY / line for line in LISTED if "::" not in line)
FILES_WITH_SLOW_TESTS = frozenset(REPOSITORY / line.partition("::")[0] for line in LISTED)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--part", choices=("quick", "slow"), help="run only the tests that tests/slow.txt lists (slow), or only the others (quick)")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """A file that has no test for this part is not imported."""
    part = config.getoption("part")
    if part == "quick" and collection_path in SLOW_FILES:
        return True
    if part == "slow" and collection_path.is_file() and collection_path not in FILES_WITH_SLOW_TESTS:
        return True
    return None


def _part_of(item: pytest.Item) -> str:
    return "slow" if item.path in SLOW_FILES or item.nodeid.partition("[")[0] in LISTED else "quick"


@pytest.hookimpl(tryfirst=True)  # before Hypothesis, which parses the whole package if it finds one of its tests
def pytest_collection_modifyitems(items: list[pytest.Item], config: pytest.Config) -> None:
    if part := config.getoption("part"):
        config.hook.pytest_deselected(items=[item for item in items if _part_of(item) != part])
        items[:] = [item for item in items if _part_of(item) == part]
