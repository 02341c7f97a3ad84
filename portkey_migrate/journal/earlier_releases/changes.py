"""Gives the changes that earlier releases have recorded today's form when they are read."""

from dataclasses import replace
from typing import Any

from portkey_migrate.core.model import Change, Fields, split_path
lazy from portkey_migrate.systems.proxmox.vm_configuration import as_written


def todays_change(change: Change) -> Change:
    match change.ref.system, change.ref.kind:
        case "proxmox", "VMConfig":  # a drive was recorded in the spelling of its owner, which Proxmox does not keep
            return replace(change, before=_as_proxmox_writes(change.before), after=_as_proxmox_writes(change.after))
        case "hosts", "Database":  # the service of K3s was not read, but taken for that of a default installation
            return replace(change, sent_only={"service": {}, **change.sent_only})
        case "copies", "Pass" if "--mark" in change.sent_only.get("options", ()):  # a pass got options in place of a request
            options = change.sent_only["options"]
            return replace(change, sent_only={**change.sent_only, "request": {"mark": options[options.index("--mark") + 1]}})
    return change


def _as_proxmox_writes(fields: Fields | None) -> Fields | None:
    return fields and {path: _value(path, value) for path, value in fields.items()}


def _value(path: str, value: Any) -> Any:
    return as_written(split_path(path)[-1], value) if path.startswith("config.") and isinstance(value, str) else value
