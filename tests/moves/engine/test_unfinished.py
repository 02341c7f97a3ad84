"""An outage does not begin while another app is down."""

from datetime import UTC, datetime

import pytest

from portkey_migrate.core.errors import UnfinishedMove
from portkey_migrate.core.recipes import Method
from portkey_migrate.journal.rows import Subject
from portkey_migrate.moves import methods
from portkey_migrate.moves.engine import execution
from portkey_migrate.moves.subjects.unfinished import Unfinished
from tests.moves.engine.test_unanswered import forward
from tests.support import toy_system
from tests.support.toy_moves import Harness, advance, run_until_done


def test_outage_does_not_begin_if_another_app_has_gone_down(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    """The two apps move in parallel. What the second one has already changed is undone."""
    monkeypatch.setattr(methods, "METHODS", {"toy": Method("toy", forward, toy_system.back, 0.0, (), {"moves": "", "back": ""})})
    run_until_done(harness, advance("prepared"))
    other = Unfinished(Subject("app", "y", "quiesced", 1), None, datetime(2026, 1, 10, tzinfo=UTC))
    monkeypatch.setattr(execution, "unfinished", lambda _journal: [other] if harness.toy.sends > 1 else [])
    refused = harness.run(advance("routed"))
    assert isinstance(refused, UnfinishedMove)
    assert (harness.state(), harness.values()) == ("prepared", {"a": None, "old": 0})
