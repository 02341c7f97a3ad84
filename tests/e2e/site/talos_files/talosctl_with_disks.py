"""A test double for talosctl and for a machine that follows its `ExistingVolumeConfig` documents (facts/talos#a-disk-with-data).

Usage: talosctl_with_disks.py FOLDER COMMAND_THAT_ENTERS_THE_NODE ARGUMENTS
"""

import json
import subprocess
import sys
from pathlib import Path

folder, enter, arguments = Path(sys.argv[1]), sys.argv[2].split(), sys.argv[3:]


def in_node(line):
    return subprocess.run([*enter, "sh", "-c", line], check=True, stdout=subprocess.PIPE, text=True).stdout


def connected():
    devices = (f"/dev/{file.name}" for file in (folder / "dev").iterdir())
    return {in_node(f"blkid -p -s UUID -o value {device}").strip(): device for device in devices}


def documents():
    return [json.loads(file.read_text()) for file in (folder / "documents").iterdir()]


def mounts():
    wanted = {document["discovery"]["volumeSelector"]["match"]: f"/var/mnt/{document['name']}" for document in documents()}
    for uuid, device in connected().items():
        if at := wanted.get(f'volume.uuid == "{uuid}"'):
            in_node(f"mountpoint -q {at} || {{ mkdir -p {at} && mount {device} {at} && chown 0:0 {at} && chmod 755 {at}; }}")
        else:
            in_node(f"! mountpoint -q /var/mnt/{uuid} || umount /var/mnt/{uuid}")
    return in_node("cat /proc/mounts")


match arguments:
    case ["version", *_]:
        sys.stdout.write("Tag: v1.12.6\n")
    case ["get", "machineconfig", *_]:
        json.dump({"spec": "\n---\n".join(map(json.dumps, [{"machine": {}}, *documents()]))}, sys.stdout)
    case ["get", "discoveredvolumes", *_]:
        sys.stdout.writelines(json.dumps({"spec": {"dev_path": device, "uuid": uuid}}) for uuid, device in connected().items())
    case ["read", "/proc/mounts", *_]:
        sys.stdout.write(mounts())
    case ["patch", "machineconfig", "--mode", "no-reboot", "--patch", patch, *_]:
        file = folder / "documents" / json.loads(patch)["name"]
        file.unlink() if "$patch" in patch else file.write_text(patch)
    case _:
        sys.exit(f"The test double for talosctl does not know {' '.join(arguments)}.")
