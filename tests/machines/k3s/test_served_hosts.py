"""K3s ends only when Talos serves the routes of its platform too, or the plan gives them up."""

import pytest
import yaml

from tests.machines.k3s.test_machine_data import run
from tests.machines.k3s.three_servers import Home
from tests.support.fake_cluster import all_objects
from tests.support.manifests import ingress, manifest, plan, service, workload

BACKENDS = [{"name": "ui", "port": 80}]
INGRESS = ingress("storage", "ui")
ROUTES = [
    INGRESS,
    manifest("IngressRoute/storage/ui", {"routes": [{"match": "Host(`ui.example`)", "services": BACKENDS}]}),
    manifest("HTTPRoute.gateway.networking.k8s.io/storage/ui", {"hostnames": ["ui.example"], "rules": [{"backendRefs": BACKENDS}]}),
]
each_route = pytest.mark.parametrize("route", ROUTES, ids=lambda route: route["kind"])


def endpoints(**endpoint):
    return manifest("EndpointSlice/storage/ui", labels={"kubernetes.io/service-name": "ui"}, endpoints=[{"addresses": ["192.0.2.9"], **endpoint}])


def running(image):
    return [workload("Deployment/storage/ui", image=image), service("storage", "ui"), endpoints(targetRef={"kind": "Pod", "name": "ui-1"})]


LONGHORN, APP = running("longhornio/longhorn-ui:v1.10.2"), running("registry.example/notes:1")
NAS = [service("storage", "ui", selector=None), endpoints()]


def check(on_k3s, on_talos=(), leave_behind=None, unread=None):
    home = Home()
    home.source.all_objects = lambda _: all_objects(on_k3s, unread)
    home.target.all_objects = lambda _: all_objects(on_talos)
    home.source.put(*on_k3s)
    context = home.context()
    context.plan = plan({}, leave_behind=leave_behind)
    return run(context, "k3s-serves-nothing")


@each_route
@pytest.mark.parametrize("backend", [LONGHORN, NAS], ids=["platform", "other computer"])
def test_route_may_end_if_talos_serves_its_host(route, backend):
    result = check([*backend, route], [*backend, INGRESS])
    assert result.verdict == "ok"
    assert result.for_the_question.startswith("Both clusters serve ui.example.")


@each_route
def test_route_that_talos_lacks_blocks_until_the_plan_has_the_printed_lines(route):
    result = check([*LONGHORN, route], LONGHORN)
    assert (result.verdict, result.message) == ("block", "K3s still serves ui.example")
    lines = yaml.safe_load(result.fix.partition("\n")[2])
    assert check([*LONGHORN, route], LONGHORN, lines["leave-behind"]).verdict == "ok"


@pytest.mark.parametrize("on_talos", [[INGRESS], [*LONGHORN, ingress("storage", "other", "ui")]], ids=["no Pod", "other host"])
def test_route_on_talos_has_to_lead_the_same_host_to_a_pod(on_talos):
    assert check([*LONGHORN, INGRESS], on_talos).verdict == "block"


def test_app_on_k3s_blocks_although_talos_serves_its_host():
    assert check([*APP, INGRESS], [*APP, INGRESS]).verdict == "block"


def test_route_is_left_behind_with_its_workload():
    assert check([*APP, INGRESS], leave_behind={"objects": ["Deployment/storage/ui"]}).verdict == "ok"


def test_routes_that_cannot_be_listed_are_unknown():
    result = check(LONGHORN, unread={"IngressRoute": "forbidden"})
    assert (result.verdict, result.message) == ("unknown", "K3s does not list IngressRoute (forbidden)")
