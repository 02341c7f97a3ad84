"""Proxmox VE: snapshots of VMs, their power, their configuration and their disks.

A call that changes something returns the id of a task, and an error can still happen in that task: only its `exitstatus` shows the result.
The text of an error is the HTTP reason phrase, and a missing VM is a 500 (facts/proxmox#errors).
"""

from typing import cast

lazy from portkey_migrate.core.cluster.context import Context
lazy from portkey_migrate.systems.proxmox.questions import ProxmoxQuestions


def proxmox_of(context: Context) -> ProxmoxQuestions:
    return cast("ProxmoxQuestions", context.system("proxmox"))


def is_success(exit_status: str) -> bool:
    """Whether a task with this `exitstatus` has done its work."""
    return exit_status == "OK" or exit_status.startswith("WARNINGS")
