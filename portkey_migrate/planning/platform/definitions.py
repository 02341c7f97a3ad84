"""The definitions of custom resources that Talos needs before the charts that bring them."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence

from portkey_migrate.apps.copies.copying import DEFINITION
from portkey_migrate.core.model import flatten
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group
from portkey_migrate.core.model.known_products import products_of_kind
from portkey_migrate.inspection.network.routes import GATEWAY_API
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.platform import cilium
from portkey_migrate.planning.platform.releases import Release, deployer_of
from portkey_migrate.systems.kube.catalog import kind_of

#: In the path of a value, or in an argument, with which a chart needs the definitions of the Gateway API.
_GATEWAY_SWITCH = re.compile(r"(?i)gateway-?api|kubernetesGateway")


def products_of(name: str) -> set[str]:
    """The products of an API group or a CRD, as far as its custom resources act only inside the cluster."""
    return {product.name for product in products_of_kind(name) if not product.resources_act_outside}


def of_gateway_api(home: Home, releases: Sequence[Release]) -> list[ObjectKey]:
    """Its definitions, if Talos lacks them and something uses them. K3s also has them if nothing does."""
    values = (item for release in releases for item in flatten(release.values).items())
    is_switched_on = any(value and _GATEWAY_SWITCH.search(f"{path} {value}") for path, value in values)
    has_objects = any(group_and_kind(kind)[0] == GATEWAY_API for kind in home.source.objects)
    if home.talos_serves(GATEWAY_API) or cilium.published_definitions(home) or not (is_switched_on or has_objects):
        return []
    return sorted(key for key in home.assignment.index.of_kind(DEFINITION) if key.name.endswith((f".{GATEWAY_API}", ".gateway.networking.x-k8s.io")))


def for_releases(home: Home, releases: Sequence[Release], installed: Sequence[Release] = ()) -> set[ObjectKey]:
    """Those of the kinds that each release has on K3s, unless a release before it brings them. `installed` come before all."""
    index = home.assignment.index
    custom = (key for key in index.keys if key not in index.owners and not is_kubernetes_group(group_and_kind(key.kind)[0]))
    used = {(deployer_of(key, home), key.kind) for key in custom}
    needed: set[ObjectKey] = set()
    for place, release in enumerate(releases):
        before = [*installed, *releases[:place]]
        kinds = {kind for deployer, kind in used if deployer is not None and deployer == release.deployer}
        if release.folder and release.deployer is None:  # nothing tells which objects of K3s the owner's chart has
            of_product = (key for key in index.of_kind(DEFINITION) if release.component.name in products_of(key.name))
            needed.update(_missing(home, of_product, before))
        needed.update(for_kinds(home, kinds, before))
    return needed


def for_kinds(home: Home, kinds: Iterable[str], installed: Sequence[Release]) -> Iterator[ObjectKey]:
    """Those that Talos lacks after these releases."""
    return _missing(home, filter(None, (definition_of(kind, home) for kind in kinds)), installed)


def _missing(home: Home, definitions: Iterable[ObjectKey], installed: Sequence[Release]) -> Iterator[ObjectKey]:
    for key in definitions:
        is_missing = key not in home.on_talos.cluster and not key.name.endswith(f".{GATEWAY_API}")
        if is_missing and not any(brings(release, key, home) for release in installed):
            yield key


def brings(release: Release, definition: ObjectKey, home: Home) -> bool:
    """A definition from the folder `crds` of a chart, or from other manifests, names no release."""
    is_of_product = release.has_usual_chart and release.component.name in products_of(definition.name)
    return is_of_product or (release.deployer is not None and deployer_of(definition, home) == release.deployer)


def definition_of(kind: str, home: Home) -> ObjectKey | None:
    """Only the names of definitions are read, so an unusual plural is found by its beginning."""
    guess = kind_of(kind)
    usual = ObjectKey(DEFINITION, "", f"{guess.resource}.{guess.group}")
    if usual in home.assignment.objects:
        return usual
    of_group = (key for key in home.assignment.index.of_kind(DEFINITION) if key.name.partition(".")[2] == guess.group)
    return min((key for key in of_group if key.name.startswith(guess.kind.lower()[:-1])), key=lambda key: len(key.name), default=None)
