"""The judge notices each kind of fault. The faults are made by hand."""

import math
import shutil
import sqlite3
from contextlib import closing

import pytest

from portkey_migrate.data.copy.copy_pods import deletion_of_kept
from tests.e2e.case import CASES
from tests.e2e.judge import Outage, unexcused
from tests.e2e.judge.users import Answer, ask
from tests.e2e.judge.witness import _writers_of
from tests.e2e.shared_home import in_home
from tests.e2e.site.waiting import wait_for


@in_home("tasks", "notes.yaml")
@pytest.mark.ends_home
def test_judge_notices_each_fault(case):
    judge, source, target, url = case.judge, case.source, case.target, "http://notes.home.arpa/"
    assert case.faults() == []

    source.kubectl("create", "quota", "full", "--namespace=notes", "--hard=pods=0")
    assert "notes/notes gets no Pod on attic" in wait_for("the quota", lambda: list(judge.blocked_pods(source)))[0]
    source.kubectl("delete", "quota", "full", "--namespace=notes")

    with closing(sqlite3.connect(source.volume_folder("notes", "notes") / "notes.db", timeout=60)) as database, database:
        database.execute("delete from ids where id = ?", (min(judge.users[url].saved_ids()),))
    assert "lacks 1 of" in next(judge.faulty_writes())
    for _ in range(2):
        ask("POST", url, headers={"Request-Id": "repeated"})
    assert "saved 1 of its requests more than once" in list(judge.faulty_writes())[1]

    target.kubectl("apply", f"--filename={CASES / 'notes.yaml'}")
    wait_for("two copies", lambda: any("on attic" in fault and "on cellar" in fault for fault in judge.two_writers()))
    source.kubectl("scale", "deployment/notes", "--namespace=notes", "--replicas=2")
    wait_for("two Pods on one volume", lambda: any(fault.count("on attic") == 2 for fault in judge.two_writers()))

    source.kubectl("delete", "ingress/notes", "--namespace=notes")
    assert "now answers (404" in wait_for("another answer", lambda: list(judge.changed_answers()))[0]
    source.kubectl("create", "quota", "full", "--namespace=notes", "--hard=pods=0")
    wait_for("the quota", lambda: list(judge.blocked_pods(source)))
    assert {fault.partition(":")[0] for fault in case.faults()} == {"lost writes", "two writers", "failed requests", "changed answer", "blocked Pods"}
    assert list(judge.failed_requests({url: [Outage(0, math.inf)]})) == []
    assert list(judge.failed_requests({url: [Outage(0, 1)], "another": [Outage(0, math.inf)]})) != []


def test_downtime_excuses_a_failure_only_if_it_outlasts_the_wait():
    refused, forgotten, early = Answer(101, 101, 502, {}), Answer(101, 131, 502, {}), Answer(97, 127, 502, {})
    failed = [refused, forgotten, early]
    assert unexcused(failed, [Outage(100, 104, wait=30)]) == failed
    assert unexcused(failed, [Outage(100, 128, wait=30)]) == [refused, forgotten]
    assert unexcused(failed, [Outage(100, 130, wait=30)]) == []


@pytest.mark.parametrize(
    ("command", "writers"),
    [
        (deletion_of_kept(".portkey-migrate-kept-pm-ee0a-7.tar"), []),
        (deletion_of_kept("orders.tar"), ["pm-discard"]),
        (["/usr/bin/crun", "--cgroup-manager=disabled", "create"], []),
        (["runc", "init"], []),
        (["sh", "-c", "/usr/bin/crun --version"], ["pm-discard"]),
    ],
)
def test_process_with_a_volume_is_a_writer_unless_it_creates_its_container_or_deletes_only_kept_files(tmp_path, command, writers):
    """A real Pod ends too soon to be seen each time, so the folder has the files of its process in /proc."""
    (tmp_path / "mountinfo").write_text("1 0 0:1 / /etc/hostname rw\n2 0 0:1 /attic/var/storage/pvc-1_queue_queue /volume rw\n")
    (tmp_path / "cmdline").write_text("".join(f"{word}\0" for word in command))
    (tmp_path / "root/etc").mkdir(parents=True)
    (tmp_path / "root/etc/hostname").write_text("pm-discard\n")
    assert [writer.pod for writer, _path in _writers_of(tmp_path)] == writers


def test_judge_notices_a_status_and_a_guard_that_users_contradict(case, tmp_path):
    """A script in front of `migrate` falsifies one of the two commands."""
    case.deploy("notes.yaml")
    case.init_as_written()
    case.migrate("advance app notes --to protected -y")
    assert case.faults() == []
    real, script = shutil.which("migrate", path=case.environment["PATH"]), tmp_path / "migrate"
    case.environment["PATH"] = f"{tmp_path}:{case.environment['PATH']}"

    def faults_with(verb, replacement):
        script.write_text(f'#!/bin/sh\nif [ "$1" = {verb} ]; then {replacement}; else {real} "$@"; fi\n')
        script.chmod(0o755)
        case.reports.faults.clear()
        case.migrate("history")
        return [fault.removesuffix(", after `migrate history`") for fault in case.faults() if fault.startswith("wrong")]

    for side in ("none", "source"):
        false_status = f"""{real} "$@" | jq '.apps[].serves = "{side}"'"""
        assert faults_with("status", false_status) == [f"wrong status: it says that {side} serves notes, but users reach target"]
    assert faults_with("guard", "echo notes is down; exit 9") == ["wrong guard: it says 'notes is down', but users are served"]

    case.source.kubectl("delete", "ingress/notes", "--namespace=notes")
    wait_for("the end of the route", lambda: ask("GET", "http://notes.home.arpa/").status == 404)
    assert faults_with("guard", "true") == ["wrong guard: it finds nothing, but notes does not answer"]
