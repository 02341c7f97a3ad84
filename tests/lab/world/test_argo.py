"""Argo CD's behaviour, with measured durations."""

from typing import Any

import pytest

#: The class in conftest.py.
Operator = Any

APP = "speedtest"


def application(operator: Operator, cluster: str) -> Any:
    return operator.get(cluster, "Application", "argocd", APP)


def seconds_until_self_heal(operator: Operator) -> float:
    """Scale the Deployment to 0, and return the seconds until Argo CD scales it back."""
    operator.scale("source", APP, 0)
    return float(operator.wait_until(lambda: operator.get("source", "Deployment", APP, APP)["spec"]["replicas"] == 1, 400))


def wait_until_idle(operator: Operator) -> None:
    def is_idle() -> bool:
        app = application(operator, "source")
        return "operation" not in app and app["status"]["operationState"]["phase"] != "Running"

    operator.wait_until(is_idle, 30)


def test_self_heal_is_immediate_at_first_and_backs_off_later(operator: Operator) -> None:
    """The delay is 2, 6 and 18 s after the end of the previous sync."""
    assert seconds_until_self_heal(operator) < 0.6
    for delay in (2, 6, 18):
        wait_until_idle(operator)
        ended = operator.world.now
        seconds_until_self_heal(operator)
        assert operator.world.now - ended == pytest.approx(delay, abs=0.7)


def test_back_off_of_self_heal_is_reset_after_a_quiet_period(operator: Operator) -> None:
    """The period is 330 s."""
    seconds_until_self_heal(operator)
    wait_until_idle(operator)
    operator.wait(331)
    assert seconds_until_self_heal(operator) < 0.6


def test_paused_sync_stays_paused_if_the_application_set_tolerates_it(operator: Operator) -> None:
    """The ApplicationSet ignores differences in /spec/syncPolicy."""
    operator.pause_sync("source", APP)
    operator.scale("source", APP, 0)
    operator.wait(600)
    assert "automated" not in application(operator, "source")["spec"]["syncPolicy"]
    assert operator.get("source", "Deployment", APP, APP)["spec"]["replicas"] == 0
    assert application(operator, "source")["status"]["sync"]["status"] == "OutOfSync"


def test_paused_sync_is_reverted_if_the_application_set_does_not_tolerate_it(operator: Operator) -> None:
    """The ApplicationSet enables automation again after 20-60 ms."""
    operator.patch("source", "ApplicationSet", "argocd", "apps", {"spec": {"ignoreApplicationDifferences": None}})
    operator.wait(1)
    operator.pause_sync("source", APP)
    took = operator.wait_until(lambda: "automated" in application(operator, "source")["spec"]["syncPolicy"])
    assert 0.019 <= took <= 0.061


def test_application_set_removes_foreign_annotations(operator: Operator) -> None:
    operator.patch("source", "Application", "argocd", APP, {"metadata": {"annotations": {"portkey-migrate.io/mark": "x"}}})
    operator.wait(1)
    assert "annotations" not in application(operator, "source")["metadata"]


def test_resumed_sync_with_a_refresh_heals_at_once(operator: Operator) -> None:
    """One patch enables automation and requests the refresh."""
    operator.pause_sync("source", APP)
    operator.scale("source", APP, 0)
    operator.wait(60)
    patch = {
        "metadata": {"annotations": {"argocd.argoproj.io/refresh": "normal"}},
        "spec": {"syncPolicy": {"automated": {"prune": True, "selfHeal": True}}},
    }
    operator.patch("source", "Application", "argocd", APP, patch)
    assert operator.wait_until(lambda: "annotations" not in application(operator, "source")["metadata"]) == pytest.approx(0.08, abs=0.03)
    assert operator.wait_until(lambda: operator.get("source", "Deployment", APP, APP)["spec"]["replicas"] == 1) < 1.0


def run_operation(operator: Operator, *, clear_state: bool) -> Any:
    """Sync one Service with an operation, and return the resulting `operationState`."""
    operator.create("target", {"kind": "Namespace", "metadata": {"name": APP}})
    operation = {"info": [{"name": "pm", "value": "K"}], "sync": {"prune": False, "resources": [{"kind": "Service", "name": APP, "namespace": APP}]}}
    patch: dict[str, Any] = {"operation": operation}
    if clear_state:
        patch["status"] = {"operationState": None}
    operator.patch("target", "Application", "argocd", APP, patch)
    operator.wait_until(lambda: "operation" not in application(operator, "target"), 30)
    return application(operator, "target")["status"]["operationState"]


def test_leftover_operation_state_makes_the_next_operation_a_false_success(operator: Operator) -> None:
    """The state comes from a dry run. The new operation then succeeds without a change."""
    state = run_operation(operator, clear_state=False)
    assert state["phase"] == "Succeeded"
    assert state["operation"]["info"] == [{"name": "pm", "value": "K"}]
    assert operator.get("target", "Service", APP, APP) is None


def test_operation_runs_if_the_same_patch_clears_the_operation_state(operator: Operator) -> None:
    """It creates only what `resources` lists."""
    state = run_operation(operator, clear_state=True)
    assert state["message"] == "successfully synced (all tasks run)"
    assert operator.get("target", "Service", APP, APP) is not None
    assert operator.get("target", "Deployment", APP, APP) is None


def test_second_operation_during_a_running_one_is_lost(operator: Operator) -> None:
    """It replaces `operation`, which Argo CD deletes when the first one ends."""
    operator.create("target", {"kind": "Namespace", "metadata": {"name": APP}})
    first = {"info": [{"name": "pm", "value": "first"}], "sync": {}}
    operator.patch("target", "Application", "argocd", APP, {"operation": first, "status": {"operationState": None}})
    operator.wait(0.1)
    operator.patch("target", "Application", "argocd", APP, {"operation": {**first, "info": [{"name": "pm", "value": "second"}]}})
    operator.wait(30)
    assert application(operator, "target")["status"]["operationState"]["operation"]["info"][0]["value"] == "first"
    assert "operation" not in application(operator, "target")


def test_operation_in_a_missing_namespace_fails_with_a_message(operator: Operator) -> None:
    """The option `CreateNamespace` is not set."""
    operator.patch("target", "Application", "argocd", APP, {"spec": {"syncPolicy": {"syncOptions": ["ServerSideApply=true"]}}})
    operator.patch("target", "Application", "argocd", APP, {"operation": {"sync": {}}, "status": {"operationState": None}})
    operator.wait_until(lambda: "operation" not in application(operator, "target"), 30)
    state = application(operator, "target")["status"]["operationState"]
    assert state["phase"] == "Failed"
    assert 'namespaces "speedtest" not found' in state["message"]
