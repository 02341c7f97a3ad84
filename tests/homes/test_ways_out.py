"""What `init` and `preflight` advise has to work in the home that gets the advice."""

import json
import re
from itertools import chain

import pytest

from portkey_migrate.apps.platform.copy.checks import how_to_open_gate
from tests.homes.following import follow
from tests.homes.machines import agent
from tests.homes.random_homes import APPS, LOCAL_PATH
from tests.homes.remedies import blocks, fix_of, pods_of
from tests.support.manifests import claim, manifest, website, workload

APPS_FILE = "phases/apps.yaml"
MACHINES = ("attic", "cellar", "porch")
SHOP = manifest("Namespace//shop")
CLUSTER = manifest("Cluster.postgresql.cnpg.io/shop/shop", {"instances": 1})
DATABASE = (SHOP, CLUSTER, manifest("Pod/shop/shop-1", {"containers": [{"name": "postgres", "image": "postgres:17"}]}, owner=CLUSTER))


def data_on(*machines):
    """An app for each machine, with a volume on its disk."""
    for machine in machines:
        term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [machine]}]}
        yield manifest(f"Namespace//{machine}")
        yield from claim(machine, "data", local={"path": f"/data/{machine}"}, nodeAffinity={"required": {"nodeSelectorTerms": [term]}})
        yield from website(machine, machine, claims=["data"])


def test_one_machine_with_cloudnative_pg_is_not_sent_to_an_evening(load):
    screen = load("one-machine", *DATABASE).init()
    assert "Join an empty VM or PC to K3s, and run `migrate init --replan`. shop cannot move in an all-at-once migration" in screen
    assert "--strategy all-at-once" not in screen


def test_one_machine_gets_a_conversion_once_a_second_has_joined(load):
    home = load("one-machine", SHOP, *website("shop", "shop"))
    home.init()
    assert home.plan.nodes == {}
    home.k3s.put(agent("shed", "192.0.2.14", "8Gi"))
    del home.world  # its machines are made from the Nodes
    replanned = home.migrate("init", "--replan")
    assert replanned.code == 0, replanned.text
    home.decide()
    assert next(subject for subject in home.order if subject.startswith("node/")) == "node/shed"


def test_first_screen_of_an_evening_names_the_database_that_cannot_move(load):
    assert "shop cannot move in an all-at-once migration" in load("one-machine", *DATABASE).init(all_at_once=True)


def test_data_on_each_machine_is_sent_to_an_evening(load):
    screen = load("three-machines", *data_on(*MACHINES)).init()
    assert "Switch to an all-at-once migration: migrate init --replan --strategy all-at-once Or put this data" in screen


def test_data_on_each_machine_needs_another_way_with_cloudnative_pg(load):
    screen = load("three-machines", *data_on(*MACHINES), *DATABASE).init()
    assert "on another node, or add a node for Talos." in screen
    assert "--strategy all-at-once" not in screen


def test_line_that_stops_an_operators_pods_names_a_field_of_its_object(load):
    server = manifest("Server.example.org/shop/shop", {"instances": 1})
    home = load("three-machines", SHOP, server, workload("Deployment/shop/shop", owner=server))
    home.init()
    (line,) = re.findall(r"stop: \{.*\}", home.migrate("preflight", "app", "shop").out)
    assert line == "stop: {Server.example.org: {spec.instances: 0}}"
    home.edit("phases/apps.yaml", "    method:", f"    {line}\n    method:")
    assert ("app/shop", "app-is-as-planned") not in home.findings("app", "shop")


def test_reason_that_stops_several_apps_is_said_once(load):
    """A control plane takes all the memory of porch."""
    screen = load("one-machine", agent("cellar", "192.0.2.12", "8Gi"), agent("porch", "192.0.2.13", "1472Mi"), *data_on("attic", "cellar")).init()
    assert "app/attic and app/cellar: Talos (porch) has no capacity" in screen


def test_small_machine_stays_a_worker_if_a_larger_one_can_be_a_control_plane(load):
    home = load("one-machine", agent("cellar", "192.0.2.12", "4Gi"), agent("porch", "192.0.2.13", "2Gi"), agent("shed", "192.0.2.14", "8Gi"))
    home.init(all_at_once=True)
    assert [name for name, node in home.plan.nodes.items() if node.becomes == "worker"] == ["porch"]


def test_pod_of_an_operator_does_not_select_the_node_on_which_it_runs(load):
    pod = manifest("Pod/shop/shop-1", {"nodeName": "attic", "containers": [{"name": "postgres", "image": "postgres:17"}]}, owner=CLUSTER)
    home = load("three-machines", SHOP, CLUSTER, pod)
    assert "No order was found" not in home.init()
    assert not home.plan.node_names


def test_one_machine_is_not_only_told_to_name_a_context(load):
    home = load("one-machine", SHOP, *website("shop", "shop"))
    home.init()
    assert "Next: migrate init --replan (after a second node has joined K3s)" in home.migrate("preflight", "app", "shop").text


def test_missing_secret_is_not_looked_for_in_an_operator_that_the_home_lacks(load):
    home = load("three-machines", SHOP, *website("shop", "shop", secrets=["login"]))
    home.init()
    assert fix_of(home, "secrets-are-there", "app", "shop").endswith("-n shop create secret generic login --from-literal=KEY=VALUE")


def test_flags_that_talos_would_lack_get_the_outline_of_a_patch(load):
    home = load("three-machines")
    arguments = ["server", "--kube-apiserver-arg", "oidc-client-id=home", "--kube-apiserver-arg", "oidc-ca-file=/etc/ca.pem"]
    home.k3s.objects["Node", "", "attic"]["metadata"]["annotations"] = {"k3s.io/node-args": json.dumps(arguments)}
    home.init()
    outline = "cluster:\n  apiServer:\n    extraArgs:\n      oidc-client-id: VALUE\n      oidc-ca-file: VALUE\n"
    assert outline in fix_of(home, "talos-gets-the-options")
    (home.folder / "talos/oidc.yaml").write_text(outline)
    home.edit("phases/migration.yaml", "\n    installer:", "\n    patches: [talos/oidc.yaml]\n    installer:")
    assert "talos-gets-the-options" not in blocks(home)


def test_object_of_an_operator_can_be_left_behind_in_one_step(load):
    server = manifest("Server.example.org/shop/shop", {"instances": 1})
    home = load("three-machines", "pantry", SHOP, server, workload("Deployment/shop/shop", owner=server))
    home.init()
    assert follow(home, fix_of(home, "app-is-as-planned", "app", "shop").partition("\n")[2])
    assert ([*home.plan.apps], blocks(home)) == (["pantry"], set())


def test_first_preflight_names_the_selector_that_keeps_a_volume_on_its_node(load):
    apps = ([manifest(f"Namespace//{name}"), *APPS["pinned-volume"](name, name)] for name in ("attic", "cellar"))
    home = load("one-machine", agent("cellar", "192.0.2.12", "8Gi"), LOCAL_PATH, *chain.from_iterable(apps))
    home.init()
    assert follow(home, fix_of(home, "volumes-can-change-machines"))
    assert "volumes-can-change-machines" not in home.migrate("preflight").text


def test_kind_that_kubernetes_has_removed_gets_no_feature_gate():
    assert how_to_open_gate("PodSecurityPolicy", "policy/v1beta1") == []
    assert "MutatingAdmissionPolicy=true" in str(how_to_open_gate("MutatingAdmissionPolicy", "admissionregistration.k8s.io/v1beta1"))


def test_control_plane_in_another_network_is_told_to_become_a_worker(load):
    home = load("three-machines")
    home.init(all_at_once=True, decides=False)
    home.decide(vip="198.51.100.9")
    assert "give any other node `becomes: worker`" in next(found["why"] for found in home.preflight() if found["check"] == "network-fits-talos")


@pytest.mark.parametrize("namespace", ["shop", "default"])
@pytest.mark.parametrize("own_select", [False, True])
def test_stopped_app_whose_claim_never_got_a_volume_can_be_left_behind(load, namespace, own_select):
    """In `default`, `init` selects the app by its name, which wins over `leave-behind`."""
    pending = manifest(f"PersistentVolumeClaim/{namespace}/data", {"resources": {"requests": {"storage": "1Gi"}}}, status={"phase": "Pending"})
    home = load("three-machines", "pantry", SHOP, pending, *website(namespace, "shop", claims=["data"], spec={"replicas": 0}))
    home.init()
    if own_select:
        (home.folder / APPS_FILE).write_text(re.sub(r"    select:.*\n", "", home.read(APPS_FILE)))
        home.edit(APPS_FILE, '    tell: "Shop', f'    select: [{{namespace: {namespace}, names: [Deployment/shop]}}]\n    tell: "Shop')
    start, _, without = fix_of(home, "claim-is-bound", "app", "shop").partition("\n")
    assert start.endswith(f"-n {namespace} describe pvc/data")
    assert follow(home, without)
    assert ([*home.plan.apps], blocks(home)) == (["pantry"], set())


def test_workload_that_is_left_behind_leaves_the_select_of_its_app(load):
    job = workload("CronJob/default/shop-backup", claims=["data"], spec={"schedule": "0 3 * * *"})
    home = load("three-machines", *claim("default", "data"), *website("default", "shop", claims=["data"]), job)
    home.init()
    assert "shop-backup" in home.read(APPS_FILE)
    assert follow(home, "add to phases/migration.yaml:\nleave-behind: {objects: [CronJob/default/shop-backup]}\nthen: migrate init --replan")
    assert [selector.names for selector in home.plan.apps["shop"].select] == [("shop",)]


def test_path_of_a_share_is_no_secret(load):
    def with_share(name, path):
        volume = {"name": "files", "nfs": {"server": "192.0.2.5", "path": path}}
        found = workload(f"Deployment/{name}/{name}", pods={"volumes": [volume]})
        pods_of(found)["containers"][0]["volumeMounts"] = [{"name": "files", "mountPath": "/files"}]
        return manifest(f"Namespace//{name}"), found

    share = "/mnt/HD/HD_b2/USB3/our_home_cluster/backups"
    home = load("three-machines", *with_share("saver", share), *with_share("browser", "/mnt/HD"))
    home.init()
    assert share in home.read("phases/apps.yaml")


def test_claim_of_no_app_gets_one_block_with_one_remedy(load):
    home = load("three-machines", "pantry", manifest("Namespace//old"), *APPS["unused-claim"]("old", "cellar"))
    home.init()
    assert blocks(home) == {"data-on-machines-is-in-the-plan"}
    assert follow(home, fix_of(home, "data-on-machines-is-in-the-plan"))
    assert blocks(home) == set()


@pytest.mark.parametrize("all_at_once", [False, True])
def test_users_are_promised_no_downtime_only_in_a_rolling_migration(load, all_at_once):
    home = load("three-machines", "pantry")
    home.init(all_at_once=all_at_once)
    assert ("No downtime." in home.read("phases/apps.yaml")) != all_at_once
