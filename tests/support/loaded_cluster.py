"""An API server that has the objects of some files, and a running Pod for each workload. It admits each dry run, and nothing changes it."""

import json
from copy import deepcopy
from dataclasses import replace

from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import BARE_KINDS, kind_name_of
from portkey_migrate.lab.controllers.container_statuses import container_statuses
from portkey_migrate.systems.kube.catalog import kind_of
from portkey_migrate.systems.kube.exported import _selected, _split
from portkey_migrate.systems.kube.http_client import ApiReply
from tests.support.api_replies import as_item, as_served, is_built_in
from tests.support.manifests import manifest

CREATED = "2026-01-01T00:00:00Z"
_REPLICAS = ("replicas", "readyReplicas", "availableReplicas")
#: The numbers of Pods in the status of each kind of workload.
_COUNTS = {
    "Deployment": (*_REPLICAS, "updatedReplicas"),
    "StatefulSet": (*_REPLICAS, "updatedReplicas"),
    "ReplicaSet": _REPLICAS,
    "DaemonSet": ("desiredNumberScheduled", "currentNumberScheduled", "updatedNumberScheduled", "numberReady", "numberAvailable"),
}
_REVIEWS = {
    "SelfSubjectRulesReview": {"resourceRules": [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}]},
    "SelfSubjectAccessReview": {"allowed": True},
}


class LoadedCluster:
    def __init__(self, name, manifests):
        self.name = name
        self.issuer = "https://kubernetes.default.svc.cluster.local"
        self.key_ids = [f"key of {name}"]
        self.objects = {}  # by `ObjectKey`
        self.kinds = {kind: _served(kind, "v1") for kind, group in BARE_KINDS.items() if is_built_in(group)}
        self.put(manifest("Namespace//kube-system"), manifest("Namespace//default"), *sorted(manifests, key=lambda found: found["kind"] != "Node"))

    def kubectl(self):
        return ("kubectl", "--context", self.name)

    def put(self, *manifests):
        """Adds or replaces objects."""
        for found in map(deepcopy, manifests):
            key = ObjectKey.of(found)
            found["metadata"] = {"uid": "-".join((self.name, *key)), "resourceVersion": "1", "creationTimestamp": CREATED, **found["metadata"]}
            self.objects[key] = found
            self._serve(found)
            if key.kind in _COUNTS:
                self._run(found)

    def all(self, kind):
        return [found for key, found in sorted(self.objects.items()) if key.kind == kind]

    def call(self, method, path, query, body, headers):
        if method == "GET":
            return self._get(path, query, headers.get("Accept", ""))
        if body.get("kind") in _REVIEWS:
            return _reply(201, {"status": _REVIEWS[body["kind"]]})
        assert "dryRun" in query, f"{method} {path} would change the cluster"
        return _reply(201, body)

    def _get(self, path, query, accept):
        if path == "/version":
            return _reply(200, {"gitVersion": self.all("Node")[0]["status"]["nodeInfo"]["kubeletVersion"]})
        if path in ("/api", "/apis"):
            groups = [_discovered(kind) for kind in self.kinds.values() if bool(kind.group) == (path == "/apis")]
            return _reply(200, {"kind": "APIGroupDiscoveryList", "items": groups})
        published = {
            "/.well-known/openid-configuration": {"issuer": self.issuer},
            "/openid/v1/jwks": {"keys": [{"kid": id_} for id_ in self.key_ids]},
        }
        if path in published or "/proxy/" in path:
            return _reply(200, published.get(path, {}))
        front, namespace, resource, name = _split(path)
        kind = next((kind for kind in self.kinds.values() if kind.path() == front + resource), None)
        if kind is None:
            return _reply(404, {"kind": "Status"})
        items = [found for found in self.all(kind.name) if namespace in ("", found["metadata"].get("namespace")) and _selected(found, query)]
        if not name:
            return _reply(200, {"items": [as_item(found, accept) for found in items], "metadata": {"resourceVersion": "1"}})
        found = self.objects.get((kind.name, namespace, name))
        return _reply(200, as_served(found)) if found else _reply(404, {"kind": "Status", "details": {"name": name}})

    def _serve(self, found):
        """A program defines all its kinds, also those without an object."""
        name = kind_name_of(found)
        if name in self.kinds:
            return
        group, _, version = found["apiVersion"].rpartition("/")
        kinds = {other: _served(other, version) for other in BARE_KINDS if BARE_KINDS[other] == group and other not in self.kinds}
        kinds[name] = replace(kind_of(name), versions=(version,), namespaced=bool(found["metadata"].get("namespace")))
        self.kinds |= kinds
        if not is_built_in(group):
            self.put(*map(_definition, kinds.values()))

    def _run(self, workload):
        kind = workload["kind"]
        name = workload["metadata"]["name"]
        template = workload["spec"]["template"]
        nodes = [node["metadata"]["name"] for node in self.all("Node")]
        count = len(nodes) if kind == "DaemonSet" else workload["spec"].setdefault("replicas", 1)
        workload.setdefault("status", dict.fromkeys(_COUNTS[kind], count))
        owner = {"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": workload["metadata"]["uid"], "controller": True}
        child = {**template.get("metadata", {}), "namespace": workload["metadata"]["namespace"], "ownerReferences": [owner]}
        if kind == "Deployment":
            status = {key: value for key, value in workload["status"].items() if key in _REPLICAS}
            self.put({**workload, "kind": "ReplicaSet", "metadata": {**child, "name": f"{name}-5d9c7"}, "status": status})
            return
        selector = template["spec"].get("nodeSelector", {})
        nodes = [node["metadata"]["name"] for node in self.all("Node") if selector.items() <= node["metadata"].get("labels", {}).items()] or nodes
        for number in range(count):
            node = selector.get("kubernetes.io/hostname", nodes[number % len(nodes)])
            self.put(_running_pod({**child, "name": f"{name}-{number}"}, {"nodeName": node, **template["spec"]}, f"10.42.0.{len(self.objects)}"))


def _served(name, usual_version):
    kind = kind_of(name)
    return replace(kind, versions=kind.versions[:1] or (usual_version,))


def _definition(kind):
    spec = {
        "group": kind.group,
        "scope": "Namespaced" if kind.namespaced else "Cluster",
        "names": {"kind": kind.kind, "plural": kind.resource},
        "versions": [{"name": kind.versions[0], "served": True, "storage": True}],
    }
    metadata = {"name": f"{kind.resource}.{kind.group}"}
    return {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": metadata, "spec": spec}


def _discovered(kind):
    resource = {
        "resource": kind.resource,
        "responseKind": {"kind": kind.kind},
        "scope": "Namespaced" if kind.namespaced else "Cluster",
        "verbs": ["create"] if kind.kind in _REVIEWS else ["create", "delete", "get", "list", "patch", "watch"],
    }
    return {"metadata": {"name": kind.group}, "versions": [{"version": kind.versions[0], "resources": [resource]}]}


def _running_pod(metadata, spec, address):
    containers = container_statuses(spec, lambda image: f"{image}@sha256:{'0' * 64}", CREATED)
    status = {"phase": "Running", "podIP": address, "conditions": [{"type": "Ready", "status": "True"}], **containers}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec, "status": status}


def _reply(status, content):
    return ApiReply(status, json.dumps(content).encode())
