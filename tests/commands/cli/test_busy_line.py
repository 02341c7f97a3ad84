"""A command that works without output shows that on a terminal."""

import threading

from portkey_migrate.commands.cli import live_lines, printing
from portkey_migrate.commands.session import session
from portkey_migrate.core.errors import NoPlan


def test_slow_command_counts_its_seconds_and_clears_the_line(migrate, monkeypatch):
    written, is_shown, threads = [], threading.Event(), threading.active_count()

    def load_slowly(_folder):
        assert is_shown.wait(120)
        raise NoPlan("there is no plan")

    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setattr(printing, "updates_lines", lambda: True)
    monkeypatch.setattr(live_lines, "_TICK", 0.001)
    monkeypatch.setattr(live_lines, "write_to_stderr", lambda text: (written.append(text), is_shown.set()))
    monkeypatch.setattr(session, "load_plan", load_slowly)
    assert "there is no plan" in migrate("lint").err
    assert "Checking the plan  1s" in written[0]
    assert written[-1] == "\r\x1b[2K"
    assert threading.active_count() <= threads
