"""The details of `migrate status app NAME`."""

from datetime import UTC, datetime
from types import SimpleNamespace

from portkey_migrate.commands.report.status import app_facts
from portkey_migrate.core.model.results import ok

NOW = datetime(2026, 1, 1, tzinfo=UTC)


def copy(transition, n, claim, amount):
    name = f"copy-last:source/{claim}"
    return SimpleNamespace(transition=transition, n=n, name=name, item={"effect": "copies:target"}, result=ok(amount), done_at=NOW)


def test_each_claim_of_the_latest_move_is_counted():
    rows = [copy(1, 1, "www", "5 files"), copy(3, 1, "keys", "2 files"), copy(3, 2, "www", "8 files")]
    facts = app_facts._RecordedFacts(SimpleNamespace(rows=rows, check_records=[]), NOW, UTC)
    assert "checksums (keys: 2 files; www: 8 files);" in app_facts._data(facts, None, "Talos", begun=True)
