"""Workloads that call an app by its Service name are found before the app moves, so that their calls can be led to the target."""

from __future__ import annotations

from typing import Any

import pytest

from portkey_migrate.checks import by_id
from portkey_migrate.discovery.inventory import read_inventory
from portkey_migrate.errors import Unreachable
from portkey_migrate.model import CalledService
from portkey_migrate.model.results import CheckResult

from .conftest import APP, Clusters, make_object

NAME = "speedtest.speedtest"


def workload(name: str, *, replicas: int = 1, volumes: list[dict[str, Any]] | None = None, **container: Any) -> dict[str, Any]:
    pods = {"containers": [{"name": "c", **container}], "volumes": volumes or []}
    return make_object("Deployment", name, "home", spec={"replicas": replicas, "selector": {}, "template": {"metadata": {}, "spec": pods}})


def called_services(clusters: Clusters) -> tuple[CalledService, ...]:
    return read_inventory(APP, clusters.context(), "none").called


def callers(clusters: Clusters) -> list[str]:
    return [caller for service in called_services(clusters) for caller in service.callers]


def check_callers(clusters: Clusters) -> CheckResult:
    return by_id("callers-still-reach-the-app").run(clusters.context())


@pytest.mark.parametrize(
    ("text", "named"),
    [
        (NAME, True),
        (f"http://{NAME}:80/x", True),
        (f"http://{NAME}.svc/", True),
        (f"https://{NAME}.example.org", False),
        (f"http://other-{NAME}", False),
        (f"http://{NAME}-2", False),
        ("speedtest", False),
    ],
)
def test_full_service_names_are_found_but_public_host_names_are_not(clusters: Clusters, text: str, named: bool) -> None:  # noqa: FBT001 - pytest passes by keyword
    """The name can be in an environment variable or in an argument."""
    for container in ({"env": [{"name": "URL", "value": text}]}, {"args": [f"--url={text}"]}):
        clusters.source.put(workload("hass", **container))
        assert callers(clusters) == (["Deployment home/hass"] if named else [])


def test_config_map_is_reported_as_the_workload_that_mounts_it(clusters: Clusters) -> None:
    """A ConfigMap that no workload mounts is reported itself, because a program can read it through the API."""
    clusters.source.put(make_object("ConfigMap", "conf", "home", data={"a.yaml": f"broker: {NAME}.svc\n"}))
    assert callers(clusters) == ["ConfigMap home/conf"]
    clusters.source.put(workload("hass", volumes=[{"name": "v", "configMap": {"name": "conf"}}]))
    assert callers(clusters) == ["Deployment home/hass"]


def test_services_that_the_app_calls_are_found(clusters: Clusters) -> None:
    pods = clusters.source.objects["Deployment", "speedtest", "speedtest"]["spec"]["template"]["spec"]
    pods["containers"][0]["args"] = ["--broker=tcp://mosquitto.home.svc.cluster.local:1883", "--other=absent.home"]
    clusters.source.put(make_object("Service", "mosquitto", "home", spec={"ports": [{"name": "mqtt", "port": 1883}]}))
    (service,) = read_inventory(APP, clusters.context(), "none").calls
    assert (service.namespace, service.name, service.ports) == ("home", "mosquitto", {"mqtt": 1883})


def test_check_passes_if_calls_are_led_to_the_target(clusters: Clusters) -> None:
    clusters.source.put(workload("hass", args=[NAME]))
    clusters.inventory = read_inventory(APP, clusters.context(), "none")
    result = check_callers(clusters)
    assert (result.verdict, result.values["callers"]) == ("ok", ["Deployment home/hass"])


def test_caller_that_is_newer_than_the_preparation_is_a_warning(clusters: Clusters) -> None:
    """A workload with 0 replicas does not count."""
    clusters.source.put(workload("off", replicas=0, args=[NAME]))
    assert check_callers(clusters).verdict == "ok"
    clusters.source.put(workload("hass", args=[NAME]))
    result = check_callers(clusters)
    assert (result.verdict, "Deployment home/hass" in result.message) == ("warn", True)


def test_kind_without_list_permission_is_named_in_a_warning(clusters: Clusters, monkeypatch: pytest.MonkeyPatch) -> None:
    """Other errors of the API server are raised."""
    original_list = clusters.source.list
    status = 403

    def list_without_config_maps(kind: str, namespace: str = "") -> Any:
        if kind == "ConfigMap":
            raise Unreachable("the source cluster refuses to show ConfigMaps", status=status)
        return original_list(kind, namespace)

    monkeypatch.setattr(clusters.source, "list", list_without_config_maps)
    result = check_callers(clusters)
    assert (result.verdict, result.message) == ("warn", "these kinds could not be searched for callers of the app: ConfigMap")
    status = 0
    with pytest.raises(Unreachable):
        check_callers(clusters)


def test_service_in_the_namespace_that_leads_to_other_pods_is_not_missed(clusters: Clusters) -> None:
    """Only a Service that selects Pods of the app stops to answer when the app moves."""
    clusters.source.put(workload("hass", args=["--metrics=http://exporter.speedtest.svc"]))
    clusters.source.put(make_object("Service", "exporter", spec={"selector": {"app": "exporter"}}))
    assert check_callers(clusters).verdict == "ok"
    clusters.source.put(make_object("Service", "exporter", spec={"selector": {"app": "speedtest"}}))
    assert check_callers(clusters).verdict == "warn"
