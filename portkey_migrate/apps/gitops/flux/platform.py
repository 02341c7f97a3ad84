"""The platform in Talos' folder for Flux: a HelmRelease for each chart that only the plan had, and what Flux needs before it can read Git."""

from collections.abc import Collection, Iterator

from portkey_migrate.apps.gitops.flux.objects import KUSTOMIZATION, RELEASE, named_by, source_of
from portkey_migrate.apps.gitops.folder import ROOT, FolderRequest
from portkey_migrate.apps.platform.carried import stored_release
from portkey_migrate.apps.platform.installed import InstalledRelease
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.plan.secrets import looks_secret
from portkey_migrate.inspection.assignment.deployers import deployer_of
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object

#: Flux has both since 2.3. With an earlier one, the releases stay with Helm.
_RELEASE_API, _SOURCE_API = "helm.toolkit.fluxcd.io/v2", "source.toolkit.fluxcd.io/v1"


def new_releases(request: FolderRequest, from_git: Collection[ObjectKey]) -> Iterator[Object]:
    """Flux continues a release of the same name and namespace. `from_git`: what the owner's files will deploy on Talos."""
    taken = {*from_git, *releases_of_the_owner(request.on_talos)}
    for key, release in request.releases.items() if _RELEASE_API in request.apis else ():
        repository, manifest = _described(key, release)
        applied = request.on_talos.get(ObjectKey.of(manifest))
        if applied is None:
            yield from (repository, manifest) if release.can_follow_git and taken.isdisjoint((key, ObjectKey.of(manifest))) else ()
        elif release.installation.is_plain and _is_in_the_folder(applied) and not looks_secret(applied["spec"]):
            edited = {field: value for field, value in applied["spec"].items() if field != "suspend"}  # as the owner has it in Git by now
            yield from (repository, {**manifest, "spec": edited})


def _described(key: ObjectKey, release: InstalledRelease) -> tuple[Object, Object]:
    """A HelmRepository and a HelmRelease. The second states Flux' default strategy, so that it is the same once Talos has it."""
    url, name = release.installation.repository_and_chart
    source, place = {"kind": "HelmRepository", "name": f"{key.name}-for-talos"}, {"namespace": key.namespace}
    repository = {"interval": "1h", "url": url, **({"type": "oci"} if url.startswith("oci://") else {})}
    chart = {"chart": name, "version": release.version, "reconcileStrategy": "ChartVersion", "sourceRef": source}
    spec = {"interval": "1h", "chart": {"spec": chart}, "values": release.values}
    return (
        {"apiVersion": _SOURCE_API, "kind": source["kind"], "metadata": {"name": source["name"], **place}, "spec": repository},
        {"apiVersion": _RELEASE_API, "kind": RELEASE, "metadata": {"name": key.name, **place}, "spec": spec},
    )


def releases_of_the_owner(on_talos: ClusterObjects) -> Iterator[ObjectKey]:
    """The Helm releases that Flux installs on Talos, without those of `new_releases`."""
    return (stored_release(manifest) for manifest in on_talos.list(RELEASE) if not _is_in_the_folder(manifest))


def needed_to_read_git(on_talos: ClusterObjects) -> Iterator[ObjectKey]:
    """Git can have these objects too, but Flux could not apply them without having them already."""
    for manifest in on_talos.list(KUSTOMIZATION):
        key, source = ObjectKey.of(manifest), source_of(manifest)
        needs = (need for need in named_by(manifest) if need in on_talos and need != source)
        yield from (need for need in needs if deployer_of(on_talos[need]) == key or need.name == value_at(manifest, "spec.decryption.secretRef.name"))
        if key.name == ROOT and source is not None and source in on_talos:
            yield from named_by(on_talos[source])
            yield from () if _is_in_the_folder(on_talos[source]) else (source,)


def _is_in_the_folder(manifest: Object) -> bool:
    deployer = deployer_of(manifest)
    return deployer is not None and deployer.name == ROOT
