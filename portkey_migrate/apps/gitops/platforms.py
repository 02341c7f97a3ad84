"""Platforms: the GitOps engine and the ingress controller of each cluster.

A recipe asks a platform for steps, for example to pause GitOps, and so reads the same for every product. The plan names the products of each
cluster, and each transition records them. Only `migrate init` detects them: an Argo CD that does not answer would look like a cluster without GitOps.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from portkey_migrate.apps.gitops.argocd.engine import ArgoCd
from portkey_migrate.apps.gitops.engine import GitOps
from portkey_migrate.apps.gitops.flux.engine import Flux
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.items import Item
from portkey_migrate.core.migration import PlannedCall
from portkey_migrate.core.model import AppInventory, Side
from portkey_migrate.inspection.platform.product import INGRESS_CONTROLLERS, Ingress, chosen_name, ingress_of, product_named

GITOPS_ENGINES: Mapping[str, type[GitOps]] = {engine.name: engine for engine in (ArgoCd, Flux, GitOps)}
#: All products by their role, which is their key in the plan, and by their name.
PRODUCTS: Mapping[str, Mapping[str, object]] = {"gitops": GITOPS_ENGINES, "ingress": INGRESS_CONTROLLERS}


@dataclass(frozen=True)
class Cluster:
    """The products of one cluster."""

    gitops: GitOps
    ingress: Ingress


def clusters_of(platforms: Mapping[str, Mapping[str, str]]) -> tuple[Cluster, Cluster]:
    """The products of the source and of the target. Raises `UnknownName` for one that this version does not know."""
    return _cluster(platforms, "source"), _cluster(platforms, "target")


def _cluster(platforms: Mapping[str, Mapping[str, str]], side: Side) -> Cluster:
    return Cluster(product_named(chosen_name(platforms, side, "gitops"), side, GITOPS_ENGINES)(side), ingress_of(platforms, side))


def check_paused(*clusters: Cluster) -> list[Item]:
    """The checks of these clusters' GitOps engines that a pause is in effect. A check that two engines need runs once."""
    return list(dict.fromkeys(item for one in clusters for item in one.gitops.check_paused()))


def names(platforms: Mapping[str, Mapping[str, str]]) -> dict[str, frozenset[str]]:
    """The names of each side's products."""
    return {side: frozenset(chosen_name(platforms, side, role) for role in PRODUCTS) for side in ("source", "target")}


def reads(inventory: AppInventory, context: Context) -> list[PlannedCall]:
    """What the checks and steps of both clusters' products read for an app."""
    clusters = clusters_of(inventory.platforms)
    return [call for cluster in clusters for call in (*cluster.gitops.reads(context), *cluster.ingress.reads(context, cluster.gitops.side))]
