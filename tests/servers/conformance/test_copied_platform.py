"""`copy-platform` between two real API servers: with passing errors, and for a Talos that has older objects. No Pod runs."""

import base64
import json
import subprocess
from contextlib import closing
from copy import deepcopy

import pytest

from portkey_migrate.core.cluster.managed_fields import entries_of_others, has_fields_to_return
from tests.e2e.programs import CONDA_PACKAGES, conda_folder
from tests.servers.conformance.cluster import Cluster
from tests.servers.conformance.test_install_tasks import NODES, Owner
from tests.support.failing_proxy import FailingProxy
from tests.support.passing_errors import PassingErrors, repeat_until_done
from tests.support.samples import sample_from_environment

NAMESPACE = "kettle-system"
COPY = "advance task copy-platform --yes --confirm home"


def manifest(version, kind, name, **content):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **content}


def definition(*fields):
    spec = {"type": "object", "properties": {field: {"type": "string"} for field in fields}}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}}
    spec = {"group": "tea.example.org", "scope": "Namespaced", "names": {"kind": "Kettle", "plural": "kettles"}, "versions": [version]}
    return manifest("apiextensions.k8s.io/v1", "CustomResourceDefinition", "kettles.tea.example.org", spec=spec)


RBAC = "rbac.authorization.k8s.io"
POD = {
    "metadata": {"labels": {"app": "kettle"}},
    "spec": {
        "serviceAccountName": "kettle",
        "containers": [{"name": "main", "image": "example.org/kettle-operator:1", "envFrom": [{"secretRef": {"name": "kettle-tls"}}]}],
    },
}
DEFINITION = definition("litres", "allowedNetworks")
#: With a login in place of a certificate, the operator could act outside, and its Kettles would come with the last task.
SECRET = manifest("v1", "Secret", "kettle-tls", data={"key": base64.b64encode(b"-----BEGIN CERTIFICATE-----").decode()})
ACCOUNT = manifest("v1", "ServiceAccount", "kettle")
SERVICE = manifest("v1", "Service", "kettle", spec={"selector": {"app": "kettle"}, "ports": [{"port": 443}]})
KETTLE = manifest("tea.example.org/v1", "Kettle", "kitchen", spec={"litres": "2", "allowedNetworks": "198.51.100.0/24"})
OBJECTS = (
    SECRET,
    ACCOUNT,
    SERVICE,
    KETTLE,
    manifest(f"{RBAC}/v1", "ClusterRole", "kettle", rules=[{"apiGroups": ["tea.example.org"], "resources": ["kettles"], "verbs": ["*"]}]),
    manifest(
        f"{RBAC}/v1",
        "ClusterRoleBinding",
        "kettle",
        roleRef={"apiGroup": RBAC, "kind": "ClusterRole", "name": "kettle"},
        subjects=[{"kind": "ServiceAccount", "name": "kettle", "namespace": NAMESPACE}],
    ),
    manifest("apps/v1", "Deployment", "kettle", spec={"selector": {"matchLabels": {"app": "kettle"}}, "template": POD}),
    *(manifest("v1", "ConfigMap", f"kettle-{n}", data={"n": str(n)}) for n in range(8)),
)


def apply(owner, side, *objects):
    """Kubectl has to know a kind before it reads an object of it."""
    for of_the_kind in (False, True):
        if items := [found for found in objects if (found["kind"] == "Kettle") == of_the_kind]:
            owner.run(
                f"kubectl --context={side} -n {NAMESPACE} apply --server-side --filename=-", {"apiVersion": "v1", "kind": "List", "items": items}
            )


def state(owner, side):
    """The content and the field managers of the component's objects."""
    names = " ".join(f"{found['kind']}/{found['metadata']['name']}" for found in (DEFINITION, *OBJECTS))
    objects = json.loads(owner.run(f"kubectl --context={side} -n {NAMESPACE} get {names} --show-managed-fields --output=json"))["items"]
    for found in objects:
        managers = {entry["manager"]: entry["fieldsV1"] for entry in entries_of_others(found)}
        found |= {"status": None, "metadata": (found["metadata"]["name"], managers, has_fields_to_return(found))}
        found["spec"] = {field: value for field, value in found.get("spec", {}).items() if not field.startswith("clusterIP")}
    return objects


@pytest.fixture
def owner(supervisor, programs, tmp_path):
    clusters = Cluster.start_all(supervisor, programs, [f"{side}-{tmp_path.name}" for side in NODES], controllers=False)
    owner = Owner(tmp_path, clusters, conda_folder(CONDA_PACKAGES) / "bin/helm")
    for cluster, (side, info) in zip(clusters, NODES.items(), strict=True):
        owner.run(f"kubectl config rename-context {cluster.name} {side}")
        owner.create(side, [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": side}, "status": {"nodeInfo": info}}])
    apply(owner, "source", manifest("v1", "Namespace", NAMESPACE), DEFINITION, *OBJECTS)
    yield owner
    owner.repository.shutdown()
    owner.repository.server_close()
    for cluster in clusters:
        cluster.stop()


def write_plan(owner):
    """Its only task copies the platform."""
    task = owner.init()["copy-platform"]
    for file in owner.folder.glob("phases/[0-9]*.yaml"):
        file.unlink()
    owner.edit("1-platform.yaml", {"goal": "Talos has its platform", "do": [task]})
    owner.edit("migration.yaml", {"components": {"kettle": "carry"}})


@pytest.mark.parametrize("seed", sample_from_environment().choose([1, 2, 3], 1, "passing errors"))
def test_copy_with_passing_errors_has_the_content_and_the_managers_of_k3s(owner, seed):
    errors = PassingErrors(seed, 60, 0, (0, 0, 3, 13))

    def copy():
        with owner.start(COPY, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
            said = process.stdout.read()
        return process.returncode, said

    k3s, talos = (FailingProxy(cluster.kubeconfig, cluster.authority, errors) for cluster in owner.clusters)
    with closing(k3s), closing(talos):
        direct, owner.environment["KUBECONFIG"] = owner.environment["KUBECONFIG"], f"{k3s.kubeconfig}:{talos.kubeconfig}"
        write_plan(owner)
        errors.most, errors.begin_with_a_write = 8, True
        screens = repeat_until_done(copy, 2 * errors.most)
        owner.environment["KUBECONFIG"] = direct

    assert len(errors.hits) > 2
    assert state(owner, "target") == state(owner, "source"), "\n".join([*errors.hits, *screens])


def test_older_objects_of_talos_stop_the_copy_until_their_remedies_are_followed(owner):
    """The ServiceAccount is equal, and the Service differs only in what each cluster allocates."""
    older = deepcopy(SECRET) | {"data": {"key": "b2xkZXI="}}
    apply(owner, "target", manifest("v1", "Namespace", NAMESPACE), definition("litres"), older, ACCOUNT, SERVICE)
    write_plan(owner)

    said = owner.migrate(COPY, status=3)
    assert f"Talos has its own Secret/{NAMESPACE}/kettle-tls, with other values" in said
    assert "data.key" in said
    owner.run(f"kubectl --context=target -n {NAMESPACE} delete secret/kettle-tls")

    said = owner.migrate(COPY, status=6)
    assert "does not know spec.allowedNetworks" in said
    assert "give Talos the version of the CRD kettles.tea.example.org that K3s has" in said
    assert "leave-behind" not in said
    assert "198.51.100.0" not in said
    apply(owner, "target", DEFINITION)

    owner.migrate(COPY)
    assert state(owner, "target") == state(owner, "source")

    apply(owner, "source", definition("litres", "allowedNetworks", "lid"), KETTLE | {"spec": KETTLE["spec"] | {"lid": "closed"}})
    said = owner.migrate(COPY, status=6)
    assert "does not know spec.lid" in said
    assert "198.51.100.0" not in said


def test_account_that_each_namespace_gets_receives_the_logins_of_k3s(owner):
    account = manifest("v1", "ServiceAccount", "default")
    apply(owner, "source", account | {"imagePullSecrets": [{"name": "registry"}]})
    apply(owner, "target", manifest("v1", "Namespace", NAMESPACE))
    owner.run(f"kubectl --context=target -n {NAMESPACE} create --filename=-", account)
    write_plan(owner)
    owner.migrate(COPY)
    copy = json.loads(owner.run(f"kubectl --context=target -n {NAMESPACE} get serviceaccount/default --show-managed-fields --output=json"))
    assert (copy["imagePullSecrets"], has_fields_to_return(copy)) == ([{"name": "registry"}], False)


def test_task_with_copies_refuses_another_secret_and_follows_k3s(owner):
    named = [found for found in OBJECTS if found["kind"] not in ("Deployment", "Kettle")]
    copies = ["/".join((found["kind"], *([] if found["kind"].startswith("Cluster") else [NAMESPACE]), found["metadata"]["name"])) for found in named]
    copies += [f"CustomResourceDefinition/{DEFINITION['metadata']['name']}", f"Kettle.tea.example.org/{NAMESPACE}/kitchen"]
    secret = f"kubectl --context=target -n {NAMESPACE} get secret/kettle-tls --output=jsonpath={{.data}}"
    apply(owner, "target", manifest("v1", "Namespace", NAMESPACE), SECRET | {"data": {"key": "b2xkZXI="}})
    write_plan(owner)

    assert "has a different value on Talos" in owner.advance({"task": "copy-kettle", "copies": copies}, status=None)
    owner.run(f"kubectl --context=target -n {NAMESPACE} delete secret/kettle-tls")
    owner.migrate("advance task copy-kettle --yes")
    assert json.loads(owner.run(secret)) == SECRET["data"]

    apply(owner, "source", SECRET | {"data": {"newer": "bmV3ZXI="}}, KETTLE | {"spec": {"litres": "3"}})
    owner.migrate("advance task copy-kettle --yes")
    assert json.loads(owner.run(secret)) == {"newer": "bmV3ZXI="}
    assert owner.run(f"kubectl --context=target -n {NAMESPACE} get kettle/kitchen --output=jsonpath={{.spec}}") == '{"litres":"3"}'
