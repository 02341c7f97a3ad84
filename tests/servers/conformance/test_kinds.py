"""Kinds come from a real API server: with and without aggregated discovery, beside a broken API service, and in a runbook."""

import json
import subprocess
from ipaddress import ip_address

import pytest

from portkey_migrate.apps.copies.copying import CopyObject
from portkey_migrate.apps.secrets.steps import CopySecret
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import NotServed, SendRefused
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import read_objects
from portkey_migrate.machines.k3s.hosts import _answering_server
from portkey_migrate.systems.kube import catalog, kubectl_commands
from portkey_migrate.systems.kube.api import Kube
from portkey_migrate.systems.kube.exported import ExportedKube, export
from portkey_migrate.systems.local.real import RealClock, RealTransport
from portkey_migrate.systems.settings import KubeContext
from tests.e2e.programs import find
from tests.servers.conformance.cluster import Cluster
from tests.support.journals import EMPTY_PLAN

PERSON = "Person.home.example"
CANARY = "not-for-the-journal"
KUBECTL = str(find("kubectl"))


def people(*versions):
    """The plural of this kind cannot be guessed."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    served = [{"name": version, "served": True, "storage": version == versions[0], "schema": schema} for version in versions]
    spec = {"group": "home.example", "names": {"kind": "Person", "plural": "people"}, "scope": "Namespaced", "versions": served}
    return {"metadata": {"name": "people.home.example"}, "spec": spec}


def kubectl(cluster, *arguments, manifest=None):
    command = [KUBECTL, f"--kubeconfig={cluster.kubeconfig}", *arguments]
    return subprocess.run(command, input=json.dumps(manifest), capture_output=True, text=True, check=True).stdout


def create(cluster, api_version, kind, name, annotations=None, **content):
    manifest = {"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "annotations": annotations or {}}, **content}
    kubectl(cluster, "apply", "--filename=-", manifest=manifest)


@pytest.fixture(scope="module")
def sides(supervisor, programs):
    """The source prefers an older version of Person than the target."""
    source, target = Cluster.start_all(supervisor, programs, ("kinds-source", "kinds-target"), controllers=False)
    source.define((people("v1beta1"),))
    target.define((people("v1", "v1beta1"),))
    create(source, "home.example/v1beta1", "Person", "ann", {"home.example/last": CANARY}, spec={"password": CANARY})
    yield {"source": source, "target": target}
    source.stop()
    target.stop()


@pytest.fixture
def kubes(sides):
    kubes = {}
    for side, cluster in sides.items():
        kubes[side] = Kube(side, KubeContext(str(cluster.kubeconfig), cluster.name), RealTransport(), RealClock(), hmac_key=b"key", peers=kubes)
    yield kubes
    for kube in kubes.values():
        kube.close()


def change_of(step, kubes):
    context = Context("app/ann", "pm-1a2b-3", RealClock(), kubes, None, None, plan=EMPTY_PLAN, migration=NothingBegun())
    return Change(step.ref(context), None, step.desired(Observation(None), context), step.sent_only(context))


def test_api_server_names_its_own_address(kubes):
    context = Context("node/one", "pm-1a2b-3", RealClock(), kubes, None, None, plan=EMPTY_PLAN, migration=NothingBegun())
    address, _, port = _answering_server(context).rpartition(":")
    assert (ip_address(address).version, port) == (4, kubes["source"].access.server.rpartition(":")[2])


def test_both_forms_of_discovery_give_the_same_kinds(kubes, monkeypatch):
    aggregated = kubes["target"].catalog.all().kinds
    monkeypatch.setattr(catalog, "_ACCEPT", "application/json")
    assert kubes["target"].catalog.all().kinds == aggregated
    assert (aggregated[PERSON].resource, aggregated[PERSON].versions) == ("people", ("v1", "v1beta1"))


def test_kinds_that_need_no_discovery_have_the_address_that_the_server_names(kubes):
    served = kubes["target"].catalog.all().kinds
    assert {name: kubes["target"].kind(name).path("house") for name in served} == {name: kind.path("house") for name, kind in served.items()}


def test_kind_that_is_defined_during_a_command_is_found(sides, kubes):
    with pytest.raises(NotServed):
        kubes["target"].list("Mouse.home.example")
    mice = {**people("v1")["spec"], "names": {"kind": "Mouse", "plural": "mice"}}
    sides["target"].define(({"metadata": {"name": "mice.home.example"}, "spec": mice},))
    sides["target"].wait_until(lambda: "Mouse.home.example" in catalog.discover(kubes["target"], None).kinds, "apiserver")
    assert kubes["target"].list("Mouse.home.example")[0] == []


def test_broken_api_service_is_named_and_all_other_objects_are_read(sides, kubes):
    """Its Service does not exist."""
    spec = {"group": "broken.example", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1, "insecureSkipTLSVerify": True}
    create(sides["source"], "apiregistration.k8s.io/v1", "APIService", "v1.broken.example", spec={**spec, "service": {"namespace": "a", "name": "b"}})
    try:
        sides["source"].wait_until(lambda: kubes["source"].catalog.all().silent, "apiserver")
        objects = read_objects(kubes["source"])
        assert (list(objects.unread), ObjectKey(PERSON, "default", "ann") in objects) == (["*.broken.example"], True)
        with pytest.raises(SendRefused, match=r"v1\.broken\.example"):
            export(kubes["source"])
        assert CANARY in export(kubes["source"], may_lack=lambda unread: unread == "*.broken.example")
    finally:
        kubectl(sides["source"], "delete", "apiservice", "v1.broken.example")
        sides["source"].wait_until(lambda: not kubes["source"].catalog.all().silent, "apiserver")


def test_only_a_crd_with_a_conversion_webhook_is_read_beyond_its_metadata(sides, kubes):
    service = {"namespace": "a", "name": "b", "port": 443}
    conversion = {"strategy": "Webhook", "webhook": {"conversionReviewVersions": ["v1"], "clientConfig": {"service": service}}}
    spec = {**people("v1")["spec"], "names": {"kind": "Oven", "plural": "ovens"}, "conversion": conversion}
    create(sides["source"], "apiextensions.k8s.io/v1", "CustomResourceDefinition", "ovens.home.example", spec=spec)
    try:
        exported = ExportedKube("source", kubes["source"].context, RealTransport(), RealClock()).use(export(kubes["source"]))
        for kube in (kubes["source"], exported):
            specs = {key.name: found.get("spec") for key, found in read_objects(kube).items() if key.kind == "CustomResourceDefinition"}
            assert specs["ovens.home.example"] == {"conversion": {"webhook": {"clientConfig": {"service": service}}}}
            assert specs["people.home.example"] is None
    finally:
        kubectl(sides["source"], "delete", "crd", "ovens.home.example")


def test_service_without_endpoints_is_silent(sides, kubes):
    assert "not found" in kubes["source"].silence_of_service("default", "hook", 443)
    create(sides["source"], "v1", "Service", "hook", spec={"ports": [{"port": 443}]})
    assert kubes["source"].silence_of_service("default", "hook", 443)


def test_export_has_the_objects_that_the_server_has(kubes):
    live = kubes["source"]
    exported = ExportedKube("source", live.context, RealTransport(), RealClock()).use(export(live))
    assert set(read_objects(exported)) == set(read_objects(live))
    assert exported.read(Ref("source", PERSON, "default", "ann")).object["spec"] == {"password": CANARY}


def test_custom_resource_is_copied_by_its_digest_and_deleted_by_a_runbook_that_was_written_without_the_cluster(sides, kubes):
    change = change_of(CopyObject(PERSON, "default", "ann"), kubes)
    assert CANARY not in repr(change)
    uid = kubes["target"].send(change, Observation(None), "1.1#1")
    copy = kubes["target"].read(change.ref).object
    assert (copy["spec"], copy["metadata"]["annotations"]["home.example/last"]) == ({"password": CANARY}, CANARY)

    begins = {"target": (KUBECTL, "--kubeconfig", str(sides["target"].kubeconfig))}
    for command in kubectl_commands.commands_for(Change(change.ref, {}, None, uid=uid), begins):
        subprocess.run(command, check=True)
    assert kubes["target"].read(change.ref).object is None


def test_custom_resource_that_has_changed_since_its_digest_is_not_sent(sides, kubes):
    create(sides["source"], "home.example/v1beta1", "Person", "bob", spec={"password": "old"})
    change = change_of(CopyObject(PERSON, "default", "bob"), kubes)
    create(sides["source"], "home.example/v1beta1", "Person", "bob", spec={"password": "new"})
    with pytest.raises(SendRefused, match="has changed since"):
        kubes["target"].send(change, Observation(None), "1.1#1")


def test_token_of_an_account_is_left_to_the_target(sides, kubes):
    annotations = {"kubernetes.io/service-account.name": "bot", "kubernetes.io/service-account.uid": "of-k3s"}
    create(sides["source"], "v1", "Secret", "token", annotations, type="kubernetes.io/service-account-token", stringData={"token": CANARY})
    change = change_of(CopySecret("default", "token"), kubes)
    kubes["target"].send(change, Observation(None), "1.1#1")
    assert kubes["target"].read(change.ref).object["data"] == {}
    assert CANARY not in str(list(read_objects(kubes["source"]).list("Secret")))
