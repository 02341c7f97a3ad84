"""`migrate init` writes a plan that is complete except for what its reader has to decide."""

import copy
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import yaml

from portkey_migrate.core.errors import PlanInvalid
from portkey_migrate.core.model import Selector
from portkey_migrate.core.model.versions import PROPOSED_TALOS
from portkey_migrate.core.plan.document import UNDECIDED
from portkey_migrate.planning.files.files import files
from portkey_migrate.planning.files.phases import phases
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.contents import Contents
from portkey_migrate.planning.order.obstacles import obstacles_of
from portkey_migrate.planning.platform import copied
from portkey_migrate.planning.platform.charts import wanted
from portkey_migrate.planning.platform.talos_pools import FreeRanges
from portkey_migrate.systems import helm
from tests.support.homes import HomeOf, answer, load, write
from tests.support.manifests import manifest, workload


@pytest.mark.parametrize("world", ["attic", "rack", "portkey-apps", "portkey-start-apps"])
def test_plan_loads_after_only_its_decisions_were_made(home_of: HomeOf, tmp_path: Path, world: str) -> None:
    folder = write(home_of(world), tmp_path)
    if any("decide:" in file.read_text() for file in folder.glob("phases/*.yaml")):
        with pytest.raises(PlanInvalid) as undecided:
            load(folder)
        assert [fault for fault in undecided.value.faults if UNDECIDED not in fault] == []
    answer(folder)
    plan = load(folder)
    assert {app.name for app in home_of(world).apps} == set(plan.apps)
    assert all(plan.phase_of(f"app/{name}") for name in plan.apps)


def test_plan_for_one_evening_exports_everything_before_a_machine_is_touched(home_of: HomeOf, tmp_path: Path) -> None:
    """The home has a single machine, so nothing else is possible."""
    home = replace(home_of("solo"), all_at_once=True)
    folder = write(home, tmp_path)
    text = (folder / "phases" / "migration.yaml").read_text()
    assert "factory.talos.dev/metal-installer/" in text
    answer(folder)
    plan = load(folder)
    assert plan.all_at_once is not None
    assert {(app.method, app.strategy) for app in plan.apps.values()} == {("copy", "all-at-once"), ("stateless", "all-at-once")}
    items = [item for phase in plan.phases for row in phase.items for item in row]
    order = [(item.subject, item.to) for item in items]
    machine = order.index(("node/solo", "installed"))
    for name in plan.apps:
        exported, started = order.index((f"app/{name}", "transferred")), order.index((f"app/{name}", "protected"))
        assert order.index(("task/begin-downtime", "done")) < exported < order.index(("task/export-k3s", "done")) < machine < started


def test_plan_for_one_evening_creates_the_cluster_before_the_second_machine(home_of):
    home = replace(home_of("solo"), all_at_once=True)
    vars(home)["machines"] = [home.machines[0]._replace(name=name) for name in ("first", "second", "third")]
    rows = phases(home)[-1].rows
    order = [row.values.get("node") or row.values.get("task") for row in rows if not isinstance(row, list)]
    assert order.index("first") + 1 == order.index("bootstrap-etcd") < order.index("second")


def test_plan_of_portkey_has_the_paths_of_its_probes(home_of: HomeOf, tmp_path: Path) -> None:
    folder = write(home_of("portkey-apps"), tmp_path)
    answer(folder)
    apps = load(folder).apps
    paths = [apps[name].path_of(host) for name, host in (("immich", "immich.x"), ("vaultwarden", "vaultwarden.x"), ("mosquitto", "mqtt.x"))]
    assert paths == ["/api/server/ping", "/alive", ""]


def test_workloads_that_are_off_and_daemon_sets_are_in_the_plan(home_of: HomeOf, tmp_path: Path) -> None:
    """The folder of a DaemonSet exists on each node, so it cannot be copied into one claim."""
    attic = home_of("attic")
    objects: Any = copy.deepcopy(attic.source.objects)
    next(one for one in objects["Deployment"] if one["metadata"]["name"] == "feeds")["spec"]["replicas"] = 0
    radio = workload("DaemonSet/default/radio", pods={"volumes": [{"name": "a", "hostPath": {"path": "/srv/radio"}}]})
    objects["DaemonSet"] = [*objects.get("DaemonSet", ()), radio]
    folder = write(replace(attic, source=Contents(objects)), tmp_path)
    with pytest.raises(PlanInvalid, match="the plan has 1 value for you to decide"):
        load(folder)
    answer(folder)
    apps = load(folder).apps
    assert (apps["radio"].leave_behind, apps["radio"].select, apps["feeds"].select) == (("/srv/radio",), (Selector("default", names=("radio",)),), ())


def test_long_names_of_objects_and_folders_are_not_taken_for_secrets(home_of: HomeOf, tmp_path: Path) -> None:
    share = {"name": "a", "nfs": {"server": "10.9.0.2", "path": "/volume1/K3s/Media/pvc-0b5ad4d2-3a1c-4c4e-9d7c-1f2e3a4b5c6d"}}
    writers = [workload(f"Deployment/default/{name}", pods={"volumes": [share]}) for name in ("films", "books")]
    for writer in writers:
        writer["spec"]["template"]["spec"]["containers"][0]["volumeMounts"] = [{"name": "a", "mountPath": "/media"}]
    route = manifest("HTTPRoute.gateway.networking.k8s.io/observability/dashboard-of-printer-2")
    more = {"Deployment": [*home_of("attic").source.all("Deployment"), *writers], "Ingress": [manifest("Ingress/observability/printer-dashboard-2")]}
    plan = load(write(changed(home_of("attic"), lambda objects: objects.update(more, HTTPRoute=[route])), tmp_path))
    assert "Ingress/observability/printer-dashboard-2" in plan.doubts[0]
    assert plan.apps["films"].concurrent_shares == (f"10.9.0.2:{share['nfs']['path']}",)


def test_home_with_the_parts_of_k3s_gets_them_on_talos(home_of: HomeOf, tmp_path: Path) -> None:
    """Here Talos has nothing yet. Its machine already exists, because K3s has only one."""
    home = home_of("attic")
    new = Home(home.name, home.timezone, home.source)
    plan = load(write(new, tmp_path))
    installed = [name for name in plan.tasks if name.startswith("install-")]
    assert installed == ["install-metrics-server", "install-metallb", "install-local-path-provisioner"]
    assert {"traefik", "flux-system"} <= {component.name for component in copied.components(new)}
    assert all(plan.tasks[name].commands.run and plan.tasks[name].commands.done for name in installed)
    assert "talos-runs" in plan.tasks
    assert "git-takes-over" in plan.tasks
    assert not plan.nodes


def test_machines_of_a_home_without_talos_are_converted_in_order(home_of: HomeOf, tmp_path: Path) -> None:
    folder = write(home_of("portkey-start-apps"), tmp_path)
    answer(folder)
    plan = load(folder)
    order = [item.subject for phase in plan.phases for row in phase.items for item in row if item.subject.startswith("node/")]
    assert list(dict.fromkeys(order)) == ["node/metal1", "node/metal2", "node/metal0"]  # metal0 has the Zigbee stick
    first = plan.phases[1]
    assert [item.subject for row in first.items for item in row][-1] == "task/talos-etcd-snapshot"


def test_single_server_without_etcd_needs_no_snapshots_of_it(home_of: HomeOf, tmp_path: Path) -> None:
    plan = load(write(home_of("attic"), tmp_path))
    assert not {"k3s-etcd-snapshot", "pause-k3s-reboots", "vm-snapshots"} & set(plan.tasks)


def changed(home: Home, change: Callable[[dict[str, Any]], None], *, with_target: bool = False) -> Home:
    """A home after a change to the objects of K3s."""
    objects: Any = copy.deepcopy(home.source.objects)
    change(objects)
    return Home(home.name, home.timezone, Contents(objects), home.target if with_target else None)


def with_agents(*agents: str, machines: int) -> Callable[[dict[str, Any]], None]:
    def change(objects: dict[str, Any]) -> None:
        objects["Node"] = objects["Node"][:machines]
        for node in objects["Node"]:
            if node["metadata"]["name"] in agents:
                node["metadata"]["labels"] = {}

    return change


def test_first_machines_become_control_planes_although_they_are_agents(home_of: HomeOf, tmp_path: Path) -> None:
    """Else no control plane exists when etcd is to be bootstrapped."""
    for agents, machines, roles in (
        (("rack2", "rack3"), 3, {"rack2": "controlplane", "rack3": "controlplane", "rack1": "controlplane"}),
        (("rack2",), 2, {"rack2": "controlplane", "rack1": "worker"}),
    ):
        folder = write(changed(home_of("rack"), with_agents(*agents, machines=machines)), tmp_path / str(machines))
        answer(folder)
        plan = load(folder)
        assert {name: node.becomes for name, node in plan.nodes.items()} == roles
        assert next(item.subject for phase in plan.phases for row in phase.items for item in row if item.subject.startswith("node/")) == "node/rack2"


def test_server_that_the_kubeconfig_names_is_converted_last(home_of: HomeOf) -> None:
    home = home_of("rack")
    named = next(machine for machine in home.machines[:-1] if machine.server)
    assert replace(home, target=None, api_addresses=("k3s.lan", named.address)).order.machines[-1] == named.name


def test_first_machine_has_no_data_that_must_stay(home_of: HomeOf) -> None:
    def store(*nodes: str) -> Callable[[dict[str, Any]], None]:
        def change(objects: dict[str, Any]) -> None:
            for volume, node in zip(objects["PersistentVolume"], nodes, strict=False):
                expressions = [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]
                volume["spec"] |= {
                    "local": {"path": "/data"},
                    "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": expressions}]}},
                }
                volume["spec"].pop("nfs", None)

        return change

    assert changed(home_of("rack"), store("rack1", "rack3")).order.machines == ["rack2", "rack1", "rack3"]
    two = changed(changed(home_of("rack"), store("rack1", "rack2")), with_agents(machines=2))
    assert any("The plan stops at node/rack1: rack1 has data of" in obstacle.cause for obstacle in obstacles_of(two.order, "kubectl"))


def test_addresses_for_talos_are_not_those_of_k3s(home_of: HomeOf) -> None:
    def use(*ranges: str) -> Callable[[dict[str, Any]], None]:
        return lambda objects: objects["IPAddressPool"][0]["spec"].update(addresses=list(ranges))

    assert FreeRanges(home_of("rack")).take() == ("10.1.0.241", "10.1.0.250")
    assert FreeRanges(changed(home_of("rack"), use("10.1.0.230-10.1.0.254"))).take() == ("10.1.0.211", "10.1.0.220")
    assert FreeRanges(changed(home_of("rack"), use("10.1.0.192/26"))).take() == ("10.1.0.181", "10.1.0.190")
    full = changed(home_of("rack"), use("10.1.0.0/24"))
    assert FreeRanges(full).take() is None
    assert "decide" in files(full)["talos/load-balancer.yaml"]


@pytest.mark.parametrize(("name", "task"), [("rack", "move-ingress-address"), ("attic", "names-lead-to-talos")])
def test_address_of_the_ingress_moves_if_it_is_from_a_pool(home_of: HomeOf, name: str, task: str) -> None:
    plan = "".join(text for file, text in files(home_of(name)).items() if file.startswith("phases/"))
    assert [known for known in ("move-ingress-address", "names-lead-to-talos") if known in plan] == [task]


def test_metallb_is_not_installed_beside_other_addresses(home_of: HomeOf) -> None:
    rack = home_of("rack")
    assert rack.target is not None
    nothing = dict.fromkeys(("Service", "Deployment", "IPAddressPool"), ())
    pool = manifest("CiliumLoadBalancerIPPool//home", {"blocks": [{"cidr": "10.1.0.224/28"}]})
    for pools, expected in (((), True), ((pool,), False)):
        target = Contents({**rack.target.objects, **nothing, "CiliumLoadBalancerIPPool": pools})
        assert ("metallb" in {one.name for one in wanted(replace(rack, target=target))}) == expected


def test_applications_are_listed_on_talos_as_on_k3s(home_of: HomeOf, tmp_path: Path) -> None:
    """Without its Helm settings, another thing would be installed. Settings that can contain secrets are in no file."""
    helm = {"releaseName": "speed", "valueFiles": ["talos.yaml"]}

    def change(objects: dict[str, Any]) -> None:
        for one in objects["Application"]:
            if one["metadata"]["name"] in ("speedtest", "pairdrop"):
                del one["metadata"]["ownerReferences"]  # an ApplicationSet would stand for them
            if one["metadata"]["name"] == "speedtest":
                one["spec"]["source"]["helm"] = helm
            if one["metadata"]["name"] == "pairdrop":
                one["spec"]["source"]["helm"] = {"valuesObject": {"password": "hunter2"}}

    folder = write(changed(home_of("portkey-start-apps"), change), tmp_path)
    listed = {file.stem: yaml.safe_load(file.read_text())["spec"] for file in folder.glob("git/talos-apps/application/argocd/*")}
    assert listed["speedtest"]["source"]["helm"] == helm
    assert (listed["pairdrop"]["source"]["helm"], "server" in listed["pairdrop"]["destination"]) == ({}, False)
    answer(folder)
    assert {"copy-applications", "git-takes-over"} <= set(load(folder).tasks)


@pytest.mark.parametrize(("address", "is_in_a_pool"), [("10.1.0.207", True), ("10.1.0.99", False)])
def test_address_that_cannot_move_is_asked_for_before_k3s_ends(home_of: HomeOf, tmp_path: Path, address: str, *, is_in_a_pool: bool) -> None:
    def change(objects: dict[str, Any]) -> None:
        service = next(one for one in objects["Service"] if one["metadata"]["name"] == "wiki")
        service["spec"]["type"] = "LoadBalancer"
        service["status"] = {"loadBalancer": {"ingress": [{"ip": address}]}}

    folder = write(changed(home_of("rack"), change, with_target=True), tmp_path)
    assert f"clients reach it at {address}" in (folder / "phases" / "apps.yaml").read_text()
    assert ("clients-use-new-addresses" in load(folder).tasks) != is_in_a_pool


def test_charts_of_the_operator_can_contain_what_is_there_already(home_of: HomeOf, tmp_path: Path) -> None:
    """Namespaces, and objects that need the definitions of the same chart, such as a RecurringJob."""

    def change(objects: dict[str, Any]) -> None:
        with_components("longhornio/longhorn-manager")(objects)
        objects["CustomResourceDefinition"] = [manifest("CustomResourceDefinition//recurringjobs.longhorn.io")]
        objects["RecurringJob.longhorn.io"] = [manifest("RecurringJob.longhorn.io/longhornio/nightly")]

    folder = write(replace(changed(home_of("rack"), change), target=None, charts={"longhorn": "system/longhorn"}), tmp_path)
    answer(folder)
    tasks = load(folder).tasks
    assert tasks["copy-definitions"].copies == ("CustomResourceDefinition//recurringjobs.longhorn.io",)
    assert {"{repo}/system/longhorn", "--take-ownership"} < set(tasks["install-longhorn"].commands.run[0])


def order_of(plan):
    return [item.subject.partition("/")[2] for phase in plan.phases for row in phase.items for item in row]


def with_components(*images):
    def change(objects):
        for image in images:
            deployment = copy.deepcopy(objects["Deployment"][0])
            deployment["metadata"] = {"name": image.rpartition("/")[2], "namespace": image.partition("/")[0]}
            deployment["spec"]["template"]["spec"]["containers"] = [{"name": "main", "image": f"{image}:1"}]
            objects["Deployment"].append(deployment)

    return change


def test_each_chart_has_a_version_and_is_downloaded_before_anything_stops(home_of, tmp_path):
    home = changed(home_of("solo"), with_components("longhornio/longhorn-manager", "bitnami/sealed-secrets-controller"))
    folder = write(replace(home, all_at_once=True), tmp_path)
    answer(folder)
    plan = load(folder)
    charts = {found.chart: found.version for task in plan.tasks.values() for found in helm.installations(task.commands.run)}
    assert charts.keys() == {"cilium", "metrics-server", "local-path-provisioner", "longhorn"}
    assert all(charts.values())
    order = order_of(plan)
    assert order.index("longhorn-works-on-talos") < order.index("download-charts") < order.index("begin-downtime")
    assert order.index("install-longhorn") < order.index("storage-keeps-a-write") < order.index("names-lead-to-talos")


def test_cluster_of_the_operator_is_prepared_for_local_path_and_metallb(home_of, tmp_path):
    """`migrate` does not write its machine configuration, and it may have only control planes."""
    plan = load(write(changed(home_of("attic"), lambda _: None), tmp_path))
    order = order_of(plan)
    assert order.index("local-path-has-its-volume") < order.index("install-local-path-provisioner") < order.index("storage-keeps-a-write")
    assert "speaker.ignoreExcludeLB=true" in plan.tasks["install-metallb"].commands.run[0]


@pytest.mark.parametrize(("storage", "disk"), [("local-path", 250), ("longhorn", 320)])
def test_disk_of_a_vm_holds_the_copied_claims(home_of, storage, disk):
    home = replace(home_of("solo"), vms={"solo": {"id": 100}}, all_at_once=True)
    home.mounts[:] = [mount._replace(size="100Gi", storage=storage) for mount in home.mounts]
    target = yaml.safe_load(files(home)["phases/migration.yaml"])["target"]
    assert (target["talos"], target["machines"]["disk"]) == (PROPOSED_TALOS, disk)
