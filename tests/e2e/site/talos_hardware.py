"""What Talos cannot know in container mode: disks, physical cards and its platform. A wrapper of talosctl adds them to its answers."""

import json
import shutil
from functools import cache

from tests.e2e import programs
from tests.e2e.site.talos_root import FILES


@cache
def talosctl(site_folder):
    """The path of the wrapper."""
    folder = site_folder / "talosctl"
    folder.mkdir()
    (folder / "real-talosctl").symlink_to(programs.find("talosctl"))
    shutil.copy(FILES / "talosctl.sh", folder / "talosctl")
    return folder / "talosctl"


def describe(talos):
    """Lets the wrapper answer with the hardware of this machine, until `forget`."""
    system = [{"diskID": talos.system_disk.name, "devPath": f"/dev/{talos.system_disk.name}"}] if talos.system_disk else []
    lists = {"disks": [*map(_disk, talos.disks)], "discoveredvolumes": [*_volumes(talos.disks)], "systemdisk": system}
    permanent = ".hardwareAddr" if talos.has_permanent_mac else '""'
    filters = {
        **{kind: f"{{spec: ({json.dumps(specs)} | .[])}}" for kind, specs in lists.items()},
        "links": f'.[] | (.spec | select(.kind == "veth")) |= . + {{kind: "", permanentAddr: {permanent}}}',
        "platformmetadata": f'.[] | .spec.platform = "{talos.platform}"',
    }
    folder = _folder(talos.machine)
    folder.mkdir(exist_ok=True)
    for kind, program in filters.items():
        (folder / "new").write_text(program)
        (folder / "new").replace(folder / f"{kind}.jq")


def forget(talos):
    shutil.rmtree(_folder(talos.machine))


def _folder(machine):
    return talosctl(machine.folder.parent).with_name(machine.address)


def _disk(disk):
    """Talos reports no serial for a SATA disk. Its link in /dev/disk/by-id has it."""
    return {"dev_path": f"/dev/{disk.name}", **{key: getattr(disk, key) for key in ("size", "model", "wwid", "transport", "symlinks")}}


def _volumes(disks):
    for disk in disks:
        for volume in (disk, *disk.partitions):
            place = {"type": "disk"} if volume is disk else {"type": "partition", "parent_dev_path": f"/dev/{disk.name}", "uuid": volume.uuid}
            if volume.format == "talosmeta":
                place["partition_label"] = "META"
            yield {"dev_path": f"/dev/{volume.name}", "name": volume.format, "label": volume.label, "size": volume.size, **place}
