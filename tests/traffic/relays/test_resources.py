"""A relay fits the quotas and LimitRanges of its namespace."""

import pytest

from portkey_migrate.traffic.relays.objects import resources_beside


@pytest.mark.parametrize(
    ("hard", "limit_range", "requests", "limits"),
    [
        ({"pods": "9"}, {}, {"cpu": "10m", "memory": "16Mi"}, {"memory": "256Mi"}),
        ({"limits.cpu": "2", "limits.memory": "1Gi"}, {}, {"cpu": "10m", "memory": "16Mi"}, {"cpu": "250m", "memory": "64Mi"}),
        ({"limits.memory": "1Gi"}, {"min": {"memory": "100M"}}, {"cpu": "10m", "memory": "96Mi"}, {"memory": "96Mi"}),
        ({}, {"max": {"cpu": "0.1", "memory": "128Mi"}}, {"cpu": "10m", "memory": "16Mi"}, {"cpu": "100m", "memory": "128Mi"}),
        ({}, {"maxLimitRequestRatio": {"memory": "2"}}, {"cpu": "10m", "memory": "128Mi"}, {"memory": "256Mi"}),
    ],
)
def test_requests_and_limits_are_those_that_the_namespace_admits(hard, limit_range, requests, limits):
    found = resources_beside([{"spec": {"hard": hard}}], [{"spec": {"limits": [{"type": "Container", **limit_range}]}}])
    assert found == {"requests": requests, "limits": limits}
