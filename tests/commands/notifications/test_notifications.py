"""What is sent to whom. A problem with a notification is one line and stops nothing."""

import time
from collections.abc import Mapping
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from portkey_migrate.commands.report.team import messages
from portkey_migrate.commands.report.team.user_notices import ComingMove
from portkey_migrate.commands.session import notifications, session
from portkey_migrate.commands.session.notifications import Notifications
from portkey_migrate.core.errors import FailedMove, NeedsOperator, PlanInvalid, Usage
from portkey_migrate.core.model import Member, Plan
from portkey_migrate.journal.rows import Subject
from portkey_migrate.moves.state_machines.app import ONE_BY_ONE
from portkey_migrate.systems.local.installation import command_for_extras
from portkey_migrate.systems.local.real import RealClock
from portkey_migrate.systems.settings import Settings
from tests.support.inventories import make_inventory

THURSDAY = datetime(2026, 1, 8, 12, tzinfo=UTC)


@pytest.fixture
def plan(repo: Path) -> Plan:
    return replace(session.load_plan(repo), notify={"operator": ("question", "problem"), "family": ("downtime",)})


def notifications_for(plan: Plan, values: Mapping[str, Any], lines: list[str] | None = None) -> Notifications:
    said = lines if lines is not None else []
    return Notifications(plan, Settings("settings.yaml", values), "real", lambda event: said.append(event["text"]))


@pytest.mark.world("subprocess", "sleep")
def test_alerts_are_silenced_in_each_namespace_of_the_app(plan: Plan, server: Any) -> None:
    members = (Member("Deployment", "server", 1, "passwords"), Member("StatefulSet", "postgres", 1, "databases"))
    subjects = Mock(
        find=lambda _: Subject("app", "vaultwarden", "prepared", 1, "handover"),
        full_lifecycle=lambda _: ONE_BY_ONE,
        strategy=lambda _: plan.strategy_of("app/vaultwarden"),
        inventory=lambda _: replace(make_inventory("vaultwarden"), members=members),
    )
    told = notifications_for(plan, {"alertmanager": {"url": f"http://{server.address}", "matchers": ["namespace={namespace}"]}})
    told.on_event({"event": "begin", "subject": "app/vaultwarden", "leaves": "prepared", "reaches": "quiesced"}, subjects)
    told.close()
    assert [(silence["matchers"][0]["value"], "id" in silence) for silence in server.silences] == [("passwords", False), ("databases", False)]


# ---- questions ----


@pytest.mark.world("subprocess", "sleep")
def test_question_without_an_answer_is_told(plan: Plan, server: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(notifications, "_PATIENCE", 0.1)
    monkeypatch.setenv("CHANNEL", f"ntfy://{server.address}/operator")
    told = notifications_for(plan, {"notify": {"operator": "env:CHANNEL"}})

    def prompt(question: str) -> str:
        while not server.messages:
            time.sleep(0.01)
        return f"answer to {question}"

    ask = told.asking(prompt, RealClock(), lambda: "advance app vaultwarden")
    assert ask is not None
    assert ask("Continue?") == "answer to Continue?"
    assert told.close() == []
    assert server.titles == ["A question is waiting for your answer"]
    assert "`migrate advance app vaultwarden` has been waiting" in server.messages[0]["message"]


@pytest.mark.world("subprocess")
def test_answered_question_and_stopped_move(plan: Plan, server: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """A question that is answered at once is not told. A move that has stopped is."""
    monkeypatch.setenv("CHANNEL", f"ntfy://{server.address}/operator")
    told = notifications_for(plan, {"notify": {"operator": "env:CHANNEL"}})
    ask = told.asking(lambda _: "y", RealClock(), str)
    assert ask is not None
    assert ask("Continue?") == "y"
    told.on_error(NeedsOperator("a reply of a server, with a secret", move=FailedMove(Subject("app", "grocy", "started", 0), (), None, (), None)))
    assert told.close() == []
    assert server.titles == ["The move of grocy has stopped and needs you"]
    assert "secret" not in str(server.messages)


# ---- settings ----


def test_missing_extra_is_named_once(plan: Plan, monkeypatch: pytest.MonkeyPatch) -> None:
    """The test cannot start a process, so it would fail if one were started for nothing."""
    monkeypatch.setattr(notifications, "find_spec", lambda _: None)
    told = notifications_for(plan, {"notify": {"operator": "env:CHANNEL"}})
    assert told.tell(messages.rolled_back("grocy")) == []
    assert told.close() == []
    assert told.problems == [f"Notifications are not sent: they need portkey-migrate[notify]. {command_for_extras()}"]


def test_address_in_the_settings_is_refused_and_not_shown(plan: Plan) -> None:
    told = notifications_for(plan, {"notify": {"operator": "ntfy://tk_secret@ntfy.example/topic"}})
    assert told.problems == ["Notifications are not sent: settings.yaml: notify.operator is not a reference to a URL"]


def test_plan_without_addresses_starts_no_process(plan: Plan) -> None:
    """Other operators of the same plan may have no channels."""
    told = notifications_for(plan, {})
    assert (told.close(), told.problems) == ([], [])


@pytest.mark.parametrize(
    ("values", "problem"),
    [
        ({"url": "http://alerts.example", "matchers": ["severity=page"]}, "would silence the alerts of every app"),
        ({"url": "http://alerts.example", "matchers": ["{app}"]}, "is not a matcher"),
        ({"url": "http://me:secret@alerts.example", "matchers": ["app={app}"]}, "contains a password"),
        ({"url": "http://alerts.example"}, "needs url and matchers"),
    ],
)
def test_wrong_settings_of_alertmanager(values: dict[str, Any], problem: str) -> None:
    with pytest.raises(Usage, match=problem) as error:
        Settings("settings.yaml", {"alertmanager": values}).alertmanager()
    assert "secret" not in error.value.what


def test_unknown_kind_of_message_is_a_fault_of_the_plan(repo: Path, tmp_path: Path) -> None:
    (tmp_path / "phases").mkdir()
    for file in (repo / "phases").iterdir():
        more = "notify: {family: [downtme]}\n" if file.name == "migration.yaml" else ""
        (tmp_path / "phases" / file.name).write_text(file.read_text() + more)
    with pytest.raises(PlanInvalid, match="the plan has 1 fault") as error:
        session.load_plan(tmp_path)
    assert "did you mean downtime?" in str(error.value.faults)


# ---- announcements ----


def test_announcement_is_about_the_next_window(plan: Plan) -> None:
    """vaultwarden: Sat 14:00-18:00, kanidm: Tue 19:00-23:00, in the same phase."""
    coming = [ComingMove("kanidm", "You cannot sign in."), ComingMove("vaultwarden", "")]
    assert plan.phase_of("app/kanidm") == plan.phase_of("app/vaultwarden")
    found = messages.build_announcement(coming, plan, THURSDAY, UTC)
    assert found is not None
    assert (found.title, found.apps) == (
        "Planned maintenance: Sat 10 Jan, 10:00 to 14:00",
        (("vaultwarden", "It may be unavailable for up to 3 minutes."),),
    )
    assert found.document()["opens"] == "2026-01-10T10:00:00.000Z"


def test_announcement_of_the_first_phase_without_a_window(plan: Plan) -> None:
    coming = [ComingMove("vaultwarden", ""), ComingMove("speedtest", "No downtime.")]
    found = messages.build_announcement(coming, plan, THURSDAY, UTC)
    assert found is not None
    assert (found.opens, found.apps) == (None, (("speedtest", "No downtime."),))
    assert messages.build_announcement([], plan, THURSDAY, UTC) is None
