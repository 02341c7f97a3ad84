"""A command with many subjects waits only once for a check that gets no result."""

from portkey_migrate.core.checks import CheckDefinition
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model.results import not_yet
from portkey_migrate.moves import registry
from portkey_migrate.moves.subjects.entry_checks import MAX_WAIT, run_check
from tests.support.fake_clock import FakeClock


def argo_cd_answers(_):
    """Argo CD has compared the Application."""
    return not_yet("Argo CD has not answered")


def test_check_that_has_timed_out_blocks_the_next_subjects_at_once(monkeypatch):
    check = CheckDefinition("argo-cd-answers", argo_cd_answers)
    monkeypatch.setattr(registry, "check_by_id", lambda _: check)
    clock = FakeClock()
    context = Context("app/blog", "", clock, {}, None, None, migration=NothingBegun(), plan=None)
    began = clock.monotonic()
    timed_out = set()
    records = [run_check(context, f"app/{name}", check, clock.now(), lambda _: None, timed_out=timed_out) for name in ("blog", "notes", "wiki")]
    assert [record.result.verdict for record in records] == ["block"] * 3
    assert round(clock.monotonic() - began) == MAX_WAIT
