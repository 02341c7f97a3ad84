"""The machines of K3s: their services, K3s' database and its etcd snapshots.

`migrate` runs a fixed set of commands as root, through `ssh` or the QEMU guest agent (`hosts:` in the settings). Each one changes one thing, can be
repeated, and its effect can be read afterwards. See facts/k3s#the-systemd-unit and facts/k3s#joining-again.

A machine is the namespace of its objects: `metal2@192.168.0.13`.

| kind | name | a change |
|---|---|---|
| `Unit` | a systemd unit, such as `k3s.service` | `enabled` (starts at boot), `active`, `restarts` (systemd starts it again when it ends) |
| `Mount` | the UUID of a file system and its mount point | `mounted`, `top` and `linked`, as in `mounts.py` |
| `Database` | a transition's key | created: K3s' database was moved aside under this name, and the next start joins through another server |
| `EtcdSnapshot` | a transition's key | created |
| `SnapshotCopy` | a transition's key | created: the snapshot was copied to the operator's machine |
"""

import base64
import builtins
import itertools
import json
import re
import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from ipaddress import ip_address
from operator import itemgetter
from typing import Any, NamedTuple, cast

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import UPDATE_TIMERS
from portkey_migrate.core.errors import Blocked, Conflict, NoReply, SendRefused, UnknownName, Unreachable
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.ports import CommandResult, RunCommand
from portkey_migrate.core.text import PLAIN_NAME_RULE, is_plain, shell_line
from portkey_migrate.systems.k3s import mounts
from portkey_migrate.systems.k3s.k3s_service import DATA_DIR, DROP_IN, K3sService, checked_path, read_service, show_units
from portkey_migrate.systems.k3s.snapshot_copies import SnapshotCopies
from portkey_migrate.systems.output import parsing

ROOT_LOGIN = ("ssh", "root@{address}")
_POLL_INTERVAL = 1.0  # seconds
_READ, _WRITE = 30.0, 180.0  # seconds; K3s needs up to 90 s to stop, and a snapshot of a large database a minute
BLOCK = 8 * 1024 * 1024  # bytes that are read at once; the guest agent returns at most 16 MiB
_NO_CONNECTION = 255  # the exit status of ssh itself
#: No connection, our own timeout, or killed: the command may have run.
_NO_REPLY = frozenset({_NO_CONNECTION, 124, -9})
#: How ssh says that it had a connection, and has lost it. Another attempt costs no timeout.
_CUT_OFF = re.compile("Broken pipe|reset by peer|closed by remote host")
#: Options for each `ssh`. The first value of an option counts, so neither the settings nor ~/.ssh/config can turn off the check of the host key.
SSH_OPTIONS = ("-o", "StrictHostKeyChecking=yes", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10")

#: Runs a line in a shell of root on a machine. The arguments are the machine, the line, a token that is unique for each call, and a timeout.
RunOnMachine = Callable[["Machine", str, str, float], CommandResult]


class Machine(NamedTuple):
    name: str  # of its node
    address: str

    def __str__(self) -> str:
        return f"{self.name}@{self.address}"

    @classmethod
    def of(cls, namespace: str) -> Machine:
        """The machine of a `Ref`. Its name and its address are used in commands, so both are checked."""
        name, _, address = namespace.partition("@")
        return cls(_checked_name(name), str(ip_address(address)))


def ssh_command(words: Sequence[str], machine: Machine, line: str) -> list[str]:
    """`words`: ssh with its arguments, in which `{address}` and `{name}` stand for the machine. With `sudo` as the last one, it runs the line."""
    login = [word.format(address=machine.address, name=machine.name) for word in words]
    # Without a shell of its own, sudo would run only the first command of the line.
    return [*login[:-1], f"sudo -n sh -c {shlex.quote(line)}"] if login[-1] == "sudo" else [*login, line]


def over_ssh(run: RunCommand, words: Sequence[str]) -> RunOnMachine:
    """`words`: as for `ssh_command`."""

    def on_machine(machine: Machine, line: str, _token: str, timeout: float) -> CommandResult:
        program, *arguments = ssh_command(words, machine, line)
        return run([program, *SSH_OPTIONS, *arguments], timeout)

    return on_machine


def over_guest_agent(run_in_vm: Callable[..., CommandResult], vms: Mapping[str, int]) -> RunOnMachine:
    """`run_in_vm`: `Proxmox.run`. `vms`: the VM of each node."""

    def on_machine(machine: Machine, line: str, token: str, timeout: float) -> CommandResult:
        if not vms.get(machine.name):
            raise Blocked(f"{machine.name} has no VM in the plan", why="hosts: {agent: true} needs one; use hosts: {ssh: […]} instead")
        return run_in_vm(vms[machine.name], line, token=token, timeout=timeout)

    return on_machine


class Hosts:
    """All machines of K3s."""

    def __init__(self, run: RunOnMachine, sleep: Callable[[float], None], copies: SnapshotCopies, login: Sequence[str] | None = ROOT_LOGIN) -> None:
        """`login`: the words of `over_ssh`, for commands that the operator is to type. None: `run` uses the guest agent."""
        self._run, self._sleep, self._copies, self._login = run, sleep, copies, login
        self._reads = itertools.count(1)
        self._servers: dict[Machine, K3sService] = {}
        self._lets_root_in: dict[str, bool] = {}

    # ---- reads ----

    def read(self, ref: Ref) -> Observation:
        if ref.namespace.endswith("@"):  # K3s no longer has this node
            return Observation(None)
        machine = Machine.of(ref.namespace)
        match ref.kind:
            case "Unit":
                return Observation(self._units(machine, [_checked_name(ref.name)]).get(ref.name))
            case "Mount":
                return Observation(mounts.parse(self._output(machine, mounts.read(ref))))
            case "Database":
                there = f"db.{ref.name}" in self._output(machine, _list_databases(self._server(machine))).splitlines()
                return Observation({"aside": True}, uid=ref.name) if there else Observation(None)
            case "EtcdSnapshot":
                found = self._snapshot(machine, ref.name)
                return Observation(found, uid=found["file"]) if found else Observation(None)
            case "SnapshotCopy":
                copy = next((one for one in self._copies if (one.key, one.node) == (ref.name, machine.name) and one.intact), None)
                return Observation(copy._asdict(), uid=copy.file) if copy else Observation(None)
        raise UnknownName(f"a node has no {ref.kind}")

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        """`Unit`: the timers of a machine that install updates. `SnapshotCopy`: all copies on this machine, the oldest first."""
        if kind == "SnapshotCopy":
            return [{"metadata": {"name": one.key}, **one._asdict()} for one in self._copies], ""
        if kind != "Unit":
            raise UnknownName(f"nodes have no list of {kind}")
        units = self._units(Machine.of(namespace), UPDATE_TIMERS)
        return [{"metadata": {"name": name, "namespace": namespace}, **unit} for name, unit in units.items()], ""

    def watch(self, kind: str, namespace: str, since: str, timeout: float) -> None:
        """A machine has no watch, so this only waits a second."""
        self._sleep(min(timeout, _POLL_INTERVAL))

    def obstacle(self, machine: str, *, timeout: float) -> tuple[str, str | Fix]:
        """Why commands do not run as root on a machine, and the remedy. Both are empty if they do."""
        ran = self._run_read(Machine.of(machine), "id -u", timeout)
        *greeting, user = ran.stdout.splitlines() or [""]
        if self._login is None and ran.code:
            privilege = "VM.GuestAgent.Unrestricted (VM.Monitor on Proxmox VE 8)"
            return _last_line(ran), f"start qemu-guest-agent in the VM, allow it guest-exec, and give the token {privilege}"
        if ran.code in _NO_REPLY:  # run by hand, ssh shows an unknown host key and asks
            return _last_line(ran), Fix(to_copy=shell_line(self.command(machine, "true")))
        if ran.code:
            return _last_line(ran), "let the user run sudo without a password (NOPASSWD in /etc/sudoers.d), or log in as root"
        if user != "0":
            return f"the user has the id {user[:20]}", "add `sudo: true` to `hosts:` in the settings, or log in as root"
        if greeting:
            return "the login shell prints text of its own", "let the user's .bashrc print only in interactive shells"
        return "", ""

    def lets_root_in(self, machine: str) -> bool:
        """For reads that can do without the machine. It is asked once, so that one which does not answer costs one timeout."""
        if machine not in self._lets_root_in:
            self._lets_root_in[machine] = not self.obstacle(machine, timeout=_READ)[0]
        return self._lets_root_in[machine]

    def service(self, machine: str, *, role: str) -> K3sService:
        """The service that runs K3s. `role`: server or agent."""
        return read_service(partial(self.output, machine), Machine.of(machine).name, role)

    def output(self, machine: str, line: str) -> str:
        """The output of a line that changes nothing. Raises `Unreachable` if the line fails."""
        return self._output(Machine.of(machine), line)

    def command(self, machine: str, line: str) -> builtins.list[str]:
        """The words with which the operator runs a line."""
        return ssh_command(self._login or ROOT_LOGIN, Machine.of(machine), line)

    # ---- changes ----

    def send(self, change: Change, seen: Observation, token: str) -> str:
        machine = Machine.of(change.ref.namespace)
        if (change.ref.kind, change.call) == ("SnapshotCopy", "create"):
            return self._copy(machine, change.ref)
        if (change.ref.kind, change.call) == ("EtcdSnapshot", "create"):
            line = _snapshot_command(self._server(machine), f"save --name {_checked_name(change.ref.name)}")
        else:
            line = mounts.command(change) if change.ref.kind == "Mount" else command(change)
        ran = self._run(machine, line, token, _WRITE)
        if ran.code in _NO_REPLY:
            raise NoReply(f"{change.ref}: {_last_line(ran)}")
        if ran.code:
            raise SendRefused(ran.code, machine.name, _last_line(ran))
        return change.ref.name if change.ref.kind == "Database" else ""

    def manual_commands(self, change: Change) -> builtins.list[builtins.list[str]]:
        match change.ref.kind:
            case "Unit":
                lines = [command(change), f"systemctl status {change.ref.name}"]
            case "Database":
                lines = [command(change), _list_databases(_sent_service(change))]
            case "Mount":
                lines = [mounts.command(change)]
            case _:  # a snapshot is kept, so no rollback has a command for it
                lines = []
        return [self.command(change.ref.namespace, line) for line in lines]

    # ---- helpers ----

    def _run_read(self, machine: Machine, line: str, timeout: float) -> CommandResult:
        """For Proxmox, each command of the guest agent is a change, which it refuses while the VM boots. A read can simply be repeated."""
        try:
            ran = self._run(machine, line, f"read-{next(self._reads)}", timeout)
            is_cut_off = ran.code == _NO_CONNECTION and _CUT_OFF.search(ran.stderr)
            return self._run(machine, line, f"read-{next(self._reads)}", timeout) if is_cut_off else ran
        except (SendRefused, NoReply, Conflict) as error:
            return CommandResult(_NO_CONNECTION, "", str(error))

    def _output(self, machine: Machine, line: str) -> str:
        """The output of a command that changes nothing."""
        ran = self._run_read(machine, line, _READ)
        if ran.code in _NO_REPLY:
            hint = "migrate doctor" if self._login is None else shell_line(self.command(str(machine), "true"))
            raise Unreachable(f"{machine.name} cannot be reached", why=_last_line(ran), hint=hint)
        if ran.code:
            raise Unreachable(f"{machine.name} cannot be read", why=_last_line(ran), hint="migrate doctor")
        return ran.stdout

    def _server(self, machine: Machine) -> K3sService:
        """The service of a K3s server, for its paths. It is read once."""
        if machine not in self._servers:
            self._servers[machine] = self.service(str(machine), role="server")
        return self._servers[machine]

    def _units(self, machine: Machine, names: Sequence[str]) -> dict[str, dict[str, Any]]:
        """The installed ones of these units."""
        shown = show_units(partial(self._output, machine), names, ("Id", "LoadState", "ActiveState", "UnitFileState", "Restart"))
        units = {name: {key: values[0] for key, values in properties.items()} for name, properties in shown.items()}
        with parsing(f"the units of {machine.name}", "systemctl", str(units)):
            return {
                name: {
                    "enabled": unit["UnitFileState"] == "enabled",
                    "active": unit["ActiveState"] not in ("inactive", "failed"),
                    "restarts": name.endswith(".service") and unit["Restart"] != "no",
                    "state": unit["ActiveState"],
                }
                for name, unit in units.items()
                if unit["LoadState"] == "loaded"
            }

    def _copy(self, machine: Machine, ref: Ref) -> str:
        """Copies a snapshot and K3s' server token to this machine. Only reads from the other one, so it can be repeated."""
        try:
            snapshot = self._snapshot(machine, ref.name)
            if snapshot is None:
                raise SendRefused(404, machine.name, f"there is no snapshot {ref.name}")
            path = checked_path(snapshot["path"])
            size, digest = self._output(machine, f"stat -c %s {path} && sha256sum {path}").split()[:2]
            token = base64.b64decode(self._output(machine, f"base64 -w 0 {self._server(machine).data_dir}/server/token"))
            self._copies.write(snapshot["file"], int(size), digest, self._blocks(machine, path, int(size)), token)
        except Unreachable as error:
            raise NoReply(f"{ref}: {error.what}") from None
        return snapshot["file"]

    def _blocks(self, machine: Machine, path: str, size: int) -> Iterator[bytes]:
        for number in range(-(-size // BLOCK)):
            yield base64.b64decode(self._output(machine, f"dd if={path} bs={BLOCK} skip={number} count=1 status=none | base64 -w 0"))

    def _snapshot(self, machine: Machine, key: str) -> dict[str, str] | None:
        """The newest usable snapshot that a transition has made on this machine. K3s lists those of all servers."""
        listing = self._output(machine, _snapshot_command(self._server(machine), "list --output json"))
        with parsing(f"the etcd snapshots of {machine.name}", "k3s", listing):
            found = [(snapshot["spec"], snapshot["status"]) for snapshot in json.loads(listing or "{}").get("items") or ()]
            usable = [
                {"file": spec["snapshotName"], "path": spec["location"].removeprefix("file://"), "created": status["creationTime"]}
                for spec, status in found
                if spec["nodeName"] == machine.name and spec["location"].startswith("file://") and status.get("readyToUse")
            ]
        return max((snapshot for snapshot in usable if snapshot["file"].startswith(f"{key}-")), key=itemgetter("created"), default=None)


def hosts_of(context: Context) -> Hosts:
    return cast("Hosts", context.system("hosts"))


def command(change: Change) -> str:
    """The command that changes a unit or the database, for a shell of root on the machine."""
    ref, after = change.ref, change.after or {}
    _checked_name(ref.name)
    match ref.kind, change.call:
        case "Unit", "patch" if ref.name.endswith(".timer"):
            return f"systemctl {'enable' if after['enabled'] else 'disable'} --now {ref.name}"
        case "Unit", "patch" if "enabled" in after:
            return f"systemctl {'enable' if after['enabled'] else 'disable'} {ref.name}"
        case "Unit", "patch" if "active" in after:
            return f"systemctl start --no-block {ref.name}" if after["active"] else f"systemctl stop {ref.name}"
        case "Unit", "patch" if "restarts" in after:
            folder = f"/run/systemd/system/{ref.name}.d"
            # The pattern also finds the file of an earlier release, which has another name.
            remove = f"rm -f {folder}/*-portkey-migrate.conf"
            write = remove if after["restarts"] else rf"mkdir -p {folder} && printf '[Service]\nRestart=no\n' >{folder}/{DROP_IN}.conf"
            return f"{write} && systemctl daemon-reload"
        case "Database", "create":
            return _join_through(_sent_service(change), str(change.sent_only["server"]), ref.name)
    raise UnknownName(f"{ref} cannot be changed ({change.call})")


def _sent_service(change: Change) -> K3sService:
    """The service as it was read for a change."""
    return K3sService(**change.sent_only["service"])


def _list_databases(service: K3sService) -> str:
    return shell_line(["ls", f"{service.data_dir}/server"])


def _join_through(service: K3sService, server: str, key: str) -> str:
    """Moves the database aside, so that K3s joins the cluster of another server.

    The configuration is written first. K3s ignores it while there is a database, but without it a first server would found a second cluster.
    """
    data, folder = f"{service.data_dir}/server", f"{service.config_file}.d"
    address = ip_address(server)
    host = f"[{address}]" if address.version == 6 else address  # noqa: PLR2004 (a version of IP)
    url = f"https://{host}:{service.port}"
    config = rf"server: {url}\ntoken-file: {data}/token\ncluster-init: false\n"
    parts = [
        f"mkdir -p {folder} && printf '{config}' >{folder}/{DROP_IN}.yaml",
        *([_replace_server_argument(service, url)] if service.server_argument else []),
        f"{{ [ -e {data}/db.{key} ] || mv {data}/db {data}/db.{key}; }}",
    ]
    stopped = f"case $(systemctl is-active {service.unit}) in inactive|failed) ;; *) echo 'K3s is running' >&2; exit 1 ;; esac"
    return f"{stopped}; {' && '.join(parts)}"


def _replace_server_argument(service: K3sService, url: str) -> str:
    """Repeats `ExecStart` with another `--server`, in a drop-in that lasts until the next boot. By then K3s has a database again.

    The machine edits the text itself, because it can contain the token, and because `systemctl show` drops its quotes.
    """
    folder, old = f"/run/systemd/system/{service.unit}.d", re.sub(r"[.\[\]]", r"\\\g<0>", service.server_argument)
    one_line_each = r"sed -e :a -e '/\\$/{N;s/\\\n/ /;ba' -e '}'"
    lines = f"systemctl cat {service.unit} | sed '/^[[:space:]]*[#;]/d' | {one_line_each} | sed 's|{old}|{url}|g' | grep '^[[:space:]]*ExecStart *='"
    write = rf"""printf '[Service]\nExecStart=\n%s\n' "$start" >{folder}/{DROP_IN}-join.conf"""
    return f"start=$({lines}) && mkdir -p {folder} && (umask 077 && {write}) && systemctl daemon-reload"


def _snapshot_command(service: K3sService, arguments: str) -> str:
    """The program is named by its path, because the PATH of sudo often lacks /usr/local/bin. It ignores `https-listen-port` of the server."""
    data_dir = f" --data-dir {service.data_dir}" if service.data_dir != DATA_DIR else ""
    server = f" --etcd-server https://127.0.0.1:{service.port}" if service.port != K3sService().port else ""
    return f"{service.program} etcd-snapshot {arguments}{data_dir}{server}"


def _checked_name(name: str) -> str:
    if not is_plain(name):
        raise Blocked(f"the name {name[:80]!a} cannot be used in a command", why=PLAIN_NAME_RULE)
    return name


def _last_line(ran: CommandResult) -> str:
    lines = [line.strip() for line in ran.stderr.splitlines() if line.strip()]
    return (lines[-1] if lines else f"exit {ran.code}")[:300]
