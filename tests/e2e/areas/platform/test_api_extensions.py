"""Webhooks and aggregated APIs work on Talos when they are needed there, and one that is silent on K3s holds nothing up."""

import json
from contextlib import ExitStack

import pytest
import yaml

from tests.e2e.case import CASES, OwnClusters
from tests.e2e.real_platform import carry_all_components
from tests.e2e.releases import helm
from tests.e2e.site.waiting import wait_for

FOLDER = CASES / "api-extensions"
CHART = FOLDER / "kettle-operator"
#: The plan has its server as an app. It has another group than in prometheus-adapter, because an API for metrics stores nothing.
OF_THE_APP = "v1beta1.queues.example.org"
OF_THE_SOLVER = "v1alpha1.acme.example.org"
CLOSED_PORT = 444
NAMESPACES = ("metrics-adapter", "dns-solver", "oven-system", "kettle-system", "tunnel")


class Home(OwnClusters):
    def _run_init(self):
        self.migrate(f"init --source-context {self.source.name} --target-context {self.target.name}")
        carry_all_components(self)


@pytest.fixture
def home(tmp_path, installed, site):
    with ExitStack() as stack:
        yield Home(tmp_path, installed, site, stack, ("coredns", "traefik"))


def apply(cluster, *manifests):
    cluster.kubectl("apply", "--server-side", "--filename=-", stdin=yaml.safe_dump_all(manifests))


def manifests_in(name):
    return [*yaml.safe_load_all((FOLDER / name).read_text().replace("custom.metrics.k8s.io", "queues.example.org"))]


def availability(cluster):
    """Whether each APIService with a Service is available, by its name."""
    services = cluster.get("/apis/apiregistration.k8s.io/v1/apiservices")["items"]
    states = ((one, [found["status"] for found in one["status"].get("conditions", ())]) for one in services if one["spec"].get("service"))
    return {one["metadata"]["name"]: conditions == ["True"] for one, conditions in states}


def dry_run(cluster, path, manifest):
    """The object as the API server admits it, or the words of its refusal."""
    try:
        return json.loads(cluster.kubectl("create", f"--raw={path}?dryRun=All", "--filename=-", stdin=json.dumps(manifest)))
    except ChildProcessError as refusal:
        return str(refusal)


def injects(cluster, namespace):
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "probe"}, "spec": {"containers": [{"name": "web", "image": "example.org/a:1"}]}}
    return "'vpn'" in str(dry_run(cluster, f"/api/v1/namespaces/{namespace}/pods", pod))


def boil(cluster, litres):
    kettle = {"apiVersion": "tea.example.org/v1", "kind": "Kettle", "metadata": {"name": "probe"}, "spec": {"litres": litres}}
    return str(dry_run(cluster, "/apis/tea.example.org/v1/namespaces/kettle-system/kettles", kettle))


def pods_with_vpn(cluster):
    pods = cluster.get("/api/v1/namespaces/blog/pods?labelSelector=app%3Dblog")["items"]
    return {"initContainers" in pod["spec"] for pod in pods if pod["spec"]["containers"][0]["name"] == "web"}


def lead_api_to(cluster, port):
    """Through the relay, the stand-in still answers K3s from Talos. A real server would refuse the client certificate of K3s."""
    cluster.patch(f"/apis/apiregistration.k8s.io/v1/apiservices/{OF_THE_APP}", {"spec": {"service": {"port": port}}})


def install(home):
    """Returns the APIService of the app, which K3s gets only after `migrate init`."""
    source = home.source
    *of_ovens, oven = manifests_in("conversion-webhook.yaml")
    of_apis = manifests_in("aggregated-apis.yaml")
    [later] = [manifest for manifest in of_apis if manifest["metadata"]["name"] == OF_THE_APP]
    of_apis.remove(later)
    apply(source, *manifests_in("vpn-webhook.yaml"), *of_ovens, *of_apis)
    helm(source, "install", "kettle-operator", CHART, "--namespace=kettle-system", "--create-namespace", "--set=failurePolicy=Ignore")
    source.wait_for_workloads(*NAMESPACES)
    helm(source, "upgrade", "kettle-operator", CHART, "--namespace=kettle-system", "--reset-values")
    apply(source, oven, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "blog", "labels": {"through-vpn": "true"}}})
    wait_for("the webhook on K3s", lambda: injects(source, "blog"))
    home.deploy("blog.yaml")
    assert pods_with_vpn(source) == {True}
    return later


def assert_that_the_operators_work(talos):
    assert talos.get("/apis/bread.example.org/v1/namespaces/oven-system/ovens/main")["spec"] == {"heat": {"celsius": 220}}
    apply(talos, *manifests_in("conversion-webhook.yaml"))
    assert "no water" in boil(talos, 0)
    assert "'litres': 1" in boil(talos, 1)


def test_webhooks_and_aggregated_apis_arrive_with_their_servers(home):
    source, talos = home.clusters
    api_of_the_app = install(home)
    home.init()
    assert set(home.planned_apps()) == {"blog", "metrics-adapter"}
    apply(source, api_of_the_app)
    wait_for("both APIs on K3s", lambda: availability(source) == {OF_THE_APP: True, OF_THE_SOLVER: True})
    home.accept_losses(home.migrate("preflight app metrics-adapter", status=None))

    apply(talos, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "early", "labels": {"through-vpn": "true"}}})
    home.advance_until("task/copy-platform is done")
    assert injects(talos, "early")
    talos.kubectl("delete", "namespace", "early", "--wait=false")
    assert_that_the_operators_work(talos)

    home.do("advance app metrics-adapter --to prepared")
    assert availability(talos) == {OF_THE_SOLVER: True}
    home.do("advance app metrics-adapter --to protected")
    wait_for("both APIs on Talos", lambda: availability(talos) == {OF_THE_APP: True, OF_THE_SOLVER: True})
    home.do("rollback app metrics-adapter")
    assert availability(talos) == {OF_THE_SOLVER: True}
    wait_for("both APIs on K3s", lambda: all(availability(source).values()))
    home.do("advance app metrics-adapter --to committed")

    lead_api_to(source, CLOSED_PORT)
    wait_for("a silent API on K3s", lambda: not availability(source)[OF_THE_APP])
    home.do("advance app blog --to committed")
    assert pods_with_vpn(talos) == {True}
    home.site.set_address("blog.home.arpa", talos.machine.address)
    assert "K3s does not list" not in " ".join(home.migrate("preflight -o wide", status=None).split())
    lead_api_to(source, 443)
    home.advance_until("migrate finish")
    home.do("finish")
    assert home.faults() == []

    source.stop()
    helm(talos, "upgrade", "kettle-operator", CHART, "--namespace=kettle-system", "--set=level=second", "--wait")
    assert talos.get("/api/v1/namespaces/kettle-system/configmaps/kettle-settings")["data"] == {"level": "second"}
    wait_for("the upgraded webhook", lambda: "no water" in boil(talos, 0))
    assert availability(talos) == {OF_THE_APP: True, OF_THE_SOLVER: True}
