"""The screens for plans, preflight checks, progress, history, errors and rehearsals."""

import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from portkey_migrate.commands.report import failures, rehearsal
from portkey_migrate.commands.report.drawing import formats
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.plan import PlanPreview
from portkey_migrate.commands.report.preflight import Preflight
from portkey_migrate.commands.report.progress.progress import Progress
from portkey_migrate.commands.report.rehearsal import Rehearsal
from portkey_migrate.commands.report.status.history import History
from portkey_migrate.core.cluster.names import fence_label
from portkey_migrate.core.errors import Holder, Locked, NotVerified, PlanInvalid, RolledBack
from portkey_migrate.core.hints import Fix, HowToAccept
from portkey_migrate.core.model import API_VERSION
from portkey_migrate.core.model.findings import Acceptance
from portkey_migrate.core.model.results import CheckResult, block
from portkey_migrate.core.text import duration
from portkey_migrate.journal.read import HistoryEntry, Move
from portkey_migrate.journal.rows import CheckRecord, Subject
from portkey_migrate.journal.stored_texts import read_fixes
from portkey_migrate.moves import kinds, methods
from portkey_migrate.moves.control.preview import preview
from tests.commands.report.golden_files import check_golden
from tests.support.error_screens import screen_of
from tests.support.speedtest import APP, INVENTORY, Clusters, clusters, make_object

__all__ = ["clusters"]


@pytest.mark.parametrize(("width", "output"), [(80, "table"), (120, "wide")])
def test_plan_screen_marks_the_switchover(clusters: Clusters, width: int, output: str) -> None:
    """From there on, new writes go to Talos. The engine computes the lines from the recipe of a prepared app."""
    method = methods.METHODS[APP.method]
    clusters.inventory = replace(INVENTORY, platforms={side: {"gitops": "argocd", "ingress": "ingress-nginx"} for side in ("source", "target")})
    clusters.source.objects["Application", "argocd", "speedtest"]["spec"]["syncPolicy"] = {"automated": {"selfHeal": True}}
    namespace = make_object("Namespace", "speedtest", "")
    namespace["metadata"]["labels"] = {fence_label(INVENTORY.own_name): "closed"}
    clusters.target.put(make_object("Deployment", "speedtest", spec={"replicas": 0}), namespace)
    subjects: Any = SimpleNamespace(
        find=lambda _: Subject("app", APP.name, "prepared", 0, ""),
        method=lambda _: method,
        lifecycle=lambda _: kinds.lifecycle_of(method, APP),
        entry=lambda _: APP,
        strategy=lambda _: APP.strategy,
        context=lambda _: clusters.context(),
        journal=SimpleNamespace(check_records=lambda _: [], transitions=lambda _: [], latest_trials=dict, world="real"),
        plan=SimpleNamespace(hash="0" * 64, connection_wait=30.0, entry=lambda _: APP),
    )
    page = PlanPreview(preview(subjects, "app/speedtest"))
    check_golden(f"plan-{width}.txt", formats.render(page, output, Terminal(width)))


def _record(check: str, verdict: Any, why: str, fix: str = "") -> CheckRecord:
    return CheckRecord("app/speedtest", check, CheckResult(verdict, {"limit": 2}, why, read_fixes(fix)), datetime(2026, 11, 24, 14, 2, tzinfo=UTC))


RECORDS = [
    _record("clusters-are-different", "ok", "kube-system 7c1e and 90aa"),
    _record(
        "dns-has-one-owner", "warn", "external-dns uses the same owner id on both clusters: portkey", "external-dns: --txt-owner-id=portkey-talos"
    ),
    _record("target-nodes-are-ready", "block", "metal3 is NotReady since 13:40", "talosctl -n metal3 dmesg"),
    _record("tls-secret-is-there", "unknown", "the target did not answer within 15 s"),
]


@pytest.mark.parametrize("width", [80, 120])
def test_preflight_lists_blocking_checks_first(width: int) -> None:
    """A check with an unknown result blocks, too. Fixes are not folded."""
    page = Preflight("app/speedtest", RECORDS)
    assert page.blocked_by == ["target-nodes-are-ready", "tls-secret-is-there"]
    check_golden(f"preflight-{width}.txt", formats.render(page, "table", Terminal(width)))


def test_preflight_does_not_call_a_further_look_a_fix():
    page = Preflight("node/attic", [_record("plan-can-finish", "block", "an app cannot move", "migrate preflight")])
    assert "Next: migrate preflight (shows why)" in " ".join(formats.render(page, "table", Terminal(80)).split())


def test_preflight_prints_one_remedy_with_the_lines_of_all_apps():
    def refusal(app):
        fix = [Fix("install a plugin"), HowToAccept("or accept this:"), HowToAccept(to_copy=f"- app/{app}:policies")]
        return replace(RECORDS[0], subject=f"app/{app}", result=block("no policies", fix))

    screen = formats.render(Preflight("every app", [refusal("notes"), refusal("wiki")]), "table", Terminal(80))
    assert [screen.count(text) for text in ("install a plugin", "or accept this", "- app/notes:policies", "- app/wiki:policies")] == [1, 1, 1, 1]


def test_preflight_shows_one_warning_for_one_cause():
    alike = [_record("claims-fit", "warn", f"Flux will not update PVC data{number}") for number in range(9)]
    other = _record("claims-fit", "warn", "the app is switched off")
    page = Preflight("every app", [*alike, replace(other, result=other.result.caused_by("switched-off"))])
    table, wide = (" ".join(formats.render(page, output, Terminal(80)).split()) for output in ("table", "wide"))
    assert (table.count("Flux will not"), wide.count("Flux will not"), len(page.warned_by)) == (1, 9, 10)
    assert all(text in table for text in ("and 4 more; -o wide lists each", "switched off", "2 warnings"))


def test_preflight_document_contains_verdicts_and_values() -> None:
    """Programs need not parse the messages."""
    document = json.loads(formats.render(Preflight("app/speedtest", RECORDS), "json", Terminal()))
    assert (document["kind"], document["checks"][2]["values"], document["checks"][2]["verdict"]) == ("Preflight", {"limit": 2}, "block")


def test_progress_shows_the_events_of_a_move() -> None:
    """Guards that pass take one line together. Short waits are not shown."""
    progress = Progress(UTC)
    since = datetime(2026, 11, 24, 14, 11, 2, tzinfo=UTC)
    events: list[dict[str, Any]] = [
        {"event": "check", "subject": "app/grocy", "name": "clusters-are-different", "verdict": "ok", "guard": True},
        {"event": "check", "subject": "app/grocy", "name": "gitops-stays-paused", "verdict": "ok", "guard": True},
        {"event": "begin", "subject": "app/grocy", "leaves": "prepared", "reaches": "quiesced", "direction": "forward", "switchover": False},
        {"event": "down", "subject": "app/grocy", "since": since},
        {"event": "step", "subject": "app/grocy", "name": "scale-to-0:source/grocy", "verdict": "ok", "why": "", "took": 3.04, "attempt": 1},
        {"event": "wait", "subject": "app/grocy", "name": "source-is-quiet", "why": "1 Pod is Terminating", "for": 0.4},
        {"event": "wait", "subject": "app/grocy", "name": "source-is-quiet", "why": "1 Pod is Terminating", "for": 2.5},
        {"event": "wait", "subject": "app/grocy", "name": "source-is-quiet", "why": "1 Pod is Terminating", "for": 3.0},
        {
            "event": "check",
            "subject": "app/grocy",
            "name": "source-is-quiet",
            "verdict": "ok",
            "why": "no Pod, no watcher",
            "took": 6.0,
            "attempt": 0,
        },
        {
            "event": "step",
            "subject": "app/grocy",
            "name": "activate-relay:source/grocy/grocy",
            "verdict": "block",
            "why": "GET / 502 x12, wanted 200",
            "took": 60.0,
            "attempt": 2,
        },
        {"event": "begin", "subject": "app/grocy", "leaves": "quiesced", "reaches": "prepared", "direction": "back", "switchover": False},
        {"event": "up", "subject": "app/grocy", "for": 123.0},
        {"event": "state", "subject": "app/grocy", "state": "prepared"},
        {"event": "something-new", "subject": "app/grocy"},
    ]
    check_golden("progress.txt", "".join(line + "\n" for event in events for line in progress.lines(event)))


def test_error_has_a_code_a_message_a_reason_a_state_and_next_commands() -> None:
    error = RolledBack(
        "grocy was rolled back to K3s and answers",
        why="ingress class nginx does not exist on Talos",
        safe="Only K3s has the volume open. Was down 2m 03s (limit 5m). Up again.",
        hint=("migrate history app grocy", "migrate advance app grocy"),
    )
    check_golden("error.txt", screen_of(error, Terminal(80)))
    assert failures.document(error)["next"] == ["migrate history app grocy", "migrate advance app grocy"]


def test_error_about_a_lock_describes_its_holder() -> None:
    error = Locked(
        "another operator is moving this cluster",
        hint="migrate status",
        holder=Holder("anna", "ws-12", 4411, datetime(2026, 11, 24, 13, 58, 20, 16816, tzinfo=UTC), "app/paperless, started -> routed"),
    )
    check_golden("locked.txt", screen_of(error, Terminal(80)))
    at = "2026-11-24T13:58:20.016816+00:00"
    assert failures.document(error)["holder"] == {
        "who": "anna",
        "host": "ws-12",
        "pid": 4411,
        "doing": "app/paperless, started -> routed",
        "since": at,
    }


def test_each_fault_of_a_plan_is_on_its_own_line() -> None:
    """Editors can jump from there to the position in the file."""
    error = PlanInvalid(
        "the plan has 2 faults",
        faults=[
            "phases/apps.yaml:7:13: apps.vaultwarden.outage: no duration (got 'yolo')",
            "phases/apps.yaml:9:5: unknown key soka, did you mean soak?",
        ],
        hint="migrate lint",
    )
    check_golden("faults.txt", screen_of(error, Terminal(80)))


def test_history_shows_failed_checks_and_steps_without_a_reply(snapshots: Any, now: datetime) -> None:
    crashed = snapshots["crashed"]().open[0]
    entries = [
        HistoryEntry(now - timedelta(minutes=9), "app/speedtest", None, (RECORDS[2],)),
        HistoryEntry(crashed.transition.begun, "app/speedtest", Move(crashed.transition, crashed.rows)),
    ]
    check_golden("history-100.txt", formats.render(History("app/speedtest", entries, "lab:7", UTC), "table", Terminal(100)))
    document = json.loads(formats.render(History("app/speedtest", entries, "lab:7", UTC), "json", Terminal()))
    assert [(entry["transition"] or {}).get("id") for entry in document["entries"]] == [None, 7]


REHEARSAL = {
    "apiVersion": API_VERSION,
    "kind": "Rehearsal",
    "subject": "app/speedtest",
    "seed": 7,
    "world": "portkey",
    "request": {},
    "verdict": "clean",
    "reasons": [],
    "blocked_by": [],
    "refusal": "",
    "apps": [
        {
            "name": "speedtest",
            "method": "stateless",
            "state": "committed",
            "serves": "target",
            "acknowledged": {"source": 412, "target": 1203},
            "lost_writes": 0,
            "double_writer_seconds": 0,
            "outage_seconds": 0,
            "outage_budget_seconds": 300,
            "engine_outage_seconds": 0,
            "waits": [],
        }
    ],
    "fingerprint": "ab",
    "differences": [],
    "faults": [{"kind": "delayed-duplicate", "nth": 12, "counts": "mutating", "hit": [{"at": "POST v1/namespaces@target 1.1#1", "n": 12}]}],
    "crashes": {"points": 0},
    "virtual_seconds": 172900.0,
    "wall_seconds": 2.1,
    "api_calls": 412,
}


@pytest.mark.parametrize(("verdict", "status"), [("clean", 0), ("blocked", 3), ("not-clean", 11)])
def test_exit_status_of_a_rehearsal_depends_on_its_verdict(verdict: str, status: int) -> None:
    assert status == Rehearsal({**REHEARSAL, "verdict": verdict}).exit


def test_rehearsal_screen_begins_with_the_verdict() -> None:
    """The JSON document is passed on unchanged."""
    check_golden("rehearsal-100.txt", formats.render(Rehearsal(REHEARSAL), "table", Terminal(100)))
    assert json.loads(formats.render(Rehearsal(REHEARSAL), "json", Terminal())) == REHEARSAL


@pytest.mark.parametrize(
    ("seconds", "text"),
    [(0.0, "0s"), (0.04, "0.0s"), (3.04, "3.0s"), (59.6, "1m"), (134, "2m 14s"), (123, "2m 03s"), (3600, "1h"), (5400, "1h 30m"), (172900, "2d")],
)
def test_durations_have_at_most_two_units(seconds: float, text: str) -> None:
    assert text == duration(seconds)


def test_rehearsal_screen_shows_the_command_that_repeats_it() -> None:
    text = formats.render(Rehearsal({**REHEARSAL, "request": {"rollback_at": "routed", "kill": None}}), "table", Terminal())
    assert "Again: migrate rehearse app speedtest --seed 7 --rollback-at routed -o json" in text


def test_rehearsal_of_the_own_home_says_what_it_simplifies() -> None:
    left_out = {"app/db": "it has 0 replicas", "task/a": "Talos is simulated as installed", "task/b": "Talos is simulated as installed"}
    text = formats.render(
        Rehearsal({**REHEARSAL, "simplified": ["notes is simulated without cache."], "not_simulated": left_out}), "table", Terminal()
    )
    assert "in a simulation of your cluster, seed 7" in text
    assert "  notes is simulated without cache." in text
    assert "Not simulated: app db (it has 0 replicas)" in text
    assert "Not simulated: task a, task b (Talos is simulated as installed)" in text


def test_error_after_a_rollback_shows_how_to_fix_its_cause() -> None:
    """For example the command that shows why a Pod is not ready."""
    cause = NotVerified("scale-up: 0 of 1 Pods ready", result=block("", Fix(to_copy="kubectl describe deployment/web")))
    assert failures.document(RolledBack("app/x was rolled back", failed=cause))["fix"] == ["kubectl describe deployment/web"]


def test_downtime_of_several_moves_is_not_compared_with_the_limit_of_one() -> None:
    assert "4m 21s (limit 3m each time)" in rehearsal._app({"outage_seconds": 261, "outage_budget_seconds": 180})
    assert "2m (limit 3m each time)" in rehearsal._app({"outage_seconds": 120, "outage_budget_seconds": 180})


def test_passed_checks_of_parallel_moves_are_named_once() -> None:
    progress = Progress(UTC, wide=True)
    checks = [(app, name) for name in ("images-are-equal", "app-answers") for app in ("app/alpha", "app/beta")]
    for app, name in checks:
        assert progress.lines({"event": "check", "subject": app, "name": name, "verdict": "ok", "guard": True}) == []
    lines = progress.lines({"event": "note", "text": "next"})
    assert lines[0] == "  ✔ 4 checks passed (app/alpha, app/beta): images-are-equal, app-answers"


@pytest.mark.parametrize(("subject", "named"), [("app/grocy", True), ("node/metal2", False), ("task/users-are-informed", False)])
def test_only_apps_have_recorded_rollback_steps(subject: str, *, named: bool) -> None:
    lines = Progress(UTC).lines({"event": "begin", "subject": subject, "leaves": "a", "reaches": "b", "direction": "forward"})
    assert any("state/undo/" in line for line in lines) == named


def test_app_that_may_wait_does_not_look_like_a_mistyped_line() -> None:
    page = Preflight("every app", [], acceptances=[Acceptance("node/attic", "waiting", "notes", is_prefix=True)])
    assert "`accept-waiting` applies when this node is drained" in formats.render(page, "table", Terminal())
