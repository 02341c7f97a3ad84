"""`migrate init` groups workloads as their owner has deployed them."""

import pytest

from portkey_migrate.inspection.assignment.platform_parts import product_of_image
from tests.support.manifests import (
    claim,
    manifest,
    of_kustomization,
    of_release,
    place_of,
    proposed,
    service,
    website,
    workload,
    workloads_by_app,
)


def test_each_helm_release_of_a_namespace_is_one_app():
    manifests = [
        *website("default", "wiki", **of_release("default", "wiki")),
        workload("CronJob/default/cleanup", **of_release("default", "wiki")),
        *website("default", "shop", **of_release("default", "shop")),
    ]
    assert workloads_by_app(proposed(manifests)) == {"shop": ["shop"], "wiki": ["wiki", "cleanup"]}


def test_release_that_a_helm_chart_of_k3s_installs_is_deployed_by_it():
    chart = manifest("HelmChart.helm.cattle.io/kube-system/wiki", {"targetNamespace": "tools"})
    revision = manifest("Secret/tools/sh.helm.release.v1.wiki.v1", labels={"owner": "helm", "name": "wiki"})
    assignment = proposed([chart, revision, *website("tools", "web", **of_release("tools", "wiki")), *website("tools", "other")])
    assert [str(key) for key in assignment.apps["wiki"].deployed_by] == ["HelmChart.helm.cattle.io/kube-system/wiki"]
    assert place_of(assignment, "Secret/tools/sh.helm.release.v1.wiki.v1") == ("app", "wiki")


@pytest.mark.parametrize(
    ("kustomization", "expected"),
    [("apps", {"photos": ["photos"], "todo": ["todo"], "worker": ["worker"]}), ("photos", {"photos": ["photos", "todo", "worker"]})],
)
def test_kustomization_is_one_app_only_if_it_is_named_after_it(kustomization, expected):
    labels = of_kustomization(kustomization)
    manifests = [*website("home", "photos", **labels), *website("home", "todo", **labels), workload("Deployment/home/worker", **labels)]
    assert workloads_by_app(proposed([manifest(f"Kustomization/flux-system/{kustomization}"), *manifests])) == expected


def test_namespace_with_several_websites_has_several_apps():
    assert list(proposed([*website("media", "films"), *website("media", "books")]).apps) == ["books", "films"]


def test_namespace_with_several_addresses_has_several_apps():
    manifests = [part for name in ("dns", "game") for part in (workload(f"Deployment/lan/{name}"), service("lan", name, type="LoadBalancer"))]
    assert list(proposed(manifests).apps) == ["dns", "game"]


@pytest.mark.parametrize(("whole", "apps"), [("home", ["shop", "shop-admin"]), ("shop", ["shop"])])
def test_label_joins_websites_only_if_it_is_named_after_them(whole, apps):
    labels = {"app.kubernetes.io/part-of": whole}
    assert list(proposed([*website("default", "shop", labels=labels), *website("default", "shop-admin", labels=labels)]).apps) == apps


def test_part_of_a_product_is_known_by_its_account_or_label_and_not_by_its_name():
    whole, account = {"app.kubernetes.io/part-of": "traefik"}, {"serviceAccountName": "proxy"}
    parts = [
        workload("Deployment/edge/traefik", image="traefik:v3", labels=whole, pods=account),
        manifest("ServiceAccount/edge/proxy"),
        workload("Deployment/edge/cache", labels=whole),
        workload("Deployment/edge/logs", pods=account),
    ]
    assert list(proposed([*parts, workload("Deployment/edge/traefik-notifier")]).apps) == ["traefik-notifier"]
    assert list(proposed([*parts, *website("edge", "login", labels=whole)]).apps) == ["login"]


def test_label_that_all_workloads_have_makes_none_a_part_of_a_product():
    labels = {"app.kubernetes.io/part-of": "home"}
    parts = [workload("Deployment/edge/traefik", image="traefik:v3", labels=labels), workload("Deployment/edge/tunnel", labels=labels)]
    assert list(proposed(parts).apps) == ["tunnel"]


def test_database_joins_its_only_user_but_not_one_of_several():
    database = [workload("StatefulSet/default/db", image="postgres:17"), service("default", "db")]
    wiki, shop = (website("default", name, env=["postgres://user:word@db:5432/data"]) for name in ("wiki", "shop"))
    assert workloads_by_app(proposed([*database, *wiki, *website("default", "blog")])) == {"blog": ["blog"], "wiki": ["wiki", "db"]}
    assert list(proposed([*database, *wiki, *shop]).apps) == ["db", "shop", "wiki"]


def test_cache_in_a_release_of_its_own_joins_the_app_after_which_it_is_named():
    cache = workload("StatefulSet/default/wiki-cache", image="valkey/valkey:8", **of_release("default", "wiki-cache"))
    assignment = proposed([cache, *website("default", "wiki", **of_release("default", "wiki")), *website("default", "blog")])
    assert workloads_by_app(assignment)["wiki"] == ["wiki", "wiki-cache"]


def test_workloads_on_one_volume_move_together_unless_it_is_a_share():
    users = [*website("default", "editor", claims=["files"]), *website("default", "viewer", claims=["files"])]
    assert workloads_by_app(proposed([*users, *claim("default", "files")])) == {"editor": ["editor", "viewer"]}
    on_a_share = proposed([*users, *claim("default", "files", nfs={"server": "nas", "path": "/files"})])
    assert place_of(on_a_share, "PersistentVolumeClaim/default/files") == ("shared", "editor", "viewer")


def test_app_at_zero_replicas_keeps_the_claims_of_its_pods():
    stopped = workload("StatefulSet/old/db", spec={"replicas": 0, "volumeClaimTemplates": [{"metadata": {"name": "data"}}]})
    assignment = proposed([stopped, *claim("old", "data-db-0"), *claim("old", "data-db-1"), *claim("old", "data-other-0")])
    assert [key.name for key in assignment.apps["old"].claims] == ["data-db-0", "data-db-1"]
    assert [key.name for key in assignment.unaccounted()] == ["data-other-0"]


def test_pod_that_somebody_has_started_by_hand_joins_no_app():
    assignment = proposed([*website("wiki", "wiki"), workload("Pod/wiki/debug")])
    assert (workloads_by_app(assignment), list(map(str, assignment.unaccounted()))) == ({"wiki": ["wiki"]}, ["Pod/wiki/debug"])


def test_apps_of_one_name_get_different_names():
    manifests = [part for namespace in ("work", "home") for name in ("wiki", "blog") for part in website(namespace, name)]
    assert list(proposed(manifests).apps) == ["blog-home", "blog-work", "wiki-home", "wiki-work"]


@pytest.mark.parametrize(
    ("image", "product"),
    [
        ("ghcr.io/someone/mdns-reflector:1", ""),
        ("emberstack/kubernetes-reflector:9", "reflector"),
        ("traefik/whoami:v1", ""),
        ("rancher/mirrored-library-traefik:3.3", "traefik"),
        ("registry.example:5000/traefik@sha256:00", "traefik"),
        ("ghcr.io/cloudnative-pg/postgresql:17", ""),
        ("registry.example/secsi-viewer:1", ""),
        ("example.org/mirror/reloader:v1.4.0", "reloader"),
        ("example.org/mirror/prometheus-config-reloader:v1", ""),
        ("example.org/envoyproxy_gateway:v1", "envoy"),
        ("example.org/mirror/controller:v1", ""),
    ],
)
def test_platform_is_recognized_by_whole_names(image, product):
    assert product_of_image(image) == product


def test_chart_that_brings_an_ingress_controller_stays_an_app():
    release = of_release("forge", "forge")
    parts = [workload(f"Deployment/forge/{name}", **release) for name in ("web", "jobs")]
    controller = workload("Deployment/forge/proxy", image="registry.k8s.io/ingress-nginx/controller:v1", **release)
    assert workloads_by_app(proposed([*parts, controller])) == {"forge": ["jobs", "web"]}


def test_daemon_set_that_reads_the_logs_of_its_node_is_platform():
    logs = {"volumes": [{"name": "logs", "hostPath": {"path": "/var/log/pods"}}]}
    assert list(proposed([workload("DaemonSet/default/shipper", pods=logs), workload("DaemonSet/default/radio")]).apps) == ["radio"]


def test_application_for_many_things_does_not_make_an_app_platform():
    """Argo CD can put the name of an Application into the label that otherwise names one installation."""
    marks = {"labels": {"app.kubernetes.io/instance": "base"}, "annotations": {"argocd.argoproj.io/tracking-id": "base:"}}
    parts = [workload("Deployment/base/proxy", image="traefik:v3", **marks), workload("Deployment/base/tunnel", **marks)]
    assert workloads_by_app(proposed([manifest("Application/argocd/base"), *parts])) == {"tunnel": ["tunnel"]}


def test_website_in_the_release_of_a_platform_product_is_an_app():
    release = of_release("edge", "edge")
    parts = [workload("Deployment/edge/proxy", image="traefik:v3", **release), *website("edge", "login", **release)]
    assert workloads_by_app(proposed(parts)) == {"edge": ["login"]}


def test_coredns_is_platform_only_as_the_name_server_of_the_cluster():
    servers = [workload(f"Deployment/{namespace}/coredns", image="coredns/coredns:1.12") for namespace in ("kube-system", "lan")]
    assert list(proposed(servers).apps) == ["lan"]


def test_proxy_that_the_operator_of_tailscale_has_created_is_platform():
    proxy = workload("StatefulSet/vpn/ts-wiki-x7k2p", image="tailscale/tailscale:v1", labels={"tailscale.com/managed": "true"})
    router = workload("Deployment/vpn/router", image="tailscale/tailscale:v1")
    assert workloads_by_app(proposed([proxy, router])) == {"router": ["router"]}


def test_websites_with_a_cache_in_their_pods_stay_apart():
    containers = [{"name": "main", "image": "registry.example/web:1"}, {"name": "cache", "image": "redis:8"}]
    websites = [part for name in ("search", "papers") for part in website("tools", name, pods={"containers": containers})]
    assert list(proposed(websites).apps) == ["papers", "search"]


def test_database_with_an_exporter_joins_its_user():
    containers = [{"name": "metrics", "image": "prometheuscommunity/postgres-exporter"}, {"name": "main", "image": "postgres:17"}]
    database = [workload("StatefulSet/default/db", pods={"containers": containers}), service("default", "db")]
    assert workloads_by_app(proposed([*database, *website("default", "wiki", env=["db:5432"])])) == {"wiki": ["wiki", "db"]}


@pytest.mark.parametrize(("folder", "apps"), [("/srv/films", 1), ("/run/media/disk", 1), ("/run/dbus", 2), ("/", 2), ("/var/lib/docker.sock", 2)])
def test_only_a_folder_with_data_joins_the_workloads_that_mount_it(folder, apps):
    pods = {"volumes": [{"name": "node", "hostPath": {"path": folder}}]}
    assert len(proposed([*website("default", "player", pods=pods), *website("default", "sorter", pods=pods)]).apps) == apps


@pytest.mark.parametrize("kind", ["ScaledJob.keda.sh", "CronWorkflow.argoproj.io", "VirtualMachine.kubevirt.io"])
def test_custom_resource_that_has_pods_only_at_times_is_always_a_workload(kind):
    assert workloads_by_app(proposed([manifest(f"{kind}/default/nightly")])) == {"nightly": ["nightly"]}


def test_application_for_another_cluster_does_not_deploy_its_namesake_here():
    status = {"resources": [{"group": "apps", "kind": "Deployment", "namespace": "wiki", "name": "wiki"}]}
    servers = {"home": "https://kubernetes.default.svc", "office": "https://office.example:6443"}
    applications = [manifest(f"Application/argocd/{name}", {"destination": {"server": server}}, status=status) for name, server in servers.items()]
    assert [key.name for key in proposed([*applications, *website("wiki", "wiki")]).apps["wiki"].deployed_by] == ["home"]


@pytest.mark.parametrize("namespace", ["default", "svc-pictures"])
@pytest.mark.parametrize(
    ("prefix", "parts", "apps"),
    [("gallery-", {"env": ["gallery-db:5432"]}, 1), ("", {"secrets": ["env"]}, 1), ("", {"env": ["db:5432"]}, 3)],
)
def test_database_stays_with_several_parts_that_have_its_name_or_its_environment(namespace, prefix, parts, apps):
    parts = parts | of_kustomization("apps")
    database = [workload(f"Deployment/{namespace}/{prefix}db", image="postgres:17", **parts), service(namespace, f"{prefix}db")]
    users = [*website(namespace, f"{prefix}web", **parts), workload(f"Deployment/{namespace}/{prefix}worker", **parts)]
    assert len(proposed([manifest("Kustomization/flux-system/apps"), *database, *users]).apps) == apps


def test_database_does_not_join_websites_that_are_installed_separately():
    database = [workload("StatefulSet/default/home-db", image="postgres:17", secrets=["env"]), service("default", "home-db")]
    for names in (["home-shop", "home-wiki"], ["shop", "wiki"]):
        users = [part for name in names for part in website("default", name, env=["home-db:5432"], secrets=["env"], **of_release("default", name))]
        assert list(proposed([*database, *users]).apps) == ["home-db", *names]


def test_namespace_with_a_prefix_holds_the_app_after_which_it_is_named():
    labels = of_kustomization("apps")
    parts = [*website("svc-papers", "papers", **labels), workload("Deployment/svc-papers/converter", **labels)]
    assert workloads_by_app(proposed([manifest("Kustomization/flux-system/apps"), *parts])) == {"svc-papers": ["converter", "papers"]}


@pytest.mark.parametrize(
    ("name", "image", "folder", "joins"),
    [
        ("health-agent", "", "/run/udev", True),
        ("other-agent", "", "/run/udev", False),
        ("health-agent", "grafana/promtail:3", "/var/log", False),
        ("health-agent", "", "/run/k3s/containerd", False),
    ],
)
def test_agent_joins_its_app_unless_it_serves_k3s(name, image, folder, joins):
    agent = workload(f"DaemonSet/tools/{name}", image=image, pods={"volumes": [{"name": "node", "hostPath": {"path": folder}}]})
    assert place_of(proposed([agent, *website("tools", "health")]), f"DaemonSet/tools/{name}") == (("app", "health") if joins else ("platform",))


@pytest.mark.parametrize(("kind", "found"), [("Application.apps.example.org", "Application.apps.example.org"), ("Application", "Deployment")])
def test_operator_whose_kind_is_named_like_that_of_argo_cd_runs_its_workload(kind, found):
    owner = manifest(f"{kind}/shop/shop")
    assignment = proposed([owner, workload("Deployment/shop/shop", owner=owner)])
    assert [key.kind for key in assignment.apps["shop"].workloads] == [found]
