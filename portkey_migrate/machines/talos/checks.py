"""Checks of the machines that run Talos, of their etcd, and of what `migrate` needs to install them."""

from collections.abc import Iterator, Sequence
from functools import partial, wraps

from portkey_migrate.core.checks import CheckFunction, check
from portkey_migrate.core.cluster.context import Context, is_node_ready
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.errors import Blocked, Unreachable, Usage
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import Node, Ref, value_at
from portkey_migrate.core.model.hardware import Disk
from portkey_migrate.core.model.results import CheckResult, Marks, block, not_yet, ok, skip, unknown, warn
from portkey_migrate.core.model.stored_values import decode
from portkey_migrate.core.model.talos_settings import fails_with_uefi, host_name, plan_problems
from portkey_migrate.core.model.versions import PROPOSED_TALOS, minor
from portkey_migrate.core.plan.edits import is_edited
from portkey_migrate.core.text import count, listed
from portkey_migrate.inspection.network.kube_vip import kube_vip_addresses
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.inspection.nodes.k3s_servers import addresses_of
from portkey_migrate.machines.own_node import own_node
from portkey_migrate.machines.proxmox.steps import outdated_disk
from portkey_migrate.machines.talos.discovery import (
    CONTROL_PLANE,
    CONTROL_PLANE_LABEL,
    address_of,
    awaited_machines,
    control_plane_addresses,
    control_plane_nodes,
    control_planes,
    data_on,
    disks_to_erase,
    first_control_plane,
    hardware_of,
    mac_of,
    prefixed_address,
    sent_configuration,
    talosctl_line,
    waits_for_bootstrap,
)
from portkey_migrate.machines.talos.running_system import MACHINES, while_talos_runs
from portkey_migrate.machines.talos.steps import pins_of
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.systems.talos import install_disk, network
from portkey_migrate.systems.talos.api import state_of, talos_of
from portkey_migrate.systems.talos.configuration import Setup
from portkey_migrate.systems.talos.documents import GUEST_AGENT, SCHEMATIC, documents_of
from portkey_migrate.systems.talos.private_folder import private_copy_command
from portkey_migrate.systems.talos.talosctl import download
from portkey_migrate.traffic.addresses.overlaps import addresses_in_pools
from portkey_migrate.traffic.network_needs import counted

_BOOT, _INSTALL = 900.0, 1800.0  # seconds to start from the ISO; to download the image, install it and restart
_ETCD_SIZE, _SHOWN = 3, 8
_STARTED = ("booting", "running")  # a control plane is `booting` until it is a member of etcd (facts/talos#stages-of-a-machine)
_USES_THE_PLAN = "the next `migrate advance` checks the plan's values, and uses them"


def _machine(context: Context) -> tuple[str, str]:
    """The name and the address of the subject's machine. For a task: those of the first control plane."""
    if context.node is not None:
        return context.node.name, address_of(context, context.node)
    first = first_control_plane(context)
    return first.name, first.namespace


def _needs_talos(look: CheckFunction) -> CheckFunction:
    """For a check that waits for machines which have their configuration."""

    @wraps(look)
    def look_while_talos_runs(context: Context) -> CheckResult:
        return while_talos_runs(context, awaited_machines(context), partial(look, context))

    return look_while_talos_runs


# ---- before anything is installed ----


@check(
    scenario="talosctl-of-another-version",
    reads=("talos",),
    sources="facts/talos#talosctl-has-the-version-of-the-machines",
    settled_by=("node",),
    causes=("talosctl",),
)
def talosctl_has_the_machines_version(context: Context) -> CheckResult:
    """`talosctl` has the minor version of Talos that the plan installs."""
    wanted = context.plan.target.facts.get("talos", "")
    if not wanted:
        fix = Fix(to_copy=f"target: {{talos: {PROPOSED_TALOS}}}")
        return unknown("the plan does not say which Talos version the nodes get", fix, cluster="talos")
    try:
        found = talos_of(context).version()
    except Usage as error:  # it is not installed or does not run, which is reported like a failed check
        return block(error.what, [Fix(to_copy=line) for line in download(wanted)], value="", threshold=wanted, cluster="talos")
    values: Marks = {"value": found, "threshold": wanted, "cluster": "talos"}
    if minor(found) != minor(wanted):
        why = f"talosctl is {found or 'of an unknown version'}, and the nodes get Talos {wanted}"
        return block(why, [Fix(to_copy=line) for line in download(wanted)], **values)
    return ok(f"talosctl is {found}", **values)


@check(
    blocks=False,
    real_case="../machines/talos/test_talos_checks.py::test_backup_directory_without_the_secrets_is_a_warning",
    reads=("talos",),
    sources="facts/talos#secrets",
)
def talos_secrets_are_backed_up(context: Context) -> CheckResult:
    """If your settings name a `backup` directory, it has the new cluster's secrets. The encrypted copies of the journal always have them."""
    secrets = talos_of(context).secrets()
    if not (secrets["exists"] and secrets["copy"]):
        return skip("the settings name no `backup` directory" if secrets["exists"] else "the new cluster has no secrets yet", cluster="talos")
    values: Marks = {"value": 1 + secrets["copied"], "threshold": 2, "cluster": "talos"}
    if secrets["copied"]:
        return ok(f"{secrets['copy']} has the same content", **values)
    return warn(f"{secrets['copy']} is missing or outdated", Fix(to_copy=private_copy_command(secrets["file"], secrets["copy"])), **values)


@check(scenario="talos-configuration-invalid", reads=("talos",), sources="facts/talos#machine-configuration")
def talos_configuration_is_valid(context: Context) -> CheckResult:
    """The versions and IP addresses in the plan fit together, and `talosctl validate` accepts the node's configuration (for a task: every node's)."""
    if talosctl_has_the_machines_version(context).verdict == "block":
        return skip("talosctl has a different version", cluster="talos")
    nodes = [context.node] if context.node is not None else [*context.plan.nodes.values()]
    if problems := [*dict.fromkeys(problem for node in nodes for problem in plan_problems(context.plan, node))]:
        return block("; ".join(problems), "correct it in phases/migration.yaml", value=len(problems), threshold=0, cluster="talos").caused_by(
            "settings-fit-talos"
        )
    if shortened := next((node for node in nodes if _would_lose_its_domain(context, node)), None):
        fix = f"set `registerWithFQDN: true` for the kubelet in {shortened.config}"
        return block(f"Talos would register {shortened.name} as {host_name(shortened)}", fix, value=1, threshold=0, cluster="talos")
    results = {node.name: talos_of(context).refusal_of(_setup(context, node)) for node in nodes}
    invalid = {name: reason for name, reason in results.items() if reason}
    values: Marks = {"value": len(invalid), "threshold": 0, "cluster": "talos"}
    if invalid:
        why = "; ".join(f"{name}: {reason}" for name, reason in invalid.items())
        fix = "correct the node or its patches in phases/migration.yaml (docs/guides/convert-a-node.md#which-talos-version-you-get)"
        return block(f"Talos refuses the machine configuration of {why}", fix, **values)
    return ok(f"valid for {', '.join(results)}", **values)


def _would_lose_its_domain(context: Context, node: Node) -> bool:
    if not node.config or node.name == host_name(node):
        return False
    documents = documents_of(node, context.plan)
    return not any(value_at(document, "machine.kubelet.registerWithFQDN") or document.get("registerWithFQDN") for document in documents)


def _setup(context: Context, node: Node) -> Setup:
    """The configuration as far as it is known before the machine has started. Its disk is an example, and so is what was not read yet."""
    address = prefixed_address(context, node) or f"{address_of(context, node) or '192.0.2.1'}/24"
    mac = mac_of(context, node) or "02:00:00:00:00:01"
    return Setup.of(node, context.plan, address=address, mac=mac, disk="/dev/sda", hardware=hardware_of(context, node))


# ---- one machine ----


@check(scenario="machine-of-another-node", reads=("talos", "proxmox"), timeout=_BOOT, sources="facts/talos#the-right-machine")
def machine_is_in_maintenance(context: Context) -> CheckResult:
    """Talos waits for a configuration at the node's IP address, and the machine there has the node's MAC address."""
    node = own_node(context)
    name, address = _machine(context)
    wanted = mac_of(context, node)
    machine = talos_of(context).machine(address)
    values: Marks = {"value": machine["stage"], "threshold": "maintenance", "cluster": "talos"}
    if machine["configured"]:
        fix = Fix(to_copy=talosctl_line(context, address, "get", "machinestatus"))
        return block(f"{name} ({address}) already has a configuration", fix, **values)
    if machine["stage"] != "maintenance":
        return not_yet(f"{name} ({address}) {state_of(machine)}", watch=MACHINES, waits_for="the machine to boot from the ISO", **values)
    macs = talos_of(context).macs(address)
    values |= {"value": ", ".join(macs), "threshold": wanted}
    if not wanted:
        return unknown(f"the MAC address of {name} is not known", Fix("add it to the node in phases/migration.yaml", "mac: ADDRESS"), **values)
    result = _compare_macs(context, node, wanted, macs)
    return result.having(**values)


def _compare_macs(context: Context, node: Node, wanted: str, macs: Sequence[str]) -> CheckResult:
    """A refusal waits for the owner if another card, or a line in the plan, can end it."""
    address = address_of(context, node)
    card = network.main_card(hardware_of(context, node), address)
    replaced = card.mac if card is not None and card.mac != wanted and not node.vm else ""
    waits: Marks = {"owner_can_mend": True} if node.board or replaced else {}
    set_mac = f"set for {node.name} in phases/migration.yaml"
    if replaced and replaced in macs and not (node.config and wanted in macs):
        why = f"{node.name} still has the network interface {replaced}, which had its IP address on K3s, and the plan names {wanted}"
        return block(why, Fix(f"keep the cable in that interface, and {set_mac}", f'mac: "{replaced}"'), **waits)
    if wanted in macs:
        return ok(f"{node.name} waits for its configuration at {address}")
    owner = next((other.name for other in context.plan.nodes.values() if mac_of(context, other) in macs), "")
    found = f"has the MAC address {', '.join(macs)} and not {wanted}"
    own_addresses = f"give {node.name} the IP address {address}, and the other machine its own"
    if waits and not owner:
        lines = [FileEdit(to_copy=f'mac: "{mac}"') for mac in macs]
        which = " the line for the network interface with the cable" if len(macs) > 1 else ""
        fix = [FileEdit(f"if that machine is {node.name}, {set_mac}{which}:"), *lines, Fix(f"otherwise {own_addresses}")]
        return block(f"the machine at {address} {found}", fix, **waits)
    return block(f"the machine at {address} is {owner or 'a machine that is not in the plan'}, not {node.name}: it {found}", own_addresses, **waits)


@check(scenario="machine-with-two-disks", reads=("talos", "proxmox"), sources="facts/talos#the-right-disk")
def install_disk_is_known(context: Context) -> CheckResult:
    """Talos finds the disk that the plan names now, and that disk is empty or was named in a question. The card of a board is large enough."""
    node = own_node(context)
    waits: Marks = {"cluster": "talos", "owner_can_mend": True}
    if is_edited(context.plan, node) or outdated_disk(context, node) or install_disk.has_changed(hardware_of(context, node), node, context.plan.home):
        return block(f"the plan for {node.name} has changed since this installation began", _USES_THE_PLAN, **waits)
    try:
        disks, name = disks_to_erase(context, node)
    except Blocked as error:
        return block(error.what, error.advice, cluster="talos", owner_can_mend=bool(node.board))
    if outdated := _outdated_value(context, node, disks[0]):
        return block(f"the recorded configuration names {outdated}", _USES_THE_PLAN, **waits)
    if node.board:
        return ok(f"Talos keeps its data on {disks[0]}", value=name, cluster="talos")
    return ok(f"Talos will be installed on {' or '.join(map(str, disks))}", value=name, cluster="talos")


def _outdated_value(context: Context, node: Node, disk: Disk) -> str:
    """What is wrong in the configuration that an interrupted step would send again, or ""."""
    sent = sent_configuration(context, node)
    if "setup" not in sent or sent.get("move", context.key) != context.key:
        return ""
    recorded = decode(Setup, sent["setup"])
    planned = _setup(context, node)
    if not node.config and recorded.disk not in (disk.name, *disk.links):
        return f"{recorded.disk or 'no disk'}, and the disk for Talos is {disk}"
    if recorded.mac != planned.mac:
        return f"{recorded.mac}, and the MAC address is {planned.mac}"
    if recorded.image != planned.image and fails_with_uefi(recorded.image):
        return f"the installer {recorded.image}"
    return "different files than the plan" if (recorded.own, recorded.patches) != (planned.own, planned.patches) else ""


@check(scenario="talos-not-installed", reads=("talos",), timeout=_INSTALL, sources="facts/talos#stages-of-a-machine")
@_needs_talos
def talos_runs_from_its_disk(context: Context) -> CheckResult:
    """Talos is installed on the machine, and has booted from its disk and not from the ISO."""
    name, address = _machine(context)
    if context.node is not None and waits_for_bootstrap(context, context.node):
        return skip(f"{name} is a worker, which may not answer before the bootstrap; it is checked when it joins", cluster="talos")
    machine = talos_of(context).machine(address)
    values: Marks = {"value": machine["stage"], "threshold": " or ".join(_STARTED), "cluster": "talos"}
    if not machine["configured"] or machine["stage"] not in _STARTED:
        return not_yet(f"{name} {state_of(machine)}", watch=MACHINES, waits_for="Talos to be installed", **values)
    disk = talos_of(context).system_disk(address)
    if not disk:
        return not_yet(f"{name} still runs from the ISO", watch=MACHINES, waits_for="Talos to boot from its disk", **values)
    return ok(f"{name} runs Talos from its disk, which Talos calls {disk}", **values)


@check(scenario="target-node-not-ready", reads=("target", "talos"), timeout=_INSTALL, sources="facts/talos#joining")
@_needs_talos
def node_has_joined(context: Context) -> CheckResult:
    """The node is Ready in the new cluster under its planned name, and Talos has started. A control plane is ready, and votes in etcd."""
    name, address = _machine(context)
    is_control_plane = context.node is None or context.node.becomes == CONTROL_PLANE
    if is_control_plane and (etcd := talos_of(context).etcd_service(address))["state"] == "Failed":
        why = f"etcd on {name} has failed, and tries again only after a restart of the machine: {etcd['event']}"
        return block(why, [Fix(to_copy=talosctl_line(context, address, "reboot")), Fix(to_copy="migrate advance")], cluster="talos")
    node = next((one for one in context.list("target", "Node") if one["metadata"]["name"] == name), None)
    values: Marks = {"value": "missing" if node is None else "Ready" if is_node_ready(node) else "NotReady", "threshold": "Ready"}
    values["cluster"] = "target"
    if node is None or not is_node_ready(node):
        watch = Ref("target", "Node", "", "")
        state = "not in the cluster" if node is None else "not Ready"
        return _with_waiting_services(context, not_yet(f"{name} is {state}", watch=watch, waits_for="the node to be Ready", **values))
    has_role = CONTROL_PLANE_LABEL in node["metadata"].get("labels", {})
    if is_control_plane or has_role:
        members = {one["name"]: one["learner"] for one in talos_of(context).members(address)}
        if members.get(name, True):
            state = "is still a learner of etcd" if name in members else "is not a member of etcd"
            return not_yet(f"{name} {state}", watch=MACHINES, waits_for="etcd to make it a full member", **values)
    machine = talos_of(context).machine(address)
    # The Node of a control plane can be Ready before its API server runs, and before it has its role (facts/talos#joining).
    if machine["stage"] != "running" or (is_control_plane and not (machine["ready"] and has_role)):
        state = state_of(machine) if machine["stage"] != "running" else "is not ready in Talos" if has_role else f"lacks {CONTROL_PLANE_LABEL}"
        return _with_waiting_services(context, not_yet(f"{name} {state}", watch=MACHINES, waits_for="Talos to start all its services", **values))
    if address not in (reported := addresses_of(node)):
        fix = "unless that is intended, set machine.kubelet.nodeIP.validSubnets in its configuration"
        return warn(f"{name} has joined with the IP address {', '.join(reported)}, not {address}", fix, **values)
    return ok(f"{name} has joined the new cluster", **values)


def _with_waiting_services(context: Context, result: CheckResult) -> CheckResult:
    """Adds the services that have not started, with Talos' reasons. One is enough to keep the machine `booting`."""
    name, address = _machine(context)
    try:
        services = talos_of(context).services(address)
    except Unreachable:  # it can be restarting
        return result
    waiting = {service: status["event"] for service, status in services.items() if status["state"] not in ("Running", "Finished", "Skipped")}
    if f"ext-{GUEST_AGENT}" in waiting:
        result = result.changed(
            fix=f"the VM needs the agent's port: add siderolabs/{GUEST_AGENT} to {SCHEMATIC}, roll {name} back and convert it again"
        )
    return result.changed(message="; ".join([result.message, *(f"{service}: {event}" for service, event in waiting.items())])).normal_for(120)


# ---- the bootstrap ----


@check(scenario="talos-bootstrapped-elsewhere", reads=("talos",), sources="facts/talos#bootstrap-once")
def talos_is_not_bootstrapped(context: Context) -> CheckResult:
    """No Talos control plane has etcd data. A second bootstrap would create a second cluster."""
    installed = control_planes(context)
    with_data = [one.name for one in installed if context.get(one).object is not None]
    values: Marks = {"value": len(with_data), "threshold": 0, "cluster": "talos"}
    if with_data:
        return block(f"etcd was already bootstrapped: {', '.join(with_data)} has data", Fix(to_copy="migrate history task bootstrap-etcd"), **values)
    return ok(f"no etcd data on {', '.join(one.name for one in installed) or 'any machine'}", **values)


@check(scenario="talos-member-down", reads=("talos",), timeout=600.0, sources="facts/talos#bootstrap-once")
@_needs_talos
def talos_is_bootstrapped(context: Context) -> CheckResult:
    """Talos' etcd has a full member, so that other control planes can join it."""
    if context.node is not None and not context.has_target:
        return block("the new cluster does not exist yet", Fix(to_copy="migrate advance task bootstrap-etcd"), cluster="talos")
    first = first_control_plane(context)
    members = talos_of(context).members(first.namespace)
    full = [one["name"] for one in members if not one["learner"]]
    values: Marks = {"value": len(full), "threshold": 1, "cluster": "talos"}
    if not full:
        return not_yet(f"etcd on {first.name} has no member yet", watch=MACHINES, waits_for="etcd to start", **values)
    return ok(f"members of etcd: {', '.join(full)}", **values)


@check(scenario="target-api-down", reads=("target",), timeout=900.0, sources="facts/talos#an-address-of-its-own")
@_needs_talos
def target_api_answers(context: Context) -> CheckResult:
    """The API server of the new cluster answers at its VIP."""
    created = pins_of(context).created()
    return ok(f"{created['server']} answers ({created['version']})", value=created["uid"], cluster="target")


@check(scenario="target-has-another-node", reads=("target",), sources="facts/talos#bootstrap-once")
def target_is_unused(context: Context) -> CheckResult:
    """No app was moved to the new cluster, and only the control plane that was bootstrapped is in it, without volumes on its disk."""
    if not context.has_target:
        return ok("the Talos cluster does not exist", cluster="target")
    plan, first = context.plan, context.changes.get("bootstrap-etcd")
    kept = {first.ref.name} if first is not None else set[str]()
    on_talos = "started" if plan.moves_at_once else "prepared"
    apps = [name for name in plan.apps if context.migration.reached(f"app/{name}", on_talos)]
    try:
        nodes = {str(one["metadata"]["name"]) for one in context.list("target", "Node")}
    except Unreachable as error:  # its last machine may be gone, also by a rollback of this command
        if error.is_outage and any(context.migration.reached(f"node/{name}", "installed") for name in plan.nodes):
            raise
        nodes = {name for name in plan.nodes if context.migration.reached(f"node/{name}", "joined")}
    others = sorted(nodes - kept) if kept else sorted(nodes)[1:]
    values: Marks = {"value": len(apps) + len(others), "threshold": 0, "cluster": "target"}
    if apps or others:
        fix = Fix(to_copy=f"migrate rollback app {apps[0]} --to planned" if apps else f"migrate rollback node {others[0]}")
        return block(f"these are on the new cluster: {', '.join([*apps, *others])}", fix, **values)
    try:  # afterwards the rollback of its machine cannot ask the cluster for data
        for name in sorted(nodes):
            if found := data_on(context, name):
                return block(f"{name} has data of the new cluster: {listed(found, _SHOWN)}", Fix(to_copy=f"migrate rollback node {name}"), **values)
    except Unreachable as error:
        if error.is_outage:
            raise
    return ok("nothing else is on the new cluster", **values)


# ---- the cluster ----


@check(scenario="target-node-not-ready", reads=("target",), sources="facts/kubernetes#silent-nodes")
def talos_nodes_are_ready(context: Context) -> CheckResult:
    """Every node of the new cluster is Ready, and it has at least one."""
    nodes = context.list("target", "Node")
    down = sorted(one["metadata"]["name"] for one in nodes if not is_node_ready(one))
    values: Marks = {"value": len(nodes) - len(down), "threshold": len(nodes) or 1, "cluster": "target"}
    if down or not nodes:
        fix = Fix(to_copy=KUBECTL.line(context, "target", "", "get", "nodes"))
        return block(f"not Ready: {', '.join(down)}" if nodes else "the new cluster has no node", fix, **values)
    return ok(f"{len(nodes)} of {len(nodes)} nodes are Ready", **values)


@check(scenario="control-planes-refuse-pods", reads=("target",), sources="facts/talos#machine-configuration", settled_by=("node",), warns_ahead=False)
def control_planes_accept_pods(context: Context) -> CheckResult:
    """Pods can run on the control planes of the new cluster. Otherwise all apps have to fit on its workers."""
    if not context.has_target:
        return ok("the new cluster does not exist yet", cluster="target")
    nodes = control_plane_nodes(context)
    refusing = sorted(one["metadata"]["name"] for one in nodes if any(taint["key"] == CONTROL_PLANE_LABEL for taint in one["spec"].get("taints", ())))
    values: Marks = {"value": len(nodes) - len(refusing), "threshold": len(nodes), "cluster": "target"}
    if not refusing:
        return ok(f"{count(len(nodes), 'control plane accepts', 'control planes accept')} Pods", **values)
    if all(name in context.plan.nodes and context.plan.nodes[name].config for name in refusing):
        return warn(f"your own machine configuration keeps Pods away from {', '.join(refusing)}", **values)
    allow = '{"cluster": {"allowSchedulingOnControlPlanes": true}}'
    addresses = control_plane_addresses(context)
    fixes = [Fix(to_copy=talosctl_line(context, addresses[name], "patch", "machineconfig", "--patch", allow)) for name in refusing]
    fixes.append(FileEdit(to_copy="# if a configuration has a KubeNodeConfig, remove the taint there instead"))
    return block(f"these control planes accept no Pods: {', '.join(refusing)}", fixes, **values)


def _etcd(context: Context) -> tuple[dict[str, bool], list[str]]:
    """The members of etcd (name → whether it is a learner), and those that answer."""
    members: dict[str, bool] = {}
    answering = []
    for name, address in control_plane_addresses(context).items():
        try:
            found = talos_of(context).members(address)
        except Unreachable:
            continue
        members |= {one["name"]: one["learner"] for one in found}
        answering.append(name)
    return members, answering


def _list_members(context: Context, answering: Sequence[str]) -> Fix:
    """The command that lists the members, on a control plane that answers if there is one."""
    addresses = control_plane_addresses(context)
    return Fix(to_copy=talosctl_line(context, addresses.get(next(iter([*answering, *addresses]), ""), "ADDRESS"), "etcd", "members"))


@check(scenario="talos-member-down", reads=("target", "talos"), sources="facts/etcd#two-members", settled_by=("node", "time"))
def talos_etcd_is_healthy(context: Context) -> CheckResult:
    """Every Talos control plane is a full member of its etcd and answers, so that another one can join."""
    if not context.has_target:
        return ok("the new cluster does not exist yet", cluster="talos")
    members, answering = _etcd(context)
    names = {*members, *control_plane_addresses(context)}
    sick = sorted(name for name in names if members.get(name, True) or name not in answering)
    values: Marks = {"value": len(names) - len(sick), "threshold": len(names), "cluster": "talos"}
    if sick or not names:
        fix = _list_members(context, answering)
        return block(f"these Talos control planes are not working members of its etcd: {', '.join(sick) or 'all'}", fix, **values)
    return ok(f"{len(names)} of {len(names)} members answer", **values)


@check(scenario="talos-member-down", reads=("target", "talos"), sources="facts/etcd#two-members")
def talos_etcd_has_3_of_3(context: Context) -> CheckResult:
    """Talos' etcd has three full members, and all of them answer. Then it survives the loss of one."""
    members, answering = _etcd(context)
    missing = sorted(name for name, learner in members.items() if learner or name not in answering)
    values: Marks = {"value": len(members) - len(missing), "threshold": _ETCD_SIZE, "cluster": "talos"}
    if len(members) != _ETCD_SIZE or missing:
        why = f"; not working: {', '.join(missing)}" if missing else ""
        fix = _list_members(context, answering)
        return block(f"Talos' etcd has {count(len(members), 'member')}, not {_ETCD_SIZE}{why}", fix, **values)
    return ok(f"{_ETCD_SIZE} of {_ETCD_SIZE} members answer: {', '.join(sorted(members))}", **values)


@check(scenario="talos-member-left", reads=("target", "talos"), sources="facts/etcd#removing-a-member")
def talos_keeps_quorum(context: Context) -> CheckResult:
    """Talos' etcd works without this node: more than half of the other members answer. The last one leaves only if no app is there."""
    name, node = _machine(context)[0], context.node
    if not context.has_target or (node is not None and (node.becomes != CONTROL_PLANE or f"apply-config:{name}" not in context.changes)):
        return ok(f"{name} is not a member of Talos' etcd", cluster="talos")
    try:
        members, answering = _etcd(context)
    except Unreachable as error:
        apps = [app for app in context.plan.apps if context.migration.reached(f"app/{app}", "quiesced")]
        # No app can return to K3s before its last server has.
        if apps and not (context.machine is not None and context.machine.is_last_server):
            fix = Fix("if Talos will not answer again", f"migrate rollback app {apps[0]} --talos-is-off")
            result = not_yet(f"{error.what}, and these apps are there: {', '.join(apps)}", waits_for="etcd to elect a leader")
            return result.changed(fix=fix).having(retry_after=2.0, cluster="talos")
        return warn(f"{error.what}: it is not known whether its etcd works without {name}", cluster="talos")
    others = [one for one, learner in members.items() if one != name and not learner]
    working = [one for one in others if one in answering]
    needed = len(others) // 2 + 1
    values: Marks = {"value": len(working), "threshold": needed, "cluster": "talos"}
    if not others:  # it is the last one, or none answers
        return _ends_cluster(context, name).having(**values)
    if len(working) < needed:
        silent = ", ".join(sorted({*others} - {*working}))
        return block(f"without {name}, Talos' etcd loses its quorum: {silent} does not answer", _list_members(context, answering), **values)
    return ok(f"{len(working)} of {len(others)} other members answer", **values)


def _ends_cluster(context: Context, name: str) -> CheckResult:
    """The last member of etcd may leave if no node and no app would lose its cluster."""
    plan = context.plan
    nodes = [node for node in plan.nodes if node != name and context.migration.reached(f"node/{node}", "joined")]
    if nodes:
        phase = plan.phase_of(f"node/{name}")  # also rolls back what creates the cluster
        fix = Fix(to_copy=f"migrate rollback phase {phase}")
        return block(f"no other Talos control plane answers, and these nodes would lose their cluster: {', '.join(nodes)}", fix)
    apps = [app for app in plan.apps if context.migration.reached(f"app/{app}", "prepared")]
    if apps:
        why = f"no other Talos control plane answers, and these apps are there: {', '.join(apps)}"
        return block(why, Fix(to_copy=f"migrate rollback app {apps[0]} --to planned"))
    return warn(f"no other member of Talos' etcd answers: the new cluster is lost with {name}")


# ---- addresses ----


@check(
    scenario="virtual-address-on-both-clusters",
    sources="facts/talos#an-address-of-its-own",
    settled_by=("node",),
    causes=("each-cluster-has-its-own-vip",),
    warns_ahead=False,
)
def addresses_have_one_owner(context: Context) -> CheckResult:
    """No VIP, node or load balancer has an IP address that the other cluster uses, or that a pool could give to a Service."""
    owners: dict[str, dict[str, str]] = {}
    for side in ("source", "target"):  # the virtual address of the target is planned before it exists
        for address, what in _addresses(context, side):
            owners.setdefault(address, {}).setdefault(side, what)
    # A Service of ServiceLB can go on listing a machine that has left K3s.
    converted = [node for node in context.plan.nodes.values() if node.new is None and context.migration.reached(f"node/{node.name}", "installed")]
    handed_over = {address_of(context, node) for node in converted}
    twice = {address: sides for address, sides in owners.items() if len(sides) > 1 and address not in handed_over}
    values: Marks = {"value": len(twice), "threshold": 0, "cluster": "both"}
    if twice:
        why = "; ".join(f"{address}: {sides['source']} on K3s and {sides['target']} on Talos" for address, sides in sorted(twice.items()))
        return block(f"both clusters use {why}", "give one of them another IP address, or remove it there", **values)
    return counted([*addresses_in_pools(context)], f"no IP address is used by both clusters ({len(owners)} checked)", "both")


def _addresses(context: Context, side: str) -> Iterator[tuple[str, str]]:
    vip = getattr(context.plan, side).facts.get("vip")
    if vip:
        yield vip, "the API server"
    if side not in context.sides:
        return
    if side == "source":
        yield from ((address, "kube-vip") for address in kube_vip_addresses(context))
    for node in context.list(side, "Node"):
        if is_node_ready(node):  # a machine that was converted can be listed in both clusters for some minutes
            yield from ((address, f"node {node['metadata']['name']}") for address in addresses_of(node))
    for service in context.list(side, "Service"):
        yield from ((address, f"Service {name_of(service)}") for address in published_addresses(service))
