"""The configuration that each machine has got, as patch files from which `talosctl gen config` makes it again.

They are made from the `Setup` that the journal has recorded, and not from the plan, which can have changed since.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from portkey_migrate.core import yaml_writer
from portkey_migrate.core.model import Change, Plan
from portkey_migrate.core.model.stored_values import decode
from portkey_migrate.machines.talos.discovery import CONTROL_PLANE
from portkey_migrate.systems.talos import existing_volumes, network
from portkey_migrate.systems.talos.configuration import MAIN_LINK, Setup
from portkey_migrate.systems.talos.documents import Document, documents, merged

_ROLES = {"worker": "worker", CONTROL_PLANE: "control plane"}


@dataclass
class Machine:
    """What `migrate` has put into the configuration of one machine."""

    setup: Setup
    data_disks: list[str] = field(default_factory=list)  # UUIDs
    k3s_address: str = ""

    def later_patches(self) -> dict[str, str]:
        """What the running machine has got, by file. Talos appends to lists, so these come after the owner's patches."""
        files = {}
        if self.data_disks:
            volumes = [existing_volumes.document(uuid, self.setup.talos) for uuid in self.data_disks]
            files[f"disks/{self.setup.name}.yaml"] = _text("Talos mounts these disks with data, and never formats them.", volumes)
        if self.k3s_address:
            patch = documents(network.virtual_address_patch(self.k3s_address, MAIN_LINK))
            files["k3s-address.yaml"] = _text("The control planes also answer at the VIP that the K3s API had.", patch)
        return files


def recorded_machines(changes: Iterable[Change], plan: Plan) -> list[Machine]:
    """The machines of the plan after these changes, which begin with the oldest. A machine that is installed again starts anew."""
    by_address: dict[str, Machine] = {}
    for change in (change for change in changes if change.ref.system == "talos"):
        kind, address, name = change.ref.kind, change.ref.namespace, change.ref.name
        if "setup" in change.sent_only and name in plan.nodes:
            by_address[address] = Machine(_in_todays_folder(decode(Setup, change.sent_only["setup"]), plan))
        elif kind == network.VIRTUAL_ADDRESS and address in by_address:
            by_address[address].k3s_address = name
        elif kind == existing_volumes.EXISTING_VOLUME and address in by_address:
            others = [uuid for uuid in by_address[address].data_disks if uuid != name]
            by_address[address].data_disks = others if change.after is None else [*others, name]
    return list({machine.setup.name: machine for machine in by_address.values()}.values())


def _in_todays_folder(setup: Setup, plan: Plan) -> Setup:
    """The owner's patches are recorded with their whole paths. If the plan has moved to another folder or computer, it names them."""
    if all(Path(patch).is_relative_to(plan.home) and Path(patch).is_file() for patch in setup.patches):
        return setup
    return replace(setup, patches=tuple(str(Path(plan.home, patch)) for patch in plan.nodes[setup.name].machine.patches))


def new_machines(machines: Sequence[Machine], plan: Plan) -> dict[str, Machine]:
    """For each role, a machine with blanks. It is like the one that was installed last, without what only that one can have."""
    last = machines[-1].setup
    blank = replace(
        last,
        name="<NAME>",
        address=last.address.replace(last.ip, "<ADDRESS>"),
        mac="<MAC>",
        disk="<DISK>",
        cards=tuple({**card, "addresses": []} for card in last.cards[:1]),
        patches=tuple(str(Path(plan.home, patch)) for patch in plan.nodes[last.name].machine.common_patches),
    )
    k3s_address = next((machine.k3s_address for machine in machines if machine.k3s_address), "")
    return {role: Machine(replace(blank, role=role), k3s_address=k3s_address if role == CONTROL_PLANE else "") for role in _ROLES}


def patch_files(machines: Sequence[Machine], new: Mapping[str, Machine]) -> dict[str, str]:
    """The text of each file, by its path. A part that not all machines share, such as another installer, goes into the file of each node."""
    setups = {f"nodes/{machine.setup.name}.yaml": machine.setup for machine in machines}
    setups |= {f"new-{role}.yaml": machine.setup for role, machine in new.items()}
    of_all = _common([[*setup.cluster_parts()] for setup in setups.values()])
    of_role = {role: _common([[*setup.role_parts()] for setup in setups.values() if setup.role == role]) for role in _ROLES}
    files = {"all.yaml": _text("Each node gets this patch.", of_all)}
    files |= {f"{role}.yaml": _text(f"Each {noun} gets this patch.", of_role[role]) for role, noun in _ROLES.items()}
    for path, setup in setups.items():
        unshared = [part for part in (*setup.cluster_parts(), *setup.role_parts()) if part not in (*of_all, *of_role[setup.role])]
        files[path] = _text(f"Only the {_ROLES[setup.role]} {setup.name} gets this patch.", [*unshared, *setup.node_parts()])
    return files | {path: text for machine in machines for path, text in machine.later_patches().items()}


def _common(parts_by_machine: Sequence[Sequence[Document]]) -> list[Document]:
    return [part for part in parts_by_machine[0] if all(part in parts for parts in parts_by_machine)]


def _text(comment: str, parts: Sequence[Document]) -> str:
    return f"# {comment}\n" + "---\n".join(map(yaml_writer.document, merged(parts)))
