"""Accounts for the settings of K3s' platform: the plan copies each of them, or names it with the consequence of its absence."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Any

from portkey_migrate.apps.assignment.objects import Object, labels_of, short_kind
from portkey_migrate.apps.network.routes import GATEWAY_API
from portkey_migrate.apps.objects.copying import DEFINITION
from portkey_migrate.apps.objects.object_rules import in_order
from portkey_migrate.apps.platform.custom_dns import CUSTOM_DNS
from portkey_migrate.apps.secrets.writers import original_of
from portkey_migrate.commands.inspection import cilium, platform_services, rook
from portkey_migrate.commands.inspection.home import Home, describe
from portkey_migrate.commands.inspection.overrides import traces_of_k3s
from portkey_migrate.commands.inspection.products import ROOK
from portkey_migrate.commands.inspection.releases import Release, deployer_of
from portkey_migrate.core.model import flatten, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group
from portkey_migrate.core.text import listed
from portkey_migrate.systems.helm import address_requests, texts_in

_OF_TRAEFIK = ("traefik", "Middleware MiddlewareTCP ServersTransport TLSOption TLSStore", "routes that need them fail")
#: By API group: the product that serves it, the kinds that are copied, and what happens on Talos without them.
_COPIED = {
    "cert-manager.io": ("cert-manager", "ClusterIssuer Issuer Certificate", "their certificates are not renewed"),
    "external-secrets.io": ("external-secrets", "ClusterSecretStore SecretStore ClusterExternalSecret", "their Secrets are not refreshed"),
    "longhorn.io": ("longhorn", "RecurringJob", "Longhorn makes no backups"),
    "snapshot.storage.k8s.io": ("snapshot-controller", "VolumeSnapshotClass", "snapshots of these classes fail"),
    "storage.k8s.io": ("", "StorageClass", "new claims of these classes get no volume"),
    "traefik.io": _OF_TRAEFIK,
    "traefik.containo.us": _OF_TRAEFIK,
    "gateway.networking.k8s.io": ("envoy", "GatewayClass Gateway ReferenceGrant", "their routes are not served"),
    "gateway.envoyproxy.io": ("envoy", "EnvoyProxy BackendTrafficPolicy ClientTrafficPolicy SecurityPolicy", "the Gateways lack these rules"),
    "nfd.k8s-sigs.io": ("node-feature-discovery", "NodeFeatureRule", "nodes do not get their labels"),
    "bitnami.com": ("sealed-secrets", "", ""),
}
_CONSEQUENCES = {
    **{group: consequence for group, (_, _, consequence) in _COPIED.items()},
    "": "Pods do not resolve its names",
    "networking.k8s.io": "their routes are not served",
    "upgrade.cattle.io": "no node is upgraded automatically",
    "notification.toolkit.fluxcd.io": "Flux sends and receives no notifications",
    rook.GROUP: "Rook manages no pools, and runs no gateway or metadata server",
    "velero.io": "Velero makes no backups",
}
#: The product that brings each driver of volumes.
_DRIVERS = {
    "local-path": "local-path-provisioner", "longhorn": "longhorn", "nfs.csi": "csi-driver-nfs", "smb.csi": "csi-driver-smb",
    "nfs-subdir": "nfs-subdir-external-provisioner",
}  # fmt: skip
#: Custom resources that are the state of a product, or that GitOps and talos/ replace.
_NO_SETTING = re.compile(
    r"\w+\.(longhorn\.io|(k3s|helm|management)\.cattle\.io|argoproj\.io|(source|helm|kustomize)\.toolkit\.fluxcd\.io|acme\.cert-manager\.io)"
    r"|(Cilium(Node|Identity|Endpoint|L2|LoadBalancer)\w*|IPAddressPool|L2Advertisement|\w+(Status|State|Report|Content)|NodeFeature)\..*"
    r"|(Backup(Repository)?|Restore|PodVolume\w+|Data\w+|\w+Request)\.velero\.io"
    r"|(ExternalSecret|SealedSecret)\..*"
)
#: In the path of a value, or in an argument, with which a chart needs the definitions of the Gateway API.
_GATEWAY_SWITCH = re.compile(r"(?i)gateway-?api|kubernetesGateway")
_NEEDED = ("Secret", "ConfigMap", "ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding")
_MAKERS = ("ExternalSecret", "SealedSecret", "Certificate", "Issuer", "SecretStore")
_GENERATORS = ".generators.external-secrets.io"


def _gateway_definitions(home: Home, releases: Sequence[Release]) -> list[ObjectKey]:
    """The definitions of the Gateway API, if Talos lacks them and something uses them. K3s also has them if nothing does."""
    values = (item for release in releases for item in flatten(release.values).items())
    is_switched_on = any(value and _GATEWAY_SWITCH.search(f"{path} {value}") for path, value in values)
    has_objects = any(group_and_kind(kind)[0] == GATEWAY_API for kind in home.source.objects)
    if home.talos_serves(GATEWAY_API) or cilium.published_definitions(home) or not (is_switched_on or has_objects):
        return []
    return sorted(key for key in home.assignment.index.of_kind(DEFINITION) if key.name.endswith((f".{GATEWAY_API}", ".gateway.networking.x-k8s.io")))


def _is_rendered(manifest: Object) -> bool:
    """Whether an object has the labels of a chart, in their present or their older form. Argo CD renders charts without a release."""
    labels = labels_of(manifest)
    return "helm.sh/chart" in labels or ("chart" in labels and labels.get("heritage") == "Helm")


class Settings:
    """The settings that Talos lacks. `definitions` and `for_charts` have to be there before the releases, and `copied` needs them."""

    def __init__(self, home: Home, releases: Sequence[Release]) -> None:
        self._home, self._assignment = home, home.assignment
        self._products = {release.component.name for release in releases}
        self._deployers = {release.deployer for release in releases} - {None}
        self.definitions = _gateway_definitions(home, releases)
        kinds = ("Secret", "ConfigMap", "StorageClass", "PriorityClass")
        named = {key for release in releases if release.origin for key in self._named_in(release.values, [release.namespace], kinds)}
        # One word, such as the type `loki` of a data source, is no reference to the Secret loki/loki of an app.
        texts = " ".join(text for release in releases for text in texts_in(release.values))
        namespaces = {release.namespace for release in releases}
        named = {key for key in named if key.name != key.namespace or key.namespace in namespaces or f"{key.name}/{key.name}" in texts}
        # A chart that names no class uses the default one, and Rook brings none.
        named.update(key for key in self._assignment.index.of_kind("StorageClass") if self._is_served_by_rook(self._content(key)))
        self.for_charts = sorted(key for key in named if self._is_missing(key) and (key.kind != "StorageClass" or self._can_copy(key)))
        own = [key for key in self._assignment.keys("platform") if self._is_setting(key) and self._is_missing(key)]
        own += (key for key in self._assignment.keys("unassigned", "Certificate") if self._is_setting(key) and self._is_missing(key))
        from_a_file = cilium.with_new_addresses(home)
        wanted = self._with_needs([*filter(self._can_copy, own), *self.for_charts])
        wanted |= self._with_needs(self._secrets_made_by(wanted))
        wanted.difference_update(self.for_charts, from_a_file)
        wanted.update(self._originals_of_mirrors())
        wanted.update(platform_services.added_by_hand(home, releases))
        self.copied = [ObjectKey.parse(name) for name in in_order(sorted(map(str, wanted)))]
        self._left = [key for key in own if key not in wanted and key not in (*self.for_charts, *from_a_file)]

    def left_behind(self, releases: Sequence[Release]) -> Iterator[str]:
        """One sentence for each consequence. `releases`: all that the plan can install. The templates of the owner often set no label."""
        names = defaultdict(list)
        complete = {release.deployer for release in releases if release.folder and release.component.name != ROOK.name} - {None}
        for key in self._left:
            if deployer_of(key, self._home) in complete or (key.kind == rook.CLUSTER and ROOK.name in self._products):
                continue
            consequence = _CONSEQUENCES.get(group_and_kind(key.kind)[0], "they have no effect")
            names[consequence].append(describe(key._replace(kind=short_kind(key))))
        yield from (f"Left behind, so on Talos {consequence}: {listed(found, 20)}." for consequence, found in names.items())
        if any(short_kind(key) == "RecurringJob" for key in self.copied) and self._may_lose_backup_target(releases):
            yield "A backup target that was set in the UI of Longhorn is left behind. Until Talos has one, its RecurringJobs make no backups."
        if CUSTOM_DNS in self.copied:
            yield "coredns-custom is added to the Corefile of Talos. `talosctl upgrade-k8s` can reset that file."

    def _secrets_made_by(self, makers: Collection[ObjectKey]) -> list[ObjectKey]:
        """Without its Secret, a Certificate would be issued again, and an ExternalSecret would generate new values."""
        secrets = (key for key in self._assignment.index.of_kind("Secret") if self._is_missing(key))
        return [key for key in secrets if any(short_kind(other) in _MAKERS and other in makers for other in self._assignment.companions_of(key))]

    def _originals_of_mirrors(self) -> set[ObjectKey]:
        """They come before any mirror. What makes the Secret of an app comes with that app."""
        objects, places = self._assignment.objects, self._assignment.places
        originals = {original_of(objects[key]) for key in self._assignment.index.of_kind("Secret")}
        missing = {key for key in originals if key is not None and key in objects and self._is_missing(key)}
        return missing | self._with_needs(key for key in missing if not places[key].apps)

    def _may_lose_backup_target(self, releases: Sequence[Release]) -> bool:
        """Whether Longhorn has a backup target that no values name, or does not tell."""
        named: set[str] = set()
        for release in releases:
            named.update(texts_in(release.values))
        urls = [value_at(target, "spec.backupTargetURL") for target in self._home.source.all("BackupTarget.longhorn.io")]
        return not urls or any(url and url not in named for url in urls)

    def _is_setting(self, key: ObjectKey) -> bool:
        """Whether the owner has added an object, and neither a product nor the chart of one."""
        (group, kind), manifest = group_and_kind(key.kind), self._assignment.objects[key]
        if key in self._assignment.index.owners or key in self._assignment.index.made_by_migrate:
            return False
        if key == CUSTOM_DNS or key.kind == cilium.CLASS_SETTINGS or (group in _COPIED and kind in _COPIED[group][1].split()):
            return True
        is_of_a_chart = _is_rendered(manifest) or self._assignment.deployers.release_of(key)
        return (kind == "Ingress" or not is_kubernetes_group(group)) and not is_of_a_chart and not _NO_SETTING.fullmatch(f"{kind}.{group}")

    def _is_missing(self, key: ObjectKey) -> bool:
        """Whether Talos neither has an object nor gets it with a chart."""
        deployers, target = self._assignment.deployers, self._home.on_talos
        of_product = key.kind == "StorageClass" and _DRIVERS.get(key.name.removesuffix("-static")) in self._products
        # An Application can have other sources beside its chart.
        is_rendered = key.kind in _NEEDED or _is_rendered(self._assignment.objects[key])
        of_chart = deployers.release_of(key) in self._deployers or (is_rendered and deployers.source_of(key) in self._deployers)
        if key.kind == "StorageClass" and self._is_served_by_rook(self._content(key)):
            of_chart = False  # the chart renders a class only with its pool
        return not (of_product or of_chart or key.name == "kube-root-ca.crt" or key in target.cluster)

    def _can_copy(self, key: ObjectKey) -> bool:
        """Whether an object works on Talos as it is, and takes nothing from K3s."""
        (group, kind), content = group_and_kind(key.kind), self._content(key)
        if cilium.will_serve(key, self._home) and (kind == "Gateway" or not address_requests(content)):
            return True
        if traces_of_k3s(content, self._home) or address_requests(content) or value_at(content, "spec.addresses"):
            return False
        if key == CUSTOM_DNS:
            return "/etc/coredns" not in str(content)
        if kind == "StorageClass" and not self._has_storage_for(content):
            return False
        product, kinds, _ = _COPIED.get(group, ("", "", ""))
        is_served = kind == "StorageClass" or product in self._products or self._home.talos_serves(group)
        is_served = is_served or (group == GATEWAY_API and bool(self.definitions or cilium.gateways(self._home)) and "traefik" in self._products)
        return group in _COPIED and kind in (*kinds.split(), *_MAKERS) and is_served

    def _has_storage_for(self, storage_class: dict[str, Any]) -> bool:
        """Whether Talos gets the driver of a class, and the class names no disks of K3s."""
        driver, target = str(storage_class.get("provisioner")), self._home.on_talos
        is_served = any(part in driver and product in self._products for part, product in _DRIVERS.items())
        is_served = is_served or any(other.get("provisioner") == driver for other in target.all("StorageClass"))
        names_disks = any(value_at(storage_class, f"parameters.{name}") for name in ("nodePath", "diskSelector", "nodeSelector", "clusterID"))
        return self._is_served_by_rook(storage_class) or (is_served and not names_disks and not driver.endswith("no-provisioner"))

    def _is_served_by_rook(self, storage_class: dict[str, Any]) -> bool:
        return ROOK.name in self._products and str(storage_class.get("provisioner")).endswith((".rbd.csi.ceph.com", ".cephfs.csi.ceph.com"))

    def _with_needs(self, keys: Iterable[ObjectKey]) -> set[ObjectKey]:
        """These objects with their Secrets and accounts, and with what keeps those Secrets up to date."""
        found, waiting = set[ObjectKey](), list(keys)
        while waiting:
            found.add(key := waiting.pop())
            needs = set(self._assignment.companions_of(key))
            if not key.namespace and key.kind not in _NEEDED:  # its Secrets are in the namespace of its controller
                product = _COPIED.get(group_and_kind(key.kind)[0], ("",))[0]
                namespaces = [product, *(workload.namespace for workload, name in self._assignment.platform.items() if name == product)]
                needs.update(self._named_in(self._content(key), namespaces, ["Secret"]))
            if store := value_at(self._content(key), "spec.provider.kubernetes.remoteNamespace"):
                needs.update(
                    secret for secret in self._assignment.index.of_kind("Secret") if secret.namespace == store and ".helm." not in secret.name
                )
            needs = {need for need in needs - found if need.kind in _NEEDED or (short_kind(need) in _MAKERS and self._can_copy(need))}
            needs |= {need for need in self._assignment.companions_of(key) if need.kind.endswith(_GENERATORS)} - found
            waiting += (
                need for need in needs if self._is_missing(need) and not (need.kind == "Certificate" and need in self._assignment.index.owners)
            )
        return found

    def _named_in(self, values: Any, namespaces: Iterable[str], kinds: Sequence[str]) -> Iterator[ObjectKey]:
        """The objects whose names are among the values. Each chart has its own fields for them."""
        words = {word for text in texts_in(values) for word in re.split("[/=]", text)}
        places = {"", *namespaces, *words}
        return (key for key in self._assignment.index.of_kind(*kinds) if key.name in words and key.namespace in places)

    def _content(self, key: ObjectKey) -> dict[str, Any]:
        return {field: value for field, value in self._assignment.objects[key].items() if field not in ("apiVersion", "metadata", "status")}
