"""Manifests that projects publish at public addresses, for `kubectl apply -f URL`.

Reproduces facts/platform-components#custom-resource-definitions.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any

from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.platform.components import COMPONENTS, Release, definition_of, definitions
from portkey_migrate.lab.platform.components import manifests as chart_manifests

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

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


def manifests(world: Simulation, url: str, namespace: str) -> list[dict[str, Any]] | None:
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
            return [*definitions(COMPONENTS[chart], release), *chart_manifests(world, COMPONENTS[chart], release)]
    return None
