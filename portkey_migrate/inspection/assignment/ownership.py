"""Finds the users of each object: the apps, the platform, or workloads that are in no app.

References decide first. An object that nothing refers to goes by its Helm release, its name and labels, what deploys it, and its namespace.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping

from portkey_migrate.core.cluster.workloads import PROMETHEUS
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.deployers import DEPLOYER_KINDS, INSTANCE, Deployers
from portkey_migrate.inspection.assignment.external import ExternalServices
from portkey_migrate.inspection.assignment.objects import CLAIM, ObjectIndex, ObjectMeta, is_common_namespace, prefixes, short_kind
from portkey_migrate.inspection.assignment.platform_parts import is_platform_object
from portkey_migrate.inspection.assignment.references import POD_SELECTORS, References, subjects_of
from portkey_migrate.inspection.network.routes import ROUTE_KINDS, other_backends, rules_of

#: Users that are no apps. The name of an app cannot contain a colon.
PLATFORM, LEFT_BEHIND, NOBODY = ":platform", ":left-behind", ":unassigned"
_NAMING_LABELS = (INSTANCE, "app.kubernetes.io/name", "app")


class Ownership:
    """The users of each object.

    `workloads`: the users of each workload. `fixed`: objects whose user the plan names. `recorded`: objects that had a user when its move began.
    """

    def __init__(
        self,
        index: ObjectIndex,
        references: References,
        deployers: Deployers,
        workloads: Mapping[ObjectKey, Collection[str]],
        *,
        fixed: Mapping[ObjectKey, str],
        recorded: Mapping[ObjectKey, str],
    ) -> None:
        self._index, self._references, self._deployers = index, references, deployers
        self.users: dict[ObjectKey, set[str]] = {key: set(users) for key, users in workloads.items()}
        self.users |= {key: {PLATFORM} for key in index.made_by_migrate}
        of_platform = [key for key in index.keys if key not in workloads and is_platform_object(key, index)]
        self.users |= {key: {PLATFORM} for key in of_platform}
        self.users |= {key: {user} for key, user in fixed.items()}
        self._settled = set(self.users)
        self._by_place: dict[object, set[str]] = defaultdict(set)  # a namespace, release, deployer, name or label → the users of its workloads
        for key, users in workloads.items():
            self._note_workload(key, users)
        for key in (*workloads, *fixed):
            for user in tuple(self.users[key]):
                self._spread(user, self._companions(key))
        for key in of_platform:  # it can also name the volumes of apps, which does not make it their user
            self._spread(PLATFORM, (other for other in self._companions(key) if other.kind == "Secret" or index.top(other) == key))
        for key, user in recorded.items():
            if key in index.objects and key not in self.users:
                self._spread(user, [key])
        self._assign_deployers()
        # On Talos, these would give their roles to whoever creates an account of that name.
        for key in filter(self._binds_deleted_accounts, index.of_kind("RoleBinding", "ClusterRoleBinding")):
            self.users.setdefault(key, {PLATFORM})
        self._assign_the_rest()
        for key in of_platform:  # a Gateway needs a grant for a certificate in another namespace
            self._spread(PLATFORM, (other for other in self._companions(key) if short_kind(other) == "ReferenceGrant" and other not in self.users))

    def share_external_services(self, external: ExternalServices) -> None:
        """Gives an app the external Services of its routes. This comes last, so that the apps beside such a Service keep it."""
        for route in self._index.of_kind(*ROUTE_KINDS):
            for user in self.users.get(route, set()) - {PLATFORM, NOBODY}:
                services = external.behind(route)
                self._spread(user, services.difference(self.users) if user == LEFT_BEHIND else services)

    def _note_workload(self, key: ObjectKey, users: Collection[str]) -> None:
        labels = [ObjectMeta(self._index.objects[key]).labels, *(pods.labels for pods in self._index.workloads.get(key, ()))]
        names = {key.name, *users, *(found[label] for found in labels for label in _NAMING_LABELS if label in found)}
        release, source = self._deployers.release_of(key), self._deployers.source_of(key)
        for place in (key.namespace, release, source, *((key.namespace, name) for name in names)):
            if place is not None:
                self._by_place[place].update(users)

    def _companions(self, key: ObjectKey) -> Iterable[ObjectKey]:
        companions = self._references.companions.get(key, ())
        # Talos gets a Prometheus or a webhook of its own, but whether their data may end with K3s is the operator's decision.
        top = self._index.top(key)
        is_asked = top.kind == PROMETHEUS or (top in self._index.workloads and self._references.is_needed_by_both_clusters(top))
        return [companion for companion in companions if companion.kind != CLAIM] if is_asked and PLATFORM in self.users[top] else companions

    def _spread(self, user: str, keys: Iterable[ObjectKey], earlier: Collection[ObjectKey] = ()) -> None:
        """Adds a user to objects and to all that goes with them. `earlier`: objects whose users a better rule has found."""
        waiting = list(keys)
        while waiting:
            key = waiting.pop()
            if key not in self._settled and user not in self.users.get(key, ()) and not (key in earlier and user == PLATFORM):
                self.users.setdefault(key, set()).add(user)
                waiting += self._companions(key)

    def _assign_deployers(self) -> None:
        for key in self._index.of_kind(*DEPLOYER_KINDS, "Namespace"):
            users = self._by_place.get(key.name if key.kind == "Namespace" else key, set())
            is_common = key.kind == "Namespace" and is_common_namespace(key.name)
            for user in {PLATFORM} if is_common or not users else users:
                self._spread(user, [key])

    def _assign_the_rest(self) -> None:
        """Services come first, because their routes go with them."""
        index = self._index
        rest = [key for key in index.keys if key not in self.users and index.top(key) == key and key.kind not in (CLAIM, "PersistentVolume")]
        for keys in ([key for key in rest if key.kind == "Service"], [key for key in rest if key.kind != "Service"]):
            earlier = set(self.users)
            for key, users in [(key, self._guess(key)) for key in keys if key not in earlier]:
                # The platform of Talos would not bring such a route, so its hosts would end with K3s.
                leads_elsewhere = key.kind in ROUTE_KINDS and bool(other_backends(index.objects[key]))
                for user in set(users) - {PLATFORM} if leads_elsewhere else users:
                    self._spread(user, [key], earlier)

    def _binds_deleted_accounts(self, key: ObjectKey) -> bool:
        """Whether no subject of a binding that was made by hand exists. The account `default` shows that those of a namespace were read."""
        if self._deployers.release_of(key) or self._deployers.source_of(key):
            return False
        objects = self._index.objects
        subjects = subjects_of(key, objects[key])
        return bool(subjects) and all(subject not in objects and subject._replace(name="default") in objects for subject in subjects)

    def _guess(self, key: ObjectKey) -> Collection[str]:
        """The users of an object to which no workload refers."""
        manifest, by_place = self._index.objects[key], self._by_place
        if release := by_place.get(self._deployers.release_of(key)):
            return {PLATFORM} if PLATFORM in release else release
        neighbours = by_place.get(key.namespace, set())
        if _acts_on_namespace(key, manifest):
            return neighbours or {PLATFORM}
        source = self._deployers.source_of(key)
        backends = [backend.service for rule in rules_of(key, self._index.objects) for backend in rule.backends] if key.kind in ROUTE_KINDS else []
        is_forwarded = any(service in self._index.made_by_migrate for service in backends)
        if backends and not is_forwarded and any(service in self._index.objects for service in backends):
            return ()  # its Service leads to no workload
        if key.kind.endswith(".velero.io") and not self._saves_only(manifest, by_place.get(source, set())):
            source = None
        labels = ObjectMeta(manifest).labels
        names = (*(labels[label] for label in _NAMING_LABELS if label in labels), *prefixes(key.name))
        places = (*((key.namespace, name) for name in names), source, None if is_common_namespace(key.namespace) else key.namespace)
        if only := next((users for place in places if len(users := by_place.get(place, set())) == 1), None):
            return only - {LEFT_BEHIND}  # a name or a neighbour does not show that the owner gives an object up
        if key.kind == "Service" and not value_at(manifest, "spec.selector") and neighbours:
            return neighbours - {LEFT_BEHIND}  # any Pod of the namespace can call it by its short name
        is_beside_platform = key.namespace.startswith("kube-") or (PLATFORM in neighbours and len(neighbours - {PLATFORM}) <= 1)
        is_of_platform = is_forwarded or not key.namespace or is_beside_platform or self._is_rendered_with_platform(key)
        return {PLATFORM} if is_of_platform and (key.kind not in ROUTE_KINDS or is_forwarded or not backends) else ()

    def _saves_only(self, schedule: Mapping[str, object], users: set[str]) -> bool:
        """Whether an object of Velero is a Schedule for the namespaces of these users. One deployer can have those of all apps."""
        namespaces = value_at(schedule, "spec.template.includedNamespaces") or ()
        return bool(namespaces) and all(users.intersection(self._by_place.get(namespace, ())) for namespace in namespaces)

    def _is_rendered_with_platform(self, key: ObjectKey) -> bool:
        """Whether the chart of an object also has a workload of the platform. Argo CD renders charts without a release."""
        labels = ObjectMeta(self._index.objects[key]).labels
        is_of_a_chart = "Helm" in (labels.get("app.kubernetes.io/managed-by"), labels.get("heritage"))
        return is_of_a_chart and PLATFORM in self._by_place.get((key.namespace, labels.get(INSTANCE)), ())


def _acts_on_namespace(key: ObjectKey, manifest: Mapping[str, object]) -> bool:
    if short_kind(key) in POD_SELECTORS:
        selector = value_at(manifest, POD_SELECTORS[short_kind(key)])
        return not isinstance(selector, Mapping) or not any(selector.values())
    return key.kind in ("LimitRange", "ResourceQuota") or (key.kind, key.name) == ("ServiceAccount", "default")
