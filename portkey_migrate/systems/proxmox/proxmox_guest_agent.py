"""Runs a command in a VM through the QEMU guest agent.

The agent returns the id of a process, and the result has to be fetched (facts/proxmox#commands-in-a-vm).
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import Ref
from portkey_migrate.core.ports import TIMED_OUT, Clock
from portkey_migrate.systems.proxmox.http_client import HttpClient

_POLL_INTERVAL = 0.5  # seconds


def run(http: HttpClient, clock: Clock, vm: Mapping[str, Any], line: str, token: str, timeout: float) -> Mapping[str, Any]:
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
