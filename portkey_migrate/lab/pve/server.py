"""Answers the requests of Proxmox VE's API, and runs its tasks.

Three things differ from other APIs. The text of an error is the HTTP reason phrase, and a missing VM is a 500. A call that starts a task returns a
UPID and may still fail later, in that task: only `exitstatus` shows it. A boolean is 0 or 1; `True` is refused.

Reproduces facts/proxmox#errors, facts/proxmox#tasks, facts/proxmox#changed-configurations, facts/proxmox#shutdowns, facts/proxmox#rollbacks and
facts/simplifications#proxmox-ve.
"""

import json
import shlex
import uuid
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from portkey_migrate.lab.api.message import Request, Response
from portkey_migrate.lab.machines.k3s import restore_disk, save_to_snapshot
from portkey_migrate.lab.machines.machine import Machine
from portkey_migrate.lab.objects.store import Writer
from portkey_migrate.lab.pve import vms
from portkey_migrate.lab.pve.endpoints import CLUSTER, OPTIONS, USER, PveError, find_endpoint, param_of, parameters_of
from portkey_migrate.lab.pve.hosts import Reads, Task, Values
from portkey_migrate.lab.pve.vms import Snapshot, Vm

_SHUTDOWN_TIMEOUT = 60.0  # seconds until a shutdown gives up


class Pve(Reads):
    """The part `pve` of the simulation."""

    # ---- requests ----

    def handle(self, request: Request) -> Response:
        try:
            self._authenticate(request)
            data = self._execute(request)
        except PveError as error:
            body: dict[str, Any] = {"data": None, "message": f"{error.reason}\n"}
            if error.errors is not None:
                body["errors"] = dict(error.errors)
            raw = b"" if error.status == 401 else json.dumps(body).encode()  # noqa: PLR2004 (its body is empty)
            return Response(error.status, {"Content-Type": "application/json;charset=UTF-8"}, raw, error.reason)
        return Response(200, {"Content-Type": "application/json;charset=UTF-8"}, json.dumps({"data": data}).encode(), "OK")

    def _authenticate(self, request: Request) -> None:
        authorization = request.headers.get("authorization", "")
        if not authorization:
            raise PveError(401, "No ticket")
        if authorization != f"PVEAPIToken={self.secret}":
            raise PveError(401, "invalid token value!")

    def _execute(self, request: Request) -> Any:
        endpoint, names = find_endpoint(request.method, request.path.removeprefix("/api2/json"))
        parameters = parameters_of(endpoint, request, names)
        vm = None
        if "vmid" in names:
            if self.privileges.isdisjoint(endpoint.privileges):
                raise PveError(403, f"Permission check failed (/vms/{names['vmid']}, {'|'.join(endpoint.privileges)})")
            vm = self.vms.get(int(names["vmid"]))
            if vm is None or vm.node != names["node"]:
                raise PveError(500, f"Configuration file 'nodes/{names['node']}/qemu-server/{names['vmid']}.conf' does not exist")
        elif "node" in names and names["node"] not in self.hosts:
            raise PveError(595, f"hostname lookup '{names['node']}' failed - failed to get address info for: {names['node']}")
        return getattr(self, f"_{endpoint.method_name}")(vm, names, parameters, request)

    # ---- the configuration ----

    def _check_update(self, vm: Vm, parameters: Values) -> tuple[dict[str, str], list[str]]:
        """The new values and the deleted keys. Refuses a changed configuration, a locked VM, and what the token may not change."""
        keys = [key for key in parameters if param_of(OPTIONS, key) is not None]
        self.world.rng("pve/keys").shuffle(keys)  # the real program works on them in the order of a Perl hash
        changes = {key: parameters[key] for key in keys}
        deleted = [key for key in parameters.get("delete", "").replace(";", ",").split(",") if key]
        for key in deleted:
            if key in changes:
                raise PveError(400, "Parameter verification failed.", {"delete": f"you can't use '-{key}' and -delete {key}' at the same time"})
            if param_of(OPTIONS, key) is None:
                raise PveError(400, "Parameter verification failed.", {"delete": f"unknown option '{key}'"})
        vms.check_privileges(deleted, vm.expected, vm.vmid, self.privileges)
        vms.check_privileges(changes, changes, vm.vmid, self.privileges)
        if any(vms.is_drive(key) and vms.drive_file(value) == "cdrom" for key, value in changes.items()):
            raise PveError(403, "Permission check failed (/, Sys.Console)")
        if parameters.get("digest", vm.digest) != vm.digest:
            raise PveError(500, "checksum mismatch (file change by other user?)")
        if vm.lock:
            raise PveError(500, f"VM is locked ({vm.lock})")
        return changes, deleted

    def _update(self, vm: Vm, _: Any, parameters: Values, request: Request) -> None:
        changes, deleted = self._check_update(vm, parameters)
        before = vm.digest
        try:
            self.finish_update(vm, changes, deleted, parameters.get("force") == "1")
        finally:
            self._record(request, "update", "VMConfig", str(vm.vmid), changed=vm.digest != before)

    def _update_in_task(self, vm: Vm, _: Any, parameters: Values, request: Request) -> str:
        changes, deleted = self._check_update(vm, parameters)
        self._record(request, "update", "VMConfig", str(vm.vmid), changed=bool(changes or deleted))
        return self._start_task(vm, "qmconfig", self.finish_update, (changes, deleted, parameters.get("force") == "1"), "vm-config")

    def finish_update(self, vm: Vm, changes: dict[str, str], deleted: list[str], force: bool) -> None:  # noqa: FBT001 (an event's arguments are a tuple)
        vms.update(vm, self.hosts[vm.node].storages, changes, deleted, self._new_mac(), force=force)
        faults = vms.hot_plug(vm, [*changes, *deleted], partial(self.world.usb.fault_of, host=vm.node))
        self.world.usb.wake_pods()
        if faults:
            raise PveError(400, "Parameter verification failed.", {key: f"hotplug problem - {fault}" for key, fault in faults.items()})

    def _new_mac(self) -> str:
        """Drawn for each change, so that a repeated request does not shift later ones."""
        return "BC:24:11:" + ":".join(f"{self.world.rng('pve/mac').randrange(256):02X}" for _ in range(3))

    def _create_vm(self, _: Any, names: Mapping[str, str], parameters: Values, request: Request) -> str:
        vmid, node = int(parameters["vmid"]), names["node"]
        for privilege in ("VM.Allocate", "SDN.Use", "Datastore.AllocateSpace"):
            if privilege not in self.privileges:
                raise PveError(403, f"Permission check failed (/vms/{vmid}, {privilege})")
        config = {key: value for key, value in parameters.items() if param_of(OPTIONS, key) is not None}
        vms.check_privileges(config, config, vmid, self.privileges)
        existing = self.vms.get(vmid)
        if existing is not None:
            raise PveError(500, f"unable to create VM {vmid} - VM {vmid} already exists on node '{existing.node}'")
        name = config.get("name", f"VM{vmid}")
        config.setdefault("smbios1", f"uuid={uuid.UUID(int=self.world.rng('pve/uuid').getrandbits(128), version=4)}")
        vm = Vm(vmid, name, node, Machine(name, "", on=False), lock="create")
        self.vms[vmid] = vm
        self._record(request, "create", "VM", str(vmid), changed=True)
        return self._start_task(vm, "qmcreate", self.finish_creation, (config,), "vm-config", locks="create")

    def finish_creation(self, vm: Vm, config: dict[str, str]) -> None:
        """Creates the disks. Without room the VM does not exist afterwards."""
        storages = self.hosts[vm.node].storages
        order = config.pop("boot", "").removeprefix("order=")
        try:
            vms.update(vm, storages, config, (), self._new_mac())
            if order:
                vms.update(vm, storages, {"boot": f"order={order}"}, (), "")
        except PveError as error:
            self._forget(vm)
            raise PveError(500, f"unable to create VM {vm.vmid} - {error.reason}") from None
        machines = self.world.machines
        vm.machine.name = vm.name if vm.name not in machines.machines else f"{vm.name}-{vm.vmid}"
        machines.machines[vm.machine.name] = vm.machine
        vms.connect(vm, storages)

    def _destroy_vm(self, vm: Vm, _: Any, __: Any, request: Request) -> str:
        if vm.config.get("protection") == "1":
            raise PveError(500, f"can't remove VM {vm.vmid} - protection mode enabled")
        if vm.status == "running":
            raise PveError(500, f"VM {vm.vmid} is running - destroy failed")
        self._record(request, "delete", "VM", str(vm.vmid), changed=True)
        return self._start_task(vm, "qmdestroy", self.finish_destruction, (), "vm-config")

    def finish_destruction(self, vm: Vm) -> None:
        self.world.machines.machines.pop(vm.machine.name, None)
        self._forget(vm)

    def _forget(self, vm: Vm) -> None:
        """A VM disappears with all its disks, the unused ones included."""
        del self.vms[vm.vmid]
        for storage in self.hosts[vm.node].storages.values():
            storage.volumes = {name: volume for name, volume in storage.volumes.items() if volume.vmid != vm.vmid}

    # ---- power ----

    def _start(self, vm: Vm, _: Any, __: Any, request: Request) -> str:
        self._record(request, "start", "VM", str(vm.vmid), changed=vm.status == "stopped")
        return self._start_task(vm, "qmstart", self.finish_start, (), "vm-start")

    def finish_start(self, vm: Vm) -> None:
        if vm.status == "running":
            raise PveError(500, f"VM {vm.vmid} already running")
        host, storages = self.hosts[vm.node], self.hosts[vm.node].storages
        vms.apply_pending(vm)
        for key, value in vm.config.items():
            if key.startswith("usb") and (fault := self.world.usb.fault_of(value, vm.node)):
                raise PveError(500, fault)
            file = vms.drive_file(value)
            storage = storages.get(file.partition(":")[0]) if vms.is_drive(key) and file != "none" and not file.endswith("-cloudinit") else None
            if storage is not None and file not in (*storage.volumes, *storage.isos):
                raise PveError(500, f"volume '{file}' does not exist")
        if self._memory_in_use(host.name) + vm.memory > host.memory:
            raise PveError(500, "start failed: QEMU exited with code 1")
        vms.connect(vm, storages)
        self.world.machines.power_on(vm.machine.name)

    def _stop(self, vm: Vm, _: Any, __: Any, request: Request) -> str:
        self._record(request, "stop", "VM", str(vm.vmid), changed=vm.status == "running")
        return self._start_task(vm, "qmstop", self.finish_stop, (), "vm-start")

    def finish_stop(self, vm: Vm, clean: bool = False) -> None:  # noqa: FBT001, FBT002 (an event's arguments are a tuple)
        self.world.machines.power_off(vm.machine.name, clean=clean)
        vms.apply_pending(vm)

    def _shutdown(self, vm: Vm, _: Any, parameters: Values, request: Request) -> str:
        """Asks the guest to shut down. If nothing in it answers, the task fails after its time-out, or cuts the power if that was requested."""
        self._record(request, "shutdown", "VM", str(vm.vmid), changed=vm.status == "running")
        timeout, world = float(parameters.get("timeout", _SHUTDOWN_TIMEOUT)), self.world
        takes = world.latency("machine-shutdown", vm.machine.name)
        # A VM that is configured for a guest agent, but runs none, does not get the request (facts/proxmox#shutdowns).
        ignored = not vm.machine.running or (vm.has_agent and not world.machines.has_agent(vm.machine.name))
        if vm.status == "running" and (ignored or takes > timeout):
            return self._start_task(vm, "qmshutdown", self.finish_hanging_shutdown, (parameters.get("forceStop") == "1",), timeout)
        return self._start_task(vm, "qmshutdown", self.finish_stop, (True,), takes if vm.status == "running" else 0.5)

    def finish_hanging_shutdown(self, vm: Vm, force: bool) -> None:  # noqa: FBT001 (an event's arguments are a tuple)
        if not force:
            raise PveError(500, "VM quit/powerdown failed - got timeout")
        self.finish_stop(vm)

    # ---- the guest agent ----

    def _agent(self, vm: Vm) -> None:
        if not vm.has_agent:
            raise PveError(500, "No QEMU guest agent configured")
        if vm.status == "stopped":
            raise PveError(500, f"VM {vm.vmid} is not running")
        if not self.world.machines.has_agent(vm.machine.name):
            raise PveError(500, "QEMU guest agent is not running")

    def _agent_exec(self, vm: Vm, _: Any, parameters: Values, request: Request) -> Any:
        self._agent(vm)
        self.pids += 1
        command = parameters["command"]
        line = command[2] if command[:2] == ["sh", "-c"] else shlex.join(command)
        result = self.world.machines.run(vm.machine.name, line)
        self._record(request, "exec", "Command", f"{vm.vmid}/{self.pids}", changed=True)
        self._commands[self.pids] = {**result, "ends": self.world.now + result["takes"]}
        return {"pid": self.pids}

    def _agent_exec_status(self, vm: Vm, _: Any, parameters: Values, __: Any) -> Any:
        """The output can be fetched once."""
        self._agent(vm)
        pid = int(parameters["pid"])
        result = self._commands.get(pid)
        if result is None:
            raise PveError(500, f"Agent error: PID {pid} does not exist")
        if self.world.now < result["ends"]:
            return {"exited": 0}
        del self._commands[pid]
        output = {name: result[key] for name, key in (("out-data", "stdout"), ("err-data", "stderr")) if result[key]}
        return {"exited": 1, "exitcode": result["code"], **output}

    # ---- snapshots ----

    def _snapshot(self, vm: Vm, _: Any, parameters: Values, request: Request) -> str:
        name = parameters["snapname"]
        error = f"snapshot name '{name}' already used" if any(one.name == name for one in vm.snapshots) else ""
        error = error or (f"VM is locked ({vm.lock})" if vm.lock else "")
        self._record(request, "qmsnapshot", "Snapshot", f"{vm.vmid}/{name}", changed=not error)
        if not error:  # it is listed while it is being made
            vmstate = parameters.get("vmstate") == "1"
            vm.snapshots.append(Snapshot(name, parameters.get("description", ""), int(self.world.now), vm.parent, vmstate, "prepare"))
        return self._start_task(vm, "qmsnapshot", self.finish_snapshot, (name,), "vm-snapshot", locks="snapshot", error=error)

    def _remove(self, vm: Vm, names: Mapping[str, str], _: Any, request: Request) -> str:
        name = names["snapname"]
        error = self._snapshot_error(vm, name)
        self._record(request, "qmdelsnapshot", "Snapshot", f"{vm.vmid}/{name}", changed=not error)
        if not error:
            vm.snapshots = [one._replace(state="delete") if one.name == name else one for one in vm.snapshots]
        return self._start_task(vm, "qmdelsnapshot", self.remove_snapshot, (name,), "vm-snapshot", locks="snapshot-delete", error=error)

    def _roll_back(self, vm: Vm, names: Mapping[str, str], _: Any, request: Request) -> str:
        name = names["snapname"]
        error = self._snapshot_error(vm, name)
        self._record(request, "qmrollback", "Snapshot", f"{vm.vmid}/{name}", changed=not error)
        return self._start_task(vm, "qmrollback", self.finish_rollback, (name,), "vm-snapshot", locks="rollback", error=error)

    @staticmethod
    def _snapshot_error(vm: Vm, name: str) -> str:
        missing = "" if any(one.name == name for one in vm.snapshots) else f"snapshot '{name}' does not exist"
        return f"VM is locked ({vm.lock})" if vm.lock else missing

    def finish_snapshot(self, vm: Vm, name: str) -> None:
        disks = vms.copied_disks(vm, self.hosts[vm.node].storages)
        k3s = save_to_snapshot(self.world, vm.machine)
        vm.snapshots = [one._replace(state="", config=dict(vm.config), disks=disks, k3s=k3s) if one.name == name else one for one in vm.snapshots]
        vm.parent = name

    def remove_snapshot(self, vm: Vm, name: str) -> None:
        """The removed snapshot's children get its parent."""
        removed = next(one for one in vm.snapshots if one.name == name)
        vm.snapshots = [one._replace(parent=removed.parent) if one.parent == name else one for one in vm.snapshots if one.name != name]
        vm.parent = removed.parent if vm.parent == name else vm.parent

    def finish_rollback(self, vm: Vm, name: str) -> None:
        self.world.machines.power_off(vm.machine.name, clean=False)
        snapshot = next(one for one in vm.snapshots if one.name == name)
        vms.roll_back(vm, self.hosts[vm.node].storages, snapshot)
        if snapshot.k3s is not None:
            restore_disk(self.world, vm.machine, snapshot.k3s)
        vm.parent = name

    # ---- tasks ----

    def _start_task(
        self, vm: Vm, kind: str, effect: Callable[..., None], arguments: tuple[Any, ...], takes: str | float, *, locks: str = "", error: str = ""
    ) -> str:
        """Starts a task and returns its UPID, whether or not the task succeeds later. `takes`: seconds, or the name of a range."""
        world = self.world
        self.pids += 1
        upid = f"UPID:{vm.node}:{self.pids:08X}:{self.pids * 10:08X}:{int(world.now):08X}:{kind}:{vm.vmid}:{USER}:"
        self.tasks[upid] = Task(upid, vm.node, self.pids, kind, str(vm.vmid), world.now, cause=world.cause)
        if vm.lock and vm.lock != locks:
            error = error or f"VM is locked ({vm.lock})"
        if error:
            world.schedule(world.now + 0.5, self.fail_task, upid, error)
            return upid
        vm.lock = locks
        seconds = takes if isinstance(takes, float) else world.latency(takes, "" if takes == "vm-snapshot" else vm.machine.name)
        world.schedule(world.now + seconds, self.finish_task, upid, vm.vmid, effect, arguments)
        return upid

    def fail_task(self, upid: str, reason: str) -> None:
        """Ends a task with an error. Only the task shows it."""
        self.tasks[upid].exitstatus, self.tasks[upid].end = reason, self.world.now

    def finish_task(self, upid: str, vmid: int, effect: Callable[..., None], arguments: tuple[Any, ...]) -> None:
        task, vm = self.tasks[upid], self.vms.get(vmid)
        if vm is None:
            self.fail_task(upid, f"Configuration file 'nodes/{task.node}/qemu-server/{vmid}.conf' does not exist")
            return
        vm.lock = ""
        if task.type in self.failures:
            self.fail_task(upid, self.failures.pop(task.type))
            return
        self.world.cause = task.cause
        try:
            effect(vm, *arguments)
        except PveError as error:
            self.fail_task(upid, error.reason)
            return
        finally:
            self.world.cause = ""
        task.exitstatus, task.end = "OK", self.world.now
        if effect == self.finish_snapshot:
            for act, more in list(self.after_snapshot):
                act(self.world, *more)

    def _record(self, request: Request, verb: str, kind: str, name: str, *, changed: bool) -> None:
        by = Writer(request.actor, request.session, request.headers.get("x-portkey-step", ""), verb)
        self.world.store.record(CLUSTER, kind, "", name, by, 200, changed=changed)
