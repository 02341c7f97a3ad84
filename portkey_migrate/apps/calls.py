"""Finds workloads that call a Service by its name, in their environment variables, arguments and ConfigMaps.

Names without a namespace, Secrets, volumes and images are not searched.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol

from portkey_migrate.cluster.computed_once import computed_once
from portkey_migrate.cluster.workloads import containers_of, is_on
from portkey_migrate.errors import Unreachable
from portkey_migrate.model import value_at

_WORKLOADS = {
    "Deployment": "spec",
    "StatefulSet": "spec",
    "DaemonSet": "spec",
    "CronJob": "spec.jobTemplate.spec",
}  # kind → the path that contains its Pod template
#: These kinds are listed in all namespaces.
READ = (*_WORKLOADS, "ConfigMap")
#: `NAME.NAMESPACE` or `NAME.NAMESPACE.svc…`, but not a part of a longer host name.
_SERVICE = re.compile(r"(?<![\w.-])([a-z0-9][a-z0-9-]*)\.([a-z0-9][a-z0-9-]*)(?:\.svc(?![\w-])|(?![\w-]|\.\w))", re.IGNORECASE)
Service = tuple[str, str]  # namespace and name


class Lists(Protocol):
    """What `find_calls` needs of a `Context`."""

    def list(self, system: str, kind: str, namespace: str = "") -> Sequence[Mapping[str, Any]]: ...


@dataclass(frozen=True)
class Caller:
    """A workload, and the Services that it calls."""

    kind: str
    namespace: str
    name: str
    runs: bool  # False: it has already moved, or is switched off
    services: frozenset[Service]

    def __str__(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}"


@dataclass
class Calls:
    """All calls that were found on the source."""

    callers: list[Caller] = field(default_factory=list)
    unread: list[str] = field(default_factory=list)  # kinds that the role of `migrate` may not list

    @computed_once
    def by_service(self) -> Mapping[Service, Sequence[Caller]]:
        """The callers of each Service that is named."""
        found: dict[Service, list[Caller]] = {}
        for caller in self.callers:
            for service in caller.services:
                found.setdefault(service, []).append(caller)
        return found

    @computed_once
    def services_in(self) -> Mapping[str, Sequence[Service]]:
        """The Services that are named, by their namespace."""
        found: dict[str, list[Service]] = {}
        for service in self.by_service:
            found.setdefault(service[0], []).append(service)
        return found


def find_calls(context: Lists) -> Calls:
    """The calls between workloads of the source."""
    objects, out = dict[str, Sequence[Mapping[str, Any]]](), Calls()
    for kind in READ:
        try:
            objects[kind] = context.list("source", kind)
        except Unreachable as error:
            if not error.data.get("status"):
                raise
            out.unread.append(kind)  # no permission, which is not required
    configs = {
        (one["metadata"]["namespace"], one["metadata"]["name"]): _services("\n".join(map(str, (one.get("data") or {}).values())))
        for one in objects.get("ConfigMap", ())
    }
    used = set()
    for kind, path in _WORKLOADS.items():
        for workload in objects.get(kind, ()):
            namespace, pods = workload["metadata"]["namespace"], value_at(workload, f"{path}.template.spec") or {}
            read = {(namespace, name) for name in config_maps_of(pods)}
            used |= read
            services = frozenset().union(_services("\n".join(_texts(pods))), *(configs.get(one, frozenset()) for one in read))
            out.callers.append(Caller(kind, namespace, workload["metadata"]["name"], is_on(workload), services))
    # A workload can read a ConfigMap through the API without mounting it, as Grafana's sidecar does.
    out.callers += [
        Caller("ConfigMap", namespace, name, runs=True, services=configs[namespace, name]) for namespace, name in sorted({*configs} - used)
    ]
    return out


def _services(text: str) -> frozenset[Service]:
    return frozenset((namespace.lower(), name.lower()) for name, namespace in _SERVICE.findall(text))


def _texts(pods: Mapping[str, Any]) -> Iterator[str]:
    for container in containers_of(pods):
        yield from map(str, [*(container.get("command") or []), *(container.get("args") or [])])
        yield from (str(env.get("value") or "") for env in container.get("env") or [])


def config_maps_of(pods: Mapping[str, Any]) -> set[str]:
    """The names of the ConfigMaps that the Pods use."""
    found = {value_at(volume, "configMap.name") for volume in pods.get("volumes") or []}
    found |= {value_at(part, "configMap.name") for volume in pods.get("volumes") or [] for part in value_at(volume, "projected.sources") or []}
    for container in containers_of(pods):
        found |= {value_at(source, "configMapRef.name") for source in container.get("envFrom") or []}
        found |= {value_at(env, "valueFrom.configMapKeyRef.name") for env in container.get("env") or []}
    return {str(name) for name in found if name}
