"""`copy-platform` between two real API servers gives an unknown operator its Secret and its `status`. The test acts as that operator."""

import json
import socket
from copy import deepcopy

import pytest

from portkey_migrate.core.cluster.managed_fields import has_fields_to_return
from tests.servers.conformance.test_copied_platform import COPY, DEFINITION, KETTLE, NAMESPACE, SECRET, apply, manifest, owner, state, write_plan

__all__ = ["owner"]

STATUS = {"id": "id-of-k3s", "ready": True, "observedGeneration": 1, "conditions": [{"type": "Heated", "status": "True"}]}
KEY = {"key": "a2V5LW9mLWszcw=="}

LOGIN = SECRET | {"data": {"key": "bG9naW4="}}


def define(owner, *, subresource=True, required=(), secret=SECRET):
    """`secret`: that of the operator. With a login it can act outside, so its Kettles come with the last task."""
    definition = deepcopy(DEFINITION)
    version = definition["spec"]["versions"][0]
    version["subresources"] = {"status": {}} if subresource else {}
    fields = {"type": "object", "x-kubernetes-preserve-unknown-fields": True, "required": [*required]}
    version["schema"]["openAPIV3Schema"]["properties"]["status"] = fields
    apply(owner, "source", definition, secret)


def read(owner, side, name):
    return json.loads(owner.run(f"kubectl --context={side} -n {NAMESPACE} get {name} --show-managed-fields --output=json"))


def operate(owner, side, name, status, key, *, subresource=True):
    """Gives a Kettle a status, and replaces its Secret."""
    kubectl = f"kubectl --context={side} -n {NAMESPACE}"
    patch = f"patch kettle/{name} --type=merge --patch-file=/dev/stdin {'--subresource=status' * subresource}"
    owner.run(f"{kubectl} {patch}", {"status": status})
    reference = {"apiVersion": KETTLE["apiVersion"], "kind": "Kettle", "name": name, "uid": read(owner, side, f"kettle/{name}")["metadata"]["uid"]}
    owner.run(f"{kubectl} delete secret/{name} --ignore-not-found")
    secret = manifest("v1", "Secret", name, data=key) | {"metadata": {"name": name, "ownerReferences": [reference]}}
    owner.run(f"{kubectl} create --filename=-", secret)


def on_talos(owner, name):
    """The status of a Kettle, and the values of the Secret that it owns."""
    kettle = read(owner, "target", f"kettle/{name}")
    secret = read(owner, "target", f"secret/{name}")
    assert [reference["uid"] for reference in secret["metadata"]["ownerReferences"]] == [kettle["metadata"]["uid"]]
    assert not has_fields_to_return(kettle)
    assert not has_fields_to_return(secret)
    return kettle.get("status"), secret["data"]


@pytest.mark.parametrize("subresource", [True, False], ids=["status as a subresource", "status as a field"])
def test_operator_finds_its_state_also_if_it_is_faster_in_a_repetition(owner, subresource):
    define(owner, subresource=subresource)
    operate(owner, "source", "kitchen", STATUS, KEY, subresource=subresource)
    write_plan(owner)
    owner.kill_after(COPY, "platform-object:target/Deployment")
    assert read(owner, "target", "kettle/kitchen")["status"] == {"id": "id-of-k3s"}
    assert read(owner, "target", "secret/kitchen")["metadata"]["ownerReferences"]
    owner.migrate(COPY)
    assert on_talos(owner, "kitchen") == ({"id": "id-of-k3s"}, KEY)

    rotated = {"key": "cm90YXRlZA=="}
    operate(owner, "target", "kitchen", {"id": "rotated"}, rotated, subresource=subresource)
    apply(owner, "source", KETTLE | {"spec": {"litres": "3"}}, KETTLE | {"metadata": {"name": "office"}})
    operate(owner, "source", "office", STATUS, KEY, subresource=subresource)
    owner.kill_after(COPY, "carry-status:")
    operate(owner, "target", "office", {"id": "new", "ready": False}, {"key": "bmV3"}, subresource=subresource)
    owner.migrate(COPY)
    assert on_talos(owner, "office") == ({"id": "id-of-k3s", "ready": False}, KEY)
    assert on_talos(owner, "kitchen") == ({"id": "rotated"}, rotated)
    stored = b"".join(file.read_bytes() for folder in (owner.folder, owner.home) for file in folder.rglob("*") if file.is_file())
    assert b"carry-status" in stored
    assert b"id-of-k3s" not in stored


def test_last_task_names_a_status_that_talos_refuses_and_sends_it_when_the_operator_has_written_its_own(owner):
    define(owner, required=["ready"], secret=LOGIN)
    operate(owner, "source", "kitchen", STATUS, KEY)
    write_plan(owner)
    owner.edit("2-end.yaml", {"goal": "K3s can end", "do": [{"task": "copy-what-acts-outside"}]})
    owner.migrate(COPY)
    last = "advance task copy-what-acts-outside"
    said = owner.migrate(last, status=None, answer=lambda _: "y")
    assert f"Kettle/{NAMESPACE}/kitchen cannot get status.id on Talos" in said
    assert f":operator-state:Kettle/{NAMESPACE}/kitchen" in said
    operate(owner, "target", "kitchen", {"ready": False}, {"key": "bmV3"})
    owner.migrate(last, answer=lambda _: "y")
    assert on_talos(owner, "kitchen") == ({"id": "id-of-k3s", "ready": False}, KEY)


def test_webhook_that_is_down_costs_no_object_its_field_managers(owner):
    define(owner)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        webhook = {
            "name": "settings.tea.example.org",
            "admissionReviewVersions": ["v1"],
            "sideEffects": "None",
            "clientConfig": {"url": f"https://127.0.0.1:{closed.getsockname()[1]}"},
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": NAMESPACE}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"], "operations": ["UPDATE"]}],
        }
        apply(owner, "source", manifest("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "kettle", webhooks=[webhook]))
        write_plan(owner)
        owner.migrate(COPY)
    assert read(owner, "target", "validatingwebhookconfiguration/kettle")
    assert state(owner, "target") == state(owner, "source")
