"""`migrate status` recommends what is next in the plan, and says only what the journal knows. All screens fit with the longest names."""

from dataclasses import replace
from datetime import UTC

import pytest

from portkey_migrate.commands.report.drawing import formats
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.status import status_page
from portkey_migrate.commands.report.status.subject_page import SubjectPage
from portkey_migrate.commands.report.team import team_page
from portkey_migrate.commands.report.team.team_report import TeamReport

LONGEST_NAME = "home-assistant-with-its-zigbee-bridge-and-the-broker-for-mqtt-x"


def report_of(snapshot, now, only=""):
    return status_page.build(snapshot, state_folder="state/", now=now, tz=UTC, only=only)


def in_a_later_phase(snapshot):
    *phases, app = snapshot.subjects
    return replace(snapshot, subjects=[*phases, replace(app, phase="4-critical-apps-and-metal0")])


def behind_another_item(snapshot):
    *phases, app = snapshot.subjects
    return replace(snapshot, subjects=[*phases, replace(app, name="wiki"), app])


@pytest.mark.parametrize("too_early", [in_a_later_phase, behind_another_item])
def test_refusal_before_its_turn_does_not_replace_the_next_command_of_the_plan(snapshots, now, too_early):
    refused = snapshots["refused"]()
    assert report_of(refused, now).next[0][0] == "migrate preflight app speedtest"
    report = report_of(too_early(refused), now)
    assert [command for command, _ in report.next] == ["migrate advance"]
    assert "✖" not in formats.render(report, "wide", Terminal(80))
    assert "metal3 is NotReady" in report_of(too_early(refused), now, only="app/speedtest").apps[-1].note


@pytest.mark.parametrize("begun", ["handover-came-home", "in-the-soak"])
def test_app_that_has_begun_before_its_phase_does_not_replace_the_next_command_of_the_plan(snapshots, now, begun):
    *phases, app = snapshots["refused"]().subjects
    snapshot = snapshots[begun]()
    in_its_turn = replace(snapshot, subjects=[*phases, replace(snapshot.subjects[-1], phase=app.phase)])
    assert report_of(in_its_turn, now).next[0][0].startswith("migrate advance app ")
    assert [command for command, _ in report_of(in_a_later_phase(in_its_turn), now).next] == ["migrate advance"]


def test_killed_rollback_is_called_a_rollback_and_is_not_said_to_run(snapshots, now):
    running = snapshots["handover-starting"]()
    (move,) = running.open
    killed = replace(running, held=False, open=[replace(move, transition=replace(move.transition, direction="back"))])
    text = " ".join(formats.render(report_of(killed, now), "wide", Terminal(80)).split())
    assert "The rollback is not finished." in text
    assert "(rollback) by" in text
    assert "is running" not in text


def with_the_longest_names(report):
    apps = [app._replace(subject=f"app/{LONGEST_NAME}") for app in report.apps]
    return report._replace(apps=apps, next=[])


def test_screens_fit_80_columns_with_the_longest_name(snapshot, now):
    report = with_the_longest_names(report_of(snapshot, now))
    page = team_page.build(snapshot, None, now=now, state_folder="state/", tz=UTC)
    coming = tuple(move._replace(app=LONGEST_NAME) for move in page.users.coming)
    team = TeamReport(page._replace(report=report, apps=tuple(report.apps), users=page.users._replace(coming=coming)))
    for shown in (report, team, *(SubjectPage(report, app) for app in report.apps)):
        text = formats.render(shown, "table", Terminal(80))
        assert [line for line in text.splitlines() if len(line) > 80] == []
        assert "  details:" not in text
