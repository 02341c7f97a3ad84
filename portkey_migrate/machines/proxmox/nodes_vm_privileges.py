"""The privileges that the API token needs in Proxmox, and where (facts/proxmox#privileges)."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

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
PATHS: Mapping[str, str] = {"VM": "/vms", "Datastore": "/storage", "SDN": "/sdn/zones", "Sys": "/nodes", "Mapping": "/mapping/usb"}


def privileges_for(calls: Iterable[tuple[str, str]]) -> list[str]:
    """The privileges that the token needs for these calls (verb, kind), and for reading."""
    needed = {privilege for call in calls for privilege in _PRIVILEGES.get(call, ())}
    return sorted({"VM.Audit", *needed})


def paths_of(privileges: Iterable[str]) -> list[str]:
    """The paths on which these privileges are granted."""
    groups = {privilege.partition(".")[0] for privilege in privileges}
    return [path for group, path in PATHS.items() if group in groups]


def missing(needed: Iterable[str], granted: Mapping[str, Iterable[str]]) -> list[str]:
    """The privileges that are granted on no path above or below that of their group. `granted`: those on each path."""
    return [
        privilege
        for privilege in needed
        if not any(privilege in some for path, some in granted.items() if _overlap(path, PATHS[privilege.partition(".")[0]]))
    ]


def _overlap(first: str, second: str) -> bool:
    """Whether one of two paths contains the other."""
    shorter, longer = sorted((f"{first.rstrip('/')}/", f"{second}/"), key=len)
    return longer.startswith(shorter)
