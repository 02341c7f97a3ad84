"""The plan copies the platform of K3s, installs the charts of what Talos needs in another form, and names what is left behind."""

import pytest

from portkey_migrate.apps.platform.carried import release_overrides
from portkey_migrate.core.errors import PlanInvalid
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.known_products import PRODUCTS
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.planning.files.files import files
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.contents import Contents
from portkey_migrate.planning.platform import copied
from portkey_migrate.planning.platform.charts import planned_tasks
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


def longhorn_with(values, *objects, **spec):
    deployed = from_flux("disks", "longhornio/longhorn-manager:v1.10.2", **spec)
    return home_with([*deployed, *objects], {"disks": ChartValues(values, "longhorn", "1.10.2")})


def copies(home):
    """The names of the objects that `copy-platform` takes."""
    return {key.as_in_plans for key in copied.fates(home).to_copy}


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
    home = longhorn_with(values | {"env": [{"secretKeyRef": {"name": "dns"}}]}, manifest("Secret/edge/dns"), manifest("Secret/edge/other"))
    plan = plan_of(home)
    commands = plan.tasks["install-longhorn"].commands
    assert "disks longhorn --repo https://charts.example --version 1.10.2 --namespace edge" in " ".join(commands.run[0])
    assert "deployment/disks" in commands.done
    assert plan.tasks["copy-what-charts-name"].copies == ("Secret/edge/dns",)
    for tasks in (plan.tasks.values(), planned_tasks(home)):
        assert release_overrides(tasks, home.source.all("HelmRelease")[0]) == {"service": {"annotations": {"metallb.io/loadBalancerIPs": None}}}


def test_git_gets_no_release_whose_address_would_return_from_a_reference():
    home = longhorn_with({"loadBalancerIP": "192.168.0.80"}, valuesFrom=[{"kind": "ConfigMap", "name": "values"}])
    assert release_overrides(planned_tasks(home), home.source.all("HelmRelease")[0]) is None


@pytest.mark.parametrize(
    ("values", "reason"),
    [
        ({"arguments": ["--key=hunter2", "--to=192.168.0.11:80"]}, "it refers to 192.168.0.11 of K3s"),
        ({"logs": "/var/lib/rancher/hunter2"}, "it refers to /var/lib/rancher of K3s"),
        ({"nodeSelector": {"kubernetes.io/hostname": "n1"}}, "it refers to n1 of K3s"),
        ({"defaultSettings": {"defaultDataPath": "/mnt/hunter2"}}, "all replicas on the system disk"),
        ({"sidecars": [{"image": "cloudflare/cloudflared"}]}, "it would open a second tunnel"),
    ],
)
def test_value_that_belongs_to_k3s_or_acts_outside_is_a_decision(tmp_path, values, reason):
    with pytest.raises(PlanInvalid) as undecided:
        load(write(longhorn_with(values), tmp_path))
    (fault,) = (fault for fault in undecided.value.faults if "platform" in fault)
    assert reason in fault
    assert "hunter2" not in str(files(longhorn_with(values)))


def test_traefik_of_k3s_is_copied_with_its_two_releases_and_without_its_helm_charts(plan_of):
    objects = [
        workload("Deployment/kube-system/traefik", image="rancher/mirrored-library-traefik", **of_release("kube-system", "traefik")),
        manifest("CustomResourceDefinition//middlewares.traefik.io", **of_release("kube-system", "traefik-crd")),
    ]
    charts = []
    for name in ("traefik", "traefik-crd"):
        objects.append(manifest(f"Secret/kube-system/sh.helm.release.v1.{name}.v1", labels={"owner": "helm", "name": name}))
        charts.append(manifest(f"HelmChart.helm.cattle.io/kube-system/{name}", {"chart": f"https://%{{KUBERNETES_API}}%/static/charts/{name}.tgz"}))
    home = home_with([*objects, *charts])
    assert copies(home) == {ObjectKey.of(found).as_in_plans for found in objects}
    assert "traefik" not in str([task.commands.run for task in plan_of(home).tasks.values()])


def test_gateway_api_is_copied_with_its_gateways():
    names = {"CustomResourceDefinition//gateways.gateway.networking.k8s.io", "Gateway.gateway.networking.k8s.io/edge/own"}
    assert copies(traefik_with({}, *map(manifest, names))) == {"Deployment/edge/door", *(name.replace("//", "/") for name in names)}


def test_each_release_is_copied_unless_it_is_made_for_k3s_and_only_one_that_acts_outside_is_a_decision(plan_of):
    images = {"a": "ingress-nginx/controller", "b": "ingress-nginx/controller", "kured": "kured", "flux": "flux-operator", "c": "stakater/reloader"}
    objects = [found for name, image in images.items() for found in from_flux(name, image)]
    home = home_with([*objects, *from_flux("keda", "kedacore/keda", "https://me:hunter2@charts.example")])
    assert copies(home) == {f"Deployment/edge/{name}" for name in ("a", "b", "c", "flux", "keda")}
    plan = plan_of(home)
    assert [*plan.carried_components, *plan.left_components] == ["flux"]


def test_chart_of_an_application_gets_its_files(plan_of):
    application = manifest("Application/argocd/disks", {"source": {"path": "system/disks", "helm": {"valueFiles": ["home.yaml"]}}})
    manager = workload("DaemonSet/disks/manager", image="longhornio/longhorn-manager", labels={"argocd.argoproj.io/instance": "disks"})
    git = {
        "system/disks/Chart.yaml": {"name": "disks"},
        "system/disks/values.yaml": {"longhorn": {"token": "hunter2"}},
        "system/disks/home.yaml": {"longhorn": {"loadBalancerIP": "192.168.0.80"}},
    }
    found = installation(plan_of(home_with([application, manager], {"disks": ChartValues({})}, git=git)), "longhorn")
    assert (found.chart, str(found.origin)) == ("{repo}/system/disks", "Application/argocd/disks")
    assert ("--values", "{repo}/system/disks/home.yaml") in found.options
    assert found.overrides == {"longhorn.loadBalancerIP": None}


@pytest.mark.parametrize(
    ("keys", "files"),
    [
        ({"valuesFile": "values.yaml"}, ["{repo}/disks/values.yaml"]),
        ({"valuesFile": "values.yaml", "additionalValuesFiles": ["../more.yaml"]}, ["{repo}/disks/values.yaml", "{repo}/more.yaml"]),
        ({"valuesFile": "missing.yaml"}, []),
        ({"valuesFile": "values.yaml", "valuesInline": {"token": "hunter2"}}, []),
    ],
)
def test_chart_that_kustomize_renders_gets_its_files_of_values_or_a_doubt(plan_of, keys, files):
    application = manifest("Application/argocd/disks", {"source": {"path": "disks"}})
    labels = {"argocd.argoproj.io/instance": "disks", "helm.sh/chart": "longhorn-1.9.1"}
    manager = workload("DaemonSet/longhorn-system/manager", image="longhornio/longhorn-manager:v1.9.1", labels=labels)
    git = {
        "disks/kustomization.yaml": {"helmCharts": [{"name": "other", "valuesFile": "other.yaml"}, {"name": "longhorn", **keys}]},
        "disks/values.yaml": {"persistence": {"defaultClassReplicaCount": 1}},
        "more.yaml": {},
    }
    made_by_longhorn = workload("DaemonSet/longhorn-system/csi-plugin", image="longhornio/longhorn-manager:v1.9.1")
    plan = plan_of(home_with([application, made_by_longhorn, manager], {"disks": ChartValues({})}, git=git))
    found = installation(plan, "longhorn")
    assert (found.version, [*found.values_of("--values")]) == ("1.9.1", files)
    assert ("values of longhorn were not found" in " ".join(plan.doubts)) == (not files)


def local_path(**labels):
    provisioner = workload("Deployment/storage/local-path-provisioner", image="rancher/local-path-provisioner:v0.0.32", labels=labels)
    return [provisioner, manifest("StorageClass//local-path", provisioner="cluster.local/local-path-provisioner", reclaimPolicy="Retain")]


def test_local_path_from_manifests_keeps_the_settings_of_its_class(plan_of):
    overrides = installation(plan_of(home_with(local_path())), "local-path-provisioner").overrides
    assert overrides["storageClass.reclaimPolicy"] == "Retain"
    assert overrides["storageClass.provisionerName"] == "cluster.local/local-path-provisioner"


def test_chart_from_the_repository_of_its_maker_keeps_its_inline_values(plan_of):
    application = manifest("Application/argocd/disks", {"source": {"repoURL": "https://git.example/maker", "path": "chart/local-path-provisioner"}})
    objects = [application, *local_path(**{"argocd.argoproj.io/instance": "disks"})]
    plan = plan_of(home_with(objects, {"disks": ChartValues({"storageClass": {"reclaimPolicy": "Retain"}})}))
    assert [*installation(plan, "local-path-provisioner").values_of("--values")] == ["k3s:Application/argocd/disks"]


def test_git_tag_of_a_maker_is_not_taken_for_a_version_of_the_published_chart(plan_of):
    application = manifest("Application/argocd/disks", {"source": {"repoURL": "https://git.example/maker", "path": "chart/local-path-provisioner"}})
    objects = [application, *local_path(**{"argocd.argoproj.io/instance": "disks", "helm.sh/chart": "local-path-provisioner-v0.0.34"})]
    plan = plan_of(home_with(objects, {"disks": ChartValues({"storageClass": {"reclaimPolicy": "Retain"}})}))
    assert [*installation(plan, "local-path-provisioner").values_of("--version")] == [PRODUCTS["local-path-provisioner"].versions.proposed]


def test_each_setting_is_copied_or_named_with_its_reason(plan_of):
    settings = [
        manifest("RecurringJob.longhorn.io/longhorn-system/nightly"),
        manifest("ConfigMap/kube-system/coredns-custom", data={"home.server": "home:53 { forward . 192.168.0.2 }"}),
        manifest("StorageClass//two", provisioner="driver.longhorn.io"),
    ]
    left = [
        manifest("StorageClass//ssd", provisioner="driver.longhorn.io", parameters={"diskSelector": "ssd"}),
        manifest("Plan.upgrade.cattle.io/a/k3s"),
    ]
    home = home_with([*CERT_MANAGER, *settings, *left])
    plan = plan_of(home)
    assert {key.name for key in copied.missing(home)} == {"cert-manager", "account", "acme", "nightly", "coredns-custom", "two"}
    assert plan.not_copied == {
        "Plan.upgrade.cattle.io/a/k3s": "Talos lacks their controller, or has one with its own settings",
        "StorageClass/ssd": "they are bound to nodes or disks of K3s",
    }


@pytest.mark.parametrize(("on_talos", "lacking"), [([], {"acme", "account"}), ([ISSUER], {"account"}), ([ISSUER, ACCOUNT], set())])
def test_talos_with_the_component_gets_only_the_settings_that_it_lacks(plan_of, on_talos, lacking):
    target = [CERT_MANAGER[0], manifest("CustomResourceDefinition//clusterissuers.cert-manager.io"), *on_talos]
    home = home_with(CERT_MANAGER, target=target)
    assert ({key.name for key in copied.missing(home)}, "copy-platform" in plan_of(home).tasks) == (lacking, bool(lacking))


def test_talos_with_cert_manager_keeps_its_values_and_gets_the_webhook(plan_of):
    objects = [*from_flux("certs", "jetstack/cert-manager-controller"), *from_flux("dns", "cert-manager-webhook-dns")]
    values = {
        "certs": ChartValues({"replicaCount": 2}, "cert-manager", "1.0.0"),
        "dns": ChartValues({"zone": "a"}, "cert-manager-webhook-dns", "2.0.0"),
    }
    home = home_with(objects, values, target=CERT_MANAGER)
    plan = plan_of(home)
    assert copies(home) == {"Deployment/edge/dns"}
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
