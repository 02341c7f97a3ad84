"""The Helm command that does what a HelmChart of K3s did. A move records it, because the HelmChart ends with K3s, and its file is on a server."""

import re
from collections.abc import Iterable, Iterator, Mapping

from portkey_migrate.apps.platform.carried import stored_release
from portkey_migrate.core.cluster.context import Context, begun_apps
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import Words
from portkey_migrate.inspection.assignment.deployers import K3S_CHART
from portkey_migrate.inspection.assignment.objects import Object, read_cluster
from portkey_migrate.systems import helm
from portkey_migrate.systems.kube.helm_values import ChartValues

#: Without a login, a token, or a variable of K3s for its own file server.
_PUBLIC_ADDRESS = re.compile(r"(https?|oci)://[^@?%{}\s]+")
_TRAEFIK = ("traefik", "--repo", "https://traefik.github.io/charts")


def helm_commands(deployers: Iterable[ObjectKey], objects: Mapping[ObjectKey, Object]) -> Iterator[Words]:
    """They have no values, which can be secret. There is none for a chart that only K3s has."""
    for key in deployers:
        spec = (objects[key].get("spec") or {}) if key.kind == K3S_CHART else {}
        chart, repository = str(spec.get("chart") or ""), str(spec.get("repo") or "")
        if spec.get("chartContent") or not chart or not _PUBLIC_ADDRESS.fullmatch(repository or chart):
            continue
        origin = ("--repo", repository) if repository else ()
        version = ("--version", str(spec["version"])) if spec.get("version") else ()
        place = ("--namespace", spec.get("targetNamespace") or key.namespace, "--create-namespace")
        yield ("helm", "upgrade", "--install", key.name, chart, *origin, *version, *place, "--kube-context", "{target}")


def charts_of_k3s(context: Context) -> tuple[dict[ObjectKey, Words], bool]:
    """The command of each release that a HelmChart has installed, or no words. Without K3s, only those of apps are known, and the flag is False."""
    recorded = helm.installations(words for inventory in begun_apps(context, "committed") for words in inventory.helm_charts)
    commands = {installation.key: installation.words for installation in recorded}
    try:
        k3s = read_cluster(context, "source") if context.has_objects_of_k3s else None
    except Unreachable:
        k3s = None
    if k3s is None:
        return commands, False
    for chart in k3s.list(K3S_CHART):
        commands[stored_release(chart)] = next(helm_commands([ObjectKey.of(chart)], k3s), ())
    return commands, K3S_CHART not in k3s.unread


def chart_words(command: Words | None, running: ChartValues) -> Words | None:
    """The words with which Helm finds the chart that runs; there are none if only K3s had it. None: no HelmChart has installed the release.

    K3s brings its own build of Traefik's chart, whose version ends with that of the published one (facts/k3s#what-k3s-brings-along).
    """
    _, is_rebuilt, published = running.version.partition("+up")
    if running.chart == "traefik" and is_rebuilt and not command:
        return (*_TRAEFIK, "--version", published)
    installation = helm.installation(command or ())
    if installation is None:
        return command
    repository = [word for url in installation.values_of("--repo") for word in ("--repo", url)]
    return (installation.chart, *repository, "--version", running.version)
