"""Gives each object of K3s exactly one fate. The copy of the platform is what remains: all that no app has, and that no reason keeps on K3s.

Collecting the objects of each component would miss some: kubectl keeps no list, and the CRDs of a chart can be in no release.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import chain
from typing import Literal, NamedTuple

from portkey_migrate.core.cluster.names import MADE_BY
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Task, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind
from portkey_migrate.core.model.known_products import PRODUCTS, Product, products_of_kind
from portkey_migrate.core.model.tasks import COPY_WHAT_ACTS_OUTSIDE
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.deployers import DEPLOYER_KINDS, K3S_CHART, is_deployer
from portkey_migrate.inspection.assignment.objects import CLAIM, ObjectMeta, is_common_namespace, is_custom, products_of, short_kind
from portkey_migrate.inspection.network.routes import ROUTE_KINDS
from portkey_migrate.inspection.nodes.node_liveness import claims_of
from portkey_migrate.inspection.objects.address_requests import requests_of
from portkey_migrate.inspection.objects.object_rules import is_still_to_copy, is_unknown
from portkey_migrate.inspection.objects.writers import SEALING_KEY, original_of
from portkey_migrate.inspection.platform.components import Component, Terms, Way, components_of
from portkey_migrate.inspection.platform.exceptions import ARGOCD_SECRET, Exceptions
from portkey_migrate.inspection.platform.one_cluster import is_state
from portkey_migrate.inspection.platform.origins import Origins, is_helm_revision
from portkey_migrate.inspection.storage.nfs import share_of
from portkey_migrate.systems.helm import texts_in
from portkey_migrate.systems.kube import cluster_role, journal_secrets
from portkey_migrate.systems.kube.catalog import kind_of

DEFINITION = "CustomResourceDefinition"
CUSTOM_DNS = ObjectKey("ConfigMap", "kube-system", "coredns-custom")
_PARENTS = (*DEPLOYER_KINDS, "ApplicationSet")
_NEEDED = ("Secret", "ConfigMap", "ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding", "PriorityClass")
_MAKERS = ("ExternalSecret", "SealedSecret", "Certificate", "Issuer", "SecretStore")
_GENERATORS = ".generators.external-secrets.io"
_RUNS_ONCE = ("Job", "Pod", "ReplicationDestination", "VolumeSnapshot")


class Fate(NamedTuple):
    """What becomes of an object. Without a `way`, the plan does not say."""

    way: Literal["moves", "copied", "recreated", "replaced", "stays", ""]
    reason: str = ""
    suits_git: bool = True  # False: GitOps on Talos must not create the object


_MOVES, _COPIED, _RECREATED = Fate("moves"), Fate("copied"), Fate("recreated")


class Fates:
    """The fates of the objects of K3s under the terms of a plan."""

    def __init__(self, assignment: Assignment, terms: Terms) -> None:
        self.assignment = assignment
        self.terms = terms
        self.components = components_of(assignment, terms)
        self.origins = Origins(assignment, terms.tasks)
        self._named = named_in_copies(terms.tasks)
        self._has_last_task = any(task.method == COPY_WHAT_ACTS_OUTSIDE for task in terms.tasks)
        self._component_of = {**dict.fromkeys(component.workloads, component) for component in self.components}
        self._settled = {key: fate for key in assignment.objects if (fate := self._settle(key)) is not None}
        #: What is copied unless an exception applies.
        self.candidates = {key for key in assignment.objects if key not in self._settled and key.kind != "Namespace"}
        self.exceptions = Exceptions(assignment, terms, self.origins, self.components, self.candidates)

    def of(self, key: ObjectKey) -> Fate:
        if key in self._named or (self.terms.has_copy_task and key in self._copied) or (self._has_last_task and key in self.last):
            return _COPIED
        if key in self._copied or key in self.last:
            return Fate("", "no task copies them") if is_still_to_copy(self.terms.on_talos.get(key)) else Fate("replaced", "Talos has its own")
        if key.kind == "Namespace":
            return self._of_namespace(key)
        if reason := self.staying.get(key):  # Git may bring what the plan only keeps from acting twice
            return Fate("stays", reason, reason == self.terms.not_copied.get(key.as_in_plans) and self.exceptions.could_act_twice(key))
        owner = self.assignment.index.top(key)
        of_owner = self.of(owner) if owner != key and self._settled[key] is _RECREATED else _RECREATED
        return of_owner if of_owner.way in ("stays", "replaced") else self._settled[key]

    @cached_property
    def to_copy(self) -> set[ObjectKey]:
        """The objects of the task `copy-platform`. A task that names one in its `copies` decides when that comes."""
        return self._copied - self._named - self.later_revisions

    @cached_property
    def last(self) -> set[ObjectKey]:
        """The objects of the task `copy-what-acts-outside`."""
        return self.with_needs(key for key, reason in self._reasons.items() if not reason and key not in self._copied) - self._copied - self._named

    @cached_property
    def later_revisions(self) -> set[ObjectKey]:
        """The revisions of the Helm releases that Talos gets only in part. Helm would create the rest, such as a second Alertmanager."""
        in_part = {release for release, keys in self._by_release.items() if any(map(self._comes_later_or_never, keys))}
        return {key for key in self._copied & self.candidates if is_helm_revision(self.assignment.objects[key]) and self._release_of(key) in in_part}

    @cached_property
    def staying(self) -> Mapping[ObjectKey, str]:
        """The owner's objects beside the platform that are not copied, each with the reason."""
        arriving = self._copied | self._named | self.last
        return {key: reason for key, reason in self._reasons.items() if reason and key not in arriving}

    @cached_property
    def _releases_of_talos(self) -> set[ObjectKey | None]:
        """The Helm releases without workloads whose API groups Talos has from elsewhere. Two versions of one API must not be mixed."""
        own = (manifest for manifest in self.terms.on_talos.list(DEFINITION) if MADE_BY not in ObjectMeta(manifest).annotations)
        of_talos = {ObjectMeta(manifest).name.partition(".")[2] for manifest in own}
        groups = grouped((self._release_of(key), key.name.partition(".")[2]) for key in self.assignment.index.of_kind(DEFINITION))
        return {release for release, names in groups.items() if of_talos.issuperset(names)} - {None, *self._releases_with_workloads}

    def address_requests(self, key: ObjectKey) -> list[str]:
        """The fields that the copy of an object lacks for good."""
        is_copied = key in self.candidates and self.of(key) is _COPIED
        return requests_of(self.assignment.objects[key], moves_at_once=self.terms.moves_at_once) if is_copied else []

    def deployed_by(self, deployer: ObjectKey | None) -> list[ObjectKey]:
        """The objects of a Helm release or of a HelmRelease."""
        return self._by_release.get(deployer, [])

    # ---- what is not copied, whatever its content ----

    def _settle(self, key: ObjectKey) -> Fate | None:
        """The fate of an object that is no candidate for the copy. The first question with an answer decides."""
        if key in self.assignment.index.made_by_migrate or key.name == cluster_role.NAME or journal_secrets.holds_a_copy(*key):
            return Fate("stays", "they belong to this migration")
        if key.kind == "Namespace" or (key == CUSTOM_DNS and self._by_the_plan(key) is None):  # CoreDNS mounts that one, but it is the owner's
            return None
        questions = (self._by_the_plan, self._by_its_maker, self._by_its_kind, self._by_its_place)
        return next(filter(None, (question(key) for question in questions)), None)

    def _by_the_plan(self, key: ObjectKey) -> Fate | None:
        """The move of an installed app copies only its data."""
        place = self.assignment.places[key]
        is_stopped_and_moved = bool(place.apps) and self.assignment.is_essential(key) and key.kind not in ROUTE_KINDS
        if set(place.apps).difference(self.terms.installed_apps) or is_stopped_and_moved:
            return _RECREATED if any(key in self._created[name] for name in place.apps) else _MOVES
        if place.assignment == "left-behind":
            return Fate("stays", "the plan has them in `leave-behind`", suits_git=key.kind == CLAIM)
        component = self._component_of.get(key)
        return _of_component(component) if component is not None and component.way is not Way.COPIED else None

    def _by_its_maker(self, key: ObjectKey) -> Fate | None:
        labels = ObjectMeta(self.assignment.objects[key]).labels
        if self.origins.is_of_the_cluster(key):
            return Fate("replaced", "each cluster has its own", suits_git=not is_custom(key))
        if SEALING_KEY in labels or labels.get(ARGOCD_SECRET, "cluster") != "cluster":
            return _COPIED  # by `seed-gitops-keys` and `copy-applications`
        return _RECREATED if self.origins.is_made_again(key) else None

    def _by_its_kind(self, key: ObjectKey) -> Fate | None:
        if key.kind in (K3S_CHART, "HelmChartConfig"):
            return Fate("replaced", "Talos has no such kind, so Helm manages their releases", suits_git=False)
        # Argo CD would create a project `default` that permits everything as soon as it starts.
        if is_deployer(key) and (key.kind, key.name) != ("AppProject", "default"):
            return Fate("replaced", "the Talos directory in Git has them, unless `migrate git` names a reason")
        if self.assignment.places[key].assignment == "unassigned" and self.assignment.is_essential(key):
            return Fate("", "they are in no app")
        return Fate("stays", "they have run already", suits_git=key.kind != "ReplicationDestination") if key.kind in _RUNS_ONCE else None

    def _by_its_place(self, key: ObjectKey) -> Fate | None:
        """The chart of Rook renders a StorageClass only with its pool, which Talos does not get."""
        is_of_ceph = str(self.assignment.objects[key].get("provisioner")).endswith("csi.ceph.com")
        if self.origins.comes_with_a_chart(key) and not is_of_ceph:
            return Fate("replaced", "a task installs their chart", suits_git=False)
        if (component := self._uncopied_component_of(key)) is not None:
            return _of_component(component)
        if self._is_left_with_its_release(key):
            return Fate("replaced", "Talos has the CRDs of their release from elsewhere", suits_git=False)
        return self._by_its_release(key) if is_helm_revision(self.assignment.objects[key]) else self._by_its_use(key)

    def _by_its_release(self, revision: ObjectKey) -> Fate | None:
        """A release without workloads is taken or left as a whole. K3s has the CRDs of Traefik in one."""
        release = self._release_of(revision)
        parts = [key for key in self.deployed_by(release) if not is_helm_revision(self.assignment.objects[key])]
        fates = (self._by_its_place(key) for key in parts if key.kind == DEFINITION and release not in self._releases_with_workloads)
        return next(filter(None, fates), None) if parts else Fate("stays", "their Helm release has no objects")

    def _by_its_use(self, key: ObjectKey) -> Fate | None:
        """The copy of a workload brings its own PVCs along. They are empty, so their backups would replace good ones."""
        if key.kind in (CLAIM, "PersistentVolume", "ReplicationSource"):
            return Fate("stays", "the data of the platform is not copied", suits_git=key.kind != "ReplicationSource")
        if self.assignment.places[key].assignment != "unassigned":
            return None
        if key in self._of_unassigned_workloads:
            return Fate("stays", "their workload is in no app", suits_git=not is_unknown(key.kind))
        return Fate("stays", "they select no workload") if key.kind == "Service" and value_at(self.assignment.objects[key], "spec.selector") else None

    def _is_left_with_its_release(self, key: ObjectKey) -> bool:
        """Whether an object is part of a release of CRDs that Talos has. A CRD that it lacks is copied if K3s has objects of its kind."""
        if self._release_of(key) not in self._releases_of_talos:
            return False
        if key.kind != DEFINITION:
            return key.kind.startswith("ValidatingAdmissionPolicy")
        kinds = (kind_of(other.kind) for other in self.assignment.index.keys if is_custom(other))
        return key in self.terms.on_talos or not any(key.name == f"{kind.resource}.{kind.group}" for kind in kinds)

    def _of_namespace(self, key: ObjectKey) -> Fate:
        if self.assignment.places[key].apps:
            return _MOVES
        if is_common_namespace(key.name):
            return Fate("replaced", "each cluster has its own")
        has_copies = any(other.namespace == key.name for other in (*self._copied, *self._named))
        return _COPIED if has_copies else self._settled.get(key, Fate("stays", "nothing in them is copied"))

    def _uncopied_component_of(self, key: ObjectKey) -> Component | None:
        """The component that Talos has in another way, or not at all, and of which an object is a part."""
        if key.kind == "StorageClass":
            return self._uncopied_component_with([product for product in PRODUCTS.values() if key.name in product.storage_classes.split()])
        if key.kind == DEFINITION and (products := products_of_kind(key.name)):
            # The CRDs of a component that stays let the objects of apps and of other components arrive.
            is_needed = not any(product.resources_act_outside or product.by_chart for product in products)
            return self._uncopied_component_with(products, only_of_talos=is_needed)
        if key in self._parts_of_copies:
            return None
        workloads = self.origins.workloads_of_its_chart(key)
        if workloads and all(one in self._component_of and self._component_of[one].way is not Way.COPIED for one in workloads):
            component = self._component_of[workloads[0]]
            return None if component.way is Way.OWN and is_setting_in_any_chart(key) else component
        return None if workloads and self._release_of(key) else self._uncopied_parts.get(key)

    def _uncopied_component_with(self, products: Sequence[Product], *, only_of_talos: bool = False) -> Component | None:
        """A component with one of these products, unless a component with one of them is copied."""
        having = [component for component in self.components if any(product in component.products for product in products)]
        if any(component.way is Way.COPIED for component in having):
            return None
        return next((component for component in having if component.way is Way.OWN or not only_of_talos), None)

    def _comes_later_or_never(self, key: ObjectKey) -> bool:
        if key in self._copied or key in self._named or "helm.sh/hook" in ObjectMeta(self.assignment.objects[key]).annotations:
            return False
        return key.kind in _PARENTS or key in self.last or self.of(key).way in ("moves", "stays")

    # ---- what the copied objects need ----

    @cached_property
    def _reasons(self) -> Mapping[ObjectKey, str]:
        return {key: self.exceptions.reason_for(key) for key in sorted(self.candidates)}

    @cached_property
    def _copied(self) -> set[ObjectKey]:
        """Without its Secret, a Certificate would be issued again, and an ExternalSecret would generate new values."""
        wanted = self.with_needs(key for key, reason in self._reasons.items() if not (reason or self.exceptions.could_act_twice(key)))
        made = (key for key in self.assignment.index.of_kind("Secret") if not wanted.isdisjoint(self._makers_of(key)))
        wanted |= self.with_needs(made) | self._originals_of_mirrors()
        return wanted.union(filter(None, map(self.assignment.external.endpoints_of, wanted)))

    def with_needs(self, keys: Iterable[ObjectKey]) -> set[ObjectKey]:
        """These objects with their Secrets, accounts and PVCs, and with what keeps those Secrets up to date."""
        found: set[ObjectKey] = set()
        waiting = list(keys)
        while waiting:
            found.add(key := waiting.pop())
            waiting += (need for need in set(self._needs_of(key)) - found if self._is_copied_with(need, key))
        return found

    def _makers_of(self, secret: ObjectKey) -> list[ObjectKey]:
        return [key for key in self.assignment.companions_of(secret) if short_kind(key) in _MAKERS]

    def _originals_of_mirrors(self) -> set[ObjectKey]:
        """The Secrets that others mirror come before any mirror. What makes the Secret of an app comes with that app."""
        objects = self.assignment.objects
        originals = {original_of(objects[key]) for key in self.assignment.index.of_kind("Secret")}
        present = {key for key in originals if key is not None and key in objects}
        return present | self.with_needs(key for key in present if not self.assignment.places[key].apps)

    def _needs_of(self, key: ObjectKey) -> Iterator[ObjectKey]:
        yield from self.assignment.companions_of(key)
        yield from (child for child in self.assignment.index.children.get(key, ()) if self._may_hold_a_key(child))
        secrets = self.assignment.index.of_kind("Secret")
        manifest = self.assignment.objects[key]
        spec = manifest.get("spec") or manifest.get("parameters")
        if spec and not key.namespace and key.kind not in (*_NEEDED, "PersistentVolume"):  # its Secrets are in the namespace of its controller
            products = {product.name for product in products_of_kind(key.kind)}
            namespaces = {*products, *(workload.namespace for workload, name in self.assignment.platform.items() if name in products)}
            words = set(texts_in(spec))
            yield from (secret for secret in secrets if secret.name in words and secret.namespace in namespaces | words)
        if store := value_at(spec, "provider.kubernetes.remoteNamespace"):
            yield from (secret for secret in secrets if secret.namespace == store and not is_helm_revision(self.assignment.objects[secret]))

    def _is_copied_with(self, key: ObjectKey, user: ObjectKey) -> bool:
        """A route needs its Middleware also if that belongs to an app."""
        index = self.assignment.index
        if self.origins.is_of_the_cluster(key) or self.origins.comes_with_a_chart(key):
            return False
        if key in index.owners and index.owners[key] not in self._makers_of(key):
            return self._may_hold_a_key(key)
        if key.kind == CLAIM:
            return user in index.workloads and not self.assignment.places[key].apps and _is_mounted_by_name(key, user, self.assignment)
        if key.kind == "PersistentVolume":
            return self._is_root_of_a_provisioner(key, user)
        is_setting = is_custom(key) and short_kind(key) in (*_MAKERS, "Middleware", "TLSOption")
        return key.kind in _NEEDED or key.kind.endswith(_GENERATORS) or (is_setting and not self.exceptions.reason_for(key))

    def _may_hold_a_key(self, key: ObjectKey) -> bool:
        """Whether an owned object can have what an unknown operator has generated once. What a Pod or a Job owns ends with it."""
        index = self.assignment.index
        is_lasting = key.kind in ("Secret", "ConfigMap") and index.owners[key].kind not in ("Pod", "Job", "ReplicaSet")
        return is_lasting and not products_of(index.top(key)) and not is_state(key, self.assignment)

    def _is_root_of_a_provisioner(self, volume: ObjectKey, claim: ObjectKey) -> bool:
        """The provisioners of both clusters make their directories in one NFS export."""
        users = (component for key, component in self._component_of.items() if claim in self.assignment.companions_of(key))
        return bool(share_of(self.assignment.objects[volume])) and any(one.products and one.products[0].drivers for one in users)

    # ---- indexes ----

    def _release_of(self, key: ObjectKey) -> ObjectKey | None:
        return self.assignment.deployers.release_of(key)

    @cached_property
    def _by_release(self) -> dict[ObjectKey | None, list[ObjectKey]]:
        keys = (key for key in self.assignment.index.keys if key not in self.assignment.index.owners)
        return grouped((release, key) for key in keys if (release := self._release_of(key)) and release != key)

    @cached_property
    def _releases_with_workloads(self) -> set[ObjectKey | None]:
        return set(map(self._release_of, self.assignment.index.workloads))

    @cached_property
    def _created(self) -> Mapping[str, set[ObjectKey]]:
        return {name: set(app.created) for name, app in self.assignment.apps.items()}

    @cached_property
    def _of_unassigned_workloads(self) -> set[ObjectKey]:
        return self.origins.reached(self.assignment.unaccounted())

    @cached_property
    def _parts_of_copies(self) -> set[ObjectKey]:
        return self.origins.reached([key for key, component in self._component_of.items() if component.way is Way.COPIED], (*_NEEDED, "Service"))

    @cached_property
    def _uncopied_parts(self) -> dict[ObjectKey, Component]:
        """A chart that a task installs tells exactly which objects it has."""
        found: dict[ObjectKey, Component] = {}
        for component in (component for component in self.components if component.way is not Way.COPIED):
            workloads = [key for key in component.workloads if not self.origins.comes_with_a_chart(key)]
            found |= dict.fromkeys(self.origins.parts_of(workloads), component)
        return found


def named_in_copies(tasks: Iterable[Task]) -> set[ObjectKey]:
    """The objects that these tasks have in `copies`."""
    return set(map(ObjectKey.parse, chain.from_iterable(task.copies for task in tasks)))


def _of_component(component: Component) -> Fate:
    fates = {
        Way.OWN: Fate("replaced", f"Talos has its own {component.name}"),
        Way.ABSENT: Fate("stays", f"`migrate` does not copy {component.name}"),
        Way.LEFT: Fate("stays", f"the plan leaves {component.name}"),
        Way.UNDECIDED: Fate("", f"the plan neither carries nor leaves {component.name}"),
    }
    return fates[component.way]._replace(suits_git=False)


def is_setting_in_any_chart(key: ObjectKey) -> bool:
    """If Talos has the component from another chart, that lacks these. It has monitors and routes of its own."""
    return is_custom(key) and group_and_kind(key.kind)[0] != "monitoring.coreos.com" and key.kind not in ROUTE_KINDS


def _is_mounted_by_name(claim: ObjectKey, workload: ObjectKey, assignment: Assignment) -> bool:
    """A StatefulSet makes the PVCs of its templates itself."""
    return any(claim.name in claims_of({"spec": pods.spec}) for pods in assignment.pods_of(workload))
