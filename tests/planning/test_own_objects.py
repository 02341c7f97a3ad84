"""What the owner has added beside the platform is copied, at a turn at which Helm and the API server accept it, or is named with a reason."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.apps.platform.carried import carried_settings
from portkey_migrate.commands.session import init
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.moves.finish.losses import left_behind
from portkey_migrate.planning.platform.copied import fates
from portkey_migrate.systems import helm
from portkey_migrate.systems.kube.helm_values import ChartValues
from tests.planning.test_components import application, copies_under, plan_of, velero
from tests.planning.test_platform import copies, from_flux, home_with, installation, longhorn_with, traefik_with
from tests.support.manifests import ingress, managed_by, manifest, of_kustomization, of_release, proposed, service, workload

CERTIFICATES = manifest("CustomResourceDefinition//certificates.cert-manager.io")
FILE = "objectset.rio.cattle.io/owner-name"
OF_A_CHART = {"helm.sh/chart": "door-1.0.0"}
APPLY = "kubectl-client-side-apply"
CERT_MANAGER = workload("Deployment/certs/cert-manager", image="jetstack/cert-manager-controller:v1.18.2")


def added_to(home):
    """What Talos gets from `copy-platform`, without the workloads."""
    return {name for name in copies(home) if not name.startswith(("Deployment/", "DaemonSet/"))}


def chart_of_argo_cd(name, chart, *objects, **options):
    """An Application with a published chart, and what it deploys."""
    deployer, *deployed = application(name, *objects)
    deployer["spec"]["source"] = {"repoURL": "https://charts.example", "chart": chart, "targetRevision": "1.0.0", **options}
    return [deployer, *deployed]


def monitoring(*objects):
    workloads = [workload("Deployment/monitoring/operator", image="prometheus-operator"), manifest("Alertmanager/monitoring/kps")]
    return chart_of_argo_cd("kps", "kube-prometheus-stack", *workloads, *objects)


def binding(key, *subjects):
    return manifest(key, roleRef={"kind": "ClusterRole", "name": "view"}, subjects=list(subjects))


def test_route_to_a_part_of_the_platform_and_the_service_of_a_tunnel_are_copied():
    guard = {"traefik.ingress.kubernetes.io/router.middlewares": "edge-login@kubernetescrd"}
    added = [
        service("edge", "for-tunnel", selector={"app": "door"}),
        ingress("edge", "dashboard", "for-tunnel", annotations=guard),
        manifest("Middleware/edge/login", {"basicAuth": {"secret": "users"}}),
        manifest("Secret/edge/users"),
    ]
    assert added_to(traefik_with({}, *added)) == {"Secret/edge/users", "Service/edge/for-tunnel", "Middleware/edge/login", "Ingress/edge/dashboard"}


def test_rules_dashboards_and_receivers_are_copied_with_their_definitions(tmp_path):
    receiver = {"receivers": [{"webhookConfigs": [{"urlSecret": {"name": "phone", "key": "url"}}]}]}
    added = [
        manifest("ConfigMap/monitoring/house", labels={"grafana_dashboard": "1"}, data={"house.json": "192.168.0.11"}),
        manifest("PrometheusRule/monitoring/nas"),
        manifest("ScrapeConfig.monitoring.coreos.com/monitoring/nas", {"staticConfigs": [{"targets": ["192.168.0.11:9100"]}]}),
        manifest("AlertmanagerConfig.monitoring.coreos.com/monitoring/phone", receiver),
        manifest("Secret/monitoring/phone"),
    ]
    plurals = ("alertmanagerconfigs", "alertmanagers", "prometheusrules", "scrapeconfigs")
    definitions = [manifest(f"CustomResourceDefinition//{plural}.monitoring.coreos.com") for plural in (*plurals, "probes")]
    home = home_with([*monitoring(manifest("PrometheusRule/monitoring/of-the-chart")), *added, *definitions], {"kps": ChartValues({})})
    plan = plan_of(home, tmp_path)
    assert added_to(home) == {"PrometheusRule/monitoring/of-the-chart", *(ObjectKey.of(found).as_in_plans for found in (*added, *definitions))}
    assert plan.not_copied == {}


def test_object_of_a_chart_without_labels_comes_with_that_chart(tmp_path):
    parts = [workload("Deployment/disks/ui", image="longhornio/longhorn-ui"), manifest("Certificate/disks/hook", {"secretName": "hook"})]
    home = home_with([CERT_MANAGER, CERTIFICATES, *chart_of_argo_cd("disks", "longhorn", *parts)], {"disks": ChartValues({})})
    assert added_to(home) == {"CustomResourceDefinition/certificates.cert-manager.io"}
    assert installation(plan_of(home, tmp_path), "longhorn").takes_ownership


def test_kinds_of_an_own_chart_are_defined_before_it_and_their_chart_may_own_the_definitions(tmp_path):
    jobs = manifest("CustomResourceDefinition//recurringjobs.longhorn.io")
    templates = [manifest("Certificate/longhorn-system/ui"), manifest("RecurringJob.longhorn.io/longhorn-system/nightly"), jobs]
    longhorn = application("longhorn", workload("Deployment/longhorn-system/ui", image="longhornio/longhorn-ui"), *templates)
    storage = manifest("StorageClass//longhorn", provisioner="driver.longhorn.io")
    home = home_with([*longhorn, storage, CERT_MANAGER, CERTIFICATES], {"longhorn": ChartValues({})}, git={"longhorn/Chart.yaml": {"name": "own"}})
    plan = plan_of(home, tmp_path)
    assert [*plan.tasks].index("copy-definitions") < [*plan.tasks].index("install-longhorn")
    assert carried_settings(plan.tasks.values()) == {ObjectKey.of(CERTIFICATES), ObjectKey.of(jobs)}
    assert installation(plan, "longhorn").takes_ownership
    assert not installation(plan, "metrics-server").takes_ownership


@pytest.mark.parametrize(
    "found",
    [
        managed_by("k3s", manifest("Secret/kube-system/n1.node-password.k3s")),
        managed_by("deploy@n1", manifest("ConfigMap/kube-system/local-path-config", annotations={FILE: "local-storage"})),
        manifest("ClusterRole//system:basic-user", labels={"kubernetes.io/bootstrapping": "rbac-defaults"}),
        manifest("ClusterRole//portkey-migrate"),
        manifest("Lease/kube-system/leader"),
        manifest("PolicyReport.wgpolicyk8s.io/edge/scan"),
    ],
    ids=lambda found: found["metadata"]["name"],
)
def test_what_a_controller_or_k3s_has_made_is_neither_copied_nor_named(tmp_path, found):
    home = traefik_with({}, found)
    assert (added_to(home), plan_of(home, tmp_path).not_copied) == (set(), {})


@pytest.mark.parametrize(
    "found",
    [
        managed_by("kubectl-client-side-apply", manifest("ConfigMap/edge/pages")),
        managed_by("deploy@n1", manifest("Secret/edge/login", annotations={FILE: "my-logins"})),
        manifest("PodDisruptionBudget/edge/one", {"selector": {"matchLabels": {"app": "door"}}}),
        manifest("NetworkPolicy/edge/only-from-the-tunnel", {"ingress": [{"from": [{"namespaceSelector": {}}]}]}),
        manifest("PriorityClass//important"),
        managed_by("traefik", manifest("ConfigMap/edge/state")),
        manifest("ConfigMap/edge/of-a-hook", annotations={"helm.sh/hook": "pre-install"}),
        manifest("ServiceAccount/kube-system/robot"),
        manifest("DNSEndpoint.externaldns.k8s.io/edge/mail"),
        manifest("ConfigMap/edge/of-the-chart", **of_release("edge", "door")),
        manifest("Secret/edge/sh.helm.release.v1.door.v1", labels={"owner": "helm", "name": "door"}),
        binding("ClusterRoleBinding//family", {"kind": "Group", "name": "oidc:family"}),
    ],
    ids=lambda found: found["metadata"]["name"],
)
def test_any_other_object_is_copied(found):
    assert [name.rpartition("/")[2] for name in added_to(traefik_with({}, found))] == [found["metadata"]["name"]]


@pytest.mark.parametrize("is_on_talos", [False, True])
def test_parts_of_a_product_from_manifests_are_copied_unless_talos_has_its_own(tmp_path, is_on_talos):
    labels = {"app.kubernetes.io/part-of": "argocd"}
    server = workload("Deployment/argocd/server", image="argoproj/argocd", secrets=["keys"], labels=labels)
    parts = [manifest("Secret/argocd/keys"), service("argocd", "server"), manifest("NetworkPolicy/argocd/redis", labels=labels)]
    parts.append(manifest("ConfigMap/argocd/argocd-cm", labels=labels))
    home = home_with([server, *parts, ingress("argocd", "ui", "server")], target=[server] if is_on_talos else None)
    expected = {"Ingress/argocd/ui", *(ObjectKey.of(found).as_in_plans for found in parts if not is_on_talos)}
    assert (added_to(home), plan_of(home, tmp_path).not_copied) == (expected, {})


@pytest.mark.parametrize(
    ("objects", "reason"),
    [
        ([manifest("RuntimeClass//gvisor")], "bound to nodes"),
        ([manifest("StorageClass//zfs", provisioner="zfs.csi.openebs.io")], "lacks their driver"),
        ([manifest("BGPPeer.metallb.io/edge/router")], "lacks their controller"),
        ([manifest("Middleware/edge/old", {"forwardAuth": {"address": "http://192.168.0.11:9091"}})], "name an address"),
        ([manifest("PodDisruptionBudget/kube-system/vip", {"selector": {"matchLabels": {"app": "announcer"}}})], "that Talos does not get"),
        ([binding("ClusterRoleBinding//old", {"kind": "ServiceAccount", "namespace": "gone", "name": "robot"})], "would get their rights"),
    ],
    ids=lambda case: case if isinstance(case, str) else "",
)
def test_exception_is_named_with_its_reason(tmp_path, objects, reason):
    home = traefik_with({}, workload("DaemonSet/kube-system/announcer", image="kube-vip"), *objects)
    plan = plan_of(home, tmp_path)
    assert (added_to(home), len(plan.not_copied)) == (set(), len(objects))
    assert all(reason in found for found in plan.not_copied.values())
    assert any(reason in warning for warning in init._warnings(home))


@pytest.mark.parametrize(
    "found",
    [
        manifest("Secret/edge/office", labels={"argocd.argoproj.io/secret-type": "cluster"}),
        manifest("Ingress/edge/private", {"ingressClassName": "tailscale"}),
    ],
    ids=lambda found: found["kind"],
)
def test_what_acts_outside_is_copied_when_k3s_is_about_to_end(tmp_path, found):
    home = traefik_with({}, found)
    plan = plan_of(home, tmp_path)
    assert (added_to(home), fates(home).last, plan.not_copied) == (set(), {ObjectKey.of(found)}, {})
    assert plan.subjects()[-4:] == ["task/k3s-may-end", "task/copy-what-acts-outside", "node/n1", "node/n2"]


def test_revisions_of_a_release_come_after_its_schedule(tmp_path):
    release = of_release("edge", "velero")
    revision = manifest("Secret/edge/sh.helm.release.v1.velero.v1", labels={"owner": "helm", "name": "velero"})
    home = home_with(
        [workload("Deployment/edge/velero", image="velero/velero", **release), manifest("Schedule.velero.io/edge/all", **release), revision]
    )
    assert [*plan_of(home, tmp_path).tasks][-2:] == ["copy-what-acts-outside", "copy-helm-releases"]


def test_accounts_of_the_controllers_of_kubernetes_are_not_copied():
    account = {"kind": "ServiceAccount", "namespace": "kube-system", "name": "namespace-controller"}
    bound = binding("ClusterRoleBinding//system:controller:namespace-controller", account)
    bound["metadata"]["labels"] = {"kubernetes.io/bootstrapping": "rbac-defaults"}
    assert added_to(traefik_with({}, manifest("ServiceAccount/kube-system/namespace-controller"), bound)) == set()


def test_route_stays_if_the_controller_of_talos_would_ignore_its_login(tmp_path):
    login = {"nginx.ingress.kubernetes.io/auth-secret": "users"}
    objects = [*from_flux("door", "ingress-nginx/controller"), service("edge", "door"), ingress("edge", "status", "door", annotations=login)]
    balancer = service("edge", "traefik", type="LoadBalancer") | {"status": {"loadBalancer": {"ingress": [{"ip": "192.168.0.90"}]}}}
    on_talos = [workload("Deployment/edge/traefik", image="traefik"), balancer]
    values = {"reloader": ChartValues({}, "reloader", "1")}
    plan = plan_of(home_with([*objects, *from_flux("reloader", "stakater/reloader")], values, on_talos), tmp_path)
    assert "Ingress/edge/status" in plan.not_copied


@pytest.mark.parametrize(("choice", "expected"), [("carry", {"Secret/edge/bucket", "ConfigMap/edge/plugins"}), ("leave", set())])
def test_objects_beside_another_component_follow_the_decision(tmp_path, choice, expected):
    home = velero(manifest("ConfigMap/edge/plugins"), manifest("Schedule.velero.io/edge/nightly"))
    plan = plan_of(home, tmp_path, choice)
    assert (copies_under(plan, home) & added_to(home), [*plan.not_copied]) == (expected, [])


@pytest.mark.parametrize("name", ["private.yaml", "secrets://private.yaml", "secrets+age-import:///keys/age.txt?private.yaml"])
def test_encrypted_file_of_values_is_found_and_named(tmp_path, name):
    disks = chart_of_argo_cd("disks", "longhorn", workload("Deployment/edge/ui", image="longhornio/longhorn-ui"), helm={"valueFiles": [name]})
    git = {"private.yaml": {"token": "ENC[AES256_GCM,data:AAAA]", "sops": {"mac": "ENC[AES256_GCM,data:AAAA]"}}}
    plan = plan_of(home_with(disks, {"disks": ChartValues({})}, git=git), tmp_path)
    assert installation(plan, "longhorn").values_of("--values")[0] == "{repo}/private.yaml"
    assert "private.yaml is encrypted" in " ".join(plan.doubts)


@pytest.mark.parametrize("default", ["local-path", "longhorn"])
def test_local_path_is_a_default_class_only_as_on_k3s(tmp_path, default):
    drivers = {"local-path": "rancher.io/local-path", "longhorn": "driver.longhorn.io"}
    marks = {name: {"storageclass.kubernetes.io/is-default-class": str(name == default).lower()} for name in drivers}
    classes = [manifest(f"StorageClass//{name}", provisioner=driver, annotations=marks[name]) for name, driver in drivers.items()]
    home = home_with([*classes, workload("Deployment/kube-system/local-path", image="rancher/local-path-provisioner")])
    (found,) = helm.installations(plan_of(home, tmp_path).tasks["install-local-path-provisioner"].commands.run)
    assert ("storageClass.defaultClass" in found.overrides) == (default == "local-path")


@pytest.mark.parametrize(("files", "origin"), [([], "Application/argocd/disks"), (["elsewhere.yaml"], "release/edge/disks")])
def test_release_that_argo_cd_has_taken_over_gets_the_values_of_its_application(tmp_path, files, origin):
    ui = workload("Deployment/edge/ui", image="longhornio/longhorn-ui", **of_release("edge", "disks"))
    home = home_with(chart_of_argo_cd("disks", "longhorn", ui, helm={"valueFiles": files}), {"disks": ChartValues({}, "longhorn", "0.9.0")})
    assert str(installation(plan_of(home, tmp_path), "longhorn").origin) == origin


def test_service_for_another_computer_comes_with_its_endpoints():
    labels = {"kubernetes.io/service-name": "nas", "endpointslice.kubernetes.io/managed-by": "endpointslicemirroring-controller.k8s.io"}
    mirror = manifest("EndpointSlice/edge/nas-x7k2p", labels=labels, endpoints=[{"addresses": ["192.168.0.2"]}], ports=[{"port": 9100}])
    objects = [manifest("Service/edge/nas", {"ports": [{"port": 9100}]}), mirror]
    assert added_to(traefik_with({}, *objects)) == {"Service/edge/nas", "Endpoints/edge/nas"}


def test_finish_repeats_what_talos_still_lacks(tmp_path):
    objects = [manifest(f"RuntimeClass//{name}") for name in ("gvisor", "added-by-hand", "given-up")]
    earlier = "Left behind, so on Talos they have no effect: Probe/edge/nas"
    plan = replace(plan_of(traefik_with({}, *objects), tmp_path), leave_behind={"objects": ("RuntimeClass/given-up",)}, doubts=(f"{earlier}.",))
    context = SimpleNamespace(plan=plan, has_target=True, list=lambda _side, _kind: [objects[1]])
    assert list(left_behind(context)) == ["Left behind, because they are bound to nodes or disks of K3s: RuntimeClass/gvisor", earlier]


def made(manager, found, at="12:00:00"):
    found = managed_by(manager, found)
    found["metadata"]["creationTimestamp"] = f"2026-01-01T{at}Z"
    return found


def service_for(namespace, app, **metadata):
    return manifest(f"Service/{namespace}/{app}-extra", {"selector": {"app": app}, "ports": [{"port": 80}]}, **metadata)


@pytest.mark.parametrize(
    ("manager", "metadata", "is_copied"),
    [
        ("kubectl-expose", {"labels": OF_A_CHART}, True),
        ("kubectl-expose", {"labels": {"helm.toolkit.fluxcd.io/name": "disks", "helm.toolkit.fluxcd.io/namespace": "edge"}}, True),
        (APPLY, {"labels": OF_A_CHART}, True),
        (APPLY, of_release("edge", "disks"), False),
        ("kubectl-edit", {"labels": OF_A_CHART}, True),
    ],
)
def test_service_made_with_kubectl_is_copied_despite_the_labels_of_a_chart(manager, metadata, is_copied):
    home = longhorn_with({}, made(manager, service_for("edge", "disks", **metadata)))
    assert ("Service/edge/disks-extra" in copies(home)) == is_copied


@pytest.mark.parametrize("label", ["helm.sh/chart", "argocd.argoproj.io/instance"])
def test_exposed_workload_of_the_monitoring_keeps_its_service(label):
    grafana = workload("Deployment/monitoring/grafana", image="grafana/grafana", labels={label: "kps"})
    exposed = made("kubectl-expose", service_for("monitoring", "grafana", labels={label: "kps"}))
    home = home_with([*monitoring(grafana), exposed], {"kps": ChartValues({})})
    assert fates(home).of(ObjectKey.of(exposed)).way == "moves"


@pytest.mark.parametrize(
    ("manager", "at", "labels", "is_copied"),
    [
        ("kubectl-create", "12:00:05", {}, True),
        (APPLY, "15:00:00", {}, True),
        (APPLY, "12:00:05", {}, True),
        (APPLY, "15:00:00", {"app.kubernetes.io/part-of": "argocd"}, False),
        (APPLY, "12:00:05", OF_A_CHART, False),
    ],
    ids=["other command", "later", "same time", "of an upgrade", "helm template"],
)
def test_object_beside_a_component_of_talos_is_copied_unless_it_was_installed_with_that(manager, at, labels, is_copied):
    server = workload("Deployment/argocd/argocd", image="argoproj/argocd", labels={"app.kubernetes.io/part-of": "argocd", **OF_A_CHART})
    added = [service_for("argocd", "argocd", labels=labels), manifest("ConfigMap/argocd/argocd-extra", labels=labels)]
    home = home_with([made(APPLY, server), *(made(manager, found, at) for found in added)], target=[server])
    assert copies(home) == ({"Service/argocd/argocd-extra", "ConfigMap/argocd/argocd-extra"} if is_copied else set())


def test_schedule_goes_with_the_app_of_its_deployer_only_if_it_saves_that_app():
    def schedule(name, *namespaces):
        return manifest(f"Schedule.velero.io/velero/{name}", {"template": {"includedNamespaces": [*namespaces]}}, **of_kustomization("all"))

    workloads = [workload("Deployment/login/login", **of_kustomization("all")), workload("Deployment/wiki/wiki")]
    schedules = [schedule("own", "login"), schedule("other", "wiki"), schedule("whole")]
    deployer = manifest("Kustomization/flux-system/all")
    assignment = proposed([workload("Deployment/velero/velero", image="velero/velero:1"), deployer, *workloads, *schedules])
    places = {key.name: place.apps or place.assignment for key, place in assignment.places.items() if "Schedule" in key.kind}
    assert places == {"own": ("login",), "other": "platform", "whole": "platform"}
