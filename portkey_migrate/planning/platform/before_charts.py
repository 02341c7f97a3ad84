"""The objects of K3s that a chart needs, although the rest of the platform is copied only after the charts."""

import re
from collections.abc import Iterator

from portkey_migrate.core.model import flatten
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.known_products import products_of_kind
from portkey_migrate.inspection.assignment.objects import is_custom
from portkey_migrate.inspection.network.routes import GATEWAY_API
from portkey_migrate.inspection.objects.object_rules import in_order
from portkey_migrate.inspection.platform.fates import DEFINITION
from portkey_migrate.inspection.storage.ways import LONGHORN
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.platform import charts, cilium, copied, rook
from portkey_migrate.planning.platform.longhorn_values import backup_secrets
from portkey_migrate.planning.platform.releases import Release, deployer_of
from portkey_migrate.systems.helm import texts_in
from portkey_migrate.systems.kube.catalog import kind_of

_NAMED_BY_VALUES = ("Secret", "ConfigMap", "StorageClass", "PriorityClass")


def gateway_api(home: Home) -> list[ObjectKey]:
    return sorted(key for key in home.assignment.index.of_kind(DEFINITION) if key.name.endswith((f".{GATEWAY_API}", ".gateway.networking.x-k8s.io")))


def definitions(home: Home) -> list[ObjectKey]:
    """The CRDs of the kinds that each release has on K3s, unless a release before it brings them. Rook gets no pools."""
    index = home.assignment.index
    releases = charts.releases(home)
    custom = (key for key in index.keys if releases and key not in index.owners and is_custom(key))
    used = {(deployer_of(key, home), key.kind) for key in custom if key.kind == rook.CLUSTER or not key.kind.endswith(rook.GROUP)}
    needed: set[ObjectKey] = set()
    for place, release in enumerate(releases):
        found = {_definition_of(kind, home) for deployer, kind in used if deployer is not None and deployer == release.deployer}
        if release.folder and release.deployer is None:  # nothing tells which objects of K3s the owner's chart has
            found.update(key for key in index.of_kind(DEFINITION) if release.component in products_of_kind(key.name))
        needed.update(key for key in found if key and not any(_brings(earlier, key, home) for earlier in releases[:place]))
    return sorted(needed.difference(home.on_talos.cluster, gateway_api(home) if cilium.gateways(home) else ()))


def _brings(release: Release, definition: ObjectKey, home: Home) -> bool:
    """A CRD from the directory `crds` of a chart, or from other manifests, names no release."""
    is_of_product = release.has_usual_chart and release.component in products_of_kind(definition.name)
    return is_of_product or (release.deployer is not None and deployer_of(definition, home) == release.deployer)


def _definition_of(kind: str, home: Home) -> ObjectKey | None:
    """Only the names of CRDs are read, so an unusual plural is found by its beginning."""
    guess = kind_of(kind)
    usual = ObjectKey(DEFINITION, "", f"{guess.resource}.{guess.group}")
    if usual in home.assignment.objects:
        return usual
    of_group = (key for key in home.assignment.index.of_kind(DEFINITION) if key.name.partition(".")[2] == guess.group)
    return min((key for key in of_group if key.name.startswith(guess.kind.lower()[:-1])), key=lambda key: len(key.name), default=None)


def named_objects(home: Home) -> list[ObjectKey]:
    """What the values name, the StorageClasses of Rook, and the Secrets that a controller would make only after its copy."""
    fates = copied.fates(home)
    index = home.assignment.index
    releases = charts.releases(home)
    named: set[ObjectKey] = set()
    for release in releases:
        named.update(_named_in(release, home) if release.origin or release.files else ())
        named.update(backup_secrets(release, home) if release.component.name == LONGHORN else ())
    of_rook = set(filter(fates.exceptions.is_served_by_rook, index.of_kind("StorageClass")))
    named.update(key for key in index.of_kind("Secret") if key in index.owners and fates.origins.comes_with_a_chart(index.owners[key]))
    named = {key for key in named if key.name != "kube-root-ca.crt" and index.owners.get(key) not in index.workloads}
    named = {key for key in named if not fates.origins.comes_with_a_chart(key) and (key.kind != "StorageClass" or key in fates.to_copy)}
    return [ObjectKey.parse(name) for name in in_order(sorted(map(str, (named | of_rook).difference(home.on_talos.cluster))))]


def _named_in(release: Release, home: Home) -> Iterator[ObjectKey]:
    """Each chart has its own fields for them. One word, such as `loki`, is no reference to the Secret loki/loki of an app."""
    replaced = {path for path, _, _ in rook.without_pools(release, home)}
    values = [value for path, value in flatten(release.values).items() if path not in replaced]
    texts = " ".join(texts_in(values))
    words = set(re.split("[/=]", "/".join(texts_in(values))))
    for key in home.assignment.index.of_kind(*_NAMED_BY_VALUES):
        is_elsewhere = key.namespace in words and (key.name != key.namespace or f"{key.name}/{key.name}" in texts)
        if key.name in words and (key.namespace in ("", release.namespace) or is_elsewhere):
            yield key
