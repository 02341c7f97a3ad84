"""Tries from a machine, while it still runs K3s, what Talos will need there: the gateway, the name server and a time server."""

import re
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from ipaddress import ip_address
from itertools import chain

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.named_addresses import hosts_in
from portkey_migrate.core.cluster.workloads import TEMPLATES, pod_spec
from portkey_migrate.core.findings import report
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import Fix, file_lines
from portkey_migrate.core.model import Node, value_at
from portkey_migrate.core.model.hardware import Hardware
from portkey_migrate.core.model.results import CheckResult, block, ok, warn
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.nodes.placement import is_selected
from portkey_migrate.inspection.storage.nfs import file_servers
from portkey_migrate.machines.talos.installation import NAME_A_TIME_SERVER, addresses_of_k3s, installer_hosts, of_each_machine
from portkey_migrate.systems.k3s import probes
from portkey_migrate.systems.k3s.hardware import read_static_hosts
from portkey_migrate.systems.k3s.hosts import hosts_of
from portkey_migrate.systems.talos import network
from portkey_migrate.systems.talos.documents import documents_of, sets_time
from portkey_migrate.systems.talos.network_services import DEFAULT_TIME_SERVER, is_address, resolver_of, time_servers_of, uses_proxy

_TAILSCALE_RESOLVER = "100.100.100.100"
_HOST_NAME = re.compile(r"(\w[\w-]*\.)*\w[\w-]*\.?", re.ASCII)
_SERVICE_NAME = re.compile(r"\.svc(\.|$)")


@check(
    real_case="test_reachability.py::test_mistyped_gateway_and_name_server_are_refused",
    reads=("hosts", "source"),
    sources="facts/talos#names, facts/talos#the-time",
)
@of_each_machine
def machine_reaches_what_talos_needs(context: Context, node: Node, address: str, hardware: Hardware) -> Iterator[CheckResult]:
    """From the node, the gateway and a time server answer, and the DNS server resolves the installer's registry and each file server."""
    machine = _Machine(context, node, address, hardware)
    tries = {"gateway": machine.try_gateway, "DNS server": machine.try_names, "time server": machine.try_time, "hosts file": machine.try_hosts_file}
    for what, probe in tries.items():
        try:
            results = [*probe()]
        except probes.CannotTry as reason:
            results = [warn(f"the {what} was not tried, because {reason}")]
        yield from (result.having(on_machine=node.name) for result in results)


class _Machine:
    """One machine, with the settings that Talos will have on it."""

    def __init__(self, context: Context, node: Node, address: str, hardware: Hardware) -> None:
        self._context = context
        self._node = node
        self._address = address
        self._hardware = hardware
        self._read = partial(hosts_of(context).output, f"{node.name}@{address}")
        self._documents = documents_of(node, context.plan)
        self._resolver = resolver_of(node, self._documents, hardware)
        self._name_server = f"the DNS server {' or '.join(self._resolver.servers)}"
        self._answering_servers: Sequence[str] = ()

    def try_gateway(self) -> Iterator[CheckResult]:
        used = network.gateway(self._hardware, self._address)
        gateway = self._node.machine.gateway or used
        if self._node.config or not gateway or not network.with_prefix(self._hardware, gateway):
            yield ok("the gateway was not tried, because the plan sets none in the machine's network")
            return
        fix = Fix("set in phases/migration.yaml", f"gateway: {used if used not in ('', gateway) else 'ADDRESS'}")
        if not probes.is_neighbour(self._read, gateway):
            yield block(f"the gateway {gateway} does not answer", fix)
        elif used and gateway != used:
            yield warn(f"K3s uses the gateway {used}. The plan's gateway {gateway} answers, but it was not tried as a router", fix)
        else:
            yield ok(f"the gateway {gateway} answers")

    def try_names(self) -> Iterator[CheckResult]:
        if not self._resolver.servers:
            yield ok("the DNS server was not tried, because the plan names none with plain DNS")
            return
        servers = [server for server in self._resolver.servers if not _ends_with_old_system(self._context, server)]
        if not servers:
            yield block(f"{self._name_server} exists only on the old system", self._another_name_server())
            return
        # In a home without the Internet, a name server can be silent about all names but those that it knows itself.
        answers = probes.ask_name_servers(self._read, servers, [DEFAULT_TIME_SERVER, "localhost"])
        self._answering_servers = [*dict.fromkeys(question.server for question, answer in answers.items() if answer.code)]
        if not self._answering_servers:
            yield block(f"{self._name_server} does not answer", self._another_name_server())
            return
        yield ok(f"{self._name_server} answers")
        yield from self._try_installer()
        yield from self._try_shares()
        # When it is a machine's turn in an evening, the name server of its old system may have stopped with the apps.
        if not self._apps_have_stopped():
            yield from self._try_search_domains()

    def _apps_have_stopped(self) -> bool:
        return self._context.node is not None and not self._context.comes_later and self._context.plan.moves_at_once

    def _try_installer(self) -> Iterator[CheckResult]:
        hosts = [] if uses_proxy(self._documents) else installer_hosts(self._node, self._context.plan)
        answers = self._resolve(hosts)
        if answers and not any(answer.addresses for answer in answers.values()):
            asked = " or ".join(f"{host} ({answer.code or 'no answer'})" for host, answer in answers.items())
            yield block(f"{self._name_server} has no IP address for {asked}, from which Talos gets its installer", self._another_name_server())

    def _try_shares(self) -> Iterator[CheckResult]:
        hosts = [host for host in _hosts_of_shares(self._context) if not self._resolver.fixed_address(host)]
        answers = self._resolve(hosts)
        of_k3s = addresses_of_k3s(self._context)
        known = probes.look_up(self._read, hosts)
        differing = [host for host in hosts if {*known[host]}.isdisjoint(answers[host].addresses)]
        for host, today in known.items():
            on_talos = answers[host].addresses
            # A file can have only one document for an address.
            aliases = [other for other in differing if known[other][:1] == today[:1]] if today else [host]
            fix = self._document("kind: StaticHostConfig", f"name: {today[0] if today else 'ADDRESS'}", f"hostnames: [{', '.join(aliases)}]")
            if any(address in of_k3s or address.startswith("127.") for address in today):
                continue  # such a share ends with K3s, and `node-disk-has-no-data` judges it
            if on_talos and (not today or host not in differing):
                yield ok(f"the file server {host} is found")
            elif not today:
                yield warn(f"neither the node nor {self._name_server} knows the file server {host}", fix)
            elif not on_talos:
                why = f"the file server {host} is {today[0]} today, but {self._name_server} does not know it, so Talos could not mount its shares"
                yield block(why, fix)
            else:  # a file server can have two cards
                leaves_home = ip_address(on_talos[0]).is_global and not ip_address(today[0]).is_global
                why = f"the file server {host} is {today[0]} today, but {self._name_server} would point Talos to {on_talos[0]}"
                yield block(why, fix) if leaves_home else report(self._context, "file-server", [host], why, fix, subject=f"node/{self._node.name}")

    def _try_search_domains(self) -> Iterator[CheckResult]:
        """Pods try the search domains first, so a wildcard record there catches the names of the Internet."""
        domains = {f"{DEFAULT_TIME_SERVER}.{domain}.": domain for domain in self._resolver.search_domains}
        caught = [name for name, answer in self._resolve([*domains]).items() if answer.addresses]
        for name, today in probes.look_up(self._read, caught).items():
            if not today:
                why = f"{self._name_server} returns an IP address for any name in the search domain {domains[name]}, which would mislead Pods"
                others = ", ".join(domain for other, domain in domains.items() if other not in caught)
                yield block(why, self._document("kind: ResolverConfig", f"searchDomains: {{domains: [{others}]}}"))

    def try_hosts_file(self) -> Iterator[CheckResult]:
        """Runs after `try_names`, which finds the DNS servers that can be asked."""
        users = {} if self._apps_have_stopped() else _hosts_of_host_network(self._context, self._node.name)
        if not users:
            return
        entries = read_static_hosts(self._read)
        of_k3s = addresses_of_k3s(self._context)
        others = {host: address for host, address in entries.items() if address not in of_k3s and not address.startswith(("127.", "0."))}
        used = {host: address for host, address in others.items() if host in users and not self._resolver.fixed_address(host)}
        answers = self._resolve([*used]) if used and self._answering_servers else {}
        lost = grouped((address, host) for host, address in used.items() if host not in answers or address not in answers[host].addresses)
        for address, hosts in lost.items():
            apps = listed(sorted({app for host in hosts for app in users[host]}))
            why = f"the settings of {apps} name {listed(hosts)}, which only the node's /etc/hosts resolves to {address}. Talos does not get that file"
            yield block(why, self._document("kind: StaticHostConfig", f"name: {address}", f"hostnames: [{', '.join(hosts)}]"))

    def try_time(self) -> Iterator[CheckResult]:
        plan = self._context.plan
        servers = time_servers_of(self._node, self._documents, self._hardware)
        if not servers:
            yield ok("the time server was not tried, because your files name none with plain NTP")
            return
        is_chosen = sets_time(self._documents)
        stopped = addresses_of_k3s(self._context) if plan.moves_at_once else {self._address}
        found = [*chain.from_iterable(self._addresses_of(servers))]
        addresses = [address for address in dict.fromkeys(found) if address not in stopped and not address.startswith("127.")]
        if probes.with_the_time(self._read, addresses):
            yield ok("a time server answers")
            return
        why = f"Talos would get no time from {', '.join(servers)} (UDP port 123), and would not start Kubernetes"
        fix = [Fix("correct the time servers in your files for Talos")] if is_chosen else NAME_A_TIME_SERVER
        if self._answering_servers and not found:
            why = f"{self._name_server} has no IP address for {', '.join(servers)}, from which Talos gets the time"
            fix = [self._another_name_server(), Fix("or, if the DNS server is right:"), *fix]
        # The ISO can learn of another server by DHCP, and `talos-gets-the-time` finds that out before the disk is erased.
        yield block(why, fix) if is_chosen else report(self._context, "time-server", servers, why, fix, subject=f"node/{self._node.name}")

    def _addresses_of(self, hosts: Sequence[str]) -> list[Sequence[str]]:
        """Without a name server that can be asked, the old system looks the hosts up."""
        if self._answering_servers:
            return [answer.addresses for answer in self._resolve(hosts).values()]
        today = probes.look_up(self._read, hosts)
        found = [[fixed] if (fixed := self._resolver.fixed_address(host)) else today[host] for host in hosts]
        if not any(found):
            raise probes.CannotTry("its IP address is not known")
        return found

    def _resolve(self, hosts: Sequence[str]) -> Mapping[str, probes.Answer]:
        """What Talos will find for each host."""
        resolver = self._resolver
        names = chain.from_iterable(resolver.spellings(host) for host in hosts if not resolver.fixed_address(host))
        answers = probes.ask_name_servers(self._read, self._answering_servers, [*names])
        found = {}
        for host in hosts:
            if fixed := resolver.fixed_address(host):
                found[host] = probes.Answer(addresses=(fixed,))
                continue
            tried = [self._first_answer(answers, name) for name in resolver.spellings(host)]
            found[host] = next((answer for answer in tried if answer.addresses), tried[0])
        return found

    def _first_answer(self, answers: Mapping[probes.Question, probes.Answer], name: str) -> probes.Answer:
        """A second name server is asked if the first one fails, but not if it knows no such name."""
        each = [answers[probes.Question(server, name)] for server in self._answering_servers]
        return next((answer for answer in each if answer.code in ("NOERROR", "NXDOMAIN")), each[0])

    def _another_name_server(self) -> Fix:
        if self._node.config:
            return Fix(f"name another one in {self._node.config}")
        return Fix("set another one below `machines:` in phases/migration.yaml", "nameserver: ADDRESS")

    def _document(self, *lines: str) -> list[Fix]:
        place = self._node.config or "a new file that `target.machines.patches` lists"
        return file_lines(f"# in {place}:", "---", "apiVersion: v1alpha1", *lines)


def _ends_with_old_system(context: Context, server: str) -> bool:
    """Whether a name server is systemd-resolved, Tailscale or a Service inside K3s. Each answers today, and is copied from a resolv.conf."""
    inside = (value_at(service, "spec.clusterIP") for service in context.list("source", "Service"))
    return ip_address(server).is_loopback or server == _TAILSCALE_RESOLVER or server in inside


def _hosts_of_host_network(context: Context, node: str) -> Mapping[str, Sequence[str]]:
    """The host names in the settings of Pods that get this node's /etc/hosts, each with its apps. Only Pods with `hostNetwork` get that file."""
    if not any(pod_spec(kind, workload).get("hostNetwork") for kind in TEMPLATES for workload in context.list("source", kind)):
        return {}
    assignment = read_assignment(context)
    own = [found for found in context.list("source", "Node") if found["metadata"]["name"] == node]
    found = []
    for name, app in assignment.apps.items():
        for program in assignment.programs_of(*app.workloads):
            if program.pods.get("hostNetwork") and any(is_selected({"spec": program.pods}, one) for one in own):
                aliases = {host.lower() for alias in program.pods.get("hostAliases") or () for host in alias.get("hostnames") or ()}
                found += [(host, name) for text in program.texts for host in hosts_in(text) if host not in aliases]
    return grouped(found)


def _hosts_of_shares(context: Context) -> list[str]:
    """The host names in the shares of bound volumes and of workloads, without those of Services."""
    volumes = [volume for volume in context.list("source", "PersistentVolume") if value_at(volume, "status.phase") == "Bound"]
    for kind in TEMPLATES:
        for workload in context.list("source", kind):
            volumes += pod_spec(kind, workload).get("volumes") or ()
    return [host for host in file_servers(volumes) if _HOST_NAME.fullmatch(host) and not is_address(host) and not _SERVICE_NAME.search(host)]
