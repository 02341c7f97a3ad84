"""VMs of Proxmox in memory, with the rules for edits of a configuration (facts/proxmox#detached-disks, facts/proxmox#new-volumes)."""

import hashlib
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from portkey_migrate.core.errors import Conflict, SendRefused
from portkey_migrate.core.model import Ref

DRIVE = re.compile(r"(ide|sata|scsi|virtio)\d+")
#: A VM as Terraform creates it, with K3s on its disk.
K3S = {
    "name": "metal2", "memory": "27000", "cores": 4, "cpu": "x86-64-v2-AES", "agent": "1", "balloon": 0, "scsihw": "virtio-scsi-single",
    "scsi0": "local-lvm:vm-104-disk-0,discard=on,iothread=1,size=120G,ssd=1", "ide2": "none,media=cdrom",
    "net0": "virtio=BC:24:11:AD:B2:F3,bridge=vmbr0", "boot": "order=scsi0;ide2;net0", "smbios1": "uuid=0f6c7a52-35f7-4ad2-9d23-000000000104",
}  # fmt: skip


@dataclass
class FakeVms:
    """Replaces the HTTP client of the adapter. `boot_first`: the order in which Proxmox works on the parameters of an edit is random."""

    vms: dict[str, dict[str, Any]] = field(default_factory=lambda: {"104": dict(K3S)})
    status: dict[str, str] = field(default_factory=lambda: {"104": "stopped"})
    boot_first: bool = False
    task_error: str = "OK"
    busy: int = 0  # how many times the list of active tasks will have one that runs
    destroyed: list[str] = field(default_factory=list)
    sent: list[tuple[str, ...]] = field(default_factory=list)
    replies: dict[tuple[str, ...], Any] = field(default_factory=lambda: {("nodes", "gondor", "qemu", "104", "snapshot"): [{"name": "current"}]})
    host: str = "pve"
    port: int = 8006

    def get(self, what: str, *path: str, **values: Any) -> Any:
        replies = {("storage",): [{"storage": "local-lvm", "type": "lvmthin"}], **self.replies}
        if path in replies:
            return replies[path]
        match path:
            case ("cluster", "resources"):
                return [{"vmid": int(vm), "node": "gondor", "status": self.status[vm], "name": config["name"]} for vm, config in self.vms.items()]
            case ("nodes", _, "tasks", upid, "status"):
                return {"upid": upid, "status": "stopped", "exitstatus": self.task_error}
            case ("nodes", _, "tasks"):
                assert values["source"] == "active"
                self.busy -= 1
                ended = {"upid": "UPID:gondor:0001", "endtime": 1, "status": "OK"}
                console = {"upid": "UPID:gondor:0003", "type": "vncproxy"}  # it is open all the time
                return [ended, console, {"upid": "UPID:gondor:0002", "type": "qmconfig"}] if self.busy >= 0 else [ended, console]
            case ("nodes", "gondor", "qemu", vm, "status", "current"):
                return {"status": self.status[vm]}
            case ("nodes", "gondor", "qemu", vm, "config"):
                return {**self.vms[vm], "digest": self.digest(vm)}
        raise AssertionError(path)

    def write(self, method: str, ref: Ref, token: str, *path: str, **values: Any) -> Any:
        self.sent.append((method, *path[4:], *(["forced"] if values.get("forceStop") else [])))
        if method == "POST" and path[-1] == "qemu":
            vm = str(values.pop("vmid"))
            self.vms[vm], self.status[vm] = {"smbios1": f"uuid=new-{vm}"}, "stopped"
            self.edit(vm, {key: str(value) for key, value in values.items()})
        elif path[-1] == "config":
            self.edit(path[3], dict(values))
        elif method == "DELETE":
            del self.vms[path[3]]
        elif self.task_error == "OK":
            self.status[path[3]] = "running" if path[-1] == "start" else "stopped"
        return "UPID:gondor:0001" if method != "PUT" else None

    def digest(self, vm: str) -> str:
        return hashlib.sha1(repr(sorted(self.vms[vm].items())).encode(), usedforsecurity=False).hexdigest()

    def edit(self, vm: str, values: dict[str, Any]) -> None:
        config = self.vms[vm]
        if values.pop("digest", self.digest(vm)) != self.digest(vm):
            raise Conflict("checksum mismatch (file change by other user?)")
        force, order = values.pop("force", 0), _order(config)
        for key in filter(None, values.pop("delete", "").split(",")):
            old = config.pop(key)
            if key in order:
                order.remove(key)
                config["boot"] = f"order={';'.join(order)}"
            if key.startswith("unused") or (force and "media=cdrom" not in old) or "cloudinit" in old:
                self.destroyed.append(old.partition(",")[0])
            elif DRIVE.fullmatch(key) and "media=cdrom" not in old:
                self._keep(config, old)
        for key in sorted(values, key=lambda one: (one == "boot") is not self.boot_first):
            value = str(values[key])
            if DRIVE.fullmatch(key):
                new_cd = "media=cdrom" in value and key not in order
                config[key] = self._drive(vm, config, value)
                if new_cd and order:
                    order.append(key)
                    config["boot"] = f"order={';'.join(order)}"
            else:
                config[key] = value
        if missing := [device for device in _order(config) if device not in config]:
            raise SendRefused(500, "Proxmox", f"invalid bootorder: device '{missing[0]}' does not exist'")

    def _drive(self, vm: str, config: dict[str, Any], value: str) -> str:
        volume, _, options = value.partition(",")
        storage, _, name = volume.partition(":")
        if name.isdigit():
            used = {one.partition(",")[0] for one in map(str, config.values())}
            volume = next(f"{storage}:vm-{vm}-disk-{n}" for n in range(9) if f"{storage}:vm-{vm}-disk-{n}" not in used)
            options += f",size={name}G"
        elif name == "cloudinit":
            return f"{storage}:vm-{vm}-cloudinit,media=cdrom,size=4M"
        elif volume != "none":
            options += ",size=120G"
        for key in [key for key, old in config.items() if key.startswith("unused") and old == volume]:
            del config[key]
        return ",".join([volume, *sorted(options.split(","))])

    @staticmethod
    def _keep(config: dict[str, Any], value: str) -> None:
        config[next(f"unused{n}" for n in range(9) if f"unused{n}" not in config)] = value.partition(",")[0]


def _order(config: Mapping[str, Any]) -> list[str]:
    return [device for device in str(config.get("boot", "")).removeprefix("order=").split(";") if device]
