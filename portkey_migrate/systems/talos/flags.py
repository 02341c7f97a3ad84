"""The flags that K3s passes to the programs of Kubernetes, and their places in a machine configuration (facts/talos#flags-of-kubernetes).

A flag is carried only if it names no file, address or feature gate: with a wrong one, its program would not start on a disk that is erased by then.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import value_at
from portkey_migrate.systems.k3s.node_options import options_of
from portkey_migrate.systems.talos.documents import Document, merged


class Program(NamedTuple):
    """`carried` and `needless` are patterns for NAME=VALUE."""

    option: str  # of K3s
    place: str = ""  # of its flags in the main document; "": Talos does not run it
    kind: str = ""  # the document that replaces that place from Talos 1.14 on
    carried: str = ""
    needless: str = ""  # Talos has the same, or `migrate` decides it elsewhere


_OPEN_METRICS = r"bind-address=0\.0\.0\.0"
API_SERVER = Program(
    "kube-apiserver-arg",
    "cluster.apiServer.extraArgs",
    "KubeAPIServerConfig",
    carried=r"(oidc-(issuer-url|client-id|(username|groups)-(claim|prefix)|required-claim|signing-algs)"
    r"|service-node-port-range|default-(not-ready|unreachable)-toleration-seconds|enable-aggregator-routing|event-ttl|request-timeout)=.*",
    needless=r"anonymous-auth=false|enable-admission-plugins=NodeRestriction|audit-log-(path|max\w+)=.*"
    r"|service-account-(issuer|key-file|signing-key-file)[+-]?=.*",
)
KUBELET = Program(
    "kubelet-arg",
    "machine.kubelet.extraArgs",
    "KubeletConfig",
    carried=r"(allowed-unsafe-sysctls|container-log-max-\w+|eviction-[\w-]+|image-gc-\w+-threshold|(kube|system)-reserved"
    r"|node-status-update-frequency|registry-(qps|burst)|serialize-image-pulls|streaming-connection-idle-timeout)=.*",
    needless=r"(max-pods|node-ip|resolv-conf|protect-kernel-defaults)=.*|fail-swap-on=false",
)
_CONTROLLER_MANAGER = Program(
    "kube-controller-manager-arg",
    "cluster.controllerManager.extraArgs",
    "KubeControllerManagerConfig",
    carried=rf"{_OPEN_METRICS}|(node-monitor-(grace-)?period|terminated-pod-gc-threshold|horizontal-pod-autoscaler-[\w-]+)=.*",
    needless=r"service-account-private-key-file=.*",
)
_DOMAIN = Program("cluster-domain", "cluster.network", "KubeNetworkConfig", needless=r"dnsDomain=cluster\.local")
_PROGRAMS = (
    API_SERVER,
    _CONTROLLER_MANAGER,
    Program("kube-scheduler-arg", "cluster.scheduler.extraArgs", "KubeSchedulerConfig", carried=_OPEN_METRICS),
    # etcd refuses a heartbeat that does not fit its election timeout, for which K3s has another default than Talos.
    Program("etcd-arg", "cluster.etcd.extraArgs", carried=r"(quota-backend-bytes|auto-compaction-\w+)=.*"),
    KUBELET,
    Program("kube-proxy-arg", needless=r"((metrics|healthz)-bind-address|proxy-mode|ipvs-[\w-]+|conntrack-[\w-]+)=.*"),
    Program("kube-cloud-controller-manager-arg"),
)
_NEEDLESS_FOR_ALL = r"v=.*|profiling=false"
_OIDC = "oidc-"
#: Flags that are carried all or not at all. A part of OIDC could admit more users, and the kubelet refuses thresholds that do not fit each other.
_GROUPS = (rf"{_OIDC}.*", r"(image-gc-|eviction-|config(-dir)?=).*")
_SYSCTLS = "allowed-unsafe-sysctls"
_GATES = ("feature-gates", "runtime-config")


class Flag(NamedTuple):
    program: Program
    name: str
    value: str  # can be a secret, unless the flag is carried

    def matches(self, pattern: str) -> bool:
        return re.fullmatch(pattern, f"{self.name}={self.value}") is not None


def of_kubelet(node: Mapping[str, Any]) -> list[Flag]:
    """The flags of a Node of K3s that concern only that machine."""
    return [flag for flag in _flags_of(node) if flag.program == KUBELET]


def of_control_plane(nodes: Iterable[Mapping[str, Any]]) -> list[Flag]:
    """The other flags of all Nodes. Each control plane needs them, also one that was an agent."""
    flags: list[Flag] = []
    for node in nodes:
        flags += (flag for flag in _flags_of(node) if flag.program != KUBELET)
    return [*dict.fromkeys(flags)]


def _flags_of(node: Mapping[str, Any]) -> list[Flag]:
    flags = dict.fromkeys(_flags_in(options_of(node)))
    return [flag for flag in flags if not flag.matches(flag.program.needless) and not flag.matches(_NEEDLESS_FOR_ALL)]


def _flags_in(options: Mapping[str, Sequence[str]]) -> Iterator[Flag]:
    programs = {program.option: program for program in _PROGRAMS} | {"kube-controller-arg": _CONTROLLER_MANAGER}
    for option, program in programs.items():
        for text in options.get(option, ()):
            name, equals, value = text.lstrip("-").partition("=")
            yield Flag(program, name, value if equals else "true")
    yield from (Flag(API_SERVER, "service-node-port-range", value) for value in options.get("service-node-port-range", ())[-1:])
    yield from (Flag(_DOMAIN, "dnsDomain", value) for value in options.get(_DOMAIN.option, ())[-1:])


def carried(flags: Sequence[Flag]) -> list[Flag]:
    """A flag with several values is left to the owner."""
    values = grouped(((flag.program, flag.name), flag.value) for flag in flags)
    safe = [flag for flag in flags if flag.matches(flag.program.carried) and len(values[flag.program, flag.name]) == 1]
    broken = [group for group in _GROUPS if any(flag.matches(group) and flag not in safe for flag in flags)]
    return [flag for flag in safe if not any(map(flag.matches, broken))]


def patch(flags: Sequence[Flag]) -> list[Document]:
    """The patch with those that are carried."""
    return merged([*map(_part, carried(flags))])


def gates(flags: Sequence[Flag]) -> list[Document]:
    """The patch with which the API server has the same alpha and beta kinds. It fits only the same minor version of Kubernetes."""
    values = grouped((flag.name, flag.value) for flag in flags if flag.program == API_SERVER and flag.name in _GATES)
    return merged([_part(Flag(API_SERVER, name, ",".join(of_flag))) for name, of_flag in values.items()])


def outline(flags: Sequence[Flag]) -> list[Document]:
    """A patch with the places of these flags. It lacks their values, which can be secrets."""
    return merged([_part(flag._replace(value="VALUE")) for flag in flags if flag.program.place])


def _part(flag: Flag) -> Document:
    if flag.name == _SYSCTLS:  # a later patch adds to the list, and a flag would override it
        return {"machine": {"kubelet": {"extraConfig": {"allowedUnsafeSysctls": flag.value.split(",")}}}}
    part: Document = {flag.name: flag.value}
    for key in reversed(flag.program.place.split(".")):
        part = {key: part}
    return part


def is_set(flag: Flag, documents: Sequence[Document]) -> bool:
    """Whether the owner's files give a flag, or the setting that replaces it, any value."""
    names = _names_in(flag.program, documents)
    if flag.name.startswith(_OIDC) or flag.name == "authentication-config":
        has_document = any(document.get("kind") == "KubeAuthenticationConfig" for document in documents)
        if has_document or _plain("authentication-config") in names:
            return True
    return _plain(flag.name) in names


def _names_in(program: Program, documents: Sequence[Document]) -> set[str]:
    places = [program.place, "machine.kubelet.extraConfig"] if program == KUBELET else [program.place]
    names: set[str] = set()
    for document in documents if program.place else ():
        is_replacement = document.get("kind") == program.kind
        sections = [document, document.get("extraArgs"), document.get("config")] if is_replacement else [value_at(document, at) for at in places]
        for section in sections:
            names.update(map(_plain, section) if isinstance(section, Mapping) else ())
    return names


def _plain(name: object) -> str:
    """The same for `image-gc-high-threshold` and the kubelet's `imageGCHighThresholdPercent`."""
    return str(name).replace("-", "").lower().removesuffix("percent")
