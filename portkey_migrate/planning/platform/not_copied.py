"""The reasons for which an object of the owner beside the platform stays on K3s. Any other one is copied."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Sequence
from functools import cached_property
from typing import Any

from portkey_migrate.apps.platform.custom_dns import CUSTOM_DNS
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group
from portkey_migrate.core.model.known_products import of_driver
from portkey_migrate.inspection.assignment.objects import ObjectMeta, short_kind
from portkey_migrate.inspection.assignment.references import subjects_of
from portkey_migrate.inspection.network.network_policies import peers
from portkey_migrate.inspection.network.routes import GATEWAY_API, OF_TRAEFIK, ROUTE_KINDS
from portkey_migrate.inspection.storage import longhorn_settings
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.products import MONITORING, ROOK, components
from portkey_migrate.planning.platform import cilium, definitions
from portkey_migrate.planning.platform.overrides import traces_of_k3s
from portkey_migrate.planning.platform.own_objects import OwnObjects
from portkey_migrate.planning.platform.releases import Release, deployer_of
from portkey_migrate.systems.helm import address_requests

#: The controllers that give an Ingress a name or a tunnel at a provider.
_PUBLISHES_ELSEWHERE = re.compile("tailscale|cloudflare|ngrok|netbird")
_OF_A_CONTROLLER = {"traefik": OF_TRAEFIK, "ingress-nginx": "nginx.ingress.kubernetes.io/"}
_WEBHOOKS = ("MutatingWebhookConfiguration", "ValidatingWebhookConfiguration", "ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding")


class Exceptions:
    """`releases`: those that the plan installs in any case. `undecided`: the workloads of the components that the operator carries or leaves."""

    def __init__(self, home: Home, own: OwnObjects, releases: Sequence[Release], undecided: Collection[ObjectKey]) -> None:
        self._home, self._assignment = home, home.assignment
        self._own = own
        self._releases = releases
        self._undecided = undecided
        self._products = {release.component.name for release in releases}
        #: The first row that fits gives the reason.
        self._table: Sequence[tuple[Callable[[ObjectKey], bool], str]] = (
            (self._is_for_k3s, "they upgrade or configure K3s"),
            (self._is_bound_to_nodes, "they are bound to nodes or disks of K3s"),
            (self._lacks_its_driver, "Talos lacks their driver"),
            (self._has_defaults_of_longhorn, "Longhorn's chart makes them from its values and the overrides"),
            (self._is_of_rook, "Rook would change the pools of both clusters"),
            (self._reaches_another_cluster, "Argo CD would deploy to these clusters twice"),
            (self._acts_outside, "their controller can act outside the cluster, or Talos lacks it"),
            (self._asks_for_an_address, "they ask for an address of K3s"),
            (self._names_k3s, "they name an address or a path of K3s"),
            (self._serves_what_stays, "they exist for a component that Talos does not get"),
            (self._would_open_a_service, "Talos would serve them without their protection"),
            (self._grants_to_nobody, "whoever creates their account on Talos would get their rights"),
            (self._could_refuse_the_platform, "they could refuse the platform's own requests"),
        )

    def reason_for(self, key: ObjectKey) -> str:
        """Why an object stays on K3s; "" if it can be copied."""
        return next((reason for applies, reason in self._table if applies(key)), "")

    def is_served_by_rook(self, key: ObjectKey) -> bool:
        driver = str(self._assignment.objects[key].get("provisioner"))
        return ROOK.name in self._products and driver.endswith((".rbd.csi.ceph.com", ".cephfs.csi.ceph.com"))  # ceph-csi has them without a prefix

    def _is_for_k3s(self, key: ObjectKey) -> bool:
        return key.kind.endswith(".cattle.io") or (key.namespace == "kube-system" and key.name.startswith("k3s-"))

    def _is_bound_to_nodes(self, key: ObjectKey) -> bool:
        manifest = self._assignment.objects[key]
        if key.kind == "StorageClass":
            selectors = () if self._home.longhorn_disks.patches else ("diskSelector", "nodeSelector")  # the patches have Longhorn's tags
            names_disks = any(value_at(manifest, f"parameters.{name}") for name in ("nodePath", *selectors))
            return names_disks or str(manifest.get("provisioner")).endswith("no-provisioner")
        return key.kind == "RuntimeClass" or (key.kind == "EndpointSlice" and bool(traces_of_k3s(self._content(key), self._home)))

    def _lacks_its_driver(self, key: ObjectKey) -> bool:
        if key.kind != "StorageClass" or self.is_served_by_rook(key):
            return False
        manifest = self._assignment.objects[key]
        driver = str(manifest.get("provisioner"))
        product, _ = of_driver(driver)
        is_planned = product is not None and product is not ROOK and product.name in self._products
        is_there = any(other.get("provisioner") == driver for other in self._home.on_talos.all("StorageClass"))
        return not (is_planned or is_there) or bool(value_at(manifest, "parameters.clusterID"))

    def _has_defaults_of_longhorn(self, key: ObjectKey) -> bool:
        return key.kind == "ConfigMap" and key.name in longhorn_settings.CONFIG_MAPS

    def _is_of_rook(self, key: ObjectKey) -> bool:
        return key.kind.endswith(".ceph.rook.io")

    def _reaches_another_cluster(self, key: ObjectKey) -> bool:
        return ObjectMeta(self._assignment.objects[key]).labels.get("argocd.argoproj.io/secret-type") == "cluster"

    def _acts_outside(self, key: ObjectKey) -> bool:
        """The components that a plan installs without a decision act only inside. Monitors and rules do nothing without their Prometheus."""
        group, kind = group_and_kind(key.kind)
        if kind == "Ingress":
            return bool(_PUBLISHES_ELSEWHERE.search(self._controller_of(key)))
        products = definitions.products_of(group)
        if is_kubernetes_group(group) or MONITORING.name in products or cilium.will_serve(key, self._home):
            return False
        if kind in ("PushSecret", "ClusterPushSecret"):
            return True
        if products & self._products or (products and self._home.talos_serves(group)):
            return False
        if group == GATEWAY_API:
            return not ("traefik" in self._products and (definitions.of_gateway_api(self._home, self._releases) or cilium.gateways(self._home)))
        definition = definitions.definition_of(key.kind, self._home)
        is_of_gitops = group.endswith((".fluxcd.io", "argoproj.io", "metallb.io"))
        return is_of_gitops or definition is None or not any(definitions.brings(release, definition, self._home) for release in self._releases)

    def _asks_for_an_address(self, key: ObjectKey) -> bool:
        """The copy of a Service asks for none."""
        content = self._content(key)
        if key.kind == "Service" or (short_kind(key) == "Gateway" and cilium.will_serve(key, self._home)):
            return False
        return bool(address_requests(content) or value_at(content, "spec.addresses"))

    def _names_k3s(self, key: ObjectKey) -> bool:
        """An outdated address in a dashboard or a rule does less harm than their loss."""
        content = self._content(key)
        if key == CUSTOM_DNS:
            return "/etc/coredns" in str(content) or bool(traces_of_k3s(content, self._home))
        is_harmless = key.kind in ("ConfigMap", "Secret", "Service") or group_and_kind(key.kind)[0] == "monitoring.coreos.com"
        return not is_harmless and not cilium.will_serve(key, self._home) and bool(traces_of_k3s(content, self._home))

    def _serves_what_stays(self, key: ObjectKey) -> bool:
        users = self._own.users.get(key, ())
        if users or not is_kubernetes_group(group_and_kind(key.kind)[0]) or key.namespace in ("", "kube-system"):
            return bool(users) and key != CUSTOM_DNS and self._arriving.isdisjoint(users)
        beside = [workload for workload in self._own.workloads if workload.namespace == key.namespace]
        return bool(beside) and self._arriving.isdisjoint(beside)

    def _would_open_a_service(self, key: ObjectKey) -> bool:
        """Another controller ignores the annotations for a login or an allow list. A policy can name the route that it protects."""
        if key.kind not in ROUTE_KINDS:
            return False
        source, target = (products.ingress for products in self._home.products)
        prefix = _OF_A_CONTROLLER.get(source) if source != target and source not in self._products else None
        is_ignored = prefix is not None and any(name.startswith(prefix) for name in ObjectMeta(self._assignment.objects[key]).annotations)
        policies = (other for other in self._assignment.companions_of(key) if short_kind(other).endswith("Policy"))
        return is_ignored or any(map(self.reason_for, policies))

    def _grants_to_nobody(self, key: ObjectKey) -> bool:
        accounts = (subject for subject in subjects_of(key, self._assignment.objects[key]) if subject.kind == "ServiceAccount")
        for account in accounts:
            is_with_platform = account in self._assignment.objects and self._assignment.places[account].assignment != "left-behind"
            if not is_with_platform or self._serves_what_stays(account):
                return True
        return False

    def _could_refuse_the_platform(self, key: ObjectKey) -> bool:
        """With Cilium, an `ipBlock` admits no node and no Pod. Without that policy, the others of its namespace would refuse more."""
        return key.kind in _WEBHOOKS or (key.kind == "NetworkPolicy" and key.namespace in self._with_address_blocks)

    @cached_property
    def _with_address_blocks(self) -> set[str]:
        policies = (key for key in self._own.keys if key.kind == "NetworkPolicy")
        return {key.namespace for key in policies if any("ipBlock" in peer for peer in peers(self._assignment.objects[key]))}

    @cached_property
    def _arriving(self) -> set[ObjectKey]:
        """The workloads that Talos has or can get, in this or another form."""
        products = {*self._products, *components(self._home.on_talos), "coredns"}
        deployers = {release.deployer for release in self._releases} - {None}
        arriving = set(self._undecided)
        for key in self._own.workloads:
            if self._assignment.platform.get(key) in products or self._assignment.places[key].apps or deployer_of(key, self._home) in deployers:
                arriving.add(key)
        return arriving

    def _controller_of(self, ingress: ObjectKey) -> str:
        manifest = self._assignment.objects[ingress]
        name = value_at(manifest, "spec.ingressClassName") or ObjectMeta(manifest).annotations.get("kubernetes.io/ingress.class", "")
        return str(value_at(self._assignment.objects.get(ObjectKey("IngressClass", "", name)), "spec.controller") or name)

    def _content(self, key: ObjectKey) -> dict[str, Any]:
        return {field: value for field, value in self._assignment.objects[key].items() if field not in ("apiVersion", "metadata", "status")}
