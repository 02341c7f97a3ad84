"""The Pods that a drain moves, and the requests that move them."""

from typing import Any

import pytest

from portkey_migrate.commands.report.team import messages
from portkey_migrate.core.cluster.drained_pods import budgets_of, has_to_move, interrupted_pods, is_blocked
from portkey_migrate.core.cluster.names import RELAY_LABEL
from portkey_migrate.core.errors import Conflict
from portkey_migrate.core.model import Change, Observation, Ref
from tests.systems.api_servers import Api, error_reply, reply

DRAIN = Ref("source", "Drain", "", "metal2")
EVICT, RESTART = Change(DRAIN, {"pods": ["x"]}, {"pods": []}), Change(DRAIN, {"blocked": ["x"]}, {"blocked": []})


def pod(name: str, owner: str = "ReplicaSet", *, phase: str = "Running", static: bool = False, deleting: bool = False) -> dict[str, Any]:
    metadata: dict[str, Any] = {"name": name, "namespace": "web", "uid": f"u-{name}", "labels": {"app": name}}
    metadata |= {"ownerReferences": [{"kind": owner, "name": name, "controller": True}]} if owner else {}
    metadata |= {"annotations": {"kubernetes.io/config.mirror": "x"}} if static else {}
    metadata |= {"deletionTimestamp": "2026-01-10T08:00:00Z"} if deleting else {}
    return {"metadata": metadata, "spec": {"nodeName": "metal2"}, "status": {"phase": phase}}


def budget(app: str, *, allowed: int, healthy: int, expected: int) -> dict[str, Any]:
    status = {"disruptionsAllowed": allowed, "currentHealthy": healthy, "expectedPods": expected}
    return {"metadata": {"name": app, "namespace": "web"}, "spec": {"selector": {"matchLabels": {"app": app}}}, "status": status}


def serve(api: Api, pods: list[dict[str, Any]], *budgets: dict[str, Any]) -> None:
    api.on("GET", "/api/v1/pods", reply(200, {"metadata": {}, "items": pods}))
    api.on("GET", "/apis/policy/v1/poddisruptionbudgets", reply(200, {"metadata": {}, "items": list(budgets)}))


@pytest.mark.parametrize(
    ("one", "moves"),
    [
        (pod("a"), True),
        (pod("a", "StatefulSet"), True),
        (pod("a", ""), True),  # a check refuses the drain
        (pod("a", "DaemonSet"), False),
        (pod("a", "Node", static=True), False),
        (pod("a", "Job", phase="Succeeded"), False),
        (pod("a", phase="Failed"), False),
    ],
)
def test_drain_moves_the_same_pods_as_kubectl(one: dict[str, Any], moves: bool) -> None:  # noqa: FBT001 (a parameter of the test)
    assert has_to_move(one) is moves


@pytest.mark.parametrize(
    ("budgets", "blocked"),
    [
        ([], False),
        ([budget("a", allowed=0, healthy=1, expected=1)], True),
        ([budget("a", allowed=0, healthy=1, expected=2)], False),  # a Pod starts elsewhere, so waiting helps
        ([budget("a", allowed=1, healthy=2, expected=2)], False),
        ([budget("b", allowed=0, healthy=1, expected=1)], False),
        ([budget("a", allowed=1, healthy=2, expected=2)] * 2, True),  # Kubernetes refuses every eviction then
    ],
)
def test_budget_that_can_never_be_met_blocks_a_pod(budgets: list[dict[str, Any]], blocked: bool) -> None:  # noqa: FBT001 (a parameter of the test)
    assert is_blocked(budgets_of(pod("a"), budgets)) is blocked


def test_drain_lists_what_is_left_on_the_node(api: Api) -> None:
    serve(api, [pod("b"), pod("a"), pod("gone", deleting=True), pod("safe")], budget("safe", allowed=0, healthy=1, expected=1))
    seen = api.kube().read(DRAIN).object or {}
    assert (seen["pods"], seen["blocked"], seen["ending"]) == (["web/a", "web/b"], ["web/safe"], ["web/gone"])
    assert "fieldSelector=spec.nodeName%3Dmetal2" in api.requests[0].query


def test_eviction_names_the_uid_of_its_pod(api: Api) -> None:
    """A Pod that was created again under the same name is not evicted by a delayed duplicate."""
    serve(api, [pod("a"), pod("b")])
    api.on("POST", "/api/v1/namespaces/web/pods/a/eviction", reply(201))
    kube = api.kube()
    kube.send(EVICT, kube.read(DRAIN), "3.1#1")
    request = api.requests[-1]
    assert request.body["kind"] == "Eviction"
    assert request.body["deleteOptions"] == {"preconditions": {"uid": "u-a"}}
    assert request.headers["X-Portkey-Step"] == "3.1#1"


def test_pod_that_has_to_wait_does_not_stop_the_others(api: Api) -> None:
    """A 429 means that the budget forbids the eviction now."""
    serve(api, [pod("a"), pod("b")])
    api.on("POST", "/api/v1/namespaces/web/pods/a/eviction", error_reply(429, "TooManyRequests", "Cannot evict pod"))
    api.on("POST", "/api/v1/namespaces/web/pods/b/eviction", reply(201))
    kube = api.kube()
    with pytest.raises(Conflict):
        kube.send(EVICT, kube.read(DRAIN), "3.1#1")
    kube.send(EVICT, kube.read(DRAIN), "3.1#2")
    assert [request.path.split("/")[6] for request in api.requests if request.method == "POST"] == ["a", "b"]


def test_only_a_restart_deletes_a_pod_that_its_budget_blocks(api: Api) -> None:
    serve(api, [pod("safe")], budget("safe", allowed=0, healthy=1, expected=1))
    api.on("DELETE", "/api/v1/namespaces/web/pods/safe", reply(200))
    kube = api.kube()
    with pytest.raises(Conflict):
        kube.send(EVICT, kube.read(DRAIN), "3.1#1")
    assert [request for request in api.requests if request.method != "GET"] == []
    kube.send(RESTART, kube.read(DRAIN), "3.2#1")
    assert api.requests[-1].body["preconditions"] == {"uid": "u-safe"}


@pytest.mark.parametrize("kind", ["InstanceManager", "ShareManager"])
@pytest.mark.parametrize("app", [pod("a"), pod("a", deleting=True)])
def test_pod_that_serves_volumes_stays_until_the_apps_have_ended(api, kind, app):
    serve(api, [pod("engines", kind), app])
    seen = api.kube().read(DRAIN).object
    assert (seen["protected"], [*seen["pods"], *seen["ending"]]) == (["web/engines"], ["web/a"])


@pytest.mark.parametrize("change", [EVICT, RESTART])
def test_pod_that_longhorn_protects_is_neither_deleted_nor_evicted(api, change):
    serve(api, [pod("engines", "InstanceManager")], budget("engines", allowed=0, healthy=1, expected=1))
    kube = api.kube()
    with pytest.raises(Conflict):
        kube.send(change, kube.read(DRAIN), "3.1#1")
    assert {request.method for request in api.requests} == {"GET"}


def test_only_attacher_of_longhorn_is_left_to_its_budget(api):
    attacher = pod("csi-attacher")
    attacher["spec"]["serviceAccountName"] = "longhorn-service-account"
    serve(api, [attacher], budget("csi-attacher", allowed=0, healthy=1, expected=1))
    seen = api.kube().read(DRAIN).object
    assert (seen["blocked"], seen["pods"]) == ([], ["web/csi-attacher"])


def test_pod_that_longhorn_has_released_is_evicted(api):
    serve(api, [pod("engines", "InstanceManager")])
    assert api.kube().read(DRAIN).object["pods"] == ["web/engines"]


@pytest.mark.parametrize(
    ("created", "ready", "held"), [("07:59:50", False, ["web/pm-relay-metal2"]), ("07:59:50", True, []), ("07:50:00", False, [])]
)
def test_second_pod_of_a_relay_waits_for_the_first_but_not_forever(api, created, ready, held):
    pods = [replica("pm-relay", "metal2", namespace="web"), replica("pm-relay", "metal3", namespace="web", ready=ready)]
    for relay in pods:
        relay["metadata"] |= {"uid": "u", "labels": {RELAY_LABEL: "web"}, "creationTimestamp": f"2026-01-10T{created}Z"}
    serve(api, pods)
    seen = api.kube().read(DRAIN)
    assert seen.object["held"] == held
    assert interrupted_pods(pods, "metal2") == []
    if held:
        with pytest.raises(Conflict):
            api.kube().send(EVICT, Observation({**seen.object, "pods": held}), "3.1#1")


@pytest.mark.parametrize(("reason", "held"), [("ContainersNotReady", ["coredns/coredns-metal2"]), ("Unschedulable", [])])
def test_last_ready_pod_of_any_workload_waits_for_a_replacement_that_has_a_node(api, reason, held):
    pods = [replica("coredns", "metal2"), replica("coredns", "metal3", ready=False)]
    pods[1]["status"]["conditions"][0]["reason"] = reason
    for server in pods:
        server["metadata"] |= {"uid": "u", "creationTimestamp": "2026-01-10T07:59:50Z"}
    serve(api, pods)
    assert api.kube().read(DRAIN).object["held"] == held


def replica(app: str, node: str, owner: str = "ReplicaSet", namespace: str = "", *, ready: bool = True) -> dict[str, Any]:
    """A Pod of a workload that is named after the app."""
    controller = {"kind": owner, "name": f"{app}-6c8d" if owner == "ReplicaSet" else app, "uid": f"u-{owner}-{app}", "controller": True}
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": str(ready)}]}
    return {
        "metadata": {"name": f"{app}-{node}", "namespace": namespace or app, "ownerReferences": [controller]},
        "spec": {"nodeName": node},
        "status": status,
    }


@pytest.mark.parametrize(
    ("pods", "is_down"),
    [
        ([replica("web", "metal2")], True),
        ([replica("web", "metal2", "StatefulSet")], True),
        ([replica("web", "metal2", namespace="tools")], True),
        ([replica("web", "metal2"), replica("web", "metal1")], False),
        ([replica("web", "metal2"), replica("web", "metal1", ready=False)], True),
        ([replica("web", "metal1")], False),
        ([replica("web", "metal2", "DaemonSet")], False),
    ],
)
def test_app_is_interrupted_if_it_runs_on_no_other_node(pods: list[dict[str, Any]], is_down: bool) -> None:  # noqa: FBT001 (a parameter of the test)
    assert interrupted_pods(pods, "metal2") == (pods[:1] if is_down else [])


def test_message_names_the_apps_that_can_wait_for_room() -> None:
    message = messages.restarting(["jellyfin", "zot"], slow=("jellyfin",))
    assert message.title == "2 apps restart, one after the other"
    assert (
        message.text == "Not available for a moment, usually for less than a minute: jellyfin, zot. "
        "These may stay unavailable until another node has capacity: jellyfin."
    )
