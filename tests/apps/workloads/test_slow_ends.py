"""Pods that take long to end."""

from dataclasses import replace
from datetime import timedelta
from types import SimpleNamespace

import pytest

from portkey_migrate.core.ports import CommandResult
from portkey_migrate.data.downtime import downtime_fits_the_limit, stop_fits_the_limit
from portkey_migrate.moves.subjects.waiting import check_until
from tests.support.fake_clock import FakeClock
from tests.support.vaultwarden import NOW, clusters

__all__ = ["clusters"]
DEAF_SHELL = "Name:\tbash\nSigCgt:\t0000000000010002\n"


@pytest.mark.parametrize(
    ("grace", "hook", "status", "verdict"),
    [
        (30, None, DEAF_SHELL, "ok"),
        (600, None, DEAF_SHELL, "block"),
        (600, None, "Name:\tbash\nSigCgt:\t0000000000014002\n", "warn"),
        (600, None, "Name:\ttini\nSigCgt:\t0000000000000000\n", "warn"),
        (600, None, "", "warn"),
        (600, {"exec": {"command": ["stop-server"]}}, DEAF_SHELL, "warn"),
        (600, {"exec": {"command": ["sh", "-c", "sleep 300"]}}, "", "block"),
        (600, {"sleep": {"seconds": 300}}, "", "block"),
        (600, {"sleep": {"seconds": 5}}, "", "warn"),
    ],
)
def test_long_grace_period_blocks_only_if_the_pod_is_known_to_use_it(clusters, grace, hook, status, verdict):
    spec = {"terminationGracePeriodSeconds": grace, "containers": [{"name": "main", "lifecycle": {"preStop": hook}}]}
    clusters.source.get("Pod", "vaultwarden-1")["spec"] |= spec
    context = replace(clusters.context(), rollback_seconds=60.0, runner=lambda *_: CommandResult(0, status, ""))
    assert stop_fits_the_limit(context).verdict == verdict


@pytest.mark.parametrize(("hook", "status", "seconds"), [(None, "", 4), (None, DEAF_SHELL, 34), ({"sleep": {"seconds": 12}}, "", 16)])
def test_estimate_of_a_prepared_app_counts_a_slow_stop(clusters, hook, status, seconds):
    spec = {"terminationGracePeriodSeconds": 30, "containers": [{"name": "main", "lifecycle": {"preStop": hook}}]}
    clusters.source.get("Pod", "vaultwarden-1")["spec"] |= spec
    clusters.inventory = replace(clusters.inventory, volumes=())
    migration = SimpleNamespace(reached=lambda *_: True, passed_entry_check=lambda *_: stop)
    context = replace(clusters.context(), rollback_seconds=60.0, migration=migration, runner=lambda *_: CommandResult(0, status, ""))
    stop = stop_fits_the_limit(context)
    assert stop.values["value"] == downtime_fits_the_limit(context).values["value"] == seconds


@pytest.mark.parametrize(("ends_after", "verdict"), [(601, "ok"), (900, "not-yet")])
def test_rollback_waits_for_the_grace_period_of_a_pod_and_not_for_ever(clusters, ends_after, verdict):
    def watch(_kind, _namespace, _since, timeout):
        clusters.clock.sleep(timeout)
        if clusters.clock.at >= ends_after:
            clusters.source.remove("Pod", "vaultwarden-1")

    clusters.clock, clusters.source.watch = FakeClock(NOW), watch
    clusters.source.get("Pod", "vaultwarden-1")["metadata"]["deletionTimestamp"] = (NOW + timedelta(seconds=600)).isoformat()
    assert check_until(clusters.context(), "source-pods-have-ended").verdict == verdict
