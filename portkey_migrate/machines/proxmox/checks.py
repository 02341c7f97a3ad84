"""What Proxmox must have and allow before the machines under the nodes are converted."""

from collections.abc import Iterable, Mapping

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import KURED_LOCK, is_kured
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Ref, value_at
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, unknown
from portkey_migrate.core.sizes import GIB, MIB
from portkey_migrate.core.text import shell_line
from portkey_migrate.inspection.nodes.k3s_servers import machine_of
from portkey_migrate.inspection.storage.nfs import overlap
from portkey_migrate.machines.own_node import own_node
from portkey_migrate.systems.k3s.hosts import hosts_of
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.systems.proxmox import proxmox_of


@check(
    scenario="other-vm", reads=("source", "proxmox"),
    sources="facts/proxmox#identity-of-a-vm",
)  # fmt: skip
def vm_is_the_machine(context: Context) -> CheckResult:
    """The VM in the plan is the machine on which the K3s node runs: both have the same hardware UUID."""
    node = own_node(context)
    if node.new is not None or not node.vm:
        return ok("the node has no VM yet", cluster="proxmox")
    vm = proxmox_of(context).vm(node.vm)
    found = context.get(Ref("source", "Node", "", node.name)).object
    uuid = str(value_at(found, "status.nodeInfo.systemUUID") or "").lower()
    values: Marks = {"value": uuid or "unknown", "threshold": vm.get("uuid", "unknown"), "cluster": "proxmox"}
    if not vm:
        return block(f"Proxmox has no VM {node.vm}", "correct `vm:` in phases/migration.yaml, or give the token VM.Audit on /vms", **values)
    if not uuid or not vm["uuid"]:
        return unknown(f"the hardware UUID of {node.name if not uuid else f'VM {node.vm}'} is not known", **values)
    if uuid != vm["uuid"].lower():
        return block(f"VM {node.vm} is not the machine of {node.name}", "correct `vm:` in phases/migration.yaml", **values)
    return ok(f"VM {node.vm} on {vm['host']} is {node.name}", **values)


@check(
    scenario="vm-id-taken", reads=("proxmox",),
    sources="facts/proxmox#identity-of-a-vm",
)  # fmt: skip
def vm_id_is_free(context: Context) -> CheckResult:
    """No other VM has the id of a VM that `migrate` is to create."""
    node = own_node(context)
    if node.new is None or not node.vm:
        return ok("no VM is created", cluster="proxmox")
    other = proxmox_of(context).vms().get(str(node.vm))
    values: Marks = {"value": other["name"] if other else "none", "threshold": "none", "cluster": "proxmox"}
    if other:
        return block(f"VM {node.vm} already exists: {other['name']} on {other['node']}", "choose another `vm:` in phases/migration.yaml", **values)
    return ok(f"no VM has the id {node.vm}", **values)


def _host(context: Context) -> str:
    """The Proxmox host on which the machine is or will be; "" without Proxmox."""
    node = context.node
    if context.machine is not None:
        return context.machine.host
    if node is None or not node.vm:
        return ""
    return str((node.new or proxmox_of(context).vm(node.vm)).get("host", ""))


@check(
    scenario="vm-storage-full", reads=("proxmox",),
    sources="facts/proxmox#room-for-a-machine",
)  # fmt: skip
def proxmox_has_room(context: Context) -> CheckResult:
    """The storage has enough free space for the new disk, and for a new VM the host has enough free memory."""
    node = own_node(context)
    host = _host(context)
    if not host:
        return ok("the machine is not a Proxmox VM", cluster="proxmox")
    storage, needed = node.machine.storage, node.machine.disk * GIB
    space = proxmox_of(context).free_storage(host, storage)
    values: Marks = {"value": f"{(space or 0) // GIB} GiB", "threshold": f"{node.machine.disk} GiB", "cluster": "proxmox"}
    if space is None:
        return block(f"{host} has no storage {storage}", Fix("set in phases/migration.yaml", "target: {machines: {storage: …}}"), **values)
    if space < needed:
        fix = Fix(to_copy=f"pvesm status # on {host}")
        return block(f"{storage} on {host} has {values['value']} free, and the new disk needs {values['threshold']}", fix, **values)
    if node.new is not None:
        free = proxmox_of(context).free_memory(host)
        if free < node.new["memory"] * MIB:
            return block(f"{host} has {free // MIB} MiB of memory free, and the VM needs {node.new['memory']} MiB", Fix(to_copy="free -m"), **values)
    return ok(f"{storage} on {host} has {values['value']} free", **values)


@check(
    scenario="iso-missing", reads=("proxmox",),
    sources="facts/proxmox#settings-for-talos",
)  # fmt: skip
def talos_iso_exists(context: Context) -> CheckResult:
    """The host of the VM has the Talos ISO that the plan names."""
    node = own_node(context)
    host = _host(context)
    if not host:
        return ok("the machine is not a Proxmox VM", cluster="proxmox")
    iso = node.machine.iso
    values: Marks = {"value": iso or "none", "threshold": "an ISO", "cluster": "proxmox"}
    if not iso:
        return block("the plan names no Talos ISO", Fix("set in phases/migration.yaml", "target: {machines: {iso: …}}"), **values)
    if not proxmox_of(context).has_iso(host, iso):
        return block(f"{host} does not have {iso}", "download the nocloud ISO from factory.talos.dev to this storage", **values)
    return ok(f"{host} has {iso}", **values)


@check(
    scenario="reboots-not-paused",
    reads=("source", "hosts"),
    sources="facts/k3s#unattended-reboots",
    settled_by=("drain",),
    settled_by_tasks=("pause-k3s-reboots",),
)
def reboots_are_paused(context: Context) -> CheckResult:
    """No K3s node reboots by itself: kured is locked, and no timer installs updates."""
    active, fixes = [], []
    for one in context.list("source", "DaemonSet"):
        name, namespace = one["metadata"]["name"], one["metadata"]["namespace"]
        if is_kured(one) and KURED_LOCK not in (value_at(one, "metadata.annotations") or {}):
            active.append(f"kured ({namespace})")
            lock = f'{KURED_LOCK}={{"nodeID":"manual"}}'
            fixes.append(Fix(to_copy=KUBECTL.line(context, "source", namespace, "annotate", f"daemonset/{name}", lock)))
    nodes = [one["metadata"]["name"] for one in context.list("source", "Node")]
    for node in nodes:
        machine = machine_of(context, node)
        for timer in context.list("hosts", "Unit", machine):
            if timer["active"]:
                name = timer["metadata"]["name"]
                active.append(f"{name} on {node}")
                fixes.append(Fix(to_copy=shell_line(hosts_of(context).command(machine, f"systemctl disable --now {name}"))))
    values: Marks = {"value": len(active), "threshold": 0, "cluster": "source"}
    if active:
        return block(f"these can reboot a node during the conversion: {', '.join(active)}", fixes, **values)
    return ok(f"no node reboots by itself ({len(nodes)} checked)", **values)


# ---- the privileges of the API token (facts/proxmox#privileges) ----

_CONFIGURE = ("VM.Config.CDROM", "VM.Config.CPU", "VM.Config.Cloudinit", "VM.Config.Disk", "VM.Config.HWType", "VM.Config.Memory",
              "VM.Config.Network", "VM.Config.Options")  # fmt: skip
#: The privileges for each verb of a step and kind.
_PRIVILEGES: Mapping[tuple[str, str], tuple[str, ...]] = {
    ("create", "Snapshot"): ("VM.Snapshot",),
    ("delete", "Snapshot"): ("VM.Snapshot",),
    ("patch", "VM"): ("VM.PowerMgmt",),
    ("create", "VM"): (*_CONFIGURE, "VM.Allocate", "Datastore.AllocateSpace", "SDN.Use", "Sys.Audit"),  # Sys.Audit: the free memory of the host
    ("delete", "VM"): ("VM.Allocate",),
    ("patch", "VMConfig"): (*_CONFIGURE, "Datastore.AllocateSpace"),
    ("delete", "Disk"): ("VM.Config.Disk", "Datastore.AllocateSpace"),
    ("use", "UsbMapping"): ("VM.Config.HWType", "Mapping.Use"),
}
#: Where the privileges of each group are granted. An access rule also applies below its path.
PRIVILEGE_PATHS: Mapping[str, str] = {"VM": "/vms", "Datastore": "/storage", "SDN": "/sdn/zones", "Sys": "/nodes", "Mapping": "/mapping/usb"}


def privileges_for(calls: Iterable[tuple[str, str]]) -> list[str]:
    """The privileges that the token needs for these calls (verb, kind), and for reading."""
    needed = {privilege for call in calls for privilege in _PRIVILEGES.get(call, ())}
    return sorted({"VM.Audit", *needed})


def paths_of(privileges: Iterable[str]) -> list[str]:
    """The paths on which these privileges are granted."""
    groups = {privilege.partition(".")[0] for privilege in privileges}
    return [path for group, path in PRIVILEGE_PATHS.items() if group in groups]


def missing_privileges(needed: Iterable[str], granted: Mapping[str, Iterable[str]]) -> list[str]:
    """The privileges that are granted on no path above or below that of their group. `granted`: those on each path."""
    return [
        privilege
        for privilege in needed
        if not any(privilege in some for path, some in granted.items() if overlap(f":{path}", f":{PRIVILEGE_PATHS[privilege.partition('.')[0]]}"))
    ]
