"""A container in the cluster has an argument with control characters. The commands escape them in all their output."""

import os
import unicodedata
from collections.abc import Iterator
from pathlib import Path

import pytest

from portkey_migrate.commands.rehearsal import lab_session, processes

pytestmark = [pytest.mark.world("subprocess"), pytest.mark.world("fork")]
SEED = 9
ESCAPED = r"x\x1b[2J\x1b[H\x1b]52;c;bWlncmF0ZQ==\x07\r\n"


@pytest.fixture
def workspace(home: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A folder with the plan, and a lab that contains this text."""
    (tmp_path / "phases").symlink_to(home / "phases")
    for name, value in lab_session.up(world="portkey", seed=SEED, folder=tmp_path).items():
        monkeypatch.setenv(name, value)
    processes.import_modules()
    lab_session.break_("text-that-acts", "speedtest")
    yield tmp_path
    lab_session.down()


def run(workspace: Path, *argv: str) -> str:
    """The output of a command, on stdout and stderr."""
    state, lab = Path(os.environ["PORTKEY_MIGRATE_STATE"]), os.environ["PORTKEY_MIGRATE_LAB"]
    result = processes.start(argv, workspace, state, lab, folder=workspace / "output").wait()
    assert result.code == 0, result.err
    return f"{result.out}\n{result.err}"


def test_commands_escape_text_from_a_cluster(workspace: Path) -> None:
    outputs = {
        argv: run(workspace, *argv)
        for argv in (
            ("preflight", "app", "speedtest", "-o", "wide"),
            ("preflight", "app", "speedtest", "-o", "json"),
            ("preflight", "app", "speedtest", "-o", "markdown"),
            ("advance", "app", "speedtest", "--confirm", "portkey", "-y", "--no-input"),
            ("advance", "app", "speedtest", "-y", "--no-input", "--events", "jsonl"),
            ("status",),
            ("report",),
            ("history", "app", "speedtest", "-o", "wide"),
            ("plan", "app", "speedtest"),
            ("rollback", "app", "speedtest", "--dry-run"),
        )
    }
    assert ESCAPED in outputs["preflight", "app", "speedtest", "-o", "wide"]
    control_characters = {
        argv: {char for char in text if char != "\n" and unicodedata.category(char)[0] in "CZ" and char != " "} for argv, text in outputs.items()
    }
    assert {argv: chars for argv, chars in control_characters.items() if chars} == {}
    assert [argv for argv, text in outputs.items() if any(line.startswith("✔ ok") for line in text.split("\n"))] == []
