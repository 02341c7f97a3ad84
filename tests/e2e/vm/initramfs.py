"""The initramfs of Talos: its own init, and its root file system as squashfs."""

import shutil
import subprocess
import tarfile
from pathlib import Path

from tests.e2e import programs
from tests.e2e.site import talos_root
from tests.e2e.site.images import Layer
from tests.e2e.site.network import run
from tests.e2e.vm import kernel

HERE = Path(__file__).parent
UDEV_RULES = ("60-block", "60-persistent-storage", "75-net-description", "80-net-setup-link")
#: Without the file, the cards would keep the names that they have on the K3s host.
CARD_NAMES = b"[Match]\nOriginalName=*\n[Link]\nNamePolicy=slot path\n"


def add_unpacked(layer, *paths):
    """Adds files of the Debian packages that are not installed."""
    for path in paths:
        layer.copy(programs.unpacked_folder() / path, to=path)


def add_file_system_tools(layer):
    """Talos names a file with XFS settings for Linux 6.12. Debian 12 has none, and its mkfs.xfs refuses those that it has for earlier kernels."""
    for name in ("mkfs.vfat", "mkfs.xfs", "xfs_growfs", "xfs_repair"):
        layer.copy(f"/usr/sbin/{name}", to=f"usr/bin/{name}")
    layer.add("usr/share/xfsprogs/mkfs/lts_6.12.conf", b"[metadata]\ncrc=1\n", mode=0o644)


def _root():
    layer = Layer()
    talos_root.add_system(layer, "talos-machined", programs.EARLIER_TALOS)
    add_file_system_tools(layer)
    add_unpacked(layer, "usr/bin/udevadm", "usr/lib/udev/ata_id", "usr/lib/udev/scsi_id")
    add_unpacked(layer, *(f"usr/lib/udev/rules.d/{name}.rules" for name in UDEV_RULES))
    layer.add("usr/sbin/systemd-udevd", kind=tarfile.SYMTYPE, link="../bin/udevadm")
    layer.copy(HERE / "udevadm.sh", to="usr/sbin/udevadm")
    layer.copy("/bin/busybox", to="usr/local/libexec/busybox")
    layer.add("usr/lib/systemd/network/99-default.link", CARD_NAMES, mode=0o644)
    layer.add(f"usr/lib/modules/{kernel.RELEASE}/modules.dep", mode=0o644)
    for folder in (".extra", "boot/EFI", "usr/lib/firmware"):
        layer.add(folder, kind=tarfile.DIRTYPE)
    return layer.archive()


def write(file):
    content = file.with_suffix(".content")
    (content / "modules").mkdir(parents=True)
    for number, (name, module) in enumerate(kernel.modules().items()):
        path = content / f"modules/{number:02}-{name}.ko"
        path.write_bytes(module)
        run("objcopy", "--remove-section=.BTF", path)  # the kernel would take long to verify this description of the module's types
    shutil.copy("/bin/busybox", content)
    shutil.copy(programs.find("talos-init"), content)
    shutil.copy(HERE / "load_modules.sh", content / "init")
    squash = ["mksquashfs", "-", content / "rootfs.sqsh", "-tar", "-comp", "lz4", "-root-mode", "755", "-quiet", "-no-progress"]
    subprocess.run(squash, input=_root(), check=True)
    names = "".join(f"{path.relative_to(content)}\n" for path in sorted(content.rglob("*")))
    with file.open("wb") as archive:
        subprocess.run(["/bin/busybox", "cpio", "-o", "-H", "newc"], input=names.encode(), stdout=archive, cwd=content, check=True)
    shutil.rmtree(content)
