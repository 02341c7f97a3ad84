"""A rollback by hand is noticed although the app has no Pod at that moment."""

from dataclasses import replace

import pytest

from portkey_migrate.apps.workloads.running_app import runs_only_on_k3s
from portkey_migrate.commands.session.guard import _started_again
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Member
from portkey_migrate.journal.rows import Subject
from tests.support.fake_cluster import FakeCluster
from tests.support.inventories import make_inventory
from tests.support.journals import EMPTY_PLAN

SIDES = ("source", "target")


def context_with(scheduled, pods_on_k3s=()):
    pods = {"source": pods_on_k3s, "target": ()}
    cron_job = {"kind": "CronJob", "metadata": {"name": "fetch", "namespace": "mail"}}
    clusters = {side: FakeCluster([{**cron_job, "spec": {"suspend": side not in scheduled}}, *pods[side]]) for side in SIDES}
    inventory = replace(make_inventory("mail"), members=(Member("CronJob", "fetch", 0, "mail", {"spec.suspend": False}),))
    identity = {side: side for side in SIDES}
    return Context("app/mail", "", None, clusters, None, None, inventory=inventory, plan=EMPTY_PLAN, migration=NothingBegun(), identity=identity)


@pytest.mark.parametrize("scheduled", [(), ("source",), ("target",), SIDES])
def test_cron_job_runs_where_it_is_not_suspended(scheduled):
    assert runs_only_on_k3s(context_with(scheduled)) == (scheduled == ("source",))


def test_pod_on_k3s_counts_although_the_cron_job_is_also_scheduled_on_talos():
    owners = [{"kind": "Job", "name": "fetch-1"}]
    pod = {"kind": "Pod", "metadata": {"name": "fetch-1-a", "namespace": "mail", "ownerReferences": owners}, "status": {"phase": "Running"}}
    assert runs_only_on_k3s(context_with(SIDES, [pod]))


@pytest.mark.parametrize(("side", "titles"), [("source", ["mail runs on K3s again"]), ("target", [])])
def test_guard_reports_an_idle_cron_job_that_is_back_on_k3s(side, titles):
    findings = _started_again(Subject("app", "mail", "protected", 0), context_with([side]))
    assert [finding.message.title for finding in findings] == titles
