"""Which labels and annotations a copy gets: all but those in the table `LEFT_OUT` (docs/reference/workloads.md#who-manages-a-copy)."""

from collections.abc import Callable, Iterator
from enum import Enum, auto
from typing import Any, NamedTuple

from portkey_migrate.core.cluster.managed_fields import our_fields
from portkey_migrate.core.cluster.names import LAST_APPLIED
from portkey_migrate.core.model import Fields, escape_key, split_path
from portkey_migrate.inspection.assignment.field_managers import is_exposed_by_hand, managers_of
from portkey_migrate.inspection.assignment.objects import Object

#: The annotations with which a Secret names the one whose values it gets.
REFLECTS = ("reflector.v1.k8s.emberstack.com/reflects", "replicator.v1.mittwald.de/replicate-from")
_PRUNE = "kustomize.toolkit.fluxcd.io/prune"
_OF_LOAD_BALANCERS = ("metallb.io/", "metallb.universe.tf/", "io.cilium/lb-ipam", "lbipam.cilium.io/", "kube-vip.io/")
_NOT_COMPARED = ("argocd.argoproj.io/", "kustomize.toolkit.fluxcd.io/", *_OF_LOAD_BALANCERS)


class Until(Enum):
    """For how long a copy lacks a label or an annotation."""

    ALWAYS = auto()
    SOAK = auto()
    COMMIT = auto()
    ORIGINAL_ARRIVES = auto()  # a copy has it if Talos had the mirrored Secret when the copy was made


class LeftOut(NamedTuple):
    keys: tuple[str, ...]  # how `KEY=VALUE` begins
    reason: str
    until: Until = Until.ALWAYS
    applies_to: Callable[[Object], bool] = lambda _: True
    parts: tuple[str, ...] = ("labels", "annotations")


def _is_pruned_with_data(manifest: Object) -> bool:
    return manifest.get("kind") in ("Namespace", "PersistentVolume", "PersistentVolumeClaim") and any(
        manager.startswith("argocd") for manager in managers_of(manifest)
    )


def _is_kept_by_the_move(manifest: Object) -> bool:
    return manifest.get("kind") == "PersistentVolumeClaim" and ("f:metadata", "f:annotations", f"f:{_PRUNE}") in our_fields(manifest)


LEFT_OUT = (
    LeftOut(
        (f"{LAST_APPLIED}=",),
        "It holds the whole object, with the values of a Secret, so it is copied in a step of its own that stores nothing.",
        Until.SOAK,
    ),
    LeftOut(
        ("kustomize.toolkit.fluxcd.io/name=", "kustomize.toolkit.fluxcd.io/namespace="),
        "They say that Flux deploys the object, and Flux on Talos does so only after the commit.",
        Until.COMMIT,
    ),
    LeftOut(
        ("argocd.argoproj.io/tracking-id=", "argocd.argoproj.io/instance=", "argocd.argoproj.io/installation-id="),
        "Argo CD on Talos sets them when it syncs the object. An Application of that name that lacks the object would prune it.",
    ),
    LeftOut(
        ("app.kubernetes.io/instance=",),
        "Argo CD can also track by this label. So a namespace, PV or PVC that Argo CD deploys gets it only from Argo CD.",
        applies_to=_is_pruned_with_data,
    ),
    LeftOut(("argocd.argoproj.io/secret-type=cluster",), "Argo CD on Talos would manage that cluster a second time."),
    LeftOut(
        ("helm.toolkit.fluxcd.io/",),
        "A Service from `kubectl expose` has them from its workload, and would seem to belong to the HelmRelease.",
        applies_to=is_exposed_by_hand,
    ),
    LeftOut(("objectset.rio.cattle.io/",), "They belong to the K3s controllers, which Talos does not have."),
    LeftOut(
        ("deployment.kubernetes.io/", "endpoints.kubernetes.io/", "kubernetes.io/service-account.uid"),
        "Kubernetes keeps its own state in them.",
    ),
    LeftOut(
        ("pv.kubernetes.io/", "volume.kubernetes.io/", "volume.beta.kubernetes.io/"),
        "They say how a PVC was provisioned and bound on K3s, and on which node.",
    ),
    LeftOut(
        _OF_LOAD_BALANCERS,
        "They ask for an IP address that K3s still uses. The move transfers that address at the switchover.",
        parts=("annotations",),  # a label of these domains is the owner's, by which a pool or an announcement selects the object
    ),
    LeftOut(("reconcile.external-secrets.io/data-hash=",), "External Secrets on Talos sets it when it has written the Secret."),
    LeftOut(
        tuple(f"{name.partition('/')[0]}/" for name in REFLECTS),
        "Reflector deletes a mirror whose original is missing, so a mirror has them only if Talos has its original.",
        Until.ORIGINAL_ARRIVES,
        applies_to=lambda manifest: manifest.get("kind") == "Secret",
    ),
    LeftOut((f"{_PRUNE}=",), "The move has set it, to protect the PVC on K3s.", applies_to=_is_kept_by_the_move),
    LeftOut(("portkey-migrate.io/",), "`migrate` has set them for K3s."),
)


def carried_metadata(original: Object, *reached: Until) -> dict[str, Any]:
    """The labels and annotations that a copy gets, as field paths. `reached`: it also gets those that are left out until then."""
    return {path: value for path, value, until in _entries(original) if until is None or until in reached}


def late_metadata(original: Object, *reached: Until) -> dict[str, Any]:
    """Only those that are left out until then."""
    return {path: value for path, value, until in _entries(original) if until in reached}


def without_settings_of_engines(content: Fields) -> dict[str, Any]:
    """The fields that are compared: without the labels and annotations for the GitOps engine and the load balancer of one cluster."""
    return {path: value for path, value in content.items() if not (path.startswith("metadata.") and split_path(path)[-1].startswith(_NOT_COMPARED))}


def _entries(manifest: Object) -> Iterator[tuple[str, Any, Until | None]]:
    for part in ("labels", "annotations"):
        for key, value in (manifest["metadata"].get(part) or {}).items():
            rows = (row for row in LEFT_OUT if part in row.parts and f"{key}={value}".startswith(row.keys) and row.applies_to(manifest))
            yield f"metadata.{part}.{escape_key(key)}", value, next((row.until for row in rows), None)
