"""The components of K3s that may act outside their cluster, or that `migrate` does not know. The operator carries or leaves each of them."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.known_products import PRODUCTS, ROWS, Product
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.products import COMPONENTS, ROOK, components
from portkey_migrate.planning.platform import rook
from portkey_migrate.planning.platform.releases import GITOPS, Release, deployer_of, whole_release

_LONGEST_NAME = 48  # leaves room for the other words in the name of a task
_FLUX_OPERATOR = "flux-operator"


class OtherComponent(NamedTuple):
    name: str
    workloads: Sequence[ObjectKey]
    release: Release | None  # None: it has no chart that the plan can install
    app: str = ""  # whose Application brings it to Talos, at the commit of that app

    @property
    def choices(self) -> list[str]:
        """The answers that the plan offers, the usual one first."""
        return ["leave", "carry"] if self.name == _FLUX_OPERATOR else ["carry", "leave"]

    @property
    def way(self) -> str:
        if self.name == _FLUX_OPERATOR:
            return "Flux runs without it on Talos. To carry it, you would install it yourself"
        if self.app:
            return f"Argo CD brings it when {self.app} is committed. If you leave it, the automatic sync of that app stays off"
        return "a task installs its chart" if self.release else "you would install it yourself"


def other_components(home: Home, planned: Sequence[Release]) -> Iterator[OtherComponent]:
    """What Talos neither has nor gets with the `planned` releases. The workloads of one chart are one component."""
    for name, workloads in sorted(grouped((_name(key, home), key) for key in _other_workloads(home, planned)).items()):
        # The charts of these would start the apps, or create a Ceph cluster.
        is_unsafe = any(home.assignment.platform[key] in (*GITOPS, ROOK.name) for key in workloads)
        release = None if is_unsafe else whole_release(Product(name), workloads, home)
        yield OtherComponent(name, workloads, release, _app_with_agent(name, workloads, home))


def _app_with_agent(name: str, workloads: Sequence[ObjectKey], home: Home) -> str:
    """The app whose Application also has this DaemonSet. `shared_deployers.waiting_for` knows it by the name of the component."""
    deployer = deployer_of(workloads[0], home)
    if [(key.kind, key.name) for key in workloads] != [("DaemonSet", name)] or deployer is None or deployer.kind != "Application":
        return ""
    return next((app.name for app in home.assignment.apps.values() if deployer in app.deployed_by), "")


def _other_workloads(home: Home, planned: Sequence[Release]) -> Iterator[ObjectKey]:
    assignment, installed = home.assignment, {release.component.name for release in planned}
    settled = {
        *(product.name for product in ROWS if product.stays_on_k3s),
        *installed,
        *(component.name for component in COMPONENTS if component.repository),
    }
    settled |= rook.CEPH_CLIENTS if any(rook.for_talos(home)) else set()
    settled.update(components(home.on_talos))
    on_talos = {key.name for key in home.on_talos.cluster}
    deployers = {release.deployer for release in planned} | {deployer_of(key, home) for app in home.apps if app.installed for key in app.workloads}
    for key, product in assignment.platform.items():
        if assignment.places[key].apps or deployer_of(key, home) in deployers - {None} or (product not in PRODUCTS and key.name in on_talos):
            continue
        release = assignment.deployers.release_of(key)
        is_addition = product in installed and release is not None and release.name not in settled  # such as flux-operator
        if is_addition or product not in settled:
            yield key


def _name(workload: ObjectKey, home: Home) -> str:
    """The name of the component of a workload: that of its release, its product, or its own."""
    product, deployer = home.assignment.platform[workload], deployer_of(workload, home)
    if product in rook.CEPH_CLIENTS and ROOK.name in home.missing:
        return ROOK.name
    is_shared = any(deployer in app.deployed_by for app in home.assignment.apps.values())
    name = deployer.name if deployer and not is_shared else product if product in PRODUCTS else workload.name
    return re.sub("[^a-z0-9]+", "-", name)[:_LONGEST_NAME].strip("-")
