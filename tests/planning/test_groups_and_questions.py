"""`migrate init` keeps the parts of an app together, asks only what applies to it, and says each thing once."""

from dataclasses import replace

import pytest

from portkey_migrate.commands.session.init import _planned_apps
from portkey_migrate.core.model import Selector
from portkey_migrate.inspection.assignment.assignment import assign
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.inspection.nodes.devices import has_portable_device
from portkey_migrate.planning.files.files import app_entry
from portkey_migrate.planning.home import Home, warnings
from portkey_migrate.planning.k3s.contents import Contents
from portkey_migrate.systems.kube.helm_values import ChartValues
from portkey_migrate.traffic.routes import routes_are_served
from tests.support.homes import answer, context_of, load, write
from tests.support.manifests import claim, manifest, of_release, place_of, website, workload

HOST_NAME = {"kubernetes.io/hostname": "box"}
PRIVILEGED = {"securityContext": {"privileged": True}}
PORTABLE = ("/dev/ttyUSB0", "/dev/ttyACM1", "/dev/serial/by-id/stick", "/dev/bus/usb/", "/dev/zigbee", "/dev/dvb", "/dev/video0")
NOT_PORTABLE = ("/dev/dri", "/dev/net/tun", "/dev/fuse", "/dev", "/dev/video11", "/dev/ttyAMA0", "/dev/disk/by-id/usb-disk", "/mnt/usb")


def home_with(*objects, **settings):
    node = manifest("Node//box", labels=HOST_NAME, status={"addresses": [{"type": "InternalIP", "address": "192.0.2.10"}]})
    return Home("home", "UTC", Contents.of(ClusterObjects.from_manifests([node, *objects])), **settings)


def plan_of(home, folder):
    answer(write(home, folder))
    return load(folder)


def mounting(path):
    return {"volumes": [{"name": "node", "hostPath": {"path": path}}]}


def test_agent_moves_with_its_app_only_if_the_plan_names_it(tmp_path):
    home = home_with(manifest("Namespace//health"), *website("health", "health"), workload("DaemonSet/health/health-agent", pods=mounting("/proc")))
    plan = plan_of(home, tmp_path)
    assert [member.name for member in context_of(home, plan, "health").inventory.members] == ["health", "health-agent"]
    assert plan.carried_components == ()
    plan.apps["health"] = replace(plan.apps["health"], select=(Selector("health"),))
    assert place_of(assign(home.source.cluster, plan), "DaemonSet/health/health-agent") == ("platform",)


@pytest.mark.parametrize(
    ("pods", "all_at_once", "asks"),
    [({"nodeSelector": HOST_NAME}, False, False), (mounting("/dev/ttyUSB0"), False, True), (mounting("/dev/ttyUSB0"), True, False)],
)
def test_plan_asks_only_for_a_device_that_has_to_be_carried(pods, all_at_once, asks):
    home = home_with(workload("Deployment/todo/todo", pods=pods), all_at_once=all_at_once)
    assert ("    while-stopped:" in app_entry(home, home.apps[0])) == asks


def test_app_without_data_stops_while_its_device_is_carried():
    assert home_with(workload("Deployment/meter/meter", pods=mounting("/dev/ttyUSB0"))).proposals["meter"].method == "singleton"


@pytest.mark.parametrize("path", [*PORTABLE, *NOT_PORTABLE])
def test_mounted_device_is_known_by_its_path(path):
    assert has_portable_device({"containers": [{}], **mounting(path)}) == (path in PORTABLE)


@pytest.mark.parametrize(
    ("container", "label", "expected"),
    [
        ({"resources": {"limits": {"squat.ai/serial": 1}}}, "kubernetes.io/os", True),
        ({"resources": {"limits": {"gpu.intel.com/i915": 1}}}, "home.example/gpu", False),
        ({}, "home.example/zigbee", False),
        (PRIVILEGED, "home.example/zigbee", True),
        (PRIVILEGED, "kubernetes.io/hostname", False),
        (PRIVILEGED | {"env": [{"name": "PORT", "value": "/dev/ttyACM0"}]}, "kubernetes.io/hostname", True),
    ],
)
def test_device_without_a_mount_needs_a_request_or_privileges(container, label, expected):
    assert has_portable_device({"containers": [container], "nodeSelector": {label: "yes"}}) == expected


def test_warning_about_many_apps_counts_them():
    apps = (part for name in "abcdefghi" for part in (*website(name, name, claims=["data"]), *claim(name, "data")))
    assert "the data of a, b, c, d and 5 more." in next(warnings(home_with(*apps)))


@pytest.mark.parametrize("from_helm", [True, False])
def test_each_class_of_ingress_nginx_is_copied_and_needs_no_warning(from_helm, tmp_path):
    objects = []
    for name in ("lan", "public"):
        marks = of_release("edge", name) if from_helm else {}
        pods = {"containers": [{"name": "main", "image": "ingress-nginx/controller", "args": [f"--controller-class=k8s.io/{name}"]}]}
        *parts, route = website(name, name)
        route["spec"]["ingressClassName"] = name
        objects += [manifest(f"Namespace//{name}"), *parts, route, workload(f"Deployment/edge/{name}", pods=pods, **marks)]
        objects.append(manifest(f"IngressClass//{name}", {"controller": f"k8s.io/{name}"}, **marks))
    home = home_with(*objects, values_on_k3s=lambda _: ChartValues({}, "ingress-nginx", "4.14.3"))
    plan = plan_of(home, tmp_path)
    assert [routes_are_served(context_of(home, plan, name)).verdict for name in plan.apps] == ["ok", "ok"]
    del plan.tasks["copy-platform"]
    assert [routes_are_served(context_of(home, plan, name)).verdict for name in plan.apps] == ["warn", "warn"]


def test_new_app_does_not_count_as_planned_because_of_its_agent(tmp_path):
    write(home_with(*website("wiki", "wiki")), tmp_path)
    later = home_with(*website("wiki", "wiki"), *website("health", "health"), workload("DaemonSet/health/health-agent", pods=mounting("/proc")))
    assert _planned_apps(later, tmp_path) == ({"wiki"}, set())


@pytest.mark.parametrize(
    ("kind", "spec", "method"),
    [
        ("Deployment", {"strategy": {"type": "Recreate"}}, "singleton"),
        ("Deployment", {"strategy": {"rollingUpdate": {"maxSurge": 0}}}, "singleton"),
        ("StatefulSet", {}, "singleton"),
        ("Deployment", {"strategy": {"type": "Recreate"}, "replicas": 2}, "stateless"),
        ("Deployment", {}, "stateless"),
    ],
)
def test_workload_that_kubernetes_never_runs_twice_never_runs_on_both_clusters(kind, spec, method):
    assert home_with(workload(f"{kind}/bot/bot", spec=spec)).proposals["bot"].method == method
