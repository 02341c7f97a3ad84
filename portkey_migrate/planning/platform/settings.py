"""The objects beside K3s' platform that the tasks of a plan copy, each at its turn, and those that stay with their reasons."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Any

from portkey_migrate.apps.platform.custom_dns import CUSTOM_DNS
from portkey_migrate.apps.secrets.writers import original_of
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group
from portkey_migrate.core.model.known_products import ROWS
from portkey_migrate.inspection.assignment.objects import short_kind
from portkey_migrate.inspection.objects.object_rules import in_order
from portkey_migrate.inspection.storage.ways import LONGHORN
from portkey_migrate.planning.home import Home, describe
from portkey_migrate.planning.platform import cilium, definitions
from portkey_migrate.planning.platform.longhorn_values import backup_secrets
from portkey_migrate.planning.platform.not_copied import Exceptions
from portkey_migrate.planning.platform.other_components import OtherComponent, other_components
from portkey_migrate.planning.platform.own_objects import OwnObjects
from portkey_migrate.planning.platform.releases import Release
from portkey_migrate.systems.helm import texts_in

_NEEDED = ("Secret", "ConfigMap", "ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding")
_MAKERS = ("ExternalSecret", "SealedSecret", "Certificate", "Issuer", "SecretStore")
_GENERATORS = ".generators.external-secrets.io"
_NAMED_BY_VALUES = ("Secret", "ConfigMap", "StorageClass", "PriorityClass")


class Settings:
    """What Talos lacks. The definitions and `for_charts` have to be there before the releases, and `copied` needs those."""

    def __init__(self, home: Home, releases: Sequence[Release]) -> None:
        self._home, self._assignment = home, home.assignment
        self._releases = releases
        self._products = {release.component.name for release in releases}
        self.others = list(other_components(home, releases))
        self.possible = [*releases, *(other.release for other in self.others if other.release)]
        self._own = OwnObjects(home, {release.deployer for release in self.possible if release.deployer is not None})
        self._exceptions = Exceptions(home, self._own, releases, [key for other in self.others for key in other.workloads])
        self.gateway_api = definitions.of_gateway_api(home, releases)
        self.for_charts = self._for(releases)
        missing = [key for key in self._own.keys if self._is_missing(key)]
        reasons = {key: self._exceptions.reason_for(key) for key in missing}
        self._by_component = grouped((self._component_of(key), key) for key in missing if not reasons[key])
        wanted = self._with_all_needs([*self._by_component.get("", ()), *self.for_charts]) | self._originals_of_mirrors()
        wanted.update(filter(None, [self._assignment.external.endpoints_of(key) for key in wanted]))
        self.copied = _ordered(wanted.difference(self.for_charts, cilium.with_new_addresses(home)))
        self._reasons = {key: reason for key, reason in reasons.items() if reason and key not in wanted}
        self._before_settings = [release for release in releases if not release.stopped]
        for_copies = definitions.for_kinds(home, {key.kind for key in self.copied}, self._before_settings)
        self.definitions = sorted(definitions.for_releases(home, releases).union(for_copies))

    @property
    def not_copied(self) -> dict[str, list[str]]:
        """The names of the objects that stay on K3s, by the reason."""
        return grouped((reason, describe(key)) for key, reason in self._reasons.items())

    def before(self, other: OtherComponent) -> list[ObjectKey]:
        """What the chart of a carried component needs."""
        if other.release is None:
            return []
        needed = definitions.for_releases(self._home, [other.release], self._before_settings).difference(self.definitions)
        return [*sorted(needed), *(key for key in self._for([other.release]) if key not in self.for_charts)]

    def after(self, other: OtherComponent) -> list[ObjectKey]:
        """What the owner has added beside a carried component."""
        wanted = self._with_all_needs(self._by_component.get(other.name, ())).difference(self.copied, self.for_charts, self.before(other))
        needed = set(definitions.for_kinds(self._home, {key.kind for key in wanted}, self._before_settings))
        return [*sorted(needed.difference(self.definitions, self.before(other))), *_ordered(wanted)]

    def doubts(self) -> Iterator[str]:
        if CUSTOM_DNS in self.copied:
            yield "coredns-custom is added to the Corefile of Talos. `talosctl upgrade-k8s` can reset that file."

    def _for(self, releases: Sequence[Release]) -> list[ObjectKey]:
        """What these charts name, and what their Pods would lack until a later controller has made it."""
        named = {key for release in releases if release.origin for key in self._named_in(release.values, [release.namespace], _NAMED_BY_VALUES)}
        # One word, such as the type `loki` of a data source, is no reference to the Secret loki/loki of an app.
        texts = " ".join(text for release in releases for text in texts_in(release.values))
        namespaces = {release.namespace for release in releases}
        named = {key for key in named if key.name != key.namespace or key.namespace in namespaces or f"{key.name}/{key.name}" in texts}
        named.update(*(backup_secrets(release, self._home) for release in releases if release.component.name == LONGHORN))
        # A chart that names no class uses the default one, and Rook brings none.
        named.update(filter(self._exceptions.is_served_by_rook, self._assignment.index.of_kind("StorageClass")))
        for key in self._assignment.index.of_kind("Secret"):
            maker = self._assignment.index.owners.get(key)
            is_made = maker is not None and key.namespace in namespaces and maker not in self._assignment.index.workloads
            if maker is not None and is_made and self._own.comes_with_a_chart(maker):
                named.add(key)
        return sorted(key for key in named if self._is_missing(key) and not (key.kind == "StorageClass" and self._exceptions.reason_for(key)))

    def _component_of(self, key: ObjectKey) -> str:
        """The component for which alone an object exists, if the operator decides on that one; otherwise ""."""
        beside = {workload for workload in self._own.workloads if workload.namespace == key.namespace != "kube-system"}
        users = self._own.users.get(key) or beside
        return next((other.name for other in self.others if users and users.issubset(other.workloads)), "")

    def _with_all_needs(self, keys: Iterable[ObjectKey]) -> set[ObjectKey]:
        """Without its Secret, a Certificate would be issued again, and an ExternalSecret would generate new values."""
        wanted = self._with_needs(keys)
        secrets = (key for key in self._assignment.index.of_kind("Secret") if self._is_missing(key))
        return wanted | self._with_needs(key for key in secrets if self._is_made_by(key, wanted))

    def _is_made_by(self, secret: ObjectKey, makers: Collection[ObjectKey]) -> bool:
        return any(short_kind(other) in _MAKERS and other in makers for other in self._assignment.companions_of(secret))

    def _originals_of_mirrors(self) -> set[ObjectKey]:
        """They come before any mirror. What makes the Secret of an app comes with that app."""
        objects, places = self._assignment.objects, self._assignment.places
        originals = {original_of(objects[key]) for key in self._assignment.index.of_kind("Secret")}
        missing = {key for key in originals if key is not None and key in objects and self._is_missing(key)}
        return missing | self._with_needs(key for key in missing if not places[key].apps)

    def _is_missing(self, key: ObjectKey) -> bool:
        """Whether Talos neither has an object nor gets it with a chart. That of Rook renders a class only with its pool."""
        is_class = key.kind == "StorageClass"
        of_product = is_class and any(key.name in row.storage_classes.split() for row in ROWS if row.name in self._products)
        of_chart = self._own.comes_with_a_chart(key) and not (is_class and self._exceptions.is_served_by_rook(key))
        return not (of_product or of_chart or key.name == "kube-root-ca.crt" or key in self._home.on_talos.cluster)

    def _with_needs(self, keys: Iterable[ObjectKey]) -> set[ObjectKey]:
        """These objects with their Secrets and accounts, and with what keeps those Secrets up to date."""
        found: set[ObjectKey] = set()
        waiting = list(keys)
        while waiting:
            found.add(key := waiting.pop())
            waiting += (need for need in self._needs_of(key) - found if self._is_copied_with_its_user(need))
        return found

    def _needs_of(self, key: ObjectKey) -> set[ObjectKey]:
        needs = set(self._assignment.companions_of(key))
        group = group_and_kind(key.kind)[0]
        spec = self._assignment.objects[key].get("spec") or self._assignment.objects[key].get("parameters")
        if not key.namespace and key.kind not in _NEEDED:  # its Secrets are in the namespace of its controller
            products = definitions.products_of(group)
            namespaces = [*sorted(products), *(workload.namespace for workload, name in self._assignment.platform.items() if name in products)]
            needs.update(self._named_in(spec, namespaces, ["Secret"]))
        if store := value_at(spec, "provider.kubernetes.remoteNamespace"):
            needs.update(secret for secret in self._assignment.index.of_kind("Secret") if secret.namespace == store and ".helm." not in secret.name)
        return needs

    def _is_copied_with_its_user(self, key: ObjectKey) -> bool:
        """A route needs its Middleware also if that belongs to an app."""
        if not self._is_missing(key) or (key.kind == "Certificate" and key in self._assignment.index.owners):
            return False
        is_setting = not is_kubernetes_group(group_and_kind(key.kind)[0]) and short_kind(key) in (*_MAKERS, "Middleware", "TLSOption")
        return key.kind in _NEEDED or key.kind.endswith(_GENERATORS) or (is_setting and not self._exceptions.reason_for(key))

    def _named_in(self, values: Any, namespaces: Iterable[str], kinds: Sequence[str]) -> Iterator[ObjectKey]:
        """The objects whose names are among the values. Each chart has its own fields for them."""
        words = {word for text in texts_in(values) for word in re.split("[/=]", text)}
        places = {"", *namespaces, *words}
        return (key for key in self._assignment.index.of_kind(*kinds) if key.name in words and key.namespace in places)


def _ordered(keys: Iterable[ObjectKey]) -> list[ObjectKey]:
    return [ObjectKey.parse(name) for name in in_order(sorted(map(str, keys)))]
