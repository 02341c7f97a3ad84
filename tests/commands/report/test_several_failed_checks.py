"""The error and the history name every check that has refused a move."""

from datetime import UTC, datetime
from types import SimpleNamespace

from portkey_migrate.commands.report import failures
from portkey_migrate.commands.report.drawing import formats
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.status.history import History
from portkey_migrate.core.model.results import block, ok, warn
from portkey_migrate.journal.rows import CheckRecord
from portkey_migrate.moves.subjects.entry_checks import failure_of
from tests.support.error_screens import screen_of

NOW = datetime(2026, 1, 1, tzinfo=UTC)
RESULTS = {"first": block("it exists", "delete it"), "fine": ok(), "old": warn("old"), "second": block("no node", "kubectl uncordon NODE")}
RECORDS = [CheckRecord("app/x", check, result, NOW) for check, result in RESULTS.items()]


def history_of(records):
    entry = SimpleNamespace(at=NOW, subject="app/x", move=None, check_records=records)
    return formats.render(History("app/x", [entry], tz=UTC), "table", Terminal(120))


def test_error_has_every_failed_check_with_its_fix():
    error = failure_of("app/x", RECORDS)
    document = failures.document(error)
    assert (document["what"], document["check"]) == ("first: it exists", "first")
    assert document["fix"] == ["delete it", "# also failed: second: no node", "kubectl uncordon NODE"]
    assert screen_of(error, Terminal(80)).count("kubectl uncordon NODE") == 1


def test_history_has_every_failed_check():
    assert "first: it exists; second: no node" in history_of(RECORDS)


def test_history_counts_warnings_separately():
    assert "1 check passed, 1 warning" in history_of(RECORDS[1:3])
