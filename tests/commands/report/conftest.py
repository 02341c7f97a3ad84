"""Snapshots of journals in different situations, as the journal's reader returns them."""

from collections.abc import Callable
from dataclasses import asdict, replace
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from portkey_migrate.core.errors import Holder
from portkey_migrate.core.model import Change, Ref
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.journal.read import Move, Past, Snapshot
from portkey_migrate.journal.rows import CheckRecord, Pin, Row, Subject, Transition
from portkey_migrate.journal.stored_texts import read_fixes
from portkey_migrate.moves import methods, registry
from portkey_migrate.moves.kinds import lifecycle
from tests.commands.report.recorded_items import recorded_item

NOW = datetime(2026, 11, 24, 14, 2, 7, tzinfo=UTC)
PHASES = ("0-ready", "1-bootstrap-talos", "2-platform-and-first-apps", "3-metal1", "4-critical-apps-and-metal0", "5-cleanup")


#: The special states of each kind, as the journal's summary of the plan has them.
KINDS = {kind: {"first": [life.first], "prepared": [life.prepared], "done": life.done, "one_way": life.one_way} for kind, life in (
    (kind, lifecycle(kind, "")) for kind in ("app", "node", "phase", "task")
)}  # fmt: skip
ON_TALOS = ("routed", "protected", "committed")
GUARANTEES = {name: asdict(method.guarantee) for name, method in methods.METHODS.items()}


def _ago(seconds: float) -> datetime:
    return NOW - timedelta(seconds=seconds)


def _app(name: str, state: str, **more: Any) -> Subject:
    more.setdefault("outage", 0.0)
    more.setdefault("serves", "target" if state in ON_TALOS else "")
    return Subject("app", name, state, 3, more.pop("method", "stateless"), "2-platform-and-first-apps", more.pop("position", 9), _ago(600), **more)


def _phases(**states: str) -> list[Subject]:
    return [Subject("phase", name, states.get(f"p{name[0]}", "pending"), 0, "", "", n) for n, name in enumerate(PHASES)]


def _move(id_: int, subject: str, leaves: str, reaches: str, **more: Any) -> Transition:
    direction = more.pop("direction", "forward")
    begun, method = more.pop("begun", _ago(120)), more.pop("method", "stateless")
    return Transition(
        id_, subject, leaves, reaches, direction, method, f"pm-8f2c-{id_}", "0" * 64, "0.1.0", {}, begun, guarantee=GUARANTEES[method], **more
    )


def _row(transition: int, n: int, name: str, *, done: float | None = None, sent: float | None = None, reply: str = "ok", why: str = "") -> Row:
    ref = Ref("source", "Ingress", "speedtest", "speedtest")
    change = Change(ref, {"spec.rules": "before"}, {"spec.rules": "after"}) if sent is not None else None
    return Row(
        transition,
        n,
        name,
        recorded_item(name),
        change,
        (change.inverse,) if change else (),
        None,
        None,
        1 if sent is not None else 0,
        _ago(sent) if sent is not None else None,
        "41",
        reply if sent is not None else "",
        None,
        CheckResult("ok", {}, why) if done is not None else None,
        _ago(done) if done is not None else None,
    )


def _snapshot(subjects: list[Subject], *, totals: dict[str, dict[str, int]] | None = None, **more: Any) -> Snapshot:
    states: dict[str, dict[str, int]] = {}
    for subject in subjects:
        states.setdefault(subject.kind, {})[subject.state] = states.setdefault(subject.kind, {}).get(subject.state, 0) + 1
    states.update(totals or {})
    serving: dict[str, dict[str, int]] = {}
    for state, number in states.get("app", {}).items():
        matching = [subject for subject in subjects if subject.kind == "app" and subject.state == state]
        serves = matching[0].serves if matching else "target" if state in ON_TALOS else ""
        serving.setdefault(serves, {})[state] = number
    return Snapshot(
        world=more.pop("world", "real"),
        lineage="8f2c" + "0" * 28,
        plan={"name": "portkey", "kinds": KINDS},
        operator=more.pop("operator", Holder("anna", "ws-12", 4411, _ago(249))),
        held=more.pop("held", False),
        subjects=tuple(subjects),
        totals=states,
        serving=serving,
        open=tuple(more.pop("open", ())),
        last=more.pop("last", {}),
        pins={"source": Pin("source", "7c1e", "ab", _ago(4000), "anna"), "target": Pin("target", "90aa", "cd", _ago(4000), "anna")},
        refused=more.pop("refused", {}),
        past=more.pop("past", {}),
    )


def _routing(*, sent: float | None) -> Move:
    """An app during its switchover."""
    rows = (
        _row(7, 1, "pause-sync:source/speedtest", done=64, sent=65),
        _row(7, 2, "gitops-stays-paused", done=60),
        _row(7, 3, "confirm", done=49),
        _row(7, 4, "activate-relay:source/speedtest/speedtest", sent=sent, reply=""),
        _row(7, 5, "app-answers-publicly"),
    )
    return Move(_move(7, "app/speedtest", "started", "routed", begun=_ago(66), who="anna"), rows)


def _in_the_middle() -> Snapshot:
    apps = [_app("speedtest", "started"), _app("pairdrop", "prepared", gate="prepared: days are fine", position=10)]
    return _snapshot(
        [*_phases(p0="closed", p1="closed", p2="open"), *apps],
        totals={"app": {"started": 1, "prepared": 1, "planned": 22}},
        open=[_routing(sent=None)],
        held=True,
    )


def _crashed() -> Snapshot:
    app = _app("speedtest", "started", serves="target")
    return _snapshot([*_phases(p2="open"), app], totals={"app": {"started": 1, "planned": 23}}, open=[_routing(sent=41)])


def _rolled_back() -> Snapshot:
    rollback = _move(
        8,
        "app/speedtest",
        "protected",
        "prepared",
        direction="back",
        of=5,
        begun=_ago(90),
        ended=_ago(71),
        outcome="done",
        why="asked for",
        who="anna",
    )
    return _snapshot(
        [*_phases(p2="open"), _app("speedtest", "prepared", gate="prepared: days are fine")],
        totals={"app": {"prepared": 1, "planned": 23}},
        last={"app/speedtest": Move(rollback)},
    )


def _rolled_back_automatically() -> Snapshot:
    rollback = _move(
        8,
        "app/speedtest",
        "prepared",
        "prepared",
        direction="back",
        of=7,
        by_itself=True,
        begun=_ago(90),
        ended=_ago(71),
        outcome="rolled-back",
        why="app-answers-on-target: GET / 502 x12, wanted 200",
    )
    return _snapshot(
        [*_phases(p2="open"), _app("speedtest", "prepared")], totals={"app": {"prepared": 1, "planned": 23}}, last={"app/speedtest": Move(rollback)}
    )


def _soaking() -> Snapshot:
    done = _move(9, "app/speedtest", "routed", "protected", begun=_ago(4000), ended=_ago(3900), outcome="done")
    app = _app("speedtest", "protected", gate="soak", soak_until=NOW + timedelta(hours=47))
    return _snapshot([*_phases(p2="open"), app], totals={"app": {"protected": 1, "planned": 23}}, last={"app/speedtest": Move(done)}, world="lab:7")


def _down() -> Snapshot:
    rows = (
        _row(7, 1, "fence-on:source/vaultwarden", done=38, sent=38),
        _row(7, 2, "scale-to-0:source/vaultwarden", sent=37),
        _row(7, 3, "source-is-quiet"),
    )
    move = Move(_move(7, "app/vaultwarden", "prepared", "quiesced", method="handover", begun=_ago(66), down_from=_ago(38), who="anna"), rows)
    app = _app("vaultwarden", "prepared", method="handover", outage=180.0)
    return _snapshot([*_phases(p2="open"), app], totals={"app": {"prepared": 1, "planned": 23}}, open=[move], held=True)


def _parked() -> Snapshot:
    rows = (_row(7, 1, "activate-relay:source/speedtest/speedtest", done=50, sent=51), _row(7, 2, "app-answers-publicly"))
    move = Move(
        _move(7, "app/speedtest", "started", "routed", begun=_ago(66), outcome="parked", error="app-answers-publicly: GET / 502 for 60s", who="anna"),
        rows,
    )
    return _snapshot([*_phases(p2="open"), _app("speedtest", "started", serves="target")], totals={"app": {"started": 1, "planned": 23}}, open=[move])


def _refused() -> Snapshot:
    record = CheckRecord("app/speedtest", "target-nodes-are-ready", CheckResult("block", {}, "metal3 is NotReady since 13:40"), _ago(30))
    return _snapshot([*_phases(p2="open"), _app("speedtest", "planned")], refused={"app/speedtest": (record,)})


def _passed_check(transition: int, n: int, name: str, at: float, why: str = "", **values: Any) -> Row:
    """A step or a check that has succeeded, with its result."""
    return replace(_row(transition, n, name, done=at), result=CheckResult("ok", values, why))


def _restore_point(transition: int, n: int, tag: str, at: float) -> Row:
    image = "csi-vol-2f1c7d90"
    ref = Ref("ceph", "Snapshot", "ceph-block", f"{image}@pm-8f2c-{transition}-{tag}")
    row = _row(transition, n, f"restore-point-{tag}:ceph/{image}", done=at, sent=at + 0.5)
    return replace(row, change=Change(ref, None, {"name": tag}))


def _vaultwarden(state: str, **more: Any) -> Subject:
    return _app("vaultwarden", state, method="handover", outage=180.0, **more)


def _handover_move(id_: int, leaves: str, reaches: str, begun: float, ended: float | None, **more: Any) -> Transition:
    more = {"who": "anna", "outcome": "done" if ended is not None else None, **more}
    end = _ago(ended) if ended is not None else None
    return _move(id_, "app/vaultwarden", leaves, reaches, method="handover", begun=_ago(begun), ended=end, **more)


def _before_the_outage(at: float) -> list[Row]:
    """The checks of the backup and of the writer in transition 7, before an outage that began `at` seconds ago."""
    return [
        _passed_check(7, 5, "backup-is-real", at + 4, "restic snapshot 4f3c2a11", snapshot="4f3c2a11"),
        _passed_check(7, 6, "writer-is-known", at + 3, "only metal0 has the RBD image open", nodes=["metal0"]),
    ]


def _entry_checks(at: float) -> list[CheckRecord]:
    results = (
        ("vm-snapshot-exists", "4 of 4 VMs have a snapshot", {"oldest": _ago(17_000).isoformat()}),
        ("backup-is-fresh", "3h 00m old, limit 12h 00m", {"ended": _ago(10_800).isoformat()}),
    )
    return [
        CheckRecord("app/vaultwarden", check, CheckResult("ok", values, why), _ago(at), 7, data={"effect": registry.check_by_id(check).confirms})
        for check, why, values in results
    ]


def _quiesced(at: float) -> tuple[list[Transition], list[Row]]:
    """An outage that began `at` seconds ago. The app has stopped and the snapshot exists."""
    moves = [
        _handover_move(7, "prepared", "quiesced", at + 70, at - 12, down_from=_ago(at)),
        _handover_move(8, "quiesced", "transferred", at - 12, at - 13),
    ]
    rows = [
        *_before_the_outage(at),
        _passed_check(7, 11, "source-is-quiet", at - 9, "no Pod is wanted or left"),
        _passed_check(7, 12, "node-is-responsive", at - 12, "metal0 answered after the last Pod was gone"),
        _restore_point(8, 1, "t0", at - 13),
    ]
    return moves, rows


def _starting() -> Snapshot:
    """During the outage: Talos maps the image."""
    moves, rows = _quiesced(38)
    open_ = _handover_move(9, "transferred", "started", 24, None)
    rows_now = (
        _passed_check(9, 1, "volume-has-no-writer", 22),
        _row(9, 4, "fence-off:target/vaultwarden", done=20, sent=21),
        _row(9, 5, "scale-up:target/vaultwarden", sent=19),
        _row(9, 6, "single-writer"),
    )
    return _snapshot(
        [*_phases(p4="open"), _vaultwarden("transferred")],
        totals={"app": {"transferred": 1, "committed": 3, "planned": 20}},
        open=[Move(open_, rows_now)],
        last={"app/vaultwarden": Move(moves[-1])},
        past={"app/vaultwarden": Past([*moves, open_], rows, _entry_checks(110))},
        held=True,
    )


def _silent_node() -> Snapshot:
    """Parked during the outage, because the node of the old writer does not answer. There is no automatic rollback."""
    why = "node-is-responsive: metal0 has not answered since the last Pod was gone"
    open_ = _handover_move(7, "prepared", "quiesced", 260, None, down_from=_ago(190), outcome="parked", error=why)
    rows = [*_before_the_outage(190), _passed_check(7, 11, "source-is-quiet", 150)]
    move = Move(open_, (*rows, _row(7, 12, "node-is-responsive")))
    return _snapshot(
        [*_phases(p4="open"), _vaultwarden("prepared")],
        totals={"app": {"prepared": 1, "planned": 23}},
        open=[move],
        past={"app/vaultwarden": Past([open_], rows, _entry_checks(300))},
    )


def _handover_rolled_back() -> Snapshot:
    """The target did not become ready. The automatic rollback ended within the budget."""
    moves, rows = _quiesced(400)
    reason = "app-answers-on-target: GET /alive 502 x12, wanted 200"
    failed_move = _handover_move(9, "transferred", "started", 385, 290, outcome="rolled-back")
    rollback = _handover_move(10, "transferred", "prepared", 290, 248, direction="back", of=7, by_itself=True, why=reason, down_to=_ago(249))
    rows += [
        _passed_check(10, 7, "source-has-single-writer", 252, "only metal0 has the RBD image open", nodes=["metal0"]),
        _passed_check(10, 8, "source-answers", 251, value=200, path="/alive"),
        _passed_check(10, 10, "source-answers-publicly", 249, value=200, path="/alive", address="192.168.0.231"),
    ]
    return _snapshot(
        [*_phases(p4="open"), _vaultwarden("prepared", gate="operator")],
        totals={"app": {"prepared": 1, "planned": 23}},
        last={"app/vaultwarden": Move(rollback)},
        past={"app/vaultwarden": Past([*moves, failed_move, rollback], rows, _entry_checks(500))},
    )


def _handed_over() -> Snapshot:
    """The soak time began nine minutes ago."""
    moves, rows = _quiesced(700)
    moves += [_handover_move(9, "transferred", "started", 687, 640), _handover_move(10, "started", "routed", 640, 631, down_to=_ago(632))]
    moves += [_handover_move(11, "routed", "protected", 631, 540)]
    rows += [
        _passed_check(9, 6, "single-writer", 650, "only metal2 has the RBD image open", nodes=["metal2"]),
        _passed_check(9, 7, "app-answers-on-target", 641, value=200, path="/alive"),
        _passed_check(10, 2, "app-answers-publicly", 632, value=200, path="/alive", address="192.168.0.231"),
        _row(11, 1, "sync-source:target/vaultwarden", done=620, sent=629),
        _passed_check(11, 2, "target-backup-is-real", 541, "restic snapshot 9b11c0de", snapshot="9b11c0de"),
    ]
    app = _vaultwarden("protected", gate="soak", soak_until=NOW + timedelta(days=7))
    result = CheckResult("ok", {"bytes": 831_488}, "at most about 812 KiB")
    written = CheckRecord("app/vaultwarden", "written-since-switchover", result, _ago(125), 10, data={"effect": "written:target"})
    return _snapshot(
        [*_phases(p4="open"), app],
        totals={"app": {"protected": 1, "planned": 23}},
        last={"app/vaultwarden": Move(moves[-1])},
        past={"app/vaultwarden": Past(moves, rows, [*_entry_checks(800), written])},
    )


def _as_found() -> Snapshot:
    """Nothing has begun, and two commits to the GitOps repository are missing."""
    fix = "k3s/apps/vaultwarden/values.yaml: volsync.retain: {daily: 7, weekly: 4}\ninfrastructure/applicationset.yaml: ignoreApplicationDifferences"
    keeps_one = CheckResult(
        "block", {}, "restic keeps only 1 snapshot, at least 3 are required; the ReplicationSource has no retain", read_fixes(fix)
    )
    records = [
        CheckRecord("app/vaultwarden", "backup-keeps-three", keeps_one, _ago(30)),
        CheckRecord("app/vaultwarden", "target-gitops-is-paused", CheckResult("block", {}, "Application vaultwarden syncs by itself"), _ago(30)),
    ]
    return _snapshot([*_phases(), _vaultwarden("planned")], totals={"app": {"planned": 24}}, refused={"app/vaultwarden": tuple(records)})


SNAPSHOTS: dict[str, Callable[[], Snapshot]] = {
    "in-the-middle": _in_the_middle,
    "crashed": _crashed,
    "rolled-back": _rolled_back,
    "rolled-back-automatically": _rolled_back_automatically,
    "in-the-soak": _soaking,
    "down": _down,
    "parked": _parked,
    "refused": _refused,
    "handover-starting": _starting,
    "handover-silent-node": _silent_node,
    "handover-came-home": _handover_rolled_back,
    "handover-in-the-soak": _handed_over,
    "as-found": _as_found,
}


@pytest.fixture(params=sorted(SNAPSHOTS))
def snapshot_name(request: pytest.FixtureRequest) -> str:
    """The name of one of the snapshots."""
    return str(request.param)


@pytest.fixture
def snapshot(snapshot_name: str) -> Snapshot:
    return SNAPSHOTS[snapshot_name]()


@pytest.fixture
def now() -> datetime:
    return NOW


@pytest.fixture
def snapshots() -> dict[str, Callable[[], Snapshot]]:
    """All snapshots by name, for tests that need certain ones."""
    return SNAPSHOTS
