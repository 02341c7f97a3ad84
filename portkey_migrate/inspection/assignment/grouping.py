"""Proposes which workloads form an app, in the way that their owner has deployed them. `migrate init` writes the result into the plan."""

import re
from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence

from portkey_migrate.core.cluster.programs import image_name
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.ways import REMOUNT
from portkey_migrate.core.plan.secrets import is_secret_key
from portkey_migrate.inspection.assignment.deployers import Deployers
from portkey_migrate.inspection.assignment.objects import CLAIM, CONTROLLERS, ObjectIndex, ObjectMeta, has_prefix, is_common_namespace, prefixes
from portkey_migrate.inspection.assignment.platform_parts import main_image
from portkey_migrate.inspection.assignment.references import References
from portkey_migrate.inspection.assignment.token_logins import token_logins
from portkey_migrate.inspection.network.routes import ANY_HOST, rules_of
from portkey_migrate.inspection.nodes.machine_data import data_folders
from portkey_migrate.inspection.storage.ways import Ways

#: The images of servers that keep data for an app.
_STORES = re.compile(
    r"postgres(ql)?|postgis|pgvect.*|.*vectorchord|.*pgvecto.rs|timescaledb.*|mariadb|mysql(-server)?|mongo(db)?|redis(-stack-server)?|valkey|"
    r"dragonfly|keydb|memcached|minio|elasticsearch|opensearch|meilisearch|typesense|rabbitmq|clickhouse-server|couchdb|influxdb"
)
#: Words in the name or the image of a container that serves such a server.
_BESIDE_A_STORE = re.compile(r"exporter|metrics|sentinel|backup|sidecar|agent|bouncer|logs?\b")
#: Words in the name of such a server that do not say whose it is.
_ROLE = re.compile(rf"{_STORES.pattern}|db|pg|database|cache|queue|broker|search|master|primary|server|cluster|deployment|\d+")
#: Agents of which each cluster needs its own all the time, and folders that Talos lacks.
_LOG_SHIPPERS = re.compile(r"/(promtail|alloy|grafana/agent|vector|fluent[\w-]*|filebeat|opentelemetry-collector[\w-]*)$")
_NOT_ON_TALOS = re.compile(r"/(k3s|rancher|docker)\b")
_PART_OF, _NAME = "app.kubernetes.io/part-of", "app.kubernetes.io/name"
_NAME_LENGTH = 63


class Grouping:
    """Joins workloads to groups. Each rule joins the groups that the rules before it have left."""

    def __init__(self, index: ObjectIndex, references: References, deployers: Deployers, platform: Mapping[ObjectKey, str]) -> None:
        self._index, self._references, self._deployers, self._platform = index, references, deployers, platform
        self._ways = Ways(index)
        # The members of a group share one list. A Pod without an owner cannot be started again, so it would only refuse its app.
        self._groups = {key: [key] for key in index.workloads if key not in platform and key.kind != "Pod"}
        self._in_namespace = grouped((key.namespace, key) for key in index.workloads if key.kind != "Pod")
        self._sources = {key: deployers.source_of(key) for key in index.workloads}
        self._names: dict[ObjectKey, str] = {}  # of the Kustomization or Application that holds only this app; "": it says nothing
        self._routes = {key: [route for route in references.routes_of(key) if route.namespace == key.namespace] for key in self._groups}
        self._mounted_folders: set[tuple[str, str]] = set()  # namespace and hostPath
        for key in self._groups:
            self._mounted_folders.update((key.namespace, folder) for folder in self._folders_of(key))

    def apps(self) -> dict[str, list[ObjectKey]]:
        """The workloads of each app, by a name that is valid in a plan."""
        self._join_by((self._deployers.installation_of(key), key) for key in self._groups)
        self._join_by((place, key) for key in self._groups for place in (*self._data(key), *self._ways_in(key)))
        self._join_stores()
        self._join_labels()
        self._join_sources()
        self._join_namespaces()
        self._join_stores()
        self._join_token_logins()
        groups = self._groups_of(self._groups)
        names = [self._name(group) for group in groups]
        agents = grouped((id(group), key) for key, product in self._platform.items() if product == "agent" and (group := self._app_of_agent(key)))
        counts, apps = Counter(names), dict[str, list[ObjectKey]]()
        for name, group in zip(names, groups, strict=True):
            wanted = unique = _valid(f"{name}-{group[0].namespace}") if counts[name] > 1 and name != group[0].namespace else name
            number = 1
            while unique in apps:
                number += 1
                unique = f"{wanted[: _NAME_LENGTH - 6].rstrip('-')}-{number}"
            apps[unique] = sorted([*group, *agents.get(id(group), ())])
        return dict(sorted(apps.items()))

    def _join(self, keys: Iterable[ObjectKey]) -> None:
        groups = sorted(self._groups_of(keys), key=len, reverse=True)
        for group in groups[1:]:
            groups[0].extend(group)
            self._groups.update(dict.fromkeys(group, groups[0]))

    def _join_by(self, pairs: Iterable[tuple[Hashable, ObjectKey]]) -> None:
        for keys in grouped(pairs).values():
            self._join(keys)

    def _groups_of(self, keys: Iterable[ObjectKey]) -> list[list[ObjectKey]]:
        return list({id(self._groups[key]): self._groups[key] for key in keys}.values())

    # ---- what has to move together ----

    def _join_token_logins(self) -> None:
        """A token is valid only in its own cluster. This rule is last, because the others count the apps of a namespace."""
        for reviewer, callers in token_logins(self._index, self._references).items():
            if reviewer in self._groups:
                self._join([reviewer, *(caller for caller in callers if caller in self._groups)])

    def _data(self, key: ObjectKey) -> Iterator[Hashable]:
        """The data of a workload that only one cluster can have at a time. Both can mount a share, unless it is copied because K3s serves it."""
        for claim in self._references.of_kind(key, CLAIM):
            if all(self._ways.best(self._index.objects[volume]) != REMOUNT for volume in self._references.of_kind(claim, "PersistentVolume")):
                yield claim
        for folder in self._folders_of(key):
            around = (outer for outer in prefixes(folder, "/") if (key.namespace, outer) in self._mounted_folders)
            yield from (("folder", key.namespace, outer) for outer in around)

    def _folders_of(self, key: ObjectKey) -> Iterator[str]:
        for pods in self._index.workloads[key]:
            yield from data_folders(pods.spec)

    def _ways_in(self, key: ObjectKey) -> Iterator[Hashable]:
        """The Services, routes and hosts of a workload. Workloads behind the same one are parts of one app."""
        yield from self._references.of_kind(key, "Service")
        for route in self._routes[key]:
            yield route
            yield from (("host", key.namespace, rule.host) for rule in rules_of(route, self._index.objects) if ANY_HOST not in rule.host)

    # ---- an app's own database ----

    def _is_store(self, key: ObjectKey) -> bool:
        """Whether a workload is a database or a cache. An app that has one in its own Pod is not."""
        programs = [program for program in self._index.programs_of(key) if program.keeps_running]
        beside = (program for program in programs if not program.is_init and not _STORES.fullmatch(program.short_image))
        others = [f"{program.name} {program.short_image}" for program in beside]
        has_server = any(_STORES.fullmatch(program.short_image) for program in programs)
        is_operated = key.kind not in CONTROLLERS  # an operator adds containers of its own
        return key.kind != "CronJob" and has_server and (is_operated or all(map(_BESIDE_A_STORE.search, others)))

    def _join_stores(self) -> None:
        """Joins a database or a cache with its users, if these are parts of one app. One that several apps use is an app of its own."""
        groups = self._groups_of(self._groups)
        stores = [group for group in groups if all(map(self._is_store, group))]
        in_store = {key for group in stores for key in group}
        others = [key for key in self._groups if key not in in_store]
        users = grouped((used, key) for key in others for used in (*self._references.calls_of(key), *self._references.companions[key]))
        named = grouped(((key.namespace, name), key) for key in others for name in (key.name, self._name(self._groups[key], key)))
        readers = grouped((environment, key) for key in others for environment in self._environments([key]))
        neighbours = {place: self._groups_of(keys) for place, keys in grouped((key.namespace, key) for key in others).items()}
        for store in stores:
            namespace = store[0].namespace
            offered = (used for key in store for used in self._references.companions[key] if used.kind == "Service" or used in self._index.owners)
            callers = self._groups_of(key for used in offered for key in users.get(used, ()))
            namesakes = self._groups_of(next((named[namespace, name] for name in prefixes(store[0].name) if (namespace, name) in named), ()))
            sharers = self._groups_of(key for environment in self._environments(store) for key in readers.get(environment, ()))
            candidates = callers or namesakes or sharers or ([] if is_common_namespace(namespace) else neighbours.get(namespace, []))
            if self._are_one_app(store, candidates):
                self._join([store[0], *(group[0] for group in candidates)])

    def _are_one_app(self, store: Sequence[ObjectKey], users: Sequence[Sequence[ObjectKey]]) -> bool:
        """Whether a store has one user in its namespace, or several that have its name or one environment, as after a Compose file."""
        if {group[0].namespace for group in users} != {store[0].namespace}:
            return False
        if any(self._routes[key] for key in store) and not any(store[0].name.partition("-")[0] in key.name.split("-") for key in users[0]):
            return False  # it also has users outside the cluster
        words = {word for word in store[0].name.split("-") if not _ROLE.fullmatch(word)}
        if words and all(any(words <= set(key.name.split("-")) for key in group) for group in users):
            websites = (group for group in users if any(map(self._references.is_public, group)))
            return len({self._deployers.release_of(group[0]) or self._sources[group[0]] for group in websites}) <= 1
        readers = [*users, store] if is_common_namespace(store[0].namespace) else users
        return len(users) == 1 or (bool(set.intersection(*map(self._environments, readers))) and self._serves_one_app(users, ()))

    def _environments(self, group: Sequence[ObjectKey]) -> set[tuple[str, str]]:
        """The namespace and the name of each ConfigMap and Secret from which workloads take all variables."""
        found = set()
        for program in self._index.programs_of(*group):
            if program.keeps_running:  # unrelated apps create their databases in init containers, with one Secret of the server
                found |= {(group[0].namespace, name) for _, name in program.environments}
        return found

    # ---- what holds one app, and not a collection of apps ----

    def _join_labels(self) -> None:
        """Joins what is part of the same thing by its labels. Some owners give all their apps one such label."""
        loose = [key for key in self._groups if self._deployers.installation_of(key) == key]
        labelled = ((ObjectMeta(self._index.objects[key]).labels, key) for key in loose)
        names = ((labels.get(_PART_OF) or (None if self._is_store(key) else labels.get(_NAME)), key) for labels, key in labelled)
        for (_, name), keys in grouped(((key.namespace, name), key) for name, key in names if name).items():
            groups = self._groups_of(keys)
            if self._serves_one_app(groups, [group for group in groups if any(has_prefix(key.name, name) for key in group)]):
                self._join(keys)

    def _join_sources(self) -> None:
        for source, keys in grouped((source, key) for key, source in self._sources.items() if source and key.kind != "Pod").items():
            own = [key for key in keys if key in self._groups]
            if not own or len({key.namespace for key in keys}) > 1:
                continue
            groups, words = self._groups_of(own), source.name.split("-")
            named = [group for group in groups if any(key.name.partition("-")[0] in words for key in group)]
            is_namespace = own[0].namespace in source.name and len(own) == len(keys) and not is_common_namespace(own[0].namespace)
            if len(groups) == 1 or ((named or is_namespace) and self._serves_one_app(groups, named)):
                self._join(own)
                self._names.update(dict.fromkeys(own, source.name if named or is_namespace else ""))

    def _join_namespaces(self) -> None:
        """Joins what was applied to a namespace by hand, or by a Kustomization or an Application for many apps."""
        for namespace, keys in self._in_namespace.items():
            if is_common_namespace(namespace) or any(key in self._platform for key in keys):
                continue
            names = (namespace, namespace.split("-", 1)[-1])  # some owners give each namespace a prefix, as in `svc-gallery`
            named = [group for group in self._groups_of(keys) if any(has_prefix(key.name, name) for key in group for name in names)]
            loose = [key for key in keys if key not in self._names and not self._deployers.release_of(key) and (named or not self._sources[key])]
            groups = self._groups_of([*loose, *(group[0] for group in named[:1] if loose)])
            if groups and self._serves_one_app(groups, named):
                self._join(group[0] for group in groups)

    def _serves_one_app(self, groups: Sequence[Sequence[ObjectKey]], named: Sequence[Sequence[ObjectKey]]) -> bool:
        """Whether groups look like parts of one app: at most one that is not named after it is public or has a Helm release of its own."""
        expected = {id(group) for group in named}
        foreign = [group for group in groups if id(group) not in expected and not all(map(self._is_store, group))]
        return sum(any(self._references.is_public(key) or self._deployers.release_of(key) for key in group) for group in foreign) <= 1

    def _app_of_agent(self, agent: ObjectKey) -> list[ObjectKey] | None:
        """The only app that is deployed with a DaemonSet and shares its name. Plans that do not name the DaemonSet still leave it to the platform."""
        pods = self._index.workloads[agent][0]
        if _LOG_SHIPPERS.search(f"/{image_name(main_image(pods))}") or _NOT_ON_TALOS.search(str(pods.spec.get("volumes"))):
            return None
        beside = (key for key in self._in_namespace[agent.namespace] if key in self._groups and self._sources[key] == self._sources[agent])
        name = agent.name.removeprefix("node-").rsplit("-", 1)[0]  # `node-agent` is no part of `node-red`
        apps = self._groups_of(key for key in beside if has_prefix(key.name, name))
        return apps[0] if len(apps) == 1 else None

    # ---- names ----

    def _name(self, group: Sequence[ObjectKey], only: ObjectKey | None = None) -> str:
        """What the owner calls a group: its Kustomization or Application, its namespace, its release, or its first workload."""
        first = only or min(group, key=lambda key: (self._is_store(key), key.kind == "CronJob", not self._routes[key], len(key.name), key))
        neighbours = self._in_namespace[first.namespace]
        fills_namespace = len(neighbours) <= len(group) and all(self._groups.get(key) is group for key in neighbours)
        release = self._deployers.release_of(first)
        namespace = first.namespace if fills_namespace and not is_common_namespace(first.namespace) else ""
        return _valid(self._names.get(first) or namespace or (release.name if release else first.name))


def without_workloads(keys: Iterable[ObjectKey], index: ObjectIndex, deployers: Deployers, taken: Iterable[str]) -> dict[str, list[ObjectKey]]:
    """Apps for routes and Services: one for each Kustomization or Application, or else for each namespace. `taken`: the names of other apps."""
    apps: dict[str, list[ObjectKey]] = {}
    # An app gets the Application that has its name, whatever that deploys.
    names = {*taken, *(key.name for key in index.of_kind("Application"))}
    namesakes_first = sorted(keys, key=lambda key: (key.name != key.namespace, key))
    for group in grouped((deployers.source_of(key) or key.namespace, key) for key in namesakes_first).values():
        first = group[0]
        stem = first.name if all(key.name == first.name for key in group) else first.namespace
        name = _valid(stem)
        number = 0
        while name in names or is_common_namespace(name):
            number += 1
            name = _valid(f"external-{stem}" if number == 1 else f"external-{number}-{stem}")
        names.add(name)
        apps[name] = group
    return apps


def _valid(name: str) -> str:
    """A name that can be a key in a plan. `migrate lint` takes the value of a key such as `one-time-secret` for a secret."""
    valid = re.sub(r"[^a-z0-9]+", "-", name.lower())[:_NAME_LENGTH].strip("-")
    return _valid(f"{valid[: _NAME_LENGTH - 4]}-app") if is_secret_key(valid) else valid
