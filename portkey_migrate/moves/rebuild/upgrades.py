"""The directories below talos/helm, with which the owner upgrades the Helm releases that were copied from K3s.

A copied revision lists all that its chart has rendered on K3s. What Talos lacks of that has stayed behind, and the patches keep it out.
"""

from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from portkey_migrate.apps.gitops.patches import DELETION, name_pattern, removals
from portkey_migrate.apps.platform.k3s_charts import chart_words, charts_of_k3s
from portkey_migrate.core.cluster.context import Context, begun_apps
from portkey_migrate.core.cluster.names import MADE_BY
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind
from portkey_migrate.core.model.tasks import Words
from portkey_migrate.core.templates import render
from portkey_migrate.core.yaml_writer import document
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object, ObjectMeta, read_cluster
from portkey_migrate.inspection.objects.address_requests import requests_of
from portkey_migrate.systems import helm
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.helm_values import UNREADABLE, ChartValues, read_values, rendered_objects
from portkey_migrate.systems.kube.listings import LEFT_OUT

FOLDER = "talos/helm"
SCRIPT = "upgrade.sh"
VALUES = "values.yaml"
PATCHES = "patches"
_TEMPLATE = Path(__file__).with_name("upgrade.sh.jinja")
#: As a chart has them, they would deploy all of K3s. Talos' directory in Git has those that Talos gets.
_DEPLOYERS = ("Application", "ApplicationSet", "Kustomization")
_TRAFFIC_POLICY = "spec.externalTrafficPolicy"
_IGNORED = f"# Values can be secret. If these are not, delete the next line.\n/{VALUES}*\n/.unfinished\n"
_RENDER = """\
set -eu
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cp "$(dirname "$0")/kustomization.yaml" "$directory"
cat > "$directory/chart.yaml"
kubectl kustomize "$directory"
"""
#: Helm 4 runs a post-renderer only as a plugin (facts/platform-components#post-renderers).
_PLUGIN = {
    "apiVersion": "v1",
    "type": "postrenderer/v1",
    "name": "patches-for-talos",
    "version": "1.0.0",
    "runtime": "subprocess",
    "runtimeConfig": {"platformCommand": [{"command": "sh", "args": ["${HELM_PLUGIN_DIR}/render.sh"]}]},
}


class Upgrade(NamedTuple):
    """The directory of one release."""

    release: ObjectKey
    files: Mapping[str, str]  # none: a plain `helm upgrade` is right. `VALUES` can be secret, and `.gitignore` comes before it
    may_lack_values: bool = False  # K3s no longer tells whether a HelmChart has installed the release

    @property
    def path(self) -> str:
        return f"{FOLDER}/{self.release.namespace}.{self.release.name}"


def read_upgrades(context: Context, of_git: Collection[ObjectKey]) -> list[Upgrade]:
    """Those of the releases that still have their revision from K3s. A later revision no longer lists what has stayed behind.

    `of_git`: the releases that Flux upgrades, which need no files.
    """
    cluster = read_cluster(context, "target")
    releases = sorted(_copied_releases(cluster, context))
    if not releases:
        return []
    charts, is_complete = charts_of_k3s(context)
    upgrades = []
    for key in releases:
        if key in of_git:
            upgrades.append(Upgrade(key, {}))
            continue
        with suppress(Blocked, *UNREADABLE):  # Helm cannot read such a revision either
            running = read_values(kube_of(context, "target"), key)
            chart = chart_words(charts.get(key), running)
            upgrades.append(Upgrade(key, files_of(key, running, chart, cluster), may_lack_values=chart is None and not is_complete))
    return upgrades


def _copied_releases(cluster: ClusterObjects, context: Context) -> Iterator[ObjectKey]:
    """Without those of an app that is still moving, of which Talos does not have all objects yet."""
    committed = begun_apps(context, "committed")
    moving = {name for inventory in begun_apps(context, "prepared") if inventory not in committed for name in inventory.objects}
    for secret in cluster.list("Secret"):
        revision = ObjectMeta(secret)
        is_deployed = revision.labels.get("owner") == "helm" and revision.labels.get("status") == "deployed"
        if is_deployed and MADE_BY in revision.annotations and str(ObjectKey.of(secret)) not in moving:
            yield ObjectKey(helm.RELEASE, revision.namespace, revision.labels.get("name", ""))


def files_of(release: ObjectKey, running: ChartValues, chart: Words | None, cluster: ClusterObjects) -> dict[str, str]:
    """The files for a release of Talos. `chart`: the words with which Helm finds it, if they are known. None: no HelmChart has installed it."""
    rendered = {_key_of(manifest, release.namespace, cluster): manifest for manifest in rendered_objects(running)}
    patches = [patch for key, manifest in rendered.items() for patch in _patches(key, manifest, cluster)]
    has_unknown_kinds = any(key.kind not in cluster.kinds and _is_lacking(key, cluster) for key in rendered)
    # K3s gives `global` to the charts that it brings along, also to those with only CRDs.
    has_values = bool(has_unknown_kinds or chart or (chart is not None and running.values.keys() - {"global"}))
    files = {".gitignore": _IGNORED, VALUES: document(running.values)} if has_values else {}
    if patches:
        kustomization = {"resources": ["chart.yaml"], "sortOptions": {"order": "fifo"}, "patches": patches}
        files[f"{PATCHES}/kustomization.yaml"] = document(kustomization)
        files[f"{PATCHES}/plugin.yaml"] = document(_PLUGIN)
        files[f"{PATCHES}/render.sh"] = _RENDER
    if files:
        files[SCRIPT] = render(
            _TEMPLATE,
            {"group": lambda kind: group_and_kind(kind)[0]},
            release=release,
            running=running,
            chart=chart or (),
            has_values=has_values,
            has_unknown_kinds=has_unknown_kinds,
            kept=[key for key in rendered if key.kind in _DEPLOYERS and key.kind in cluster.kinds],
        )
    return files


def _key_of(manifest: Object, namespace: str, cluster: ClusterObjects) -> ObjectKey:
    """A chart can give a namespace to an object that has none, and none to one that has."""
    key = ObjectKey.of(manifest)
    return key._replace(namespace=(key.namespace or namespace) if cluster.kinds.get(key.kind, True) else "")


def _is_lacking(key: ObjectKey, cluster: ClusterObjects) -> bool:
    is_listed = {key.kind, f"*.{group_and_kind(key.kind)[0]}"}.isdisjoint((*cluster.unread, *LEFT_OUT))
    return is_listed and key not in cluster


def _patches(key: ObjectKey, rendered: Object, cluster: ClusterObjects) -> Iterator[Object]:
    group, kind = group_and_kind(key.kind)
    place = {"group": group, "kind": kind, "namespace": ObjectKey.of(rendered).namespace if key.namespace else "", "name": name_pattern(key.name)}
    target = {field: value for field, value in place.items() if value}
    if key.kind in _DEPLOYERS or _is_lacking(key, cluster):
        yield {"target": target, "patch": DELETION}
        return
    requests = requests_of(rendered, moves_at_once=False)
    if "spec.externalIPs" in requests:  # the API server refuses the policy of a Service that has no address outside the cluster
        requests.append(_TRAFFIC_POLICY)
    yield from removals(target, [path for path in requests if value_at(rendered, path) not in (None, value_at(cluster.get(key), path))])
