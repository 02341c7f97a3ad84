"""Where the host names of apps lead, and the task with which the operator leads them to Talos.

Names are looked up with the resolver of this computer. `migrate` changes no DNS record: it says which ones the operator has to change, and to change
back in a rollback.
"""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, begun_apps
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.items import Check, Question, Recipe
from portkey_migrate.core.model import CLUSTERS, AppInventory, Host, Ref, Side, Task, value_at
from portkey_migrate.core.model.relays import OTHER_SIDE
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, skip, warn, worst_of
from portkey_migrate.core.model.tasks import COPY_TRAEFIK_CERTIFICATES, MOVE_INGRESS_ADDRESS
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import count, listed
from portkey_migrate.inspection.network.route_addresses import controller_service, current_address, outside_addresses, published_addresses
from portkey_migrate.inspection.network.routes import ANY_HOST
from portkey_migrate.inspection.platform.product import chosen_name
from portkey_migrate.inspection.platform.provided import counting_on_tasks
from portkey_migrate.traffic.addresses.ingress_services import moving_services, released_addresses
from portkey_migrate.traffic.addresses.kept import ending_addresses
from portkey_migrate.traffic.addresses.pools import external_ips
from portkey_migrate.traffic.name_servers import ending_name_servers, names_without_address
from portkey_migrate.traffic.relays.entrance import SIDES

# ---- look-ups ----


@dataclass(frozen=True)
class Name:
    """A host name, which can be a wildcard."""

    name: str
    sides: Mapping[str, str]  # each address that it resolves to → the cluster that has it, or ""
    served_at: Mapping[Side, str]  # cluster → the address at which it serves this name, or ""
    moved_by: str = ""  # the task that moves its address, so that its record stays as it is

    def leads_to(self, side: str) -> bool:
        return side in self.sides.values()

    def has_record_for(self, side: str) -> bool:
        """Whether a change in DNS, or the task, has to lead it away from a cluster."""
        return self.leads_to(side) and not self.is_fixed_address

    @property
    def is_fixed_address(self) -> bool:
        """Whether a route has an IP address as its host, and no task moves that address."""
        return self.name in self.sides and not self.moved_by

    def leads_only_to(self, side: str) -> bool:
        return set(self.sides.values()) == {side}

    @property
    def text(self) -> str:
        return f"{self.name} ({', '.join(self.sides) or 'no IP address'})"

    def change_to(self, side: Side) -> str:
        """The change of its record, as in `notes.example.org from 10.0.0.1 to 10.0.0.2`."""
        wrong = ", ".join(address for address, holder in self.sides.items() if holder not in (side, ""))
        return f"{self.name} from {wrong} to {self.served_at[side] or f'the ingress controller of {CLUSTERS[side]}'}"

    def remedy(self, side: Side) -> Fix:
        """How the operator leads it to a cluster."""
        verb = "advance" if side == "target" else "rollback"
        return Fix(to_copy=f"migrate {verb} task {self.moved_by}") if self.moved_by else Fix(f"change the DNS record of {self.change_to(side)}")


def address_task(context: Context) -> tuple[str, bool]:
    """The name of the task that moves the address of the ingress, or "", and whether it is done."""
    name = next((name for name, task in context.plan.tasks.items() if task.method == MOVE_INGRESS_ADDRESS), "")
    return name, bool(name) and context.migration.reached(f"task/{name}", "done")


def look_up(context: Context, inventories: Iterable[AppInventory], *, as_recorded: bool = False) -> list[Name]:
    """The names of these apps. `as_recorded`: no cluster is read, because one may be off, or users may be waiting."""
    hosts = {host.name: (inventory, host) for inventory in inventories for host in inventory.hosts if host.name != ANY_HOST}
    if not hosts:
        return []
    sides = () if as_recorded else context.sides
    served = {name: {side: _served_at(context, *pair, side, is_read=side in sides) for side in SIDES} for name, pair in hosts.items()}
    task, has_moved = address_task(context)
    of_ingress = _moved_addresses(context, sides) or {inventory.source_address for inventory, _ in hosts.values()}
    # Later lines win: the address of a converted machine, or of an ingress, has belonged to K3s before.
    holders = {inventory.address_of(host, side): side for side in ("target", "source") for inventory, host in hosts.values()}
    holders |= dict.fromkeys(of_ingress if has_moved else (), "target")
    holders |= _holders_of_nodes(context, sides, talos_has_an_address=any(addresses["target"] for addresses in served.values()))
    holders |= {address: side for side in reversed(sides) for service in context.list(side, "Service") for address in published_addresses(service)}
    holders |= {addresses["target"]: "target" for addresses in served.values() if "target" in sides}
    if sides == ("target",):
        controller = controller_service(context, "target", chosen_name(context.plan.platforms, "target", "ingress"))
        holders |= dict.fromkeys(external_ips(controller or {}), "target")
    resolved = context.in_parallel([partial(context.resolve, host.asked_name) for _, host in hosts.values()])
    found = {name: {address: holders.get(address, "") for address in addresses} for name, addresses in zip(hosts, resolved, strict=True)}
    return [Name(name, found[name], served[name], task if of_ingress & found[name].keys() else "") for name in hosts]


def _moved_addresses(context: Context, sides: Sequence[str]) -> set[str]:
    """The addresses that the task has moved or would move, as far as that is known."""
    task, has_moved = address_task(context)
    if has_moved:
        return released_addresses(context)
    services = moving_services(context) if task and "source" in sides else ()
    return {address for service in services for address in published_addresses(service)}


def _served_at(context: Context, inventory: AppInventory, host: Host, side: Side, *, is_read: bool) -> str:
    return (current_address(context, side, host) if is_read else "") or inventory.address_of(host, side)


def _holders_of_nodes(context: Context, sides: Sequence[str], *, talos_has_an_address: bool) -> dict[str, str]:
    """ServiceLB serves at each node of K3s, and ends when the machine is converted.

    If the ingress controller of Talos publishes no address, it may listen on the nodes themselves, which only the operator knows.
    """
    converted = {machine.name for machine in context.plan.nodes.values() if machine.new is None and talos_has_an_address}
    return {
        str(entry["address"]): "source" if side == "source" or node["metadata"]["name"] in converted else ""
        for side in sides
        for node in context.list(side, "Node")
        for entry in value_at(node, "status.addresses") or ()
    }


# ---- checks ----

_SHOWN = 8
_SOURCES = "facts/external-dns#wildcards-and-caches"
_REAL_CASE = "test_answers.py::test_names_are_followed_through_a_move_and_a_rollback"


@check(blocks=False, real_case=_REAL_CASE, when="moving", reads=("source",), sources=_SOURCES)
def names_lead_to_the_app(context: Context) -> CheckResult:
    """After a move or a rollback, no DNS record of the app has to change. Users are served on the other cluster too, through a relay."""
    side: Side = "source" if context.rolling_back else "target"
    other = OTHER_SIDE[side]
    names = look_up(context, [inventory_of(context)], as_recorded=context.rolling_back)
    wrong = [name for name in names if name.has_record_for(other) and not name.moved_by]
    values: Marks = {"value": len(wrong), "threshold": 0, "cluster": side}
    lost = next(names_without_address(context), None) if not all(name.sides for name in names) else None
    if lost is not None and not lost.passes:
        # A rollback has to end, and in an all-at-once migration other apps can still be down. Their commit is refused instead.
        can_stop = inventory_of(context).moves_alone and not context.rolling_back
        return lost.having(**values) if can_stop else warn(lost.message, lost.remedies, **values)
    if not wrong:
        return ok(_summary(names, side), **values) if names else skip("the app has no host name")
    if not inventory_of(context).moves_alone:
        return warn(f"users do not reach the app. Change these DNS records: {_changes(wrong, side)}", **values)
    if not inventory_of(context).members:  # `no-name-ends-with-k3s` asks for the change in time
        return ok(f"both clusters serve {listed([name.name for name in names], _SHOWN)}", **values)
    when = "To serve users without Talos" if context.rolling_back else "Before you decommission K3s"
    has_task = not context.rolling_back and _names_task_is_ahead(context)
    return (ok if has_task else warn)(f"users connect through {CLUSTERS[other]}. {when}, change these DNS records: {_changes(wrong, side)}", **values)


def _names_task_is_ahead(context: Context) -> bool:
    """That task lists the records of all apps when they have to change."""
    tasks = (name for name, task in context.plan.tasks.items() if task.method == NAMES_TASK.name)
    return any(not context.migration.reached(f"task/{name}", "done") for name in tasks)


@check(real_case=_REAL_CASE, when="moving", sources=_SOURCES)
def no_name_needs_talos(context: Context) -> CheckResult:
    """Before the routes and relays of an app are deleted on Talos, none of its DNS names points there."""
    inventory = inventory_of(context)
    if not context.migration.reached(context.subject, "prepared"):
        return skip("Talos sends no users to the app")
    wrong = [name for name in look_up(context, [inventory], as_recorded=True) if name.has_record_for("target")]
    values: Marks = {"value": len(wrong), "threshold": 0, "cluster": "target"}
    if wrong:
        message = f"users reach the app through its routes on Talos, which would be deleted: {listed([name.name for name in wrong], _SHOWN)}"
        return block(message, _fix(wrong, "source"), **values)
    return ok("no DNS name of the app points to Talos", **values)


@check(real_case=_REAL_CASE, when="moving", sources=_SOURCES, warns_ahead=False)
def no_name_ends_with_k3s(context: Context) -> CheckResult:
    """No host name of an app points to an IP address that is lost with K3s. The operator confirms each name that points to neither cluster."""
    results = []
    for result in (_no_host_name_ends(context), *ending_name_servers(context)):
        # The owner changes a DNS record when its node is next, because the new IP address may not answer before.
        is_about_dns = not result.loss
        results.append(counting_on_tasks(context, (NAMES_TASK.name, MOVE_INGRESS_ADDRESS), result.until("time")) if is_about_dns else result)
    return worst_of(results, ok())


def _no_host_name_ends(context: Context) -> CheckResult:
    if context.machine is not None and not context.machine.is_last_server:
        return _no_name_leads_to_the_machine(context, context.machine.address)
    if context.machine is not None and not _all_apps_are_committed(context):
        return skip("the DNS names are checked when all apps have moved")
    inventories = begun_apps(context)
    names = look_up(context, inventories)
    wrong = [name for name in names if name.has_record_for("source")]
    values: Marks = {"value": len(wrong), "threshold": 0, "cluster": "both"}
    if wrong:
        what = f"these DNS names point to an IP address that is lost when K3s is decommissioned: {listed([name.text for name in wrong], _SHOWN)}"
        return block(what, _fix(wrong, "target"), **values)
    statement = " ".join(filter(None, (_to_confirm(names, inventories), _ending_ports(context, "Talos"))))
    return ok(_summary(names, "target"), **values).having(for_the_question=statement)


def _all_apps_are_committed(context: Context) -> bool:
    return all(context.migration.reached(f"app/{name}", "committed") for name in context.plan.apps)


def _no_name_leads_to_the_machine(context: Context, address: str) -> CheckResult:
    """ServiceLB serves at the address of each node, and stops when the node leaves K3s."""
    inventories = {}
    for subject in (f"app/{app}" for app in context.plan.apps if address):
        with suppress(Blocked):  # `plan-can-finish` names an app that cannot be read
            inventory = context.migration.recorded(subject) or context.migration.expected(subject)
            if isinstance(inventory, AppInventory):
                inventories[subject] = inventory
    names = look_up(context, inventories.values(), as_recorded=True)
    what = f"a route has the host {address}, which stops serving it when that node leaves K3s"
    fix = f"give the route a host name in place of {address}, and tell its clients"
    subjects = (subject for subject, inventory in inventories.items() if any(host.name == address for host in inventory.hosts))
    losses = [report(context, "address-as-host", [address], f"{subject}: {what}", fix, subject=subject) for subject in subjects]
    records = _no_record_leads_to(context, address, [name for name in names if name.name != address])
    return worst_of([records, *losses], records)


def _no_record_leads_to(context: Context, address: str, names: Sequence[Name]) -> CheckResult:
    wrong = [name.name for name in names if address in name.sides]
    values: Marks = {"value": len(wrong), "threshold": 0, "cluster": "source"}
    if wrong:
        fix = f"change these DNS records from {address} to an IP address that stays with K3s, and run the command again"
        return block(f"these DNS names point to this node, whose IP address K3s will lose: {listed(wrong, _SHOWN)}", fix, **values)
    users_are_on_talos = any(name.leads_only_to("target") for name in names) and _all_apps_are_committed(context)
    statement = _ending_ports(context, "Talos" if users_are_on_talos else "a node that stays in K3s")
    values |= {"for_the_question": statement, "about_the_drain": bool(statement)}
    return ok("no DNS name of an app points to this node", **values)


def _ending_ports(context: Context, instead: str) -> str:
    """The ports that Services offer at the machine's own addresses. No look-up of a name shows that a router forwards to them."""
    machine = context.machine
    if machine is None or "source" not in context.sides:
        return ""
    node = context.get(Ref("source", "Node", "", machine.name)).object
    addresses = {machine.address, *(entry["address"] for entry in value_at(node, "status.addresses") or ())}
    offers = []
    for service in context.list("source", "Service"):
        if addresses.intersection(outside_addresses(service)):
            ports = ", ".join(f"{port['port']}/{port.get('protocol', 'TCP')}" for port in value_at(service, "spec.ports") or ())
            offers.append(f"{ports} of {name_of(service)}")
    advice = f"If your router's port forwarding or another device uses one, point it to {instead} first."
    return f"K3s stops serving these ports at {machine.address}: {'; '.join(offers)}. {advice}" if offers else ""


@check(blocks=False, real_case=_REAL_CASE, when="moving", sources=_SOURCES)
def names_lead_to_talos(context: Context) -> CheckResult:
    """Lists the DNS records that have to change, and the names that the operator has to confirm, before the question about them."""
    inventories = begun_apps(context)
    names = look_up(context, inventories)
    wrong = [name for name in names if name.has_record_for("source") and not name.moved_by]
    values: Marks = {"value": len(wrong), "threshold": 0, "cluster": "both"}
    on_k3s = [name for name in names if name.leads_to("source") and not name.moved_by]
    if on_k3s and context.talos_comes_in_the_downtime:
        lost = ending_addresses(context)
        wrong = [name for name in wrong if lost.intersection(name.sides)]
        values["value"] = len(wrong)
        if not wrong:
            fixed = _fixed_addresses(name for name in names if name.name in lost)
            return ok("no DNS record has to change", **values).having(for_the_question=" ".join(["No DNS record of a route has to change.", *fixed]))
    if wrong and not context.has_target:
        ending = f"These names point to K3s: {listed([name.text for name in wrong], _SHOWN)}. If Talos gets a new IP address, you have to change DNS."
        ending = " ".join([ending, *_fixed_addresses(names)])
        return warn(f"{count(len(wrong), 'name points', 'names point')} to a K3s IP address", **values).having(for_the_question=ending)
    router = "Change any port forwarding on your router in the same way."
    changes = f"Change these DNS records: {_changes(wrong, 'target', len(wrong))}. {router}" if wrong else ""
    statement = " ".join(filter(None, (changes, _to_confirm(names, inventories))))
    return warn(statement.removesuffix("."), **values) if statement else ok(_summary(names, "target"), **values)


def _to_confirm(names: Sequence[Name], inventories: Sequence[AppInventory]) -> str:
    """Every name is listed, because the operator confirms each of them."""
    elsewhere = ", ".join(_elsewhere(names))
    routes = sorted({f"{host.namespace}/{host.ingress}" for inventory in inventories for host in inventory.hosts if host.name == ANY_HOST})
    sentences = [f"These names point to neither cluster: {elsewhere}. Their tunnel or proxy has to send users to Talos."] if elsewhere else []
    sentences += [f"These routes have no host name: {', '.join(routes)}. Their clients have to use a Talos IP address."] if routes else []
    return " ".join([*sentences, *_fixed_addresses(names)])


def _fixed_addresses(names: Iterable[Name]) -> list[str]:
    fixed = ", ".join(name.name for name in names if name.is_fixed_address and name.leads_to("source"))
    return [f"These route hosts are K3s IP addresses: {fixed}. Their routes and clients need a host name."] if fixed else []


def _elsewhere(names: Sequence[Name]) -> list[str]:
    """Those without an address here, or with one of neither cluster, as with a tunnel or a reverse proxy."""
    return [name.text for name in names if not name.sides or name.leads_to("")]


def _summary(names: Sequence[Name], side: Side) -> str:
    direct = f"{sum(name.leads_only_to(side) for name in names)} of {len(names)} names point to {CLUSTERS[side]}"
    return f"{direct}; to neither cluster: {listed(elsewhere, _SHOWN)}" if (elsewhere := _elsewhere(names)) else direct


def _changes(names: Sequence[Name], side: Side, most: int = _SHOWN) -> str:
    return listed([name.change_to(side) for name in names], most)


def _fix(names: Sequence[Name], side: Side) -> list[str | Fix]:
    wait = "" if all(name.moved_by for name in names) else "wait until the old records have expired, and "
    return [*dict.fromkeys(name.remedy(side) for name in names), f"then {wait}run the command again"]


# ---- task `names-lead-to-talos` ----


def certificates_are_current(task: Task) -> list[Check]:
    """Before users get the certificates of Talos, which K3s can have renewed since they were copied."""
    return [Check("traefik-certificates-are-current")] if COPY_TRAEFIK_CERTIFICATES in task.methods else []


def _lead_names_to_talos(task: Task, inventory: None) -> Recipe:
    question = Question("Do all host names point to the ingress on Talos now, directly or through a tunnel or proxy?")
    return {"done": [*certificates_are_current(task), Check("names-lead-to-talos"), question, Check("no-name-ends-with-k3s")]}


def _lead_names_back(task: Task, inventory: None) -> Recipe:
    return {"todo": [Question("Do all host names point to the ingress on K3s again?")]}


NAMES_TASK = Method(
    "names-lead-to-talos", _lead_names_to_talos, _lead_names_back, 0.0, (),
    {"moves": "names the DNS records to change, asks, and looks them up", "back": "asks whether DNS points to K3s again", "data": "none"},
    kind="task",
)  # fmt: skip
