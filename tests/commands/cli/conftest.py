"""Runs the command line in this process, in a new working folder."""

import sys
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import pytest

from portkey_migrate.commands.cli.main import main


class CommandResult(NamedTuple):
    status: int
    out: str
    err: str


@pytest.fixture
def working_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The current directory. It contains an empty folder `phases/`."""
    (tmp_path / "phases").mkdir()
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.fixture
def migrate(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> Callable[..., CommandResult]:
    """Runs a command, for example `migrate("advance", "app", "speedtest")`."""
    monkeypatch.setattr(sys, "argv", ["migrate"])

    def run(*arguments: str) -> CommandResult:
        capsys.readouterr()
        status = main(arguments)
        return CommandResult(status, *capsys.readouterr())

    return run
