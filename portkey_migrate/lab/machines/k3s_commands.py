"""Fedora with K3s, and the commands that root can run on it.

Reproduces facts/k3s#the-systemd-unit, facts/k3s#joining-again, facts/k3s#snapshots-of-the-datastore, facts/talos#the-old-system,
facts/talos#the-right-disk and facts/k3s#containers-outlive-the-service.
"""

import base64
import hashlib
import json
import random
import re
import shlex
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from portkey_migrate.lab.calls import Result
from portkey_migrate.lab.machines.k3s import CLUSTER, NAME
from portkey_migrate.lab.machines.machine import Disk, Machine, Machines, System
from portkey_migrate.lab.machines.nodes import stop_containers
from portkey_migrate.lab.objects.store import timestamp
from portkey_migrate.lab.world import Simulation

# ---- commands ----
# The commands that a K3s machine understands, each a line for a shell of root. Other lines end with "command not found".

_SERVER = "/var/lib/rancher/k3s/server"
_SNAPSHOTS = f"{_SERVER}/db/snapshots"
_SNAPSHOT_SIZE = 300_000  # bytes
_UNIT, _KEY, _DROP_IN = r"(?P<unit>k3s[\w-]*\.service)", r"(?P<key>[\w.-]+)", "zz-portkey-migrate"
_PROGRAM, _CONFIG_FILE = "/usr/local/bin/k3s", "/etc/rancher/k3s/config.yaml"
_CONFIG = rf"server: https://(?P<address>[^:]+|\[[^]]+\]):6443\\ntoken-file: {_SERVER}/token\\ncluster-init: false\\n"

Fields = dict[str, str]
Command = Callable[["Simulation", Machine, Disk, Fields], Result]
#: Pattern of the line → its function, and whether it changes the machine.
_COMMANDS: list[tuple[re.Pattern[str], Command, bool]] = []


def command(pattern: str, *, changes: bool = False) -> Callable[[Command], Command]:
    def add(function: Command) -> Command:
        _COMMANDS.append((re.compile(pattern), function, changes))
        return function

    return add


def done(stdout: str = "", *, code: int = 0, stderr: str = "", takes: float = 0.02) -> Result:
    return {"code": code, "stdout": stdout, "stderr": stderr, "takes": takes}


def run(world: Simulation, machine: Machine, disk: Disk, line: str) -> Result:
    for pattern, function, _ in _COMMANDS:
        if match := pattern.fullmatch(line):
            return function(world, machine, disk, match.groupdict())
    return done(code=127, stderr=f"sh: line 1: {line.split(' ', maxsplit=1)[0]}: command not found\n")


@command("true")
def _true(*_: Any) -> Result:
    return done()


@command("id -u")
def _id(_: Simulation, __: Machine, disk: Disk, ___: Fields) -> Result:
    return done(f"{disk.content.get('uid', 0)}\n")


@command(r'for path in (?P<paths>.+); do realpath "\$path" \|\| echo "\$path"; done')
def _realpath(_: Simulation, __: Machine, ___: Disk, fields: Fields) -> Result:
    """The lab has no symbolic links."""
    return done("".join(f"{path}\n" for path in shlex.split(fields["paths"])))


@command(r"(?s)sudo -n sh -c (?P<quoted>.+)")
def _sudo(world: Simulation, machine: Machine, disk: Disk, fields: Fields) -> Result:
    (line,) = shlex.split(fields["quoted"])
    return done("0\n") if line == "id -u" else run(world, machine, disk, line)


# ---- systemd ----


def _own_unit(disk: Disk) -> str:
    return str(disk.content.get("unit") or ("k3s.service" if disk.content["role"] == "server" else "k3s-agent.service"))


@command(r"systemctl list-unit-files --no-legend 'k3s\*\.service' \|\| true")
def _list_unit_files(_: Simulation, __: Machine, disk: Disk, ___: Fields) -> Result:
    return done(f"{_own_unit(disk)} {'enabled' if disk.content['enabled'] else 'disabled'} disabled\n")


def active_state(machine: Machine) -> str:
    if NAME in machine.processes:
        return "active" if machine.processes.get("ready") else "activating"
    if "restart" in machine.processes:
        return "activating"
    return "failed" if machine.processes.get("failed") else "inactive"


@command(r"systemctl show (?P<units>[\w.@ -]+?) --property=(?P<properties>[\w,]+)")
def _show(_: Simulation, machine: Machine, disk: Disk, fields: Fields) -> Result:
    blocks = []
    for unit in fields["units"].split():
        found = {"Id": unit, "LoadState": "not-found", "ActiveState": "inactive", "UnitFileState": "", "Restart": "no"}
        if unit == _own_unit(disk):
            restart = "no" if machine.processes.get("no-restart") else "always"
            enabled = "enabled" if disk.content["enabled"] else "disabled"
            found |= {"LoadState": "loaded", "ActiveState": active_state(machine), "UnitFileState": enabled, "Restart": restart}
            found["ExecStart"] = f"{{ path={_PROGRAM} ; argv[]={_PROGRAM} {disk.content['role']} ; ignore_errors=no ; pid=0 }}"
        elif unit in disk.content["timers"]:
            on = disk.content["timers"][unit]
            found |= {"LoadState": "loaded", "ActiveState": "active" if on else "inactive", "UnitFileState": "enabled" if on else "disabled"}
        blocks.append("".join(f"{name}={found[name]}\n" for name in fields["properties"].split(",") if name in found))
    return done("\n".join(blocks))


@command(rf"systemctl (?P<verb>enable|disable) {_UNIT}", changes=True)
def _enable(_: Simulation, __: Machine, disk: Disk, fields: Fields) -> Result:
    if fields["unit"] != _own_unit(disk):
        return done(code=1, stderr=f"Failed to {fields['verb']} unit: Unit file {fields['unit']} does not exist.\n")
    disk.content["enabled"] = fields["verb"] == "enable"
    return done()


@command(r"systemctl (?P<verb>enable|disable) --now (?P<unit>[\w-]+\.timer)", changes=True)
def _enable_timer(_: Simulation, __: Machine, disk: Disk, fields: Fields) -> Result:
    if fields["unit"] not in disk.content["timers"]:
        return done(code=1, stderr=f"Failed to {fields['verb']} unit: Unit file {fields['unit']} does not exist.\n")
    disk.content["timers"][fields["unit"]] = fields["verb"] == "enable"
    return done()


_FOLDER = r"/run/systemd/system/(?P=unit)\.d"


@command(
    rf"mkdir -p /run/systemd/system/{_UNIT}\.d && printf '\[Service\]\\nRestart=no\\n' >{_FOLDER}/{_DROP_IN}\.conf && systemctl daemon-reload",
    changes=True,
)
def _switch_restarts_off(_: Simulation, machine: Machine, __: Disk, ___: Fields) -> Result:
    """The file is in /run, so it is gone after a reboot."""
    machine.processes["no-restart"] = True
    return done(takes=0.3)


@command(rf"rm -f /run/systemd/system/{_UNIT}\.d/\*-portkey-migrate\.conf && systemctl daemon-reload", changes=True)
def _switch_restarts_on(_: Simulation, machine: Machine, __: Disk, ___: Fields) -> Result:
    machine.processes.pop("no-restart", None)
    return done(takes=0.3)


@command(rf"systemctl stop {_UNIT}", changes=True)
def _stop(world: Simulation, machine: Machine, disk: Disk, fields: Fields) -> Result:
    if fields["unit"] != _own_unit(disk):
        return done(code=5, stderr=f"Failed to stop {fields['unit']}: Unit {fields['unit']} not loaded.\n")
    was_active = world.k3s.is_active(machine.name)
    world.k3s.stop(machine.name)
    return done(takes=world.latency("k3s-stop") if was_active else 0.02)


@command(rf"systemctl start --no-block {_UNIT}", changes=True)
def _start(world: Simulation, machine: Machine, disk: Disk, fields: Fields) -> Result:
    if fields["unit"] != _own_unit(disk):
        return done(code=5, stderr=f"Failed to start {fields['unit']}: Unit {fields['unit']} not found.\n")
    world.k3s.start(machine.name)
    return done()


# ---- files ----


@command(r"if \[ -d /sys/firmware/efi \]; then echo uefi .+; else echo bios; fi(?P<board>; uname -m; .+)?")
def _firmware(_: Simulation, __: Machine, disk: Disk, fields: Fields) -> Result:
    return done(f"{disk.content.get('firmware', 'bios')}\n" + (disk.content.get("board", "x86_64\nsse4_2\n\n") if fields["board"] else ""))


@command(r"(?P<what>timedatectl) show .+ \|\| true")
@command(r"grep -shE '\^\((?P<what>search)\|domain\)' \S+ \|\| true")
@command(r"ls -d \S+ /sys/class/net/\*/(?P<what>wireless) .+ \|\| true")
@command(r"\{ error=\$\(\{ (?P<what>ss) -Htulpn; .+")
@command(r"\{ error=\$\(\{ sed 's/\^/(?P<what>mount) /' /proc/self/mounts .+")
@command(r"grep -sH '' /proc/\d+/(?P<what>cgroup) .*\|\| true")
@command(r"\{ error=\$\(\{ for engine in (?P<what>docker) podman; .+")
@command(r"for (?P<what>unit) in /etc/systemd/system/.+; done")
@command(r"grep -sH '' \S+/(?P<what>kubelet)\.conf\.d/\*\.conf \|\| true")
@command(r"for table in .+/net/(?P<what>udp)\); .+; true")
@command(r"grep -s '' /etc/(?P<what>hosts) \|\| true")
@command(r"timeout 20 (?P<what>du) .+ \|\| true")
@command(r"grep -sH '' /etc/rancher/k3s/(?P<what>registries)\.yaml \|\| true")
def _fixed_output(_: Simulation, __: Machine, disk: Disk, fields: Fields) -> Result:
    return done({"timedatectl": "NTPSynchronized=yes\npool 2.fedora.pool.ntp.org iburst\n", **disk.content}.get(fields["what"], ""))


@command(r"PATH=\S+ for asked in '(?P<lsblk>lsblk [^']+)' .+; done")
def _protections(_: Simulation, machine: Machine, __: Disk, fields: Fields) -> Result:
    """No disk is encrypted, and no firewall is installed."""
    listing = {"blockdevices": [_block_device(machine, name, disk) for name, disk in devices(machine).items()]}
    return done(f"=== {fields['lsblk']}\n{json.dumps(listing)}\n0\n")


@command(r"grep -shE '\^nameserver' .+ \|\| true")
def _name_servers(_: Simulation, machine: Machine, __: Disk, ___: Fields) -> Result:
    return done(f"nameserver {machine.address.rpartition('.')[0]}.1\n")


@command(rf"grep -sH '' {_CONFIG_FILE} {_CONFIG_FILE}\.d/\* \|\| true")
def _configuration(_: Simulation, __: Machine, disk: Disk, ___: Fields) -> Result:
    return done("".join(f"{_CONFIG_FILE}:{key}: {json.dumps(value)}\n" for key, value in disk.content["config"].items()))


@command(f"ls {_SERVER}")
def _ls(_: Simulation, __: Machine, disk: Disk, ___: Fields) -> Result:
    if disk.content["role"] != "server":
        return done(code=2, stderr=f"ls: cannot access '{_SERVER}': No such file or directory\n")
    databases = [*(["db"] if disk.content["database"] is not None else []), *(f"db.{key}" for key in disk.content["aside"])]
    return done("".join(f"{name}\n" for name in sorted(["cred", "manifests", "tls", "token", *databases])))


@command(
    rf"case \$\(systemctl is-active {_UNIT}\) in inactive\|failed\) ;; \*\) echo 'K3s is running' >&2; exit 1 ;; esac; "
    rf"mkdir -p /etc/rancher/k3s/config\.yaml\.d && printf '{_CONFIG}' >/etc/rancher/k3s/config\.yaml\.d/{_DROP_IN}\.yaml && "
    rf"\{{ \[ -e {_SERVER}/db\.{_KEY} \] \|\| mv {_SERVER}/db {_SERVER}/db\.(?P=key); \}}",
    changes=True,
)
def _join_through(_: Simulation, machine: Machine, disk: Disk, fields: Fields) -> Result:
    content = disk.content
    if active_state(machine) not in ("inactive", "failed"):
        return done(code=1, stderr="K3s is running\n")
    content["config"] = {**content["config"], "cluster-init": False, "server": f"https://{fields['address']}:6443"}
    if fields["key"] in content["aside"]:
        return done()
    if content["database"] is None:
        return done(code=1, stderr=f"mv: cannot stat '{_SERVER}/db': No such file or directory\n")
    content["aside"][fields["key"]], content["database"] = content["database"], None
    content.pop("tombstone", None)
    return done()


@command(f"base64 -w 0 {_SERVER}/token")
def _token(world: Simulation, _: Machine, disk: Disk, __: Fields) -> Result:
    if disk.content["role"] != "server":
        return done(code=1, stderr=f"base64: {_SERVER}/token: No such file or directory\n")
    return done(base64.b64encode(f"K10{world.canary}::server:{world.canary}\n".encode()).decode())


def signing_key(canary: str) -> str:
    """An ECDSA key on the curve P-256, in the form of RFC 5915."""
    key = bytes.fromhex("3031 020101 0420") + hashlib.sha256(canary.encode()).digest() + bytes.fromhex("a00a 0608 2a8648ce3d030107")
    return f"-----BEGIN EC PRIVATE KEY-----\n{base64.b64encode(key).decode()}\n-----END EC PRIVATE KEY-----\n"


@command(f"cat {_SERVER}/tls/service.key")
def _signing_key(world: Simulation, _: Machine, disk: Disk, __: Fields) -> Result:
    if disk.content["role"] != "server":
        return done(code=1, stderr=f"cat: {_SERVER}/tls/service.key: No such file or directory\n")
    return done(signing_key(world.canary))


# ---- snapshots of etcd ----


def _snapshots(content: dict[str, Any]) -> dict[str, float]:
    """The files in the folder of the database, with their times."""
    found: dict[str, float] = (content["database"] or {}).get("snapshots", {})
    return found


def _content(world: Simulation, file: str) -> bytes:
    """It contains the canary, as a copy of all Secrets does."""
    start = f"{world.canary} {file}\n".encode()
    return start + random.Random(f"{world.seed}:{file}").randbytes(_SNAPSHOT_SIZE - len(start))  # noqa: S311 (repeatable by its seed)


def _fatal(text: str) -> Result:
    return done(code=1, stderr=f'time="2026-01-10T13:30:00Z" level=fatal msg="{text}"\n')


@command(f"{_PROGRAM} etcd-snapshot save --name {_KEY}", changes=True)
def _save(world: Simulation, machine: Machine, disk: Disk, fields: Fields) -> Result:
    if not machine.processes.get("ready") or "member" not in (disk.content["database"] or {}):
        return _fatal("Error: see server log for details: etcd datastore is not in use or not running")
    name = f"{fields['key']}-{machine.name}-{int(world.now)}"
    disk.content["database"].setdefault("snapshots", {})[name] = world.now
    return done(stderr=f'time="{timestamp(world.now)}" level=info msg="Snapshot {name} saved."\n', takes=world.latency("etcd-snapshot"))


def _servers(world: Simulation) -> Iterator[tuple[str, Disk]]:
    for name, machine in world.machines.machines.items():
        disk = Machines.system_disk(machine)
        if machine.running == NAME and disk is not None and disk.content["role"] == "server":
            yield name, disk


@command(f"{_PROGRAM} etcd-snapshot list --output json")
def _list(world: Simulation, machine: Machine, _: Disk, __: Fields) -> Result:
    """The snapshots of all servers."""
    if not machine.processes.get("ready"):
        return _fatal("Error: see server log for details: K3s is not running")
    items = [
        {
            "metadata": {"name": f"local-{file}"},
            "spec": {"snapshotName": file, "nodeName": node, "location": f"file://{_SNAPSHOTS}/{file}"},
            "status": {"size": str(_SNAPSHOT_SIZE), "creationTime": timestamp(created), "readyToUse": True},
        }
        for node, disk in _servers(world)
        for file, created in _snapshots(disk.content).items()
    ]
    return done(json.dumps({"apiVersion": "k3s.cattle.io/v1", "kind": "ETCDSnapshotFileList", "metadata": {}, "items": items}) + "\n")


@command(rf"stat -c %s (?P<path>{_SNAPSHOTS}/(?P<file>[\w.-]+)) && sha256sum (?P=path)")
def _sha256sum(world: Simulation, _: Machine, disk: Disk, fields: Fields) -> Result:
    if fields["file"] not in _snapshots(disk.content):
        return done(code=1, stderr=f"stat: cannot statx '{fields['path']}': No such file or directory\n")
    digest = hashlib.sha256(_content(world, fields["file"])).hexdigest()
    return done(f"{_SNAPSHOT_SIZE}\n{digest}  {fields['path']}\n")


@command(rf"dd if=(?P<path>{_SNAPSHOTS}/(?P<file>[\w.-]+)) bs=(?P<size>\d+) skip=(?P<number>\d+) count=1 status=none \| base64 -w 0")
def _dd(world: Simulation, _: Machine, disk: Disk, fields: Fields) -> Result:
    """The exit status is that of base64."""
    if fields["file"] not in _snapshots(disk.content):
        return done(stderr=f"dd: failed to open '{fields['path']}': No such file or directory\n")
    size, number = int(fields["size"]), int(fields["number"])
    return done(base64.b64encode(_content(world, fields["file"])[size * number : size * (number + 1)]).decode())


# ---- hardware ----
# The disks and the network card of a machine, and how `lsblk`, `findmnt`, `ip` and `find` show them on K3s.

CARD = "ens18"


def devices(machine: Machine) -> dict[str, Disk]:
    """Disks by device. Those of a VM are sda, sdb … in their order."""
    virtual = iter("abcdefgh")
    return {disk.volume if _is_physical(disk) else f"/dev/sd{next(virtual)}": disk for disk in machine.disks.values()}


def disk_model(disk: Disk) -> str:
    return "Lab SSD" if _is_physical(disk) else "QEMU HARDDISK"


def disk_serial(machine: Machine, disk: Disk) -> str:
    """The disk of a VM shows none."""
    return f"{machine.name}-{Path(disk.volume).name}".upper() if _is_physical(disk) else ""


def link(machine: Machine, disk: Disk) -> str:
    name = f"ata-Lab_SSD_{disk_serial(machine, disk)}" if _is_physical(disk) else f"scsi-0QEMU_QEMU_HARDDISK_drive-{machine.slots.get(disk.volume)}"
    return f"/dev/disk/by-id/{name}"


def _is_physical(disk: Disk) -> bool:
    return disk.volume.startswith("/dev/")


@command(r"lsblk --json [^&]+&& findmnt --json [^&]+&& ip -json -details address show && ip -json -4 route show && find /dev [^&]+")
def _describe(_: Simulation, machine: Machine, system: Disk, __: Fields) -> Result:
    """The lab's networks have 256 addresses and DHCP, and their router has the first one."""
    disks = devices(machine)
    root = next(f"{name}1" for name, disk in disks.items() if disk is system)
    address = {"family": "inet", "local": machine.address, "prefixlen": 24, "scope": "global", "dynamic": True}
    printed = (
        {"blockdevices": [_block_device(machine, name, disk) for name, disk in disks.items()]},
        {"filesystems": [{"target": "/", "source": root}]},
        [{"ifname": CARD, "link_type": "ether", "address": machine.mac, "mtu": 1500, "addr_info": [address]}],
        [{"dst": "default", "gateway": f"{machine.address.rpartition('.')[0]}.1", "dev": CARD}],
    )
    links = "".join(f"{link(machine, disk)} ../../{Path(name).name}\n" for name, disk in disks.items())
    return done("".join(f"{json.dumps(part)}\n" for part in printed) + links)


def _block_device(machine: Machine, name: str, disk: Disk) -> dict[str, Any]:
    partition = {"name": f"{name}1", "type": "part", "fstype": "xfs", "label": "EPHEMERAL" if disk.system == "talos" else None}
    identity = {"model": disk_model(disk), "serial": disk_serial(machine, disk) or None}
    return {"name": name, "type": "disk", "size": disk.gib * 1024**3, "ro": False, **identity, "children": [partition] if disk.system else []}


@command(r"(?s)if command -v bash .+' probes (?P<calls>.+); else echo no bash; fi")
def _probes(_: Simulation, __: Machine, ___: Disk, fields: Fields) -> Result:
    """The lab has no datagrams: each server answers, and each name is 192.0.2.1."""
    lines = []
    for call in shlex.split(fields["calls"]):
        match call.split():
            case ["exchange", _, "53", query]:
                reply = bytes.fromhex("0001 8180 0001 0001") + base64.b64decode(query)[8:] + bytes.fromhex("c00c 0001 0001 00000000 0004 c0000201")
                lines.append(f"reply {base64.b64encode(reply).decode()}")
            case ["exchange", _, _, request]:
                lines.append(f"reply {request}")
            case ["lookup", _]:
                lines.append("192.0.2.1")
            case _:
                lines.append("reply")
    return done("".join(f"{place} {line}\n" for place, line in enumerate(lines)))


# ---- operating system ----
# Fedora with K3s, as the operating system of a machine.


class K3s(System):
    name = NAME
    has_agent = has_ssh = True

    def booted(self, world: Simulation, machine: Machine, disk: Disk | None) -> None:
        assert disk is not None  # noqa: S101 (it is installed on a disk)
        machine.address = disk.content["node"]["ip"]
        if disk.content["enabled"]:
            world.k3s.start(machine.name)

    def changes(self, line: str) -> bool:
        line = shlex.split(line)[-1] if line.startswith("sudo -n sh -c ") else line
        return any(changing and pattern.fullmatch(line) for pattern, _, changing in _COMMANDS)

    def run(self, world: Simulation, machine: Machine, disk: Disk, line: str) -> Result:
        return run(world, machine, disk, line)

    def stopped(self, world: Simulation, machine: Machine, disk: Disk | None, *, clean: bool) -> None:
        assert disk is not None  # noqa: S101 (it is installed on a disk)
        if machine.processes.pop(NAME, None) is not None:
            world.k3s.end_process(machine.name, disk.content, clean=clean)
        if (CLUSTER, machine.name) in world.environment.silent_nodes:
            stop_containers(world, CLUSTER, machine.name)
