"""Layouts that are common in home clusters. `migrate init` plans each one, and each app then moves or is refused by the name of its obstacle."""

from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from portkey_migrate.apps.workloads.running_app import app_keeps_no_data
from portkey_migrate.commands.session.inventory import overview
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.assignment import assign
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.moves import methods
from portkey_migrate.moves.inventory import read_inventory
from portkey_migrate.planning.home import Home, unaccounted, warnings
from portkey_migrate.planning.k3s.contents import Contents
from tests.support.fake_cluster import FakeCluster
from tests.support.homes import answer, write
from tests.support.journals import EMPTY_PLAN
from tests.support.manifests import claim, ingress, manifest, service, website, workload

CASES = Path(__file__).parent / "cases"
WITHOUT_NGINX = ("no-ingress-controller", "route-without-host", "two-ingress-controllers")
BYSTANDER = [manifest("Namespace//bystander"), workload("Deployment/bystander/bystander")]
#: The method of each app that can move.
MOVES = {
    "app-in-kube-system": {"ldap": "copy"},
    "application-with-unknown-kind": {"login": "stateless"},
    "ceph-inside-k3s": {"papers": "copy"},
    "cloudnative-pg": {"shop": "copy"},
    "daemonset-app": {"tunnel": "singleton"},
    "exporter-as-database": {"recipes": "copy"},
    "flux-with-volsync": {"budget": "copy"},
    "gateway-api": {"wiki": "stateless"},
    "host-with-two-services": {"chat": "stateless"},
    "image-by-tag": {"diary": "handover"},
    "nas-share-is-copied": {"video": "copy"},
    "no-ingress-controller": {"dns": "stateless"},
    "one-kustomization-for-all": {"notes": "stateless", "todo": "stateless"},
    "platform-as-app": {},
    "preflight-before-talos": {"page": "stateless"},
    "prometheus-history": {},
    "rewrite-target": {"site": "stateless"},
    "route-without-host": {"sso": "stateless"},
    "shared-namespace": {"books": "stateless", "films": "stateless"},
    "shared-nfs-folder": {"music": "shared", "tagger": "shared"},
    "traffic-policy-local": {"torrent": "stateless"},
    "two-ingress-controllers": {"blog": "stateless"},
    "unknown-storage-driver": {"feeds": "copy"},
    "warning-is-cut-off": {"old": "stateless"},
}


class Case:
    """A cluster, and the plan that `migrate init` writes for it."""

    def __init__(self, name, folder, more=()):
        files = ["_nodes", *([] if name in WITHOUT_NGINX else ["_nginx"]), name]
        manifests = [found for file in files for found in yaml.safe_load_all((CASES / f"{file}.yaml").read_text())]
        self.objects = ClusterObjects.from_manifests([*manifests, *BYSTANDER, *more])
        self.home = Home("home", "UTC", Contents.of(self.objects))
        answer(write(self.home, folder))
        self.plan = load_plan(folder)
        self.assignment = assign(self.objects, self.plan)

    def k3s(self):
        return FakeCluster(manifest for _, manifest in self.objects.items())

    def inventory(self, name):
        app = self.plan.apps[name]
        context = Context(f"app/{name}", "", None, {"source": self.k3s()}, None, None, migration=NothingBegun(), app=app, plan=self.plan)
        return read_inventory(app, context, methods.METHODS[app.method].guarantee.data)

    def steps(self, name):
        forward = methods.METHODS[self.plan.apps[name].method].forward(self.plan.apps[name], self.inventory(name))
        return [item.name for items in forward.values() for item in items if hasattr(item, "desired")]

    def ways(self):
        return {volume.get("claim") or volume["nfs"]: volume["way"] for volume in overview(self.assignment, self.plan, {})["volumes"]}


def test_each_case_has_an_expectation():
    assert {file.stem for file in CASES.glob("[a-z]*.yaml")} == {*MOVES}


@pytest.mark.parametrize("name", MOVES)
def test_plan_has_exactly_these_apps_and_steps_for_each_of_their_workloads(name, tmp_path):
    case = Case(name, tmp_path)
    assert {app.name: app.method for app in case.plan.apps.values()} == {**MOVES[name], "bystander": "stateless"}
    for app in case.home.apps:
        assert case.assignment.apps[app.name].workloads == app.workloads
        steps = case.steps(app.name)
        assert all(any(step.endswith(f"/{key.name}") for step in steps) for key in app.workloads), steps


def test_only_the_app_of_an_unknown_operator_is_refused_until_the_plan_says_how_it_is_stopped(tmp_path):
    cache = manifest("Cache.example.org/bystander/cache", {"size": 1})
    case = Case("warning-is-cut-off", tmp_path, [cache, workload("StatefulSet/bystander/cache", owner=cache)])
    name = case.assignment.places[ObjectKey("Cache.example.org", "bystander", "cache")].apps[0]
    with pytest.raises(Blocked, match="is run by an operator"):
        case.inventory(name)
    assert case.steps("old")
    case.plan.apps[name] = replace(case.plan.apps[name], stop={"Cache.example.org": {"spec.size": 0}})
    (member,) = (member for member in case.inventory(name).members if member.stopped)
    assert (member.running, member.stopped, member.created) == ({"spec.size": 1}, {"spec.size": 0}, ("StatefulSet/cache",))
    assert "suspend:source/Cache.example.org/cache" in case.steps(name)


def test_cluster_of_cloudnative_pg_hands_over_its_last_transaction_before_its_pods_end(tmp_path):
    steps = [name.partition("/")[0] for name in Case("cloudnative-pg", tmp_path).steps("shop") if name.endswith(("/db", "/shop"))]
    assert " ".join(steps[steps.index("follow:target") : steps.index("return-fields:target")]) == (
        "follow:target local-images-start:target fence-on:source scale-to-0:source stop-writes:source suspend:source end-instances:source "
        "fence-off:target promote:target unsuspend:target admit-clients:target scale-up:target own-images:target"
    )


def test_cluster_that_needs_a_second_instance_for_each_write_is_refused_with_the_setting_to_change(tmp_path):
    case = Case("cloudnative-pg", tmp_path)
    synchronous = {"method": "any", "number": 1}
    case.objects.get(ObjectKey("Cluster.postgresql.cnpg.io", "shop", "db"))["spec"]["postgresql"] = {"synchronous": synchronous}
    with pytest.raises(Blocked, match="does not confirm writes without a second instance") as refusal:
        case.inventory("shop")
    assert refusal.value.why.endswith("spec.postgresql.synchronous.dataDurability: preferred")
    synchronous["dataDurability"] = "preferred"
    assert case.inventory("shop").replicated


@pytest.mark.parametrize(
    ("name", "ways"),
    [
        ("app-in-kube-system", {"kube-system/ldap": "copy"}),
        ("ceph-inside-k3s", {"papers/data": "copy"}),
        ("cloudnative-pg", {"shop/db-1": "replicate"}),
        ("image-by-tag", {"diary/data": "rebind"}),
        ("nas-share-is-copied", {"video/config": "copy", "video/films": "remount", "video/shows": "remount"}),
        ("shared-nfs-folder", {"192.168.1.5:/tank": "remount", "192.168.1.5:/tank/music": "remount"}),
        ("unknown-storage-driver", {"feeds/data": "copy"}),
    ],
)
def test_each_volume_has_its_way(name, ways, tmp_path):
    assert Case(name, tmp_path).ways() == ways


@pytest.mark.parametrize("address", ["192.168.1.201", "192.168.1.202"])
def test_ingress_is_asked_at_the_controller_that_serves_it(address, tmp_path):
    case = Case("two-ingress-controllers", tmp_path, [manifest("IngressClass//internal", {"controller": "k8s.io/internal"})])
    case.objects.get(ObjectKey("Ingress", "blog", "blog"))["status"] = {"loadBalancer": {"ingress": [{"ip": address}]}}
    assert [host.source_address for host in case.inventory("blog").hosts] == [address]


def test_plan_does_not_offer_to_give_up_the_database_of_an_app(tmp_path):
    Case("cloudnative-pg", tmp_path)
    assert "leave-behind" not in (tmp_path / "phases" / "migration.yaml").read_text()


def test_route_leads_to_an_alertmanager_by_the_labels_that_its_operator_sets(tmp_path):
    alertmanager = manifest("Alertmanager/metrics/main", {"replicas": 1})
    parts = [alertmanager, workload("StatefulSet/metrics/alerts", owner=alertmanager), service("metrics", "alerts"), ingress("metrics", "alerts")]
    assert [host.name for host in Case("prometheus-history", tmp_path, parts).inventory("main").hosts] == ["alerts.example"]


def test_history_of_a_prometheus_moves_with_its_alertmanager_into_a_claim_that_the_move_creates(tmp_path):
    case = Case("prometheus-history", tmp_path, [manifest("Alertmanager/metrics/main", {"replicas": 1})])
    steps = case.steps("main")
    assert case.assignment.unaccounted() == []
    stops = [f"scale-to-0:source/{kind}/metrics/main" for kind in ("Alertmanager", "Prometheus.monitoring.coreos.com")]
    assert {"claim:target/history", *stops, "copy-last:source/history"} <= set(steps)


def test_ceph_that_ends_with_k3s_is_not_set_up_for_talos(tmp_path):
    tasks = Case("ceph-inside-k3s", tmp_path).plan.tasks
    assert ("install-local-path-provisioner" in tasks, "seed-ceph-access" in tasks) == (True, False)


def test_only_the_server_of_a_database_is_dumped(tmp_path):
    assert [database.container for database in Case("exporter-as-database", tmp_path).inventory("recipes").databases] == ["main"]


def test_backup_moves_with_an_app_that_flux_deploys(tmp_path):
    assert Case("flux-with-volsync", tmp_path).inventory("budget").backups == ("budget/budget",)


@pytest.mark.parametrize(
    ("mover", "backups"),
    [
        ({"restic": {"repository": "elsewhere"}}, ("budget/budget", "budget/another")),
        ({"restic": {"repository": "restic"}}, ("budget/budget",)),
        ({"rclone": {}}, ("budget/budget",)),
    ],
)
def test_claim_keeps_a_backup_for_each_of_its_repositories(mover, backups, tmp_path):
    second = manifest("ReplicationSource/budget/another", {"sourcePVC": "data", **mover})
    assert Case("flux-with-volsync", tmp_path, [second]).inventory("budget").backups == backups


def test_apps_on_one_claim_move_together_if_its_file_server_ends_with_k3s(tmp_path):
    users = [part for name in ("editor", "viewer") for part in website("default", name, claims=["files"])]
    case = Case("image-by-tag", tmp_path, [*users, *claim("default", "files", nfs={"server": "192.168.1.11", "path": "/files"})])
    inventory = case.inventory("editor")
    assert ([member.name for member in inventory.members], [volume.way for volume in inventory.volumes]) == (["editor", "viewer"], ["copy"])


@pytest.mark.parametrize(
    ("source", "passes"),
    [
        ({"ephemeral": {"volumeClaimTemplate": {}}}, True),
        ({"csi": {"driver": "secrets-store.csi.k8s.io", "readOnly": True}}, True),
        ({"csi": {"driver": "files.example.com"}}, False),
    ],
)
def test_volume_that_ends_with_its_pod_or_is_only_read_needs_no_method_for_data(source, passes, tmp_path):
    case = Case("image-by-tag", tmp_path, [workload("Deployment/tool/tool", pods={"volumes": [{"name": "extra", **source}]})])
    context = Context(
        "app/tool", "", None, {"source": case.k3s()}, None, None, plan=EMPTY_PLAN, migration=NothingBegun(), inventory=case.inventory("tool")
    )
    assert (case.plan.apps["tool"].method, app_keeps_no_data(context).passes) == ("stateless", passes)


def test_custom_resource_of_an_application_belongs_to_its_app(tmp_path):
    case = Case("application-with-unknown-kind", tmp_path)
    assert "Issuer.cert-manager.io/login/login" in case.inventory("login").owned


@pytest.mark.parametrize(
    ("name", "claims"), [("warning-is-cut-off", [f"old/data{n}" for n in range(7)]), ("prometheus-history", ["metrics/history"])]
)
def test_each_claim_that_does_not_move_is_named_and_left_to_the_operator(name, claims, tmp_path):
    case = Case(name, tmp_path)
    assert [f"{key.namespace}/{key.name}" for key in case.assignment.unaccounted()] == claims
    for texts in ([*unaccounted(case.home, ()), *warnings(case.home)], case.plan.doubts):
        assert [sum(claim in text for text in texts) for claim in claims] == [1] * len(claims)
    file = tmp_path / "phases" / "migration.yaml"
    file.write_text(file.read_text().replace("\n# leave-behind:", "\nleave-behind:").replace("\n#   ", "\n  "))
    assert assign(case.objects, load_plan(tmp_path)).unaccounted() == []
