"""How `migrate init` reaches Proxmox and the machines of K3s, before there is a plan that names them."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from typing import Any, TypedDict, cast

from portkey_migrate.commands.session.connections import Connections
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.hints import Fix, Hint
from portkey_migrate.core.model import Node, Ref, value_at
from portkey_migrate.core.text import listed, shell_line
from portkey_migrate.planning.files.folders import large_folders
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.machine_facts import read_machines
from portkey_migrate.systems.k3s.hosts import Hosts, Machine
from portkey_migrate.systems.settings import Settings
lazy from portkey_migrate.systems.proxmox.api import Proxmox


class Unread(TypedDict):
    """The machines that could not be read, with the reason and the remedy for the first one."""

    machines: list[str]
    reason: str
    advice: str
    command: str  # that has to work
    settings: str  # the file that can name another login; "": it has one


def read_vms(connections: Connections, names: Collection[str]) -> dict[str, Any]:
    """The VMs of the machines by name: {id, host, config}. A VM can have the name of its node without the domain, and with capitals."""
    proxmox = cast("Proxmox", connections.system("proxmox"))
    vms = proxmox.vms()
    running_last = sorted(vms, key=lambda id_: vms[id_]["status"] == "running")  # a restored backup has the name of its original
    ids = {vms[id_]["name"].lower(): id_ for id_ in running_last}
    short_names = [name.partition(".")[0] for name in names]
    found = {}
    for name, short_name in zip(names, short_names, strict=True):
        if id_ := ids.get(name) or (short_names.count(short_name) == 1 and ids.get(short_name)):
            config = value_at(proxmox.read(Ref("proxmox", "VMConfig", "", id_)).object or {}, "config") or {}
            found[name] = {"id": int(id_), "host": vms[id_]["node"], "config": config}
    return found


def with_facts(home: Home, connections: Connections, progress: Callable[[str], None]) -> Home:
    """The home with what its machines say. Only those are asked that get Talos, or that have a folder which could move with its disk."""
    folders: dict[str, set[str]] = {machine.name: set(home.longhorn_disks.folders(machine.name)) for machine in home.converted}
    for app in home.apps:
        for folder in large_folders(home, app):
            folders.setdefault(folder.node, set()).add(folder.path)
    asked = [machine for machine in home.machines if machine.address and machine.name in folders]
    if not asked:
        return home
    progress(f"Reading {listed(sorted(machine.name for machine in asked))}")
    for_guest_agent = replace(connections.plan, nodes={machine.name: Node(machine.name, machine.vm, "") for machine in asked})
    hosts = cast("Hosts", replace(connections, plan=for_guest_agent).system("hosts"))
    wanted = {Machine(machine.name, machine.address): sorted(folders[machine.name]) for machine in asked}
    facts = read_machines(hosts, connections.ports.tasks, wanted)
    progress("Writing the plan")
    return home.with_facts(facts)


def refuse_to_forget(home: Home, were_read: Collection[str], command: Sequence[str]) -> None:
    """A proposal without the answers of a node would lack its disks, its network and its patches."""
    silent = sorted(name for name, facts in home.facts.items() if facts.unread and name in were_read)
    if silent:
        first = home.facts[silent[0]]
        remedy = first.remedy if isinstance(first.remedy, Fix) else Fix(first.remedy)
        raise Unreachable(
            f"{listed(silent)} cannot be read, so the plan would lose what `init` has read there before",
            why=". To give access, ".join(filter(None, (first.unread.rstrip("."), remedy.text))),
            hint=[*([Hint(remedy.to_copy, "has to work without a prompt")] if remedy.to_copy else []), shell_line(command)],
        )


def unread_machines(home: Home, settings: Settings) -> Unread | None:
    names = sorted(name for name, facts in home.facts.items() if facts.unread)
    if not names:
        return None
    first = home.facts[names[0]]
    remedy = first.remedy if isinstance(first.remedy, Fix) else Fix(first.remedy)
    file = "" if settings.values.get("hosts") else settings.path
    return Unread(machines=names, reason=first.unread, advice=remedy.text, command=remedy.to_copy, settings=file)
