"""A cluster without a GitOps engine: people use `kubectl apply` or Helm."""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping
from typing import Any

from portkey_migrate.errors import Blocked
from portkey_migrate.items import Item
from portkey_migrate.model import App, AppInventory, value_at
from portkey_migrate.platforms import GitOps, clusters_of
from portkey_migrate.steps.copied_backup import CopyBackupRepository, CopyBackupSchedule
from portkey_migrate.steps.copied_object import CopyLabelledSecret, CopyObject
from portkey_migrate.systems.calls import config_maps_of
from portkey_migrate.systems.context import Context
from portkey_migrate.systems.names import MADE_BY_FIELD
from portkey_migrate.systems.workloads import pod_spec, pod_template_labels

_RELEASE = "meta.helm.sh/release-name"  # annotation of each object of a Helm release
#: Annotations that only one ingress controller understands.
_OF_A_CONTROLLER = ("traefik.ingress.kubernetes.io/", "nginx.ingress.kubernetes.io/")
#: Kinds that select Pods, with the path of their selector.
_SELECTORS = {"PodDisruptionBudget": "spec.selector", "NetworkPolicy": "spec.podSelector"}
#: The kinds of objects that a move can copy, besides workloads, routes and Secrets.
COPIED = (
    "ServiceAccount", "Role", "RoleBinding", "ConfigMap", "Service", "HorizontalPodAutoscaler", "PodDisruptionBudget", "NetworkPolicy", "Middleware",
)  # fmt: skip
Found = tuple[str, str]  # kind and name


class NoGitOps(GitOps):
    """A move copies the app's objects from K3s, without what that cluster has added, and the Secrets of its Helm release. Nothing is paused."""

    name = "none"

    def applications(self, app: App, context: Context) -> Mapping[str, str]:
        return {app.name: app.name}

    def objects(self, inventory: AppInventory, context: Context) -> tuple[str, ...]:
        _refuse_other_ingress(inventory, context)
        kinds = {one["kind"] for one in context.ask("source", "kinds")["kinds"].values()}
        found = [f"{kind}/{place}/{name}" for place in inventory.namespaces for kind, name in _Namespace(inventory, place, kinds, context).objects()]
        routes = [f"{host.kind}/{host.namespace}/{host.ingress}" for host in inventory.hosts]
        secrets = {f"Secret/{name}" for name in (*inventory.secrets, *inventory.tls_secrets)}  # they have steps of their own
        return tuple(one for one in dict.fromkeys([*found, *routes]) if one not in secrets)

    def create_app(self, inventory: AppInventory) -> list[Item]:
        source, target = (one.ingress.ingress_class for one in clusters_of(inventory.platforms))
        out: list[Item] = []
        for kind, namespace, name in (one.split("/") for one in inventory.objects):
            if kind == "Secret":
                out.append(CopyLabelledSecret(namespace, name))
            else:
                out.append(CopyObject(kind, namespace, name, target if kind == "Ingress" and source != target else ""))
        return [*out, *(CopyBackupRepository(*backup.split("/")) for backup in inventory.backups)]

    def create_backup(self, inventory: AppInventory) -> list[Item]:
        return [CopyBackupSchedule("ReplicationSource", *backup.split("/")) for backup in inventory.backups]

    def pause(self, inventory: AppInventory) -> list[Item]:
        return []

    def check_paused(self) -> list[Item]:
        return []

    def resume(self, inventory: AppInventory) -> list[Item]:
        return []


class _Namespace:
    """What an app consists of in one namespace. `kinds`: those that the cluster serves."""

    def __init__(self, inventory: AppInventory, name: str, kinds: Container[str], context: Context) -> None:
        self._name, self._kinds, self._context = name, kinds, context
        self._members = [(one, context.get(one.ref("source")).object or {}) for one in inventory.members if one.namespace == name]
        self._pods = [pod_spec(member.kind, found) for member, found in self._members]
        self._labels = [pod_template_labels(member.kind, found) for member, found in self._members]

    def objects(self) -> Iterator[Found]:
        """Each one after those that it needs."""
        yield from self._accounts()
        yield from (("ConfigMap", name) for name in sorted({name for pod in self._pods for name in config_maps_of(pod)}))
        yield from self._releases()
        yield from self._services()
        yield from ((member.kind, member.name) for member, found in self._members if not found.get("metadata", {}).get("ownerReferences"))
        yield from self._policies()
        yield from self._middlewares()

    def _list(self, kind: str) -> Iterator[tuple[str, Mapping[str, Any]]]:
        """All objects of a kind by name, without those of `migrate`."""
        if kind in self._kinds:
            found = ((str(one["metadata"]["name"]), one) for one in self._context.list("source", kind, self._name))
            yield from ((name, one) for name, one in found if not value_at(one, MADE_BY_FIELD))

    def _accounts(self) -> Iterator[Found]:
        """The ServiceAccounts of the Pods, with their permissions in this namespace."""
        accounts = {str(pod.get("serviceAccountName") or "default") for pod in self._pods} - {"default"}
        yield from (("ServiceAccount", name) for name in sorted(accounts))
        for name, binding in self._list("RoleBinding"):
            if any(one["kind"] == "ServiceAccount" and one["name"] in accounts for one in binding.get("subjects") or []):
                if binding["roleRef"]["kind"] == "Role":
                    yield "Role", str(binding["roleRef"]["name"])
                yield "RoleBinding", name

    def _releases(self) -> Iterator[Found]:
        """The Secrets in which Helm keeps the revisions of a release."""
        found = ((one.get("metadata", {}).get("annotations") or {}).get(_RELEASE) for _, one in self._members)
        for release in sorted({str(name) for name in found if name}):
            names = self._context.ask("source", "helm-revisions", namespace=self._name, release=release)["names"]
            yield from (("Secret", name) for name in names)

    def _services(self) -> Iterator[Found]:
        for name, service in self._list("Service"):
            if self._is_selected_by(value_at(service, "spec.selector")):
                yield "Service", name

    def _policies(self) -> Iterator[Found]:
        names = {member.name for member, _ in self._members}
        yield from (
            ("HorizontalPodAutoscaler", name)
            for name, one in self._list("HorizontalPodAutoscaler")
            if value_at(one, "spec.scaleTargetRef.name") in names
        )
        for kind, path in _SELECTORS.items():
            yield from ((kind, name) for name, one in self._list(kind) if self._is_selected_by(value_at(one, f"{path}.matchLabels")))
        yield from (("NetworkPolicy", name) for name, one in self._list("NetworkPolicy") if not value_at(one, "spec.podSelector"))

    def _middlewares(self) -> Iterator[Found]:
        for name, middleware in self._list("Middleware"):
            secrets = (value_at(middleware, f"spec.{part}.secret") for part in ("basicAuth", "digestAuth"))
            yield from (("Secret", str(secret)) for secret in secrets if secret)
            yield "Middleware", name

    def _is_selected_by(self, selector: Mapping[str, str] | None) -> bool:
        return bool(selector) and any((selector or {}).items() <= labels.items() for labels in self._labels)


def _refuse_other_ingress(inventory: AppInventory, context: Context) -> None:
    """An Ingress can be given another class, if it uses nothing that only one controller understands."""
    source, target = (one.ingress for one in clusters_of(inventory.platforms))
    for host in inventory.hosts if source.ingress_class != target.ingress_class else ():
        if host.kind not in target.kinds:
            raise Blocked(f"{host.kind} {host.ingress} is for {source.name}, and the target has {target.name}", why="replace it with an Ingress")
        annotations = (context.get(host.ref("source")).object or {}).get("metadata", {}).get("annotations") or {}
        if own := sorted(key for key in annotations if key.startswith(_OF_A_CONTROLLER)):
            raise Blocked(f"Ingress {host.ingress} has the annotation {own[0]} for {source.name}, and the target has {target.name}")
