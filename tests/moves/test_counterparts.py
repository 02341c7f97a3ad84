"""No fate follows from a name, and the last comparison finds each object that a wrong rule has kept from Talos."""

import random
from dataclasses import replace

import pytest

from portkey_migrate.apps.copies.platform_records import Record, Records
from portkey_migrate.apps.platform.copy import checks
from portkey_migrate.core.cluster.names import MADE_BY
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.findings import Acceptance
from portkey_migrate.core.model.tasks import COPY_PLATFORM, COPY_WHAT_ACTS_OUTSIDE, FINISH_TASK
from portkey_migrate.inspection.platform import components, one_cluster
from portkey_migrate.inspection.platform import fates as rules
from portkey_migrate.inspection.platform.fates import Fates
from portkey_migrate.inspection.platform.origins import Origins
from portkey_migrate.inspection.platform.planned_copy import read_fates
from portkey_migrate.moves.checks import last_comparison as comparison
from portkey_migrate.moves.checks import other_values
from tests.support.manifests import managed_by, manifest, of_release, operator, service, workload
from tests.support.two_clusters import TwoClusters

FILE = "objectset.rio.cattle.io/owner-name"
MARK = {MADE_BY: "pm-1a2b-3"}
#: Each of these has once decided a fate, or looks as if it could.
WORDS = ("metrics", "k3s", "tls", "cert", "webhook", "pull", "state", "system", "velero", "coredns", "traefik", "operator", "longhorn", "garden")
ENDINGS = ("Report", "Request", "State", "Status", "Content", "Backup", "Policy", "Node", "Gateway", "Order", "Widget")
MANAGERS = ("kubectl-create", "portainer", "kluctl", "timoni", "Mozilla", "terraform", "Go-http-client", "manager")
MIRRORS = ("", "mirror.example/", "registry.home.arpa:5000/cache/")


class PlatformIsCopied(NothingBegun):
    def reached(self, subject, state):
        return subject == f"task/{COPY_PLATFORM}"


@pytest.fixture(autouse=True)
def last_phase(monkeypatch):
    monkeypatch.setattr(comparison, "how_to_repeat", lambda *_: "repeat the copy")
    monkeypatch.setattr(comparison, "subject_of_the_platform", lambda _: "phase/end")
    for module in (checks, other_values):
        monkeypatch.setattr(module, "subject_of_the_platform", lambda _: "phase/end")


def named_cluster(chance):
    """The objects of one platform by their roles. Chance gives them their names, kinds, field managers and mirrors."""

    def name():
        return "-".join((*chance.sample(WORDS, 2), f"{chance.randrange(16**6):x}", chance.choice(WORDS)))

    def by_hand(found):
        return managed_by(chance.choice(MANAGERS), found)

    def kind():
        return f"{name().title().replace('-', '')}{chance.choice(ENDINGS)}.{group}"

    group = f"{name()}.example.org"
    home, backups, disks = name(), name(), name()
    controller, certificate = name(), name()
    resource = manifest(f"{kind()}/{home}/{name()}")
    of_operator = operator(home, group, controller, image=f"{chance.choice(MIRRORS)}example/{name()}:1", secrets=[certificate])
    of_certs = workload(f"Deployment/{disks}/{name()}", image=f"{chance.choice(MIRRORS)}jetstack/cert-manager-controller:v1.18.2")
    return {
        **{f"operator {number}": found for number, found in enumerate(of_operator)},
        "certificate": by_hand(manifest(f"Secret/{home}/{certificate}", isCertificate=True)),
        "definition": manifest(f"CustomResourceDefinition//{name()}s.{group}"),
        "resource": by_hand(resource),
        "resource elsewhere": by_hand(manifest(f"{kind()}/default/{name()}")),
        "resource of the cluster": by_hand(manifest(f"{kind()}//{name()}")),
        "generated key": manifest(f"Secret/{home}/{name()}", owner=resource, data={"key": "of-k3s"}),
        "made again": manifest(f"Service/{home}/{name()}", owner=resource),
        "revision": manifest(f"ReplicaSet/{home}/{name()}", owner=of_operator[0]),
        "setting": by_hand(manifest(f"ConfigMap/kube-system/{name()}")),
        "unused": by_hand(manifest(f"Secret/{name()}/{name()}")),
        "from a file": managed_by("deploy@n1", manifest(f"{kind()}/default/{name()}", annotations={FILE: name()})),
        "role": by_hand(manifest(f"ClusterRole//{chance.choice(('', 'system:'))}{name()}")),
        "velero": workload(f"Deployment/{backups}/{name()}", image=f"{chance.choice(MIRRORS)}velero/velero:v1.17.0"),
        "schedule": by_hand(manifest(f"Schedule.velero.io/{backups}/{name()}")),
        "backup": manifest(f"Backup.velero.io/{backups}/{name()}"),
        "reloader": workload(f"Deployment/{name()}/{name()}", image=f"{chance.choice(MIRRORS)}stakater/reloader:v1"),
        "cert-manager": managed_by("helm", of_certs),
        "issuer": by_hand(manifest(f"ClusterIssuer.cert-manager.io//{name()}")),
        "kured": workload(f"DaemonSet/kube-system/{name()}", image=f"{chance.choice(MIRRORS)}kubereboot/kured:1"),
        "node": manifest(f"Node//{name()}"),
        "of K3s": managed_by("deploy@n1", manifest(f"ClusterRole//{name()}", annotations={FILE: "ccm"})),
    }


#: Talos has cert-manager already.
EXPECTED = {
    **dict.fromkeys(("made again", "revision", "backup"), "recreated"),
    **dict.fromkeys(("cert-manager", "node", "of K3s"), "replaced"),
    "kured": "stays",
}
NEED_NO_COUNTERPART = ("revision", "backup", "node", "of K3s", "kured")
OWN_CERT_MANAGER = workload("Deployment/cert-manager/cert-manager", image="quay.io/jetstack/cert-manager-controller:v1.19.0")


def context_of(on_k3s, on_talos, accepted=()):
    clusters = TwoClusters(on_k3s, on_talos)
    tasks = {name: Task(name, name) for name in (COPY_PLATFORM, COPY_WHAT_ACTS_OUTSIDE)}
    unknown = [found["metadata"]["name"][:48].strip("-") for found in on_k3s if found["kind"] == "Deployment"]
    clusters.plan = replace(clusters.plan, apps={}, tasks=tasks, carried_components=("velero", *unknown), acceptances=tuple(accepted))
    return replace(clusters.context(), subject=FINISH_TASK, migration=PlatformIsCopied())


def after_the_tasks(objects):
    """What Talos has when the tasks have followed the fates, and the operator has made its Service."""
    fates = read_fates(context_of([*objects.values()], [OWN_CERT_MANAGER]))
    copied = [found for found in objects.values() if fates.of(ObjectKey.of(found)).way == "copied"]
    copies = [{**found, "metadata": {**found["metadata"], "annotations": MARK}} for found in copied]
    return [OWN_CERT_MANAGER, *copies, objects["made again"]]


def refusals(objects, on_talos, accepted=()):
    results = comparison.missing_on_talos(context_of([*objects.values()], on_talos, accepted))
    return [result for result in results if not result.passes]


@pytest.mark.parametrize("seed", range(60))
def test_no_fate_changes_with_a_name(seed):
    objects = named_cluster(random.Random(seed))  # noqa: S311 (a seed makes a failure repeatable)
    fates = read_fates(context_of([*objects.values()], [OWN_CERT_MANAGER]))
    assert {role: fates.of(ObjectKey.of(found)).way for role, found in objects.items()} == dict.fromkeys(objects, "copied") | EXPECTED
    assert fates.last == {ObjectKey.of(objects["schedule"])}


def test_child_with_a_new_name_stands_for_only_one_child_of_k3s():
    objects = named_cluster(random.Random(0))  # noqa: S311 (a seed makes a failure repeatable)
    on_talos = after_the_tasks(objects)
    home = objects["resource"]["metadata"]["namespace"]

    def child(name):
        return manifest(f"Service/{home}/{name}", owner=objects["resource"])

    objects |= {name: child(name) for name in ("reader-5f7c", "writer-5f7c")}
    (refusal,) = refusals(objects, [*on_talos, child("writer-91ab")])
    assert "reader-5f7c" in refusal.message
    assert "writer" not in refusal.message
    assert refusals(objects, [*on_talos, child("writer-91ab"), child("reader-91ab")]) == []


@pytest.mark.parametrize("seed", range(8))
def test_each_object_without_a_counterpart_blocks_until_it_is_accepted(seed):
    objects = named_cluster(random.Random(seed))  # noqa: S311 (a seed makes a failure repeatable)
    on_talos = after_the_tasks(objects)
    assert refusals(objects, on_talos) == []
    for role in objects.keys() - {*NEED_NO_COUNTERPART, "cert-manager"}:
        key = ObjectKey.of(objects[role])
        without = [found for found in on_talos if ObjectKey.of(found) != key]
        assert refusals(objects, without), role
        assert not refusals(objects, without, [Acceptance("phase/end", "missing", "")]), role


def line_for(found):
    return Acceptance("phase/end", "missing", checks.names_of([ObjectKey.of(found)])[0])


def always(*_arguments):
    return True


def with_talos_s_own(fates, _key):
    return next(component for component in fates.components if component.way is components.Way.OWN)


#: Each rule that gives the fate `recreated` or `replaced`, and what takes its place.
BROKEN_RULES = [
    (Origins, "is_of_the_cluster", always),
    (Origins, "is_made_again", always),
    (Origins, "comes_with_a_chart", always),
    (Fates, "_uncopied_component_of", with_talos_s_own),
    (Fates, "_is_left_with_its_release", always),
    (rules, "is_deployer", always),
    (components, "runs_on_talos", always),
    (components, "_installs_component", always),
    (one_cluster, "_FILES_OF_K3S", None),
]


@pytest.mark.parametrize(("holder", "rule", "broken"), BROKEN_RULES, ids=[rule for _, rule, _ in BROKEN_RULES])
def test_last_comparison_blocks_if_a_rule_is_broken(monkeypatch, holder, rule, broken):
    objects = named_cluster(random.Random(1))  # noqa: S311 (a seed makes a failure repeatable)
    monkeypatch.setattr(holder, rule, broken or ("ccm", objects["from a file"]["metadata"]["annotations"][FILE]))
    fates = read_fates(context_of([*objects.values()], [OWN_CERT_MANAGER]))
    wrong = {role for role, found in objects.items() if role not in EXPECTED and fates.of(ObjectKey.of(found)).way in ("recreated", "replaced")}
    on_talos = after_the_tasks(objects)
    assert wrong
    # The parts of a component are missed through its workload.
    for role in wrong - {"operator 1", "operator 2", "operator 3", "certificate", "generated key"}:
        others = [line_for(found) for other, found in objects.items() if other != role]
        assert refusals(objects, on_talos, others), role
    assert not refusals(objects, on_talos, map(line_for, objects.values()))


def test_key_that_the_operator_has_generated_again_blocks():
    objects = named_cluster(random.Random(1))  # noqa: S311 (a seed makes a failure repeatable)
    [refusal] = refusals(objects, [*after_the_tasks(objects), objects["generated key"] | {"data": {"key": "of-talos"}}])
    assert "another key" in refusal.message


@pytest.mark.parametrize(("manager", "blocks"), [("postbox", True), ("kubectl-create", False)])
def test_copied_key_without_an_owner_blocks_if_a_program_has_made_it_again(monkeypatch, manager, blocks):
    """What the owner has made with kubectl, the owner may change on Talos."""
    key = managed_by(manager, manifest("Secret/mail/dkim", data={"key": "of-k3s"}))
    for module in (checks, other_values):
        monkeypatch.setattr(module, "read_records", lambda _: Records({ObjectKey.of(key): Record("", "", "")}, (), ()))
    assert bool(refusals({"key": key}, [key | {"data": {"key": "of-talos"}}])) == blocks


def test_label_that_a_namespace_lacks_on_talos_blocks_with_its_command():
    labels = {"owner": "anna", "pod-security.kubernetes.io/enforce": "baseline"}
    [refusal] = refusals({"default": manifest("Namespace//default", labels=labels)}, [manifest("Namespace//default")])
    assert "label namespace default owner=anna'" in str(refusal.fixes)


def test_id_that_the_operator_has_replaced_blocks_whoever_has_created_its_object():
    objects = named_cluster(random.Random(1))  # noqa: S311 (a seed makes a failure repeatable)
    objects["resource"]["status"] = {"accountId": "of-k3s"}
    [refusal] = refusals(objects, [*after_the_tasks(objects), objects["resource"] | {"status": {"accountId": "of-talos"}}])
    assert "has another status.accountId on Talos" in refusal.message


def test_object_that_talos_had_already_is_compared_whoever_has_made_it():
    objects = named_cluster(random.Random(1))  # noqa: S311 (a seed makes a failure repeatable)
    objects["setting"]["data"] = {"zone": "home"}
    [refusal] = refusals(objects, [*after_the_tasks(objects), managed_by("portainer", objects["setting"] | {"data": {"zone": "old"}})])
    assert "with other values than on K3s" in refusal.message


@pytest.mark.parametrize(("entry", "is_refused"), [("server.secretkey", False), ("oidc.clientSecret", True)])
def test_only_what_a_product_generates_for_itself_may_differ(entry, is_refused):
    on_k3s, on_talos = (managed_by("portainer", manifest("Secret/argocd/argocd-secret", data={entry: value})) for value in ("b2xk", "bmV3"))
    assert bool(refusals({"secret": on_k3s}, [on_talos])) == is_refused


def test_older_definitions_of_a_product_that_talos_has_need_no_counterpart():
    door = workload("Deployment/edge/door", image="traefik:3")
    assert refusals({"door": door, "older": manifest("CustomResourceDefinition//middlewares.traefik.containo.us")}, [door]) == []


def test_resource_with_pods_needs_its_kind_on_talos_and_not_only_its_operator():
    controller = workload("Deployment/watch/operator", image="prometheus-operator")
    prometheus = manifest("Prometheus.monitoring.coreos.com/watch/main")
    objects = {"operator": controller, "prometheus": prometheus, "pods": workload("StatefulSet/watch/main", owner=prometheus)}
    assert refusals(objects, [controller])
    assert not refusals(objects, [controller, manifest("Prometheus.monitoring.coreos.com/other/own")])


def test_parts_of_a_component_that_talos_has_in_another_form_need_no_counterpart():
    release = of_release("certs", "certs")
    parts = [workload("Deployment/certs/certs", image="jetstack/cert-manager-controller:v1.18.2", **release), service("certs", "certs")]
    parts += [manifest("ClusterRole//certs-view", **release)]
    assert refusals(dict(enumerate(parts)), [OWN_CERT_MANAGER]) == []
