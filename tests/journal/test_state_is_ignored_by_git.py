"""`git add` in the folder of the plan takes neither the journal nor its key."""

import subprocess

import pytest

from portkey_migrate.journal.writer import Journal
from portkey_migrate.systems.local.real import RealClock, RealIds


def open_and_close(state):
    Journal.open(state, world="real", clock=RealClock(), ids=RealIds()).close()


@pytest.mark.world("subprocess")
@pytest.mark.parametrize("state", ["state", "."])
def test_git_adds_only_the_plan(state, tmp_path):
    home = tmp_path / "repository"
    (home / "phases").mkdir(parents=True)
    (home / "phases/apps.yaml").touch()
    open_and_close(home / state)
    for command in ("init", "add -A", "ls-files"):
        listed = subprocess.run(["git", *command.split()], cwd=home, capture_output=True, text=True, check=True).stdout
    assert listed == "phases/apps.yaml\n"


def test_file_of_the_operator_is_kept(tmp_path):
    (tmp_path / "state").mkdir()
    (tmp_path / "state/.gitignore").write_text("hmac.key\n")
    open_and_close(tmp_path / "state")
    assert (tmp_path / "state/.gitignore").read_text() == "hmac.key\n"
