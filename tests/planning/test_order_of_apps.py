"""`migrate init` orders the apps as an owner would."""

import pytest

from portkey_migrate.planning.for_the_lab.simulated_apps import SimulatedObjects
from tests.moves.order.homes import App, Machine, Planned
from tests.support.manifests import website, workload

MACHINES = (Machine("attic", is_server=True), Machine("cellar"))


def order_of(folder, *parts):
    order = Planned(folder, *MACHINES, App("blog"), *parts).home.order
    assert not order.stops
    return [app for wave in order.waves for app in wave.apps]


def calling(name, *others):
    return website(name, name, env=[f"http://{other}.{other}.svc" for other in others])


def external_dns(policy):
    container = {"name": "main", "image": "registry.k8s.io/external-dns/external-dns:v0.20.0", "args": [f"--policy={policy}", "--token=secret"]}
    return workload("Deployment/external-dns/external-dns", pods={"containers": [container]})


def test_passwords_and_home_automation_move_last(tmp_path):
    critical = ("homeassistant", "mosquitto", "vaultwarden", "zigbee2mqtt")
    order = order_of(tmp_path, *map(App, critical), App("photos", data_on="attic", size=100), App("wiki"))
    assert order[:3] == ["photos", "blog", "wiki"]
    assert [app for app in order if app != "vaultwarden"][3:] == ["mosquitto", "zigbee2mqtt", "homeassistant"]


def test_app_follows_those_that_it_calls_and_does_not_draw_them_forward(tmp_path):
    order = order_of(tmp_path, *calling("generator", "vaultwarden"), App("vaultwarden"), *calling("cart", "stock"), App("stock"), App("wiki"))
    assert order[1:] == ["stock", "cart", "wiki", "vaultwarden", "generator"]


def test_apps_that_call_each_other_get_an_order(tmp_path):
    assert order_of(tmp_path, *calling("hen", "egg"), *calling("egg", "hen")) == ["blog", "egg", "hen"]


@pytest.mark.parametrize(("policy", "last"), [("sync", "external-dns"), ("upsert-only", "vaultwarden")])
def test_external_dns_that_deletes_records_follows_all_apps_with_host_names(tmp_path, policy, last):
    assert order_of(tmp_path, external_dns(policy), App("vaultwarden"))[-1] == last


def test_lab_gets_the_policy_of_external_dns_and_no_other_argument(tmp_path):
    assignment = Planned(tmp_path, *MACHINES, external_dns("upsert-only")).home.assignment
    manifest = SimulatedObjects(assignment, {}, "traefik").manifest(assignment.apps["external-dns"].workloads[0], "external-dns")
    assert manifest["spec"]["template"]["spec"]["containers"][0]["args"] == ["--policy=upsert-only"]
