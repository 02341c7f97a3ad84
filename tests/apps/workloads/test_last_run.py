"""Which time a CronJob gets as that of its last run."""

from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from portkey_migrate.apps.workloads.cron_jobs import CarryLastRun
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Observation
from tests.support.journals import EMPTY_PLAN

EARLY, LATE, NOW = "2026-01-01T08:00:00Z", "2026-01-01T09:00:00Z", "2026-01-01T09:30:00Z"
BACK = CarryLastRun("source", "shop", "send", "unsuspend:target/CronJob/send")


def cron_job(last_run):
    return Observation({"spec": {"suspend": True}, "status": {"lastScheduleTime": last_run}})


def is_silent(_ref):
    raise Unreachable("the target cluster does not answer")


def rollback_context(read_target, *, jobs=()):
    target = SimpleNamespace(read=read_target, list=lambda *_: (jobs, "1"))
    systems = {"source": SimpleNamespace(), "target": target}
    clock = SimpleNamespace(now=lambda: datetime(2026, 1, 1, 9, 30, tzinfo=UTC))
    return Context("app/shop", "pm", clock, systems, None, None, plan=EMPTY_PLAN, migration=NothingBegun(), rolling_back=True)


@pytest.mark.parametrize(("here", "there", "written"), [(EARLY, LATE, LATE), (None, LATE, LATE), (LATE, EARLY, None), (EARLY, None, None)])
def test_time_only_moves_forward(here, there, written):
    assert BACK.desired(cron_job(here), rollback_context(lambda _: cron_job(there))).get("status.lastScheduleTime") == written


def test_run_that_the_status_lacks_is_known_from_its_job():
    def job(owner, time=None):
        annotations = {"batch.kubernetes.io/cronjob-scheduled-timestamp": time} if time else {}
        return {"metadata": {"annotations": annotations, "ownerReferences": [{"kind": "CronJob", "name": owner}]}}

    jobs = [job("send", "2026-01-01T10:00:00+01:00"), job("send"), job("other", NOW)]
    assert BACK.desired(cron_job(EARLY), rollback_context(lambda _: cron_job(EARLY), jobs=jobs)) == {"status.lastScheduleTime": LATE}


def test_silent_talos_may_have_made_every_run():
    assert BACK.desired(cron_job(EARLY), rollback_context(is_silent)) == {"status.lastScheduleTime": NOW}


def test_outage_of_talos_skips_no_run():
    def has_an_outage(_ref):
        raise Unreachable("the target cluster does not answer", is_outage=True)

    with pytest.raises(Unreachable):
        BACK.desired(cron_job(EARLY), rollback_context(has_an_outage))
