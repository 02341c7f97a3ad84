"""The commands for a disk with data in a machine of K3s. They need util-linux, and find the disk by the UUID of its file system."""

from shlex import quote
from typing import Any, NamedTuple

from portkey_migrate.core.model import Change, Ref
from portkey_migrate.core.model.hardware import LINK_TO_TOP
from portkey_migrate.systems.output import not_understood


class Location(NamedTuple):
    """Where a machine has a folder. Each field is one line of the output of `locate`."""

    path: str  # without links
    mount: str
    file_system: str
    root: str  # the folder of the file system that is mounted
    uuid: str
    device_type: str  # as lsblk names it
    top: str  # owner, group and mode of the top folder
    options: str  # in /etc/fstab; "": it has no entry
    other_mounts: str  # of other partitions of the disk, and below the mount point
    clones: str  # other devices with this UUID

    @classmethod
    def parse(cls, output: str) -> Location:
        lines = [line.strip() for line in output.splitlines()]
        if len(lines) != len(cls._fields):
            raise not_understood("the disk of a directory", "findmnt or lsblk", output)
        return cls(*lines)


def locate(folder: str) -> str:
    """The command for a `Location`. blkid exits with 2 if it finds no device, and refuses the empty UUID of ZFS or NFS."""
    return rf"""path=$(realpath -e -- {quote(folder)}) || exit
of() {{ findmnt -nlv -o "$1" -T "$path" | tail -n 1; }}
mount=$(of TARGET) device=$(of SOURCE) uuid=$(of UUID)
partitions=$(lsblk -nlp -o NAME,MOUNTPOINT "$(lsblk -dnp -o PKNAME "$device")" | grep -v "^$device " | cut -sd ' ' -f 2-)
same=$(blkid -c /dev/null -o device -t "UUID=${{uuid:-none}}") || [ $? = 2 ] || exit
printf '%s\n' "$path" "$mount" "$(of FSTYPE)" "$(of FSROOT)" "$uuid" "$(lsblk -dn -o TYPE "$device")" "$(stat -c '%u:%g %a' "$mount")" \
"$(findmnt -sfn -o OPTIONS -M "$mount")" "$(echo $partitions $(findmnt -Rnl -o TARGET -M "$mount" | grep -vxF "$mount"))" \
"$(echo $(echo "$same" | grep -vxF "$device"))"
"""


def read(ref: Ref) -> str:
    """A container can keep a file system mounted after the machine has unmounted it, so the mounts of all processes are searched.

    Only the exit status 1 of findfs means that the disk is not connected.
    """
    uuid, mount = _words(ref)
    return f"""if {_is_mounted(ref)}; then stat -c 'top=%u:%g %a' {mount}; echo "link=$(readlink {mount}/{LINK_TO_TOP})"; fi
if device=$(findfs UUID={uuid}); then echo "device=$device"; number=$(lsblk -dnr -o MAJ:MIN "$device") || exit
for id in $(grep -ls "^[0-9]* [0-9]* $number " /proc/[0-9]*/mountinfo | cut -d / -f 3 | head -n 1); do echo "user=$id ($(cat /proc/$id/comm))"; done
else [ $? = 1 ] || exit; fi; echo end"""


def parse(output: str) -> dict[str, Any]:
    """The output of `read`."""
    found = dict(line.partition("=")[::2] for line in output.splitlines())
    if "end" not in found:
        raise not_understood("a data disk", "findmnt or findfs", output)
    return {"mounted": "top" in found, "linked": found.get("link") == "..", **{key: found.get(key) for key in ("top", "user", "device")}}


def command(change: Change) -> str:
    (uuid, mount), wanted, is_mounted = _words(change.ref), change.after or {}, _is_mounted(change.ref)
    if "linked" in wanted:
        link, folder = f"{mount}/{LINK_TO_TOP}", f"{mount}/{LINK_TO_TOP.partition('/')[0]}"
        return f"{is_mounted} && " + (f"mkdir -p -m 700 {folder} && ln -sfn .. {link}" if wanted["linked"] else f"rm {link} && rmdir {folder}")
    if not wanted["mounted"]:
        return f"umount {mount}"
    owner, mode = map(quote, wanted["top"].split())
    is_free = f"{{ ! mountpoint -q {mount} || ! echo another disk is mounted at {mount} >&2; }}"
    mounts = f'device=$(findfs UUID={uuid}) && mount -o "$(findmnt -sfn -o OPTIONS -M {mount})" "$device" {mount} && {is_mounted}'
    restores = f"[ \"$(stat -c '%u:%g %a' {mount})\" = {quote(wanted['top'])} ] || {{ chown {owner} {mount} && chmod {mode} {mount}; }}"
    return f"{is_mounted} || {{ {is_free} && {mounts}; }} && {{ {restores}; }}"


def _words(ref: Ref) -> tuple[str, str]:
    uuid, _, mount = ref.name.partition("/")
    return quote(uuid), quote(f"/{mount}")


def _is_mounted(ref: Ref) -> str:
    uuid, mount = _words(ref)
    return f'[ "$(findmnt -nl -o UUID -M {mount} | tail -n 1)" = {uuid} ]'
