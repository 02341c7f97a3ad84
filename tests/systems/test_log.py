"""The log says what each thread works on, and leaves out what can hold a secret."""

import io
import json
import os
import threading
from types import SimpleNamespace

import pytest

from portkey_migrate.commands.session.session import log_progress
from portkey_migrate.core.ports import CommandResult, HttpReply
from portkey_migrate.journal import state_files
from portkey_migrate.moves.engine.execution import Execution
from portkey_migrate.systems.local import log
from portkey_migrate.systems.local.log import LoggedRun, LoggedTransport
from portkey_migrate.systems.local.real import RealTasks
from tests.support.fake_clock import FakeClock

SECRET = "canary-5f1c"


@pytest.fixture
def file():
    with log.to_file(file := io.StringIO()):
        yield file


def lines_of(file):
    return [json.loads(line) for line in file.getvalue().splitlines()]


def test_threads_keep_their_own_subject_and_attempt(file):
    both_are_bound, clock = threading.Barrier(2), FakeClock()

    def move(subject, attempt):
        with log.bound(subject=subject, attempt=0):
            log.attempt(clock, attempt)
            both_are_bound.wait()
            with log.request(clock, "kubernetes", path=subject):
                pass

    assert RealTasks().run_all([("a", lambda: move("app/a", 1)), ("b", lambda: move("app/b", 2))]) == [None, None]
    requests = {(line["path"], line["subject"], line["attempt"]) for line in lines_of(file) if line["event"] == "request"}
    assert requests == {("app/a", "app/a", 1), ("app/b", "app/b", 2)}


def test_nothing_stays_bound_after_a_step(file):
    with log.bound(step="scale", attempt=0):
        log.attempt(FakeClock(), 1)
    log.write(FakeClock(), "note")
    assert set(lines_of(file)[-1]) == {"event", "at"}


def test_failed_request_is_logged_with_the_type_of_its_error_only(file):
    with pytest.raises(ValueError, match=SECRET), log.request(FakeClock(), "proxmox"):
        raise ValueError(SECRET)
    assert lines_of(file)[0]["error"] == "ValueError"
    assert SECRET not in file.getvalue()


def test_program_is_logged_without_its_arguments_input_and_output(file):
    run = LoggedRun(lambda *_: CommandResult(3, SECRET, SECRET), FakeClock())
    assert run(["/usr/bin/sshpass", "-p", SECRET], 1.0, SECRET).stdout == SECRET
    assert [(line["program"], line["status"]) for line in lines_of(file)] == [("sshpass", 3)]
    assert SECRET not in file.getvalue()


def test_request_to_an_app_is_logged_without_its_query_and_headers(file):
    class Replies:
        def fetch(self, *_):
            return HttpReply(200, {"set-cookie": SECRET}, SECRET.encode())

        get = fetch

    transport = LoggedTransport(Replies(), FakeClock())
    transport.fetch("192.0.2.1", "app.example", f"/health?key={SECRET}", 1.0)
    transport.get(f"https://user:{SECRET}@registry.example/token?key={SECRET}", {"Authorization": SECRET}, 1.0)
    assert [line["path"] for line in lines_of(file)] == ["/health", "/token"]
    assert SECRET not in file.getvalue()


def test_full_disk_does_not_fail_a_request():
    class FullDisk(io.StringIO):
        def write(self, _):
            raise OSError("No space left on device")

    shown = []
    with log.to_screen(shown.append), log.to_file(FullDisk()), log.request(FakeClock(), "kubernetes") as values:
        values["status"] = 200
    assert shown[0].endswith(" request system=kubernetes status=200 took=0.0")


def test_full_disk_fails_neither_an_event_nor_the_end_of_the_command(tmp_path, monkeypatch):
    monkeypatch.setattr(state_files, "opened", lambda *_: os.open("/dev/full", os.O_WRONLY))
    said, shown = [], []
    with log_progress(tmp_path, said.append, FakeClock()) as report, log.to_screen(shown.append):
        report({"event": "down", "subject": "app/a"})
    assert (len(said), len(shown)) == (1, 1)


def test_begin_of_a_transition_is_logged_with_its_number(file):
    execution = Execution(None, lambda event: log.write(FakeClock(), **event), bool)
    execution.say_begin(SimpleNamespace(id=7, subject="app/a", leaves="planned", reaches="prepared", direction="forward", by_itself=False))
    assert [(line["event"], line["transition"]) for line in lines_of(file)] == [("begin", 7)]
