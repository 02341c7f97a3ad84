"""The EFI disk of a VM with UEFI, which holds the boot entries and the keys of Secure Boot (facts/proxmox#uefi).

K3s keeps its own, because the firmware deletes the entry of a disk that is missing. Talos gets a new one without keys, because its ISO is not
signed with Microsoft's.
"""

from dataclasses import replace

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Fields, NodeInventory, Observation, Ref
from portkey_migrate.core.steps import Step
from portkey_migrate.core.titles import PREPARES_THE_VM
from portkey_migrate.machines.proxmox.steps import DeleteK3sDisk, VmStep, new_volume
from portkey_migrate.systems.proxmox.vm_configuration import EFI_DISK


class DetachEfiDisk(VmStep):
    """Detaches the EFI disk of K3s. Proxmox keeps it as `unusedN`, and the undo attaches it again."""

    kind = "detach-efi-disk"
    title = PREPARES_THE_VM

    def desired(self, observed: Observation, context: Context) -> Fields:
        if not _has_that_of_k3s(observed, context):
            raise Blocked(f"VM {self.vm} has a different EFI disk than before")
        return {f"config.{EFI_DISK}": None}


class AttachNewEfiDisk(VmStep):
    """Creates the EFI disk for Talos. The undo destroys it."""

    kind = "attach-new-efi-disk"
    title = PREPARES_THE_VM

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """An EFI disk has no serial number. If somebody has attached that of K3s again, the undo must not take it for the new one."""
        observed = context.get(ref)
        return replace(observed, object={**(observed.object or {}), "drives": {}}) if _has_that_of_k3s(observed, context) else observed

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {f"drives.{EFI_DISK}.efi": True}

    def sent_only(self, context: Context) -> Fields:
        return {f"config.{EFI_DISK}": new_volume(context, 1, "efitype=4m,pre-enrolled-keys=0")}  # Proxmox ignores the size


class DeleteK3sEfiDisk(DeleteK3sDisk):
    """Destroys the EFI disk that a converted machine had with K3s. Does nothing for other machines."""

    kind = "delete-k3s-efi-disk"

    def volume(self, machine: NodeInventory) -> str:
        return machine.efi_volume


def replace_efi_disk(vm: int, machine: NodeInventory) -> list[Step]:
    """No steps for a machine without an EFI disk."""
    return [DetachEfiDisk(vm), AttachNewEfiDisk(vm)] if machine.efi_volume else []


def _has_that_of_k3s(observed: Observation, context: Context) -> bool:
    volume = (observed.object or {}).get("config", {}).get(EFI_DISK, "").partition(",")[0]
    return context.machine is not None and bool(volume) and volume == context.machine.efi_volume
