"""Request routing, also from one ingress to the other, as in a move that an earlier release has begun."""

from typing import Any

from portkey_migrate.lab.network.traffic import fetch, request

#: The class in conftest.py.
Operator = Any

APP, HOST = "speedtest", "speedtest.themainfreak.com"
SOURCE, TARGET = "192.168.0.224", "192.168.0.160"
NGINX = "nginx.ingress.kubernetes.io/"
UPSTREAM = {NGINX + "backend-protocol": "HTTPS"}


def ingress(name: str, path: str, path_type: str, service: str, port: int, annotations: dict[str, str]) -> dict[str, Any]:
    backend = {"service": {"name": service, "port": {"number": port}}}
    rule = {"host": HOST, "http": {"paths": [{"path": path, "pathType": path_type, "backend": backend}]}}
    spec = {"ingressClassName": "nginx", "rules": [rule], "tls": [{"hosts": [HOST], "secretName": f"{APP}-tls"}]}
    return {"kind": "Ingress", "metadata": {"name": name, "namespace": APP, "annotations": annotations}, "spec": spec}


def prepare(operator: Operator) -> None:
    """Create the objects of the state `prepared`: the app on the target with a quota of 0 Pods, and the route to it."""
    operator.create("target", {"kind": "Namespace", "metadata": {"name": APP}})
    operator.fence("target", APP, "0")
    for name in (f"{APP}-secret", f"{APP}-tls"):
        secret = operator.get("source", "Secret", APP, name)
        operator.create("target", {"kind": "Secret", "metadata": {"name": name, "namespace": APP}, "type": secret["type"], "data": secret["data"]})
    operator.patch("target", "Application", "argocd", APP, {"operation": {"sync": {}}, "status": {"operationState": None}})
    operator.wait_until(lambda: operator.get("target", "Ingress", APP, APP) is not None)
    operator.scale("target", APP, 0)
    ports = [{"name": "ingress", "port": 443, "protocol": "TCP", "targetPort": 443}]
    operator.create("source", {"kind": "Service", "metadata": {"name": "pm-proxy", "namespace": APP}, "spec": {"ports": ports}})
    labels = {"kubernetes.io/service-name": "pm-proxy"}
    endpoints = [{"addresses": [TARGET], "conditions": {"ready": True}}]
    endpoint_slice = {
        "kind": "EndpointSlice",
        "metadata": {"name": "pm-proxy", "namespace": APP, "labels": labels},
        "addressType": "IPv4",
        "endpoints": endpoints,
    }
    operator.create("source", {**endpoint_slice, "ports": [{"name": "ingress", "port": 443, "protocol": "TCP"}]})
    redirect = {NGINX + "temporal-redirect": "https://pm-ab12-1.portkey-migrate.invalid/"}
    operator.create("target", ingress("pm-probe", "/.pm-ab12-1", "Exact", APP, 8080, redirect))
    annotations = {**UPSTREAM, NGINX + "use-regex": "true", NGINX + "rewrite-target": "/$2"}
    operator.create("source", ingress("pm-probe", "/.portkey-migrate(/|$)(.*)", "ImplementationSpecific", "pm-proxy", 443, annotations))
    operator.wait(10)


def route(operator: Operator, annotations: dict[str, str]) -> None:
    current = operator.get("source", "Ingress", APP, APP)
    rule = current["spec"]["rules"][0]
    paths = [{**path, "backend": {"service": {"name": "pm-proxy", "port": {"number": 443}}}} for path in rule["http"]["paths"]]
    operator.patch("source", "Ingress", APP, APP, {"metadata": {"annotations": annotations}, "spec": {"rules": [{**rule, "http": {"paths": paths}}]}})


def test_source_serves_users_with_the_certificate_of_the_app(operator: Operator) -> None:
    """An unknown host gets status 404 and the default certificate."""
    response, unknown_host = fetch(operator.world, SOURCE, HOST, "/"), fetch(operator.world, SOURCE, "nobody.themainfreak.com", "/")
    assert (response["status"], response["body"]) == (200, "<title>Speedtest</title>")
    assert unknown_host["status"] == 404
    assert response["certificate"] != unknown_host["certificate"]


def test_request_to_an_unused_address_has_status_0_and_an_error(operator: Operator) -> None:
    response = fetch(operator.world, "192.168.0.9", HOST, "/")
    assert response["status"] == 0
    assert response["error"]


def test_probe_reaches_the_target_through_the_address_of_the_source(operator: Operator) -> None:
    """Only the target returns this redirect, and it needs no running Pod. The path of the app still leads to the source."""
    prepare(operator)
    response = fetch(operator.world, SOURCE, HOST, "/.portkey-migrate/.pm-ab12-1")
    assert (response["status"], response["headers"]["location"]) == (302, "https://pm-ab12-1.portkey-migrate.invalid/")
    assert fetch(operator.world, SOURCE, HOST, "/.portkey-migrate/")["status"] == 503
    assert fetch(operator.world, SOURCE, HOST, "/.pm-ab12-1")["status"] == 404
    assert request(operator.world, SOURCE, HOST, "/").cluster == "source"


def test_http_request_to_the_tls_port_of_the_target_is_a_bad_request(operator: Operator) -> None:
    """The annotation `backend-protocol: HTTPS` is missing."""
    prepare(operator)
    operator.pause_sync("source", APP)
    route(operator, {})
    operator.wait(10)
    assert fetch(operator.world, SOURCE, HOST, "/")["status"] == 400


def test_move_and_return_in_the_right_order_cause_no_outage(operator: Operator) -> None:
    """The route changes while both sides serve."""
    users = operator.world.environment.users
    prepare(operator)
    operator.fence("target", APP, "1000000")
    operator.scale("target", APP, 1)
    operator.wait_until(lambda: bool(operator.pods("target", APP, ready=True)))
    operator.wait_until(lambda: fetch(operator.world, SOURCE, HOST, "/.portkey-migrate/")["status"] == 200)
    operator.pause_sync("source", APP)
    before = operator.get("source", "Ingress", APP, APP)
    route(operator, UPSTREAM)
    took = operator.wait_until(lambda: users.serving_cluster(operator.world, APP) == "target")
    assert 0.4 <= took <= 3.4
    operator.scale("source", APP, 0)
    operator.wait(150)
    assert fetch(operator.world, SOURCE, HOST, "/.pm-ab12-1")["status"] == 302
    operator.scale("source", APP, 1)
    operator.wait_until(lambda: bool(operator.pods("source", APP, ready=True)))
    operator.wait(1.1)
    removed = dict.fromkeys(UPSTREAM)
    operator.patch("source", "Ingress", APP, APP, {"metadata": {"annotations": removed}, "spec": {"rules": before["spec"]["rules"]}})
    operator.wait_until(lambda: users.serving_cluster(operator.world, APP) == "source")
    operator.fence("target", APP, "0")
    operator.scale("target", APP, 0)
    operator.wait(60)
    assert users.outages(APP, operator.world.started, operator.world.now) == []
    acknowledged = users.answered_requests(APP, operator.world.started, operator.world.now)
    assert acknowledged["target"] >= 140
    assert acknowledged["source"] > 60


def test_order_of_the_runbook_causes_an_outage(operator: Operator) -> None:
    """The runbook stops the source before it changes the route."""
    users = operator.world.environment.users
    prepare(operator)
    operator.fence("target", APP, "1000000")
    operator.pause_sync("source", APP)
    operator.scale("source", APP, 0)
    operator.scale("target", APP, 1)
    operator.wait_until(lambda: bool(operator.pods("target", APP, ready=True)))
    route(operator, UPSTREAM)
    operator.wait(20)
    outages = users.outages(APP, operator.world.started, operator.world.now)
    assert sum(end - start for start, end in outages) > 0.5
