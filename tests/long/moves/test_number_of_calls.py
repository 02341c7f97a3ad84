"""`migrate preflight` reads each cluster once for all apps. A transition reads each object again."""

import json
import multiprocessing
import os
from pathlib import Path

import pytest

from portkey_migrate.commands.session import session
from portkey_migrate.core.model import Change
from portkey_migrate.lab.objects.kinds import KINDS
from tests.support.lab_operator import REPO, lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")

PLAN = REPO / "tests" / "plans" / "two-apps"
MAX_CALLS = 27  # for each cluster, besides one list of each kind, with which the copy of the platform compares them
CALLS_OF_DOCTOR = 8  # for each cluster; a plain `preflight` includes `migrate doctor`
REPLICAS = "spec.replicas"


def test_preflight_of_all_apps_reads_each_cluster_once(tmp_path: Path) -> None:
    with lab_operator(tmp_path, "portkey-apps") as operator:
        result = operator.run_command("preflight", "-o", "json")
        calls = operator.lab.ask("stats")["calls_by_cluster"]
    checked = {check["subject"] for check in json.loads(result.out)["checks"] if not check["subject"].startswith("node/")}
    assert checked == {"K3s", *(f"app/{name}" for name in session.load_plan(REPO).apps)}
    for cluster in ("source", "target"):
        assert 0 < calls[cluster] - CALLS_OF_DOCTOR <= len(KINDS) + MAX_CALLS


def test_transition_reads_each_object_again(tmp_path: Path) -> None:
    """In a process of its own, because the lab's time stands still while a client is connected."""
    with lab_operator(tmp_path, "small", PLAN) as operator:

        def change_an_object_that_was_read() -> None:
            os.environ[session.LAB] = operator.lab.path
            with session.open(PLAN, operator.state, session.Options(yes=True, confirm="two-apps"), lambda _: None) as opened:
                subjects = opened.transitions.subjects
                context = subjects.context(subjects.find(f"app/{next(iter(opened.plan.apps))}"))
                assert context.inventory is not None
                ref = context.inventory.members[0].ref("source")
                observed = context.get(ref)
                before = observed.fields([REPLICAS])
                context.systems["source"].send(Change(ref, before, {REPLICAS: 3}), observed, "test")
                assert (before, context.get(ref).fields([REPLICAS])) == ({REPLICAS: 1}, {REPLICAS: 3})

        process = multiprocessing.get_context("fork").Process(target=change_an_object_that_was_read)
        process.start()
        process.join()
        assert process.exitcode == 0
