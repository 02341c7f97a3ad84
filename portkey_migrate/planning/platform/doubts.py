"""What Talos does not get of the platform of K3s, with the consequence. The plan has these sentences in `doubts`."""

from collections.abc import Iterator

from portkey_migrate.apps.platform.custom_dns import COREFILE, edits_of
from portkey_migrate.core.cluster.workloads import BUILT_IN
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.deployers import RELEASE
from portkey_migrate.inspection.assignment.objects import CLAIM, ObjectMeta, short_kind
from portkey_migrate.inspection.platform.components import Way
from portkey_migrate.inspection.platform.fates import CUSTOM_DNS
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.platform import charts, cilium, copied, platform_services
from portkey_migrate.planning.platform.running_versions import downgrades
from portkey_migrate.systems.helm import release_in

_WITH_SCRIPT = "with the script that `migrate git` writes"
_BY_HAND = "Before you deploy it to Talos, delete that request from its manifest"


def of_platform(home: Home) -> Iterator[str]:
    yield from downgrades(home)
    yield from charts.doubts(home)
    if copied.has_product(home, "ingress-nginx"):  # facts/platform-components#the-end-of-ingress-nginx
        yield "ingress-nginx has had no security fixes since March 2026. Talos gets it so that your Ingresses work. Replace it after the migration."
    if kept := _with_own_values(home):
        yield f"Talos has these components already, so it does not get the Helm values that they have on K3s: {', '.join(kept)}."
    yield from _dns(home)
    yield from _empty_claims(home)
    yield from _addresses_in_workloads(home)
    yield from _address_requests(home)
    yield from _applications_in_values(home)
    yield from _object_stores(home)
    yield from home.longhorn_disks.doubts()
    yield from platform_services.doubts(home, charts.releases(home), copied.fates(home).to_copy)
    yield from cilium.doubts(home)


def _with_own_values(home: Home) -> list[str]:
    installed = set[ObjectKey]().union(*(release.workloads for release in charts.releases(home)))
    replaced = (one for one in copied.fates(home).components if one.way is Way.OWN and installed.isdisjoint(one.workloads))
    return [component.name for component in replaced if _values_of(component.workloads[0], home)]


def _values_of(key: ObjectKey, home: Home) -> dict[str, object]:
    release = release_in(ObjectMeta(home.assignment.objects[key]).annotations)
    read = home.values_on_k3s(release) if release is not None else None
    return dict(read.values) if read is not None else {}


def _dns(home: Home) -> Iterator[str]:
    edits = edits_of(home.assignment.objects.get(COREFILE))
    added = ["coredns-custom"] if CUSTOM_DNS in copied.missing(home) else []
    added += [text.split()[0] for text in (*edits.servers, *edits.rules)]
    if added:
        yield f"Talos gets your additions to CoreDNS ({listed(list(dict.fromkeys(added)))}) in its Corefile, which `talosctl upgrade-k8s` can reset."
    if edits.others:
        yield f"The Corefile on Talos lacks your changes to {listed(edits.others)}. Add them to ConfigMap kube-system/coredns there."


def _empty_claims(home: Home) -> Iterator[str]:
    """A PVC that the owner has to account for is named by another doubt."""
    keys = copied.missing(home).difference(home.assignment.unaccounted())
    if claims := sorted(f"{key.namespace}/{key.name}" for key in keys if key.kind == CLAIM):
        yield f"These platform PVCs are empty on Talos: {', '.join(claims)}."


def _addresses_in_workloads(home: Home) -> Iterator[str]:
    for key in sorted(key for key in copied.missing(home) if key.kind in BUILT_IN):
        if traces := [trace for trace in copied.traces_in(key, home) if trace[0].isdigit()]:
            yield f"{key.kind} {key.namespace}/{key.name} refers to {listed(traces)} of K3s, and so does its copy. On K3s, add the value for Talos."


def _address_requests(home: Home) -> Iterator[str]:
    """Talos' directory in Git keeps such a request away from what Argo CD or Flux deploys. For Helm, a script does that."""
    deployers = home.assignment.deployers
    for key in sorted(filter(copied.fates(home).address_requests, copied.missing(home))):
        if deployers.source_of(key):
            continue
        release = deployers.release_of(key)
        action = f"On Talos, upgrade {release.name} {_WITH_SCRIPT}" if release else _BY_HAND
        name = f"{short_kind(key)} {key.namespace}/{key.name}"
        yield f"{name} requests an IP address that K3s uses, but its copy does not. {action}."


def _applications_in_values(home: Home) -> Iterator[str]:
    applications = home.assignment.index.of_kind("Application", "ApplicationSet")
    releases = set(filter(None, map(home.assignment.deployers.release_of, applications)))
    if names := sorted(release.name for release in releases if _is_copied(release, home)):
        yield f"The values of {listed(names)} have Applications that deploy all of K3s. On Talos, upgrade only {_WITH_SCRIPT}."


def _is_copied(release: ObjectKey, home: Home) -> bool:
    return release.kind == RELEASE and not copied.missing(home).isdisjoint(copied.fates(home).deployed_by(release))


def _object_stores(home: Home) -> Iterator[str]:
    if stores := [key.name for key in home.assignment.index.of_kind("CephObjectStore.ceph.rook.io")]:
        yield f"The S3 gateway of CephObjectStore {listed(stores)} and its routes are lost with K3s. Create it on Talos after K3s is decommissioned."
