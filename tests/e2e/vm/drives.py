"""The disks of the virtual machine: sparse files with the partitions and file systems of their description."""

import errno
import hashlib
import json
import os
import shutil
import tempfile

from tests.e2e.site.network import run

SECTOR = 512
#: A file system of the size of its partition would take long to write.
FILE_SYSTEM_KIB = 64 * 1024
OWNER = 1000


class Drive:
    def __init__(self, disk, folder):
        self.file = folder / f"{disk.serial}.img"
        with self.file.open("wb") as file:
            file.truncate(disk.size)
        if disk.partitions:
            sizes = "".join(f"size={partition.size // SECTOR}\n" for partition in disk.partitions)
            run("sfdisk", "--no-tell-kernel", self.file, input=f"label: gpt\n{sizes}")
            for partition, entry in zip(disk.partitions, self._table(), strict=True):
                place = {"vfat": ["-F16", "-s4", "--offset", entry["start"]], "ext4": ["-F", "-E", f"offset={entry['start'] * SECTOR}"]}[
                    partition.format
                ]
                run(f"mkfs.{partition.format}", *place, self.file, FILE_SYSTEM_KIB)

    def _table(self):
        return json.loads(run("sfdisk", "--json", self.file))["partitiontable"]["partitions"]

    def fill_with_ext4(self, uuid, file):
        """Makes a new file system with this file in the first partition. It and the top folder belong to `OWNER`."""
        options = f"offset={self._table()[0]['start'] * SECTOR},root_owner={OWNER}:{OWNER}"
        with tempfile.TemporaryDirectory() as folder:
            os.chown(shutil.copy(file, folder), OWNER, OWNER)
            run("mkfs.ext4", "-F", "-U", uuid, "-L", "media", "-d", folder, "-E", options, self.file, FILE_SYSTEM_KIB)

    def fill_with_xfs(self, uuid, file):
        """The same on the whole disk."""
        prototype = self.file.with_suffix(".prototype")
        prototype.write_text(f"unused\n0 0\nd--770 {OWNER} {OWNER}\n{file.name} ---644 {OWNER} {OWNER} {file}\n$\n")
        run("mkfs.xfs", "-m", f"uuid={uuid}", "-p", prototype, self.file)

    def read_ext4(self, request):
        """What debugfs answers about the first partition."""
        return run("debugfs", "-R", request, f"{self.file}?offset={self._table()[0]['start'] * SECTOR}")

    def partition_names(self):
        return [entry.get("name", "") for entry in self._table()]

    def checksum(self):
        """Covers each sector that is not all zeros, with its position. The holes of the file are not read."""
        digest, position = hashlib.sha256(), 0
        with self.file.open("rb", buffering=0) as file:
            while True:
                try:
                    position = file.seek(position, os.SEEK_DATA)
                except OSError as error:
                    if error.errno != errno.ENXIO:
                        raise
                    return digest.hexdigest()
                if (sector := file.read(SECTOR)) != bytes(SECTOR):
                    digest.update(position.to_bytes(8) + sector)
                position += SECTOR
