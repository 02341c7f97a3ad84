"""Each object of K3s has exactly one fate, and the copy of the platform has nothing that would act twice."""

import random

import pytest

from portkey_migrate.core.model import Task
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import COPY_WHAT_ACTS_OUTSIDE
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.inspection.platform.components import Terms, components_of
from portkey_migrate.inspection.platform.fates import Fates
from portkey_migrate.systems.kube.listings import IS_CERTIFICATE
from tests.support.manifests import assigned, managed_by, manifest, of_release, operator, proposed, service, website, workload
from tests.support.random_clusters import NAMES, NAMESPACES, random_cluster

VELERO = workload("Deployment/velero/velero", image="velero/velero:v1.17.0", secrets=["bucket"])
SCHEDULE = ObjectKey("Schedule.velero.io", "velero", "nightly")
LAST_TASK = Task(COPY_WHAT_ACTS_OUTSIDE, COPY_WHAT_ACTS_OUTSIDE)
OF_VELERO = [
    VELERO,
    manifest("Namespace//velero"),
    manifest("Secret/velero/bucket"),
    managed_by("velero-server", manifest("Secret/velero/velero-repo-credentials")),
    manifest("BackupStorageLocation.velero.io/velero/default"),
    manifest("Schedule.velero.io/velero/nightly"),
    manifest("Backup.velero.io/velero/monday"),
]


def ways(manifests, **terms):
    """The fate of each object, by its name."""
    fates = Fates(proposed(manifests), Terms(**terms))
    return {key.name: fates.of(key).way for key in fates.assignment.objects if key.kind != "Namespace"}


@pytest.mark.parametrize("has_owner", [False, True])
@pytest.mark.parametrize("is_mounted", [False, True])
@pytest.mark.parametrize("kind", ["Secret", "ConfigMap"])
def test_key_that_an_operator_has_made_is_copied(kind, is_mounted, has_owner):
    owner = manifest("Bundle.example.org/keda/keys")
    made = managed_by("keda-operator", manifest(f"{kind}/keda/generated", owner=owner if has_owner else None))
    operator = workload("Deployment/keda/operator", image="kedacore/keda:2", secrets=["generated"] if is_mounted else [])
    assert ways([managed_by("helm", operator), made, owner])["generated"] == "copied"


def test_state_of_known_products_is_not_copied():
    prometheus = manifest("Prometheus.monitoring.coreos.com/watch/main")
    state = [
        manifest("Secret/watch/configuration", owner=prometheus),
        manifest("Service/kube-system/kubelet", labels={"app.kubernetes.io/managed-by": "prometheus-operator"}),
        managed_by("longhorn-manager", manifest("PodDisruptionBudget/disks/instance-manager-1")),
        manifest("Secret/tunnels/operator"),
        manifest("Secret/tunnels/ts-wiki-0", labels={"tailscale.com/managed": "true"}),
        manifest("Secret/kube-system/n1.node-password.k3s", owner=manifest("Node//n1")),
    ]
    images = {"watch": "prometheus-operator", "tunnels": "tailscale/k8s-operator"}
    operators = [workload(f"Deployment/{namespace}/controller", image=image) for namespace, image in images.items()]
    found = ways([prometheus, *operators, *state])
    assert {found[one["metadata"]["name"]] for one in state} == {"recreated"}


@pytest.mark.parametrize(
    "found",
    [
        manifest("NMState.nmstate.io//own"),
        manifest("ExpenseReport.example.org/default/own"),
        managed_by("longhorn-manager", manifest("RecurringJob.longhorn.io/disks/own")),
        managed_by("portainer", manifest("ConfigMap/default/own")),
        managed_by("deploy@n1", manifest("ConfigMap/kube-system/own", annotations={"objectset.rio.cattle.io/owner-name": "metrics-auth"})),
        manifest("ConfigMap/kube-system/k3s-backup"),
        manifest("Secret/old/own", annotations={"cert-manager.io/certificate-name": "deleted"}),
        manifest("FlowSchema//own"),
        manifest("CustomResourceDefinition//backups.resources.cattle.io"),
    ],
    ids=lambda found: str(ObjectKey.of(found)),
)
def test_object_is_copied_whatever_its_name_and_its_field_manager(found):
    assert ways([found, manifest("CustomResourceDefinition//recurringjobs.longhorn.io")])[found["metadata"]["name"]] == "copied"


def test_objects_of_a_workload_in_no_app_are_not_copied():
    assignment = assigned([*website("wiki", "wiki", secrets=["login"]), manifest("Secret/wiki/login")], {})
    assert Fates(assignment, Terms()).to_copy == set()


def test_recurring_job_of_longhorn_is_copied_although_it_owns_a_cron_job():
    manager = workload("DaemonSet/disks/manager", image="longhornio/longhorn-manager:v1.13.1")
    job = managed_by("longhorn-manager", manifest("RecurringJob.longhorn.io/disks/nightly"))
    schedule = workload("CronJob/disks/nightly-c", image="longhornio/longhorn-manager:v1.13.1", owner=job)
    found = ways([manager, job, schedule], tasks=[Task("install-longhorn", "run")])
    assert found == {"manager": "replaced", "nightly": "copied", "nightly-c": "recreated"}


def test_tetragon_is_no_part_of_cilium():
    assert ways([workload("DaemonSet/kube-system/tetragon", image="quay.io/cilium/tetragon:v1.6.0")]) == {"tetragon": "copied"}


def test_task_for_a_plugin_does_not_stand_for_its_product():
    certs = workload("Deployment/certs/certs", image="quay.io/jetstack/cert-manager-controller:v1.18.2")
    assert ways([certs], tasks=[Task("install-cert-manager-webhook-dns", "run")]) == {"certs": "copied"}


@pytest.mark.parametrize(("has_route", "definition"), [(False, "replaced"), (True, "copied")])
def test_release_of_definitions_is_left_as_a_whole_if_talos_has_their_group_from_elsewhere(has_route, definition):
    release = of_release("kube-system", "gateway-api-crd")
    gateways, routes = (manifest(f"CustomResourceDefinition//{name}.gateway.networking.k8s.io", **release) for name in ("gateways", "tlsroutes"))
    revision = manifest("Secret/kube-system/revision", labels={"owner": "helm", "name": "gateway-api-crd"})
    objects = [gateways, routes, revision, manifest("ValidatingAdmissionPolicy//safe-upgrades", **release)]
    used = [manifest("TLSRoute.gateway.networking.k8s.io/default/mail")] if has_route else []
    assert set(ways(objects).values()) == {"copied"}
    found = ways([*objects, *used], on_talos=ClusterObjects.from_manifests([gateways]))
    assert [found[one["metadata"]["name"]] for one in objects] == ["replaced", definition, "replaced", "replaced"]


def test_sealed_secret_of_a_component_is_copied():
    sealed = manifest("SealedSecret/edge/token")
    controller = workload("Deployment/kube-system/sealer", image="bitnami/sealed-secrets-controller:0.36.1")
    secret = manifest("Secret/edge/token", owner=sealed)
    fates = Fates(proposed([controller, workload("Deployment/edge/door", image="traefik:3", secrets=["token"]), sealed, secret]), Terms())
    assert ObjectKey.of(sealed) in fates.to_copy


def test_velero_arrives_with_its_location_and_its_password_and_its_schedule_comes_last():
    fates = Fates(proposed(OF_VELERO), Terms([LAST_TASK], carried=["velero"]))
    assert {key.name for key in fates.to_copy} == {"velero", "bucket", "velero-repo-credentials", "default"}
    assert (fates.last, fates.of(SCHEDULE).way) == ({SCHEDULE}, "copied")
    assert ways(OF_VELERO, carried=["velero"])["monday"] == "recreated"


@pytest.mark.parametrize(("not_copied", "way"), [({}, ""), ({SCHEDULE.as_in_plans: "it would act twice"}, "stays")])
def test_schedule_without_a_task_has_a_fate_only_if_the_plan_lists_it(not_copied, way):
    fate = Fates(proposed(OF_VELERO), Terms(carried=["velero"], not_copied=not_copied)).of(SCHEDULE)
    assert (fate.way, fate.suits_git) == (way, True)


def test_all_at_once_migration_carries_everything_without_a_question():
    fates = Fates(proposed(OF_VELERO), Terms(carried=[], moves_at_once=True))
    assert (SCHEDULE in fates.to_copy, fates.last, [one.needs_decision for one in fates.components]) == (True, set(), [False])


@pytest.mark.parametrize(("fields", "is_last"), [({}, True), ({IS_CERTIFICATE: True}, False)])
def test_resource_of_an_unknown_operator_comes_last_if_that_has_credentials(fields, is_last):
    kettle = manifest("Kettle.tea.example.org/tea/kitchen")
    fates = Fates(proposed([*operator("tea", "tea.example.org", secrets=["admission"]), manifest("Secret/tea/admission", **fields), kettle]), Terms())
    assert ObjectKey.of(kettle) in (fates.last if is_last else fates.to_copy)


def test_component_that_is_left_gives_talos_nothing():
    fates = Fates(proposed(OF_VELERO), Terms(left=["velero"], carried=[]))
    assert (fates.to_copy, fates.of(ObjectKey.of(VELERO))[:2]) == (set(), ("stays", "the plan leaves velero"))


def test_component_that_is_not_decided_has_no_fate_and_is_not_copied():
    fates = Fates(proposed(OF_VELERO), Terms(carried=[]))
    assert (fates.to_copy, fates.of(ObjectKey.of(VELERO))[:2]) == (set(), ("", "the plan neither carries nor leaves velero"))


def test_component_that_acts_only_inside_the_cluster_needs_no_decision():
    assert ways([workload("Deployment/edge/door", image="traefik:3"), service("edge", "door")], carried=[]) == {"door": "copied"}


def test_revision_of_a_release_without_objects_is_not_copied():
    revision = manifest("Secret/kube-system/sh.helm.release.v1.empty.v1", labels={"owner": "helm", "name": "empty"})
    assert set(ways([revision]).values()) == {"stays"}


def test_default_project_arrives_with_argo_cd_although_its_server_has_written_it():
    argo_cd = workload("Deployment/argocd/server", image="quay.io/argoproj/argocd:v3.4.3")
    projects = [managed_by("argocd-server", manifest("AppProject/argocd/default")), manifest("AppProject/argocd/home")]
    assert ways([managed_by("helm", argo_cd), *projects], carried=[]) == {"server": "copied", "default": "copied", "home": "replaced"}


def test_what_a_chart_creates_as_a_hook_is_copied():
    hook = {"helm.sh/hook": "post-install"}
    of_hooks = [manifest("ClusterIssuer//home", annotations=hook), manifest("ServiceAccount/edge/check", annotations=hook)]
    certs = workload("Deployment/edge/certs", image="quay.io/jetstack/cert-manager-controller:v1.18.2")
    assert ways([certs, *of_hooks]) == {"certs": "copied", "home": "copied", "check": "copied"}


def random_platform(chance):
    """Components between the random apps, with the same few names."""
    manifests = []
    for image in chance.sample(("velero/velero", "stakater/reloader", "longhornio/longhorn-ui", "kured", "prometheus-operator"), 3):
        namespace, name, release = chance.choice(NAMESPACES), image.rpartition("/")[2], chance.choice(NAMES)
        origin = chance.choice(({}, of_release(namespace, release)))
        manifests.append(workload(f"Deployment/{namespace}/{name}", image=image, secrets=chance.sample(NAMES, 2), **origin))
        manifests.append(manifest(f"Secret/{namespace}/sh.helm.release.v1.{release}.v1", labels={"owner": "helm", "name": release}))
    return manifests


@pytest.mark.parametrize("seed", range(40))
def test_each_object_of_a_random_cluster_has_exactly_one_fate(seed):
    chance = random.Random(seed)  # noqa: S311 (a seed makes a failure repeatable)
    manifests = list({ObjectKey.of(found): found for found in (*random_cluster(chance), *random_platform(chance))}.values())
    assignment = proposed(manifests)
    terms = Terms([LAST_TASK], left=[component.name for component in components_of(assignment, Terms()) if chance.random() < 0.3])
    fates = Fates(assignment, terms)
    found = {key: fates.of(key) for key in assignment.objects}
    for key, fate in found.items():
        assert fate.way or key in assignment.unaccounted(), key
        assert bool(fate.reason) == (fate.way in ("stays", "replaced", "")), key
        assert (fate.way == "copied") >= (key in fates.to_copy | fates.later_revisions), key
        assert fate.way != "moves" or assignment.places[key].apps, key
    for app in assignment.apps.values():
        assert {found[key].way for key in app.workloads} <= {"moves"}
        assert fates.to_copy.isdisjoint(app.claims)
    chance.shuffle(manifests)
    again = Fates(proposed(manifests), terms)
    assert {key: again.of(key) for key in found} == found


def test_only_the_secrets_of_the_journal_stay_behind_and_not_one_with_a_similar_name():
    names = ("portkey-migrate-journal", "portkey-migrate-journal-c3", "portkey-migrate-journal-passphrase")
    component = workload("Deployment/kube-system/sealer", image="bitnami/sealed-secrets-controller:0.36.1")
    found = ways([component, *(manifest(f"Secret/kube-system/{name}") for name in names)])
    assert [found[name] for name in names] == ["stays", "stays", "copied"]
