"""The page for everyone: what users notice, how far the migration is, and until when apps can be rolled back."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any
from zoneinfo import ZoneInfo

import pytest

from portkey_migrate.commands.report.drawing import formats
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.status import status_page
from portkey_migrate.commands.report.team import team_page
from portkey_migrate.commands.report.team.team_page import TeamPage
from portkey_migrate.commands.report.team.team_report import TeamReport
from portkey_migrate.commands.session.session import load_plan
from portkey_migrate.core.model import Plan
from portkey_migrate.core.model.findings import Acceptance
from portkey_migrate.journal.guard_file import GuardRecord
from portkey_migrate.journal.read import load
from tests.commands.report.golden_files import check_golden
from tests.support.migration_journals import REPOSITORY, Journals

DUBAI = ZoneInfo("Asia/Dubai")


@pytest.fixture(scope="module")
def journals(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Journals]:
    written = Journals(tmp_path_factory.mktemp("journals"))
    yield written
    written.close()


@pytest.fixture(scope="module")
def plan() -> Plan:
    return load_plan(REPOSITORY)


@pytest.fixture
def page_of(journals: Journals, plan: Plan) -> Callable[..., TeamPage]:
    """The page of a situation. `later`: this long after the newest entry of the journal."""

    def build(situation: str, *, later: timedelta = timedelta(), **options: Any) -> TeamPage:
        snapshot = load(journals.state(situation), page=None, past=True, moves=True)
        now = status_page.newest(snapshot)
        assert now is not None
        return team_page.build(snapshot, options.pop("plan", plan), now=now + later, state_folder="state/", tz=DUBAI, **options)

    return build


def test_users_see_what_is_down_until_when_and_what_comes_next(page_of: Callable[..., TeamPage]) -> None:
    page = page_of("outage")
    down, coming = page.users.down[0], page.users.next[0]
    assert (page.users.state, page.users.headline) == ("down", "vaultwarden is not available")
    assert (page.clock(down.since), page.clock(down.until or down.since)) == ("14:02", "14:06")
    assert down.notice.startswith("You can read passwords in the phone app")
    assert (coming.app, page.when(coming)) == ("home-automation", "Not before Mon 1 Feb, 10:00")
    assert coming.notice.endswith("Wall switches keep working.")


def test_no_end_is_promised_after_the_limit(page_of: Callable[..., TeamPage]) -> None:
    down = page_of("outage", later=timedelta(minutes=3)).users.down[0]
    assert (down.until, down.why_unknown) == (None, "It is taking longer than the planned 3m.")


def test_no_end_is_promised_if_no_command_is_running(snapshots: Any, now: datetime) -> None:
    """The move was interrupted, or it waits for the operator."""
    running = snapshots["down"]()
    for snapshot in (replace(running, held=False), snapshots["handover-silent-node"]()):
        page = team_page.build(snapshot, None, now=now, state_folder="state/", tz=UTC)
        assert [(one.until, one.why_unknown) for one in page.users.down] == [(None, "The move has stopped. The operator has to continue it.")]
    assert team_page.build(running, None, now=now, state_folder="state/", tz=UTC).users.down[0].until is not None


@pytest.mark.parametrize("name", ["parked", "crashed"])
def test_app_that_nobody_has_checked_may_be_down(snapshots: Any, now: datetime, name: str) -> None:
    """Its users may already be sent to the other cluster."""
    page = team_page.build(snapshots[name](), None, now=now, state_folder="state/", tz=UTC)
    assert (page.users.state, page.users.headline) == ("unknown", "speedtest may not be available")


def test_outage_of_today_is_shown_after_a_rollback(page_of: Callable[..., TeamPage]) -> None:
    """Users who noticed it look at the page afterwards."""
    page = page_of("rolled-back")
    assert (page.users.headline, [one.app for one in page.users.past], page.users.next[0].app) == ("No app is down", ["vaultwarden"], "vaultwarden")
    assert page.past == ["vaultwarden was down from 14:02 to 14:05.", "The move of vaultwarden was undone, and it runs on K3s again."]
    assert page_of("soak").past == ["vaultwarden was down at 14:02, for less than a minute."]
    assert page_of("rolled-back", later=timedelta(days=2)).past == []


@pytest.mark.parametrize(
    ("leaves", "direction", "method", "is_told"),
    [
        ("k3s", "forward", "convert", True),
        ("drained", "forward", "convert", False),
        ("absent", "forward", "create", False),
        ("joined", "back", "create", True),
    ],
)
def test_drained_machine_can_interrupt_apps(snapshots: Any, now: datetime, leaves: str, direction: str, method: str, is_told: bool) -> None:  # noqa: FBT001 - a case
    snapshot = snapshots["in-the-middle"]()
    move = replace(snapshot.open[0].transition, subject="node/metal2", leaves=leaves, direction=direction, method=method)
    page = team_page.build(replace(snapshot, moves=[move]), None, now=now, state_folder="state/", tz=UTC)
    assert ("A node is being replaced, so apps may be unavailable for a moment." in page.users.sentences) == is_told


def test_next_app_waits_for_the_soak_and_for_its_window(page_of: Callable[..., TeamPage]) -> None:
    """Vaultwarden soaks until Saturday, and home automation moves from Monday to Friday."""
    page = page_of("soak")
    assert [(one.app, page.when(one)) for one in page.users.next[:2]] == [
        ("home-automation", "Not before Mon 8 Feb, 10:00"),
        ("zerotier", "Not before Sat 6 Feb, 14:03"),
    ]


def test_rollback_is_possible_until_the_last_machine_leaves_k3s(page_of: Callable[..., TeamPage], journals: Journals, plan: Plan) -> None:
    limit = "Apps can be rolled back until metal0, the last K3s node, is converted in phase 4-critical-apps-and-metal0. No date is set."
    assert page_of("soak").rollback == (limit,)
    finished = page_of("finished")
    assert finished.rollback == ("No app can be rolled back, because the K3s disks are destroyed.",)
    assert {app.back for app in finished.apps} == {"not possible"}
    snapshot = load(journals.state("finished"), page=None, past=True, moves=True)
    snapshot = replace(snapshot, subjects=[subject for subject in snapshot.subjects if subject.id != "task/free-k3s-disks"])
    with_disks = team_page.build(snapshot, plan, now=status_page.newest(snapshot), state_folder="state/", tz=DUBAI)
    assert with_disks.rollback == ("No app can be rolled back now, because metal0 was the last K3s node. Roll back metal0 first.",)
    assert {app.back for app in with_disks.apps} == {"after metal0 is rolled back"}
    assert (finished.users.headline, finished.users.next) == ("All apps have moved, and none is down", ())


def test_rollback_that_can_lose_data_is_named(page_of: Callable[..., TeamPage]) -> None:
    """`migrate guard` keeps its record until its next run, also after a rollback."""
    guard = GuardRecord(frozenset(), {"app/vaultwarden": ("2027-01-30T09:00:00+00:00", "vaultwarden has a new image on Talos")})
    assert page_of("soak", guard=guard).rollback[1:] == ("A rollback can lose data since 13:00:00 +04: vaultwarden has a new image on Talos.",)
    assert len(page_of("rolled-back", guard=guard).rollback) == 1


def test_timeline_contains_each_outage(page_of: Callable[..., TeamPage]) -> None:
    timeline = page_of("rolled-back").timeline
    assert timeline is not None
    rows = {row.subject: row for row in timeline.rows}
    assert ("app/speedtest" in rows, rows["app/speedtest"].downtime, "app/home-automation" in rows) == (True, "", False)
    assert [bar.kind for bar in rows["app/vaultwarden"].bars] == ["moved", "back", "down"]
    assert "down Sat 30 Jan 14:02 for " in rows["app/vaultwarden"].text
    assert all(0 <= bar.start <= bar.start + bar.width <= 100.01 for row in timeline.rows for bar in row.bars)


def test_accepted_warnings_are_shown_with_their_reason(page_of: Callable[..., TeamPage], plan: Plan) -> None:
    lines = tuple(Acceptance(phase.id, "lint", "etcd-outlives-a-member", "one week, decided by Anna") for phase in plan.phases)
    page = page_of("soak", plan=replace(plan, acceptances=lines))
    assert {(one.rule, one.reason) for one in page.accepted} == {("etcd-outlives-a-member", "one week, decided by Anna")}
    assert "one week, decided by Anna" in formats.render(TeamReport(page), "markdown", Terminal())
    before = page_of("soak")
    assert (before.accepted, before.open_warnings) == ([], (page.open_warnings or 0) + len(page.accepted))


def test_journal_is_shown_although_the_plan_cannot_be_read(page_of: Callable[..., TeamPage]) -> None:
    page = page_of("outage", plan=None, plan_error="The plan cannot be read.")
    assert (page.users.headline, page.users.down[0].notice, page.open_warnings) == ("vaultwarden is not available", "", None)
    assert "It is not known how long apps can be rolled back" in page.rollback[0]
    text = formats.render(TeamReport(page), "markdown", Terminal())
    assert "The plan does not say" not in text
    assert "Unknown, because the plan cannot be read." in text


def test_page_before_the_first_command(plan: Plan, now: datetime) -> None:
    page = team_page.build(None, plan, now=now, state_folder="state/", tz=UTC)
    assert (page.users.state, len(page.serving["K3s"]), page.timeline) == ("up", len(plan.apps), None)
    assert "speedtest" in formats.render(TeamReport(page), "table", Terminal(80))


def test_untrusted_journal_proves_nothing(snapshots: Any, now: datetime) -> None:
    snapshot = replace(snapshots["in-the-soak"](), untrusted="it was not written by this user on this machine")
    page = team_page.build(snapshot, None, now=now, state_folder="state/", tz=UTC)
    assert (page.users.state, page.users.headline) == ("unknown", "It is unknown whether all apps are available")
    assert [command for command, _ in page.report.next] == ["migrate trust"]


def test_texts_for_users_come_first_in_every_format(page_of: Callable[..., TeamPage]) -> None:
    """Only the warning that this is a lab is above them."""
    text = formats.render(TeamReport(page_of("outage")), "table", Terminal(80))
    assert text.index("This is the lab") < text.index("vaultwarden is not available") < text.index("scale-up:target/vaultwarden")
    assert max(map(len, text.splitlines())) <= 80


def test_plan_that_converts_no_machine_says_when_rollbacks_end(page_of, plan):
    assert "until K3s is decommissioned" in page_of("soak", plan=replace(plan, nodes={}, phases=())).rollback[0]


def test_report_names_each_app_once_and_the_time_zone(page_of, plan):
    text = formats.render(TeamReport(page_of("soak")), "markdown", Terminal())
    assert [name for name in plan.apps if text.count(f"| {name} |") != 1] == []
    assert "(time zone Asia/Dubai)" in text.partition("\n")[0]
    check_golden("team-report.md", text)


def test_ended_soak_is_drawn_as_a_soak(page_of):
    (row,) = (row for row in page_of("finished").timeline.rows if row.subject == "app/vaultwarden")
    assert [bar.text.partition(" from")[0] for bar in row.bars if bar.kind == "soak"] == ["soaked"]
