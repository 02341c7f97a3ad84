"""Runs many rehearsals in parallel. Prints a line for each, and for a failed one the command that repeats it.

In a rehearsal, either the lab or `migrate` runs, so each processor runs one rehearsal.
"""

import multiprocessing
import os
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor, as_completed
from dataclasses import dataclass

from portkey_migrate.commands.rehearsal import processes
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.core.errors import MigrateError
from tests.passes.record import Run
from tests.support.error_screens import screen_of


@dataclass(frozen=True)
class Outcome:
    """The result of one rehearsal. It failed if `errors` is not empty."""

    line: str
    errors: tuple[str, ...] = ()
    command: str = ""  # the command that repeats it, unless the reasons name their own
    differences: frozenset[tuple[str, str]] = frozenset()  # (object, field) that differed


def outcomes[Job](suite: str, judge: Callable[[Job], Outcome], all_jobs: Sequence[Job]) -> Iterator[Outcome]:
    """Prints, records and returns each result as soon as it is available. Jobs start in the given order. `judge` must be a module-level function."""
    if os.environ.get("LIST_CASES"):  # for `make proved`
        sys.stdout.write("".join(f"{job}\n" for job in all_jobs))
        sys.exit()
    run = Run.of(suite)
    jobs = [job for job in all_jobs if not run.skips(str(job))]
    if summary := run.summary(len(all_jobs) - len(jobs)):
        sys.stdout.write(f"{summary}\n")
        sys.stdout.flush()
    processes.import_modules()
    processors = len(os.sched_getaffinity(0))
    # Fork is safe: nothing is open here, and there is only one thread.
    with ProcessPoolExecutor(min(len(all_jobs), processors), multiprocessing.get_context("fork")) as pool:
        futures = {pool.submit(_timed_job, judge, job): job for job in jobs}
        for future in as_completed(futures):
            outcome, seconds = future.result()
            run.record(str(futures[future]), seconds, has_passed=not outcome.errors)
            lines = [f"{'✖' if outcome.errors else '✔'} {outcome.line}", *(f"    {reason}" for reason in outcome.errors)]
            if outcome.errors and outcome.command:
                lines.append(f"    to repeat: {outcome.command}")
            sys.stdout.write("".join(f"{line}\n" for line in lines))
            sys.stdout.flush()
            yield outcome


def exit_status(main: Callable[[list[str]], int]) -> int:
    """Runs a suite and returns its exit status. An error that prevents its start is shown as by the command line."""
    try:
        return main(sys.argv[1:])
    except MigrateError as error:
        sys.stderr.write(screen_of(error, Terminal()))
        return error.exit


def _timed_job[Job](judge: Callable[[Job], Outcome], job: Job) -> tuple[Outcome, float]:
    began = time.monotonic()
    return _run_job(judge, job), time.monotonic() - began


def _run_job[Job](judge: Callable[[Job], Outcome], job: Job) -> Outcome:
    try:
        return judge(job)
    except MigrateError as error:  # for example, if a lab has crashed; the other rehearsals continue
        return Outcome(str(job), (f"{error.what}: {error.why}",))
