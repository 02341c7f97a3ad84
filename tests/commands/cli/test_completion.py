"""Shell completion, in a real bash with the script that click generates."""

import os
import shutil
import subprocess
import sys
from functools import cache
from pathlib import Path

import pytest

from benchmarks.journals import make
from portkey_migrate.commands.cli.subjects import KIND_NAMES
from portkey_migrate.commands.session.session import load_plan
from portkey_migrate.core.plan import names

pytestmark = pytest.mark.world("subprocess")
PRESS_TAB = """
COMP_WORDS=(migrate "$@") COMP_CWORD=$#
_migrate_completion migrate
echo "${COMPREPLY[@]}"
"""


@pytest.fixture
def folder(tmp_path, repo):
    return shutil.copytree(repo / "tests/plans/two-apps", tmp_path / "home")


def run_bash(script, *arguments, folder):
    environment = {**os.environ, "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    bash = subprocess.run(["bash", "-c", script, "bash", *arguments], cwd=folder, env=environment, capture_output=True, text=True, check=True)
    assert bash.stderr == ""
    return bash.stdout


@cache
def completion_script():
    return run_bash("_MIGRATE_COMPLETE=bash_source migrate", folder="/")


def offered(line, folder):
    return run_bash(completion_script() + PRESS_TAB, *line.split(" "), folder=folder).split()


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("adv", ["advance"]),
        ("advance ", list(KIND_NAMES)),
        ("rollback a", ["app", "all"]),
        ("advance app ", ["alpha", "beta"]),
        ("status app/b", ["app/beta"]),
        ("advance app alpha ", []),
        ("advance --dr", ["--dry-run"]),
        ("resolve 1.1 --as ", ["done", "undone"]),
        ("advance app alpha --to prep", ["prepared"]),
        ("rollback app/alpha --to pl", ["planned"]),
        ("advance phase one --to cl", ["closed"]),
        ("advance nothing --to ", []),
        ("rehearse --scenario etcd-snapshot-too", ["etcd-snapshot-too-old"]),
        ("status -o j", ["json"]),
        ("roles s", ["source"]),
        ("lab w", ["wait"]),
        ("lab up --world portkey-start-", ["portkey-start-apps"]),
        ("rehearse --world at", ["attic"]),
        ("advnace app x", []),
    ],
)
def test_words_are_completed_before_a_journal_exists(folder, line, words):
    assert offered(line, folder) == words
    assert not (folder / "state").exists()


def test_names_come_from_the_folder_that_is_named_before_the_verb(folder):
    assert offered("-C home plan app a", folder.parent) == ["alpha"]
    assert offered("plan app a", folder.parent) == []


def test_subject_that_only_the_journal_has_is_completed(folder):
    make(folder / "state", 1)
    assert offered("rollback app a", folder) == ["alpha", "app-00000"]


def test_plan_with_faults_gives_the_names_that_are_safe_in_a_shell(folder):
    (folder / "phases/apps.yaml").write_text('apps: {alpha: {method: {decide: [copy]}}, "a;b": {}, "a\\e[2J": {}}')
    assert offered("advance app ", folder) == ["alpha"]


def test_names_are_those_of_the_loaded_plan(repo):
    assert set(names.read_subject_names(repo)) == set(load_plan(repo).subjects())
