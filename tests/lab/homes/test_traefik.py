"""Traefik in the lab: which route answers, how it leads to the other cluster, and how to prove that."""

from typing import Any

import pytest

from portkey_migrate.lab.controllers.traefik import RuleError, parse_rule, rule_hosts, rule_matches

from .conftest import ATTIC, CELLAR, Home


def to_service(home: Home, name: str) -> None:
    """Point the Ingress of notes at another Service."""
    rule = home.get("source", "Ingress", "notes", "notes")["spec"]["rules"][0]
    path = {**rule["http"]["paths"][0], "backend": {"service": {"name": name, "port": {"name": "http"}}}}
    home.patch("source", "Ingress", "notes", "notes", {"spec": {"rules": [{**rule, "http": {"paths": [path]}}]}})


def test_an_ingress_is_served_on_both_ports_and_a_route_only_on_its_entry_points(home: Home) -> None:
    assert [home.ask("notes", port=port).status for port in (80, 443)] == [200, 200]
    assert [home.ask("photos", port=port).status for port in (80, 443)] == [200, 404]


def test_unknown_host_gets_a_404_in_plain_text(home: Home) -> None:
    answer = home.ask("nobody")
    assert (answer.status, answer.body, answer.headers["content-type"]) == (404, b"404 page not found\n", "text/plain; charset=utf-8")


def test_changed_route_is_served_at_once_and_the_next_change_after_two_seconds(home: Home) -> None:
    home.copy("notes", "Deployment", "Service", "Ingress", "PersistentVolumeClaim")
    home.forward("notes", CELLAR)
    home.wait(30)
    to_service(home, "away")
    assert home.wait_until(lambda: home.ask("notes").cluster == "target") < 0.2
    to_service(home, "notes")
    assert 1.8 < home.wait_until(lambda: home.ask("notes").cluster == "source") < 2.1


def test_service_without_endpoints_is_503_and_without_a_slice_404(home: Home) -> None:
    home.forward("notes", "")
    home.create("source", "Service", "notes", "bare", {"ports": [{"name": "http", "port": 80}]})
    to_service(home, "away")
    home.wait(3)
    assert (home.ask("notes").status, home.ask("notes").body) == (503, b"no available server\n")
    to_service(home, "bare")
    home.wait(3)
    assert home.ask("notes").status == 404


@pytest.mark.parametrize(
    ("port", "conditions"), [({"name": "other", "port": 80}, {"ready": True}), ({"name": "http", "port": 80}, {})], ids=["port", "ready"]
)
def test_endpoint_needs_the_name_of_the_port_and_an_explicit_condition(home: Home, port: dict[str, Any], conditions: dict[str, Any]) -> None:
    home.forward("notes", CELLAR)
    patch = {"ports": [port], "endpoints": [{"addresses": [CELLAR], "conditions": conditions}]}
    home.patch("source", "EndpointSlice", "notes", "away", patch)
    to_service(home, "away")
    home.wait(3)
    assert home.ask("notes").status == 503


def test_redirect_for_an_unusual_path_proves_which_traefik_answers(home: Home) -> None:
    """The app does not run on the target yet."""
    home.copy("notes", "Service", "Ingress")
    redirect = {"redirectRegex": {"regex": "^.*$", "replacement": "https://proof.invalid/abc"}}
    home.create("target", "Middleware", "notes", "proof", redirect)
    match = "Host(`notes.home.arpa`) && PathPrefix(`/.proof-abc`)"
    service = {"kind": "TraefikService", "name": "noop@internal"}
    route = {"match": match, "kind": "Rule", "services": [service], "middlewares": [{"name": "proof"}]}
    home.create("target", "IngressRoute", "notes", "proof", {"entryPoints": ["web"], "routes": [route]})
    home.forward("notes", CELLAR)
    assert home.ask("notes", "/.proof-abc").cluster == "source"
    to_service(home, "away")
    home.wait(3)
    answer = home.ask("notes", "/.proof-abc")
    assert (answer.status, answer.headers["location"]) == (302, "https://proof.invalid/abc")
    assert home.ask("notes").status == 503


def test_middlewares_of_an_ingress_change_the_path_and_a_missing_one_disables_the_route(home: Home) -> None:
    home.create("source", "Middleware", "notes", "strip", {"stripPrefix": {"prefixes": ["/old"]}})
    name = "traefik.ingress.kubernetes.io/router.middlewares"
    assert home.ask("notes", "/old/healthz").status == 404
    home.patch("source", "Ingress", "notes", "notes", {"metadata": {"annotations": {name: "notes-strip@kubernetescrd"}}})
    home.wait(3)
    assert home.ask("notes", "/old/healthz").body == b"ok"
    home.delete("source", "Middleware", "notes", "strip")
    home.wait(3)
    assert home.ask("notes").body == b"404 page not found\n"


def test_https_to_the_other_cluster_needs_a_transport(home: Home) -> None:
    """The certificate does not contain the address of the endpoint."""
    home.copy("notes", "Deployment", "Service", "Ingress", "PersistentVolumeClaim")
    home.forward("notes", CELLAR, 443, metadata={"annotations": {"traefik.ingress.kubernetes.io/service.serversscheme": "https"}})
    to_service(home, "away")
    home.wait(60)
    assert home.ask("notes").status == 500
    home.create("source", "ServersTransport", "notes", "away", {"insecureSkipVerify": True, "serverName": "notes.home.arpa"})
    transport = {"traefik.ingress.kubernetes.io/service.serverstransport": "notes-away@kubernetescrd"}
    home.patch("source", "Service", "notes", "away", {"metadata": {"annotations": transport}})
    home.wait(3)
    answer = home.ask("notes")
    assert answer.cluster == "target"


def test_servicelb_gives_a_port_to_the_older_service(home: Home) -> None:
    home.create("source", "Service", "notes", "web", {"type": "LoadBalancer", "ports": [{"name": "web", "port": 443}]})
    home.create("source", "Service", "notes", "mqtt", {"type": "LoadBalancer", "ports": [{"name": "mqtt", "port": 1883}]})
    home.wait(5)
    assert home.get("source", "Service", "notes", "web")["status"]["loadBalancer"] == {}
    assert home.get("source", "Service", "notes", "mqtt")["status"]["loadBalancer"]["ingress"][0]["ip"] == ATTIC


def test_rules_are_read_with_their_operators() -> None:
    rule = parse_rule('Host(`a.b`) && (PathPrefix(`/x`) || Path("/y")) && !PathPrefix(`/x/z`)')
    found = [rule_matches(rule, host, path) for host, path in (("a.b", "/xyz"), ("a.b", "/y"), ("a.b", "/y/1"), ("a.b", "/x/z"), ("b.b", "/x"))]
    assert found == [True, True, False, False, False]
    assert list(rule_hosts(rule)) == ["a.b"]
    with pytest.raises(RuleError, match="cannot read"):
        parse_rule("Host(a.b)")
    with pytest.raises(NotImplementedError, match="Header"):
        parse_rule("Header(`a`)")
