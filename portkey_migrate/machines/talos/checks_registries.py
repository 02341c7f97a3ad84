"""Compares K3s' registries.yaml with the operator's files for Talos. Both contain passwords, so a result names only hosts."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from portkey_migrate.apps.apps_neighbours import TEMPLATES
from portkey_migrate.apps.nodes.k3s_servers import service_of
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import containers_of, pod_spec
from portkey_migrate.core.model import Node, Plan, value_at
from portkey_migrate.core.model.hardware import Hardware
from portkey_migrate.core.model.results import CheckResult, block, ok, warn
from portkey_migrate.machines.talos.installation import addresses_of_k3s, each_machine
from portkey_migrate.systems.k3s.k3s_service import read_mappings
from portkey_migrate.systems.registry import parse
from portkey_migrate.systems.talos.documents import documents_of
from portkey_migrate.systems.talos.talos_installer import installer_of

_MIRROR = "RegistryMirrorConfig"
_KINDS = {"auth": "RegistryAuthConfig", "tls": "RegistryTLSConfig"}
_OF_TALOS = ("ghcr.io", "registry.k8s.io")  # have the kubelet, etcd and the control plane
#: By the kind of Talos' document and the host of the registry: the hosts of its mirrors.
_Settings = dict[tuple[str, str], list[str]]


@check(real_case="test_host_settings.py::test_registries", reads=("hosts", "source"), sources="facts/k3s#registries")
def talos_gets_the_registries(context: Context) -> CheckResult:
    """Your patches give Talos each mirror, login and certificate of K3s' registries.yaml that an image in use needs."""

    def judge(plan: Plan, node: Node, address: str, _hardware: Hardware) -> Iterator[CheckResult]:
        file, machine = service_of(context, node.name)["registries_file"], f"{node.name}@{address}"
        found = read_mappings(lambda line: context.ask("hosts", "output", machine=machine, line=line)["stdout"], node.name, file)
        old, new = _settings(found.get(file)), _of_talos(documents_of(node, plan))
        for host in _hosts_in_use(context, installer_of(node, plan).image) if old else ():
            asked = [host, *(_lookup(new, _MIRROR, host) or _lookup(old, _MIRROR, host) or ())]
            for kind, name in [(_MIRROR, host), *((kind, name) for name in asked for kind in _KINDS.values())]:
                if _lookup(old, kind, name) is not None and _lookup(new, kind, name) is None:
                    fix = f"add it to a file in `patches` of the plan (docs/machines.md#registries), or remove from {file} what no image needs"
                    yield block(f"{node.name} needs a {kind} named {name}", fix)
            for name in asked:
                if name.partition(":")[0] in ("localhost", "127.0.0.1", *addresses_of_k3s(context, plan)):
                    yield warn(f"the registry {name} is on K3s, and Talos cannot pull from it while that is stopped")
        yield ok(f"Talos lacks nothing of {file}")

    return each_machine(context, judge)


def _hosts_in_use(context: Context, installer: str) -> list[str]:
    specs = [pod_spec(kind, workload) for kind in TEMPLATES for workload in context.list("source", kind)]
    specs += [pod["spec"] for pod in context.list("source", "Pod")]
    names = {installer, *(container.get("image", "") for spec in specs for container in containers_of(spec))}
    return sorted({*_OF_TALOS, *(_host(image.host) for image in map(parse, names) if image)})


def _host(url: object) -> str:
    """With its port, without a login, and with one name for Docker Hub."""
    return re.sub(r"^(.*@|\w+://)?((registry-1|index)\.(?=docker\.io))?|/.*", "", str(url))


def _lookup(settings: _Settings, kind: str, host: str) -> list[str] | None:
    return settings.get((kind, host), settings.get((kind, "*")))


def _entries(registries: Any, *keys: str) -> Iterator[tuple[str, Mapping[str, Any]]]:
    for section in (value_at(registries, key) for key in keys):
        if isinstance(section, dict):
            yield from ((_host(name), entry) for name, entry in section.items() if isinstance(entry, dict))


def _settings(registries: Any) -> _Settings:
    """Of registries.yaml, or of Talos' `machine.registries`, which spells two keys differently."""
    mirrors = {name: entry.get("endpoint") or entry.get("endpoints") for name, entry in _entries(registries, "mirrors")}
    found: _Settings = {(_MIRROR, name): [*map(_host, urls)] for name, urls in mirrors.items() if urls}
    return found | {(kind, name): [] for name, entry in _entries(registries, "configs", "config") for key, kind in _KINDS.items() if entry.get(key)}


def _of_talos(documents: Sequence[Mapping[str, Any]]) -> _Settings:
    found: _Settings = {}
    for document in documents:
        mirrors = [_host(value_at(endpoint, "url")) for endpoint in document.get("endpoints") or ()]
        found |= {(str(document.get("kind")), _host(document.get("name"))): mirrors, **_settings(value_at(document, "machine.registries"))}
    return found
