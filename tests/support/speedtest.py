"""Two in-memory clusters in which speedtest runs and can move. Each check passes until a test changes something."""

import copy
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

import pytest

from portkey_migrate.apps.gitops import platforms
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.migration import NothingBegun, PlannedCall
from portkey_migrate.core.model import App, AppInventory, Change, Ref
from portkey_migrate.core.model.kind_names import group_and_kind
from portkey_migrate.core.model.trials import RUN
from portkey_migrate.core.ports import HttpReply
from portkey_migrate.moves.inventory import read_inventory
from tests.support.fake_clock import FakeClock, clock_of_checks
from tests.support.fake_cluster import FakeCluster
from tests.support.inventories import make_inventory
from tests.support.journals import EMPTY_PLAN

APP = App("speedtest", "stateless", ("speedtest",), 300.0, 0.0, trial=RUN)
INVENTORY = make_inventory(
    "speedtest", host="speedtest.example.org", tls_secret="speedtest-tls", secrets=("keys",), addresses=("192.168.0.224", "192.168.0.160")
)
HOST = INVENTORY.hosts[0].name
KEY = "pm-1a2b-3"
#: The kinds that the clusters serve, by resource name. One of them comes from an installed extension.
SERVED_KINDS = {
    "configmaps": "ConfigMap",
    "replicasets.apps": "ReplicaSet",
    "certificates.cert-manager.io": "Certificate",
    "volumesnapshots.snapshot.storage.k8s.io": "VolumeSnapshot",
}


def make_object(
    kind: str,
    name: str,
    namespace: str = "speedtest",
    *,
    annotations: Mapping[str, str] | None = None,
    owner: tuple[str, str] | None = None,
    **rest: Any,
) -> dict[str, Any]:
    meta: dict[str, Any] = {"name": name, "resourceVersion": "1", "uid": f"{kind}-{name}"} | ({"namespace": namespace} if namespace else {})
    if annotations:
        meta["annotations"] = dict(annotations)
    if owner:
        meta["ownerReferences"] = [{"apiVersion": f"{group_and_kind(owner[0])[0]}/v1".lstrip("/"), "kind": owner[0], "name": owner[1]}]
    return {"kind": kind, "metadata": meta, **rest}


def pod(name: str, *, ready: bool = True) -> dict[str, Any]:
    obj = make_object("Pod", name, spec={"containers": [{"name": "c", "ports": [{"name": "http", "containerPort": 8080}]}]})
    obj["metadata"]["labels"] = {"app": "speedtest"}
    obj["metadata"]["ownerReferences"] = [{"kind": "ReplicaSet", "name": "speedtest-5d8f7", "controller": True}]
    obj["status"] = {"conditions": [{"type": "Ready", "status": "True" if ready else "False"}]}
    return obj


def node(name: str, status: str = "True") -> dict[str, Any]:
    talos = {"osImage": "Talos (v1.12.3)", "kubeletVersion": "v1.35.0"}  # only the target needs this: the version of K3s comes from its API server
    return make_object("Node", name, "", spec={}, status={"conditions": [{"type": "Ready", "status": status}], "nodeInfo": talos})


def endpoints(service: str, *, ready: bool = True) -> dict[str, Any]:
    obj = make_object("EndpointSlice", f"{service}-x1", endpoints=[{"addresses": ["10.0.0.9"], "conditions": {"ready": ready}}])
    obj["metadata"]["labels"] = {"kubernetes.io/service-name": service}
    return obj


def external_dns(*args: str) -> dict[str, Any]:
    containers = [{"name": "c", "image": "registry.k8s.io/external-dns/external-dns:v0.21.0", "args": list(args)}]
    return make_object("Deployment", "external-dns", "external-dns", spec={"replicas": 1, "template": {"spec": {"containers": containers}}})


class Cluster(FakeCluster):
    """A cluster that also answers questions about itself."""

    def __init__(self, version: str) -> None:
        super().__init__()
        self.release = version
        self.denied: set[tuple[str, str]] = set()
        self.proxied = 200
        self.has_ended = False  # as `Unanswered` in session/connections.py

    def version(self):
        return {"gitVersion": self.release}

    def rules(self):
        return []

    def can_i(self, *, verb, kind, subresource="", **_):
        return {"allowed": (verb, f"{kind}/{subresource}" if subresource else kind) not in self.denied, "reason": ""}

    def kinds(self):
        return SERVED_KINDS

    def proxy(self, *, port, **_):
        assert port == 8080
        return {"status": self.proxied, "body": ""}

    def contents(self, namespace):
        if self.unserved:
            raise Unreachable("certificates.cert-manager.io of the target cannot be listed: 503")
        visible = {kind: resource for resource, kind in SERVED_KINDS.items() if resource not in self.hidden}
        matching = [obj for (kind, ns, _), obj in sorted(self.objects.items()) if kind in visible and ns == namespace]
        objects = [{"kind": obj["kind"], "resource": visible[obj["kind"]], "metadata": obj["metadata"]} for obj in matching]
        return {"kinds": list(SERVED_KINDS), "objects": objects, "forbidden": sorted(self.hidden)}

    def kubectl(self):
        return ("kubectl", "--context", "talos")


def closed_quota(**used: str) -> dict[str, Any]:
    """A quota that allows no new objects, with the number of existing ones."""
    counts = {f"count/{resource}": used.get(kind, "0") for resource, kind in SERVED_KINDS.items()}
    return make_object("ResourceQuota", "pm-fence", status={"hard": dict.fromkeys(counts, "0"), "used": counts})


@dataclass
class Clusters:
    """Both clusters, the replies of their addresses, and the state of the move. `context()` returns a new view of them."""

    source: Cluster
    target: Cluster
    pages: dict[str, HttpReply] = field(default_factory=dict)
    replies_at: dict[str, HttpReply] = field(default_factory=dict)  # by address: what it answers in place of each page
    clock: FakeClock = field(default_factory=clock_of_checks)
    identity: dict[str, tuple[str, str]] = field(default_factory=dict)
    changes: dict[str, Change] = field(default_factory=dict)
    inventory: AppInventory | None = INVENTORY
    memory: dict = field(default_factory=dict)

    def cluster(self, name: str) -> Cluster:
        return self.source if name == "source" else self.target

    def fetch(self, address: str, host: str, path: str, _timeout: float, _port: int = 443, _headers=None) -> HttpReply:
        assert (address in (INVENTORY.source_address, INVENTORY.target_address), host) == (True, HOST)
        return self.replies_at.get(address) or self.pages.get(path, HttpReply(404, {}, b"", "cert"))

    def context(self) -> Context:
        planned_calls = [
            PlannedCall(verb, Ref(side, kind, "speedtest", "x"))
            for side, kind, verb in (("target", "Deployment", "patch"), ("source", "Ingress", "patch"))
        ]
        context = Context(
            "app/speedtest", KEY, self.clock, {"source": self.source, "target": self.target}, self.fetch,
            lambda *_: pytest.fail("no check runs a command"), APP, None, self.inventory, self.changes, identity=self.identity,
            plan=EMPTY_PLAN, migration=NothingBegun(),
            memory=self.memory, products=platforms.names(self.inventory.platforms if self.inventory is not None else {}),
        )  # fmt: skip
        context.migration.planned_calls = lambda: planned_calls
        context.migration.discover = lambda: read_inventory(APP, context, "none")
        return context


def _common_objects() -> list[dict[str, Any]]:
    data: dict[str, Any] = {"data": {"tls.crt": "hmac:a", "tls.key": "hmac:b"}, "type": "kubernetes.io/tls"}
    return [
        make_object("Secret", "speedtest-tls", **data),
        make_object("Secret", "keys", data={"token": "hmac:c"}, type="Opaque"),
        make_object("Service", "ingress-nginx-controller", "ingress-nginx", spec={}, status={"loadBalancer": {"ingress": [{"ip": "192.168.0.224"}]}}),
    ]


@pytest.fixture
def clusters() -> Clusters:
    """The app is healthy, and answers at the addresses of both clusters."""
    source, target = Cluster("v1.33.6+k3s1"), Cluster("v1.35.0")
    new_clusters = Clusters(source, target, identity={"source": ("uid-s", "ca-s"), "target": ("uid-t", "ca-t")})
    template = {
        "metadata": {"labels": {"app": "speedtest"}},
        "spec": {"containers": [{"name": "c", "envFrom": [{"secretRef": {"name": "keys"}}], "ports": [{"name": "http", "containerPort": 8080}]}]},
    }
    service = {"name": "speedtest", "port": {"name": "http"}}
    rule = {"host": HOST, "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": {"service": service}}]}}
    source.put(*_common_objects(), node("metal0"), node("metal1"), pod("speedtest-1"), external_dns("--txt-owner-id=portkey", "--policy=upsert-only"))
    target.put(*copy.deepcopy(_common_objects()), node("metal2"), node("metal3"))
    target.objects["Service", "ingress-nginx", "ingress-nginx-controller"]["status"]["loadBalancer"]["ingress"][0]["ip"] = INVENTORY.target_address
    source.put(
        make_object("Deployment", "speedtest", spec={"replicas": 1, "selector": {"matchLabels": {"app": "speedtest"}}, "template": template}),
        make_object("Service", "speedtest", spec={"selector": {"app": "speedtest"}, "ports": [{"name": "http", "port": 80, "targetPort": "http"}]}),
        endpoints("speedtest"),
        make_object("Ingress", "speedtest", spec={"rules": [rule], "tls": [{"hosts": [HOST], "secretName": "speedtest-tls"}]}),
    )
    tolerant_spec = {"ignoreApplicationDifferences": [{"jsonPointers": ["/spec/syncPolicy"]}]}
    for side in (source, target):
        side.put(make_object("ApplicationSet", "apps", "argocd", spec=copy.deepcopy(tolerant_spec)))
        side.put(
            make_object(
                "Application",
                "speedtest",
                "argocd",
                owner=("ApplicationSet", "apps"),
                spec={"syncPolicy": {}},
                status={"sync": {"status": "Synced"}, "resources": []},
            )
        )
    new_clusters.pages = {"/": HttpReply(200, {}, b"hello", "cert")}
    return new_clusters
