"""What `migrate guard` remembers from one run to the next."""

import sys
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from portkey_migrate.commands.cli.main import main
from portkey_migrate.commands.report.team import messages
from portkey_migrate.commands.session.guard import Finding, Guard
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.journal import guard_file
from portkey_migrate.journal.guard_file import GuardRecord
from portkey_migrate.journal.rows import Subject

NOW = datetime(2026, 1, 8, 12, tzinfo=UTC)
DOWN = Finding("app/grocy:down", messages.problem("app/grocy", "grocy does not work after its move", ""), is_wrong=True)


@pytest.fixture
def guard(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Guard:
    """One app was moved, and its relays are up to date."""
    monkeypatch.setattr("portkey_migrate.commands.session.guard.find_outdated", lambda _: [])
    app = Subject("app", "grocy", "committed", 0, serves="target")
    journal = SimpleNamespace(subjects=lambda: [app], open_transitions=list, transitions=lambda _: [])
    viewer: Any = SimpleNamespace(subjects=SimpleNamespace(journal=journal, ports=SimpleNamespace(clock=SimpleNamespace(now=lambda: NOW))))
    viewer.subjects.inventory = lambda _: None
    return Guard(viewer, tmp_path)


def test_unreachable_cluster_does_not_repeat_a_message_later(guard: Guard, monkeypatch: pytest.MonkeyPatch) -> None:
    record = GuardRecord(frozenset({DOWN.key}), {"app/grocy": (NOW.isoformat(), "grocy has a new image on Talos")})
    guard_file.save(guard.state, record)

    def fail(*_: object) -> None:
        raise Unreachable("the target does not answer")

    monkeypatch.setattr(Guard, "_app", fail)
    guard.run([])
    assert ([error.what for error in guard.errors], guard.new) == (["the target does not answer"], [])
    assert guard_file.load(guard.state) == record


def test_finding_is_shown_before_the_next_check_begins(guard: Guard, monkeypatch: pytest.MonkeyPatch) -> None:
    events: list[object] = []

    def check(*_: object) -> Iterator[Finding]:
        yield DOWN
        events.append("next check")

    monkeypatch.setattr(Guard, "_app", check)
    monkeypatch.setattr(Guard, "_tell", lambda _: [])
    guard.on_new = events.append
    guard.run([])
    guard.run([])
    assert events == [DOWN, "next check", "next check"]


def test_message_that_nobody_got_is_sent_again(guard: Guard, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Guard, "_app", lambda *_: [DOWN])
    monkeypatch.setattr(Guard, "_tell", lambda _: [DOWN.message])
    guard.run([])
    assert (guard.new, guard.is_wrong, guard_file.load(guard.state).told) == ([DOWN], True, frozenset())
    monkeypatch.setattr(Guard, "_tell", lambda _: [])
    guard.run([])
    assert (guard.new, guard_file.load(guard.state).told) == ([DOWN], frozenset({DOWN.key}))
    guard.run([])
    assert guard.new == []


@pytest.mark.parametrize(("problems", "unsent"), [(["Notifications are not sent: the address is missing"], [DOWN.message]), ([], [])])
def test_finding_is_sent_after_wrong_settings_are_corrected(
    guard: Guard, monkeypatch: pytest.MonkeyPatch, problems: list[str], unsent: list[Any]
) -> None:
    """Without any channel in the plan, the output of `migrate guard` is enough."""
    notifications = SimpleNamespace(tell=lambda _: [], close=list, problems=problems)
    monkeypatch.setattr("portkey_migrate.commands.session.guard.Notifications", lambda *_, **__: notifications)
    guard.viewer.plan, guard.viewer.connections = None, SimpleNamespace(settings=None, name="real")  # type: ignore[assignment]  # not used
    guard.new = [DOWN]
    assert guard._tell() == unsent


def test_damaged_file_is_treated_as_empty(tmp_path: Path) -> None:
    for text in ("", "[]", '{"told": 1}', '{"told": [], "rollbackEnded": {"app/x": ["not a time", "why"]}}'):
        (tmp_path / "guard.json").write_text(text)
        assert guard_file.load(tmp_path) == GuardRecord(frozenset(), {})


def test_terminal_shows_that_all_is_well(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    """Cron sends every line as a mail, so a pipe gets none."""
    (tmp_path / "phases").mkdir()
    arguments = ["guard", "-C", str(tmp_path)]
    assert (main(arguments), capsys.readouterr().out) == (0, "")
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    assert (main(arguments), capsys.readouterr().out) == (0, "No app has been moved.\n")


def test_checked_apps_are_counted(guard: Guard, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Guard, "_app", lambda *_: [])
    guard.run([])
    assert (guard.checked, guard.new) == (1, [])


def test_finding_keeps_its_time_until_its_app_moves_or_works_again(guard, monkeypatch):
    earlier = NOW - timedelta(hours=1)
    guard_file.save(guard.state, GuardRecord(frozenset({DOWN.key}), {}, {DOWN.key: (earlier.isoformat(), DOWN.message.title)}))
    monkeypatch.setattr(Guard, "_app", lambda *_: [DOWN])
    guard.run([])
    record = guard_file.load(guard.state)
    assert record.still_wrong("app/grocy", []) == {"down": (earlier, DOWN.message.title)}
    assert record.still_wrong("app/grocy", [SimpleNamespace(ended=NOW)]) == {}
    monkeypatch.setattr(Guard, "_app", lambda *_: [])
    guard.run([])
    assert guard_file.load(guard.state).wrong == {}
