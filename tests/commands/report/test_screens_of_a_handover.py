"""The screens of an app with data, during its outage and after a failure."""

import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from portkey_migrate.commands.report import failures, preflight
from portkey_migrate.commands.report.drawing import formats
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.failures import Failure
from portkey_migrate.commands.report.preflight import Preflight
from portkey_migrate.commands.report.progress.progress import Progress
from portkey_migrate.commands.report.rehearsal import Rehearsal
from portkey_migrate.commands.report.status import app_facts, next_commands, serving, status_page
from portkey_migrate.commands.report.team import team_page
from portkey_migrate.core.errors import Blocked, FailedMove, LogExcerpt, NeedsOperator, NotVerified, RolledBack
from portkey_migrate.core.hints import Hint, LookAtPod
from portkey_migrate.core.model import Change, Ref
from portkey_migrate.core.model.results import CheckResult, block, ok
from portkey_migrate.core.model.shown_details import OldVolumes
from portkey_migrate.core.model.tasks import STOPPED_NODE
from portkey_migrate.journal import outages
from portkey_migrate.journal.expected_downtime import expected_downtimes
from portkey_migrate.journal.guard_file import GuardRecord
from portkey_migrate.journal.read import Past
from portkey_migrate.journal.rows import CheckRecord, Subject
from portkey_migrate.journal.stored_texts import read_fixes
from portkey_migrate.moves import registry
from portkey_migrate.moves.subjects import entry_checks
from tests.commands.report.golden_files import check_golden
from tests.commands.report.recorded_items import recorded_item
from tests.support.error_screens import screen_of


def failure_context(snapshot: Any, now: datetime) -> FailedMove:
    """The data of the snapshot's app that the engine adds to its errors."""
    subject = next(subject for subject in snapshot.subjects if subject.kind == "app")
    past = snapshot.past[subject.id]
    move = snapshot.open[0].transition if snapshot.open else past.moves[-1]
    rows = snapshot.open[0].rows if snapshot.open else past.rows
    return FailedMove(subject, past.moves, move, rows, now)


def test_rollback_before_the_downtime_does_not_report_that_of_an_earlier_move(snapshots: Any, now: datetime) -> None:
    context = failure_context(snapshots["handover-came-home"](), now)
    later = replace(context.transition, id=99, begun=now, ended=now, down_from=None, down_to=None)
    error = RolledBack("app/vaultwarden", move=context._replace(transition=later, transitions=(*context.transitions, later)))
    assert failures.document(error)["what"] == "vaultwarden could not move. It was rolled back."


@pytest.mark.parametrize("width", [80, 0])
def test_automatic_rollback_reports_first_where_the_app_runs(snapshots: Any, now: datetime, width: int) -> None:
    error = RolledBack(
        "app/vaultwarden went back to prepared: app-answers-on-target",
        why="app-answers-on-target: GET /alive 502 x12, wanted 200; service vaultwarden has no endpoints",
        hint=("migrate history app vaultwarden", "migrate advance app vaultwarden"),
        move=failure_context(snapshots["handover-came-home"](), now),
    )
    text = screen_of(error, Terminal(width), tz=UTC)
    message = "It was rolled back to K3s and answers (200 at 13:57:58). Only K3s has the volume open. It was down for 2m 31s (limit 3m)."
    assert message in " ".join(text.split())
    check_golden(f"rolled-back-automatically-{width or 'piped'}.txt", text)
    assert failures.document(error)["what"].startswith("vaultwarden could not move. It was rolled back to K3s and answers (200 at 13:57:58).")


@pytest.mark.parametrize("width", [80, 0])
def test_error_during_an_outage_names_the_silent_node_and_the_runbook(snapshots: Any, now: datetime, width: int) -> None:
    error = NeedsOperator(
        "app/vaultwarden has stopped in prepared -> quiesced: node-is-responsive",
        why="node-is-responsive: metal0 has not answered since the last Pod was gone",
        hint=(Hint("migrate advance app vaultwarden", "checks again"), "migrate rollback app vaultwarden"),
        move=failure_context(snapshots["handover-silent-node"](), now),
    )
    check_golden(f"parked-in-the-outage-{width or 'piped'}.txt", screen_of(error, Terminal(width), tz=UTC))


def test_error_during_an_outage_has_the_words_of_the_system_that_refused(snapshots, now):
    refused = NotVerified("node-ports:target/a/b: 422 Invalid: provided port is already allocated")
    error = NeedsOperator("app/vaultwarden has stopped", failed=refused, move=failure_context(snapshots["handover-silent-node"](), now))
    assert refused.what in screen_of(error, Terminal(0), tz=UTC)
    assert failures.document(error)["why"] == refused.what


def test_error_without_a_move_is_shown_unchanged() -> None:
    error = RolledBack("app/x is back at prepared: asked", why="asked", safe="What was done was undone.", hint="migrate status")
    assert "✖ PKM-0611 app/x is back at prepared: asked" in screen_of(error, Terminal())


def test_lines_of_a_fix_are_not_folded() -> None:
    """Operators copy them into files."""
    lines = "infrastructure/applicationset.yaml: ignoreApplicationDifferences: [{jsonPointers: [/spec/syncPolicy]}]\nk3s/x/values.yaml: retain: {}"
    result = CheckResult("block", fixes=read_fixes(lines))
    error = Blocked("retain-is-rendered: 12 of 19 render none", why=lines, hint="migrate preflight", check="retain-is-rendered", result=result)
    text = screen_of(error, Terminal(80))
    assert "why" not in text
    assert all(line in text for line in lines.split("\n"))
    assert failures.document(error)["fix"] == lines.split("\n")


@pytest.mark.parametrize(
    ("fix", "shown"),
    [
        (
            "check whether the data on the target is still needed, then delete the PVC on Talos",
            ["fix     check whether the data on the target is still needed, then delete", "the PVC on Talos"],
        ),
        (
            f"commit to its values: replicationSource: {{{'x' * 80} y}}",
            ["fix     commit to its values:", f"replicationSource: {{{'x' * 80} y}}"],
        ),
        (f"kubectl get pods -n {'x' * 80} -o wide", [f"fix     kubectl get pods -n {'x' * 80} -o wide"]),
    ],
)
def test_prose_of_a_fix_is_folded_and_commands_are_not(fix: str, shown: list[str]) -> None:
    """A terminal would break a long sentence in the middle of a word."""
    result = CheckResult("block", fixes=read_fixes(fix))
    lines = screen_of(Blocked("x", result=result), Terminal(80)).splitlines()
    start = next(n for n, line in enumerate(lines) if line.startswith("    fix"))
    assert [line.strip() for line in lines[start : start + len(shown)]] == shown
    page = Preflight("app/a", [CheckRecord("app/a", "c", result, datetime(2026, 11, 24, tzinfo=UTC))])
    lines = formats.render(page, "table", Terminal(80)).splitlines()
    assert all(len(line) <= 80 or "x" * 80 in line for line in lines)


def test_logs_are_only_part_of_an_error_on_a_terminal() -> None:
    """They can contain secrets that were not recognized, so they must not get into a file."""
    excerpts = [LogExcerpt("container web", ("no such \x1b[2Jtable",)), LogExcerpt("container db: not shown", command="kubectl logs x")]
    cause = NotVerified("scale-up: 0 of 1 Pods ready", log_excerpts=excerpts)
    shown = """\
    log     container web
            no such \\x1b[2Jtable
    log     container db: not shown
"""
    for error in (cause, RolledBack("app/x was rolled back", failed=cause)):
        screen = formats.render(Failure(error, with_logs=True), "table", Terminal(80))
        assert shown in screen
        assert ("kubectl logs x" in screen) == (error is cause)  # a rollback has deleted that Pod
        assert "such" not in screen_of(error, Terminal(80)) + json.dumps(failures.document(error))


def test_no_command_needs_a_pod_that_the_rollback_has_deleted() -> None:
    commands = ["kubectl -n a describe pod/web-1", "kubectl -n a logs pod/web-1 --all-containers --tail=20"]
    looks = LookAtPod(to_copy=commands[0], without_pod="kubectl -n a events --for pod/web-1"), LookAtPod(to_copy=commands[1])
    cause = NotVerified("scale-up", result=block("0 of 1 Pods ready", looks))
    assert failures.document(cause)["fix"] == commands
    assert failures.document(RolledBack("app/x was rolled back", failed=cause))["fix"] == ["kubectl -n a events --for pod/web-1"]


def test_progress_shows_the_downtime_and_the_reasons_of_waits() -> None:
    """After a crash, it also describes the interrupted step."""
    progress = Progress(UTC)
    at = datetime(2026, 11, 24, 23, 41, 7, tzinfo=UTC)
    resumed = {"event": "resumed", "subject": "app/vaultwarden", "who": "fahd", "leaves": "transferred", "reaches": "started", "step": 3, "of": 8}
    outage = {"subject": "app/vaultwarden", "budget": 180.0, "since": at}
    ok = {"event": "step", "verdict": "ok", "why": "", **outage}
    lease = {"waits_for": "the node's next Lease", "why": "metal0 has not answered"}
    events: list[dict[str, Any]] = [
        {"event": "down", "name": "fence-on:source/vaultwarden", "down": 0.0, **outage},
        {"event": "step", "name": "fence-on:source/vaultwarden", "verdict": "ok", "why": "", "took": 0.06, "attempt": 1, "down": 0.06, **outage},
        {"event": "wait", "name": "node-is-responsive", "for": 4.0, "down": 9.2, **lease, **outage},
        {**resumed, "name": "scale-up:target/vaultwarden", "sent": at, "reply": "", "attempt": 1},
        {
            "event": "step",
            "name": "scale-up:target/vaultwarden",
            "verdict": "ok",
            "why": "1 of 1 Pods ready",
            "took": 3.2,
            "attempt": 1,
            "down": 61.0,
            **outage,
        },
        {**resumed, "name": "single-writer", "sent": None, "reply": "", "attempt": 0},
        {**resumed, "name": "route:source/vaultwarden", "sent": at, "reply": "no-reply", "attempt": 1},
        {**ok, "name": "route:source/vaultwarden", "took": 0.1, "attempt": 2, "down": 67.0},
        {"event": "up", "subject": "app/vaultwarden", "for": 68.0},
        {"event": "check", "subject": "app/vaultwarden", "name": "app-answers-publicly", "verdict": "ok", "why": "200", "took": 0.4, "attempt": 0},
    ]
    check_golden("progress-in-an-outage.txt", "".join(line + "\n" for event in events for line in progress.lines(event)))


def _record(subject: str, check: str, why: str = "", fix: str = "") -> CheckRecord:
    verdict: Any = "block" if why else "ok"
    data = entry_checks.recorded_data(registry.check_by_id(check))
    return CheckRecord(subject, check, CheckResult(verdict, {}, why, read_fixes(fix)), datetime(2026, 11, 24, 14, 2, tzinfo=UTC), data=data)


PAUSE_SYNC = "commit to the ApplicationSet: ignoreApplicationDifferences"
KEEPS_ONE = "restic keeps only 1 snapshot, at least 3 are required; the ReplicationSource has no retain"
AS_FOUND = [
    *(_record(f"app/{name}", "clusters-are-different") for name in ("vaultwarden", "grocy", "mealie")),
    *(
        _record(f"app/{name}", "target-gitops-is-paused", f"automated sync of Application {name} is on", PAUSE_SYNC)
        for name in ("vaultwarden", "grocy", "mealie")
    ),
    *(_record(f"app/{name}", "backup-keeps-three", KEEPS_ONE, f"k3s/apps/{name}/values.yaml: retain") for name in ("vaultwarden", "grocy")),
    _record("app/vaultwarden", "vm-snapshot-exists", "106 has no snapshot", "migrate advance task vm-snapshots"),
]


@pytest.mark.parametrize("width", [80, 120])
def test_preflight_of_all_apps_begins_with_problems_of_the_data(width: int) -> None:
    """Failed checks are grouped by their fixes."""
    page = Preflight("every app", AS_FOUND)
    assert preflight.summary_of_causes(AS_FOUND) == ["6 checks failed for 3 reasons. Fixes: 1 with a migrate command, 2 in a file."]
    check_golden(f"preflight-every-app-{width}.txt", formats.render(page, "table", Terminal(width)))


REHEARSAL: dict[str, Any] = {
    "apiVersion": "portkey.dev/v1",
    "kind": "Rehearsal",
    "subject": "app/vaultwarden",
    "seed": 7,
    "world": "portkey",
    "request": {"rollback_at": "committed"},
    "verdict": "clean",
    "apps": [
        {
            "name": "vaultwarden",
            "method": "handover",
            "state": "prepared",
            "serves": "source",
            "acknowledged": {"source": 1412, "target": 903},
            "lost_writes": 0,
            "double_writer_seconds": 0,
            "outage_seconds": 68.4,
            "outage_budget_seconds": 180,
            "engine_outage_seconds": 0.113,
            "waits": [
                {"what": "the node's next Lease", "seconds": 6.2},
                {"what": "Pods to be ready", "seconds": 21.0},
                {"what": "the node's next Lease", "seconds": 5.1},
            ],
        }
    ],
    "virtual_seconds": 612345.0,
    "wall_seconds": 4.2,
    "api_calls": 1893,
}


def test_rehearsal_shows_what_the_app_waited_for() -> None:
    """Waits with the same reason are added up. The outage that `migrate` itself caused is shown separately."""
    text = formats.render(Rehearsal(REHEARSAL), "table", Terminal(120))
    assert "vaultwarden waited 21s for Pods to be ready and 11s for the node's next Lease" in text
    check_golden("rehearsal-handover-120.txt", text)


def test_facts_contain_their_evidence(snapshots: Any, now: datetime) -> None:
    report = status_page.build(snapshots["handover-in-the-soak"](), state_folder="state/", now=now, tz=UTC)
    facts = {fact["about"]: fact["said"] for fact in json.loads(formats.render(report, "json", Terminal()))["apps"][0]["known"]}
    assert facts["data"].startswith("only metal2 has the RBD image open, /alive answers 200, contents not checked; last check 13:51:17")
    assert facts["users"].startswith("served by Talos, also through the K3s ingress (192.168.0.231)")
    assert (facts["kept"].split(";")[0], "restic snapshot 9b11c0de" in facts["backup"]) == (
        "RBD snapshot ceph-block/csi-vol-2f1c7d90@pm-8f2c-8-t0",
        True,
    )
    assert "until you upgrade the app or decommission K3s" in facts["rollback"]


def test_writer_is_shown_as_far_as_it_was_checked(snapshots: Any, now: datetime) -> None:
    """A Pod that is stopping still writes. A node that does not answer might."""
    stopping, silent = (
        status_page.build(snapshots[name](), state_folder="state/", now=now, tz=UTC).headline for name in ("down", "handover-silent-node")
    )
    assert "K3s is stopping the app" in stopping
    past = snapshots["handover-in-the-soak"]().past["app/vaultwarden"]
    between_moves = Past([move for move in past.moves if move.reaches in ("quiesced", "transferred", "started")], past.rows, past.check_records)
    assert serving.describe_writer(None, past=between_moves).startswith("only Talos has the RBD image open")
    assert "the Pods on K3s have stopped, metal0 has not responded since" in silent


def test_outage_ends_when_the_app_answers_publicly(snapshots: Any, now: datetime) -> None:
    """It can begin in one transition and end in another."""
    rolled_back, moved = (snapshots[name]().past["app/vaultwarden"].moves for name in ("handover-came-home", "handover-in-the-soak"))
    assert [expected_downtimes(moves, (), ()).move.seconds for moves in (moved, rolled_back)] == [68.0, None]
    assert outages.outages(moved)[0].seconds(now + timedelta(days=1)) == 68.0


def test_blocked_ceph_client_is_shown_until_a_rollback_unblocks_it(snapshots: Any, now: datetime) -> None:
    snapshot = snapshots["handover-in-the-soak"]()
    past = snapshot.past["app/vaultwarden"]
    change = Change(Ref("ceph", "Blocklist", "", "192.168.0.106:0/31415"), None, {"address": "192.168.0.106:0/31415"})
    node_is_responsive = next(row for row in past.rows if row.name == "node-is-responsive")
    name = "blocklist:ceph/csi-vol-2f1c7d90"
    blocked = replace(node_is_responsive, n=13, name=name, item=recorded_item(name), change=change, attempt=1, sent_at=node_is_responsive.done_at)
    subject = next(subject for subject in snapshot.subjects if subject.kind == "app")
    unblocked = replace(blocked, transition=99, name=f"undo-{name}", item=recorded_item(f"undo-{name}"))
    for rows, fact in (([blocked], "192.168.0.106:0/31415, the old writer on K3s, cannot use Ceph since "), ([blocked, unblocked], "")):
        with_rows = replace(snapshot, past={subject.id: Past(past.moves, [*past.rows, *rows], past.check_records)})
        known = dict(app_facts.collect(with_rows, subject, None, "Talos", now, UTC, serving.RollbackOutlook()))
        assert known.get("blocked", "").startswith(fact)
        assert bool(known.get("blocked")) == bool(fact)


def _facts(snapshot: Any, now: datetime, guard: GuardRecord | None = None) -> tuple[dict[str, str], Any]:
    """What `status` says about the app, and since when it cannot be rolled back without loss."""
    report = status_page.build(snapshot, state_folder="state/", now=now, tz=UTC, guard=guard)
    app = report.document()["apps"][0]
    return {"back": app["back"], **{fact["about"]: fact["said"] for fact in app["known"]}}, app["losslessRollbackEnded"]


def test_measurement_before_a_rollback_is_not_shown_for_the_next_move(snapshots: Any, now: datetime) -> None:
    snapshot = snapshots["handover-in-the-soak"]()
    past = snapshot.past["app/vaultwarden"]
    assert _facts(snapshot, now)[0]["written"] == "since the switchover: at most about 812 KiB; measured 14:00:02 (2m 05s ago)"
    rollback = replace(past.moves[-1], id=12, direction="back")
    again = replace(snapshot, past={"app/vaultwarden": replace(past, moves=[*past.moves, rollback, replace(past.moves[-1], id=13)])})
    assert (
        _facts(again, now)[0]["written"]
        == "since the switchover: not measured yet (`migrate preflight app vaultwarden` measures Ceph volumes and databases)"
    )


def test_new_image_ends_the_rollback_without_loss(snapshots: Any, now: datetime) -> None:
    """A rollback is still possible. The record of a journal from elsewhere is not used."""
    why = "vaultwarden has a new image on Talos"
    guard = GuardRecord(frozenset(), {"app/vaultwarden": ("2026-11-24T14:01:00+00:00", why)})
    snapshot = snapshots["handover-in-the-soak"]()
    facts, ended = _facts(snapshot, now, guard)
    assert facts["rollback"].endswith(f"A rollback can lose data since 14:01:00: {why}")
    assert (facts["back"], ended) == ("with migrate rollback", {"at": "2026-11-24T14:01:00.000Z", "why": why})
    assert _facts(replace(snapshot, untrusted="it was changed"), now, guard)[1] is None


def test_rollback_ends_with_the_last_machine_of_k3s(snapshots: Any, now: datetime) -> None:
    """Until then, every machine of K3s can run the app, also if the one on which it ran was converted."""
    snapshot = snapshots["handover-in-the-soak"]()

    def facts_with(**states: str) -> Any:
        earlier = now - timedelta(hours=1)
        times = {"metal0": earlier, "metal1": now}
        nodes = [Subject("node", name, state, 1, "convert", since=times[name]) for name, state in states.items()]
        return _facts(replace(snapshot, subjects=[*snapshot.subjects, *nodes]), now)

    facts, ended = facts_with(metal0="installed", metal1="k3s")
    assert ("possible until you upgrade the app or decommission K3s" in facts["rollback"], ended) == (True, None)
    facts, ended = facts_with(metal0="installed", metal1="installed")
    why = "K3s was decommissioned with metal1"
    assert facts["rollback"] == f"No rollback is possible since 14:02:07: {why}; first `migrate rollback node metal1`"
    assert (facts["back"], ended) == ("after metal1 is rolled back", {"at": "2026-11-24T14:02:07.000Z", "why": why})


def test_app_without_data_needs_the_last_machine_of_k3s_too(snapshots, now):
    """A snapshot has no `past` for such an app."""
    snapshot = snapshots["handover-in-the-soak"]()
    node = Subject("node", "metal0", "installed", 1, "convert", since=now)
    facts, ended = _facts(replace(snapshot, subjects=[*snapshot.subjects, node], past={}), now)
    assert (facts["back"], ended["why"]) == ("after metal0 is rolled back", "K3s was decommissioned with metal0")


def test_rollback_of_a_machine_is_not_advised_after_its_k3s_disk_was_erased(snapshots, now):
    snapshot = snapshots["handover-in-the-soak"]()
    node = Subject("node", "metal0", "installed", 1, "convert", since=now)
    snapshot = replace(snapshot, subjects=[*snapshot.subjects, node], erased={node.id})
    facts, _ = _facts(snapshot, now)
    assert facts["rollback"] == "No rollback is possible since 14:02:07: K3s was decommissioned with metal0, and its disks are destroyed"
    page = team_page.build(snapshot, None, now=now, state_folder="state/", tz=UTC)
    assert page.rollback == ("No app can be rolled back, because the K3s disks are destroyed.",)


def test_app_can_return_after_one_of_two_machines_was_erased(snapshots, now):
    snapshot = snapshots["handover-in-the-soak"]()
    nodes = [Subject("node", name, state, 1, "convert", since=now) for name, state in (("metal0", "drained"), ("metal1", "joined"))]
    facts, _ = _facts(replace(snapshot, subjects=[*snapshot.subjects, *nodes], erased={"node/metal1"}), now)
    assert facts["back"] == "with migrate rollback"


@pytest.mark.parametrize(("method", "back"), [("convert", "after metal1 is rolled back"), (STOPPED_NODE, "not possible")])
def test_last_server_that_has_kept_its_disk_can_start_k3s_without_an_erased_agent(snapshots, now, method, back):
    snapshot = snapshots["handover-in-the-soak"]()
    nodes = [Subject("node", f"metal{number}", "joined", 1, method, since=now + timedelta(seconds=number)) for number in range(2)]
    facts, _ = _facts(replace(snapshot, subjects=[*snapshot.subjects, *nodes], erased={"node/metal0"}), now)
    assert facts["back"] == back


def test_all_screens_name_the_machine_that_has_left_with_an_old_volume(snapshots, now):
    snapshot = snapshots["handover-in-the-soak"]()
    nodes = [Subject("node", name, state, 1, "convert", since=now) for name, state in (("metal0", "k3s"), ("metal1", "joined"))]
    record = CheckRecord("app/vaultwarden", "rollback-is-possible", ok(details=OldVolumes(["metal1"])), now)
    past = replace(snapshot.past[record.subject], check_records=[record])
    snapshot = replace(snapshot, subjects=[*snapshot.subjects, *nodes], past={record.subject: past})
    facts, _ = _facts(snapshot, now)
    why = "No rollback is possible since 14:02:07: metal1 has left K3s with an old volume of vaultwarden"
    assert facts["back"] == "after metal1 is rolled back"
    assert facts["rollback"] == f"{why}; first `migrate rollback node metal1`"
    assert f"{why}." in team_page.build(snapshot, None, now=now, state_folder="state/", tz=UTC).rollback


def test_committed_app_does_not_advise_to_finish_while_a_phase_is_open(snapshots, now):
    app = status_page.build(snapshots["handover-in-the-soak"](), state_folder="state/", now=now, tz=UTC).apps[0]._replace(symbol="✔")
    statuses = [app, app._replace(subject="phase/4-apps", symbol="○")]
    assert next_commands.commands(statuses, {}, app.subject, locked=False)[0][0] == "migrate advance"


def _with_rows_changed(snapshot, change):
    pasts = {subject: replace(past, rows=[change(row) for row in past.rows]) for subject, past in snapshot.past.items()}
    return replace(snapshot, past=pasts)


def test_app_without_a_route_is_not_said_to_pass_an_ingress(snapshots, now):
    def without_route(row):
        return replace(row, name="app-runs-on-target") if row.item.get("effect") == "serves:target" else row

    facts, _ = _facts(_with_rows_changed(snapshots["handover-in-the-soak"](), without_route), now)
    assert facts["users"].startswith("served by Talos, without an ingress; last check")


def test_comparison_of_a_copy_counts_as_a_data_check(snapshots, now):
    def as_copy(row):
        return replace(row, item={**row.item, "effect": "copies:target"}, done_at=now) if row.item.get("effect") == "one-writer:target" else row

    snapshot = _with_rows_changed(snapshots["handover-in-the-soak"](), as_copy)
    assert "Last data check: 14:02:07." in str(status_page.build(snapshot, state_folder="state/", now=now, tz=UTC))


@pytest.mark.parametrize("change", ["", "CronJob/vaultwarden/backup on Talos mounts its claim"])
def test_list_of_apps_points_to_changes_that_a_rollback_will_meet(snapshots, now, change):
    guard = GuardRecord(frozenset(), {}, changes={"app/vaultwarden": (now.isoformat(), change)})
    report = status_page.build(snapshots["handover-in-the-soak"](), state_folder="state/", now=now, tz=UTC, guard=guard)
    assert ("changed since its move" in report.apps[0].note) == bool(change)


def test_downtime_of_an_app_with_relays_has_its_limit_and_its_count(snapshots, now):
    snapshot = _with_rows_changed(snapshots["handover-in-the-soak"](), lambda row: replace(row, name=f"lead-back:{row.name}"))
    report = status_page.build(snapshot, state_folder="state/", now=now, tz=UTC, only="app/vaultwarden")
    assert dict(report.apps[0].facts)["downtime"] == "1m 08s (limit 3m); connections not counted"
