"""A sample is a part of a long suite. The same text always selects the same part."""

import pytest

from portkey_migrate.commands.rehearsal.sampling import EVERYTHING, Sample
from tests.long.crash import cases
from tests.support.samples import sample_from_environment

NUMBERS = range(100)


def test_everything_is_selected_without_a_sample() -> None:
    assert EVERYTHING.choose(NUMBERS, 3, "numbers") == list(NUMBERS)


def test_same_text_selects_the_same_items_in_order() -> None:
    """Another text or another list selects other items."""
    selected = Sample("2026-12-17").choose(NUMBERS, 10, "numbers")
    assert len(selected) == 10
    assert selected == sorted(selected) == Sample("2026-12-17").choose(NUMBERS, 10, "numbers")
    assert selected != Sample("2026-12-18").choose(NUMBERS, 10, "numbers")
    assert selected != Sample("2026-12-17").choose(NUMBERS, 10, "others")


def test_short_list_is_selected_completely() -> None:
    assert Sample("any").choose([1, 2], 10, "few") == [1, 2]


@pytest.mark.parametrize("seed", ["a", "b", "c"])
def test_sample_contains_each_kind(seed: str) -> None:
    """Also a kind of which there is only one item in a hundred."""
    selected = Sample(seed).choose(NUMBERS, 4, "numbers", kind=lambda n: "rare" if n == 42 else n % 2)
    assert 42 in selected
    assert {n % 2 for n in selected if n != 42} == {0, 1}


@pytest.mark.parametrize(("cases_in", "size"), [(cases.rollbacks, 2), (cases.scenarios, 8)])
def test_sample_of_the_crash_tests_has_cases_of_both_apps(cases_in, size):
    selected = cases_in(Sample("any"))
    assert {app for app, _ in selected} == set(cases.APPS)
    assert set(selected) < set(cases_in(EVERYTHING))
    assert len(selected) == size


def test_sample_is_chosen_with_an_environment_variable(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("SAMPLE", raising=False)  # CI sets it
    assert sample_from_environment().is_complete
    monkeypatch.setenv("SAMPLE", "2026-12-17")
    assert sample_from_environment() == Sample("2026-12-17")
