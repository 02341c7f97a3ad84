"""Which NetworkPolicies stop a move, and that the printed rule lets it go on."""

from copy import deepcopy
from dataclasses import replace

import pytest

from portkey_migrate.commands.report.preflight import Preflight
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.tasks import Commands
from portkey_migrate.journal.rows import CheckRecord
from tests.support.accepting import accepting
from tests.support.demanding_app import all_at_once, first_yaml, home_with
from tests.support.manifests import manifest, of_kustomization, service, workload

CHECK = "target-enforces-policies"
DNS = {"to": [{"namespaceSelector": {}, "podSelector": {"matchLabels": {"k8s-app": "kube-dns"}}}]}
TRAEFIK = {"from": [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "kube-system"}}}]}
BINDING = manifest("RoleBinding/wiki/reader", subjects=[{"kind": "ServiceAccount", "name": "default", "namespace": "wiki"}], roleRef={})


def plugin(image="cilium", mode="nodes"):
    return [
        workload("DaemonSet/kube-system/agent", image=image),
        manifest("ConfigMap/kube-system/cilium-config", data={"policy-cidr-match-mode": mode}),
    ]


def policy(direction, cidr, *others, ports=(), excepted=(), namespace="wiki"):
    rule = {"to" if direction == "egress" else "from": [{"ipBlock": {"cidr": cidr, "except": excepted}}], "ports": ports}
    return manifest(f"NetworkPolicy/{namespace}/guard", {"podSelector": {}, "policyTypes": [direction.title()], direction: [rule, *others]})


def beside_shop(*objects, target=None):
    """The apps wiki and shop call each other."""
    shop = [workload("Deployment/shop/shop", env=["http://wiki.wiki"]), service("shop", "shop", ports=[{"port": 80, "targetPort": 8080}])]
    home = home_with(*shop, *objects, target=plugin() if target is None else target, env=["http://shop.shop"])
    home.plan = replace(home.plan, apps={**home.plan.apps, "shop": replace(home.app, name="shop")})
    return home


@pytest.mark.parametrize(
    ("guard", "cut"),
    [
        (policy("egress", "0.0.0.0/0", ports=[{"protocol": "UDP", "port": 53}]), "Deployment wiki would not reach CoreDNS"),
        (policy("egress", "10.0.0.0/8", DNS), "Deployment wiki would not reach Deployment shop"),
        (policy("egress", "10.0.0.0/8", ports=[{"port": 8000, "endPort": 9000}]), "Deployment wiki would not reach Deployment shop"),
        (policy("ingress", "10.42.0.0/16", TRAEFIK), "Deployment shop would not reach Deployment wiki"),
        (policy("ingress", "10.42.0.0/16"), "the ingress controller would not reach Deployment wiki"),
        (policy("ingress", "10.42.0.0/16", namespace="shop"), "Deployment wiki would not reach Deployment shop"),
        (policy("egress", "192.0.2.1/32", DNS), "Deployment wiki would not reach the API server"),
    ],
)
def test_ip_block_that_cuts_the_app_off_blocks_until_the_printed_peer_is_added(guard, cut):
    guard = deepcopy(guard)
    home = beside_shop(guard, BINDING)
    result = home.check(CHECK)
    assert result.verdict == "block"
    assert f"{cut}:" in result.message
    assert "policyCIDRMatchMode" not in result.fix
    rule = (guard["spec"].get("egress") or guard["spec"]["ingress"])[0]
    (rule.get("to") or rule["from"]).extend(first_yaml(result))
    assert home.check(CHECK).verdict == "ok"


@pytest.mark.parametrize(
    "guard",
    [
        policy("egress", "192.0.2.0/24", DNS),
        policy("egress", "0.0.0.0/0", DNS, excepted=["10.0.0.0/8"]),
        policy("egress", "0.0.0.0/0", DNS, ports=[{"port": 80}]),
        policy("egress", "2001:db8::/32"),
        policy("egress", "10.0.0.0/8", {}),
        policy("egress", "10.0.0.0/8", namespace="shop"),
        policy("ingress", "10.42.0.1/32", TRAEFIK),
    ],
)
def test_ip_block_on_which_the_app_does_not_depend_is_not_mentioned(guard):
    assert beside_shop(guard, BINDING).check(CHECK).verdict == "ok"


@pytest.mark.parametrize("target", [plugin("calico"), plugin(mode="nodes pods")])
@pytest.mark.parametrize(("cidr", "verdict"), [("10.0.0.0/8", "ok"), ("10.42.0.0/16", "block")])
def test_plugin_that_matches_addresses_needs_the_pod_network_of_talos(target, cidr, verdict):
    assert beside_shop(policy("egress", cidr), target=target).check(CHECK).verdict == verdict


def test_nothing_is_lost_if_k3s_has_cilium_too():
    assert beside_shop(policy("egress", "10.0.0.0/8"), *plugin()).check(CHECK).verdict == "ok"


@pytest.mark.parametrize(("rule", "verdict"), [({"toEntities": ["cluster"]}, "ok"), ({"toFQDNs": [{"matchName": "example.org"}]}, "block")])
def test_policy_of_cilium_counts_only_if_it_admits_the_whole_cluster(rule, verdict):
    of_cilium = manifest("CiliumClusterwideNetworkPolicy.cilium.io//dns", {"egress": [rule]})
    assert beside_shop(policy("egress", "10.0.0.0/8"), target=[*plugin(), of_cilium]).check(CHECK).verdict == verdict


def test_policy_from_git_is_changed_there_and_in_the_copy_on_talos():
    guard = policy("egress", "10.0.0.0/8")
    guard["metadata"] |= of_kustomization("apps")
    home = beside_shop(guard, target=[*plugin(), guard])
    inventory = home.inventory()
    home.systems["source"].put(manifest("Kustomization/flux-system/apps"))
    home.inventory = lambda: inventory
    fix = home.check(CHECK).fix
    assert fix.startswith("in Git, admit all Pods in `spec.egress[0].to`")
    assert fix.count("patch networkpolicy guard") == 1


def test_other_program_of_the_cilium_project_enforces_no_policy(tmp_path):
    home = beside_shop(policy("ingress", "192.0.2.0/24", TRAEFIK), target=plugin("quay.io/cilium/tetragon:v1.6.0"))
    assert home.check(CHECK).values["loss"] == "app/wiki:policies"
    home = all_at_once(home, tmp_path)
    install = Task("install-cilium-tetragon", "run", commands=Commands((("helm", "install", "tetragon", "cilium/tetragon"),)))
    home.plan = replace(home.plan, tasks={install.name: install})
    assert home.check(CHECK).values["loss"] == "app/wiki:policies"


def test_cilium_that_the_plan_will_install_counts_with_its_values(tmp_path):
    guard = policy("egress", "0.0.0.0/0")
    home = all_at_once(beside_shop(guard, BINDING), tmp_path)
    assert home.check(CHECK).values["loss"] == "app/wiki:policies"
    install = Task("network", "run", commands=Commands((("helm", "install", "cilium", "--values", "{plan}/values.yaml"),)))
    home.plan = replace(home.plan, tasks={"network": install})
    guard["spec"]["egress"][0]["to"] += first_yaml(home.check(CHECK))
    assert first_yaml(home.check(CHECK)) == {"policyCIDRMatchMode": "nodes"}
    (tmp_path / "values.yaml").write_text("policyCIDRMatchMode: nodes")
    assert home.check(CHECK).verdict == "ok"


@pytest.mark.parametrize("app", ["wiki", "shop"])
def test_policy_that_talos_does_not_enforce_is_a_loss_of_its_own_app(app):
    home = beside_shop(policy("ingress", "192.0.2.0/24", namespace=app), target=[])
    result = home.check(CHECK)
    assert result.verdict == "block"
    assert first_yaml(result) == [f"app/{app}:policies:{app}/guard"]
    home.plan = accepting(home.plan, *first_yaml(result))
    assert home.check(CHECK).verdict == "ok"


def test_policy_that_keeps_nobody_out_today_is_no_loss():
    of_a_chart = manifest("NetworkPolicy/wiki/guard", {"podSelector": {}, "ingress": [{"ports": [{"port": 80}]}], "egress": [{}]})
    assert beside_shop(of_a_chart, target=[]).check(CHECK).verdict == "ok"
    unenforced = manifest("Node//attic", annotations={"k3s.io/node-args": '["server","--disable-network-policy"]'})
    assert beside_shop(policy("ingress", "192.0.2.0/24"), unenforced, target=[]).check(CHECK).verdict == "ok"


def test_preflight_prints_the_line_of_each_app_although_their_remedies_begin_alike():
    apps = ("wiki", "shop")
    results = {app: beside_shop(policy("ingress", "192.0.2.0/24", namespace=app), target=[]).check(CHECK) for app in apps}
    page = str(Preflight("all", [CheckRecord(f"app/{app}", CHECK, results[app], None) for app in apps]).blocks(wide=False))
    assert [page.count(f"- app/{app}:policies") for app in apps] == [1, 1]
