"""A command that works without output shows that on a terminal."""

import itertools
import os
import queue
import threading

import pytest

from portkey_migrate.commands.cli import live_lines, printing
from portkey_migrate.commands.cli.progress_output import ProgressPrinter
from portkey_migrate.commands.session import session
from portkey_migrate.core.errors import NoPlan


@pytest.mark.parametrize(("verb", "title"), [("lint", "Checking the plan"), ("advance", "Working"), ("rehearse", "Rehearsing in the lab")])
def test_slow_command_counts_its_seconds_and_clears_the_line(migrate, monkeypatch, verb, title):
    written, is_shown, threads = [], threading.Event(), threading.active_count()

    def load_slowly(_folder):
        assert is_shown.wait(120)
        raise NoPlan("there is no plan")

    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setattr(printing, "updates_lines", lambda: True)
    monkeypatch.setattr(live_lines, "_TICK", 0.001)
    monkeypatch.setattr(live_lines, "write_to_stderr", lambda text: (written.append(text), is_shown.set()))
    monkeypatch.setattr(live_lines, "now", itertools.count().__next__)
    monkeypatch.setattr(session, "load_plan", load_slowly)
    assert "there is no plan" in migrate(verb).err
    assert f"{title}  1s" in written[0]
    assert written[-1] == "\r\x1b[2K"
    assert threading.active_count() <= threads


@pytest.fixture
def counted(monkeypatch):
    """The lines of the counter, as they are drawn. Each look at the clock takes a second."""
    lines = queue.Queue()
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setattr(printing, "updates_lines", lambda: True)
    monkeypatch.setattr(live_lines, "_TICK", 0.001)
    monkeypatch.setattr(live_lines, "now", itertools.count().__next__)
    monkeypatch.setattr(live_lines, "write_to_stderr", lambda text: "Working" in text and lines.put(text))
    return lines


def test_counter_rests_during_a_question_and_begins_again_after_it(counted):
    def answer(question):
        printing.question(question)
        counted.queue.clear()
        with pytest.raises(queue.Empty):
            counted.get(timeout=0.05)
        return "y"

    with printing.busy("Working"):
        counted.get(timeout=120)
        ProgressPrinter().asking(answer)("Continue?")
        assert "Working  1s" in counted.get(timeout=120)


@pytest.mark.world("fork")
@pytest.mark.filterwarnings("ignore:.*multi-threaded.*:DeprecationWarning")  # a worker of pytest has threads of its own
def test_counter_goes_on_after_a_fork_but_only_in_the_parent(counted):
    with printing.busy("Working"):
        if not (child := os.fork()):
            printing.LIVE.resume()
            os._exit(threading.active_count())
        assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 1
        counted.queue.clear()
        assert counted.get(timeout=120)
