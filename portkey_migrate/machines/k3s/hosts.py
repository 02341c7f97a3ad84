"""The machines of K3s: their service, K3s' database, and its etcd snapshots (`systems/k3s/hosts.py`).

Before anything on a machine stops, checks see that it can leave K3s, start Talos, and come back. As entry checks they look at one machine. A task
that stops all apps runs them for every machine of the plan.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import partial, wraps
from ipaddress import ip_address
from typing import Any, ClassVar
from urllib.parse import urlsplit

from portkey_migrate.core.checks import CheckFunction, check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, Unreachable
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import STOPPED_NODE, Change, Fields, Node, Observation, Ref, value_at
from portkey_migrate.core.model.boards import needs_overlay
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, unknown, worst_of
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.text import shell_line, shell_word
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.network.kube_vip import kube_vip_addresses
from portkey_migrate.inspection.nodes.k3s_servers import is_being_removed, is_removed, machine_of, ready_servers, service_of
from portkey_migrate.machines.own_node import own_machine, own_node
from portkey_migrate.machines.talos import boards
from portkey_migrate.machines.talos.installation import refusal_of_installer
from portkey_migrate.systems.k3s.hosts import hosts_of
from portkey_migrate.systems.k3s.processor import read_processor
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.systems.proxmox import proxmox_of

SYSTEM = "hosts"


class HostStep(Step):
    """A step on a machine, as root."""

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        """None that needs a permission in Kubernetes or Proxmox."""
        return ()


class _Service(HostStep):
    """Changes one property of the systemd unit of K3s."""

    name_format = "{kind}:{node}"
    timeout = 300.0  # the machine may have been started just now
    node: str
    changes: ClassVar[Fields] = {}

    def ref(self, context: Context) -> Ref:
        """The first step on a machine finds the unit. The others use its record, because the machine can be off or still booting."""
        disabled = context.changes.get(f"{DisableK3s.kind}:{self.node}")
        unit = disabled.ref.name if disabled is not None else service_of(context, self.node).unit
        return Ref(SYSTEM, "Unit", machine_of(context, self.node), unit)

    def desired(self, observed: Observation, context: Context) -> Fields:
        if observed.object is None:
            raise Blocked(f"{self.node} has no {self.ref(context).name}", why="K3s is not installed as a systemd service")
        return self.changes


class DisableK3s(_Service):
    """K3s does not start when the machine boots. A running K3s goes on."""

    kind = "disable-k3s"
    changes: ClassVar[Fields] = {"enabled": False}


class KeepK3sStopped(_Service):
    """systemd does not start K3s again when it ends. A removed etcd member could otherwise rejoin, or found a second cluster."""

    kind = "keep-k3s-stopped"
    changes: ClassVar[Fields] = {"restarts": False}


class StopK3s(_Service):
    """Stops K3s cleanly. Its containers go on until the machine is off."""

    kind = "stop-k3s"
    title = Title("Stop K3s")
    changes: ClassVar[Fields] = {"active": False}


class StartK3s(_Service):
    """Starts K3s. Part of a rollback, after which K3s does not start by itself."""

    kind = "start-k3s"
    title = Title("Start K3s")
    changes: ClassVar[Fields] = {"active": True}

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return f"{DisableK3s.kind}:{self.node}" in recorded_changes


class StartAllOfK3s(StartK3s):
    """The same after the end of K3s. With the last machine that returns, its API has to answer again."""

    kind = "start-all-of-k3s"
    timeout = 900.0

    def verify(self, change: Change, context: Context) -> CheckResult:
        """Systemd calls K3s active when its API answers. For that, a server can need others that are not back yet."""
        result, nodes = super().verify(change, context), context.plan.nodes
        if not result.passes or any(context.migration.reached(f"node/{name}", "removed") for name in nodes if name != self.node):
            return result
        unit = context.get(change.ref).object or {}
        return result if unit["state"] == "active" else not_yet("K3s is starting", waits_for="its API to answer")


class JoinThrough(HostStep):
    """Moves the database of a removed K3s server aside, so that it joins the cluster of another server again.

    Part of a rollback. The last server keeps its database: it is the cluster (facts/k3s#joining-again). So does one that K3s has not removed.
    """

    kind = "join-through"
    name_format = "join-through:{node}"
    title = Title("Start K3s")
    #: The old database belongs to a member that etcd has removed. It stays on the disk under its new name.
    on_rollback = OnRollback.NOTHING
    timeout = 300.0
    verbs = ("create",)
    node: str
    request: str = ""  # the name of the step that has asked K3s for the removal

    @property
    def takes_back(self) -> str:
        return self.request

    def ref(self, context: Context) -> Ref:
        return Ref(SYSTEM, "Database", machine_of(context, self.node), context.key)

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """Waits for a removal that is under way, and then for K3s, which ends by itself within half a minute."""
        observed = context.get(ref)
        if observed.object is not None:
            return observed
        node = self._node(context)
        if node is not None and is_being_removed(node):
            raise Unreachable(f"K3s is still removing the etcd member of {self.node}")
        unit = StopK3s(self.node).ref(context)
        if (node is None or is_removed(node)) and value_at(context.get(unit).object, "active"):
            raise Unreachable(f"{self.node} has left etcd, but its K3s still runs; `systemctl stop {unit.name}` there ends it")
        return observed

    def reason_to_leave(self, context: Context) -> str:
        node = self._node(context)
        return "" if node is None or is_removed(node) else f"{self.node} is still a member of K3s' etcd, and keeps its database"

    def _node(self, context: Context) -> Mapping[str, Any] | None:
        return context.get(Ref("source", "Node", "", self.node)).object

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"aside": True}

    def sent_only(self, context: Context) -> Fields:
        others = ready_servers(context, without=self.node)
        if not others:
            look = KUBECTL.line(context, "source", "", "get", "nodes")
            raise Blocked(f"there is no other Ready K3s server through which {self.node} could join", hint=look)
        return {"server": next(iter(others.values())), "service": service_of(context, self.node)._asdict()}

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return any(name in recorded_changes for name in (f"remove-etcd-member:{self.node}", f"delete-node:source/{self.node}"))


class K3sEtcdSnapshot(HostStep):
    """Saves a snapshot of K3s' etcd on the first of its servers that is Ready."""

    kind = "k3s-etcd-snapshot"
    name_format = "{kind}"
    title = Title("Save a snapshot of etcd")
    #: A snapshot is kept.
    on_rollback = OnRollback.NOTHING
    timeout = 300.0
    verbs: ClassVar[tuple[str, ...]] = ("create",)
    object_kind: ClassVar[str] = "EtcdSnapshot"

    def ref(self, context: Context) -> Ref:
        saved = context.changes.get(K3sEtcdSnapshot.kind)
        if saved is not None and saved.ref.name == context.key:
            return Ref(SYSTEM, self.object_kind, saved.ref.namespace, context.key)
        server = next(iter(ready_servers(context)), "")
        if not server:
            look = KUBECTL.line(context, "source", "", "get", "nodes")
            raise Blocked("no K3s server is Ready", hint=look)
        return Ref(SYSTEM, self.object_kind, machine_of(context, server), context.key)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        found = context.get(change.ref).object
        watch = Ref(SYSTEM, self.object_kind, change.ref.namespace, "")
        return ok(f"{found['file']}") if found else not_yet("the snapshot is not usable yet", watch, "the snapshot")


class CopyK3sEtcdSnapshot(K3sEtcdSnapshot):
    """Copies the snapshot and K3s' server token to the operator's machine, and compares size and SHA-256."""

    kind = "copy-k3s-etcd-snapshot"
    title = Title("Save a snapshot of etcd", quotes=True)
    timeout = 1200.0
    object_kind: ClassVar[str] = "SnapshotCopy"


# ---- checks ----

_TIMEOUT = 30.0  # seconds
_ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}


def _of_each_machine(look: Callable[[Context, Node], CheckResult]) -> CheckFunction:
    """The check has the result for the node of the context, or the failures among the machines of the plan that still run K3s."""

    @wraps(look)
    def check_all(context: Context) -> CheckResult:
        if context.node is not None:
            return look(context, context.node) if context.node.new is None else ok("the machine is new", cluster="source")
        nodes = [node for node in context.plan.nodes.values() if node.new is None and not context.migration.reached(f"node/{node.name}", "removed")]
        failures = (result for node in nodes if not (result := look(context, node)).passes)
        return worst_of(failures, ok(f"nodes checked: {len(nodes)}", cluster="source"))

    return check_all


@check(
    scenario="host-without-root",
    reads=("source", "hosts"),
    sources="facts/k3s#commands-on-a-machine, facts/k3s#options-of-the-service",
)
@_of_each_machine
def k3s_service_can_be_controlled(context: Context, node: Node) -> CheckResult:
    """Commands run as root on the node, one systemd unit runs K3s, and a server can be told where to join again."""
    host = machine_of(context, node.name)
    reason, fix = hosts_of(context).obstacle(host, timeout=_TIMEOUT)
    if reason:
        return block(f"{node.name} does not run commands as root: {reason}", fix, cluster="source")
    service, machine = service_of(context, node.name), context.machine
    if service.fixed_server and machine is not None and machine.etcd and machine.other_servers and node.method != STOPPED_NODE:
        return block(
            f"after a rollback, {node.name} could join only the server that {service.fixed_server} names",
            f"set `server:` in {service.config_file} instead; K3s needs no restart",
            cluster="source",
        )
    return ok(f"{service.unit} runs K3s, with its data in {service.data_dir}", cluster="source")


@check(scenario="kubeconfig-names-the-machine", reads=("source",), sources="facts/k3s#the-address-of-the-api-server", foresees=True)
def k3s_api_is_elsewhere(context: Context) -> CheckResult:
    """The K3s kubeconfig does not point to the node that is switched off, unless K3s is decommissioned with that node."""
    node = own_node(context)
    machine = own_machine(context)
    if not machine.server or machine.is_last_server or node.method == STOPPED_NODE:
        return ok("no API server that is still needed is switched off", cluster="source")
    api = kube_of(context, "source").addresses()
    own = value_at(context.get(Ref("source", "Node", "", node.name)).object, "status.addresses") or ()
    others = ready_servers(context, without=node.name)
    # With the server that is converted last, the kubeconfig has to be changed only once.
    order = [name for name in context.plan.nodes if name in others]
    address = others[order[-1]] if order else machine.other_servers[-1]
    is_tunnel = any(ip_address(resolved).is_loopback for resolved in api["addresses"])
    server = urlsplit(f"//{_answering_server(context)}" if is_tunnel else api["server"])
    url = f"https://{f'[{address}]' if ':' in address else address}:{server.port or 6443}"
    fix = f"set `server: {url}` in the kubeconfig of context {api['context']}"
    if not server.hostname:
        return unknown(f"K3s is reached at {api['server']}, and does not say which of its servers that is", fix, cluster="source")
    if {server.hostname, api["host"], *api["addresses"]} & {entry["address"] for entry in own}:
        return block(f"K3s is reached at {api['server']}, which is {node.name} and will be switched off", fix, cluster="source")
    if machine.etcd and len(machine.other_servers) == 1 and {api["host"], *api["addresses"]} & {*kube_vip_addresses(context)}:
        # The removal from etcd ends K3s there, but not kube-vip, and the API is needed before the machine is switched off.
        why = f"K3s is reached at {api['server']}, and kube-vip can keep that VIP on {node.name} after its API server has stopped"
        return block(why, fix, cluster="source")
    return ok(f"K3s is reached at {api['server']}", cluster="source")


def _answering_server(context: Context) -> str:
    """The IP address and the port that the API server advertises, also at the end of a tunnel (facts/k3s#the-address-of-the-api-server)."""
    entries = kube_of(context, "source").get("/api", "its API versions").json.get("serverAddressByClientCIDRs") or ()
    return next((str(entry["serverAddress"]) for entry in entries), "")


@check(
    scenario="vm-protected",
    reads=("proxmox",),
    sources="facts/proxmox#protection, facts/proxmox#high-availability, facts/proxmox#passed-through-devices",
)
@_of_each_machine
def vm_can_be_changed(context: Context, node: Node) -> CheckResult:
    """Proxmox lets the token detach and attach the disks of the VM, and shuts it down without cutting its power."""
    vm = proxmox_of(context).vm(node.vm) if node.vm else {}
    if not vm:  # `vm-is-the-machine` reports one that is missing
        return ok("the machine is not a Proxmox VM", cluster="proxmox")
    # A rollback changes disks only if the K3s disk was detached, and everything else is about the system with K3s.
    if vm["protected"] and (not context.rolling_back or f"detach-disk:{node.vm}" in context.changes):
        fix = Fix(to_copy=f"qm set {shell_word(node.vm)} --protection 0")
        return block(f"VM {node.vm} is protected, so no disk can be detached", fix, cluster="proxmox")
    if context.rolling_back:
        return ok(f"VM {node.vm} can get its K3s disk back", cluster="proxmox")
    if vm["under_ha"]:
        why = f"VM {node.vm} is managed by HA, which cuts its power if a shutdown takes too long"
        return block(why, Fix(to_copy=shell_line(["ha-manager", "remove", f"vm:{node.vm}"])), cluster="proxmox")
    if not vm["volume"] or vm["volume"].startswith("/"):
        why = f"VM {node.vm} does not boot from a volume on a Proxmox storage, so a rollback could not reattach its K3s disk"
        return block(why, f"remove `vm:` of {node.name} from the plan, and convert it as a machine without Proxmox", cluster="proxmox")
    return ok(f"VM {node.vm} is neither protected nor managed by HA", cluster="proxmox")


@check(scenario="firmware-changed", reads=("hosts", "proxmox"), sources="facts/k3s#firmware, facts/talos#architectures, facts/proxmox#uefi")
@_of_each_machine
def machine_firmware_fits(context: Context, node: Node) -> CheckResult:
    """The machine's CPU and firmware can boot the Talos ISO or the image of its `board`, and K3s again after a rollback."""
    if (machine := machine_of(context, node.name)).endswith("@"):
        return block(f"K3s has no node {node.name}", "correct `nodes` in phases/migration.yaml", cluster="source")
    read = partial(hosts_of(context).output, machine)
    processor = read_processor(read)
    if processor is None:
        return unknown(f"the firmware of {node.name} cannot be read", Fix(to_copy="migrate doctor"), cluster="source")
    firmware = processor.firmware
    if needs_overlay(processor.name, processor.model, firmware):
        result = boards.compare_model(node, processor.model)
        return next(boards.lost_emmc(context, node, processor.model, read), result) if result.passes else result
    refusal = _refusal_of_processor(node, processor.name, has_sse4=processor.has_sse4)
    refusal = refusal or _refusal_of_firmware(context, node, firmware, has_secure_boot=processor.has_secure_boot)
    return refusal or ok(f"{node.name} is {_ARCHITECTURES[processor.name]}, and boots with {firmware.upper()}", cluster="source", value=firmware)


def _refusal_of_firmware(context: Context, node: Node, firmware: str, *, has_secure_boot: bool) -> CheckResult | None:
    vm = proxmox_of(context).vm(node.vm) if node.vm else {}
    if vm and vm["firmware"] != firmware:
        why = f"{node.name} was booted with {firmware.upper()}, and its next boot would use {vm['firmware'].upper()}, which cannot start K3s"
        fix = Fix(to_copy=f"qm set {shell_word(node.vm)} --bios {shell_word('ovmf' if firmware == 'uefi' else 'seabios')}")
        return block(why, fix, cluster="proxmox")
    if not vm and has_secure_boot and "secureboot" not in node.machine.installer:
        return block(
            f"Secure Boot is on in the firmware of {node.name}, so the Talos ISO would not boot",
            "turn it off, or name an installer with Secure Boot in the plan and enroll its keys",
            cluster="source",
        )
    return refusal_of_installer(node, context.plan, firmware)


def _refusal_of_processor(node: Node, processor: str, *, has_sse4: bool) -> CheckResult | None:
    """A VM gets the processor of its host."""
    if node.board:
        return block(f"{node.name} ({processor}) is not a board", "remove its `board` and `installer` from phases/migration.yaml", cluster="source")
    architecture = _ARCHITECTURES.get(processor)
    if architecture is None or (architecture == "amd64" and not has_sse4 and not node.vm):
        why = f"Talos needs arm64 or x86-64-v2, and {node.name} is {processor}{' without SSE4.2' if architecture else ''}"
        return block(why, f"do without it: `migrate init --replan --retire {node.name}`", cluster="source")
    for key, image in (("iso", node.machine.iso if node.vm else ""), ("installer", "" if node.config else node.machine.installer)):
        if other := next((name for name in _ARCHITECTURES.values() if name in image and architecture not in image), ""):
            fix = Fix(f"set for {node.name} in phases/migration.yaml", f"{key}: {image.replace(other, architecture)}")
            return block(f"{node.name} is {architecture}, and {image} is for {other}", fix, cluster="source")
    return None
