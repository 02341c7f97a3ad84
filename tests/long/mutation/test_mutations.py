"""Each test removes a guarantee from `migrate`. The lab must detect this, or another check must refuse the move.

Otherwise, a clean verdict of the lab would prove nothing.
"""

import re
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.long.mutation import backups, journal, methods, relays, relocations, writers
from tests.long.mutation.lab_run import LabRun, RunResult
from tests.long.mutation.mutation import DOWN, Mutation
from tests.long.mutation.table import NAMES, row
from tests.support.samples import sample_from_environment

MUTATIONS = [*writers.MUTATIONS, *backups.MUTATIONS, *journal.MUTATIONS, *methods.MUTATIONS, *relays.MUTATIONS, *relocations.MUTATIONS]
SELECTED = sample_from_environment().choose(MUTATIONS, 5, "mutation", kind=lambda mutation: mutation.metric.name)
RUNS = list(dict.fromkeys(mutation.run for mutation in MUTATIONS))

Reference = Callable[[LabRun], RunResult]


def each(condition: Callable[[Mutation], object] = lambda _: True) -> pytest.MarkDecorator:
    """Parametrize a test with the mutations. Those with the same run use the same process, so that their reference runs only once."""
    return pytest.mark.parametrize(
        "mutation",
        [
            pytest.param(mutation, id=mutation.name.replace(" ", "-"), marks=pytest.mark.xdist_group(f"run-{RUNS.index(mutation.run)}"))
            for mutation in SELECTED
            if condition(mutation)
        ],
    )


@pytest.fixture(scope="session")
def reference(tmp_path_factory: pytest.TempPathFactory) -> Reference:
    """The results of runs without a mutation. Each one runs once for all tests."""
    results: dict[LabRun, RunResult] = {}

    def result_of(run: LabRun) -> RunResult:
        if run not in results:
            results[run] = run(tmp_path_factory.mktemp("reference"))
        return results[run]

    return result_of


def has_data_loss(result: RunResult) -> bool:
    """Whether writes were lost or there were two writers. This never happens without a mutation."""
    return bool(result.app["lost_writes"] or result.app["double_writer_seconds"] or result.document["crashes"]["double_effects"])


def reasons(result: RunResult) -> set[str]:
    """The reasons of the verdict, without numbers."""
    return {re.sub(r"\d[\d.:ms ]*", "N ", reason) for reason in result.document["reasons"]}


def is_hidden(mutation: Mutation, alone: RunResult) -> bool:
    """Whether the other checks hide the mutation."""
    if mutation.refused_by:
        return mutation.refused_by in alone.refused_by
    return any(mutation.verdict_alone in reason for reason in alone.document["reasons"]) if mutation.verdict_alone else alone.clean


def test_each_guarantee_has_one_mutation() -> None:
    assert sorted(NAMES) == sorted(mutation.name for mutation in MUTATIONS)


@each()
def test_lab_detects_the_mutation(mutation: Mutation, reference: Reference, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """The metric rises if the checks that hide the mutation are removed, too. If they are not, one of them refuses, or the metric stays."""
    before = reference(mutation.run)
    expected = mutation.metric.measure(before)
    line = row(mutation.name)
    line.metric, line.unit, line.without_mutation = mutation.metric.name, mutation.metric.unit, expected
    line.refused_by, line.verdict_alone, line.guards = mutation.refused_by, mutation.verdict_alone, tuple(guard.name for guard in mutation.guards)
    mutation.apply(monkeypatch)
    if mutation.guards:
        alone = mutation.run(tmp_path / "alone")
        details = (alone.document["verdict"], alone.document["reasons"], alone.refused_by)
        assert is_hidden(mutation, alone), details
        assert mutation.metric.measure(alone) <= expected + mutation.metric.minimum_rise, alone.document["reasons"]
        for guard in mutation.guards:
            guard.apply(monkeypatch)
    with_mutation = mutation.run(tmp_path / "with-mutation")
    line.with_mutation, line.verdict, line.note = mutation.metric.measure(with_mutation), with_mutation.document["verdict"], mutation.note
    assert not has_data_loss(before), before.document["reasons"]
    assert mutation.metric is DOWN or expected == 0
    assert line.with_mutation >= expected + mutation.metric.minimum_rise, (
        with_mutation.document["verdict"],
        with_mutation.document["reasons"],
        with_mutation.refused_by,
    )
    if mutation.not_clean:
        assert with_mutation.document["verdict"] == "not-clean"
        assert reasons(with_mutation) - reasons(before), with_mutation.document["reasons"]


@each(lambda mutation: len(mutation.guards) > 1)
def test_each_guard_hides_the_mutation(mutation: Mutation, reference: Reference, tmp_path: Path) -> None:
    expected = mutation.metric.measure(reference(mutation.run))
    for n, remaining_guard in enumerate(mutation.guards):
        with pytest.MonkeyPatch.context() as patch:
            mutation.apply(patch)
            for guard in mutation.guards:
                if guard is not remaining_guard:
                    guard.apply(patch)
            result = mutation.run(tmp_path / str(n))
        assert mutation.metric.measure(result) < expected + mutation.metric.minimum_rise, (remaining_guard.name, result.document["reasons"])


@each(lambda mutation: mutation.guards)
def test_removing_only_the_guards_has_no_effect(mutation: Mutation, reference: Reference, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """The guarantee itself is still in place."""
    expected = mutation.metric.measure(reference(mutation.run))
    for guard in mutation.guards:
        guard.apply(monkeypatch)
    result = mutation.run(tmp_path)
    assert mutation.metric.measure(result) < expected + mutation.metric.minimum_rise, result.document["reasons"]
