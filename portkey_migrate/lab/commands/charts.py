"""What `helm` and `kubectl` can install: charts and published manifests.

Reproduces facts/platform-components#charts-with-dependencies and facts/platform-components#custom-resource-definitions.
"""

import json
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from portkey_migrate.lab.commands import command_line as options
from portkey_migrate.lab.commands.command_line import Arguments
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import Object, merge_patch
from portkey_migrate.lab.platform.components import COMPONENTS, Component, Release, definition_of, definitions, manifests
from portkey_migrate.lab.world import Simulation

# ---- charts ----
# Charts: from a repository, or from a folder of the operator whose dependencies they are.
# Of a folder's own templates, those are rendered that contain nothing but the release's name and namespace.


class HelmError(Exception):
    """The text after `Error: `."""


@dataclass(frozen=True)
class Chart:
    """A chart with its values, as a release installs it."""

    name: str
    version: str
    parts: tuple[Release, ...]  # its dependencies, or the chart itself
    own: tuple[Object, ...] = ()  # the objects of its own templates

    @classmethod
    def stored(cls, content: Object) -> Chart:
        return cls(content["name"], content["version"], tuple(Release(**one) for one in content["parts"]), tuple(content["own"]))

    def definitions(self, *, from_folder: bool) -> list[Object]:
        """The custom resource definitions that Helm installs before anything else, or those in templates."""
        components = ((COMPONENTS[one.chart], one) for one in self.parts)
        return [obj for component, part in components if (component.defined_in == "folder") is from_folder for obj in definitions(component, part)]

    def objects(self, world: Simulation) -> list[Object]:
        return [*self.own, *(obj for part in self.parts for obj in manifests(world, COMPONENTS[part.chart], part))]

    def uses(self) -> Iterator[str]:
        """The kinds of its custom resources."""
        for part in self.parts:
            yield from COMPONENTS[part.chart].uses
        yield from (one["kind"] for one in self.own if KINDS[one["kind"]].crd)


def load(arguments: Arguments, stdin: str, release: str, reference: str) -> Chart:
    """The chart that a command line names. Raises `HelmError`."""
    namespace, given = arguments.get("namespace", "default"), _given_values(arguments, stdin)
    if reference.endswith(".tgz") and Path(reference).is_file():
        name, version = json.loads(Path(reference).read_text(encoding="utf-8"))
        return Chart(name, version, (Release(release, namespace, name, version, given),))
    if reference.startswith(("/", "./", "../", "~")):
        return _from_folder(Path(reference).expanduser(), release, namespace, given, updates=arguments.on("dependency-update"))
    component = _from_repository(arguments.get("repo"), reference)
    version = arguments.get("version") or "1.0.0"
    return Chart(component.chart, version, (Release(release, namespace, component.chart, version, given),))


def pull(arguments: Arguments, reference: str) -> None:
    """Writes a file in place of the archive. It has only the name and the version of the chart."""
    name, version = _from_repository(arguments.get("repo"), reference).chart, arguments.get("version") or "1.0.0"
    Path(arguments.get("destination"), f"{name}-{version}.tgz").write_text(json.dumps([name, version]), encoding="utf-8")


def _from_repository(repository: str, chart: str) -> Component:
    if chart.startswith("oci://"):
        repository, _, chart = chart.rpartition("/")
    if not repository:
        if "/" in chart:
            raise HelmError(f"repo {chart.partition('/')[0]} not found")
        raise HelmError(f"non-absolute URLs should be in form of repo_name/path_to_chart, got: {chart}")
    known = [one for one in COMPONENTS.values() if one.repository.rstrip("/") == repository.rstrip("/")]
    if not known:
        why = f"failed to fetch {repository.rstrip('/')}/index.yaml : 404 Not Found"
        raise HelmError(f'looks like "{repository}" is not a valid chart repository or cannot be reached: {why}')
    found = next((one for one in known if one.chart == chart), None)
    if found is None:
        raise HelmError(f'chart "{chart}" not found in {repository} repository')
    return found


def _from_folder(folder: Path, release: str, namespace: str, given: Object, *, updates: bool) -> Chart:
    try:
        definition = yaml.safe_load((folder / "Chart.yaml").read_text(encoding="utf-8"))
    except OSError:
        raise HelmError(f'path "{folder}" not found' if not folder.exists() else "Chart.yaml file is missing") from None
    defaults = folder / "values.yaml"
    values = dict(merge_patch((yaml.safe_load(defaults.read_text(encoding="utf-8")) or {}) if defaults.is_file() else {}, given))
    dependencies: Sequence[Object] = definition.get("dependencies") or ()
    missing = [one["name"] for one in dependencies if not list((folder / "charts").glob(f"{one['name']}-*"))]
    if missing and not updates:
        hint = "You may need to run `helm dependency build` to fetch missing dependencies"
        where = f"found in Chart.yaml, but missing in charts/ directory: {', '.join(missing)}"
        raise HelmError(f"An error occurred while checking for chart dependencies. {hint}: {where}")
    parts = []
    for one in dependencies:
        component = _from_repository(one["repository"], one["name"])
        parts.append(Release(release, namespace, component.chart, str(one["version"]), values.get(one["name"]) or {}))
    return Chart(definition["name"], str(definition["version"]), tuple(parts), tuple(_own_objects(folder, release, namespace)))


def _own_objects(folder: Path, release: str, namespace: str) -> Iterator[Object]:
    for template in sorted((folder / "templates").glob("*.yaml")):
        text = template.read_text(encoding="utf-8")
        text = re.sub(r"\{\{-? *\.Release\.(Name|Namespace) *-?\}\}", lambda found: {"Name": release, "Namespace": namespace}[found[1]], text)
        if "{{" in text:
            continue
        for obj in yaml.safe_load_all(text):
            if obj and obj["kind"] in KINDS:
                yield {key: value for key, value in obj.items() if key != "apiVersion"}


def _given_values(arguments: Arguments, stdin: str) -> Object:
    """The values of all files, then those of `--set-json`, `--set` and `--set-string`."""
    values: Object = {}
    for file in arguments.all("values"):
        try:
            values = dict(merge_patch(values, yaml.safe_load(options.read(file, stdin)) or {}))
        except OSError as error:
            raise HelmError(f"open {file}: {(error.strerror or '').lower()}") from None
        except yaml.YAMLError as error:
            raise HelmError(f"failed to parse {file}: error converting YAML to JSON: {str(error).splitlines()[0]}") from None
    for given in arguments.all("set-json"):
        path, _, text = given.partition("=")
        try:
            values = _with_value(values, path, json.loads(text))
        except ValueError as error:
            raise HelmError(f"failed parsing --set-json data {given}: {error}") from None
    for option in ("set", "set-string"):
        for pair in ",".join(arguments.all(option)).split(",") if arguments.all(option) else ():
            path, equals, text = pair.partition("=")
            if not equals:
                raise HelmError(f'failed parsing --set data: key "{path}" has no value')
            values = _with_value(values, path, text if option == "set-string" else yaml.safe_load(text))
    return values


def _with_value(values: Object, path: str, value: Any) -> Object:
    for key in reversed(path.split(".")):
        value = {key: value}
    return dict(merge_patch(values, value))


# ---- published manifests ----
# Manifests that projects publish at public addresses, for `kubectl apply -f URL`.

#: Addresses of definitions, with the kinds that they define.
_DEFINITIONS: tuple[tuple[str, tuple[str, ...]], ...] = (
    (r"/cert-manager/cert-manager/releases/download/[^/]+/cert-manager\.crds\.yaml$", ("Certificate", "ClusterIssuer")),
    (r"/external-secrets/external-secrets/[^/]+/deploy/crds/bundle\.yaml$", ("ExternalSecret", "ClusterSecretStore")),
    (r"/node-feature-discovery/crds/nfd-api-crds\.yaml$", ("NodeFeatureRule",)),
    (r"/rook/rook/[^/]+/deploy/examples/crds\.yaml$", ("CephCluster",)),
    (r"/external-snapshotter/client/config/crd\?ref=", ("VolumeSnapshot", "VolumeSnapshotContent", "VolumeSnapshotClass")),
    (r"/prometheus-operator/prometheus-operator/releases/download/[^/]+/stripped-down-crds\.yaml$", ("ServiceMonitor",)),
)
#: Addresses of whole components, with their charts.
_COMPONENTS = (
    (r"/argoproj/argo-cd/([^/]+)/manifests/install\.yaml$", "argo-cd"),
    (r"/external-snapshotter/deploy/kubernetes/snapshot-controller\?ref=(.+)$", "snapshot-controller"),
    (r"/metrics-server/releases/download/([^/]+)/components\.yaml$", "metrics-server"),
)
#: Components whose manifests name a namespace.
_NAMESPACES = {"snapshot-controller": "kube-system", "metrics-server": "kube-system"}


def published_manifests(world: Simulation, url: str, namespace: str) -> list[dict[str, Any]] | None:
    """The objects at an address; None if there is nothing."""
    single = re.search(r"/([a-z0-9.-]+)_([a-z0-9]+)\.yaml$", url)  # controller-gen names its files GROUP_RESOURCE.yaml
    if single:
        kinds = [one.kind for one in KINDS.values() if one.crd and (one.group, one.resource) == single.groups()]
        return [definition_of(kind) for kind in kinds] or None
    for pattern, defined in _DEFINITIONS:
        if re.search(pattern, url):
            return [definition_of(kind) for kind in defined]
    for pattern, chart in _COMPONENTS:
        if found := re.search(pattern, url):
            release = Release(chart, _NAMESPACES.get(chart, namespace), chart, found[1], {})
            return [*definitions(COMPONENTS[chart], release), *manifests(world, COMPONENTS[chart], release)]
    return None
