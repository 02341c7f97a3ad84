"""`migrate status` for one subject, and with `--watch`."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from benchmarks.journals import make
from portkey_migrate.commands.cli import printing
from portkey_migrate.journal import trust
from portkey_migrate.systems.local.real import RealClock


@pytest.fixture
def journal(working_folder: Path) -> None:
    """All apps are prepared."""
    make(working_folder / "state", 3)


@pytest.mark.usefixtures("journal")
def test_one_subject_is_shown_in_both_spellings(migrate: Callable[..., Any]) -> None:
    """Click and the path that does without it print the same."""
    fast, slash, slow = (migrate("status", *words) for words in (("app", "app-00001"), ("app/app-00001",), ("--output=table", "app", "app-00001")))
    assert fast == slash == slow
    assert "app/app-00001 is prepared, served by K3s." in fast.out
    assert "app-00002" not in fast.out


@pytest.mark.usefixtures("journal")
def test_watch_redraws_until_ctrl_c(migrate: Callable[..., Any], monkeypatch: pytest.MonkeyPatch) -> None:
    """What does not fit is announced, because a terminal would scroll the beginning away."""
    waits: list[float] = []

    def sleep(_: RealClock, seconds: float) -> None:
        waits.append(seconds)
        if len(waits) == 2:
            raise KeyboardInterrupt

    monkeypatch.setattr(RealClock, "sleep", sleep)
    monkeypatch.setattr(printing, "redraws", lambda: True)
    monkeypatch.setenv("LINES", "9")
    result = migrate("status", "--watch")
    screens = result.out.split("\x1b[H")[1:]
    assert (result.status, len(screens)) == (0, 2)
    assert [screen.count("\n") for screen in screens] == [8, 8]
    assert "more lines. To see them, enlarge the window." in screens[0]


@pytest.mark.usefixtures("journal")
def test_watch_needs_a_terminal(migrate: Callable[..., Any]) -> None:
    result = migrate("status", "-w")
    assert (result.status, result.out) == (2, "")


def seconds_left(migrate, verb="status"):
    result = migrate(verb, "-o", "json")
    assert result.status == 0, result.err
    return json.loads(result.out)["durationSeconds"]


def test_duration_of_the_plan_is_shown_before_a_journal_exists(migrate, working_folder):
    migrate("init", "--example")
    assert "The rest of the plan takes at least" in migrate("status").out
    assert seconds_left(migrate) == seconds_left(migrate, "plan")
    assert not (working_folder / "state").exists()


@pytest.mark.parametrize("verb", ["lint", "plan"])
def test_edited_plan_never_shows_its_earlier_duration(migrate, working_folder, verb):
    migrate("init", "--example")
    before = seconds_left(migrate)
    (working_folder / "phases/99-wait.yaml").write_text("goal: Wait\nsoak: 900d\ndo: [{task: wait, ask: 'Go on?'}]\n")
    assert seconds_left(migrate) is None
    result = migrate(verb)
    assert result.status == 0, result.err
    assert seconds_left(migrate) > before


@pytest.mark.parametrize("content", ["", "nan", "9" * 400])
def test_damaged_duration_is_left_out(migrate, working_folder, content):
    migrate("init", "--example")
    (file,) = (trust.own_folder() / "durations").iterdir()
    file.write_text(content)
    assert seconds_left(migrate) is None


def test_duration_that_cannot_be_saved_stops_no_command(migrate, working_folder, monkeypatch):
    (working_folder / "file").touch()
    monkeypatch.setenv("XDG_STATE_HOME", str(working_folder / "file"))
    assert migrate("init", "--example").status == 0
    assert seconds_left(migrate) is None
