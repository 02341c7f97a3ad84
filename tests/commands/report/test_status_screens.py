"""The screens of `migrate status`, compared with golden files for 80 columns, 120 columns and a pipe."""

import copy
import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from portkey_migrate.commands.report.drawing import formats, layout
from portkey_migrate.commands.report.drawing.pages import Column, Table
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.status import serving, status_page
from portkey_migrate.commands.report.status.status import Report
from portkey_migrate.commands.report.status.subject_page import SubjectPage
from portkey_migrate.journal.read import Past
from tests.commands.report.golden_files import check_golden

TERMINALS = {"80": Terminal(80), "120": Terminal(120), "piped": Terminal()}


@pytest.fixture
def report(snapshot: Any, now: datetime) -> Report:
    return status_page.build(snapshot, state_folder="state/", now=now, tz=UTC)


@pytest.mark.parametrize("terminal", TERMINALS)
def test_status_screen_matches_its_golden_file(report: Report, snapshot_name: str, terminal: str) -> None:
    check_golden(f"status-{snapshot_name}-{terminal}.txt", formats.render(report, "table", TERMINALS[terminal]))


def test_markdown_report_matches_its_golden_file(report: Report, snapshot_name: str) -> None:
    check_golden(f"report-{snapshot_name}.md", formats.render(report, "markdown", Terminal()))


@pytest.mark.parametrize("terminal", TERMINALS)
def test_status_without_a_journal_is_no_error(terminal: str) -> None:
    check_golden(f"status-before-{terminal}.txt", formats.render(status_page.nothing_begun("state/"), "table", TERMINALS[terminal]))


def test_markdown_report_without_a_journal_is_no_error() -> None:
    check_golden("report-before.md", formats.render(status_page.nothing_begun("state/"), "markdown", Terminal()))


@pytest.mark.parametrize("name", ["handover-silent-node", "handover-in-the-soak", "as-found"])
def test_page_of_one_app_matches_its_golden_file(snapshots: Any, now: datetime, name: str) -> None:
    """It contains the details that the list of all apps leaves out."""
    report = status_page.build(snapshots[name](), state_folder="state/", now=now, tz=UTC, only="app/vaultwarden")
    page = SubjectPage(report, report.apps[0])
    check_golden(f"subject-{name}-80.txt", formats.render(page, "table", Terminal(80)))
    assert [one["subject"] for one in page.document()["apps"]] == ["app/vaultwarden"]
    assert [command for command, _ in report.next if "app vaultwarden" not in command] == []


def test_status_lists_what_happens_and_counts_the_rest(snapshots: Any, now: datetime) -> None:
    """The app that was completed last and the next one are listed too."""
    middle = snapshots["in-the-middle"]()
    speedtest = next(one for one in middle.subjects if one.name == "speedtest")
    done = [replace(speedtest, name=f"done-{n}", state="committed", serves="target", since=now - timedelta(hours=n), position=n) for n in (1, 2)]
    planned = [replace(speedtest, name=f"planned-{n}", state="planned", position=20 + n) for n in (1, 2)]
    tasks = [replace(speedtest, kind="task", name=f"task-{n}", state="done", serves="") for n in range(5)]
    snapshot = replace(
        middle,
        subjects=(*middle.subjects, *done, *planned, *tasks),
        serving={"": {"started": 1, "prepared": 1, "planned": 28}, "target": {"committed": 2}},
    )
    text = formats.render(status_page.build(snapshot, state_folder="state/", now=now, tz=UTC), "table", Terminal(80))
    listed = [name for name in ("speedtest", "pairdrop", "done-1", "done-2", "planned-1", "planned-2") if f" {name} " in text]
    assert listed == ["speedtest", "pairdrop", "done-1", "planned-1"]
    assert "27 more on K3s, 1 more on Talos" in text
    assert "5 tasks and nodes done" in text
    assert max(map(len, text.splitlines())) <= 80


def test_status_fits_into_80_columns(report: Report) -> None:
    """Names and commands are not cut. Fixes are not folded, so that they can be copied."""
    text = formats.render(report, "table", Terminal(80))
    fixes = [f"    {line}" for app in report.apps for line in app.fixes]
    assert [line for line in text.splitlines() if len(line) > 80 and line not in fixes] == []
    assert [app.subject for app in report.apps if app.symbol != "○" and app.subject.split("/")[1] not in text] == []
    assert [command for command, _ in report.next if command not in text] == []


def test_documents_contain_the_headline_and_the_next_commands(report: Report) -> None:
    """JSON and YAML contain the same data."""
    document = json.loads(formats.render(report, "json", Terminal()))
    assert ("portkey.dev/v1", "Report", report.headline) == (document["apiVersion"], document["kind"], document["headline"])
    assert [command for command, _ in report.next] == [entry["command"] for entry in document["next"]]
    import yaml

    assert document == yaml.safe_load(formats.render(report, "yaml", Terminal()))


def test_each_format_renders_each_snapshot(report: Report) -> None:
    assert [name for name in formats.names() if not formats.render(report, name, Terminal(80)).endswith("\n")] == []


def test_status_of_the_lab_shows_its_seed(snapshots: Any, now: datetime) -> None:
    report = status_page.build(snapshots["in-the-soak"](), state_folder="state/", now=now, tz=UTC)
    assert "This is the lab, seed 7" in formats.render(report, "table", Terminal(80))
    assert "This is the lab, seed 7" in formats.render(report, "markdown", Terminal())
    assert report.document()["world"] == "lab:7"


def test_colours_are_used_only_on_a_terminal(report: Report) -> None:
    """The text is the same without them."""
    assert "\x1b" not in formats.render(report, "table", Terminal())
    coloured = formats.render(report, "table", Terminal(80, colour=True))
    plain = formats.render(report, "table", Terminal(80))
    assert plain == "".join(part.split("m", 1)[1] if n else part for n, part in enumerate(coloured.split("\x1b[")))


def test_ascii_terminal_gets_only_ascii(report: Report) -> None:
    """For example, a terminal that uses Latin-1."""
    text = formats.render(report, "table", Terminal(80, ascii=True))
    assert text.isascii()


def test_talos_serves_from_the_first_attempt_of_the_route(snapshots: Any, now: datetime) -> None:
    """The switchover begins when the first attempt of its step is committed, even without a reply."""
    before = status_page.build(snapshots["in-the-middle"](), state_folder="state/", now=now, tz=UTC)
    after = status_page.build(snapshots["crashed"](), state_folder="state/", now=now, tz=UTC)
    assert (before.apps[0].serves, after.apps[0].serves) == ("K3s", "Talos")
    assert "Talos (not confirmed)" in formats.render(after, "table", Terminal())
    assert "not confirmed" not in formats.render(before, "table", Terminal())


def test_status_shows_the_downtime_and_its_limit(snapshots: Any, now: datetime) -> None:
    report = status_page.build(snapshots["down"](), state_folder="state/", now=now, tz=UTC)
    assert (report.apps[0].down, report.apps[0].serves) == ("38s (limit 3m)", "nobody")
    headline = "app/vaultwarden has been down since 14:01:29 (38s, limit 3m): K3s is stopping the app. The move is running."
    assert report.headline.startswith(headline)


def with_fields(snapshot: Any, **fields: Any) -> Any:
    copied = copy.copy(snapshot)
    vars(copied).update(fields)
    return copied


def test_rollback_and_writer_are_unknown_without_recorded_checks(snapshots: Any, now: datetime) -> None:
    """The state of an app and the names of its steps prove nothing."""
    snapshot = snapshots["handover-in-the-soak"]()
    past = snapshot.past["app/vaultwarden"]
    unchecked = with_fields(snapshot, past={"app/vaultwarden": Past(past.moves, [], [])})
    facts = dict(status_page.build(unchecked, state_folder="state/", now=now, tz=UTC).apps[0].facts)
    assert (facts["data"], facts["rollback"].partition(":")[0]) == ("unknown: no check is recorded", "unknown")
    assert serving.describe_writer(None) == serving.UNKNOWN_WRITER


@pytest.mark.parametrize("width", [60, 80, 100])
def test_table_breaks_lines_only_at_spaces(width: int) -> None:
    """A terminal would break a longer line in the middle of a word."""
    columns = (Column("STEP"), Column("BY", folds=True), Column("RESULT", folds=True), Column("TOOK"))
    names = ("restore-point-t0:ceph/csi-vol-21acac51-8e39-a4b0", "operator", "synced at 2e6698b3a4270eebad793048f0b60c65e75ef0b3", "1m 30s")
    lines = layout.table(Table(columns, (names, ("go", "anna", "yes", "0s"))), width)
    assert max(map(len, lines)) <= width
    assert [word for name in names for word in name.split(" ") if not any(word in line for line in lines)] == []


@pytest.mark.parametrize("name", ["down", "handover-silent-node", "handover-starting"])
@pytest.mark.parametrize(("moving", "waiting"), [(1, 0), (2, 0), (29, 0), (1, 28), (0, 29)])
@pytest.mark.parametrize("is_running", [True, False])
def test_status_in_a_downtime_fits_one_screen(snapshots: Any, now: datetime, name: str, moving: int, waiting: int, *, is_running: bool) -> None:
    """The prompt needs the 24th line. `waiting`: the apps that have stopped until all machines run Talos."""
    snapshot = replace(snapshots[name](), world="lab:1", held=is_running)
    report = status_page.build(snapshot, state_folder="state/", now=now, tz=UTC)
    [app] = (one for one in report.apps if one.down_since is not None)
    others = [app._replace(subject=f"app/home-automation-{n}", waits_for_talos=n >= moving) for n in range(1, moving + waiting)]
    report = report._replace(apps=[app._replace(waits_for_talos=not moving), *others])
    lines = formats.render(report, "table", Terminal(80)).splitlines()
    assert len(lines) <= 23, "\n".join(lines)
    assert "down since" in " ".join(lines[2:4])
    assert report.next[0][0] in "\n".join(lines)


def test_status_says_that_a_move_waits_for_an_answer(snapshots: Any, now: datetime) -> None:
    snapshot = snapshots["in-the-middle"]()
    [move] = snapshot.open
    rows = tuple(replace(row, done_at=None) if row.name == "confirm" else row for row in move.rows)
    report = status_page.build(replace(snapshot, open=(replace(move, rows=rows),)), state_folder="state/", now=now, tz=UTC)
    assert report.headline.startswith("Waiting for an answer: app/speedtest.")
