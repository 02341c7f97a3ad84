"""kube-prometheus-stack on Talos. Each cluster runs its own, but the workloads that move as an app wait there with 0 replicas."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from portkey_migrate.inspection.assignment.objects import short_kind
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.apps import FoundApp
from portkey_migrate.planning.k3s.products import MONITORING
from portkey_migrate.planning.platform.releases import Release, charts_of, whole_release

#: The workloads of Grafana and of the owner's templates have no known value for their replicas, so they are scaled after Helm.
_SCALED = ("Deployment", "StatefulSet")
#: By kind: the value with its replicas.
_REPLICAS = {"Alertmanager": "alertmanager.alertmanagerSpec.replicas", "Prometheus": "prometheus.prometheusSpec.replicas"}


def for_talos(home: Home) -> dict[str, Release]:
    """The releases that Talos lacks, by the name of their app."""
    apps = (app for app in home.apps if app.installed and MONITORING.name in home.missing)
    return {app.name: release for app in apps if (release := _release_of(app, home))}


def _release_of(app: FoundApp, home: Home) -> Release | None:
    operated = [short_kind(key) for key in app.workloads if key.kind not in _SCALED]
    if sorted(operated) not in (["Alertmanager"], ["Alertmanager", "Prometheus"]):
        return None  # the values reach only one of each
    release = whole_release(MONITORING, app.workloads, home, beside=home.assignment.keys("platform"))
    if release is None or app.namespaces != (release.namespace,) or MONITORING.chart not in charts_of(release, home).values():
        return None
    return replace(release, stopped=app.workloads)


def scaled_after_helm(release: Release) -> list[str]:
    """The workloads of the app, as kubectl names them."""
    return [f"{key.kind.lower()}/{key.name}" for key in release.stopped if key.kind in _SCALED]


def stopping_options(release: Release, home: Home) -> Iterator[str]:
    """The options of Helm that keep the app from starting. As `overrides` they would get into Git, and stop it again after its move."""
    for prefix in (prefix for prefix, chart in charts_of(release, home).items() if chart == MONITORING.chart):
        for kind in (kind for kind in map(short_kind, release.stopped) if kind in _REPLICAS):
            yield from ("--set", f"{prefix}{_REPLICAS[kind]}=0")
