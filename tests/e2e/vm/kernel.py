"""Debian's kernel, and those of its modules that the machine needs. Talos' own kernel has most of them built in."""

import lzma
import re

from tests.e2e import programs

#: In the order in which they are loaded. The disk on the AHCI controller thereby becomes sda, and that on the IDE controller sdb.
MODULES = (
    "loop squashfs configfs efivarfs overlay xfs vfat nls_cp437 nls_ascii nls_utf8 br_netfilter nf_tables virtio_rng virtio_net "
    "e1000 sd_mod ahci ata_piix ext4 xhci_pci usb_storage"
)
#: Talos refuses to start without the first three. Of the security modules it needs Yama. The kernel's test of its timer fails on a busy computer.
NEEDED = "talos.platform=metal slab_nomerge pti=on console=ttyS0 printk.devkmsg=on no_timer_check lsm=yama"
#: These spare the emulated processor. `nopti` overrides `pti=on`, with which each system call empties QEMU's cache of addresses.
FASTER = "nopti mitigations=off init_on_alloc=0 cryptomgr.notests talos.dashboard.disabled=1 talos.auditd.disabled=1"
ARGUMENTS = f"{NEEDED} {FASTER}"
RELEASE = programs.VM_KERNEL.removeprefix("linux-image-")


def image():
    return programs.unpacked_folder() / f"boot/vmlinuz-{RELEASE}"


def modules():
    """The content of each module by its name, after the modules that it depends on."""
    files = {file.name.removesuffix(".ko.xz").replace("-", "_"): file for file in programs.unpacked_folder().glob("usr/lib/modules/**/*.ko.xz")}
    ordered = {}

    def add(name):
        if name not in ordered:
            content = lzma.decompress(files[name].read_bytes())
            for dependency in filter(None, re.search(rb"\0depends=([^\0]*)", content)[1].decode().split(",")):
                add(dependency.replace("-", "_"))
            ordered[name] = content

    for name in MODULES.split():
        add(name)
    return ordered
