"""All objects of a cluster as plain data, and an index that finds them by name, owner and labels, and says which of them are workloads.

A workload is the object at the top of a chain of owners that ends in Pods: a Deployment, or the custom resource from which an operator makes them.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple, Protocol, cast

from portkey_migrate.core.cluster.names import MADE_BY
from portkey_migrate.core.cluster.programs import Entries, Program, programs_of
from portkey_migrate.core.cluster.selectors import selects_labels
from portkey_migrate.core.cluster.shared_context import OBJECTS_OF
from portkey_migrate.core.cluster.workloads import WORKLOADS, owner_of
from portkey_migrate.core.errors import NotServed
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group, kind_name_of
from portkey_migrate.core.model.known_products import Product, products_of_kind
from portkey_migrate.systems.kube.catalog import kind_of, not_served_text
from portkey_migrate.systems.kube.listings import INCOMPLETE, InParallel, one_by_one
from portkey_migrate.systems.kube.mentions import MENTIONS
lazy from portkey_migrate.core.cluster.context import Context
lazy from portkey_migrate.systems.kube.api import Kube

# ---- reading ----

Object = Mapping[str, Any]


class ObjectMeta:
    """The name, the labels and the annotations of an object. The API server leaves out those that are empty."""

    def __init__(self, manifest: Object) -> None:
        metadata = manifest["metadata"]
        self.name: str = metadata.get("name", "")  # the template of a Pod has none
        self.namespace: str = metadata.get("namespace", "")
        self.labels: Mapping[str, str] = metadata.get("labels") or {}
        self.annotations: Mapping[str, str] = metadata.get("annotations") or {}


class Lister(Protocol):
    """A `Context`, or the objects of one cluster."""

    def list(self, system: str, kind: str, namespace: str = "") -> Sequence[Object]: ...


class ClusterObjects(Mapping[ObjectKey, Object]):
    """The objects of one cluster. Secrets have no values, but ConfigMaps and environment variables do: never print a manifest."""

    def __init__(self, manifests: Iterable[Object], kinds: Mapping[str, bool], unread: Mapping[str, str]) -> None:
        self.kinds = kinds  # each kind that the cluster serves → whether it is namespaced
        self.unread = unread  # a kind, or `*.GROUP` → why its objects are unknown
        self._by_key = {ObjectKey.of(manifest): manifest for manifest in manifests}
        self._by_place = grouped(((key.kind, namespace), manifest) for key, manifest in self._by_key.items() for namespace in {"", key.namespace})

    @classmethod
    def from_manifests(cls, manifests: Iterable[Object], unread: Mapping[str, str] | None = None) -> ClusterObjects:
        """A cluster that serves the kinds of these objects. A kind is namespaced if its objects have a namespace."""
        manifests = list(manifests)
        return cls(manifests, {key.kind: bool(key.namespace) for key in map(ObjectKey.of, manifests)}, unread or {})

    def list(self, kind: str, namespace: str = "") -> Sequence[Object]:
        """The objects of a kind, in one namespace or in all."""
        return self._by_place.get((kind, namespace), ())

    def has_whole(self, kind: str) -> bool:
        """Whether these are all objects of a kind, each with its `spec` and `status`, so that a check needs no list of its own."""
        return kind in self.kinds and kind not in self.unread and kind not in INCOMPLETE

    def require_served(self, side: str, kind: str) -> None:
        """Raises `NotServed` for a custom kind that the cluster has not named, so that it need not name all its kinds again."""
        known = kind_of(kind)
        if not known.versions and kind not in self.kinds and f"*.{known.group}" not in self.unread:
            what, why = not_served_text(side, kind)
            raise NotServed(what, why=why, side=side, kind=kind)

    def __getitem__(self, key: ObjectKey) -> Object:
        return self._by_key[key]

    def __iter__(self) -> Iterator[ObjectKey]:
        return iter(self._by_key)

    def __len__(self) -> int:
        return len(self._by_key)


def read_cluster(context: Context, side: str) -> ClusterObjects:
    """All objects of a cluster. They are read once for all contexts that share their reads, and again after `refresh`."""
    return context.remembered(OBJECTS_OF.format(side), lambda: read_objects(cast("Kube", context.systems[side]), context.in_parallel))


def read_objects(cluster: Kube, in_parallel: InParallel = one_by_one) -> ClusterObjects:
    """All objects of a cluster as they are now, with one paged LIST for each kind."""
    answer = cluster.all_objects(in_parallel)
    return ClusterObjects(answer["objects"], answer["kinds"], answer["unread"])


# ---- the index ----

CLAIM = "PersistentVolumeClaim"
#: The workloads of Kubernetes itself.
CONTROLLERS = ("Deployment", "StatefulSet", "DaemonSet", "CronJob", "ReplicaSet", "ReplicationController")
#: Custom resources that are workloads also while they have no Pod.
_OPERATED = frozenset(
    {
        *WORKLOADS,
        "Cluster.postgresql.cnpg.io",
        "CronWorkflow.argoproj.io",
        "ScaledJob.keda.sh",
        "VirtualMachine.kubevirt.io",
    }
)
#: Kinds that start Pods for a while, for a backup or a certificate. They are settings, and no workloads.
_OCCASIONAL = frozenset(
    {"Job", "RecurringJob.longhorn.io", "ReplicationSource", "ReplicationDestination", "Certificate", "Ingress", "Service", CLAIM}
)
#: Their controller can run a proxy for each, and makes that again on Talos.
_SERVED_BY_PROXIES = frozenset({"Gateway.gateway.networking.k8s.io", "GatewayClass.gateway.networking.k8s.io"})
#: Owners that deploy or host an object without running it.
_NO_OWNERS = frozenset(
    {
        *("Node", "Node.longhorn.io", "Namespace", "CustomResourceDefinition"),
        *("Application", "Application.app.k8s.io", "ApplicationSet", "Kustomization", "HelmRelease", "Addon.k3s.cattle.io"),
    }
)


class Pods(NamedTuple):
    """What the Pods of a workload look like."""

    labels: Mapping[str, str]
    spec: Mapping[str, Any]
    annotations: Mapping[str, str]


def short_kind(key: ObjectKey) -> str:
    """The kind of an object without its group."""
    return key.kind.partition(".")[0]


def is_custom(key: ObjectKey) -> bool:
    """Whether the kind of an object is no part of Kubernetes itself."""
    return not is_kubernetes_group(group_and_kind(key.kind)[0])


def products_of(key: ObjectKey) -> list[Product]:
    """The known products that define the kind of an object."""
    group, kind = group_and_kind(key.kind)
    return products_of_kind(f"{kind}.{group}")


def unmarked(manifest: Object) -> Object:
    """An object as if `migrate` had not created it. An index passes over such objects, which on Talos include the apps."""
    annotations = {name: value for name, value in ObjectMeta(manifest).annotations.items() if name != MADE_BY}
    return {**manifest, "metadata": {**manifest["metadata"], "annotations": annotations}}


def is_common_namespace(namespace: str) -> bool:
    """Whether a namespace exists in every cluster, so that being in it says nothing about an object."""
    return namespace == "default" or namespace.startswith("kube-")


def has_prefix(name: str, prefix: str) -> bool:
    """Whether a name begins with the whole words of another: `shop-db` with `shop`, but not `shopping`."""
    return name == prefix or name.startswith(f"{prefix}-")


def prefixes(name: str, separator: str = "-") -> Iterator[str]:
    """A name, and then each shorter beginning of whole words."""
    while name:
        yield name
        name = name.rpartition(separator)[0]


def pod_template(key: ObjectKey, manifest: Object) -> Pods | None:
    """The Pods that an object describes itself; None if it has no template."""
    spec = manifest.get("spec")
    if not isinstance(spec, Mapping):
        return None
    template = manifest if key.kind == "Pod" else value_at(spec, "jobTemplate.spec.template") if key.kind == "CronJob" else spec.get("template")
    if not isinstance(template, Mapping) or not isinstance(pods := template.get("spec"), Mapping) or not pods.get("containers"):
        return None
    metadata = template.get("metadata") or {}
    return Pods(metadata.get("labels") or {}, pods, metadata.get("annotations") or {})


class LabelIndex:
    """Finds what a selector selects without comparing it with everything in its namespace."""

    def __init__(self, labelled: Iterable[tuple[ObjectKey, Mapping[str, str]]]) -> None:
        self._entries: dict[tuple[str, ...], list[tuple[ObjectKey, Mapping[str, str]]]] = defaultdict(list)
        for key, labels in labelled:
            for place in ((key.namespace,), *((key.namespace, *label) for label in labels.items())):
                self._entries[place].append((key, labels))

    def select(self, namespace: str, selector: Object) -> set[ObjectKey]:
        wanted = [(label, [value]) for label, value in (selector.get("matchLabels") or {}).items()]
        wanted += [(term.get("key"), term.get("values") or []) for term in selector.get("matchExpressions") or [] if term.get("operator") == "In"]
        choices = [[self._entries.get((namespace, label, str(value)), []) for value in values] for label, values in wanted]
        fewest = min(choices, key=lambda lists: sum(map(len, lists)), default=[self._entries.get((namespace,), [])])
        return {key for entries in fewest for key, labels in entries if selects_labels(selector, labels)}


class ObjectIndex:
    """The objects of a cluster. `objects` has all of them; the other attributes leave out those that `migrate` has created."""

    def __init__(self, cluster: ClusterObjects) -> None:
        self.objects: Mapping[ObjectKey, Object] = dict(sorted(cluster.items(), key=lambda pair: pair[0]))
        self._named = grouped(((short_kind(key).lower(), key.namespace, key.name), key) for key in self.objects)
        self.owners = {key: owner for key, manifest in self.objects.items() if (owner := self._owner(key, manifest))}
        self._tops = {key: self._top(key) for key in self.owners}
        self.made_by_migrate = {
            key for key in self.objects if any(MADE_BY in ObjectMeta(self.objects[link]).annotations for link in (key, self.top(key)))
        }
        claims = [self.objects[key] for key in self.made_by_migrate if key.kind == "PersistentVolumeClaim"]
        self.made_by_migrate |= self.objects.keys() & {
            ObjectKey("PersistentVolume", "", value_at(claim, "spec.volumeName") or "") for claim in claims
        }
        self.keys = [key for key in self.objects if key not in self.made_by_migrate]
        self._by_kind = grouped((key.kind, key) for key in self.keys)
        self.children = grouped((self.top(key), key) for key in self.keys if key in self.owners)  # the object at the top → everything below it
        #: Each workload with its Pods.
        self.workloads = {key: self._pods(key) for key in self.keys if self._is_workload(key)}
        self.workloads_in = grouped((key.namespace, key) for key in self.workloads)
        self.pod_labels = LabelIndex((key, pods.labels) for key, templates in self.workloads.items() for pods in templates)

    def of_kind(self, *kinds: str) -> Sequence[ObjectKey]:
        return [key for kind in kinds for key in self._by_kind.get(kind, ())]

    def list(self, system: str, kind: str, namespace: str = "") -> Sequence[Object]:
        """The objects of a kind, as a context lists them. It knows only K3s."""
        return [self.objects[key] for key in (self.of_kind(kind) if system == "source" else ()) if namespace in ("", key.namespace)]

    def find(self, kind: str, namespace: str, name: str) -> ObjectKey | None:
        """The object that a reference names. `kind` is in any case, with or without its group. An object without a namespace is found too."""
        short, _, group = kind.lower().partition(".")
        found = self._named.get((short, namespace, name)) or self._named.get((short, "", name)) or []
        exact = [key for key in found if key.kind.lower() == kind.lower()]
        return next(iter(exact or [key for key in found if not group or "." not in key.kind]), None)

    def entries(self, namespace: str) -> Entries:
        """The ConfigMaps of a namespace, and what its Secrets mention."""
        return lambda kind, name: self.objects.get(ObjectKey(kind, namespace, name), {}).get(MENTIONS if kind == "Secret" else "data") or {}

    def programs_of(self, *workloads: ObjectKey) -> Iterator[Program]:
        """Each container of these workloads, with its settings."""
        for workload in workloads:
            for pods in self.workloads.get(workload, ()):
                yield from programs_of(pods.spec, self.entries(workload.namespace))

    def top(self, key: ObjectKey) -> ObjectKey:
        """The last of an object's owners, or the object itself."""
        return self._tops.get(key, key)

    def _owner(self, key: ObjectKey, manifest: Object) -> ObjectKey | None:
        references = [reference for reference in manifest["metadata"].get("ownerReferences") or [] if kind_name_of(reference) not in _NO_OWNERS]
        for reference in sorted(references, key=lambda reference: not reference.get("controller")):
            group = str(reference.get("apiVersion", "")).rpartition("/")[0]
            if (owner := self.find(f"{reference['kind']}.{group}".rstrip("."), key.namespace, reference["name"])) and owner != key:
                return owner
        if references and key.kind == "Pod":  # its ReplicaSet or Job is gone, or may not be listed
            kind, name = owner_of(manifest)
            return self.find(kind, key.namespace, name)
        return None

    def _top(self, key: ObjectKey) -> ObjectKey:
        chain = [key]
        while (owner := self.owners.get(chain[-1])) is not None:
            if owner in chain:  # the API server accepts objects that own each other
                return min(chain[chain.index(owner) :])
            chain.append(owner)
        return chain[-1]

    def _is_workload(self, key: ObjectKey) -> bool:
        manifest = self.objects[key]
        if self.top(key) != key:
            # A workload of Kubernetes stays one if its owner is no workload, such as the ConfigMap from which a tool has made it.
            return key.kind in CONTROLLERS[:3] and self.owners[key] == self.top(key) and self.top(key).kind in ("ConfigMap", "Secret")
        if key.kind == "Pod":
            return value_at(manifest, "status.phase") not in ("Succeeded", "Failed") and not manifest["metadata"].get("ownerReferences")
        if key.kind in CONTROLLERS or key.kind in _OPERATED:
            return True
        if key.kind in _OCCASIONAL | _SERVED_BY_PROXIES or "." not in key.kind:
            return False
        below = self.children.get(key, ())
        return any(child.kind in CONTROLLERS or (child.kind == "Pod" and self.owners[child].kind != "Job") for child in below)

    def _pods(self, key: ObjectKey) -> Sequence[Pods]:
        """The template of a workload; for a custom resource also those of what its operator has created."""
        below = () if key.kind in CONTROLLERS else self.children.get(key, ())
        sources = [key, *(child for child in below if self.owners[child].kind not in (*CONTROLLERS, "Job") and child.kind != "Job")]
        return [pods for source in sources if (pods := self._template(source))]

    def _template(self, key: ObjectKey) -> Pods | None:
        """The scheduler gives each Pod a `nodeName`, which does not bind the next Pod that its operator makes."""
        pods = pod_template(key, self.objects[key])
        if pods is None or key.kind != "Pod" or key not in self.owners:
            return pods
        return pods._replace(spec={field: value for field, value in pods.spec.items() if field != "nodeName"})
