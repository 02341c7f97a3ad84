"""Assigns each object of K3s exactly once: to an app, to several apps, to the platform, as left behind, or as unassigned.

The functions here are pure. `migrate init` calls `propose`, and every other command calls `assign` with the plan.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Literal, NamedTuple

from portkey_migrate.core.cluster.names import ARGOCD
from portkey_migrate.core.cluster.programs import Program
from portkey_migrate.core.cluster.workloads import PROMETHEUS
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Plan, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.deployers import DEPLOYER_KINDS, Deployers
from portkey_migrate.inspection.assignment.external import ExternalServices, is_mirrored
from portkey_migrate.inspection.assignment.grouping import Grouping, without_workloads
from portkey_migrate.inspection.assignment.objects import CLAIM, ClusterObjects, Object, ObjectIndex, Pods
from portkey_migrate.inspection.assignment.ownership import LEFT_BEHIND, NOBODY, PLATFORM, Ownership
from portkey_migrate.inspection.assignment.platform_parts import is_platform_object, platform_workloads
from portkey_migrate.inspection.assignment.references import References
from portkey_migrate.inspection.assignment.selection import Problem, Selecting, Selection
from portkey_migrate.inspection.assignment.token_logins import token_logins
from portkey_migrate.inspection.network.routes import ROUTE_KINDS
from portkey_migrate.inspection.objects.object_rules import is_untouched_account

__all__ = ["AssignedApp", "Assignment", "Category", "Place", "Pods", "Problem", "assign", "propose"]

Category = Literal["app", "shared", "platform", "left-behind", "unassigned"]


class Place(NamedTuple):
    """Where an object belongs."""

    assignment: Category
    apps: tuple[str, ...] = ()
    reason: str = ""  # for a workload of the platform: its product


@dataclass(frozen=True)
class AssignedApp:
    """The objects of one app. `owned` and `shared` have no Namespaces, PersistentVolumes, or objects of `created` and `deployed_by`."""

    name: str
    workloads: tuple[ObjectKey, ...]  # in start order
    owned: tuple[ObjectKey, ...]  # of this app alone
    shared: tuple[ObjectKey, ...]  # other apps, the platform or workloads in no app use them too
    created: tuple[ObjectKey, ...]  # controllers have made them from its other objects, and make them again on Talos
    deployed_by: tuple[ObjectKey, ...]  # Kustomizations and Applications, then HelmReleases and HelmCharts
    problems: tuple[Problem, ...] = ()
    named: tuple[ObjectKey, ...] = ()  # what `select` names, which is all that defines an app without workloads

    @property
    def namespaces(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(key.namespace for key in self.workloads))

    @property
    def comes_from_git(self) -> bool:
        """Whether Flux or Argo CD deploys the app. A HelmChart of K3s does not count."""
        return not all(key.kind.startswith("HelmChart") for key in self.deployed_by)

    @property
    def claims(self) -> tuple[ObjectKey, ...]:
        return self.of_kind(CLAIM)

    @property
    def routes(self) -> tuple[ObjectKey, ...]:
        return self.of_kind(*ROUTE_KINDS)

    def of_kind(self, *kinds: str) -> tuple[ObjectKey, ...]:
        """Its own and its shared objects of these kinds."""
        return tuple(sorted(key for key in (*self.owned, *self.shared) if key.kind in kinds))


class _Cluster:
    """What is known about the objects of a cluster without a plan."""

    def __init__(self, objects: ClusterObjects) -> None:
        self.unread = objects.unread
        self.index = ObjectIndex(objects)
        self.references = References(self.index)
        self.deployers = Deployers(self.index)
        self.external = ExternalServices(self.index)
        self.platform = platform_workloads(self.index, self.references, self.deployers)


class Assignment:
    """Where each object of K3s belongs, and the objects of each app."""

    def __init__(
        self, cluster: _Cluster, selections: Mapping[str, Selection], left_behind: Collection[ObjectKey], recorded: Mapping[ObjectKey, str]
    ) -> None:
        self._cluster, index = cluster, cluster.index
        self.index, self.deployers = index, cluster.deployers
        self.external = cluster.external
        self.unread: Mapping[str, str] = cluster.unread  # a kind → why its objects are unknown
        self.objects: Mapping[ObjectKey, Object] = index.objects
        self.platform: Mapping[ObjectKey, str] = cluster.platform  # the workloads that look like platform, with their products
        workloads = grouped((key, name) for name, selection in selections.items() for key in selection.workloads)
        for key in index.workloads:
            of_platform = recorded.get(key, PLATFORM)  # one that has begun to move with an app is no component
            workloads.setdefault(key, [LEFT_BEHIND if key in left_behind else of_platform if key in cluster.platform else NOBODY])
        fixed = {key: name for name, selection in selections.items() for key in sorted(selection.named)} | dict.fromkeys(left_behind, LEFT_BEHIND)
        fixed = {key: user for key, user in fixed.items() if key not in workloads}
        ownership = Ownership(index, cluster.references, cluster.deployers, workloads, fixed=fixed, recorded=recorded)
        ownership.share_external_services(cluster.external)
        users = ownership.users
        self.places: Mapping[ObjectKey, Place] = {key: self._place(key, users.get(key, ()), is_named=key in left_behind) for key in index.objects}
        by_app = grouped((name, key) for key, place in self.places.items() for name in place.apps)
        self.apps: Mapping[str, AssignedApp] = {name: self._app(name, selection, by_app.get(name, ())) for name, selection in selections.items()}

    def keys(self, assignment: Category, *kinds: str) -> list[ObjectKey]:
        """The objects with an assignment: all of them, or those of some kinds."""
        return [key for key, place in self.places.items() if place.assignment == assignment and (not kinds or key.kind in kinds)]

    def is_essential(self, key: ObjectKey) -> bool:
        """Whether an object is a workload, a claim or a route. The plan has to account for each of these."""
        return key in self.index.workloads or key.kind == CLAIM or (key.kind in ROUTE_KINDS and key not in self.index.owners)

    def unaccounted(self) -> list[ObjectKey]:
        """The workloads, claims and routes that would end with K3s although the plan does not say so."""
        return [key for key in self.keys("unassigned") if self.is_essential(key)]

    def missing_apps(self) -> dict[str, list[ObjectKey]]:
        """The apps without workloads that would carry the routes and external Services of no app, each with what its `select` has to name."""
        routes = [key for key in self.unaccounted() if self.external.needs_no_workload(key)]
        services = {key for key in self.external.keys if self.places[key].assignment == "unassigned"} | self._called_beside_platform()
        services = set(filter(self.external.destinations, services))
        services -= {*self.external.behind(route) for route in routes}
        return without_workloads([*routes, *services], self.index, self.deployers, self.apps)

    def _called_beside_platform(self) -> set[ObjectKey]:
        """The external Services in namespaces of the platform that apps call, and that no chart brings."""
        beside = (key for key in self.external.keys if self.places[key].assignment == "platform")
        by_hand = {key for key in beside if not is_platform_object(key, self.index) and not self.deployers.release_of(key)}
        workloads = [*app.workloads for app in self.apps.values() if by_hand]
        return by_hand & {*self.calls_of(workload) for workload in workloads}

    def pods_of(self, workload: ObjectKey) -> Sequence[Pods]:
        """The Pods of a workload: its template, or those of what its operator has created."""
        return self.index.workloads.get(workload, ())

    def programs_of(self, *workloads: ObjectKey) -> list[Program]:
        """Each container of these workloads, with its settings."""
        return [*self.index.programs_of(*workloads)]

    def calls_of(self, workload: ObjectKey) -> set[ObjectKey]:
        """The Services that a workload names in its settings, also by their short names."""
        return self._cluster.references.calls_of(workload)

    @cached_property
    def token_logins(self) -> Mapping[ObjectKey, Sequence[ObjectKey]]:
        """The workloads that have tokens reviewed, each with the workloads and stores that may log in there."""
        return token_logins(self.index, self._cluster.references)

    def companions_of(self, key: ObjectKey) -> Collection[ObjectKey]:
        """The objects that go with an object directly: those that it needs, and those that exist for it."""
        return self._cluster.references.companions.get(key, ())

    def _place(self, key: ObjectKey, users: Collection[str], *, is_named: bool) -> Place:
        apps = tuple(sorted(user for user in users if user not in (PLATFORM, LEFT_BEHIND, NOBODY)))
        if apps:
            return Place("app" if len(users) == 1 else "shared", apps)
        if PLATFORM in users:
            return Place("platform", (), self.platform.get(key, "migrate" if key in self.index.made_by_migrate else ""))
        # Leaving a workload behind does not give up its data: the plan has to name the claim too.
        is_data = key.kind in (CLAIM, "PersistentVolume")
        if set(users) == {LEFT_BEHIND} and (is_named or not is_data):
            return Place("left-behind")
        return Place("unassigned")

    def _app(self, name: str, selection: Selection, keys: Sequence[ObjectKey]) -> AssignedApp:
        deployers = dict.fromkeys(deployer for key in selection.workloads for deployer in self.deployers.of(key))
        if not selection.workloads:
            deployers = dict.fromkeys(self._own_applications(name, selection.named))
        listed = [key for key in keys if key.kind not in ("Namespace", "PersistentVolume", *DEPLOYER_KINDS)]
        needed = {companion for key in selection.workloads for companion in self.companions_of(key) if companion.kind == CLAIM}
        created = {key for key in listed if key not in needed and key not in selection.workloads and self._is_created(key)}
        problems = list(selection.problems)
        for key in selection.workloads:
            if others := [other for other in self.places[key].apps if other != name]:
                what = f"{key.kind} {key.namespace}/{key.name} also belongs to {', '.join(others)}"
                problems.append(Problem(what, "give each of these apps its own workloads with `select` in phases/apps.yaml"))
        return AssignedApp(
            name=name,
            workloads=tuple(selection.workloads),
            owned=tuple(key for key in listed if key not in created and self.places[key].assignment == "app"),
            shared=tuple(key for key in listed if key not in created and self.places[key].assignment == "shared"),
            created=tuple(sorted(created)),
            deployed_by=tuple(sorted(deployers, key=lambda key: DEPLOYER_KINDS.index(key.kind))),
            problems=tuple(problems),
            named=tuple(sorted(selection.named)),
        )

    def _own_applications(self, name: str, named: Iterable[ObjectKey]) -> list[ObjectKey]:
        """The Applications that deploy an app without workloads and nothing else, so that Argo CD on Talos gets them with it.

        Such a move changes nothing on K3s, so no other deployer has to pause. Flux takes over a Kustomization without workloads at the end.
        """
        applications = {source for source in map(self.deployers.source_of, named) if source is not None and source.kind == "Application"}
        for key, place in self.places.items() if applications else ():
            is_unused = place.assignment == "unassigned" and not self.is_essential(key) and "." not in key.kind
            if name not in place.apps and key.kind != "Namespace" and not is_unused and (source := self.deployers.source_of(key)):
                applications.discard(source)
        return sorted(applications)

    def _is_created(self, key: ObjectKey) -> bool:
        """Whether Talos makes an object again, or must not get it because it has run already."""
        if key in self.index.owners:
            return True
        if key.kind in ("Job", "Pod"):
            return self.deployers.source_of(key) is None
        if key.kind == "EndpointSlice":
            return is_mirrored(self.objects[key])
        if key.kind == "Endpoints":
            return bool(value_at(self.objects.get(ObjectKey("Service", key.namespace, key.name)), "spec.selector"))
        return key.kind == "ServiceAccount" and is_untouched_account(self.objects[key])


def propose(objects: ClusterObjects) -> Assignment:
    """The assignment for a cluster without a plan. Every workload is in an app or is platform, except a Pod without an owner."""
    cluster = _Cluster(objects)
    groups = Grouping(cluster.index, cluster.references, cluster.deployers, cluster.platform).apps()
    for prometheus in cluster.index.of_kind(PROMETHEUS):
        # Its Alertmanager makes an app that Talos has installed, and its history can move with that one.
        beside = (group for group in groups.values() if any((key.kind, key.namespace) == ("Alertmanager", prometheus.namespace) for key in group))
        if cluster.references.of_kind(prometheus, CLAIM) and (group := next(beside, None)) is not None:
            group.append(prometheus)
    order = {name: sorted(group, key=lambda key: (key.kind == "CronJob", key.name != name, key.name)) for name, group in groups.items()}
    selections = {name: Selection(workloads) for name, workloads in order.items()}
    assignment = Assignment(cluster, selections, (), {})
    missing = {name: Selection(named=set(keys)) for name, keys in assignment.missing_apps().items()}
    return Assignment(cluster, selections | missing, (), {}) if missing else assignment


def assign(objects: ClusterObjects, plan: Plan, recorded: Mapping[str, Iterable[ObjectKey]] | None = None) -> Assignment:
    """The assignment that a plan gives. `recorded`: the objects with which apps began their moves, which may have changed their references."""
    cluster = _Cluster(objects)
    selecting = Selecting(cluster.index, cluster.platform, plan.source.products.get("gitops", ARGOCD))
    selections = {name: selecting.select(app) for name, app in plan.apps.items()}
    named = {key for selection in selections.values() for key in selection.named}
    left_behind = set(_left_behind(cluster.index, plan)) - named
    selected_by = grouped((key, name) for name, selection in selections.items() for key in selection.workloads)

    def is_taken(key: ObjectKey, name: str) -> bool:
        """Whether an app that has a whole namespace has to give up a workload: to an app that names it, or that deploys it."""
        deployed_for = {deployer.name for deployer in cluster.deployers.of(key)}.intersection(selected_by[key])
        return key in named or key in left_behind or bool(deployed_for and name not in deployed_for)

    for name, selection in selections.items():
        had_workloads = bool(selection.workloads)
        selection.workloads = [key for key in selection.workloads if key in selection.named or not is_taken(key, name)]
        if had_workloads and not selection.workloads:
            selection.problems.append(Problem("all its workloads belong to other apps or are left behind", "remove it from phases/apps.yaml"))
    kept = {key: name for name, keys in (recorded or {}).items() if name in selections for key in keys}
    unused = _given_up_data(cluster, plan, selections)
    return Assignment(cluster, selections, left_behind | unused, kept)


def _left_behind(index: ObjectIndex, plan: Plan) -> Iterator[ObjectKey]:
    yield from objects_named(index, plan.leave_behind.get("objects", ()))
    for app in plan.apps.values():
        yield from objects_named(index, app.objects_left_behind)


def objects_named(index: ObjectIndex, texts: Iterable[str]) -> Iterator[ObjectKey]:
    """The objects that a list of the plan names. A name without an object is no error: it may have been deleted since."""
    for text in texts:
        kind, _, rest = text.partition("/")
        namespace, _, name = rest.rpartition("/")
        if key := index.find(kind, namespace, name):
            yield key


def _given_up_data(cluster: _Cluster, plan: Plan, selections: Mapping[str, Selection]) -> set[ObjectKey]:
    """The claims and volumes that the plan gives up. One that an app mounts moves with that app all the same."""
    claims = (ObjectKey(CLAIM, *text.split("/")) for text in plan.leave_behind.get("claims", ()))
    volumes = (ObjectKey("PersistentVolume", "", name) for name in plan.leave_behind.get("volumes", ()))
    mounted = {claim for selection in selections.values() for key in selection.workloads for claim in cluster.references.of_kind(key, CLAIM)}
    unused = {key for key in (*claims, *volumes) if key in cluster.index.objects and key not in mounted}
    return unused | {volume for claim in unused for volume in cluster.references.of_kind(claim, "PersistentVolume")}
