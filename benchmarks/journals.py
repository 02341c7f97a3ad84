"""Creates journals of a given size: the journal writer records one app, and SQL copies its rows for the others, which is much faster.

It runs in a separate process, so that the measuring process stays small: the measured peak memory of a child process is at least that of its
parent.
"""

import sqlite3
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

from portkey_migrate.core.model import App, Change, Cluster, Phase, PhaseItem, Plan, Ref
from portkey_migrate.core.model.results import ok
from portkey_migrate.journal.rows import NewRow
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves.kinds import lifecycle

STEPS = 12
START = datetime(2026, 11, 24, 12, 0, tzinfo=UTC)


class FakeClock:
    """A clock that advances by one second at each reading, and does not wait."""

    def __init__(self) -> None:
        self._seconds = 0

    def now(self) -> datetime:
        self._seconds += 1
        return START + timedelta(seconds=self._seconds)

    def monotonic(self) -> float:
        return float(self._seconds)

    def sleep(self, seconds: float) -> None:
        self._seconds += int(seconds)


class FixedIds:
    """Ids that are the same in every run."""

    def hex(self, length: int) -> str:
        return "0123456789abcdef"[:length].ljust(length, "0")

    def who(self) -> str:
        return "bench"

    def host(self) -> str:
        return "here"

    def pid(self) -> int:
        return 1


def plan(apps: int) -> Plan:
    """A plan with one phase of `apps` stateless apps."""
    names = [f"app-{n:05}" for n in range(apps)]
    return Plan(
        name="bench",
        timezone="UTC",
        source=Cluster("k3s"),
        target=Cluster("talos"),
        nodes={},
        apps={name: App(name, "stateless", (name,), 180.0, 3600.0) for name in names},
        tasks={},
        phases=(Phase("1-all", "all of them", tuple((PhaseItem(f"app/{name}", "committed"),) for name in names)),),
        at_once={"prepare": 1, "cutover": 1},
        hash="0" * 64,
        home=".",
    )


def change(n: int) -> Change:
    """A change with about 350 bytes of JSON, like a real scale or patch."""
    ref = Ref("source", "Deployment", "speedtest", f"speedtest-{n}")
    return Change(ref, {"spec.replicas": 1, "metadata.annotations.portkey-migrate\\.io/made-by": None}, {"spec.replicas": 0}, {})


def rows(count: int = STEPS) -> list[NewRow]:
    """The rows of a recipe with `count` steps."""
    return [NewRow(f"scale-to-0:source/speedtest-{n}", {"do": "step", "step": {"kind": "scale-to-0", "args": {"workload": n}}}) for n in range(count)]


def make(state: Path, apps: int) -> None:
    """Creates a journal in which every app is prepared."""
    with Journal.open(state, world="lab:bench", clock=FakeClock(), ids=FixedIds()) as journal:
        journal.seed(plan(apps), lifecycle)
        transition = journal.begin(
            "app/app-00000", leaves="planned", reaches="prepared", direction="forward", method="stateless", rows=rows(), plan_hash="0" * 64, found={}
        )
        for n, row in enumerate(journal.rows(transition.id)):
            attempt = journal.reply(journal.attempt(row, change(n), (change(n).inverse,), "1"), "ok")
            journal.done(attempt, change(n), ok())
        journal.end_transition(transition.id, state="prepared", outcome="done", gate="days are fine")
    with sqlite3.connect(next(state.glob("*.db"))) as db:
        _copy(db, "transitions", "id = 1", {"id": "s.position", "subject": "'app/' || s.name", "key": "'pm-0123-' || s.position"})
        _copy(db, "rows", '"transition" = 1', {"transition": "s.position"})
        db.execute("UPDATE subjects SET state = 'prepared', version = version + 1, gate = 'days are fine' WHERE kind = 'app' AND state = 'planned'")
    db.close()


def _copy(db: sqlite3.Connection, table: str, where: str, replacements: dict[str, str]) -> None:
    columns = [row[1] for row in db.execute(f"PRAGMA table_info({table})")]
    quoted = ", ".join(f'"{column}"' for column in columns)
    values = ", ".join(replacements.get(column, f't."{column}"') for column in columns)
    db.execute(
        f"INSERT INTO {table} ({quoted}) SELECT {values} FROM {table} t, subjects s WHERE t.{where} AND s.kind = 'app' AND s.position > 1"  # noqa: S608 - the names come from this file
    )


if __name__ == "__main__":
    make(Path(sys.argv[1]), int(sys.argv[2]))
