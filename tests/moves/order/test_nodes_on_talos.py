"""What the names, labels and taints of K3s' nodes become on Talos, and what `migrate init` writes for them."""

import json
from dataclasses import replace

import pytest

from portkey_migrate.apps.copies.copying import CopyObject
from portkey_migrate.apps.workloads.admission import node_selectors_match
from portkey_migrate.core.model import Cluster, Node, NodeInventory, Observation, Plan
from portkey_migrate.core.plan.rules import lint
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.inspection.nodes.on_talos import named_nodes
from portkey_migrate.machines.recipes import convert, convert_stopped
from portkey_migrate.planning.files.files import migration
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.contents import Contents
from tests.moves.order.homes import HOSTNAME, App, Machine, Planned
from tests.support.speedtest import clusters  # noqa: F401 (a fixture)

ON_BOX = {"nodeSelector": {HOSTNAME: "box"}}
TERM = {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": ["box"]}]}
BY_AFFINITY = {"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [TERM]}}}}
BOX, TODO = Machine("box", is_server=True), App("todo", data_on="box", pods=ON_BOX)


@pytest.fixture
def pinned(clusters):  # noqa: F811 (the fixture)
    def context_of(demand, gitops="none", **of_app):
        clusters.source.objects["Deployment", "speedtest", "speedtest"]["spec"]["template"]["spec"].update(demand)
        clusters.target.objects["Node", "", "metal2"]["metadata"]["labels"] = {HOSTNAME: "metal2"}
        clusters.inventory = replace(clusters.inventory, platforms={side: {"gitops": gitops} for side in ("source", "target")}, **of_app)
        plan = Plan("home", "UTC", Cluster("k3s"), Cluster("talos"), {}, {}, {}, (), {}, "", "", node_names={"box": "metal2"})
        return replace(clusters.context(), plan=plan)

    return context_of


@pytest.mark.parametrize("demand", [ON_BOX, BY_AFFINITY, {"nodeName": "box"}])
def test_copy_names_the_node_that_stands_for_that_of_k3s(pinned, demand):
    context = pinned(demand)
    content = str(CopyObject("Deployment", "speedtest", "speedtest").content(context))
    assert ("metal2" in content, "box" in content, named_nodes(demand)) == (True, False, {"box"})
    assert node_selectors_match(context).verdict == "ok"


def test_app_that_avoids_a_node_does_not_avoid_the_one_that_stands_for_it(pinned):
    context = pinned(json.loads(json.dumps(BY_AFFINITY).replace('"In"', '"NotIn"')))
    assert "metal2" not in str(CopyObject("Deployment", "speedtest", "speedtest").content(context))


def test_app_is_refused_if_flux_would_set_the_name_back(pinned):
    result = node_selectors_match(pinned(ON_BOX, "flux", deployed_by=("Kustomization/flux-system/apps",)))
    assert (result.verdict, "in Git, remove the selector" in result.fix) == ("block", True)


@pytest.mark.parametrize(("nodes", "written"), [((), ""), (["loft"], "loft"), (["loft", "shed"], "{ decide: [loft, shed] }"), (["box"], "")])
def test_init_names_the_node_for_an_app_that_is_pinned_to_the_only_machine(nodes, written):
    talos = Contents.of(ClusterObjects.from_manifests(found for name in nodes for found in Machine(name).manifests())) if nodes else None
    source = Contents.of(ClusterObjects.from_manifests([*BOX.manifests(), *TODO.manifests()]))
    assert (f"\n  box: {written}" in migration(Home("home", "UTC", source, talos))) == bool(written)


def test_init_offers_another_machine_to_an_app_that_names_the_one_with_its_data(tmp_path):
    planned = Planned(tmp_path, BOX, Machine("shed"), TODO)
    assert "box: shed" in planned.written
    assert planned.proof().verdict == "ok"
    planned.plan.node_names["box"] = "box"
    assert planned.proof().verdict == "block"


def test_order_does_not_count_on_a_label_that_ends_with_k3s(tmp_path):
    app = App("blog", pods={"nodeSelector": {"node-role.kubernetes.io/control-plane": "true"}})
    assert Planned(tmp_path, BOX, Machine("shed", is_server=True), app).proof().verdict == "block"


@pytest.mark.parametrize("recipe", [convert, convert_stopped])
def test_converted_machine_keeps_only_the_labels_and_taints_of_its_owner(pinned, recipe):
    role, slow = "node-role.kubernetes.io/control-plane", {"key": "slow", "effect": "NoSchedule"}
    labels = {"rack": "top", role: "true", "node.kubernetes.io/instance-type": "k3s", "svccontroller.k3s.cattle.io/enablelb": "true"}
    machine = NodeInventory("metal2", "192.0.2.1", labels=labels, taints=(slow, {"key": role, "effect": "NoSchedule"}))
    step, context = recipe(Node("metal2", 0, "worker"), machine)["joined"][-1], replace(pinned({}), machine=machine)
    assert step.ref(context).system == "target"
    assert step.desired(Observation({"metadata": {}}), context) == {"metadata.labels.rack": "top", "spec.taints": [slow]}


@pytest.mark.parametrize("are_servers", [False, True])
def test_lint_counts_only_servers_as_members_of_etcd(tmp_path, are_servers):
    planned = Planned(tmp_path, BOX, *(Machine(name, is_server=are_servers) for name in ("loft", "shed")), App("blog"))
    assert any("etcd of K3s" in warning.message for warning in lint(planned.plan)) == are_servers
