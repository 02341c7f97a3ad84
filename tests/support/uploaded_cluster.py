"""Gives the objects of a `LoadedCluster`, each with its status, to a real API server on which no controller runs."""

from copy import deepcopy

from tests.support.api_replies import is_built_in

_DEFINITION = "CustomResourceDefinition"
_ANY_CONTENT = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
_OF_EACH_CLUSTER = (("Namespace", "", "default"), ("Namespace", "", "kube-system"))


def upload(loaded, call, wait_for_path):
    """`call(method, path, body)` returns the reply to a request that has to succeed. `wait_for_path` returns when a GET succeeds."""
    uids = {}  # of the loaded cluster → of the server
    for key in sorted(loaded.objects, key=lambda key: key.kind not in (_DEFINITION, "Namespace")):
        found = loaded.objects[key]
        kind = loaded.kinds[key.kind]
        path = kind.path(key.namespace, key.name)
        if key in _OF_EACH_CLUSTER:
            wait_for_path(path)
        else:
            wait_for_path(kind.path())
            created = call("POST", kind.path(key.namespace), _as_new(found, uids))
            uids[found["metadata"]["uid"]] = created["metadata"]["uid"]
            if key.kind == "Node":  # no controller removes the taint of a new one
                call("PUT", path, {**created, "spec": found.get("spec", {})})
            elif "status" in found and is_built_in(kind.group):
                call("PUT", f"{path}/status", {**created, "status": created["status"] | found["status"]})
        if key.kind == "Namespace":
            call("POST", f"{path}/serviceaccounts", {"metadata": {"name": "default"}})


def _as_new(found, uids):
    new = deepcopy(found)
    for field in ("uid", "resourceVersion", "creationTimestamp"):
        del new["metadata"][field]
    for owner in new["metadata"].get("ownerReferences", ()):
        owner["uid"] = uids[owner["uid"]]
    if new["kind"] == _DEFINITION:
        new["spec"]["versions"][0]["schema"] = _ANY_CONTENT
    return new
