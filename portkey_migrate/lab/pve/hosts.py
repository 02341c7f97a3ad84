"""The hosts of Proxmox VE with their devices, and the requests that only read.

Reproduces facts/proxmox#tasks, facts/proxmox#errors, facts/simplifications#proxmox-ve and facts/proxmox#usb-devices.
"""

import re
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from typing import Any

from portkey_migrate.lab.app_facts import part_of
from portkey_migrate.lab.pve import vms
from portkey_migrate.lab.pve.endpoints import TOKEN, USER, PveError
from portkey_migrate.lab.pve.vms import Storage, Vm
from portkey_migrate.lab.world import Simulation

# ---- hosts and reads ----
# What Proxmox VE knows, and the requests that only read it.

Values = Mapping[str, Any]
#: What the token may do, by path.
PRIVILEGES = {
    "/vms": (
        "VM.Allocate", "VM.Audit", "VM.Config.CDROM", "VM.Config.CPU", "VM.Config.Cloudinit", "VM.Config.Disk", "VM.Config.HWType",
        "VM.Config.Memory", "VM.Config.Network", "VM.Config.Options", "VM.GuestAgent.Unrestricted", "VM.PowerMgmt", "VM.Snapshot",
        "VM.Snapshot.Rollback",
    ),
    "/storage": ("Datastore.AllocateSpace", "Datastore.Audit"),
    "/sdn/zones": ("SDN.Use",),
    "/nodes": ("Sys.Audit",),
    "/mapping/usb": ("Mapping.Use",),
}  # fmt: skip


_RECENT = 25  # ended tasks that the list of active ones still has


@dataclass
class Task:
    upid: str
    node: str
    pid: int
    type: str
    id: str
    start: float
    exitstatus: str = ""  # "" while it runs
    end: float = 0.0
    cause: str = ""  # who started it: see `Simulation.cause`


@dataclass
class Host:
    """A machine that runs Proxmox VE."""

    name: str
    memory: int  # MiB
    storages: dict[str, Storage]


def _if_set(**fields: object) -> Values:
    return {name: value for name, value in fields.items() if value}


class Reads:
    """The state, and the answers to each GET."""

    def __init__(self, world: Simulation, hosts: list[Host], vms_: list[Vm]) -> None:
        self.world = world
        self.hosts = {one.name: one for one in hosts}
        self.vms = {one.vmid: one for one in vms_}
        self.tasks: dict[str, Task] = {}
        self.pids = 40000
        self.privileges = {privilege for group in PRIVILEGES.values() for privilege in group}
        self.secret = ""
        self.failures: dict[str, str] = {}  # type of a task → the error with which the next one fails (for scenarios)
        self.after_snapshot: list[tuple[Callable[..., None], tuple[Any, ...]]] = []  # called after a snapshot was made (for scenarios)
        self._commands: dict[int, dict[str, Any]] = {}  # pid in a guest → its result

    def _version(self, *_: Any) -> Any:
        return {"version": "9.1.3", "release": "9.1", "repoid": "e5010dce"}

    def _permissions(self, _: Any, __: Any, parameters: Values, ___: Any) -> Any:
        """Those of one path include what is granted above it."""
        granted = {path: {one: 1 for one in group if one in self.privileges} for path, group in PRIVILEGES.items()}
        if asked := parameters.get("path"):
            granted = {asked: next((group for path, group in granted.items() if f"{asked}/".startswith(f"{path}/")), {})}
        return {path: group for path, group in granted.items() if group}

    def _node_status(self, _: Any, names: Mapping[str, str], *__: Any) -> Any:
        """Most of the available memory holds caches, and is not free."""
        total, used = self.hosts[names["node"]].memory << 20, self._memory_in_use(names["node"]) << 20
        return {
            "pveversion": "pve-manager/9.1.3/e5010dce",
            "memory": {"total": total, "used": used, "available": total - used, "free": (total - used) // 4},
        }

    def _resources(self, _: Any, __: Any, parameters: Values, ___: Any) -> Any:
        """Only the VMs that the user may see: an empty list can mean missing permissions."""
        out: list[dict[str, Any]] = []
        if parameters.get("type", "vm") == "vm" and "VM.Audit" in self.privileges:
            for vm in self.vms.values():
                resource = {"id": f"qemu/{vm.vmid}", "type": "qemu", "vmid": vm.vmid, "name": vm.name, "node": vm.node, "template": 0}
                out.append({**resource, "status": vm.status, **_if_set(lock=vm.lock)})
        return out

    def _storage(self, names: Mapping[str, str]) -> Storage:
        if self.privileges.isdisjoint(PRIVILEGES["/storage"]):
            raise PveError(403, f"Permission check failed (/storage/{names['storage']}, Datastore.Audit|Datastore.AllocateSpace)")
        storage = self.hosts[names["node"]].storages.get(names["storage"])
        if storage is None:
            raise PveError(500, f"storage '{names['storage']}' does not exist")
        return storage

    def _usb_mappings(self, *_: Any) -> Any:
        devices = self.world.usb.devices if "Mapping.Use" in self.privileges else {}
        return [{"id": name, "map": [f"id={device.id},node={host}" for host in device.mapped]} for name, device in devices.items() if device.mapped]

    def _storage_list(self, *_: Any) -> Any:
        types = {name: storage.type for host in self.hosts.values() for name, storage in host.storages.items()}
        return [{"storage": name, "type": type_} for name, type_ in types.items() if not self.privileges.isdisjoint(PRIVILEGES["/storage"])]

    def _storage_status(self, _: Any, names: Mapping[str, str], *__: Any) -> Any:
        if names["storage"] not in self.hosts[names["node"]].storages:
            raise PveError(400, "Parameter verification failed.", {"storage": "No such storage."})
        return self._storage(names).status()

    def _storage_content(self, _: Any, names: Mapping[str, str], parameters: Values, ___: Any) -> Any:
        wanted = {key: int(value) if key == "vmid" else value for key, value in parameters.items() if key in ("content", "vmid")}
        return [one for one in self._storage(names).content() if wanted.items() <= one.items()]

    def _current(self, vm: Vm, *_: Any) -> Any:
        state = {"vmid": vm.vmid, "name": vm.name, "status": vm.status, "qmpstatus": vm.status, "maxmem": vm.memory << 20, "ha": {"managed": 0}}
        return {**state, **_if_set(agent=int(vm.has_agent), lock=vm.lock)}

    def _config(self, vm: Vm, _: Any, parameters: Values, __: Any) -> Any:
        config = vm.config if parameters.get("current") == "1" else vm.expected
        if name := parameters.get("snapshot"):
            snapshot = next((one for one in vm.snapshots if one.name == name), None)
            if snapshot is None:
                raise PveError(500, f"snapshot '{name}' does not exist")
            config = dict(snapshot.config)
        return {**dict(vms.typed(config)), **_if_set(parent=vm.parent, lock=vm.lock), "digest": vm.digest}

    def _feature(self, vm: Vm, _: Any, parameters: Values, __: Any) -> Any:
        storages = self.hosts[vm.node].storages
        files = (vms.drive_file(value) for key, value in vm.config.items() if vms.is_drive(key) and not vms.is_cdrom(value))
        has_snapshots = all(storages[file.partition(":")[0]].can_snapshot(file) for file in files)
        return {"hasFeature": int(parameters["feature"] != "snapshot" or has_snapshots), "nodes": [vm.node]}

    def _snapshots(self, vm: Vm, *_: Any) -> Any:
        out: list[dict[str, Any]] = []
        for snapshot in vm.snapshots:
            data = {"name": snapshot.name, "description": snapshot.description, "snaptime": snapshot.snaptime, "vmstate": int(snapshot.vmstate)}
            out.append({**data, **_if_set(parent=snapshot.parent, snapstate=snapshot.state)})
        current = {"name": "current", "description": "You are here!", "digest": vm.digest, "running": int(vm.status == "running")}
        return [*out, {**current, **_if_set(parent=vm.parent)}]

    def _task_list(self, _: Any, names: Mapping[str, str], parameters: Values, __: Any) -> Any:
        """With `source=active`, running tasks and the last ones that ended."""
        vmid = parameters.get("vmid", "")
        tasks = [task for task in self.tasks.values() if task.node == names["node"] and vmid in ("", task.id)]
        ended = [task for task in tasks if task.exitstatus][-_RECENT:]
        return [
            {"upid": task.upid, "id": task.id, "type": task.type, "starttime": int(task.start)}
            | ({"endtime": int(task.end), "status": task.exitstatus} if task.exitstatus else {})
            for task in tasks
            if not task.exitstatus or task in ended
        ]

    def _task_status(self, _: Any, names: Mapping[str, str], *__: Any) -> Any:
        task = self.tasks.get(names["upid"])
        if task is None or task.node != names["node"]:
            raise PveError(500, f"unable to parse worker upid '{names['upid']}'" if not names["upid"].startswith("UPID:") else "no such task")
        data = {"upid": task.upid, "node": task.node, "pid": task.pid, "type": task.type, "id": task.id, "user": USER, "tokenid": TOKEN}
        ended = {"status": "stopped", "exitstatus": task.exitstatus} if task.exitstatus else {"status": "running"}
        return {**data, "starttime": int(task.start), "pstart": task.pid * 10, **ended}

    def _memory_in_use(self, host: str) -> int:
        return sum(one.memory for one in self.vms.values() if one.node == host and one.status == "running")


# ---- USB devices ----
# USB devices of the Proxmox hosts, and which node can use them: a person plugs a device into a host, and a VM's configuration passes it through.

#: A question with these words asks the operator to do it.
_ASKS_TO_PLUG = re.compile(r"\b(plug|put|carry|move)(ged|ied|d)?\b", re.IGNORECASE)
_DEVICE = re.compile(r"\b(stick|dongle|USB device)\b", re.IGNORECASE)


@dataclass
class Device:
    id: str  # vendor:product
    host: str  # the host into which it is plugged
    mapped: Collection[str]  # the hosts on which the resource mapping of its name finds it


class UsbDevices:
    """The part `usb` of the simulation: devices by the names of their mappings."""

    def __init__(self, world: Simulation, devices: dict[str, Any]) -> None:
        self.world = world
        self.is_forgotten = False  # the operator says yes, but has plugged nothing
        self.devices = {name: Device(one["id"], one["host"], one["mapped"]) for name, one in devices.items()}

    def reaches(self, node: str, name: str) -> bool:
        """Whether programs on a node can open the device: its VM has it, and it is plugged into the VM's host."""
        device, vms = self.devices[name], self.world.pve.vms.values()
        vm = next((one for one in vms if one.name == node), None)
        if vm is None or vm.node != device.host:
            return False
        passed = [value.partition(",")[0] for key, value in vm.config.items() if re.fullmatch(r"usb\d+", key)]
        return f"host={device.id}" in passed or (f"mapping={name}" in passed and vm.node in device.mapped)

    def fault_of(self, line: str, host: str) -> str:
        """Why a VM on this host cannot get the device of a line `usbN`; "" if it can. A device that is passed by its ID may be missing."""
        name = line.partition("mapping=")[2].partition(",")[0]
        device = self.devices.get(name)
        if not name:
            return ""
        if device is None or host not in device.mapped:
            return f"USB device mapping not found for '{name}'"
        return "" if device.host == host else f"USB Mapping invalid (hardware probably changed): usb device '{device.id}' not found"

    def plug(self, name: str, host: str) -> None:
        """Somebody carries the device to another host."""
        self.devices[name].host = host
        self.wake_pods()

    def wake_pods(self) -> None:
        """The Pods that need a device notice that it has come or gone."""
        for cluster in self.world.store.objects if self.devices else ():
            kubelets: Any = self.world.controllers.get(f"{cluster}/kubelet")
            for pod in self.world.store.list(cluster, "Pod") if kubelets is not None else ():
                if part_of(self.world.environment.facts, pod).get("device"):
                    kubelets.enqueue((pod["metadata"]["namespace"], pod["metadata"]["name"]), self.world.now)
                    self.world.wake(kubelets.name, self.world.now)

    def asked(self, question: str) -> None:
        """The operator said yes to a question. If it asks to plug a device into a host that it names, this has been done."""
        if not self.devices or self.is_forgotten:
            return
        hosts = [host for host in self.world.pve.hosts if re.search(rf"\b{re.escape(host)}\b", question)]
        for name, device in self.devices.items():
            elsewhere = [host for host in hosts if host != device.host]
            if len(elsewhere) == 1 and _ASKS_TO_PLUG.search(question) and _DEVICE.search(question):
                self.plug(name, elsewhere[0])
