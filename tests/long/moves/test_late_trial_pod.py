"""The request for the Pod that tries a dump can arrive after `migrate` has died."""

from datetime import datetime

import pytest

from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.moves.engine.late_requests import SERVER_TIMEOUT
from tests.support.lab_operator import lab_operator

pytestmark = pytest.mark.world("fork")
IMMICH = ("app", "immich")


def test_rollback_looks_for_the_pod_when_its_request_has_expired(tmp_path):
    def rows(name):
        return [row for move in journal.transitions("app/immich") for row in journal.rows(move.id) if row.name.startswith(name)]

    with lab_operator(tmp_path, "portkey-apps") as operator:
        assert operator.run_command("advance", "task", "vm-snapshots", "-y").code == 0
        assert operator.run_command("advance", *IMMICH, "--to", "prepared", "-y").code == 0
        operator.lab.ask("advance", until=datetime.fromisoformat("2026-01-11T09:00+04:00").timestamp())  # the window of the app
        journal = ReadOnlyJournal(operator.state)
        operator.kill("advance", *IMMICH, "-y", when=lambda: any(row.attempt for row in rows("try-dump:")))
        assert operator.run_command("rollback", *IMMICH, "-y").code == 0
        (trial,), (undo,) = rows("try-dump:"), rows("undo-try-dump:")
        assert (undo.done_at - trial.sent_at).total_seconds() >= SERVER_TIMEOUT
