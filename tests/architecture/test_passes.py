"""A long run goes on where an earlier one has stopped, and the record never claims a pass for other code. Git and pytest are the real ones."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.passes import __main__ as proved
from tests.passes import record
from tests.passes.plugin import name_of
from tests.passes.record import Run

pytestmark = pytest.mark.world("subprocess")


def commit(folder, text):
    (folder / "portkey_migrate" / "code.py").write_text(text)
    for words in (["add", "--all"], ["-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "--message", "Change"]):
        subprocess.run(["git", *words], cwd=folder, check=True, capture_output=True)


@pytest.fixture
def start(tmp_path, monkeypatch):
    """Starts a run in a repository of its own, with these variables."""
    (tmp_path / "portkey_migrate").mkdir()
    (tmp_path / "passes.json").write_text("{}")
    subprocess.run(["git", "init"], cwd=tmp_path, check=True, capture_output=True)
    commit(tmp_path, "first")

    def run(**variables):
        for name in ("SAMPLE", "SKIP_PASSED"):
            monkeypatch.setenv(name, variables.get(name, ""))
        return Run.of("moves", tmp_path, tmp_path / "passes.json")

    return run


def test_pass_counts_for_its_tree_or_since_a_named_commit(start, tmp_path):
    start().record("a", 3.4, has_passed=True)
    assert [start(SKIP_PASSED="HEAD").skips(name) for name in "ab"] == [True, False]
    assert not start().skips("a")
    commit(tmp_path, "second")
    assert [start(SKIP_PASSED=since).skips("a") for since in ("HEAD", "HEAD~1")] == [False, True]
    with pytest.raises(SystemExit, match="Git does not know the commit 1"):
        start(SKIP_PASSED="1")


def test_failure_ends_an_earlier_pass(start):
    start().record("a", 1, has_passed=True)
    start().record("a", 1, has_passed=False)
    assert not start(SKIP_PASSED="HEAD").skips("a")


def test_edited_package_neither_records_nor_skips(start, tmp_path):
    start().record("a", 1, has_passed=True)
    (tmp_path / "portkey_migrate" / "code.py").write_text("edited")
    edited = start(SKIP_PASSED="HEAD")
    edited.record("b", 1, has_passed=True)
    assert (edited.skips("a"), "No pass was recorded" in edited.summary(0)) == (False, True)
    assert [*record.read("moves", tmp_path / "passes.json")] == [record.id_of("a")]


def test_sample_neither_records_nor_skips(start, tmp_path):
    start().record("a", 1, has_passed=True)
    sample = start(SAMPLE="ci", SKIP_PASSED="HEAD")
    sample.record("a", 1, has_passed=False)
    assert (sample.skips("a"), start(SKIP_PASSED="HEAD").skips("a")) == (False, True)


def test_pytest_continues_with_what_has_failed_or_was_skipped(start, tmp_path):
    (tmp_path / "test_some.py").write_text("import pytest\ndef test_good(): pass\ndef test_bad(): assert 0\ndef test_absent(): pytest.skip()\n")
    (tmp_path / "here.py").write_text(
        "from pathlib import Path\nfrom tests.passes.record import Run\nRun.of.__func__.__defaults__ = (Path.cwd(), Path('passes.json'))\n"
    )
    command = [sys.executable, "-m", "pytest", "-p", "here", "-p", "tests.passes.plugin", "--suite=moves", "-p", "no:randomly", "--quiet"]
    variables = os.environ | {"SAMPLE": "", "SKIP_PASSED": "HEAD", "PYTHONPATH": str(record.REPOSITORY)}
    ends = [subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False).stdout for _ in range(2)]
    assert "1 failed, 1 passed, 1 skipped" in ends[0]
    assert "1 failed, 1 skipped, 1 deselected" in ends[1]


def test_group_of_xdist_is_no_part_of_a_name():
    assert [name_of(nodeid) for nodeid in ("a.py::test[x@all]@group", "a.py::test[x@all]")] == ["a.py::test[x@all]"] * 2


def test_row_counts_only_tests_that_exist_on_the_trees_that_count():
    passes = {record.id_of("a"): record.Pass("new", 120), record.id_of("b"): record.Pass("old", 60), record.id_of("gone"): record.Pass("new", 60)}
    assert proved.row("moves", ["a", "b", "c"], passes, {"new": "abc"}).split() == ["moves", "3", "1", "2", "1", "on", "abc"]


def test_each_suite_of_the_makefile_is_counted_and_recorded(repo):
    makefile = Path(repo, "Makefile").read_text()
    suites = " ".join(re.findall(r"^\w+_SUITES := (.+)", makefile, re.MULTILINE)).split()
    assert {*suites, "clusters/kube-proxy"} == proved.SUITES.keys() >= json.loads(record.FILE.read_text()).keys()


def test_name_is_the_same_in_each_checkout():
    assert name_of(f"test_a.py::test_b[{record.REPOSITORY}/tests/plan.yaml]") == "test_a.py::test_b[tests/plan.yaml]"


@pytest.mark.parametrize(
    ("nodeid", "name"), [("test_a.py::test_b[late@all]", "test_a.py::test_b[late@all]"), ("test_a.py::test_b@group", "test_a.py::test_b")]
)
def test_name_has_no_group_of_xdist(nodeid, name):
    assert name_of(nodeid) == name
