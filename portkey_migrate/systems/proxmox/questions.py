"""Questions to Proxmox that are not about one object. They change nothing, except for `run`."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Protocol

from portkey_migrate.core.errors import UnknownName, Unreachable
from portkey_migrate.core.model import Ref
from portkey_migrate.core.ports import TIMED_OUT, Clock
from portkey_migrate.systems.proxmox import vm_configuration as configuration
from portkey_migrate.systems.proxmox.http_client import DoesNotExist, HttpClient

if TYPE_CHECKING:
    from portkey_migrate.core.ports import Clock
    from portkey_migrate.systems.proxmox.http_client import HttpClient

# ---- commands in a VM ----
# The QEMU guest agent returns the id of a process, and the result has to be fetched (facts/proxmox#commands-in-a-vm).

_POLL_INTERVAL = 0.5  # seconds


def _run_through_agent(http: HttpClient, clock: Clock, vm: Mapping[str, Any], line: str, token: str, timeout: float) -> Mapping[str, Any]:
    """{code, stdout, stderr}. Raises `NoReply` or `SendRefused` if the command could not be started."""
    at = ("nodes", vm["node"], "qemu", str(vm["vmid"]), "agent")
    ref = Ref("proxmox", "VM", "", str(vm["vmid"]))
    pid = int(http.write("POST", ref, token, *at, "exec", command=["sh", "-c", line])["pid"])
    ends = clock.monotonic() + timeout
    while True:
        status = http.get(f"the result of a command in VM {vm['vmid']}", *at, "exec-status", pid=pid)
        if status.get("exited"):
            break
        if clock.monotonic() >= ends:
            return {"code": TIMED_OUT, "stdout": "", "stderr": f"timed out after {timeout:.0f} s"}
        clock.sleep(_POLL_INTERVAL)
    if status.get("out-truncated"):
        raise Unreachable(f"the output of a command in VM {vm['vmid']} is too long for the QEMU guest agent")
    # Without an exit status, a signal has ended the process.
    return {"code": int(status.get("exitcode", -9)), "stdout": str(status.get("out-data") or ""), "stderr": str(status.get("err-data") or "")}


# ---- questions ----


class Proxmox(Protocol):
    """What the questions need of `api.Proxmox`."""

    http: HttpClient
    clock: Clock
    tasks: dict[tuple[str, str], str]

    def task(self, upid: str) -> Mapping[str, Any]: ...
    def vms(self) -> list[dict[str, Any]]: ...
    def vm(self, vm: str) -> dict[str, Any] | None: ...
    def status(self, vm: Mapping[str, Any]) -> dict[str, Any]: ...
    def configuration_of(self, vm: Mapping[str, Any]) -> dict[str, Any]: ...


def vms(proxmox: Proxmox) -> Mapping[str, Any]:
    """All VMs by id: {name, node, status, lock}."""
    return {str(one["vmid"]): {key: one.get(key, "") for key in ("name", "node", "status", "lock")} for one in proxmox.vms()}


def vm(proxmox: Proxmox, *, vm: int | str) -> Mapping[str, Any]:
    """{host, status, uuid, macs, protected, under_ha}, and what `vm_configuration.hardware` returns; {} if there is no such VM."""
    found = proxmox.vm(str(vm))
    if found is None:
        return {}
    config, status = proxmox.configuration_of(found), proxmox.status(found)
    return {
        "host": found["node"],
        "status": status["status"],
        "uuid": configuration.uuid(config),
        "macs": configuration.macs(config),
        "protected": str(config.get("protection")) == "1",
        "under_ha": bool((status.get("ha") or {}).get("managed")),
        **configuration.hardware(config),
    }


def snapshots(proxmox: Proxmox, *, vm: int | str) -> Mapping[str, Any]:
    """{possible}: whether the storages of a VM's disks can take a snapshot."""
    found = proxmox.vm(str(vm))
    if found is None:
        raise Unreachable(f"VM {vm} does not exist")
    reply = proxmox.http.get(f"the features of VM {vm}", "nodes", found["node"], "qemu", str(vm), "feature", feature="snapshot")
    return {"possible": bool(reply["hasFeature"])}


def task(proxmox: Proxmox, *, vm: int | str, name: str = "") -> Mapping[str, Any]:
    """The newest task of this process for a VM, or for its snapshot `name`: {upid, status, exitstatus}; {} if there is none."""
    upid = proxmox.tasks.get((str(vm), name), "")
    return proxmox.task(upid) if upid else {}


def version(proxmox: Proxmox) -> Mapping[str, Any]:
    return dict(proxmox.http.get("its version", "version"))


def memory(proxmox: Proxmox, *, host: str) -> Mapping[str, Any]:
    """The memory of a host in bytes: {total, free}. Caches count as free, where Proxmox says how much is available."""
    found = proxmox.http.get(f"the memory of {host}", "nodes", host, "status")["memory"]
    return {"total": int(found["total"]), "free": int(found.get("available", found["free"]))}


def storage(proxmox: Proxmox, *, host: str, storage: str) -> Mapping[str, Any]:
    """The space of a storage in bytes: {total, free}; {} if it does not exist on the host."""
    try:
        status = proxmox.http.get(f"the storage {storage}", "nodes", host, "storage", storage, "status")
    except DoesNotExist:
        return {}
    return {"total": int(status.get("total") or 0), "free": int(status.get("avail") or 0)}


def iso(proxmox: Proxmox, *, host: str, volume: str) -> Mapping[str, Any]:
    """{exists}: whether a host has this ISO image."""
    where = volume.partition(":")[0]
    try:
        found = proxmox.http.get(f"the ISO images of {where}", "nodes", host, "storage", where, "content", content="iso")
    except DoesNotExist:
        return {"exists": False}
    return {"exists": any(one["volid"] == volume for one in found)}


def privileges(proxmox: Proxmox, *, path: str = "") -> Mapping[str, Any]:
    """The privileges of the token on each path, or on one: {path: [privilege, …]}."""
    found = proxmox.http.get("the permissions of the token", "access", "permissions", **({"path": path} if path else {}))
    return {where: sorted(granted) for where, granted in (found or {}).items()}


def run(proxmox: Proxmox, *, vm: int | str, line: str, token: str, timeout: float) -> Mapping[str, Any]:
    """Runs a command in a VM: {code, stdout, stderr}."""
    found = proxmox.vm(str(vm))
    if found is None:
        raise Unreachable(f"VM {vm} does not exist")
    return _run_through_agent(proxmox.http, proxmox.clock, found, line, token, timeout)


_QUESTIONS: Mapping[str, Callable[..., Mapping[str, Any]]] = {
    "vms": vms,
    "vm": vm,
    "snapshots": snapshots,
    "task": task,
    "version": version,
    "memory": memory,
    "storage": storage,
    "iso": iso,
    "privileges": privileges,
    "run": run,
}


def ask(proxmox: Proxmox, question: str, **values: Any) -> Mapping[str, Any]:
    if question not in _QUESTIONS:
        raise UnknownName(f"unknown question for Proxmox: {question!r}")
    return _QUESTIONS[question](proxmox, **values)
