"""The tasks that give Talos its platform: the charts of what it needs in another form than K3s, and the copy of all the rest."""

import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from portkey_migrate.apps.platform.seed import GITOPS_KEYS
from portkey_migrate.core.cluster.names import FLUX, is_default_class
from portkey_migrate.core.cluster.workloads import BUILT_IN
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import COPY_HELM_RELEASES, COPY_PLATFORM, COPY_TRAEFIK_CERTIFICATES, COPY_WHAT_ACTS_OUTSIDE
from portkey_migrate.core.model.ways import REBIND
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import ObjectMeta, short_kind
from portkey_migrate.inspection.network.routes import ROUTE_KINDS
from portkey_migrate.inspection.nodes.devices import NVIDIA_RUNTIME
from portkey_migrate.inspection.objects.writers import SEALING_KEY
from portkey_migrate.inspection.platform.fates import CUSTOM_DNS
from portkey_migrate.inspection.storage.ways import LONGHORN
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.products import ROOK, STORAGE, component_of
from portkey_migrate.planning.platform import before_charts, charts, cilium, copied, ingress, rook
from portkey_migrate.planning.platform.charts import KUBECTL
from portkey_migrate.traffic.home_dns import dns_servers

_LABELLED = r"--for=jsonpath={.metadata.labels.pod-security\.kubernetes\.io/enforce}=privileged"
#: Flux removes the labels of the manager `kubectl` from a namespace that Git has too (facts/flux#drift).
_OWN_MANAGER = "--field-manager=portkey-migrate"
_ISSUED = {"cert-manager.io/issuer-name", "cert-manager.io/certificate-name"}
NAMESPACES_FILE = "talos/namespaces.yaml"
RUNTIME_CLASS_FILE = "talos/runtime-class.yaml"

#: About a file that the next command applies.
ADDRESSES = "Does {file} contain only IP addresses that nothing else in your network uses, and that your router does not assign to any device?"


class Item(NamedTuple):
    """One item of a phase's `do`, with a comment."""

    values: dict[str, Any]
    comment: str = ""


def preparation(home: Home) -> Iterator[Item]:
    """What has to be settled for the platform before a machine is converted."""
    names = {component.name for component in charts.wanted(home)}
    if "local-path-provisioner" in names and not home.converts_machines:
        question = (
            "Does the machine configuration of each Talos node have a UserVolumeConfig with `name: local-path-provisioner`, for example with "
            "`volumeType: directory`? From Talos 1.14 on, apps can run programs from it only if its `mount.secure` is false."
        )
        yield Item({"task": "local-path-has-its-volume", "ask": question}, "Talos lets Pods write below /var/mnt only in such a volume")
    if LONGHORN in names:
        question = "Does the installer image of the Talos nodes have the extensions iscsi-tools and util-linux-tools"
        mount = "" if home.converts_machines else ", and does each kubelet have an `rshared` mount of /var/lib/longhorn (`extraMounts`)"
        yield Item({"task": "longhorn-works-on-talos", "ask": f"{question}{mount}?"}, "Longhorn needs them")
    if copied.has_task(home) and copied.components(home):
        yield Item({"task": "platform-fits-talos", "done": "platform-can-be-copied"}, "checks the directories, nodes and kinds that it needs")
    if cilium.published_definitions(home):
        run = ["kubectl", "kustomize", f"{{plan}}/{cilium.SOURCES_OF_DEFINITIONS}", "--output", f"{{plan}}/{cilium.DEFINITIONS_FILE}"]
        yield Item({"task": "download-gateway-api", "run": run, "done": ["test", "-s", run[-1]]}, "so that installing it does not need GitHub")
    if home.converts_machines or charts.releases(home):
        yield Item({"task": "download-charts"}, "also renders them, so that no installation depends on a chart repository")


def tasks(home: Home) -> Iterator[Item]:
    """All tasks of the platform. The charts come first, because a copied component can need their storage."""
    found = charts.releases(home)
    yield from _allow_host_access(home)
    if home.with_nvidia:
        run = [*KUBECTL, "apply", "--server-side", _OWN_MANAGER, "--filename", f"{{plan}}/{RUNTIME_CLASS_FILE}"]
        yield Item({"task": "create-runtime-class", "run": run, "done": [*KUBECTL, "get", f"runtimeclass/{NVIDIA_RUNTIME}"]}, "K3s has it built in")
    yield from _copy_task("copy-definitions", before_charts.definitions(home), "the charts use these kinds before anything installs their CRDs")
    if home.generated_secrets:
        yield Item({"task": "seed-global-secrets"}, "runs before their generator, which would create new passwords")
    yield from _copy_task("copy-what-charts-name", before_charts.named_objects(home), "the charts' values refer to these objects")
    yield from _keys(home)
    has_certificates = any(_ISSUED & ObjectMeta(secret).annotations.keys() for secret in home.source.all("Secret"))
    if has_certificates and copied.has_product(home, "cert-manager"):
        yield Item({"task": "seed-tls-secrets"}, "runs before cert-manager, which would request new certificates")
    firsts = {release.component.name: release for release in reversed(found)}
    if "metallb" in firsts:
        yield Item({"task": "addresses-are-free", "ask": ADDRESSES.format(file="talos/addresses.yaml")})
    if ROOK.name in firsts or (_needs_ceph(home) and rook.has_driver_secrets(home)):
        yield Item({"task": "seed-ceph-access"}, "the Secrets that K3s uses to access Ceph")
    for release in found:
        name = release.component.name if release is firsts[release.component.name] else f"{release.name.replace('.', '-')}-in-{release.namespace}"
        yield Item({"task": f"install-{name}"[:63].rstrip("-"), **charts.installation(release, home)}, charts.comment(release))
    yield from _copy(home)
    yield from _storage(home)
    for app in (app for app in home.apps if app.installed):
        stopped = ", ".join(key.name if key.kind in BUILT_IN else short_kind(key) for key in app.workloads)
        yield Item({"task": f"{app.name}-is-installed", "ask": f"Does Talos have {app.name}, as K3s has it, but with 0 replicas of {stopped}?"})


def _copy(home: Home) -> Iterator[Item]:
    """Traefik gets its certificates before any route, for which it would order one."""
    if copied.has_task(home):
        names = [component.name for component in copied.components(home)]
        yield Item({"task": COPY_PLATFORM}, f"{listed(names, len(names))}, as K3s runs them" if names else "your additions to the platform")
    if ingress.carries_certificates(home):
        yield Item({"task": COPY_TRAEFIK_CERTIFICATES}, "the certificates that Traefik has ordered; runs again when K3s renews one")
        routes = sorted(key for key in copied.missing(home) if key.kind in ROUTE_KINDS)
        yield from _copy_task("copy-platform-routes", routes, "Traefik has their certificates now")


def tasks_before_cilium(home: Home) -> Iterator[Item]:
    """Cilium looks for the definitions of the Gateway API only when it starts."""
    if published := cilium.published_definitions(home):
        run = [*KUBECTL, "apply", "--server-side", "--filename", f"{{plan}}/{cilium.DEFINITIONS_FILE}"]
        done = [*KUBECTL, "wait", "--for=condition=Established", *(f"crd/{name}" for name in published), "--timeout=5s"]
        yield Item({"task": "install-gateway-api", "run": run, "done": done}, "this Cilium version cannot serve Gateways with the CRDs from K3s")
    elif cilium.gateways(home):
        yield from _copy_task("copy-gateway-api", before_charts.gateway_api(home), "runs before Cilium, which needs them when it starts")


def tasks_after_dns(home: Home) -> Iterator[Item]:
    """The tasks that have to wait until the DNS server of the home runs on Talos."""
    if _forwards_all_names_to_an_app(home) and CUSTOM_DNS in copied.missing(home):
        yield from _copy_task("copy-custom-dns", [CUSTOM_DNS], "runs only now, because it sends all DNS queries from Pods to that server")


def tasks_after_apps(home: Home) -> Iterator[Item]:
    """Flux needs the revisions before it takes over. Otherwise they wait for the last objects, which a `helm upgrade` would create."""
    if home.products[1].gitops == FLUX or not _last_objects(home):
        yield from _copy_revisions(home)


def tasks_before_k3s_ends(home: Home) -> Iterator[Item]:
    if last := _last_objects(home):
        kinds = listed([*dict.fromkeys(short_kind(key) for key in last if key.kind not in ("Secret", "ConfigMap"))] or ["Secret"])
        yield Item({"task": COPY_WHAT_ACTS_OUTSIDE}, f"runs only now, because both clusters act on each {kinds}")
        yield from _copy_revisions(home) if home.products[1].gitops != FLUX else ()


def _last_objects(home: Home) -> list[ObjectKey]:
    return sorted(copied.fates(home).last.difference(home.on_talos.cluster))


def _copy_revisions(home: Home) -> Iterator[Item]:
    if copied.has_task(home) and copied.fates(home).later_revisions:
        yield Item({"task": COPY_HELM_RELEASES}, "runs only now, because a `helm upgrade` creates what a release lacks")


def _forwards_all_names_to_an_app(home: Home) -> bool:
    files = value_at(home.assignment.objects.get(CUSTOM_DNS), "data") or {}
    overrides = "\n".join(text for name, text in files.items() if name.endswith(".override"))
    targets = re.findall(r"[\d.]+", " ".join(re.findall(r"forward\s+\.\s(.*)", overrides)))
    return home.all_at_once and any(addresses.intersection(targets) for addresses in dns_servers(home.assignment).values())


def _allow_host_access(home: Home) -> Iterator[Item]:
    if names := [f"namespace/{name}" for name in charts.privileged_namespaces(home)]:
        run = [*KUBECTL, "apply", "--server-side", _OWN_MANAGER, "--filename", f"{{plan}}/{NAMESPACES_FILE}"]
        done = [*KUBECTL, "wait", _LABELLED, *names, "--timeout=5s"]
        yield Item({"task": "allow-host-access", "run": run, "done": done}, "Talos allows host access only for Pods in a namespace with a label")


def _copy_task(name: str, keys: list[ObjectKey], comment: str) -> list[Item]:
    return [Item({"task": name, "copies": [key.as_in_plans for key in keys]}, comment)] if keys else []


def _keys(home: Home) -> Iterator[Item]:
    """The tasks for Secrets in Git that are encrypted, with SOPS or as SealedSecrets."""
    on_talos = {ObjectMeta(secret).name for secret in home.on_talos.all("Secret")}
    sealed = [secret["metadata"] for secret in home.source.all("Secret") if SEALING_KEY in ObjectMeta(secret).labels]
    if sealed or any(value_at(kustomization, "spec.decryption.secretRef") for kustomization in home.source.all("Kustomization")):
        yield Item({"task": GITOPS_KEYS}, "the keys that decrypt the Secrets in Git; runs again when K3s has a new one")
    controllers = (found for found in home.on_talos.all("Deployment") if component_of(found) == "sealed-secrets")
    elsewhere = {ObjectMeta(found).namespace for found in controllers} - {key["namespace"] for key in sealed}
    if elsewhere and any(key["name"] not in on_talos for key in sealed):
        question = f"Have you copied the keys of Sealed Secrets on Talos from {sealed[0]['namespace']} to {min(elsewhere)}, and restarted it?"
        yield Item({"task": "sealed-secrets-has-its-keys", "ask": question}, "it reads only the keys in its own namespace")


def _needs_ceph(home: Home) -> bool:
    return home.target is None and any(mount.way == REBIND and mount.apps for mount in home.mounts)


def _gets_default_ceph_class(home: Home) -> bool:
    """Whether the default StorageClass of K3s is one of Ceph, and the plan brings it with Rook or with the copy of ceph-csi."""
    of_ceph = [found for found in home.source.all("StorageClass") if str(found.get("provisioner")).endswith(".csi.ceph.com")]
    defaults = [*filter(is_default_class, of_ceph)]
    is_copied = any(ObjectKey("StorageClass", "", ObjectMeta(found).name) in copied.fates(home).to_copy for found in defaults)
    return is_copied or bool(defaults and rook.for_talos(home).releases)


def _has_default_snapshot_class(home: Home) -> bool:
    classes = home.source.all("VolumeSnapshotClass.snapshot.storage.k8s.io")
    return any(ObjectMeta(found).annotations.get("snapshot.storage.kubernetes.io/is-default-class") == "true" for found in classes)


def _storage(home: Home) -> Iterator[Item]:
    """Talos is tested for snapshots only if K3s has them."""
    needs_ceph = _needs_ceph(home)
    has_snapshots = _has_default_snapshot_class(home)
    if needs_ceph and not _gets_default_ceph_class(home):
        question = "Can Pods on Talos use volumes of your Ceph cluster, through ceph-csi or Rook, with the same StorageClass as on K3s?"
        defaults = " The next task needs that StorageClass as the default, and a default VolumeSnapshotClass for it." if has_snapshots else ""
        yield Item({"task": "ceph-works-on-talos", "ask": question + defaults})
    if needs_ceph and has_snapshots:
        yield Item({"task": "storage-carries-a-write"}, "writes, takes a snapshot, restores it, and removes everything again")
    copies = any(proposal.method == "copy" for proposal in home.proposals.values())
    has_storage = any(copied.has_product(home, name) or name in {product.name for product in charts.wanted(home)} for name in STORAGE)
    if copies or has_storage or (needs_ceph and not has_snapshots):
        yield Item({"task": "storage-keeps-a-write"}, "writes to a new volume on each storage backend, reads it, and removes everything again")
