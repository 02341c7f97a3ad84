"""A suite prints failed rehearsals with the commands that repeat them, and continues with the others."""

import os
import signal
from concurrent.futures.process import BrokenProcessPool

import pytest

from portkey_migrate.core.errors import Usage
from tests.long import crash_suite
from tests.long.crash_suite import Trial
from tests.long.suite import Outcome, outcomes
from tests.passes.record import Run, id_of, read

pytestmark = pytest.mark.world("fork", "sleep")


@pytest.fixture(autouse=True)
def record(monkeypatch, tmp_path):
    """The file that these suites write instead of the repository's record of passes."""
    file = tmp_path / "passes.json"
    file.write_text("{}")
    monkeypatch.setattr(Run, "of", lambda suite: Run(suite, "0" * 12, frozenset(), file))
    return file


def run_job(job: int) -> Outcome:
    if job == 2:
        raise Usage("no such world", why="there is one")
    return Outcome(f"job {job}", ("lost",) if job == 1 else (), f"make test-lab SUITE=rehearsals ARGS={job}")


def test_failure_is_printed_with_the_command_that_repeats_it(capsys: pytest.CaptureFixture[str]) -> None:
    results = list(outcomes("rehearsals", run_job, [0, 1, 2]))
    assert sorted(result.line for result in results if result.errors) == ["2", "job 1"]
    output = capsys.readouterr().out
    assert "✔ job 0\n" in output
    assert "✖ job 1\n    lost\n    to repeat: make test-lab SUITE=rehearsals ARGS=1\n" in output
    assert "✖ 2\n    no such world: there is one\n" in output


def test_only_the_job_that_has_passed_is_recorded(record):
    list(outcomes("rehearsals", run_job, [0, 1, 2]))
    assert set(read("rehearsals", record)) == {id_of("0")}


def kill_process(_: int) -> Outcome:
    os.kill(os.getpid(), signal.SIGKILL)
    raise AssertionError


def test_suite_ends_if_one_of_its_processes_is_killed() -> None:
    """For example, by the kernel because no memory was left. The suite must not wait for its result."""
    with pytest.raises(BrokenProcessPool):
        list(outcomes("rehearsals", kill_process, [0, 1]))


def test_text_of_a_trial_selects_this_trial(monkeypatch: pytest.MonkeyPatch, home: object) -> None:
    """`make test-lab SUITE=crash ARGS="…"` accepts this text."""
    started: list[Trial] = []

    def record_jobs(_suite: str, _judge: object, jobs: list[Trial]) -> list[Outcome]:
        started.extend(jobs)
        return []

    monkeypatch.setattr(crash_suite, "outcomes", record_jobs)
    monkeypatch.setenv("PORTKEY_MIGRATE_HOME", str(home))
    for trial in (Trial("app/speedtest", "scenario", "pause-reverted"), Trial("app/vaultwarden", "fault", "delayed-duplicate@9", 5, "small")):
        crash_suite.main(str(trial).split())
        assert started.pop() == trial
        assert started == []
