"""The values of the plan for each machine that gets Talos: read from the machine or from Proxmox, or else a decision."""

from collections import Counter
from ipaddress import ip_address

from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.boards import BOARDS
from portkey_migrate.core.yaml_writer import Setting, decide, one_of
from portkey_migrate.inspection.network.route_addresses import outside_addresses
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.machines import OF_VPNS, Machine
from portkey_migrate.planning.order.order_patches import common_patches, label_patches
from portkey_migrate.planning.talos import machine_patches, schematics
from portkey_migrate.systems.talos import network

_QUESTIONS = {
    "gateway": "the IP address of your router",
    "nameserver": "the IP address of your DNS server",
    "storage": "the storage in Proxmox for the new disks, such as local-lvm",
}


def common_settings(home: Home) -> dict[str, Setting]:
    """The keys of `target.machines`, each with the value that most machines have."""
    read = [_read_settings(home, machine) for machine in home.converted]
    settings = {}
    if usual := schematics.usual_machine(home):
        settings["installer"] = _installer(home, usual)
    for key, question in _QUESTIONS.items():
        if values := Counter(found[key] for found in read if key in found):
            settings[key] = Setting(values.most_common(1)[0][0], "as on K3s")
        elif key != "storage" or any(machine.vm for machine in home.converted):
            settings[key] = Setting(decide(question))
    if ending := _ending_name_server(home):
        question = f"the IP address of a DNS server that does not depend on a K3s node, such as your router. Talos cannot start with {ending}"
        settings["nameserver"] = Setting(decide(question))
    if patches := [*common_patches(home.order), *(patch.file for patch in machine_patches.patches_of_all(home))]:
        settings["patches"] = Setting(patches)
    return settings


def own_settings(home: Home, machine: Machine) -> dict[str, Setting]:
    """The keys of a node for its hardware, and for what differs from the other machines."""
    settings = {"vm": Setting(machine.vm)} if machine.vm else {"mac": Setting(_mac(machine) or decide(f"the MAC address of {machine.name}"))}
    common = common_settings(home)
    if machine.may_be_board:
        settings |= _unknown_board(machine)
    elif machine.board:
        settings["board"] = Setting(machine.board.overlay, machine.model or machine.board.title)
    elif not machine.vm and len(machine.facts.hardware.disks) > 1:
        settings["install-disk"] = _install_disk(machine)
    patches = [home.longhorn_disks.file_of(machine.name), *(patch.file for patch in machine_patches.patches_of(home, machine))]
    patches += label_patches(home.order, machine.name)
    if any(patches):
        settings["patches"] = Setting([*filter(None, patches)])
    if (installer := _installer(home, machine)) != common.get("installer"):
        settings.setdefault("installer", installer)
    return settings | {key: Setting(found) for key, found in _read_settings(home, machine).items() if found != common[key].value}


def _installer(home: Home, machine: Machine) -> Setting:
    return Setting(schematics.installer_of(home, machine), f"from {schematics.file_of(home, machine)}")


def _unknown_board(machine: Machine) -> dict[str, Setting]:
    overlays = [board.overlay for board in machine.possible_boards]
    if overlays:
        board = Setting(decide(overlays), "; ".join(f"{name}: {BOARDS[name].title}" for name in overlays))
        return {"board": board, "installer": Setting(decide("the installer named at the top of talos/schematic-BOARD.yaml"))}
    return {
        "board": Setting(decide(f"the Talos overlay for {machine.name}, such as rpi_generic, or null if it boots an ISO with UEFI")),
        "installer": Setting(decide("the installer from factory.talos.dev for that board, with the extensions of talos/schematic.yaml")),
    }


def _mac(machine: Machine) -> str:
    """If the address is on Wi-Fi, a VLAN or a tunnel, the machine still starts Talos with its only wired card."""
    hardware = machine.facts.hardware
    main = network.main_card(hardware, machine.address)
    cards = [main] if main else [link for link in hardware.links if not link.kind]
    return cards[0].mac if len(cards) == 1 else ""


def _install_disk(machine: Machine) -> Setting:
    """A disk with other content than K3s is never proposed."""
    disks = sorted((disk for disk in machine.facts.hardware.disks if disk.has_k3s or not disk.content), key=lambda disk: disk.has_k3s)
    comment = f"Talos erases {' or '.join(map(str, disks))}. A rollback needs the disk with K3s"
    return Setting(one_of([disk.lasting_name for disk in disks]), comment)


def _read_settings(home: Home, machine: Machine) -> dict[str, str]:
    name_server = "" if _ending_name_server(home) else machine.name_server
    found = {"gateway": machine.gateway, "nameserver": name_server, "storage": machine.proxmox.storage}
    return {key: setting for key, setting in found.items() if setting}


def _ending_name_server(home: Home) -> str:
    """A name server of the machines that runs in K3s, on one of them, or behind a VPN. A second one would lack its names, so it is no answer."""
    inside = {machine.address for machine in home.machines}
    for service in home.source.all("Service"):
        inside |= {*outside_addresses(service), value_at(service, "spec.clusterIP")}
    for server in filter(None, (machine.name_server for machine in home.converted)):
        is_on_a_machine = ip_address(server).is_loopback or any(machine.facts.hardware.link_with(server) for machine in home.machines)
        if server in inside or is_on_a_machine or ip_address(server) in OF_VPNS:
            return server
    return ""
