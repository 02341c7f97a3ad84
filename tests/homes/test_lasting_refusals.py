"""A refusal that will last stops the first conversion, and one that ends by itself or by an earlier item of the plan does not."""

import pytest

from portkey_migrate.moves.state_machines.lifecycle import Lifecycle
from tests.homes.remedies import blocks
from tests.support import loaded_cluster
from tests.support.loaded_home import fresh_talos
from tests.support.manifests import ingress, managed_by, manifest, service, workload

NOTES = [manifest("Namespace//notes"), workload("Deployment/notes/notes")]
PLAN = "phases/migration.yaml"
HOST_PORT = {"containers": [{"name": "main", "image": "registry.example/notes:1", "ports": [{"containerPort": 80, "hostPort": 8080}]}]}


@pytest.fixture
def planned(load):
    """The rolling plan converts cellar, moves the app, and ends with porch and attic."""

    def home_with(*objects, talos=(), all_at_once=False):
        home = load("three-machines", *NOTES, *objects, talos=talos)
        home.init(all_at_once=all_at_once)
        return home

    return home_with


def refusal_of_first_conversion(home, node="cellar"):
    """The message of `plan-can-finish`, or "" if it passes."""
    (result,) = (result for result in home.preflight("node", node) if result["check"] == "plan-can-finish")
    return "" if result["verdict"] in ("ok", "warn") else result["why"]


@pytest.mark.parametrize(
    ("app", "check", "reason"),
    [
        (workload("Deployment/notes/notes", secrets=["keys"]), "secrets-are-there", "missing on K3s: notes/keys"),
        (workload("Deployment/notes/notes", pods=HOST_PORT), "app-needs-no-host-port", "hostPort"),
    ],
)
def test_lasting_refusal_of_an_app_stops_the_first_conversion(planned, app, check, reason):
    home = planned()
    home.k3s.put(app)
    assert home.findings()["app/notes", check] == "block"
    assert reason in refusal_of_first_conversion(home)


def test_wrong_name_in_after_start_stops_the_first_conversion(planned):
    home = planned()
    home.edit("phases/apps.yaml", "\n  notes:\n", "\n  notes:\n    after-start: [{workload: vault, ask: 'Is it unsealed?'}]\n")
    assert "`after-start` names the workload vault" in refusal_of_first_conversion(home)


def test_pod_without_a_controller_on_a_later_node_stops_the_first_conversion(planned):
    home = planned()
    home.k3s.put(workload("Pod/kube-system/debug", pods={"nodeName": "porch"}, status={"phase": "Running"}))
    (home.folder / PLAN).write_text(home.read(PLAN) + "leave-behind: {objects: [Pod/kube-system/debug]}\n")
    assert home.findings() == {("K3s", "drained-pods-come-back"): "block"}
    assert "the plan stops at node/porch: no controller recreates" in refusal_of_first_conversion(home)


def test_kubeconfig_that_names_a_later_server_stops_the_first_conversion(load):
    home = load("three-machines", *NOTES)
    for node in home.k3s.all("Node"):
        node["metadata"]["labels"] |= dict.fromkeys(("node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/etcd"), "true")
    home.init()
    first, second, last = dict.fromkeys(subject.removeprefix("node/") for subject in home.order if subject.startswith("node/"))
    addresses = {node["metadata"]["name"]: node["status"]["addresses"][0]["address"] for node in home.k3s.all("Node")}
    kubeconfig = home.folder.parent / "kubeconfig"
    kubeconfig.write_text(kubeconfig.read_text().replace(addresses["attic"], addresses[second]))
    assert f"which is {second} and will be switched off" in refusal_of_first_conversion(home, first)
    assert f"server: https://{addresses[last]}:6443" in home.migrate("preflight").text


def test_route_to_the_address_of_a_later_node_stops_the_first_conversion(planned):
    route = ingress("notes", "notes")
    home = planned(service("notes", "notes"), route)
    (porch,) = (node for node in home.k3s.all("Node") if node["metadata"]["name"] == "porch")
    route["spec"]["rules"][0]["host"] = porch["status"]["addresses"][0]["address"]
    home.k3s.put(route)
    assert "the plan stops at node/porch: app/notes: a route has the host" in refusal_of_first_conversion(home)


def test_preflight_shows_exports_on_a_node_that_gets_talos(planned):
    home = planned(all_at_once=True)
    home.edit(PLAN, "192.168.0.5", home.k3s.all("Node")[0]["status"]["addresses"][0]["address"])
    assert home.findings()["K3s", "exports-are-elsewhere"] == "block"


@pytest.mark.parametrize(("zone_on_talos", "refused"), [("home", set()), ("old", {"platform-can-be-copied"})])
def test_preflight_shows_an_object_that_talos_has_with_other_values(planned, zone_on_talos, refused):
    def setting(zone):
        return managed_by("kubectl-client-side-apply", manifest("ConfigMap/kube-system/site", data={"zone": zone}))

    home = planned(
        workload("Deployment/kube-system/reloader", image="ghcr.io/stakater/reloader:v1.2.0"),
        setting("home"),
        talos=[*fresh_talos(), setting(zone_on_talos)],
    )
    assert blocks(home) == refused
    assert ("with other values than on K3s" in home.migrate("preflight").text) == bool(refused)


def test_preflight_shows_a_lack_of_the_kernel_that_no_next_move_of_an_app_checks(planned, monkeypatch):
    """So it is once all apps are prepared."""
    container = {"name": "main", "image": "registry.example/notes:1", "securityContext": {"capabilities": {"add": ["SYS_BOOT"]}}}
    home = planned(all_at_once=True)
    home.k3s.put(workload("Deployment/notes/notes", pods={"containers": [container]}))
    assert home.findings() == {("app/notes", "talos-kernel-suffices"): "block"}
    on_arrow = Lifecycle.checks_before
    monkeypatch.setattr(Lifecycle, "checks_before", lambda *asked: tuple(id_ for id_ in on_arrow(*asked) if id_ != "talos-kernel-suffices"))
    assert home.findings() == {("K3s", "talos-kernel-suffices"): "block"}


def test_preflight_only_warns_that_the_copy_of_the_platform_needs_an_administrator(planned, monkeypatch):
    home = planned(workload("Deployment/kube-system/reloader", image="ghcr.io/stakater/reloader:v1.2.0"), talos=fresh_talos())
    reading = {"resourceRules": [{"verbs": ["get", "list"], "apiGroups": ["*"], "resources": ["*"]}]}
    monkeypatch.setitem(loaded_cluster._REVIEWS, "SelfSubjectRulesReview", reading)
    monkeypatch.setitem(loaded_cluster._REVIEWS, "SelfSubjectAccessReview", {"allowed": False})
    assert home.findings()["K3s", "platform-can-be-copied"] == "warn"
    assert home.findings("task", "copy-platform")["task/copy-platform", "platform-can-be-copied"] == "block"
