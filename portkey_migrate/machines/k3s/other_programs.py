"""Names what runs on a node beside K3s, and finds the Services and DNS settings that lead there. Talos replaces the whole system of the node."""

import re
from collections.abc import Collection, Iterator, Sequence
from functools import partial
from itertools import chain
from typing import NamedTuple

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import DNS_PORT
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.findings import report
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Node, value_at
from portkey_migrate.core.model.hardware import Hardware
from portkey_migrate.core.model.results import CheckResult, ok, unknown
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.external import written_destinations
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.machines.talos.installation import k3s_machines, of_each_machine
from portkey_migrate.systems.k3s.hardware import read_name_servers, service_of
from portkey_migrate.systems.k3s.hosts import hosts_of
from portkey_migrate.systems.k3s.k3s_service import Read
from portkey_migrate.systems.k3s.listeners import ANY_ADDRESS, Listener, read_containers, read_listeners
from portkey_migrate.systems.k3s.own_jobs import read_own_jobs

_SHOWN = 12
#: They belong to Kubernetes or to each Linux, or another check names them: DHCP, time servers and tunnels. Linux cuts a name at 15 characters.
_USUAL_PROGRAMS = re.compile(
    r"k3s|k3s-(server|agent)|kubelet|kube-(apiserver|controller|scheduler|proxy)|containerd|sshd|dropbear|systemd|systemd-(resolve|network|timesyn)"
    r"|dhclient|dhcpcd|NetworkManager|wpa_supplicant|avahi-daemon|rpcbind|rpc\.(statd|mountd|rquotad)|chronyd|ntpd|tailscaled"
)
#: An owner replaces these units to change their options.
_USUAL_UNITS = re.compile(r"(containerd|cri-docker|docker|iscsid|multipathd|qemu-guest-agent|sshd?|tailscaled)\.service")
_K3S_UNITS = ("k3s.service", "k3s-agent.service")
_DHCP_PORTS = (67, 68, 546, 547)
#: They hold the port of a container, which has a better name.
_PROXIES = ("docker-proxy", "dockerd", "conmon", "rootlessport", "rootlesskit")
#: From here on, Linux gives ports to clients, whose UDP sockets look like those of servers.
_FIRST_CLIENT_PORT = 32768


class _Program(NamedTuple):
    title: str
    name: str  # in `accept-losses`


_OF_THE_KERNEL = {2049: _Program("the NFS server", "nfs")}


class _Way(NamedTuple):
    """A Service or a DNS setting that leads to a port of a node."""

    title: str
    name: str  # in `accept-losses`
    port: int = DNS_PORT


@check(
    real_case="test_other_programs.py::test_program_beside_k3s_is_named_and_a_service_that_leads_there_blocks",
    reads=("hosts", "source"),
    sources="facts/k3s#programs-beside-k3s",
)
@of_each_machine
def no_program_is_lost_with_the_node(context: Context, node: Node, address: str, hardware: Hardware) -> Iterator[CheckResult]:
    """No container, listening program, systemd service, timer or cron job of your own runs on the node outside K3s."""
    read = _reader(context, node, address)
    addresses = {address, *(own.partition("/")[0] for own in chain.from_iterable(link.addresses for link in hardware.links))}
    try:
        containers = read_containers(read)
        listeners = read_listeners(read)
        jobs = read_own_jobs(read)
    except Blocked as error:
        yield unknown(f"the programs of {node.name} are not known, because {error.what}", error.advice)
        return
    of_k3s = _units_of_k3s(context, f"{node.name}@{address}", jobs.units, listeners)
    outside = {listener: program for listener in listeners if (program := _program_of(listener, address, of_k3s))}
    programs = {listener.port: program for listener, program in outside.items()}
    without_port = _silent_units([unit for unit in jobs.units if unit not in of_k3s], [*outside])
    without_port += [_Program(f"the cron jobs of {file}", file) for file in jobs.cron_files]
    for container in containers:
        program = _Program(f"the container {container.name}", container.name)
        programs |= dict.fromkeys(container.ports, program)
        without_port += [] if container.ports else [program]

    ways = [*_ways(context, {*addresses, node.name}, programs)]
    for way in ways:
        what = f"{way.title} points to {programs[way.port].title} on {node.name}, which stops when that node gets Talos"
        fix = "run that program on another computer or as an app, and enter its new address there"
        yield report(context, "other-program", [way.name], what, fix, subject=f"node/{node.name}")

    reported = {programs[way.port] for way in ways}
    ports = grouped((program, str(port)) for port, program in sorted(programs.items()) if program not in reported)
    rest = [*(program._replace(title=f"{program.title} (port {listed(own, 2)})") for program, own in ports.items()), *without_port]
    if rest:
        what = f"{node.name} also runs {listed([program.title for program in rest], _SHOWN)}. Talos will not run {'them' if rest[1:] else 'it'}"
        fix = "move what you still need to another computer, with its data, and stop it on the node"
        yield report(context, "other-program", [program.name for program in rest], what, fix, subject=f"node/{node.name}")
    elif not ways:
        yield ok(f"only K3s serves anything on {node.name}")


def _reader(context: Context, node: Node, address: str) -> Read:
    return partial(hosts_of(context).output, f"{node.name}@{address}")


def _units_of_k3s(context: Context, machine: str, units: Sequence[str], listeners: Sequence[Listener]) -> Collection[str]:
    """K3s can be installed under a name such as k3s-node.service. Only the unit's command tells that from k3s-backup.service."""
    names = chain(units, *(listener.control_groups.replace("\n", "/").split("/") for listener in listeners))
    is_unclear = any(name.startswith("k3s") and name.endswith(".service") and name not in _K3S_UNITS for name in names)
    service = service_of(context, machine) if is_unclear else None
    return (service.unit,) if service is not None else _K3S_UNITS


def _program_of(listener: Listener, address: str, k3s_units: Collection[str]) -> _Program | None:
    """The program outside K3s that other computers can reach at this port; None for any other listener."""
    is_client = listener.protocol == "udp" and listener.port >= _FIRST_CLIENT_PORT
    is_reachable = listener.address in (*ANY_ADDRESS, address) and listener.link != "lo" and listener.port not in _DHCP_PORTS
    is_of_k3s = "kubepods" in listener.control_groups or any(f"/{unit}" in listener.control_groups for unit in k3s_units)
    if not is_reachable or is_client or is_of_k3s or _USUAL_PROGRAMS.fullmatch(listener.program):
        return None
    if not listener.program:
        return _OF_THE_KERNEL.get(listener.port)
    return _Program("a container" if listener.program in _PROXIES else listener.program, listener.program)


def _silent_units(units: Sequence[str], named: Sequence[Listener]) -> list[_Program]:
    """The owner's services and timers that no port has shown. `named`: the listeners that are reported."""
    own = (unit for unit in units if not _USUAL_UNITS.fullmatch(unit))
    return [_Program(unit, unit) for unit in own if not any(f"/{unit}" in listener.control_groups for listener in named)]


def _ways(context: Context, names: Collection[str], ports: Collection[int]) -> Iterator[_Way]:
    """`names`: that of the node, and its addresses."""
    if ports:
        yield from _services(context, names, ports)
    if DNS_PORT in ports:
        yield from _dns_settings(context, names)


def _services(context: Context, names: Collection[str], ports: Collection[int]) -> Iterator[_Way]:
    assignment = read_assignment(context)
    for key in sorted(assignment.external.keys):
        service = assignment.objects[key]
        own_ports = [port["port"] for port in value_at(service, "spec.ports") or ()] or sorted(ports)
        for destination in written_destinations(service, assignment.index.list("source", "EndpointSlice", key.namespace)):
            host, _, port = destination.partition(":")
            reached = [number for number in ([int(port)] if port.isdigit() else own_ports) if number in ports]
            if host in names and reached and assignment.places[key].assignment != "left-behind":
                yield _Way(f"Service {key.namespace}/{key.name}", f"{key.namespace}/{key.name}", reached[0])
                break


def _dns_settings(context: Context, addresses: Collection[str]) -> Iterator[_Way]:
    for node, address, _ in k3s_machines(context):
        if address not in addresses and not {*read_name_servers(_reader(context, node, address))}.isdisjoint(addresses):
            yield _Way(f"the DNS server setting of {node.name}", node.name)
    for config_map in context.list("source", "ConfigMap", "kube-system"):
        forwards = re.findall(r"(?m)^\s*forward\s.*", "\n".join((config_map.get("data") or {}).values()))
        name = ObjectMeta(config_map).name
        if name.startswith("coredns") and not {*re.split(r"[\s:/]+", " ".join(forwards))}.isdisjoint(addresses):
            yield _Way(f"ConfigMap kube-system/{name}", f"kube-system/{name}")
    pods = (pod for pod in context.list("source", "Pod") if not {*(value_at(pod, "spec.dnsConfig.nameservers") or ())}.isdisjoint(addresses))
    for namespace in sorted({ObjectMeta(pod).namespace for pod in pods}):
        yield _Way(f"the `dnsConfig` of Pods in {namespace}", namespace)
