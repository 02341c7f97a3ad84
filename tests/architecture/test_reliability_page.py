"""docs/develop/reliability.md refers only to existing files, tests and make targets, and contains the current number of regressions."""

import re
from collections.abc import Iterable
from pathlib import Path

import pytest

REPOSITORY = Path(__file__).parents[2]
PAGE = (REPOSITORY / "docs/develop/reliability.md").read_text(encoding="utf-8")
MAKEFILE = (REPOSITORY / "Makefile").read_text(encoding="utf-8")
CI = (REPOSITORY / ".ci" / "run").read_text(encoding="utf-8")
SUITE = r'make ([a-z0-9-]+) SUITE=(\w+|"[\w ]+")'
REFERENCES = sorted(set(re.findall(r"`((?:tests|benchmarks|docs)/[\w./:-]+)`", PAGE)))


@pytest.mark.parametrize("reference", REFERENCES)
def test_referenced_file_or_test_exists(reference: str) -> None:
    """A reference to a test is written as `file::test`."""
    name, _, function = reference.partition("::")
    assert (REPOSITORY / name).exists()
    assert not function or f"def {function}(" in (REPOSITORY / name).read_text(encoding="utf-8")


def suites(pairs: Iterable[tuple[str, str]]) -> set[tuple[str, str]]:
    """Each suite with its target, from pairs of a target and a text with names of suites."""
    return {(target, suite) for target, names in pairs for suite in names.strip('"').split()}


@pytest.mark.parametrize("target", sorted(set(re.findall(r"make ([a-z0-9-]+)", PAGE))))
def test_referenced_make_target_exists_and_runs_in_ci(target: str) -> None:
    assert re.search(rf"^{target}:", MAKEFILE, re.MULTILINE)
    assert target in re.findall(r"^ +record ([a-z0-9-]+)", CI, re.MULTILINE)


def test_page_names_the_suites_of_the_makefile() -> None:
    lists = dict(re.findall(r"^(\w+)_SUITES := (.+)", MAKEFILE, re.MULTILINE))
    assert suites(re.findall(SUITE, PAGE)) == suites([("test-lab", lists["LAB"]), ("e2e", lists["E2E"])])


def test_each_suite_runs_in_ci_unless_the_page_says_otherwise() -> None:
    in_ci = suites((target, names) for names, target in re.findall(r"for suite in (.+); do\s+record (\S+)", CI))
    in_ci |= suites(re.findall(r"record (\S+) SUITE=(\w+)", CI))
    assert suites(re.findall(SUITE, PAGE)) - in_ci == suites(re.findall(f"except `{SUITE}", PAGE))


def test_number_of_regressions_is_up_to_date() -> None:
    count = len(list((REPOSITORY / "tests" / "servers" / "conformance" / "regressions").glob("*.yaml")))
    assert f"{count} files in `tests/servers/conformance/regressions/`" in PAGE
