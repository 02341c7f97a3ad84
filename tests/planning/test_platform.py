"""The plan gives Talos the releases and the settings of K3s' platform, or names them as left behind."""

import pytest

from portkey_migrate.apps.platform.carried import carried_settings, release_overrides
from portkey_migrate.core.errors import PlanInvalid
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.planning.files.files import files
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.contents import Contents
from portkey_migrate.planning.platform.installs import planned_tasks
from portkey_migrate.systems import helm
from portkey_migrate.systems.kube.helm_values import ChartValues
from tests.support.homes import answer, load, write
from tests.support.manifests import managed_by, manifest, of_release, website, workload

NODES = [manifest(f"Node//n{number}", status={"addresses": [{"type": "InternalIP", "address": f"192.168.0.1{number}"}]}) for number in range(3)]
ISSUER = manifest("ClusterIssuer.cert-manager.io//acme", {"acme": {"privateKeySecretRef": {"name": "account"}}})
ACCOUNT = managed_by("cert-manager-clusterissuers", manifest("Secret/certs/account"))
CERT_MANAGER = [workload("Deployment/certs/cert-manager", image="jetstack/cert-manager-controller"), ACCOUNT, ISSUER]


def home_with(objects, values=None, target=None, git=None):
    """`values`: by the name of a release."""
    source, on_talos = (
        found and Contents.of(ClusterObjects.from_manifests(found)) for found in ([*NODES, *website("wiki", "wiki"), *objects], target)
    )
    return Home("home", "UTC", source, on_talos, values_on_k3s=lambda key: (values or {}).get(key.name), values_in_git=(git or {}).get)


def from_flux(name, image, url="https://charts.example", **spec):
    return [
        manifest(f"HelmRelease/edge/{name}", {"chart": {"spec": {"sourceRef": {"kind": "HelmRepository", "name": name}}}, **spec}),
        manifest(f"HelmRepository/edge/{name}", {"url": url}),
        workload(f"Deployment/edge/{name}", image=image, **of_release("edge", name)),
    ]


def traefik_with(values, *objects, **spec):
    return home_with([*from_flux("door", "traefik:3", **spec), *objects], {"door": ChartValues(values, "traefik", "37.1.1")})


@pytest.fixture
def plan_of(tmp_path):
    def written(home):
        assert "hunter2" not in str(files(home))
        answer(write(home, tmp_path))
        return load(tmp_path)

    return written


def installation(plan, name):
    return helm.installations(plan.tasks[f"install-{name}"].commands.run)[0]


def test_release_keeps_its_name_version_and_values_but_not_its_address(plan_of):
    service = {"annotations": {"metallb.io/loadBalancerIPs": "192.168.0.80"}}
    values = {"token": "hunter2", "service": service, "trustedIPs": ["10.42.0.0/16", "192.168.0.0/24"], "serviceMonitor": {"enabled": True}}
    home = traefik_with(values | {"env": [{"secretKeyRef": {"name": "dns"}}]}, manifest("Secret/edge/dns"), manifest("Secret/edge/other"))
    plan = plan_of(home)
    commands = plan.tasks["install-traefik"].commands
    assert "door traefik --repo https://charts.example --version 37.1.1 --namespace edge" in " ".join(commands.run[0])
    assert "deployment/door" in commands.done
    assert plan.tasks["copy-what-charts-name"].copies == ("Secret/edge/dns",)
    for tasks in (plan.tasks.values(), planned_tasks(home)):
        assert release_overrides(tasks, home.source.all("HelmRelease")[0]) == {"service": {"annotations": {"metallb.io/loadBalancerIPs": None}}}


def test_git_gets_no_release_whose_address_would_return_from_a_reference():
    home = traefik_with({"loadBalancerIP": "192.168.0.80"}, valuesFrom=[{"kind": "ConfigMap", "name": "values"}])
    assert release_overrides(planned_tasks(home), home.source.all("HelmRelease")[0]) is None


@pytest.mark.parametrize(
    ("values", "reason"),
    [
        ({"arguments": ["--key=hunter2", "--to=192.168.0.11:80"]}, "it names 192.168.0.11 of K3s"),
        ({"logs": "/var/lib/rancher/hunter2"}, "it names /var/lib/rancher of K3s"),
        ({"nodeSelector": {"kubernetes.io/hostname": "n1"}}, "it names n1 of K3s"),
        ({"defaultSettings": {"defaultDataPath": "/mnt/hunter2"}}, "all replicas on the system disk"),
        ({"sidecars": [{"image": "cloudflare/cloudflared"}]}, "it would open a second tunnel"),
    ],
)
def test_value_that_belongs_to_k3s_or_acts_outside_is_a_decision(tmp_path, values, reason):
    with pytest.raises(PlanInvalid) as undecided:
        load(write(traefik_with(values), tmp_path))
    (fault,) = (fault for fault in undecided.value.faults if "platform" in fault)
    assert reason in fault
    assert "hunter2" not in str(files(traefik_with(values)))


def test_traefik_of_k3s_is_installed_from_the_chart_that_k3s_has_built_on(plan_of):
    traefik = workload("Deployment/kube-system/traefik", image="rancher/mirrored-library-traefik", **of_release("kube-system", "traefik"))
    chart = manifest("HelmChart.helm.cattle.io/kube-system/traefik", {"chart": "https://%{KUBERNETES_API}%/static/charts/traefik.tgz"})
    found = installation(plan_of(home_with([traefik, chart], {"traefik": ChartValues({}, "traefik", "37.1.1+up37.1.0")})), "traefik")
    assert (found.version, str(found.origin)) == ("37.1.0", "release/kube-system/traefik")


@pytest.mark.parametrize(
    ("chart", "image", "overrides"),
    [
        ("40.1.4+up40.1.0", "rancher/traefik:3.7.12", {"versionOverride": "v3.7.1"}),
        ("40.1.4+up40.1.0", "rancher/traefik:3.6.1", {"image.tag": "3.6.1"}),
        ("41.4.1+up41.4.0", "mirror.example:5000/rancher/traefik:3.7.12", {"image.registry": "mirror.example:5000"}),
        ("40.1.0+0a1b2c", "rancher/traefik:3.7.12", {}),
    ],
)
def test_published_chart_does_what_the_build_of_k3s_does(plan_of, chart, image, overrides):
    traefik = workload("Deployment/kube-system/traefik", image=image, **of_release("kube-system", "traefik"))
    values = ChartValues({"image": {"repository": "rancher/traefik", "tag": "3.7.12"}}, "traefik", chart)
    found = installation(plan_of(home_with([traefik], {"traefik": values})), "traefik")
    assert (found.overrides, ("--skip-schema-validation",) in found.options) == (overrides, "+up" in chart)


@pytest.mark.parametrize(
    ("values", "objects", "copied"),
    [
        ({"providers": {"kubernetesGateway": {"enabled": False}}}, [], set()),
        ({"extraArgs": ["--enable-gateway-api"]}, [], {"CustomResourceDefinition"}),
        ({}, [manifest("Gateway.gateway.networking.k8s.io/edge/own")], {"CustomResourceDefinition", "Gateway.gateway.networking.k8s.io"}),
    ],
)
def test_gateway_api_is_copied_if_something_uses_it(plan_of, values, objects, copied):
    plan = plan_of(traefik_with(values, manifest("CustomResourceDefinition//gateways.gateway.networking.k8s.io"), *objects))
    assert {key.kind for key in carried_settings(plan.tasks.values())} == copied
    assert ("task/copy-gateway-api" in plan.subjects()[: plan.subjects().index("task/install-metrics-server")]) == bool(copied)


def test_each_release_is_installed_unless_it_acts_outside_or_its_repository_has_a_login(plan_of):
    images = {"a": "ingress-nginx/controller", "b": "ingress-nginx/controller", "kured": "kured", "flux": "flux-operator", "c": "stakater/reloader"}
    objects = [found for name, image in images.items() for found in from_flux(name, image)]
    objects += from_flux("keda", "kedacore/keda", "https://me:hunter2@charts.example")
    plan = plan_of(home_with(objects, {name: ChartValues({}, "ingress-nginx" if name in "ab" else name, "1.0.0") for name in (*images, "keda")}))
    carried = {found.release for task in plan.tasks.values() for found in helm.installations(task.commands.run) if found.origin}
    assert carried == {"a", "b", "c"}
    assert (plan.tasks["carry-keda"].method, plan.tasks["carry-flux"].method) == ("ask", "ask")


def test_chart_of_an_application_gets_its_files_and_not_the_root_of_gitops(plan_of):
    application = manifest("Application/argocd/argocd", {"source": {"path": "system/argocd", "helm": {"valueFiles": ["home.yaml"]}}})
    server = workload("Deployment/argocd/server", image="argoproj/argocd", labels={"argocd.argoproj.io/instance": "argocd"})
    git = {
        "system/argocd/Chart.yaml": {"name": "argocd"},
        "system/argocd/values.yaml": {"argocd-apps": {"applicationsets": {"root": {"token": "hunter2"}}}},
        "system/argocd/home.yaml": {"argo-cd": {"loadBalancerIP": "192.168.0.80"}},
    }
    found = installation(plan_of(home_with([application, server], {"argocd": ChartValues({})}, git=git)), "argocd")
    assert (found.chart, str(found.origin)) == ("{repo}/system/argocd", "Application/argocd/argocd")
    assert ("--values", "{repo}/system/argocd/home.yaml") in found.options
    assert found.overrides == {"argocd-apps.applicationsets": None, "argo-cd.loadBalancerIP": None}


def test_each_setting_is_copied_or_named_with_its_reason(plan_of):
    copied = [
        manifest("RecurringJob.longhorn.io/longhorn-system/nightly"),
        manifest("ConfigMap/kube-system/coredns-custom", data={"home.server": "home:53 { forward . 192.168.0.2 }"}),
        manifest("StorageClass//two", provisioner="driver.longhorn.io"),
    ]
    left = [
        manifest("StorageClass//ssd", provisioner="driver.longhorn.io", parameters={"diskSelector": "ssd"}),
        manifest("Plan.upgrade.cattle.io/a/k3s"),
    ]
    plan = plan_of(home_with([*CERT_MANAGER, *copied, *left]))
    assert {key.name for key in carried_settings(plan.tasks.values())} == {"account", "acme", "nightly", "coredns-custom", "two"}
    assert "values of cert-manager were not found" in " ".join(plan.doubts)
    assert plan.not_copied == {
        "Plan.upgrade.cattle.io/a/k3s": "they upgrade or configure K3s",
        "StorageClass/ssd": "they are bound to nodes or disks of K3s",
    }


@pytest.mark.parametrize(("on_talos", "copied"), [([], {"acme", "account"}), ([ISSUER], set())])
def test_talos_with_the_component_gets_only_the_settings_that_it_lacks(plan_of, on_talos, copied):
    target = [CERT_MANAGER[0], manifest("CustomResourceDefinition//clusterissuers.cert-manager.io"), *on_talos]
    plan = plan_of(home_with(CERT_MANAGER, target=target))
    assert ({key.name for key in carried_settings(plan.tasks.values())}, "install-cert-manager" in plan.tasks) == (copied, False)


def test_talos_with_cert_manager_keeps_its_values_and_gets_the_webhook(plan_of):
    objects = [*from_flux("certs", "jetstack/cert-manager-controller"), *from_flux("dns", "cert-manager-webhook-dns")]
    values = {
        "certs": ChartValues({"replicaCount": 2}, "cert-manager", "1.0.0"),
        "dns": ChartValues({"zone": "a"}, "cert-manager-webhook-dns", "2.0.0"),
    }
    plan = plan_of(home_with(objects, values, target=CERT_MANAGER))
    assert (installation(plan, "dns-in-edge").version, "install-cert-manager" in plan.tasks) == ("2.0.0", False)
    assert "that they have on K3s: certs." in " ".join(plan.doubts)


@pytest.mark.parametrize(
    ("keys", "fault"),
    [
        ("copies: [acme]", "should be KIND/NAMESPACE/NAME"),
        ("copies: [Secret/a/b], done: [ls]", "cannot have both copies and done"),
        ("run: [ls], done: [ls], overrides: {a: 1}", "needs a `helm upgrade`"),
        ("run: [helm, upgrade, a, b, --values, 'k3s:a'], done: [ls]", "should be k3s:KIND/NAMESPACE/NAME"),
    ],
)
def test_wrong_task_is_a_fault(plan_of, tmp_path, keys, fault):
    plan_of(home_with([]))
    (tmp_path / "phases/9-more.yaml").write_text(f"goal: More\ndo: [{{task: more, {keys}}}]\n")
    with pytest.raises(PlanInvalid) as invalid:
        load(tmp_path)
    assert fault in str(invalid.value.faults)
