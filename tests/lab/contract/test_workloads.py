"""Deployments with their subresources, Pods under a quota, evictions, Services, Ingresses, Leases and claims."""

from typing import Any

import pytest

from tests.lab.contract.client import Api
from tests.lab.contract.conftest import Eventually


def deployment(name: str, **spec: Any) -> dict[str, Any]:
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "registry.example/app:1"}]}}
    return {"metadata": {"name": name}, "spec": {"selector": {"matchLabels": labels}, "template": template, **spec}}


def pod(name: str, **labels: str) -> dict[str, Any]:
    return {
        "metadata": {"name": name, "labels": labels},
        "spec": {"nodeSelector": {"contract": "nowhere"}, "containers": [{"name": "c", "image": "registry.example/app:1"}]},
    }


def test_deployment_gets_default_values(api: Api, deployments: str, name: str) -> None:
    created = api.post(deployments, deployment(name)).body
    assert created["spec"]["replicas"] == 1
    assert created["spec"]["strategy"]["type"] == "RollingUpdate"
    assert created["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] == 30
    assert created["metadata"]["generation"] == 1


def test_scale_at_zero_has_an_empty_spec(api: Api, deployments: str, name: str) -> None:
    """An absent `replicas` means 0."""
    path = f"{deployments}/{name}"
    api.post(deployments, deployment(name, replicas=0, paused=True))
    scale = api.get(f"{path}/scale").body
    assert (scale["kind"], scale["apiVersion"]) == ("Scale", "autoscaling/v1")
    assert scale["spec"] == {}
    assert scale["status"] == {"replicas": 0, "selector": f"app={name}"}


def test_scale_changes_only_the_replicas(api: Api, deployments: str, name: str) -> None:
    """Each change increases the generation."""
    path = f"{deployments}/{name}"
    api.post(deployments, deployment(name, replicas=0, paused=True))
    assert api.merge(f"{path}/scale", {"spec": {"replicas": 2}}).body["spec"] == {"replicas": 2}
    scale = api.get(f"{path}/scale").body
    scale["metadata"].pop("resourceVersion")
    assert api.put(f"{path}/scale", {**scale, "spec": {"replicas": 3}}).status == 200
    current = api.get(path).body
    assert (current["spec"]["replicas"], current["metadata"]["generation"]) == (3, 3)


def test_scale_with_an_old_version_conflicts(api: Api, deployments: str, name: str) -> None:
    """The message names the Deployment."""
    path = f"{deployments}/{name}"
    api.post(deployments, deployment(name, replicas=0, paused=True))
    error = api.merge(f"{path}/scale", {"metadata": {"resourceVersion": "1"}, "spec": {"replicas": 2}})
    assert (error.status, error.reason) == (409, "Conflict")
    assert error.message.startswith(f'Operation cannot be fulfilled on deployments.apps "{name}": the object has been modified')
    assert error.body["details"] == {"name": name, "group": "apps", "kind": "deployments"}


def test_negative_scale_is_invalid(api: Api, deployments: str, name: str) -> None:
    api.post(deployments, deployment(name, replicas=0, paused=True))
    error = api.merge(f"{deployments}/{name}/scale", {"spec": {"replicas": -1}})
    assert error.status == 422
    assert error.message == f'Scale.autoscaling "{name}" is invalid: spec.replicas: Invalid value: -1: must be greater than or equal to 0'


def test_selector_is_immutable(api: Api, deployments: str, name: str) -> None:
    api.post(deployments, deployment(name, replicas=0, paused=True))
    labels = {"app": name, "more": "x"}
    change = {"spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}}}}
    error = api.merge(f"{deployments}/{name}", change)
    assert (error.status, "field is immutable" in error.message) == (422, True)


def test_status_and_spec_are_updated_separately(api: Api, deployments: str, name: str) -> None:
    """A request to one of them ignores changes to the other."""
    path = f"{deployments}/{name}"
    api.post(deployments, deployment(name, replicas=0, paused=True))
    assert api.merge(path, {"status": {"replicas": 7}}).body.get("status", {}).get("replicas") is None
    response = api.merge(f"{path}/status", {"spec": {"replicas": 9}, "status": {"conditions": [{"type": "Contract", "status": "True"}]}}).body
    assert response["spec"]["replicas"] == 0
    assert "Contract" in [condition["type"] for condition in response["status"]["conditions"]]


def test_deployment_without_a_selector_is_invalid(api: Api, deployments: str, name: str) -> None:
    body = deployment(name)
    del body["spec"]["selector"]
    assert api.post(deployments, body).status == 422


@pytest.mark.controllers
def test_quota_of_zero_pods_blocks_pod_creation(api: Api, name: str, eventually: Eventually) -> None:
    """The quota also rejects a dry run. A high limit allows Pods again."""
    api.post("/api/v1/namespaces", {"metadata": {"name": name}})
    pods, quota = f"/api/v1/namespaces/{name}/pods", f"/api/v1/namespaces/{name}/resourcequotas"
    api.post(quota, {"metadata": {"name": "fence"}, "spec": {"hard": {"pods": "0"}}})
    eventually(lambda: api.post(pods, pod("one"), dryRun="All").status == 403)
    error = api.post(pods, pod("one"))
    assert (error.status, error.reason) == (403, "Forbidden")
    assert error.message == 'pods "one" is forbidden: exceeded quota: fence, requested: pods=1, used: pods=0, limited: pods=0'
    api.merge(f"{quota}/fence", {"spec": {"hard": {"pods": "1000000"}}})
    eventually(lambda: api.post(pods, pod("one"), dryRun="All").status == 201)
    assert api.get(f"{pods}/one").status == 404
    api.delete(f"/api/v1/namespaces/{name}")


def test_pod_without_a_node_is_deleted_at_once(api: Api, pods: str, name: str) -> None:
    """The response contains the Pod."""
    api.post(pods, pod(name))
    deleted = api.delete(f"{pods}/{name}")
    assert (deleted.status, deleted.body["kind"]) == (200, "Pod")
    assert api.get(f"{pods}/{name}").status == 404


def test_eviction_deletes_the_pod(api: Api, pods: str, name: str) -> None:
    """No disruption budget covers it. A dry run changes nothing."""
    api.post(pods, pod(name))
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
    assert api.post(f"{pods}/{name}/eviction", eviction, dryRun="All").status == 201
    assert api.get(f"{pods}/{name}").status == 200
    evicted = api.post(f"{pods}/{name}/eviction", eviction)
    assert (evicted.status, evicted.body["status"]) == (201, "Success")
    assert api.get(f"{pods}/{name}").status == 404


@pytest.mark.controllers
def test_disruption_budget_blocks_an_eviction(api: Api, pods: str, namespace: str, name: str, eventually: Eventually) -> None:
    api.post(pods, pod(name, budget=name))
    running = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    api.merge(f"{pods}/{name}/status", {"status": running})
    budget = {"metadata": {"name": name}, "spec": {"minAvailable": 1, "selector": {"matchLabels": {"budget": name}}}}
    assert api.post(f"/apis/policy/v1/namespaces/{namespace}/poddisruptionbudgets", budget).status == 201
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
    eventually(lambda: api.post(f"{pods}/{name}/eviction", eviction, dryRun="All").status == 429)
    error = api.post(f"{pods}/{name}/eviction", eviction)
    assert (error.status, error.reason) == (429, "TooManyRequests")
    assert error.message == "Cannot evict pod as it would violate the pod's disruption budget."
    assert error.body["details"]["causes"][0]["reason"] == "DisruptionBudget"


def test_service_gets_an_address_and_port_defaults(api: Api, namespace: str, name: str) -> None:
    """The address cannot be changed."""
    path = f"/api/v1/namespaces/{namespace}/services"
    created = api.post(path, {"metadata": {"name": "s" + name[-40:]}, "spec": {"selector": {"a": "b"}, "ports": [{"port": 80}]}})
    assert created.status == 201, created.body
    spec = created.body["spec"]
    assert spec["type"] == "ClusterIP"
    assert spec["clusterIP"].startswith("10.")
    assert spec["ports"] == [{"port": 80, "protocol": "TCP", "targetPort": 80}]
    assert api.merge(f"{path}/{created.body['metadata']['name']}", {"spec": {"clusterIP": "10.43.250.250"}}).status == 422


def test_service_without_ports_is_invalid(api: Api, namespace: str) -> None:
    assert api.post(f"/api/v1/namespaces/{namespace}/services", {"metadata": {"name": "portless"}, "spec": {"selector": {"a": "b"}}}).status == 422


@pytest.mark.parametrize(
    ("path", "message"),
    [
        ({"path": "/"}, "pathType must be specified"),
        ({"path": "x", "pathType": "Prefix"}, "must be an absolute path"),
        ({"path": "/", "pathType": "Sometimes"}, "Unsupported value"),
    ],
)
def test_invalid_ingress_path_is_rejected(api: Api, namespace: str, path: dict[str, str], message: str) -> None:
    backend = {"service": {"name": "s", "port": {"number": 80}}}
    body = {"metadata": {"name": "judged"}, "spec": {"rules": [{"host": "a.example", "http": {"paths": [{**path, "backend": backend}]}}]}}
    error = api.post(f"/apis/networking.k8s.io/v1/namespaces/{namespace}/ingresses", body)
    assert error.status == 422
    assert message in error.message


def test_second_lease_update_with_the_same_version_conflicts(api: Api, namespace: str, name: str) -> None:
    path = f"/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases"
    lease = api.post(path, {"metadata": {"name": name}, "spec": {"holderIdentity": "a", "leaseDurationSeconds": 10}}).body
    assert api.put(f"{path}/{name}", {**lease, "spec": {"holderIdentity": "b"}}).status == 200
    assert api.put(f"{path}/{name}", {**lease, "spec": {"holderIdentity": "c"}}).status == 409


def test_spec_of_a_claim_is_immutable(api: Api, namespace: str, name: str) -> None:
    path = f"/api/v1/namespaces/{namespace}/persistentvolumeclaims"
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "storageClassName": "none"}
    assert api.post(path, {"metadata": {"name": name}, "spec": spec}).body["status"]["phase"] == "Pending"
    error = api.merge(f"{path}/{name}", {"spec": {"storageClassName": "other"}})
    assert (error.status, "spec is immutable after creation" in error.message) == (422, True)
    api.delete(f"{path}/{name}")
