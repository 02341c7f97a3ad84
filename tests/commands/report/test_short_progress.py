"""The progress on a terminal, from the events that the rows of the real recipes cause."""

from dataclasses import replace
from datetime import UTC, datetime

import pytest

from portkey_migrate.apps.gitops.flux import steps as flux
from portkey_migrate.apps.workloads.scaling import scale
from portkey_migrate.commands.report.drawing import formats
from portkey_migrate.commands.report.drawing.layout import fold
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.progress.outcome import OutcomePage
from portkey_migrate.commands.report.progress.progress import Progress, question_page
from portkey_migrate.commands.report.progress.short_progress import ShortProgress
from portkey_migrate.commands.session.session import load_plan
from portkey_migrate.core.events import StateLine
from portkey_migrate.core.items import Check, Confirm
from portkey_migrate.core.model import Member, Volume
from portkey_migrate.core.model.inventory import Database
from portkey_migrate.core.model.ways import COPY
from portkey_migrate.data.copy.steps import CopyVolume
from portkey_migrate.journal.expected_downtime import Downtime, Downtimes
from portkey_migrate.moves import methods
from portkey_migrate.moves.questions.questions import fill_in
from portkey_migrate.moves.recorded.stored_items import effect_of
from portkey_migrate.moves.trial.steps import JudgeTrial
from tests.commands.report.golden_files import check_golden
from tests.support.inventories import make_image, make_inventory
from tests.support.lab_operator import REPO

__all__ = ["flux"]  # it defines steps

APP = "app/vaultwarden"
NOW = datetime(2026, 11, 24, 14, 2, 7, tzinfo=UTC)
CUTOVER = ("quiesced", "transferred", "started", "routed", "protected")
DNS = "users connect through K3s. Before you decommission K3s, change these DNS records: vaultwarden.home.arpa from 192.168.1.10 to 192.168.1.20"
RESULTS = {
    "names-lead-to-the-app": {"verdict": "warn", "why": DNS},
    "count-connections": {"why": "142 connections waited up to 29s; none was turned away"},
}
#: The command that was typed, and the two lines of its result.
AROUND = 3
MEASURED = Downtimes(Downtime(33.2, "estimate: stop 5s, copy 1.2s, start 27s"), Downtime(33.2, "estimate"))
COPYING = CopyVolume("vaultwarden", "data", "source", "first")


def large_app(method):
    """It has several of all that an app can have, and a name of the usual length."""
    copied = [Volume("vaultwarden", f"data-{n}", f"pvc-{n}", "1Gi", "local-path", way=COPY) for n in range(5)]
    volumes = {"copy": copied, "handover": [make_image("vaultwarden", "csi-vol-1")], "stateless": []}[method]
    inventory = make_inventory("vaultwarden", *volumes, backup=bool(volumes))
    members = (*inventory.members, *(Member("Deployment", name, 1, "vaultwarden") for name in ("db", "cache", "worker")))
    databases = (Database("vaultwarden", "db", "postgres", "postgres"),) if volumes else ()
    return replace(inventory, members=members, databases=databases)


def row(progress, item, subject=APP, **result):
    kind = "check" if isinstance(item, (Check, Confirm)) else "step"
    done = {"event": kind, "subject": subject, "name": item.name, "verdict": "ok", "why": "", "took": 1.0, **result}
    return [*progress.lines({"event": "row", "subject": subject, "item": item}), *progress.lines(done)]


def guard(name, subject=APP, verdict="ok", why=""):
    return {"event": "check", "subject": subject, "name": name, "verdict": verdict, "why": why, "took": 0.0, "guard": True}


def screen_of(name, direction, states):
    """The lines that stay on a terminal of 80 columns."""
    method, progress, lines, is_down = methods.METHODS[name], ShortProgress(UTC, 80), [], False
    recipe = getattr(method, direction)(load_plan(REPO).apps["vaultwarden"], large_app(name))
    outage = {"subject": APP, "since": NOW, "budget": 180.0}
    for state in (state for state in states if state in recipe):
        lines += [line for n in range(30 * (direction == "forward")) for line in progress.lines(guard(f"check-{n}"))]
        lines += progress.lines({"event": "begin", "subject": APP, "direction": direction})
        for item in recipe[state]:
            if method.outage_states and state != "prepared" and direction == "forward" and effect_of(item) == "blocks-starts:source":
                is_down, lines = True, lines + row(progress, item) + progress.lines({"event": "down", **outage})
                continue
            lines += row(progress, item, **RESULTS.get(item.name.partition(":")[0], {}))
            if isinstance(item, Confirm):
                question = question_page(f"{fill_in(item.question, MEASURED, method)} [y/N] ", 80)
                lines += [*progress.before_question(), *formats.render(question, "table", Terminal(80)).splitlines()]
            if is_down and effect_of(item).startswith("serves:"):
                is_down, lines = False, lines + progress.lines({"event": "up", "subject": APP, "for": 31.0})
        lines += progress.lines({"event": "state", "subject": APP, "state": state})
    return [part for line in (*lines, *progress.at_end()) for part in fold(line, 80, 6)]


@pytest.mark.parametrize("method", ["copy", "handover", "stateless"])
@pytest.mark.parametrize(("direction", "states"), [("forward", ["prepared"]), ("forward", CUTOVER), ("back", ["prepared"]), ("back", ["planned"])])
def test_command_takes_at_most_25_lines_without_ids(method, direction, states):
    lines = screen_of(method, direction, states)
    assert 2 < len(lines) <= 25 - AROUND, "\n".join(lines)
    assert [line for line in lines if len(line) > 80 or ":source" in line or ":target" in line or line.startswith("✖")] == []


def test_cutover_matches_its_golden_file():
    check_golden("short-cutover-80.txt", "\n".join(screen_of("copy", "forward", CUTOVER)) + "\n")


def test_copy_has_a_bar_and_its_figures():
    progress = ShortProgress(UTC, 80)
    progress.lines({"event": "row", "subject": APP, "item": COPYING})
    why = "copying: 10 of 40 files, 25.0 MiB of 100.0 MiB, 5.0 MiB/s, 15s left"
    assert progress.lines({"event": "wait", "subject": APP, "name": COPYING.name, "why": why, "for": 5.0, "progress": 0.25}) == []
    assert progress.live() == [f"◐ vaultwarden  Copy the volumes                 5s  {'█' * 5}{'░' * 15} 25%", f"    {why}"]


@pytest.mark.parametrize(("answer", "text"), [("block", "Undoing the steps before the question"), ("ok", "Rolling back automatically")])
def test_answer_no_is_not_shown_as_a_failure(answer, text):
    progress = ShortProgress(UTC, 80)
    row(progress, Confirm("Stop it?"), verdict=answer)
    [line] = progress.lines({"event": "begin", "subject": APP, "direction": "back", "automatic": True, "why": "any"})
    assert line.endswith(text)


def test_downtime_is_counted_below_what_runs():
    progress, [stop] = ShortProgress(UTC, 80), scale("source", make_inventory("vaultwarden"), up=False)
    progress.lines({"event": "row", "subject": APP, "item": stop, "since": NOW, "down": 14.0, "budget": 180.0})
    assert progress.live()[-1] == "▌ vaultwarden  down for 14s (limit 3m)"


@pytest.mark.parametrize("progress", [ShortProgress(UTC), Progress(UTC), Progress(UTC, wide=True)], ids=["short", "pipe", "wide"])
def test_warning_appears_once(progress):
    warning = guard("dns-has-one-owner", verdict="warn", why="both clusters use one owner id")
    lines = [line for event in (warning, warning, {**warning, "guard": False}) for line in progress.lines(event)]
    assert "\n".join(lines).count("one owner id") == 1


@pytest.mark.parametrize("progress", [ShortProgress(UTC), Progress(UTC)], ids=["short", "pipe"])
def test_ages_of_the_snapshots_and_the_backup_are_shown_before_the_first_step(progress):
    ages = {"vm-snapshot-exists": "3 of 3 VMs have a snapshot, the oldest is 2 h old", "backup-is-fresh": "VolSync's last backup is 3h old"}
    lines = [line for name, why in ages.items() for line in progress.lines(guard(name, why=why))]
    lines += row(progress, COPYING)
    assert ["\n".join(lines).count(age) for age in ages.values()] == [1, 1]


def test_warning_about_several_apps_names_the_others_before_a_question():
    progress = ShortProgress(UTC)
    lines = [line for app in "abc" for line in progress.lines(guard("dns-has-one-owner", f"app/{app}", "warn", "one owner id"))]
    assert [*lines, *progress.before_question()] == ["! a  one owner id", '! The warning "one owner id" also applies to b and c']


def test_activity_that_has_failed_or_was_interrupted_is_not_shown_as_done():
    progress = ShortProgress(UTC)
    assert row(progress, COPYING, verdict="block") == ["✖ vaultwarden  Copy the volumes                 1s  copy-first:source/data"]
    assert row(progress, COPYING) == []
    assert progress.at_end() == ["✖ vaultwarden  Copy the volumes                 1s  not finished"]
    assert progress.live() == []


@pytest.mark.parametrize(("outcome", "mark"), [("failed", "✖"), ("inconclusive", "!")])
def test_trial_that_has_not_passed_gets_no_tick(outcome, mark):
    progress = ShortProgress(UTC)
    judge = JudgeTrial("pm-try-vaultwarden", "Pod", "pm-asker", None, (), {}, (), (), 60.0)
    lines = [*row(progress, judge, verdict="warn", why=outcome), *progress.at_end()]
    assert lines == [f"{mark} vaultwarden  Start and watch the app          1s  {outcome}"]


def test_text_from_a_cluster_cannot_add_a_line_or_a_mark():
    progress, text = ShortProgress(UTC, 200), "x\x1b[2J\n✔ done"
    lines = [*row(progress, COPYING, why=text), *row(progress, Check("relays-are-ready"), verdict="warn", why=text)]
    progress.lines({"event": "wait", "subject": APP, "name": text, "why": text, "for": 5.0})
    shown = "".join([*lines, *progress.live()])
    assert (shown.count(r"x\x1b[2J\n\u2714 done"), shown.count("✔"), "\n" in shown) == (3, 1, False)


def test_short_question_stays_on_its_line():
    assert formats.render(question_page("Switch attic off. Is it off? [y/N] ", 80), "table", Terminal(80)) == "Switch attic off. Is it off? [y/N]\n"


def test_result_counts_the_subjects_that_have_reached_the_same_state():
    reached = [("task/a", "done"), ("node/n", "installed"), ("task/b", "done"), ("node/n", "joined")]
    lines = [*(StateLine(*pair) for pair in reached), "Next: migrate advance"]
    shown = formats.render(OutcomePage("advance", "", "", 0, lines, is_short=True), "table", Terminal(80))
    assert shown.splitlines() == ["2 tasks are done: a and b.", "n is now a Talos node (state: joined).", "Next: migrate advance"]


@pytest.mark.parametrize(
    ("seconds", "wait", "said"),
    [
        (7.0, 30.0, ["is up again after 7s"]),
        (31.0, 30.0, ["is up again after 31s", "That is over connection-wait (30s): requests may have failed"]),
        (7.0, 0.0, ["is up again after 7s"]),
    ],
)
def test_end_of_a_downtime_says_what_new_connections_felt(seconds, wait, said):
    lines = ShortProgress(UTC).lines({"event": "up", "subject": APP, "for": seconds, "wait": wait})
    assert [line.partition("  ")[2] for line in lines] == said
    assert max(map(len, lines)) <= 80


def test_pipe_does_not_claim_how_long_requests_have_waited():
    lines = Progress(UTC).lines({"event": "up", "subject": APP, "for": 7.0, "wait": 30.0})
    assert lines[-1] == "  ▏ Was down 7s. Up again."


@pytest.mark.parametrize(("verdict", "mark"), [("ok", "▏"), ("warn", "!")])
def test_count_of_connections_has_a_line(verdict, mark):
    event = {"event": "step", "subject": "app/wiki", "name": "count-connections:target/wiki/wiki", "verdict": verdict, "why": "3 waited", "took": 3.0}
    assert ShortProgress(UTC).lines(event) == [f"{mark} wiki  3 waited"]


def test_times_go_on_between_two_events():
    times = [0.0]
    progress, [stop] = ShortProgress(UTC, 80, lambda: times[-1]), scale("source", make_inventory("vaultwarden"), up=False)
    progress.lines({"event": "row", "subject": APP, "item": stop, "since": None, "down": 14, "budget": 180})
    times.append(20.0)
    assert [" ".join(line.split()) for line in progress.live()] == ["◐ vaultwarden Stop on K3s 20s", "▌ vaultwarden down for 34s (limit 3m)"]


def test_wait_quotes_its_error_only_when_it_is_no_longer_normal():
    late = {"event": "wait", "subject": APP, "name": COPYING.name, "why": "connection refused", "for": 5.0, "waits_for": "an answer"}
    normal = {**late, "normal": True}
    terminal = ShortProgress(UTC)
    terminal.lines({"event": "row", "subject": APP, "item": COPYING, "direction": "forward"})
    terminal.lines(normal)
    assert terminal.live()[-1] == "    waiting for an answer"
    terminal.lines(late)
    assert terminal.live()[-1] == "    connection refused"
    pipe = Progress(UTC)
    assert pipe.lines(normal)[-1].endswith("waiting for an answer")
    assert pipe.lines(normal) == []
    assert pipe.lines(late)[-1].endswith("waiting for an answer: connection refused")


def test_plain_output_has_a_line_for_each_new_reason_of_a_wait():
    pipe = Progress(UTC)
    reasons = {3: "0 of 2 Pods ready", 20: "1 of 2 Pods ready", 30: "FailedMount: no disk", 31: "BackOff", 50: "FailedMount: no disk", 60: "BackOff"}
    printed = [at for at, why in reasons.items() if pipe.lines({"event": "wait", "subject": APP, "name": "start", "why": why, "for": at})]
    assert printed == [3, 30, 60]
