"""Whether names resolve after a move as they did before: on this computer, and at an app that is a DNS server."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, begun_apps
from portkey_migrate.core.findings import accepts, judged, report
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.items import Check, Item
from portkey_migrate.core.model import AppInventory, OpenPort
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.results import CheckResult, NestedDetails, block, not_yet, ok, skip, warn, worst_of
from portkey_migrate.core.ports import DnsReply, HomeNetwork
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import count, listed
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.inspection.network.routes import rules_of

NO_ADDRESS = "check the DNS server of this computer, and its record for that name"
_PORT = 53
#: It shows whether a server reaches those that it asks itself.
_PUBLIC_NAME = "example.com"
_MOST_NAMES = 8
#: Seconds for a query. In a downtime the first ones are short, because a node drops a query until it has followed the switch.
_SHORTEST_TIMEOUT = 0.3
_TIMEOUT = 2.0
_PATIENCE = 20.0  # seconds after which a rollback ends without an answer, and an address of Talos counts as silent
_CASE = "test_home_dns.py::test_dns_server_with_a_web_page_is_not_the_first_app_and_guard_notices_a_lost_name"
_SOURCES = "facts/kubernetes#udp-to-another-cluster"


@dataclass(frozen=True)
class _Server:
    """One Service with the port of DNS, as `dns-is-recorded` stores it."""

    service: str  # namespace/name
    names: Mapping[str, str]  # each that had an address → its app, or ""
    on_talos: str = ""  # the address at which Talos has forwarded to it


@dataclass(frozen=True)
class _Names(NestedDetails):
    names: Sequence[str] = ()  # of the app's hosts that had an address on this computer
    servers: Sequence[_Server] = ()


def network_of(context: Context) -> HomeNetwork | None:
    return context.ports.network if context.ports is not None else None


def dns_ports(inventory: AppInventory) -> dict[str, OpenPort]:
    """By namespace/name of their Services."""
    return {f"{port.namespace}/{port.service}": port for port in inventory.open_ports if port.is_dns}


def ask_name_server(inventory: AppInventory, *, before_addresses_move: bool = False) -> list[Item]:
    ports = dns_ports(inventory).values()
    is_too_early = before_addresses_move and any(port.moves for port in ports)
    return [Check("dns-server-answers")] if ports and not is_too_early else []


def _query(context: Context, address: str, names: Sequence[str], timeout: float = _TIMEOUT) -> dict[str, DnsReply]:
    network = network_of(context)
    assert network is not None  # noqa: S101 (nothing is recorded without one)
    return dict(zip(names, context.in_parallel([partial(network.query, address, _PORT, name, timeout) for name in names]), strict=True))


def _address(context: Context, port: OpenPort, side: str) -> str:
    return next(iter(published_addresses(context.get(port.service_ref(side)).object) or port.external_ips), "")


# ---- before the move ----


@check(blocks=False, real_case=_CASE, reads=("source",), sources=_SOURCES, settled_by=("time",))
def dns_is_recorded(context: Context) -> CheckResult:
    """Records which names have an IP address. A DNS server answers a query on K3s, and once it is prepared also at its IP address on Talos."""
    if network_of(context) is None:
        return skip("the lab has no DNS server", cluster="source")
    inventory = inventory_of(context)
    own = list(dict.fromkeys(host.name for host in inventory.hosts if "*" not in host.name))
    addresses = context.in_parallel([partial(context.resolve, name) for name in own])
    resolved = [name for name, found in zip(own, addresses, strict=True) if found]
    problems = []
    servers = []
    for service, port in dns_ports(inventory).items():
        names = _names_of_the_home(context)
        address = _address(context, port, "source") or port.addresses[0]
        replies = _query(context, address, list(names))
        if not any(reply.code for reply in replies.values()):
            if context.seconds_since(f"silence of {address}") < _TIMEOUT:
                return not_yet(f"{address} does not answer", waits_for="the DNS server")
            what = f"{address} answers no DNS query from this computer ({replies[_PUBLIC_NAME].error}), so the move cannot check it"
            problems.append(report(context, "unchecked-dns", [service], what, "run `migrate` on a computer that this DNS server answers"))
            continue
        server = _Server(service, {name: app for name, app in names.items() if replies[name].has_address})
        on_talos = _address(context, port, "target") if port.is_forwarded and context.migration.reached(context.subject, "prepared") else ""
        if on_talos and (problem := _problem(context, on_talos, list(server.names))):
            if context.seconds_since(f"silence of {on_talos}") < _PATIENCE:
                return not_yet(problem, waits_for="Talos to forward UDP").normal_for(15)
            what = f"UDP does not pass from Talos to K3s: {problem}. Its clients have to know both {address} and {on_talos}"
            fix = Fix("let each cluster reach the UDP ports 30000 to 32767 of the other's nodes, then run", "migrate refresh")
            problems.append(report(context, "udp-clients", [port.label], what, fix))
            on_talos = ""
        servers.append(replace(server, on_talos=on_talos))
    result = worst_of(problems, ok(f"{count(len(resolved), 'name has', 'names have')} an IP address"))
    return result.having(details=_Names(resolved, servers), cluster="source")


def _names_of_the_home(context: Context) -> dict[str, str]:
    """Some host names, each with its app."""
    assignment = read_assignment(context, context.app)
    names = {_PUBLIC_NAME: ""}
    for app in assignment.apps.values():
        for route in app.routes[:1]:
            names |= {rule.host: app.name for rule in rules_of(route, assignment.objects) if "*" not in rule.host}
    return dict(list(names.items())[:_MOST_NAMES])


def _record(context: Context) -> CheckResult:
    result = context.migration.passed_entry_check(context.subject, dns_is_recorded.id) if network_of(context) else None
    return result or ok()


def resolved_before(context: Context) -> Sequence[str]:
    """The host names of the app that had an address on this computer."""
    return _Names.required(_record(context)).names


# ---- after it ----


def names_without_address(context: Context) -> Iterator[CheckResult]:
    """The refusal for the host names of the app that no longer resolve. It is a known loss, so it also stops a check that only warns."""
    if lost := [name for name in resolved_before(context) if not context.resolve(name)]:
        refusal = block(f"{listed(lost, _MOST_NAMES)} had an IP address before the move, and has none now", NO_ADDRESS, loss="dns-name")
        yield judged(context.plan, [Finding(context.subject, "dns-name", name) for name in lost], refusal)


def _problem(context: Context, address: str, names: Sequence[str], timeout: float = _TIMEOUT) -> str:
    """What a server does otherwise than before, or ""."""
    replies = _query(context, address, names or [_PUBLIC_NAME], timeout)
    if not any(reply.code for reply in replies.values()):
        return f"{address} answers no DNS query ({next(iter(replies.values())).error})"
    lost = [f"{name} ({replies[name].code or 'no answer'})" for name in names if not replies[name].has_address]
    return f"{address} no longer returns an IP address for {listed(lost)}" if lost else ""


def _places(context: Context) -> dict[str, list[str]]:
    """Each address at which the app has to answer now, with the names to ask for. A rollback does not read Talos, which can be off."""
    inventory = inventory_of(context)
    places: dict[str, list[str]] = {}
    for server in _Names.required(_record(context)).servers:
        if (port := dns_ports(inventory).get(server.service)) is None:
            continue
        addresses = [server.on_talos if context.rolling_back else _address(context, port, "target") or server.on_talos]
        if context.rolling_back or _is_forwarded_by_k3s(context, port):
            addresses.append(_address(context, port, "source") or port.addresses[0])  # ServiceLB lists none while its Pods restart
        names = [name for name, app in server.names.items() if not app or _has_its_routes(context, app)]
        places |= dict.fromkeys(filter(None, addresses), names)
    return places


def _has_its_routes(context: Context, app: str) -> bool:
    """A server can take its records from the routes. If everything moves at once, it starts before Talos has those of the other apps."""
    is_early = not inventory_of(context).moves_alone and not context.rolling_back
    return app in context.plan.apps and (not is_early or context.migration.reached(f"app/{app}", "started"))


def _is_forwarded_by_k3s(context: Context, port: OpenPort) -> bool:
    has_ended = "source" not in context.sides or context.migration.reached(context.subject, "reclaimed")
    is_given_up = _record(context).loss or accepts(context.plan, Finding(context.subject, "udp-clients", port.label))
    return port.is_forwarded and not has_ended and not is_given_up


def _problems(context: Context, places: Mapping[str, Sequence[str]], timeout: float) -> list[str]:
    return [problem for address, names in places.items() if (problem := _problem(context, address, names, timeout))]


@check(real_case=_CASE, when="moving", reads=("source",), sources=_SOURCES)
def dns_server_answers(context: Context) -> CheckResult:
    """An app that serves DNS answers over UDP at the IP addresses of both clusters, with an IP address for each recorded name."""
    if not (places := _places(context)):
        return skip("no IP address of the app is known to answer DNS queries")
    waited = context.seconds_since(f"DNS {context.key}")
    if not (what := "; ".join(_problems(context, places, min(max(_SHORTEST_TIMEOUT, waited / 4), _TIMEOUT)))):
        return ok(f"DNS answers as before at {listed(list(places))}")
    if waited > _PATIENCE and context.rolling_back:
        return warn(what, needs_action=f"Warning: {what}. Its clients need another DNS server.")
    fix = "let the app answer all private networks, and let each cluster reach the UDP ports 30000 to 32767 of the other's nodes"
    return not_yet(what, None, "the DNS server", retry_after=0.1).changed(fix=fix)


def dns_since_the_move(context: Context) -> CheckResult:
    """For `migrate guard`."""
    problems = _problems(context, _places(context), _TIMEOUT)
    wanted = (name for name in resolved_before(context) if not accepts(context.plan, Finding(context.subject, "dns-name", name)))
    if lost := [name for name in wanted if not context.resolve(name)]:
        problems.append(f"{listed(lost)} had an IP address before the move, and has none on this computer")
    return not_yet("; ".join(problems), waits_for="DNS").normal_for(15) if problems else ok()


# ---- the end of K3s ----

_ENDS = "stops when K3s is decommissioned, and at the latest with `migrate finish`"


def ending_name_servers(context: Context) -> Iterator[CheckResult]:
    """A result for each moved DNS server whose address on K3s ends now. The other clients usually have the settings of this computer."""
    network = network_of(context)
    if network is None or "source" not in context.sides:
        return
    for inventory in begun_apps(context, "routed"):
        for port in (port for port in dns_ports(inventory).values() if port.is_forwarded):
            machine = context.machine
            ending = [address for address in port.addresses if machine is None or machine.is_last_server or address == machine.address]
            if not ending:
                continue
            new = _address(context, port, "target") or "a Talos IP address"
            asked = network.name_servers()
            if asked and set(asked) <= set(ending):
                fix = f"let your router hand out {new} as the DNS server. Then reconnect this computer, and repeat the command"
                yield block(f"this computer uses only the DNS server at {listed(ending)}, which {_ENDS}", fix, cluster="both")
            else:
                sentence = f"DNS at {listed(ending)} {_ENDS}: your router, the nodes and all other clients have to use {new}"
                yield ok(sentence, for_the_question=f"{sentence}.")
