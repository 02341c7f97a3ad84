"""Measures how much processor time `migrate` uses while an app is down, relative to the same number of plain HTTP requests and commits.

It measures processor time and not elapsed time, because `migrate` also waits for the lab and for the disk. Each round moves vaultwarden in the
lab and then measures the baseline.
"""

import http.client
import json
import os
import socket
import sqlite3
import statistics
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path

from benchmarks.measured import REPO, empty_folder, print_results
from portkey_migrate.commands.rehearsal import processes, run
from portkey_migrate.journal.writer import Journal

APP, ROUNDS, MAX_RATIO = "vaultwarden", 5, 13.0
BODY = json.dumps({"metadata": {"name": APP, "annotations": {f"example.com/{n}": "x" * 60 for n in range(20)}}}).encode()


def record_processor_time(file: Path) -> None:
    """Makes each process that is forked later write to `file` the processor time that it uses between the start and the end of an outage."""
    original_down, original_up = Journal.record_outage_start, Journal.record_outage_end
    start = 0.0

    def down(journal: Journal, transition_id: int, at: datetime) -> None:
        nonlocal start
        original_down(journal, transition_id, at)
        start = time.process_time()

    def up(journal: Journal, transition_id: int, at: datetime) -> None:
        file.write_text(str(time.process_time() - start))
        original_up(journal, transition_id, at)

    Journal.record_outage_start, Journal.record_outage_end = down, up  # type: ignore[assignment,method-assign]  # only in this benchmark


def move(work_folder: Path, seed: int) -> tuple[float, int, int]:
    """Moves the app once. Returns the processor time, the API calls and the commits of its outage."""
    request = run.RehearsalRequest(f"app/{APP}", seed, to="protected", draws=False)
    with run.start_rehearsal(request, REPO, work_folder / "state", work_folder) as rehearsal:
        run.run_commands(rehearsal)
        (outage,) = rehearsal.lab.ask("outages", app=APP)
    return float((work_folder / "processor-time").read_text()), outage["api_calls"], outage["commits"]


@contextmanager
def http_connection() -> Iterator[http.client.HTTPConnection]:
    """A connection to a process that sends the same object for each request."""
    client_socket, server_socket = socket.socketpair()
    child = os.fork()
    if not child:
        client_socket.close()
        response = f"HTTP/1.1 200 OK\r\nContent-Length: {len(BODY)}\r\n\r\n".encode() + BODY
        while server_socket.recv(1 << 16):
            server_socket.sendall(response)
        os._exit(0)
    server_socket.close()
    connection = http.client.HTTPConnection("baseline")
    connection.sock = client_socket
    try:
        yield connection
    finally:
        connection.close()
        os.waitpid(child, 0)


def baseline(work_folder: Path, requests: int, commits: int) -> float:
    """The processor time for this number of HTTP requests and commits, without any other work."""
    db = sqlite3.connect(work_folder / "baseline.db", isolation_level=None)
    db.execute("PRAGMA journal_mode=WAL")
    db.execute("PRAGMA synchronous=FULL")
    db.execute("CREATE TABLE IF NOT EXISTS steps (id INTEGER PRIMARY KEY, change TEXT)")
    with http_connection() as connection:
        start = time.process_time()
        for _ in range(requests):
            connection.request("GET", "/", headers={"Accept": "application/json"})
            json.loads(connection.getresponse().read())
        for _ in range(commits):
            db.execute("BEGIN IMMEDIATE")
            db.execute("INSERT INTO steps (change) VALUES (?)", ("x" * 350,))
            db.execute("COMMIT")
        duration = time.process_time() - start
    db.close()
    return duration


def main() -> int:
    """Compares the median of the ratios of all rounds. Returns 1 if it is above its limit."""
    processes.import_modules()
    rounds = []
    with empty_folder("outage") as work_folder:
        record_processor_time(work_folder / "processor-time")
        for seed in range(1, ROUNDS + 1):
            processor_time, calls, commits = move(work_folder, seed)
            rounds.append((processor_time, baseline(work_folder, calls, commits)))
    ratio = statistics.median(processor_time / baseline_time for processor_time, baseline_time in rounds)
    median = statistics.median(processor_time for processor_time, _ in rounds)
    figures = f"{ratio:.1f}x, {median * 1000:.0f} ms"
    return print_results([("processor time in an outage, relative to requests", figures, f"<= {MAX_RATIO:.0f}x", ratio <= MAX_RATIO)])


if __name__ == "__main__":
    sys.exit(main())
