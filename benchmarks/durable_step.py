"""Measures how many steps a second the journal can record.

For each step it commits the intended change before the API call. The result is part of the next commit. The baseline is one insert and commit
of a row of the same size with sqlite3, with the same pragmas and on the same disk. DBOS on SQLite is measured too, if it is installed.
"""

import importlib.util
import logging
import sqlite3
import statistics
import sys
import time
from collections.abc import Callable
from pathlib import Path

from benchmarks.journals import FakeClock, FixedIds, change, plan, rows
from benchmarks.measured import empty_folder, print_results
from portkey_migrate.core.model.results import ok
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves.kinds import lifecycle

STEPS, ROUNDS = 200, 9
MIN_RATIO, MIN_DBOS_RATIO = 0.45, 5.0


def sqlite_steps(work_folder: Path) -> Callable[[], float]:
    """The baseline. The returned function runs one round and returns the steps per second."""
    db = sqlite3.connect(work_folder / "raw.db", isolation_level=None)
    db.execute("PRAGMA journal_mode=WAL")
    db.execute("PRAGMA synchronous=FULL")
    db.execute("CREATE TABLE steps (id INTEGER PRIMARY KEY, name TEXT, change TEXT, at TEXT)")
    body = "x" * 350

    def one_round() -> float:
        start = time.perf_counter()
        for n in range(STEPS):
            db.execute("BEGIN IMMEDIATE")
            db.execute("INSERT INTO steps (name, change, at) VALUES (?, ?, ?)", (f"step-{n}", body, "2026-11-24T12:00:00+00:00"))
            db.execute("COMMIT")
        return STEPS / (time.perf_counter() - start)

    return one_round


def journal_steps(work_folder: Path) -> Callable[[], float]:
    """The journal, with the calls that the engine makes."""
    journal = Journal.open(work_folder / "state", world="lab:bench", clock=FakeClock(), ids=FixedIds())
    journal.seed(plan(ROUNDS + 2), lifecycle)
    done = 0

    def one_round() -> float:
        nonlocal done
        subject = f"app/app-{done:05}"
        done += 1
        transition = journal.begin(
            subject, leaves="planned", reaches="prepared", direction="forward", method="stateless", rows=rows(STEPS), plan_hash="0" * 64, found={}
        )
        planned = [(row, change(n)) for n, row in enumerate(journal.rows(transition.id))]
        start = time.perf_counter()
        for row, step_change in planned:
            attempt = journal.attempt(row, step_change, (step_change.inverse,), "4711")
            journal.done(journal.reply(attempt, "ok"), step_change, ok())
        journal.flush()
        duration = time.perf_counter() - start
        journal.end_transition(transition.id, state="prepared", outcome="done")
        return STEPS / duration

    return one_round


def dbos_steps(work_folder: Path) -> Callable[[], float] | None:
    """DBOS on SQLite, with its default settings; None if it is not installed."""
    if importlib.util.find_spec("dbos") is None:
        return None
    from dbos import DBOS  # type: ignore[import-not-found]  # noqa: PLC0415 - optional, not in requirements.lock

    logging.disable(logging.WARNING)
    DBOS(config={"name": "bench", "system_database_url": f"sqlite:///{work_folder / 'dbos.db'}"})

    @DBOS.step()  # type: ignore[untyped-decorator]  # optional, not in requirements.lock
    def step(n: int) -> str:
        return "x" * 350 + str(n)

    @DBOS.workflow()  # type: ignore[untyped-decorator]  # optional, not in requirements.lock
    def workflow() -> float:
        start = time.perf_counter()
        for n in range(STEPS):
            step(n)
        return STEPS / (time.perf_counter() - start)

    DBOS.launch()
    measured: Callable[[], float] = workflow
    return measured


def main() -> int:
    """Compares the medians of the ratios of all rounds. Returns 1 if one is below its limit."""
    with empty_folder("durable") as work_folder:
        run_sqlite, run_journal, run_dbos = sqlite_steps(work_folder), journal_steps(work_folder), dbos_steps(work_folder)
        rounds = []
        for round_number in range(ROUNDS + 1):
            rates = (run_sqlite(), run_journal(), run_dbos() if run_dbos else 0.0)
            if round_number:
                rounds.append(rates)
        sqlite_rate, journal_rate, dbos_rate = (statistics.median(rates[i] for rates in rounds) for i in range(3))
        ratio = statistics.median(rates[1] / rates[0] for rates in rounds)
        print(f"sqlite3, WAL and FULL: {sqlite_rate:.0f} steps/s")
        results = [("recorded steps relative to sqlite3", f"{ratio:.2f}, {journal_rate:.0f} steps/s", f">= {MIN_RATIO}", ratio >= MIN_RATIO)]
        if run_dbos:
            dbos_ratio = statistics.median(rates[1] / rates[2] for rates in rounds)
            figures = f"{dbos_ratio:.1f}x, DBOS {dbos_rate:.0f} steps/s"
            results.append(("recorded steps relative to DBOS on SQLite", figures, f">= {MIN_DBOS_RATIO:.0f}x", dbos_ratio >= MIN_DBOS_RATIO))
            sys.modules["dbos"].DBOS.destroy()
        else:
            print("dbos is not installed, so it is not measured (pip install dbos)")
        return print_results(results)


if __name__ == "__main__":
    sys.exit(main())
