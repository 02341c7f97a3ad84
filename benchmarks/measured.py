"""Measures the time and the peak memory of commands, in turns with a baseline. It uses only the standard library."""

import os
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

REPO = Path(__file__).resolve().parent.parent
MIGRATE = str(Path(sys.executable).with_name("migrate"))
EMPTY_PROGRAM = (sys.executable, "-c", "pass")


@dataclass(frozen=True)
class Process:
    shortest: float  # seconds
    median: float
    least_cpu: float  # seconds of processor time, which other load changes less
    peak_memory: float  # MiB


@contextmanager
def empty_folder(name: str) -> Iterator[Path]:
    """A folder on the disk of the repository. The temporary folder can be in memory, where a sync to disk takes no time."""
    path = REPO / "build" / name
    shutil.rmtree(path, ignore_errors=True)
    path.mkdir(parents=True)
    try:
        yield path
    finally:
        shutil.rmtree(path, ignore_errors=True)


def measure_in_turns(cases: Mapping[str, Sequence[str]], rounds: int, cwd: Path) -> dict[str, Process]:
    """Runs each command once in each round, so that other load on the machine affects all of them."""
    env = {key: value for key, value in os.environ.items() if not key.startswith(("PORTKEY_MIGRATE_", "PYTHON"))}
    # An installed tool has .pyc files. The variable makes Python write them even if this shell prevents it.
    env["PYTHONPYCACHEPREFIX"] = str(REPO / "build" / "pycache")
    times: dict[str, list[float]] = {name: [] for name in cases}
    cpu_times: dict[str, list[float]] = {name: [] for name in cases}
    peaks: dict[str, int] = dict.fromkeys(cases, 0)
    for round_number in range(rounds + 1):
        for name, argv in cases.items():
            began = time.perf_counter()
            child = subprocess.Popen(argv, cwd=cwd, env=env, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
            _, status, usage = os.wait4(child.pid, 0)
            duration = time.perf_counter() - began
            child.returncode = os.waitstatus_to_exitcode(status)
            stderr = child.stderr.read().decode() if child.stderr else ""
            if child.stderr:
                child.stderr.close()
            if child.returncode:
                sys.exit(f"{' '.join(argv)} exited with {child.returncode}: {stderr}")
            if round_number:  # the first round is not counted: it fills the page cache and writes the .pyc files
                times[name].append(duration)
                cpu_times[name].append(usage.ru_utime + usage.ru_stime)
                peaks[name] = max(peaks[name], usage.ru_maxrss)
    return {name: Process(min(times[name]), statistics.median(times[name]), min(cpu_times[name]), peaks[name] / 1024) for name in cases}


def print_results(rows: Sequence[tuple[str, str, str, bool]]) -> int:
    """Prints each name with its result, its limit and whether the limit is met. Returns 1 if one is not met."""
    for name, result, limit, met in rows:
        print(f"{name:<52} {result:<28} {limit:<20} {'ok' if met else 'MISSED'}")
    return 0 if all(row[3] for row in rows) else 1
