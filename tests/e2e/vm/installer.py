"""The installer image: Talos' own installer, with the system that it installs and with Debian's boot loaders."""

import re
import tarfile
import tempfile
from pathlib import Path

from tests.e2e import programs
from tests.e2e.site import images
from tests.e2e.site.network import run
from tests.e2e.vm import kernel
from tests.e2e.vm.initramfs import add_file_system_tools, add_unpacked

NAME = "metal-installer"
SYSTEMD_BOOT = "usr/lib/systemd/boot/efi"
MIB = 1 << 20


def _unified_kernel_image(initramfs):
    """The kernel, its arguments and the initramfs as sections of one EFI program. For GRUB, the installer takes them out again."""
    stub = programs.unpacked_folder() / SYSTEMD_BOOT / "linuxx64.efi.stub"
    address = int(re.search(r"ImageBase\s+(\w+)", run("objdump", "--private-headers", stub))[1], 16) + MIB
    sections = {
        ".osrel": f"ID=talos\nNAME=Talos\nVERSION_ID={programs.EARLIER_TALOS}\n".encode(),
        ".cmdline": kernel.ARGUMENTS.encode(),
        ".initrd": initramfs.read_bytes(),
        ".linux": kernel.image().read_bytes(),
    }
    with tempfile.TemporaryDirectory() as folder:
        options = []
        for name, content in sections.items():
            Path(folder, name).write_bytes(content)
            options += ["--add-section", f"{name}={name}", "--change-section-vma", f"{name}={address}"]
            address += (len(content) // MIB + 1) * MIB
        run("objcopy", *options, stub, "vmlinuz.efi", cwd=folder)
        return Path(folder, "vmlinuz.efi").read_bytes()


def publish(initramfs):
    """Lets the site's registry serve the image as `NAME`."""
    layer, debian = images.Layer(), programs.unpacked_folder()
    for folder in ("bin", "sbin", "lib", "lib64"):
        layer.add(folder, kind=tarfile.SYMTYPE, link=f"usr/{folder}")
    for folder in ("boot", "etc", "tmp"):
        layer.add(folder, kind=tarfile.DIRTYPE)
    layer.copy(programs.find("talos-installer"), to="usr/bin/installer")
    layer.add("usr/install/amd64/vmlinuz.efi", _unified_kernel_image(initramfs))
    layer.copy(debian / SYSTEMD_BOOT / "systemd-bootx64.efi", to="usr/install/amd64/systemd-boot.efi")
    add_file_system_tools(layer)
    add_unpacked(layer, "usr/sbin/grub-install")
    for file in (debian / "usr/lib/grub/i386-pc").iterdir():
        layer.add(file.relative_to(debian), file.read_bytes())
    digest = images.manifest([layer.store()], Entrypoint=["/bin/installer"])
    images.RECIPES[NAME] = lambda _name: digest
