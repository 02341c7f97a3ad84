"""`migrate init` plans a copy of the platform however that was installed, and `migrate preflight` names what would stop the copy."""

from itertools import pairwise

import pytest

from portkey_migrate.systems.cilium import planned_values
from tests.homes.remedies import blocks, copies, fates, fix_of
from tests.homes.test_whole_plan import remove_task
from tests.support.loaded_home import fresh_talos
from tests.support.manifests import manifest, of_release, workload
from tests.support.tuned_machine import annotations

CHECK = "platform-can-be-copied"
FIRST_PHASE = ("task", "platform-fits-talos")
STRATEGIES = pytest.mark.parametrize(("machines", "all_at_once"), [("one-machine", True), ("three-machines", False)])
CASES = (
    "application-of-all-routes",
    "argo-cd-from-plain-manifests",
    "dns-entry-for-the-ingress",
    "edited-corefile",
    "gateway-owns-its-proxy",
    "name-of-sealed-secrets",
    "owner-without-a-namespace",
    "store-beside-a-component",
    "two-charts-in-one-application",
)


def reloader(**pods):
    return workload("Deployment/reloader/reloader", image="stakater/reloader:v1.4.0", pods=pods)


def plan_files(home):
    return {file: file.read_text() for folder in ("phases", "talos") for file in (home.folder / folder).rglob("*") if file.is_file()}


# ---- what the plan copies ----


@STRATEGIES
@pytest.mark.parametrize("case", CASES)
def test_each_object_has_a_fate_and_planning_again_changes_nothing(load, case, machines, all_at_once):
    home = load(machines, "pantry", case)
    home.init(all_at_once=all_at_once)
    assert [name for name, (fate, reason) in fates(home).items() if not fate or (fate == "stays" and not reason)] == []
    before = plan_files(home)
    assert home.migrate("init", "--replan").code == 0
    assert plan_files(home) == before


def test_gateway_that_owns_its_proxy_is_copied_and_its_controller_makes_the_proxy(load):
    home = load("three-machines", "pantry", "gateway-owns-its-proxy")
    home.init()
    assert [*home.plan.apps] == ["pantry"]
    assert copies(home) == {"Deployment/edge/envoy-gateway", "GatewayClass/envoy", "Gateway/edge/front"}
    assert fates(home)["Deployment/edge/front"] == fates(home)["Service/edge/front"] == ("recreated", "")


def test_owner_without_a_namespace_is_no_app_and_is_copied_last(load):
    home = load("three-machines", "pantry", "owner-without-a-namespace")
    assert "is refused" not in home.init()
    assert ([*home.plan.apps], copies(home)) == (["pantry"], {"Deployment/tailscale/operator", "ProxyGroup/doors-proxies"})
    assert fates(home)["StatefulSet/tailscale/doors-proxies"][0] == "recreated"
    assert "because both clusters act on each ProxyGroup" in "".join(plan_files(home).values())
    assert home.findings() == {}


def test_both_charts_of_one_application_are_copied(load):
    home = load("three-machines", "two-charts-in-one-application")
    home.init()
    assert {"Deployment/cert-manager/cert-manager", "Deployment/cert-manager/trust-manager"} < copies(home)


def test_argo_cd_from_plain_manifests_keeps_its_settings(load):
    home = load("one-machine", "pantry", "argo-cd-from-plain-manifests")
    home.init(all_at_once=True)
    assert {"ConfigMap/argocd/argocd-cmd-params-cm", "Deployment/argocd/argocd-server", "IngressRoute/argocd/deploys"} < copies(home)


def test_store_of_an_app_is_copied_although_the_other_user_of_it_is_left(load):
    home = load("one-machine", "store-beside-a-component")
    home.init(all_at_once=True)
    with (home.folder / "phases/migration.yaml").open("a") as plan:
        plan.write("components: {tailscale-operator: leave}\n")
    assert copies(home) == {"Deployment/external-secrets/external-secrets", "ClusterSecretStore/safe", "Secret/external-secrets/vault-login"}


def test_zone_in_the_corefile_of_k3s_is_carried(load):
    home = load("one-machine", "pantry", "edited-corefile")
    assert "Talos gets your additions to CoreDNS (shed.arpa)" in home.init(all_at_once=True)
    assert "copy-platform" in home.plan.tasks


def test_git_still_manages_the_routes_of_an_application_without_a_workload(load):
    home = load("one-machine", "application-of-all-routes")
    home.init(all_at_once=True)
    assert "path: doors" in home.read("git/talos-apps/application/argocd/doors.yaml")


def test_sealed_secrets_keeps_its_name(load):
    home = load("one-machine", "pantry", "name-of-sealed-secrets")
    home.init(all_at_once=True)
    assert copies(home) == {"Deployment/kube-system/sealed-secrets"}


@pytest.mark.parametrize(("address", "fate"), [("192.0.2.40", "copied"), ("192.0.2.11", "stays")], ids=["ingress", "node"])
def test_dns_entry_is_copied_if_the_plan_moves_its_address(load, address, fate):
    home = load("three-machines", "pantry", "dns-entry-for-the-ingress")
    files = home.k3s.objects["ConfigMap", "kube-system", "coredns-custom"]["data"]
    files["pantry.server"] = files["pantry.server"].replace("192.0.2.40", address)
    home.init()
    assert "move-ingress-address" in home.plan.tasks
    assert fates(home)["ConfigMap/kube-system/coredns-custom"][0] == fate


def test_talos_gets_hubble_if_k3s_has_it(load):
    agent = workload("DaemonSet/kube-system/cilium", image="quay.io/cilium/cilium:v1.17.4", **of_release("kube-system", "cilium"))
    ui = workload("Deployment/kube-system/hubble-ui", image="quay.io/cilium/hubble-ui:v0.13.2", **of_release("kube-system", "cilium"))
    home = load("three-machines", "pantry", agent, ui)
    home.init()
    assert planned_values(home.plan)["hubble"] == {"relay": {"enabled": True}, "ui": {"enabled": True}}
    assert "Hubble" not in " ".join(home.plan.doubts)


def test_talos_keeps_its_own_component_and_gets_the_others(load):
    own = workload("Deployment/secrets/controller", image="bitnami/sealed-secrets-controller:0.37.0")
    home = load("one-machine", "pantry", "name-of-sealed-secrets", reloader(), talos=[*fresh_talos(), own])
    home.init()
    assert copies(home) == {"Deployment/reloader/reloader"}
    assert fates(home)["Deployment/kube-system/sealed-secrets"] == ("replaced", "Talos has its own sealed-secrets")


def test_all_at_once_plan_has_no_url_in_its_downtime_but_those_of_downloaded_charts(load):
    snapshots = workload("Deployment/kube-system/snapshot-controller", image="registry.k8s.io/sig-storage/snapshot-controller:v8.2.0")
    home = load("one-machine", "cilium-gateway", "name-of-sealed-secrets", "pantry", snapshots)
    home.init(all_at_once=True)
    downtime = home.order.index("task/begin-downtime")
    assert {"task/download-charts", "task/download-gateway-api"} <= set(home.order[:downtime])
    tasks = [task for name, task in home.plan.tasks.items() if f"task/{name}" in home.order[downtime:]]
    assert {"install-gateway-api", "install-cilium", "copy-platform"} <= {task.name for task in tasks}
    for task in tasks:
        for words in (*task.commands.run, task.commands.done or ()):
            options = {option for option, word in pairwise(words) if "://" in word}
            assert options <= ({"--repo"} if "helm" in words else set()), task.name


# ---- what would stop the copy ----


def refusal(home):
    (result,) = home.preflight(*FIRST_PHASE)
    assert (result["check"], result["verdict"]) == (CHECK, "block")
    return result["why"]


def add_to_plan(home, lines):
    (home.folder / "phases/migration.yaml").write_text(f"{home.read('phases/migration.yaml')}\n{lines}\n")


@STRATEGIES
def test_directory_that_talos_lacks_blocks_until_k3s_does_without_it(load, machines, all_at_once):
    home = load(machines, "pantry", reloader(volumes=[{"name": "state", "hostPath": {"path": "/data/reloader"}}]))
    home.init(all_at_once=all_at_once)
    assert "mounts /data/reloader, which Talos does not have" in refusal(home)
    home.k3s.put(reloader())
    assert home.findings() == {}


@STRATEGIES
def test_selector_for_the_servers_of_k3s_blocks(load, machines, all_at_once):
    home = load(machines, "pantry", reloader(nodeSelector={"node-role.kubernetes.io/control-plane": "true"}))
    home.init(all_at_once=all_at_once)
    assert "which no Talos node has" in refusal(home)
    assert "`Exists`" in fix_of(home, CHECK)


@STRATEGIES
def test_kind_behind_a_feature_gate_blocks_until_it_is_left_behind(load, machines, all_at_once):
    policy = manifest("MutatingAdmissionPolicyBinding.admissionregistration.k8s.io//mover", {"policyName": "mover"})
    home = load(machines, "pantry", reloader(), policy | {"apiVersion": "admissionregistration.k8s.io/v1alpha1"})
    home.init(all_at_once=all_at_once)
    assert "only behind a feature gate" in refusal(home)
    lines = fix_of(home, CHECK).partition("phases/migration.yaml:\n")[2]
    add_to_plan(home, lines)
    assert home.findings() == {}


@STRATEGIES
@pytest.mark.parametrize("has_gated_object", [True, False])
def test_talos_gets_the_gates_of_k3s_only_for_an_object_that_needs_them(load, machines, all_at_once, has_gated_object):
    version = "admissionregistration.k8s.io/v1alpha1"
    policy = manifest("MutatingAdmissionPolicyBinding.admissionregistration.k8s.io//mover", {"policyName": "mover"}) | {"apiVersion": version}
    home = load(machines, "pantry", reloader(), *([policy] if has_gated_object else []))
    gates = ("feature-gates=MutatingAdmissionPolicy=true", f"runtime-config={version}=true")
    home.k3s.all("Node")[0]["metadata"]["annotations"] = annotations(*(f"--kube-apiserver-arg={gate}" for gate in gates))
    home.init(all_at_once=all_at_once)
    assert (home.folder / "talos/feature-gates.yaml").exists() == has_gated_object
    assert (home.findings() == {}) == has_gated_object


def test_component_that_k3s_got_after_the_plan_blocks_until_it_is_decided(load):
    home = load("three-machines", "pantry", reloader())
    home.init()
    home.k3s.put(workload("Deployment/velero/velero", image="velero/velero:v1.17.0"))
    assert "neither carries nor leaves velero" in refusal(home)
    lines = fix_of(home, CHECK).partition("\n")[2]
    add_to_plan(home, lines)
    assert home.findings() == {}


def test_operator_that_runs_an_app_cannot_be_left(load):
    operator = workload("Deployment/monitoring/operator", image="quay.io/prometheus-operator/prometheus-operator:v0.86.2")
    home = load("three-machines", "pantry", operator, manifest("Alertmanager/monitoring/alerts", {"replicas": 1}))
    home.init()
    add_to_plan(home, "components:\n  prometheus-operator: leave")
    assert "leaves prometheus-operator, which runs the Alertmanager of alerts" in refusal(home)
    old, new = fix_of(home, CHECK).split("`")[1::2]
    (home.folder / "phases/migration.yaml").write_text(home.read("phases/migration.yaml").replace(old, new))
    assert blocks(home, *FIRST_PHASE) == set()


def test_no_app_stops_for_an_all_at_once_plan_without_the_copy(load):
    home = load("one-machine", "pantry", reloader())
    home.init(all_at_once=True)
    assert blocks(home, "task", "begin-downtime") == set()
    remove_task(home, "copy-platform")
    assert blocks(home, "task", "begin-downtime") == {"plan-can-finish"}
    assert "task: copy-platform" in fix_of(home, "plan-can-finish", "task", "begin-downtime")


def test_talos_gets_the_features_of_cilium(load):
    agent = workload("DaemonSet/kube-system/cilium", image="quay.io/cilium/cilium:v1.17.4", **of_release("kube-system", "cilium"))
    features = dict.fromkeys(("enable-bgp-control-plane", "enable-ingress-controller", "enable-bandwidth-manager", "enable-ipv6"), "true")
    settings = manifest("ConfigMap/kube-system/cilium-config", data={**features, "ipam": "kubernetes", "ingress-default-lb-mode": "shared"})
    home = load("three-machines", "pantry", agent, settings)
    home.init()
    values = planned_values(home.plan)
    assert (values["bgpControlPlane"], values["bandwidthManager"]) == ({"enabled": True}, {"enabled": True})
    helm, agent, _pool = home.plan.tasks["install-cilium"].commands.run
    assert ("--wait" in helm, "daemonset/cilium" in agent) == (False, True)
    assert values["ingressController"] == {"enabled": True, "loadbalancerMode": "shared"}
    assert "unless you add their values to talos/cilium.yaml: IPv6." in " ".join(home.plan.doubts)
