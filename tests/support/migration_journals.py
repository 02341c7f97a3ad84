"""Writes journals of whole migrations, with the plan of this repository, the real writer and the rows of the real recipes."""

import shutil
from collections.abc import Callable, Mapping
from dataclasses import asdict
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from portkey_migrate.commands.session.session import load_plan
from portkey_migrate.core.model import AppInventory, Change, Ref
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.journal.rows import NewRow, Row, Subject
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves import methods
from portkey_migrate.moves.kinds import lifecycle
from portkey_migrate.moves.recorded.stored_items import to_data
from tests.support.fake_clock import ticking_clock
from tests.support.inventories import make_image, make_inventory
from tests.support.journals import FixedIds

REPOSITORY = Path(__file__).resolve().parents[2]
PHASES = ("0-ready", "1-bootstrap-talos", "2-platform-and-first-apps", "3-metal1", "4-critical-apps-and-metal0", "5-cleanup")
FRIDAY = "2027-01-29T16:00:00"
SATURDAY = "2027-01-30T10:02:00"  # 14:02 in the time zone of the plan, when the window of vaultwarden is open
_ANSWERS = {"value": 200, "path": "/", "address": "192.0.2.31"}
#: Results of checks that the screens show.
RESULTS: Mapping[str, CheckResult] = {
    "backup-is-real": ok("restic snapshot 4f3c2a11", snapshot="4f3c2a11"),
    "target-backup-is-real": ok("restic snapshot 9b11c0de", snapshot="9b11c0de"),
    "writer-is-known": ok("only metal0 has the RBD image open", nodes=["metal0"]),
    "source-has-single-writer": ok("only metal0 has the RBD image open", nodes=["metal0"]),
    "single-writer": ok("only metal2 has the RBD image open", nodes=["metal2"]),
    **{name: ok("", **_ANSWERS) for name in ("app-answers-on-target", "app-answers-publicly", "source-answers", "source-answers-publicly")},
}


def _inventory(name: str, method: str) -> AppInventory:
    return make_inventory(name, *([make_image(name, f"csi-vol-{name}")] if method == "handover" else []), backup=method == "handover")


class Migration:
    """A migration that is being written."""

    def __init__(self, state: Path) -> None:
        """Creates the journal. Nothing has begun."""
        self.plan, self.clock = load_plan(REPOSITORY), ticking_clock()
        self.journal = Journal.open(state, world="lab:7", clock=self.clock, ids=FixedIds())
        self.journal.seed(self.plan, lifecycle)

    def wait(self, **time: float) -> None:
        self.clock.at += timedelta(**time).total_seconds()

    def wait_until(self, at: str) -> None:
        """`at`: a time in UTC."""
        self.clock.at = (datetime.fromisoformat(at).replace(tzinfo=UTC) - self.clock.start).total_seconds()

    def close_phases(self, *names: str) -> None:
        for name in names:
            self.complete(name)
            self.journal.set_state(f"phase/{name}", "closed")
            self.wait(days=1)

    def complete(self, phase: str, before: str = "") -> None:
        """Takes the items of a phase to their goals, up to the subject `before`."""
        self.journal.set_state(f"phase/{phase}", "open")
        items = next(one.items for one in self.plan.phases if one.name == phase)
        for item in (item for row in items for item in row):
            if item.subject == before:
                return
            self.wait(hours=2)
            if self.journal.subject(item.subject).state == item.to:
                continue
            if item.subject.startswith("app/"):
                self.move_in_one_transition(item.subject)
            else:
                self.journal.set_state(item.subject, item.to)

    def move_in_one_transition(self, subject: str) -> None:
        """Only the switchover, because the complete recipes of 20 apps take minutes to write."""
        name = subject.partition("/")[2]
        items = methods.METHODS["stateless"].forward(self.plan.apps[name], _inventory(name, "stateless"))["routed"]
        move = self.journal.begin(
            subject, leaves="planned", reaches="committed", direction="forward", method=self.plan.apps[name].method,
            rows=[NewRow(item.name, to_data(item)) for item in items[-2:]], plan_hash=self.plan.hash, found={},
        )  # fmt: skip
        if self.plan.apps[name].method != "stateless":
            self.journal.record_outage_start(move.id, self.clock.now())
            self.wait(seconds=20 + 7 * len(name))
            self.journal.record_outage_end(move.id, self.clock.now())
        for row in self.journal.rows(move.id):
            sent = self._send(row, name)
            self.journal.done(sent, sent.change, ok())
        self.journal.end_transition(move.id, state="committed", outcome="done")

    def advance(self, app: str, to: str, *, stop_at: str = "", slow: Mapping[str, float] | None = None) -> None:
        """Moves an app. `stop_at`: the row that is sent and has no reply yet. `slow`: seconds that a row takes."""
        entry = self.plan.apps[app]
        recipe = methods.METHODS[entry.method].forward(entry, _inventory(app, entry.method))
        leaves = self.journal.subject(f"app/{app}").state
        states = lifecycle("app", "").states
        for reaches, items in recipe.items():
            if not states.index(leaves) < states.index(reaches) <= states.index(to):
                continue
            if not self._run(app, leaves, reaches, items, stop_at=stop_at, slow=slow or {}):
                return
            leaves = reaches

    def roll_back(self, app: str, why: str, *, by_itself: bool = True) -> None:
        """Rolls an app back to `prepared`."""
        entry = self.plan.apps[app]
        items = methods.METHODS[entry.method].back(entry, _inventory(app, entry.method))["prepared"]
        first = next(one.id for one in self.journal.transitions(f"app/{app}") if one.leaves == "prepared")
        state = self.journal.subject(f"app/{app}").state
        self._run(app, state, "prepared", items, stop_at="", slow={}, direction="back", of=first, by_itself=by_itself, why=why)

    def _run(self, app: str, leaves: str, reaches: str, items: Any, *, stop_at: str, slow: Mapping[str, float], **more: Any) -> bool:
        """One transition. Returns False if it stopped at a row."""
        entry = self.plan.apps[app]
        move = self.journal.begin(
            f"app/{app}", leaves=leaves, reaches=reaches, method=entry.method, rows=[NewRow(item.name, to_data(item)) for item in items],
            plan_hash=self.plan.hash, found={}, guarantee=asdict(methods.METHODS[entry.method].guarantee), **{"direction": "forward", **more},
        )  # fmt: skip
        for row in self.journal.rows(move.id):
            effect = str(row.item.get("effect", ""))
            if entry.method == "handover" and effect == "blocks-starts:source":
                self.journal.record_outage_start(move.id, self.clock.now())
            sent = self._send(row, app)
            self.wait(seconds=slow.get(row.name.partition(":")[0], 0))
            if stop_at and row.name.startswith(stop_at):
                self.journal.flush()
                return False
            if entry.method == "handover" and effect.startswith("serves:"):
                self.journal.record_outage_end(move.id, self.clock.now())
            self.journal.done(sent, sent.change, RESULTS.get(row.name, ok()))
        soak = self.clock.now() + timedelta(seconds=entry.soak) if reaches == "protected" else None
        gate = {"prepared": "operator", "protected": "soak"}.get(reaches, "")
        self.journal.end_transition(move.id, state=reaches, outcome="done", gate=gate, soak_until=soak)
        return True

    def _send(self, row: Row, app: str) -> Row:
        """Records the call of a step. Checks send nothing, and the blocklist is only for nodes that do not answer."""
        if row.item["do"] not in ("step", "undo") or "blocklist" in row.name:
            return row
        ref = Ref("ceph", "Snapshot", "ceph-block", f"csi-vol-{app}@pm-7c1e-{row.transition}-t0") if "restore-point" in row.name else None
        change = Change(ref or Ref("source", "Deployment", app, app), {"spec.replicas": 1}, {"spec.replicas": 0})
        return self.journal.reply(self.journal.attempt(row, change, (change.inverse,), "41"), "ok")


def _begin(state: Path) -> Migration:
    """Four phases are closed, and vaultwarden is next in the fifth one."""
    migration = Migration(state)
    migration.close_phases(*PHASES[:4])
    migration.complete(PHASES[4], before="app/vaultwarden")
    migration.wait_until(FRIDAY)
    migration.advance("vaultwarden", "prepared")
    return migration


def _outage(migration: Migration) -> None:
    """Vaultwarden is down while its Pods start on Talos."""
    migration.advance("vaultwarden", "routed", stop_at="scale-up:target", slow={"scale-up": 20})


def _rolled_back(migration: Migration) -> None:
    """Vaultwarden did not start on Talos and was rolled back automatically."""
    migration.advance("vaultwarden", "started", slow={"app-answers-on-target": 60})
    migration.roll_back("vaultwarden", "app-answers-on-target: GET /alive 502 x12, wanted 200")


def _soak(migration: Migration) -> None:
    """Vaultwarden has moved and soaks for a week."""
    migration.advance("vaultwarden", "protected")


def _finished(migration: Migration) -> None:
    migration.advance("vaultwarden", "committed")
    migration.wait(days=7)
    migration.advance("home-automation", "committed")
    migration.close_phases(*PHASES[4:])
    migration.journal.add_subject(Subject("task", "free-k3s-disks", "todo", 0, "free-k3s-disks", position=-1))
    migration.journal.set_state("task/free-k3s-disks", "done")


SITUATIONS: dict[str, Callable[[Migration], None]] = {"outage": _outage, "rolled-back": _rolled_back, "soak": _soak, "finished": _finished}


class Journals:
    """Journals by situation. The common beginning is written once."""

    def __init__(self, folder: Path) -> None:
        """`folder`: an empty one."""
        self._folder = folder
        self._written: dict[str, Path] = {}
        self._open: list[Journal] = []

    def state(self, situation: str) -> Path:
        """The folder of the journal. During the outage the command still runs, so the journal is locked."""
        if not self._written:
            _begin(self._folder / "begun").journal.close()
            self._written["begun"] = self._folder / "begun"
        if situation not in self._written:
            state = self._written[situation] = self._folder / situation
            shutil.copytree(self._written["begun"], state)
            migration = Migration(state)
            migration.wait_until(SATURDAY)
            SITUATIONS[situation](migration)
            if situation == "outage":
                self._open.append(migration.journal)
            else:
                migration.journal.close()
        return self._written[situation]

    def close(self) -> None:
        for journal in self._open:
            journal.close()
