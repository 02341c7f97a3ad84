"""Asks a node which programs listen in its network, and which containers run outside K3s (facts/k3s#programs-beside-k3s)."""

import re
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from portkey_migrate.core.groups import grouped

Read = Callable[[str], str]
ANY_ADDRESS = ("0.0.0.0", "*", "[::]", "255.255.255.255")  # noqa: S104 (they are read, not bound)

_SOCKETS = "ss -Htulpn 2>/dev/null || true"
_SOCKET = re.compile(
    r"(?m)^(?P<protocol>tcp|udp)\s+\S+\s+\d+\s+\d+\s+(?P<address>[^\s%]+)(%(?P<link>\S+))?:(?P<port>\d+)[ \t]+\S+"
    r'([ \t]+users:\(\("(?P<program>[^"]*)",pid=(?P<pid>\d+))?'
)
_CONTAINERS = "for engine in docker podman; do timeout 10 $engine ps --format '{{.Names}} {{.Ports}}' 2>/dev/null; done; true"
_PUBLISHED_PORTS = re.compile(r":(\d+)(?:-(\d+))?->")


class Listener(NamedTuple):
    """An open port in the network of a node."""

    program: str  # "": the kernel
    protocol: str
    address: str
    link: str  # "": it is bound to none
    port: int
    control_groups: str

    def belongs_to(self, pod: Mapping[str, Any]) -> bool:
        return f"pod{pod['metadata'].get('uid')}" in self.control_groups.replace("_", "-")  # systemd's names have no dashes


class Container(NamedTuple):
    """A running container of Docker or Podman."""

    name: str
    ports: frozenset[int]  # on the node


def read_listeners(read: Read) -> list[Listener]:
    sockets = [*_SOCKET.finditer(read(_SOCKETS))]
    files = " ".join(sorted({f"/proc/{socket['pid']}/cgroup" for socket in sockets if socket["pid"]}))
    lines = re.findall(r"(?m)^/proc/(\d+)/cgroup:(.*)", read(f"grep -sH '' {files} || true")) if files else []
    groups = grouped(lines)
    return [
        Listener(
            program=socket["program"] or "",
            protocol=socket["protocol"],
            address=socket["address"],
            link=socket["link"] or "",
            port=int(socket["port"]),
            control_groups="\n".join(groups.get(socket["pid"], ())),
        )
        for socket in sockets
    ]


def read_containers(read: Read) -> list[Container]:
    """Without those of Pods, which a K3s with `--docker` has there."""
    containers = []
    for line in read(_CONTAINERS).splitlines():
        name, _, published = line.strip().partition(" ")
        ports: set[int] = set()
        for first, last in _PUBLISHED_PORTS.findall(published):
            ports.update(range(int(first), int(last or first) + 1))
        if name and not name.startswith("k8s_"):
            containers.append(Container(name, frozenset(ports)))
    return containers
