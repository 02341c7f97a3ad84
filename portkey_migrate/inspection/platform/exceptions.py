"""The reasons for which an object of the platform stays on K3s, or is copied only at its end. Any other one is copied before the apps."""

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import cached_property
from itertools import chain

from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind
from portkey_migrate.core.model.known_products import ROWS, Product, of_driver
from portkey_migrate.inspection.assignment.api_calls import EXTENSIONS, services_behind
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import ObjectMeta, is_custom, products_of, short_kind
from portkey_migrate.inspection.assignment.references import subjects_of
from portkey_migrate.inspection.network.route_addresses import GATEWAY, GATEWAY_CLASS
from portkey_migrate.inspection.network.routes import GATEWAY_API, ROUTE_KINDS
from portkey_migrate.inspection.objects.writers import BY_HAND, FROM_OTHER_OBJECTS, writer_of
from portkey_migrate.inspection.platform.components import Component, Terms, Way, installs, product_names
from portkey_migrate.inspection.platform.origins import Origins
from portkey_migrate.inspection.storage import longhorn_settings
from portkey_migrate.systems.kube.listings import IS_CERTIFICATE

ARGOCD_SECRET = "argocd.argoproj.io/secret-type"  # noqa: S105 (the name of a label)
#: The controllers that give a route a name or a tunnel at a provider.
_PUBLISHES_ELSEWHERE = re.compile("|".join(product.publishes_as for product in ROWS if product.publishes_as))


class Exceptions:
    """`candidates`: the objects that are copied unless a reason applies."""

    def __init__(
        self, assignment: Assignment, terms: Terms, origins: Origins, components: Sequence[Component], candidates: Collection[ObjectKey]
    ) -> None:
        self._assignment = assignment
        self._terms = terms
        self._origins = origins
        self._components = components
        self._candidates = candidates
        #: The first row that fits gives the reason.
        self._table: Sequence[tuple[Callable[[ObjectKey], bool], str]] = (
            (self._is_bound_to_nodes, "they are bound to nodes or disks of K3s"),
            (self._lacks_its_driver, "Talos lacks their driver"),
            (self._has_defaults_of_longhorn, "Longhorn's chart makes them from its values and the overrides"),
            (self._lacks_its_controller, "Talos lacks their controller, or has one with its own settings"),
            (self._serves_what_stays, "they exist for a component that Talos does not get"),
            (self._lacks_its_protection, "Talos would serve them without their protection"),
            (self._grants_to_nobody, "whoever creates their account on Talos would get their rights"),
        )

    def reason_for(self, key: ObjectKey) -> str:
        """Why an object stays on K3s; "" if it can be copied. `migrate init` adds the reasons for which it needs the whole plan."""
        # Only `leave-behind` gives up a NetworkPolicy (docs/guides/platform.md).
        of_the_plan = "" if key.kind == "NetworkPolicy" else self._terms.not_copied.get(key.as_in_plans, "")
        return next((reason for applies, reason in self._table if applies(key)), of_the_plan)

    def could_act_twice(self, key: ObjectKey) -> bool:
        """Whether both clusters would act on an outside system with an object. This decides only when it is copied."""
        manifest = self._assignment.objects[key]
        if self._terms.moves_at_once:
            return False
        if key.kind in (*ROUTE_KINDS, GATEWAY):
            return bool(_PUBLISHES_ELSEWHERE.search(self._controller_of(key))) or any(map(self.could_act_twice, self._policies_of(key)))
        if not is_custom(key):
            return ObjectMeta(manifest).labels.get(ARGOCD_SECRET) == "cluster"
        if products := products_of(key):
            return any(product.acts_through(short_kind(key)) for product in products)
        unknown = (component for component in self.controllers_of(key) or self._components_by_group.get("*", []) if not component.products)
        return any(self._has_credentials(key, *component.workloads) for component in unknown)

    def is_served_by_rook(self, key: ObjectKey) -> bool:
        driver = str(self._assignment.objects[key].get("provisioner"))
        is_installed = any(installs(task, "rook", "rook-ceph") for task in self._terms.tasks if task.commands.run)
        return is_installed and driver.endswith((".rbd.csi.ceph.com", ".cephfs.csi.ceph.com"))  # ceph-csi has them without a prefix

    def _is_bound_to_nodes(self, key: ObjectKey) -> bool:
        manifest = self._assignment.objects[key]
        if key.kind == "StorageClass":
            return bool(value_at(manifest, "parameters.nodePath")) or str(manifest.get("provisioner")).endswith("no-provisioner")
        return key.kind == "RuntimeClass"

    def _lacks_its_driver(self, key: ObjectKey) -> bool:
        if key.kind != "StorageClass" or self.is_served_by_rook(key):
            return False
        manifest = self._assignment.objects[key]
        driver = str(manifest.get("provisioner"))
        product, _ = of_driver(driver)
        copied = [component for component in self._components if component.way is Way.COPIED]
        if any(self._serves_driver(component, driver) for component in copied):
            return False
        is_there = any(other.get("provisioner") == driver for other in self._terms.on_talos.list("StorageClass"))
        is_planned = product is not None and product.name != "rook" and self._arrives(product)
        return not (is_planned or is_there) or bool(value_at(manifest, "parameters.clusterID"))

    def _serves_driver(self, component: Component, driver: str) -> bool:
        programs = self._assignment.programs_of(*component.workloads)
        definition = ObjectKey("CSIDriver", "", driver)
        is_its_driver = definition in self._candidates and not set(component.workloads).isdisjoint(self._origins.workloads_of_its_chart(definition))
        return is_its_driver or any(driver in str((program.spec, program.pods.get("volumes"))) for program in programs)

    def _has_defaults_of_longhorn(self, key: ObjectKey) -> bool:
        return key.kind == "ConfigMap" and key.name in longhorn_settings.CONFIG_MAPS

    def _has_credentials(self, *keys: ObjectKey) -> bool:
        """Whether these objects name a Secret that comes from outside, and is neither a certificate nor a login at a registry."""
        pods = chain.from_iterable(map(self._assignment.pods_of, keys))
        logins = {login.get("name") for template in pods for login in template.spec.get("imagePullSecrets") or ()}
        companions = chain.from_iterable(map(self._assignment.companions_of, keys))
        secrets = (self._assignment.objects[key] for key in companions if key.kind == "Secret" and key.name not in logins)
        return any(writer_of(secret) in (BY_HAND, *FROM_OTHER_OBJECTS) and not secret.get(IS_CERTIFICATE) for secret in secrets)

    def _lacks_its_controller(self, key: ObjectKey) -> bool:
        """Cilium, MetalLB and Rook get their settings for Talos from the plan. Monitors and rules do nothing without their Prometheus."""
        group, kind = group_and_kind(key.kind)
        if key.kind in ("IngressClass", GATEWAY, GATEWAY_CLASS):
            return any(name in self._controller_of(key) for name in product_names(self._components, Way.LEFT))
        if not is_custom(key) or group == GATEWAY_API:
            return False
        products = products_of(key)
        if acting := [product for product in products if product.acts_through(kind)]:
            return any(product.by_chart or not self._arrives(product) for product in acting)
        if products:
            return not (any(map(self._arrives, products)) or group in self._copied_groups)
        controllers = self.controllers_of(key)
        return bool(controllers) and not any(component.way in (Way.COPIED, Way.OWN) for component in controllers)

    def _arrives(self, product: Product) -> bool:
        """Whether Talos has a product, or gets it."""
        arriving = (component for component in self._components if component.way in (Way.COPIED, Way.OWN))
        return any(product in component.products for component in arriving) or any(installs(task, *product.words) for task in self._terms.tasks)

    def controllers_of(self, key: ObjectKey) -> list[Component]:
        """The components that are known to serve a custom resource, or whose roles name its API group."""
        if products := products_of(key):
            return [component for component in self._components if any(product in component.products for product in products)]
        return self._components_by_group.get(group_and_kind(key.kind)[0], [])

    def _serves_what_stays(self, key: ObjectKey) -> bool:
        if key.kind in EXTENSIONS and (services := services_behind(self._assignment.objects[key])):
            return any(service not in self._candidates or self._serves_what_stays(service) for service in services)
        users = self._users.get(key, ())
        if users or is_custom(key) or key.namespace in ("", "kube-system"):
            return bool(users) and self._arriving.isdisjoint(users)
        beside = [workload for workload in self._workloads if workload.namespace == key.namespace]
        return bool(beside) and self._arriving.isdisjoint(beside)

    def _lacks_its_protection(self, key: ObjectKey) -> bool:
        return key.kind in ROUTE_KINDS and any(map(self.reason_for, self._policies_of(key)))

    def _policies_of(self, route: ObjectKey) -> list[ObjectKey]:
        """The custom resources that name a route or that it names, such as a policy that protects it."""
        custom = (key for key in self._assignment.companions_of(route) if is_custom(key) and key.kind not in (*ROUTE_KINDS, GATEWAY))
        return [key for key in custom if key not in self._assignment.index.owners]

    def _grants_to_nobody(self, key: ObjectKey) -> bool:
        """A chart can bind an account that it never creates, and its deployer would bring the binding anyway."""
        if self._arriving.intersection((*self._users.get(key, ()), *self._origins.workloads_of_its_chart(key))):
            return False
        places = self._assignment.places
        accounts = (subject for subject in subjects_of(key, self._assignment.objects[key]) if subject.kind == "ServiceAccount")
        return any(one not in places or places[one].assignment == "left-behind" or self._serves_what_stays(one) for one in accounts)

    @cached_property
    def _copied_groups(self) -> set[str]:
        return {key.name.partition(".")[2] for key in self._candidates if key.kind == "CustomResourceDefinition"}

    @cached_property
    def _components_by_group(self) -> Mapping[str, list[Component]]:
        return grouped((group, component) for component in self._components for group in self._groups_in_roles_of(component))

    def _groups_in_roles_of(self, component: Component) -> set[str]:
        roles = self._origins.reached(component.workloads, ("ServiceAccount", "RoleBinding", "ClusterRoleBinding", "Role", "ClusterRole"))
        rules = chain.from_iterable(self._assignment.objects[role].get("rules") or () for role in roles)
        return {group for rule in rules for group in rule.get("apiGroups") or ()}

    @cached_property
    def _workloads(self) -> list[ObjectKey]:
        installed = (self._assignment.apps[name].workloads for name in self._terms.installed_apps if name in self._assignment.apps)
        return list(chain(*(component.workloads for component in self._components), *installed))

    @cached_property
    def _users(self) -> Mapping[ObjectKey, list[ObjectKey]]:
        """The workloads of the platform that need an object, or for which it exists."""
        return grouped((key, workload) for workload in self._workloads for key in self._origins.reached([workload]))

    @cached_property
    def _arriving(self) -> set[ObjectKey]:
        """The workloads that Talos has or gets, in this or another form."""
        staying = (component.workloads for component in self._components if component.way not in (Way.COPIED, Way.OWN))
        return set(self._workloads).difference(*staying)

    def _controller_of(self, key: ObjectKey) -> str:
        objects = self._assignment.objects
        manifest = objects[key]
        if key.kind == GATEWAY:
            manifest = objects.get(ObjectKey(GATEWAY_CLASS, "", str(value_at(manifest, "spec.gatewayClassName"))), manifest)
        name = value_at(manifest, "spec.ingressClassName") or ObjectMeta(manifest).annotations.get("kubernetes.io/ingress.class", "")
        manifest = objects.get(ObjectKey("IngressClass", "", name), manifest)
        return str(value_at(manifest, "spec.controller") or value_at(manifest, "spec.controllerName") or name)
