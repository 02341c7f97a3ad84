"""The charts that a plan installs on Talos, each with the name, namespace, version and values that it has on K3s."""

import posixpath
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import reduce
from typing import Any

from portkey_migrate.apps.platform.carried import stored_release
from portkey_migrate.core.cluster.workloads import OWNERS
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.known_products import Product
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.products import ROOK_CLUSTER, component_of
from portkey_migrate.planning.platform.running_versions import chart_for, running_version
from portkey_migrate.systems.helm import RELEASE, merged
from portkey_migrate.systems.kube.helm_values import ChartValues, chart_source

#: What helm-secrets has before the path of an encrypted file: `secrets://`, or a scheme with the place of the key.
_OF_HELM_SECRETS = re.compile(r"^secrets(\+[\w-]+://[^?]*\?|://)")
_PUBLIC_ADDRESS = re.compile(r"(https?|oci)://[^@?]+")


@dataclass(frozen=True)
class Release:
    """One installation of a component."""

    component: Product
    name: str
    namespace: str
    chart: str
    repository: str
    version: str  # Flux can add a digest after `+`
    workloads: Sequence[ObjectKey] = ()  # on K3s
    deployer: ObjectKey | None = None  # the Helm release or the Application that has its objects on K3s
    origin: ObjectKey | None = None  # where K3s has its values
    folder: str = ""  # of the Git checkout, with a chart that depends on this one
    files: Sequence[str] = ()  # of the Git checkout, with values
    values: Mapping[str, Any] = field(default_factory=dict, repr=False)  # they can be secret
    running: str = ""  # the version of its program on K3s; "": unknown
    program: str = ""  # the version of its program on Talos; "": Talos gets the chart that K3s has

    @property
    def published_version(self) -> str:
        return self.version.partition("+")[0]

    @property
    def has_values_of_k3s(self) -> bool:
        return self.origin is not None or bool(self.folder or self.files)

    @property
    def has_usual_chart(self) -> bool:
        return self.chart == (self.component.chart or self.component.name)


def releases_of(component: Product, home: Home) -> list[Release]:
    """The releases of a component on K3s. If none of them can be installed again, its usual chart with its defaults."""
    running = (key for key in home.assignment.platform if key.kind in OWNERS and component_of(home.assignment.objects[key]) == component.name)
    groups = grouped((deployer_of(key, home), key) for key in running)
    found = [release for deployer, workloads in groups.items() if deployer for release in as_on_k3s(component, deployer, workloads, home)]
    found = [release for release in found if not _changes_ceph(release.deployer, home)]
    rest = [key for workloads in groups.values() for key in workloads if not any(key in release.workloads for release in found)]
    if (rest or not found) and not any(release.has_usual_chart for release in found):
        found.append(_with_values_of_kustomize(_usual(component, rest, home), home))
    return sorted(found, key=lambda release: not release.has_usual_chart)


def deployer_of(key: ObjectKey, home: Home) -> ObjectKey | None:
    """The Helm release or the Application that has an object. A release that Argo CD has taken over no longer tells what runs."""
    release, source = home.assignment.deployers.release_of(key), home.assignment.deployers.source_of(key)
    if source is None or source.kind != "Application":
        return release
    is_taken_over = release is not None and release.kind == RELEASE and _has_readable_chart(chart_source(home.assignment.objects[source]), home)
    return source if release is None or is_taken_over else release


def _has_readable_chart(source: Object, home: Home) -> bool:
    """Whether the source of an Application has a public chart or one of the checkout, and the checkout has its files of values."""
    has_chart = _PUBLIC_ADDRESS.fullmatch(_address_of(source)) if source.get("chart") else home.values_in_git(f"{_folder_of(source)}/Chart.yaml")
    return bool(has_chart) and all(home.values_in_git(path) is not None for path in _files_of(source))


def _address_of(source: Object) -> str:
    address = str(source.get("repoURL", ""))
    return address if "://" in address else f"oci://{address}"


def _folder_of(source: Object) -> str:
    return posixpath.normpath(source.get("path") or ".")


def _files_of(source: Object) -> list[str]:
    """The paths in the checkout of its files of values."""
    named = [_OF_HELM_SECRETS.sub("", name) for name in value_at(source, "helm.valueFiles") or ()]
    return [posixpath.normpath(name.partition("/")[2] if name.startswith(("$", "/")) else f"{_folder_of(source)}/{name}") for name in named]


def _changes_ceph(deployer: ObjectKey | None, home: Home) -> bool:
    return any(deployer_of(key, home) == deployer for key in home.assignment.objects if key.kind.endswith(".ceph.rook.io"))


def charts_of(release: Release, home: Home) -> dict[str, str]:
    """The published charts in a release, each by the prefix of its values."""
    if not release.folder:
        return {"": release.chart}
    dependencies = value_at(home.values_in_git(f"{release.folder}/Chart.yaml"), "dependencies") or ()
    return {f"{chart.get('alias') or chart.get('name')}.": str(chart.get("name")) for chart in dependencies}


def _usual(component: Product, workloads: Sequence[ObjectKey], home: Home) -> Release:
    """The release of a component that K3s has from manifests, or not at all. What K3s has in kube-system gets a namespace of its own."""
    chart = component.chart or component.name
    namespace = next((key.namespace for key in workloads if key.namespace != "kube-system"), component.name)
    labelled, folder = _version_in_labels(chart, workloads, home), home.charts.get(chart, "")
    if folder == home.charts.get(ROOK_CLUSTER.chart) and component.name != ROOK_CLUSTER.name:  # only `rook.py` may install that folder
        folder = ""
    running = running_version(component, (home.assignment.objects[key] for key in workloads))
    version, program = (labelled, "") if labelled else chart_for(component, running)
    values = home.values_in_git(f"{folder}/values.yaml") if folder else None
    release = Release(component, component.name, namespace, chart, component.repository, version, workloads, folder=folder, values=values or {})
    return replace(release, running=running, program="" if folder else program)


def _with_values_of_kustomize(release: Release, home: Home) -> Release:
    """A release gets the files of values with which Argo CD renders its chart through `helmCharts` of a kustomization."""
    deployer = next(filter(None, map(home.assignment.deployers.source_of, release.workloads)), None)  # an operator adds workloads without one
    if deployer is None or deployer.kind != "Application" or release.folder:
        return release
    folder = _folder_of(chart_source(home.assignment.objects[deployer]))
    kustomization = home.values_in_git(f"{folder}/kustomization.yaml") or home.values_in_git(f"{folder}/kustomization.yml")
    chart = next((chart for chart in value_at(kustomization, "helmCharts") or () if chart.get("name") == release.chart), None)
    if chart is None or chart.get("valuesInline"):  # these can be secret, so the plan must not have them
        return release
    names = filter(None, (chart.get("valuesFile"), *(chart.get("additionalValuesFiles") or ())))
    files = [posixpath.normpath(f"{folder}/{name}") for name in names]
    layers = [home.values_in_git(file) for file in files]
    if None in layers:
        return release
    values = reduce(merged, filter(None, layers), dict[str, Any]())
    return replace(release, name=chart.get("releaseName") or release.name, files=files, values=values)


def as_on_k3s(component: Product, deployer: ObjectKey, workloads: Sequence[ObjectKey], home: Home) -> Iterator[Release]:
    """The release of these workloads, if its chart and its values can be found."""
    usual, installer = _usual(component, workloads, home), home.assignment.objects.get(deployer, {})
    origin = deployer if deployer.kind in (RELEASE, "Application") else stored_release(installer)
    read = home.values_on_k3s(origin)
    if read is None and deployer.kind == "HelmRelease":  # Flux may still be installing it
        chart = value_at(installer, "spec.chart.spec") or {}
        read = ChartValues(value_at(installer, "spec.values") or {}, chart.get("chart", usual.chart), chart.get("version", usual.version))
    if read is None:
        return
    release = replace(usual, name=origin.name, namespace=workloads[0].namespace, deployer=deployer, origin=origin, values=read.values, program="")
    repository = _repository(deployer, installer, home)
    if deployer.kind == "Application":
        yield from _of_application(release, chart_source(installer), home)
    elif usual.folder and deployer.kind == RELEASE and read.chart == value_at(home.values_in_git(f"{usual.folder}/Chart.yaml"), "name"):
        yield replace(release, values=merged(usual.values, read.values))
    elif repository or (usual.repository and read.chart == usual.chart):
        yield replace(release, chart=read.chart, repository=repository or usual.repository, version=read.version, folder="")


def _of_application(release: Release, source: Object, home: Home) -> Iterator[Release]:
    if not _has_readable_chart(source, home):
        is_of_its_maker = posixpath.basename(_folder_of(source)) == release.chart and release.values and not _files_of(source)
        if is_of_its_maker and release.repository:  # the same chart is published, and the Application has all values
            proposed, _, program = release.component.versions
            if program:  # the published chart has numbers of its own, which are not the tags of Git
                release = replace(release, version=proposed, program=program)
            yield replace(release, name=value_at(source, "helm.releaseName") or release.name, folder="")
        return
    chart = source.get("chart", "")
    folder = _folder_of(source)
    files = _files_of(source)
    layers = [home.values_in_git(path) for path in files]
    layers.insert(0, {} if chart else home.values_in_git(f"{folder}/values.yaml"))
    values = reduce(merged, (*filter(None, layers), release.values), dict[str, Any]())
    release = replace(release, name=value_at(source, "helm.releaseName") or release.name, files=files, values=values, folder=folder)
    if chart:
        version = _version_in_labels(chart, release.workloads, home) or source.get("targetRevision", "")
        release = replace(release, chart=chart, repository=_address_of(source), version=version, folder="")
    yield release


def _repository(key: ObjectKey, installer: Object, home: Home) -> str:
    """The repository that a HelmRelease or a HelmChart names. "": there is none, or it needs a login."""
    reference = value_at(installer, "spec.chart.spec.sourceRef") or value_at(installer, "spec.chartRef") or {}
    source = home.assignment.index.find(reference.get("kind", ""), reference.get("namespace") or key.namespace, reference.get("name", ""))
    spec = (home.assignment.objects[source] if source is not None and source.kind != "GitRepository" else installer).get("spec") or {}
    address = spec.get("url") or spec.get("repo") or ""
    if reference.get("kind") == "OCIRepository" or str(spec.get("chart")).startswith("oci://"):
        address = (address or str(spec.get("chart"))).rpartition("/")[0]
    return address if _PUBLIC_ADDRESS.fullmatch(address) and not spec.get("secretRef") else ""


def _version_in_labels(chart: str, workloads: Sequence[ObjectKey], home: Home) -> str:
    """The version of a chart in the labels of its workloads, which have `_` in place of `+`."""
    labels = (ObjectMeta(home.assignment.objects[key]).labels.get("helm.sh/chart", "") for key in workloads)
    return next((found[1].replace("_", "+") for label in labels if (found := re.fullmatch(rf"{re.escape(chart)}-(v?\d.*)", label))), "")
