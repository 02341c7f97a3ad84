"""Looks on Talos for the counterpart of each object that is not copied because a controller makes it again, or because Talos has its own.

It does not ask which rule has given that fate, so a wrong rule ends in a refusal and not in a loss.
"""

from difflib import SequenceMatcher
from functools import cached_property

from portkey_migrate.apps.gitops.absent_deployers import reason_against_deployer
from portkey_migrate.apps.platform.carried import CLUSTER_ISSUER, SECRET_STORE
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.known_products import products_of_kind
from portkey_migrate.inspection.assignment.deployers import is_deployer
from portkey_migrate.inspection.assignment.field_managers import kubectl_creators
from portkey_migrate.inspection.assignment.objects import CLAIM, ClusterObjects, ObjectIndex, ObjectMeta, is_custom, products_of, short_kind, unmarked
from portkey_migrate.inspection.objects import writers
from portkey_migrate.inspection.objects.object_rules import cleaned, comparable
from portkey_migrate.inspection.platform.components import Component, Way, runs_on_talos
from portkey_migrate.inspection.platform.fates import DEFINITION, Fates, is_setting_in_any_chart
from portkey_migrate.inspection.platform.one_cluster import has_kind_of_one_cluster, is_built_in, is_state

#: Their controllers make them for one revision, one run or one volume. PVCs have checks of their own.
_PASSING = ("Pod", "ReplicaSet", "Job", "EndpointSlice", "ResourceClaim", CLAIM, "PersistentVolume")
#: Without these, a Secret of Talos works until it expires or changes.
RENEWING_KINDS = ("Certificate", "Issuer.cert-manager.io", CLUSTER_ISSUER, writers.EXTERNAL_SECRET, "SecretStore.external-secrets.io", SECRET_STORE)


class Counterparts:
    """The objects of Talos that stand for those of K3s."""

    def __init__(self, fates: Fates, on_talos: ClusterObjects, context: Context) -> None:
        self._fates = fates
        self._assignment = fates.assignment
        self._on_talos = on_talos
        self._context = context

    def is_lacking(self, key: ObjectKey) -> bool:
        """Whether nothing stands for an object whose name Talos does not have."""
        if self._describes_one_cluster(key):
            return False
        if key in self._assignment.index.owners and key not in self._assignment.index.workloads:
            return self._is_expected_of_its_owner(key) and not self._is_renamed(key)
        if is_deployer(key):
            return not reason_against_deployer(key, self._context)
        return not (self._is_part_of_an_api(key) or self._is_part_of_a_component(key))

    def _describes_one_cluster(self, key: ObjectKey) -> bool:
        """K3s brings no custom resource of another product, and nothing that kubectl has created."""
        if has_kind_of_one_cluster(key) or is_state(key, self._assignment) or key.kind == "HelmChartConfig":
            return True
        manifest = self._assignment.objects[key]
        is_certain = key.kind == DEFINITION or "kubernetes.io/bootstrapping" in ObjectMeta(manifest).labels
        is_of_the_owner = is_custom(key) or (kubectl_creators(manifest) and not is_certain)
        return not is_of_the_owner and is_built_in(key, self._assignment)

    def _is_expected_of_its_owner(self, key: ObjectKey) -> bool:
        """An operator also makes custom resources for single runs, such as backups. What its owner needs shows in the health of that one."""
        owner = self._assignment.index.owners[key]
        is_lasting = key.kind in RENEWING_KINDS or not (is_custom(key) or key.kind in _PASSING)
        has_own_name = "generateName" not in self._assignment.objects[key]["metadata"]
        return is_lasting and has_own_name and owner.kind not in _PASSING and not is_state(owner, self._assignment) and self.has_same_owner(key)

    def has_same_owner(self, key: ObjectKey) -> bool:
        """Whether Talos has what an object is made from. Otherwise that one is missing itself, or was changed there on purpose."""
        top = self._assignment.index.top(key)
        if top not in self._on_talos:
            return False
        contents = (comparable(top.kind, cleaned(top.kind, objects[top])) for objects in (self._assignment.objects, self._on_talos))
        on_k3s, on_talos = ({path: value for path, value in content.items() if not path.startswith("metadata.")} for content in contents)
        return on_k3s == on_talos

    def _is_renamed(self, key: ObjectKey) -> bool:
        """Whether the owner has made this object under another name on Talos. A name can end with a hash or a UID.

        Each new name stands for one object of K3s, the one whose name is most like it.
        """
        top = self._assignment.index.top(key)
        on_k3s = (child for child in self._assignment.index.children.get(top, ()) if child.kind == key.kind)
        unpaired = sorted(child for child in on_k3s if child not in self._on_talos and self._is_expected_of_its_owner(child))
        for child in sorted(self._talos.children.get(top, ())):
            if unpaired and child.kind == key.kind and child not in self._assignment.objects:
                unpaired.remove(max(unpaired, key=lambda old: SequenceMatcher(a=old.name, b=child.name).ratio()))
        return key not in unpaired

    def _is_part_of_an_api(self, key: ObjectKey) -> bool:
        """Whether an object is a CRD of a product or group that Talos has, or guards such CRDs. Custom resources are looked for themselves."""
        beside = self._fates.deployed_by(self._assignment.deployers.release_of(key)) if key.kind.startswith("ValidatingAdmissionPolicy") else [key]
        groups = {other.name.partition(".")[2] for other in beside if other.kind == DEFINITION}
        of_talos = [product for component in self._fates.components if component.way is Way.OWN for product in component.products]
        is_of_its_product = any(product in of_talos for group in groups for product in products_of_kind(group))
        return is_of_its_product or any(other.name.partition(".")[2] in groups for other in self._talos.of_kind(DEFINITION))

    def _is_part_of_a_component(self, key: ObjectKey) -> bool:
        """Whether an object was installed with a component that Talos has in another form. If that does not run, its workloads are missing."""
        if key in self._assignment.index.workloads and is_custom(key):
            return bool(self._on_talos.list(key.kind))
        if key in self._assignment.index.workloads:
            return any(key in component.workloads and self._runs(component) for component in self._fates.components)
        is_set_by_the_plan = any(product.by_chart and product.acts_through(short_kind(key)) for product in products_of(key))
        if is_setting_in_any_chart(key) and not is_set_by_the_plan:
            return False
        if key.kind == "StorageClass":
            return self._assignment.objects[key].get("provisioner") in (one.get("provisioner") for one in self._on_talos.list("StorageClass"))
        return self._assignment.deployers.nearest(key) in self._deployers_of_replaced or key in self._parts_of_replaced

    def _runs(self, component: Component) -> bool:
        return runs_on_talos(component, self._assignment, ClusterObjects.from_manifests(self._talos.objects.values()))

    @cached_property
    def _talos(self) -> ObjectIndex:
        return ObjectIndex(ClusterObjects.from_manifests(map(unmarked, self._on_talos.values())))

    @cached_property
    def _replaced(self) -> list[ObjectKey]:
        """The workloads that are not copied, because Talos has their component or gets their chart."""
        return [key for component in self._fates.components if component.way is Way.OWN for key in component.workloads]

    @cached_property
    def _deployers_of_replaced(self) -> set[ObjectKey | None]:
        return set(map(self._assignment.deployers.nearest, self._replaced)) - {None}

    @cached_property
    def _parts_of_replaced(self) -> set[ObjectKey]:
        return self._fates.origins.parts_of(self._replaced)
