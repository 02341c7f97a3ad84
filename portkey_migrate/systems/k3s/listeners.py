"""Asks a node which programs listen in its network, and which containers run outside K3s (facts/k3s#programs-beside-k3s)."""

import re
from collections.abc import Mapping
from typing import Any, NamedTuple

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.text import visible
from portkey_migrate.systems.k3s.k3s_service import Read

ANY_ADDRESS = ("0.0.0.0", "*", "[::]", "255.255.255.255")  # noqa: S104 (they are read, not bound)

_FAILED = "-- failed: "
_SOCKETS = "ss -Htulpn"
_SOCKET = re.compile(
    r"(?m)^(?P<protocol>tcp|udp)\s+\S+\s+\d+\s+\d+\s+(?P<address>[^\s%]+)(%(?P<link>\S+))?:(?P<port>\d+)[ \t]+\S+"
    r'([ \t]+users:\(\("(?P<program>[^"]*)",pid=(?P<pid>\d+))?'
)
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
        return has_pod(self.control_groups, pod)


class Container(NamedTuple):
    """A running container of Docker or Podman."""

    name: str
    ports: frozenset[int]  # on the node


def has_pod(control_groups: str, pod: Mapping[str, Any]) -> bool:
    return f"pod{pod['metadata'].get('uid')}" in control_groups.replace("_", "-")  # systemd's names have no dashes


def read_groups_with_udp_port(read: Read, port: int) -> str:
    """The control groups of all processes in whose network namespace this UDP port is open. `ss` shows only the network of the node."""
    tables = f"grep -lsE '^ *[0-9]+: [0-9A-F]+:{port:04X} ' /proc/[0-9]*/net/udp"
    return read(f'for table in $({tables}); do cat "${{table%/net/udp}}/cgroup" 2>/dev/null; done; true')


def whole_output(read: Read, line: str) -> str:
    """Raises `Blocked` with the program's own words if the line fails. Unlike a lost connection, that does not pass by itself."""
    output, failed, words = read(f"""{{ error=$({{ {line}; }} 2>&1 >&3); }} 3>&1 || echo "{_FAILED}$error\"""").partition(_FAILED)
    if failed:
        what = f"a program on the node has failed: {visible(words.strip().rpartition('\n')[2])[:300] or 'it gave no message'}"
        raise Blocked(what, why="install or repair that program on the node. Docker and Podman may also be removed")
    return output


def of_each_engine(commands: str) -> str:
    """A line that runs commands with `$engine`, and fails with them. A Docker whose daemon is off runs no container, and cannot be asked."""
    docker_runs = "[ -S /var/run/docker.sock ] && grep -qsx dockerd /proc/[0-9]*/comm"
    can_be_asked = f"command -v $engine >/dev/null && {{ [ $engine = podman ] || {{ {docker_runs}; }}; }}"
    failure = """{ [ $? != 124 ] || echo "$engine does not answer" >&2; exit 1; }"""
    return f"for engine in docker podman; do {can_be_asked} || continue; {{ {commands}; }} || {failure}; done; true"


def read_listeners(read: Read) -> list[Listener]:
    """Raises `Blocked` if `ss` fails."""
    sockets = [*_SOCKET.finditer(whole_output(read, _SOCKETS))]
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
    for line in whole_output(read, of_each_engine("timeout 10 $engine ps --format '{{.Names}} {{.Ports}}'")).splitlines():
        name, _, published = line.strip().partition(" ")
        ports: set[int] = set()
        for first, last in _PUBLISHED_PORTS.findall(published):
            ports.update(range(int(first), int(last or first) + 1))
        if name and not name.startswith("k8s_"):
            containers.append(Container(name, frozenset(ports)))
    return containers
