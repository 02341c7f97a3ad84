"""Verdict, fingerprint and differences."""

from typing import Any

import pytest

from portkey_migrate.lab.verdict.fingerprint import allowed, differences, fingerprint, normalized
from portkey_migrate.lab.verdict.judge import double_effects, leftovers, verdict

Operator = Any
APP = "speedtest"


def verdict_for(operator: Operator, state: str, **more: Any) -> dict[str, Any]:
    return verdict(operator.world, {"apps": [{"name": APP, "method": "stateless", "state": state}], "expected": {f"app/{APP}": state}, **more})


def test_unchanged_world_is_clean(operator: Operator) -> None:
    operator.wait(200)
    result = verdict_for(operator, "planned")
    assert (result["verdict"], result["reasons"]) == ("clean", [])
    assert result["apps"][0]["acknowledged"] == {"source": 200, "target": 0}


def test_outage_is_measured_and_reported(operator: Operator) -> None:
    operator.pause_sync("source", APP)
    operator.scale("source", APP, 0)
    operator.wait(60)
    result = verdict_for(operator, "planned")
    assert result["verdict"] == "not-clean"
    assert 45 < result["apps"][0]["outage_seconds"] < 60
    assert any("the longest outage" in reason for reason in result["reasons"])
    assert any("served by none" in reason for reason in result["reasons"])


def test_each_outage_is_compared_with_the_limit_separately(operator: Operator) -> None:
    """Two outages of less than a minute are within a limit of 60 s. `outage_seconds` is their sum."""
    operator.pause_sync("source", APP)
    for _ in range(2):
        operator.scale("source", APP, 0)
        operator.wait(50)
        operator.scale("source", APP, 1)
        operator.wait(60)

    def with_limit(seconds: float) -> dict[str, Any]:
        return verdict(operator.world, {"apps": [{"name": APP, "method": "handover", "state": "", "outage_budget_seconds": seconds}]})

    result = with_limit(60)
    assert result["reasons"] == []
    assert result["apps"][0]["outage_seconds"] > 60
    longest = max(end - start for start, end in operator.world.environment.users.outages(APP, operator.world.started, operator.world.now))
    assert with_limit(30)["reasons"] == [f"the longest outage of {APP} took {longest:.1f} s (limit 30 s)"]


def test_waits_of_the_tool_during_an_outage_are_reported_separately(operator: Operator) -> None:
    """Waits outside an outage do not count."""
    operator.world.chosen_waits.append((operator.world.now + 1, 9.0))  # before the outage
    operator.pause_sync("source", APP)
    operator.scale("source", APP, 0)
    operator.wait(30)
    operator.world.chosen_waits += [(operator.world.now - 2, 0.25), (operator.world.now - 1, 0.5)]
    assert verdict_for(operator, "planned")["apps"][0]["engine_outage_seconds"] == 0.75


def test_step_that_changes_an_object_in_two_attempts_is_a_double_effect(operator: Operator) -> None:
    for attempt, replicas in enumerate((3, 4), 1):
        operator.patch("source", "Deployment", APP, APP, {"spec": {"replicas": replicas}}, token=f"7.2#{attempt}")
    assert double_effects(operator.world) == ["7.2 on source/Deployment/speedtest/speedtest 2 times"]


def test_repeated_patch_without_a_change_is_not_a_double_effect(operator: Operator) -> None:
    """A change by another step is not one either."""
    for token in ("7.2#1", "7.2#2"):
        operator.patch("source", "Deployment", APP, APP, {"spec": {"replicas": 3}}, token=token)
    operator.patch("source", "Deployment", APP, APP, {"spec": {"replicas": 1}}, token="7.3#1")
    assert double_effects(operator.world) == []


def test_leftover_quota_of_the_tool_is_not_clean_in_state_planned(operator: Operator) -> None:
    operator.fence("source", APP, "1000000")
    operator.wait(5)
    assert [leftover["object"] for leftover in leftovers(operator.world)] == ["source/ResourceQuota/speedtest/pm-fence"]
    assert verdict_for(operator, "planned")["reasons"] == ["not removed: source/ResourceQuota/speedtest/pm-fence"]


@pytest.mark.parametrize("kind", ["Pod", "Middleware", "ServersTransport"])
def test_leftover_of_any_kind_is_not_clean(operator: Operator, kind: str) -> None:
    spec = {"containers": [{"name": "copy", "image": "docker.io/library/python:3.13-slim"}]} if kind == "Pod" else {}
    operator.create("source", {"kind": kind, "metadata": {"name": "pm-x", "namespace": APP}, "spec": spec})
    operator.wait(5)
    assert verdict_for(operator, "planned")["reasons"] == [f"not removed: source/{kind}/speedtest/pm-x"]


def test_unexpected_difference_is_reported_with_its_object_and_field(operator: Operator) -> None:
    before = normalized(operator.world)
    operator.patch("source", "ConfigMap", APP, f"{APP}-config", {"metadata": {"labels": {"x": "y"}}})
    result = verdict_for(operator, "planned", differences=differences(before, operator.world))
    assert result["reasons"] == ["unexpected difference: source/ConfigMap/speedtest/speedtest-config metadata.labels.x"]


def test_replaced_pod_does_not_change_the_fingerprint(operator: Operator) -> None:
    """Its name, address and start time differ."""
    before, name = fingerprint(operator.world), operator.pods("source", APP)[0]["metadata"]["name"]
    operator.delete("source", "Pod", APP, name)
    operator.wait(60)
    assert operator.pods("source", APP)[0]["metadata"]["name"] != name
    assert fingerprint(operator.world) == before


def test_fingerprint_does_not_depend_on_keys_of_the_tool(operator: Operator) -> None:
    """Each key is replaced with K."""
    before = normalized(operator.world)
    fingerprints = []
    for key in ("pm-ab12-1", "pm-ab12-7"):
        operator.create(
            "source", {"kind": "ConfigMap", "metadata": {"name": key, "namespace": APP, "annotations": {"portkey-migrate.io/made-by": key}}}
        )
        fingerprints.append(fingerprint(operator.world))
        assert [difference["object"] for difference in differences(before, operator.world)] == [f"source/ConfigMap/{APP}/K"]
        operator.delete("source", "ConfigMap", APP, key)
    assert fingerprints[0] == fingerprints[1]


def test_difference_in_a_secret_contains_no_value(operator: Operator) -> None:
    before = normalized(operator.world)
    old_value = operator.get("source", "Secret", APP, f"{APP}-secret")["data"]["STATS_PASSWORD"]
    operator.patch("source", "Secret", APP, f"{APP}-secret", {"data": {"STATS_PASSWORD": "bmV3"}})
    line = differences(before, operator.world)[0]
    assert line["field"] == "data.STATS_PASSWORD"
    assert old_value not in str(line)


def test_allowed_differences_have_a_reason_and_no_wildcard() -> None:
    for line in allowed():
        assert "*" not in line.object + line.field
        assert len(line.reason) > 20
