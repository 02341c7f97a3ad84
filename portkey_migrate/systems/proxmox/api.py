"""Implements `ports.System` for Proxmox.

| kind | object | a change is |
|---|---|---|
| `Snapshot` | a snapshot of the VM `namespace` | create, delete |
| `Restore` | whether this process has restored that snapshot: nothing in the VM shows it | a rollback to the snapshot |
| `VM` | its power (`status`) and configuration | create, delete, start, shut down |
| `VMConfig` | `config.KEY` for each key of its configuration | an edit on the condition that the digest is still the one that was read |
| `UsbDevice` | the line of the VM `namespace` that names this USB mapping | an edit, on the same condition |
| `Disk` | a detached disk (`unusedN`) of the VM `namespace`, by volume id | delete |
"""

import builtins
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from portkey_migrate.core.errors import Conflict, SendRefused, UnknownName, Unreachable
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.systems.proxmox import is_success, usb_devices
from portkey_migrate.systems.proxmox import vm_configuration as configuration
from portkey_migrate.systems.proxmox.questions import ProxmoxQuestions

_POLL_INTERVAL = 1.0  # seconds
#: The locks of a VM while Proxmox changes its snapshots. Their list is not reliable then.
_SNAPSHOT_LOCKS = frozenset({"snapshot", "snapshot-delete", "rollback"})
_SHUTDOWN_TIMEOUT = 300  # seconds; K3s' containers may take 90 s to end
_LONGEST_TASK = 600  # seconds to wait for a task of an earlier command
#: How the types of tasks begin that change a VM. An open console is a task too, `vncproxy` (facts/proxmox#tasks).
_CHANGING_TASKS = ("qm", "ha", "resize", "vzdump")
_FORCED_AFTER = 90  # seconds after which the power of a VM is cut, if a step asks for that


class Proxmox(ProxmoxQuestions):
    """A cluster of Proxmox VE hosts. It is thread-safe: each thread has its own session."""

    # ---- reads ----

    def read(self, ref: Ref) -> Observation:
        """One object. Raises `Unreachable` while Proxmox works on its VM."""
        id_ = ref.namespace or ref.name
        vm = self._find(id_)
        if vm is None:
            return Observation(None)
        # The lock is read first. If the VM is not locked, what is read afterwards is complete.
        if vm.get("lock") and (ref.kind != "Snapshot" or vm["lock"] in _SNAPSHOT_LOCKS):
            raise Unreachable(f"VM {id_} is locked ({vm['lock']}) while Proxmox works on it")
        if ref.kind == "Restore":
            task = self.task(id_, name=_task_name(ref))
            return Observation({"restored": is_success(str(task.get("exitstatus")))})
        if ref.kind != "Snapshot":
            return self._read_machine(ref, vm)
        for one in self._snapshots(vm):
            if one["name"] == ref.name:
                when = str(one.get("snaptime", ""))
                return Observation(one, when, f"{ref.namespace}/{ref.name}/{when}", one.get("snapstate") == "delete")
        return Observation(None)

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        """`VM`: all VMs that the token can see, so an empty list can mean missing permissions. `Snapshot`: those of the VM `namespace`."""
        if kind == "VM":
            return [{"metadata": {"name": str(one["vmid"])}, **one} for one in self._listed()], ""
        if kind != "Snapshot" or not namespace:
            raise UnknownName(f"Proxmox has no list of {kind} {namespace}")
        vm = self._find(namespace)
        return [{"metadata": {"name": one["name"], "namespace": namespace}, **one} for one in (self._snapshots(vm) if vm else [])], ""

    def watch(self, kind: str, namespace: str, since: str, timeout: float) -> None:
        """Proxmox has no watch, so this only waits a second. Its tasks take 1 to 60 s."""
        self.clock.sleep(min(timeout, _POLL_INTERVAL))

    # ---- changes ----

    def send(self, change: Change, seen: Observation, token: str) -> str:  # noqa: C901 (one case for each request)
        ref = change.ref
        id_ = ref.namespace or ref.name
        if (ref.kind, change.call) == ("VM", "create"):
            host, values = configuration.new_vm(change)
            self._wait_for_tasks(ref, host, id_)
            upid = self.http.write("POST", ref, token, "nodes", host, "qemu", vmid=int(id_), **values)
            self.tasks[id_, ""] = str(upid)
            return ""
        vm = self._find(id_)
        if vm is None:
            raise SendRefused(404, "NotFound", f"VM {id_} does not exist")
        at = ("nodes", vm["node"], "qemu", id_)
        if ref.kind != "Snapshot":  # while one is made or deleted, `read` sees the lock
            self._wait_for_tasks(ref, vm["node"], id_)
        match ref.kind, change.call:
            case "Snapshot", "create":
                upid = self.http.write("POST", ref, token, *at, "snapshot", snapname=ref.name, **change.sent_only)
            case "Snapshot", "delete":
                upid = self.http.write("DELETE", ref, token, *at, "snapshot", ref.name)
            case "Restore", "patch":
                upid = self.http.write("POST", ref, token, *at, "snapshot", ref.name, "rollback", start=False)
            case "VM", "delete":
                upid = self.http.write("DELETE", ref, token, *at, purge=True)
            case "VM", "patch" if (change.after or {}).get("status") == "running":
                upid = self.http.write("POST", ref, token, *at, "status", "start")
            case "VM", "patch" if (change.after or {}).get("status") == "stopped":
                limits = {"timeout": _FORCED_AFTER, "forceStop": True} if change.sent_only.get("force") else {"timeout": _SHUTDOWN_TIMEOUT}
                upid = self.http.write("POST", ref, token, *at, "status", "shutdown", **limits)
            case ("VMConfig", "patch") | ("Disk", "delete"):
                values = self._edit(vm, change, seen)
                method = "POST" if configuration.creates_volume(values) else "PUT"  # an edit that creates a volume can take longer than a request
                upid = self.http.write(method, ref, token, *at, "config", **values)
            case usb_devices.KIND, "patch":
                upid = self.http.write("PUT", ref, token, *at, "config", **usb_devices.edit(change, seen))
            case _:
                raise UnknownName(f"{ref} cannot be changed ({change.call})")
        self.tasks[id_, _task_name(ref)] = str(upid or "")
        return ""  # a created object is identified by its time or its UUID, which it gets when the task ends

    def _edit(self, vm: Mapping[str, Any], change: Change, seen: Observation) -> dict[str, Any]:
        """The parameters of an edit. A disk that a snapshot holds cannot be destroyed, so it stays as an unused one (facts/proxmox#new-volumes)."""
        values = configuration.edit(change, seen)
        if "force" in values and self._snapshot_holds(vm, configuration.deleted_volumes(values, seen)):
            del values["force"]
        return values

    def _wait_for_tasks(self, ref: Ref, host: str, vm: str) -> None:
        """Waits for tasks of this VM, for example of a `migrate` that was killed. Then the object has to be read again (facts/proxmox#tasks)."""
        ends, waited = self.clock.monotonic() + _LONGEST_TASK, False
        while running := self._running_tasks(host, vm):
            if self.clock.monotonic() >= ends:
                raise SendRefused(0, "Busy", f"a task of VM {vm} has not finished: {running[0]}")
            waited = True
            self.clock.sleep(_POLL_INTERVAL)
        if waited:
            raise Conflict(f"{ref}: another task of VM {vm} was running")

    def _running_tasks(self, host: str, vm: str) -> builtins.list[str]:
        tasks = self.http.get(f"the tasks of VM {vm}", "nodes", host, "tasks", source="active", vmid=int(vm))
        return [str(task["upid"]) for task in tasks if "endtime" not in task and str(task["type"]).startswith(_CHANGING_TASKS)]

    def manual_commands(self, change: Change) -> builtins.list[builtins.list[str]]:
        """Commands to run on the host of the VM, because `qm` knows only the VMs of its own host."""
        if change.ref.kind == "Restore":
            return [["qm", "rollback", change.ref.namespace, change.ref.name]]
        if change.ref.kind == usb_devices.KIND:
            return usb_devices.manual_commands(change)
        if change.ref.kind != "Snapshot":
            return configuration.manual_commands(change)
        vm, name = change.ref.namespace, change.ref.name
        verb = ["qm", "delsnapshot", vm, name] if change.after is None else ["qm", "snapshot", vm, name]
        return [verb, ["qm", "listsnapshot", vm]]

    # ---- requests ----

    def _snapshot_holds(self, vm: Mapping[str, Any], volumes: Collection[str]) -> bool:
        """Whether a snapshot of the VM uses one of these volumes."""
        configs = (self._of(vm, "a snapshot", "config", snapshot=snapshot["name"]) for snapshot in self._snapshots(vm))
        return any(str(value).partition(",")[0] in volumes for config in configs for value in config.values())

    def _read_machine(self, ref: Ref, vm: Mapping[str, Any]) -> Observation:
        raw = self._configuration(vm)
        config, digest = configuration.shown(raw), str(raw.get("digest", ""))
        match ref.kind:
            case "VM":
                return Observation({"host": vm["node"], "status": self._status(vm)["status"], "config": config}, "", configuration.uuid(raw))
            case "VMConfig":
                return Observation({"config": config, "drives": configuration.drives(config)}, digest)
            case usb_devices.KIND:
                return Observation(usb_devices.read(ref.name, usb_devices.Configurations(self._running_configuration(vm), config)), digest)
            case "Disk":
                key = next((key for key, value in config.items() if key.startswith("unused") and value == ref.name), "")
                return Observation({"key": key}, digest, ref.name) if key else Observation(None)
        raise UnknownName(f"Proxmox has no {ref.kind}")


def _task_name(ref: Ref) -> str:
    """Tells the tasks of one VM apart."""
    return {"Snapshot": ref.name, "Restore": f"{ref.name}/rollback"}.get(ref.kind, "")
