"""`migrate preflight` records what it has measured, but never waits for another command."""

from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from portkey_migrate.commands.session.preflight import record_written
from portkey_migrate.commands.session.viewer import Viewer
from portkey_migrate.core.model.results import ok
from portkey_migrate.journal.read import history
from portkey_migrate.journal.rows import CheckRecord
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves.rollback import written
from tests.support.fake_clock import ticking_clock
from tests.support.journals import FixedIds


def test_measurement_is_recorded_unless_another_command_runs(tmp_path: Path) -> None:
    """Results of checks are not recorded."""
    state, unused = tmp_path / "state", SimpleNamespace()
    ports: Any = SimpleNamespace(clock=ticking_clock(), ids=FixedIds())
    viewer = Viewer(unused, unused, SimpleNamespace(name="real", ports=ports), unused)  # type: ignore[arg-type] # only the ports are used
    records = [CheckRecord("app/a", name, ok("5 B"), datetime(2026, 11, 24, tzinfo=UTC)) for name in (written.NAME, "claim-is-bound")]
    with Journal.open(state, world="real", clock=ports.clock, ids=ports.ids):
        record_written(viewer, records, state)
    assert history(state) == []
    record_written(viewer, records[1:], state)
    assert history(state) == []
    record_written(viewer, records, state)
    assert [record.check for entry in history(state) for record in entry.check_records] == [written.NAME]
