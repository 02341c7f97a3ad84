"""The limit of Pods on Talos, which `migrate init` raises, and the groups in which apps move while relays fill K3s."""

import pytest
import yaml

from portkey_migrate.planning.order.obstacles import about_groups
from tests.moves.order.homes import App, Machine, Planned
from tests.support.manifests import workload

THREE = (Machine("server", is_server=True), Machine("left"), Machine("right"))
PATCH = "talos/max-pods.yaml"


def allowing(pods, machine, network=""):
    (node,) = machine.manifests()
    node["status"]["allocatable"]["pods"] = str(pods)
    node["spec"]["podCIDR"] = network
    return node


def limit(planned):
    (files,) = {node.machine.patches for node in planned.plan.nodes.values()}
    return yaml.safe_load((planned.folder / PATCH).read_text())["machine"]["kubelet"]["extraConfig"]["maxPods"] if PATCH in files else None


@pytest.mark.parametrize(("on_k3s", "on_talos"), [(110, None), (60, None), (180, 180), (500, 250)])
def test_talos_gets_the_limit_of_k3s_as_far_as_a_node_has_addresses(tmp_path, on_k3s, on_talos):
    assert limit(Planned(tmp_path, *(allowing(on_k3s, machine) for machine in THREE), App("blog"))) == on_talos


@pytest.mark.parametrize(
    ("patch", "passes"),
    [
        ("machine: {kubelet: {extraConfig: {maxPods: 110}}}", False),
        ("machine: {kubelet: {extraConfig: {maxPods: 250}}}", True),
        ("{apiVersion: v1alpha1, kind: KubeletConfig, config: {maxPods: 250}}", True),
        ("machine: {kubelet: {extraArgs: {max-pods: '110'}}}\n---\nmachine: {kubelet: {extraConfig: {maxPods: 250}}}", False),
        ("{machine: {kubelet: {extraConfig: {maxPods: 250}}}, cluster: {controllerManager: {extraArgs: {node-cidr-mask-size: '25'}}}}", False),
    ],
)
def test_proof_reads_the_limit_from_the_patches(tmp_path, patch, passes):
    planned = Planned(tmp_path, *THREE, App("ants", 0, 150))
    assert (limit(planned), planned.obstacles, planned.order[:2]) == (250, "", ["left", "ants"])
    (tmp_path / PATCH).write_text(patch)
    assert planned.proof().passes == passes


def test_seventy_apps_move_in_groups_whose_relays_fit_on_k3s(tmp_path):
    """K3s has 220 places for 140 Pods, so the relays of at most 39 apps fit beside them."""
    planned = Planned(tmp_path, *THREE, *(App(f"app{n}", 0, 2) for n in range(70)))
    assert (planned.obstacles, limit(planned), planned.soaks, planned.proof().verdict) == ("", 250, 3, "ok")


def test_apps_that_free_most_pods_of_k3s_go_first(tmp_path):
    apps = [*(App(f"app{n}", 0) for n in range(12)), *(App(f"zoo{n}", 0, 8) for n in range(4))]
    planned = Planned(tmp_path, *(allowing(30, machine) for machine in THREE), *apps)
    assert (planned.obstacles, planned.proof().passes) == ("", True)
    assert planned.order.index("zoo3") < planned.order.index("app9")


def test_tunnel_moves_with_the_last_group_because_it_needs_all_routes(tmp_path):
    apps = [*(App(f"app{n}", 0) for n in range(12)), *(App(f"zoo{n}", 0, 8) for n in range(4))]
    tunnel = workload("Deployment/edge/edge", image="cloudflare/cloudflared:2026.1.1")
    planned = Planned(tmp_path, *(allowing(30, machine) for machine in THREE), *apps, tunnel)
    assert (planned.obstacles, planned.proof().passes) == ("", True)
    commits = [[name for _, name, _ in row] for row in planned.rows if row[0][2] == "committed"]
    assert len(commits) > 2
    assert "edge" in commits[-1]


def test_owner_is_told_if_a_higher_limit_on_k3s_saves_soaks(tmp_path):
    machines = [*THREE, Machine("spare")]
    apps = [App(f"app{n}", 0, data_on=machines[n % 3].name) for n in range(15)]
    tight, roomy = (Planned(tmp_path / str(pods), *(allowing(pods, machine) for machine in machines), *apps) for pods in (12, 250))
    (warning,) = about_groups(tight.home.order)
    assert f"the apps move in {tight.soaks} groups" in warning
    assert (roomy.soaks, [*about_groups(roomy.home.order)]) == (2, [])


def test_relay_has_one_pod_once_k3s_has_one_node(tmp_path):
    planned = Planned(tmp_path, allowing(14, THREE[0]), THREE[1], *(App(f"app{n}", 0) for n in range(10)))
    assert (planned.obstacles, planned.proof().passes) == ("", True)


@pytest.mark.parametrize(("network", "most"), [("10.42.0.0/24", 250), ("10.42.0.0/25", 125)])
def test_limit_of_k3s_is_raised_only_as_far_as_its_nodes_have_addresses(tmp_path, network, most):
    apps = [App(f"app{n}", 0) for n in range(10)]
    planned = Planned(tmp_path / "before", allowing(12, THREE[0], network), THREE[1], *apps)
    assert "K3s allows too few Pods for the relays" in planned.obstacles
    assert f"max-pods={most}]" in planned.lines_to_paste
    assert not Planned(tmp_path / "after", allowing(most, THREE[0], network), THREE[1], *apps).obstacles
