"""The disks of a machine, described once for the K3s host and for Talos.

No block device is made. The real `lsblk` and `findmnt` read the description from the files that Linux would have for such disks.
"""

import os
from dataclasses import dataclass, field

GIB = 1 << 30
_SECTOR = 512
_SCSI_MAJOR, _MINORS_OF_A_DISK = 8, 16


@dataclass
class Partition:
    name: str  # sda1
    size: int
    format: str  # what blkid finds, such as ext4
    uuid: str = ""
    label: str = ""
    mount: str = ""  # on the K3s host


@dataclass
class Disk:
    name: str  # sda
    serial: str
    size: int = 256 * GIB
    model: str = "Test SSD"
    transport: str = "sata"  # or usb, or mmc
    wwid: str = ""  # naa.5000c500a1b2c3d4
    format: str = ""  # gpt, or a file system on the whole disk
    label: str = ""
    partitions: list[Partition] = field(default_factory=list)

    def rename(self, name):
        for partition in self.partitions:
            partition.name = partition.name.replace(self.name, name)
        self.name = name

    @property
    def symlinks(self):
        bus = "ata" if self.transport == "sata" else self.transport
        links = [f"{bus}-{self.model.replace(' ', '_')}_{self.serial}", *([f"wwn-{self.wwn}"] if self.wwid else [])]
        return [f"/dev/disk/by-id/{link}" for link in links]

    @property
    def wwn(self):
        """The WWID as udev writes it."""
        return self.wwid.replace("naa.", "0x")

    @property
    def has_k3s(self):
        return any(partition.mount == "/" for partition in self.partitions)


def k3s_disk(name="sda"):
    partitions = [
        Partition(f"{name}1", GIB // 2, "vfat", "5C1A-77E0", mount="/boot/efi"),
        Partition(f"{name}2", 255 * GIB, "ext4", "0b9c6a0e-4f3d-4f0b-9d59-6a1e0c7f2b11", mount="/"),
    ]
    return Disk(name, "S100", wwid="naa.5000c500a1b2c3d4", format="gpt", partitions=partitions)


def k3s_card():
    """The card of a Raspberry Pi, which is sold as one of 64 GB."""
    partitions = [
        Partition("mmcblk0p1", GIB // 2, "vfat", "4EF5-6F55", mount="/boot/firmware"),
        Partition("mmcblk0p2", 58 * GIB, "ext4", "ce208fd3-38a8-424a-87a2-cd44114eb820", mount="/"),
    ]
    return Disk("mmcblk0", "0x1b2c3d4e", 63_864_569_856, "SN64G", "mmc", format="gpt", partitions=partitions)


def empty_card(size=62_534_975_488):
    """By default, one of 64 GB from another maker."""
    return Disk("mmcblk0", "0x5f6a7b8c", size, "SD64G", "mmc")


def empty_disk(name="sdb"):
    return Disk(name, "S200", wwid="naa.5000c500a1b2c3d5")


def boot_stick(name):
    """A USB stick to which the Talos ISO was written."""
    return Disk(name, "U300", 16 * GIB, "Flash Drive", "usb", format="iso9660", label="TALOS_V1_12_6")


def behind_boot_stick(disks):
    """The stick and the disks, to which Linux gives other names because it has found the stick first."""
    for disk, letter in zip(disks, "bcdefg", strict=False):
        disk.rename(f"sd{letter}")
    return [boot_stick("sda"), *disks]


def talos_partitions(disk):
    """EFI, META, STATE and EPHEMERAL, which gets the rest of the disk."""
    parts = [(2 * GIB, "vfat", "EFI"), (1 << 20, "talosmeta", ""), (100 << 20, "xfs", "STATE"), (disk.size - 3 * GIB, "xfs", "EPHEMERAL")]
    return [Partition(f"{disk.name}{index}", size, found, label=label) for index, (size, found, label) in enumerate(parts, 1)]


def write_sysroot(disks, root):
    """Writes what `lsblk --sysroot` reads. There, a file in dev has the properties that udev knows of that device."""
    mounts = []
    for number, disk in enumerate(disks):
        scsi = root / f"sys/devices/pci0000:00/{'usb' if disk.transport == 'usb' else 'ata'}{number}/host{number}/{number}:0:0:0"
        folder, minor = scsi / "block" / disk.name, number * _MINORS_OF_A_DISK
        content = {"ID_PART_TABLE_TYPE": "gpt"} if disk.format == "gpt" else {"ID_FS_TYPE": disk.format, "ID_FS_LABEL_ENC": disk.label}
        _write_device(root, folder, minor, disk.size, {"ID_MODEL": disk.model, "ID_SERIAL_SHORT": disk.serial, "ID_WWN": disk.wwn, **content})
        _write(root / f"sys/class/scsi_host/host{number}/proc_name", "usb-storage" if disk.transport == "usb" else "ahci")
        _link(root / "sys/block" / disk.name, folder)
        _link(root / f"sys/bus/scsi/devices/{number}:0:0:0", scsi)
        (folder / "device").symlink_to(f"../../../{number}:0:0:0")
        for index, partition in enumerate(disk.partitions, 1):
            properties = {"ID_FS_TYPE": partition.format, "ID_FS_UUID_ENC": partition.uuid, "ID_FS_LABEL_ENC": partition.label}
            _write_device(root, folder / partition.name, minor + index, partition.size, properties)
            _write(folder / partition.name / "partition", index)
            _write(folder / partition.name / "start", 2048)
            if partition.mount:
                mounts.append(f"{_SCSI_MAJOR}:{minor + index} / {partition.mount} rw - {partition.format} /dev/{partition.name} rw")
    mounts.sort(key=lambda mount: mount.split()[2])
    _write(root / "proc/self/mountinfo", "\n".join(f"{number} {1 if number > 1 else 0} {mount}" for number, mount in enumerate(mounts, 1)))


def write_links(disks, dev):
    """Writes the links that udev makes in /dev/disk."""
    for disk in disks:
        for path in disk.symlinks:
            link = dev / path.removeprefix("/dev/")
            _link(link, dev / disk.name)
            for index, partition in enumerate(disk.partitions, 1):
                _link(link.with_name(f"{link.name}-part{index}"), dev / partition.name)
        for partition in disk.partitions:
            if partition.uuid:
                _link(dev / "disk/by-uuid" / partition.uuid, dev / partition.name)


def _write_device(root, folder, minor, size, properties):
    for name, value in (("dev", f"{_SCSI_MAJOR}:{minor}"), ("size", size // _SECTOR), ("ro", 0)):
        _write(folder / name, value)
    _link(root / f"sys/dev/block/{_SCSI_MAJOR}:{minor}", folder)
    _write(root / "dev" / folder.name, "\n".join(f"{key}={value}" for key, value in properties.items() if value))


def _write(file, value):
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(f"{value}\n")


def _link(link, target):
    link.parent.mkdir(parents=True, exist_ok=True)
    link.unlink(missing_ok=True)  # of two disks with one serial, the later one gets the link
    link.symlink_to(os.path.relpath(target, link.parent))
