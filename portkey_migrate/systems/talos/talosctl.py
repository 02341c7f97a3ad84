"""Runs `talosctl`, and reads machines with it.

Its minor version has to be that of the machines (facts/talos#talosctl-has-the-version-of-the-machines). Secrets are read from the private folder, or
go through stdin and stdout. They are never arguments.
"""

import json
import re
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple, NotRequired, TypedDict
from urllib.parse import urlsplit

from portkey_migrate.core.errors import Blocked, SendRefused, Unreachable, Usage
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Plan, value_at
from portkey_migrate.core.model.hardware import Disk
from portkey_migrate.core.model.talos_settings import host_name
from portkey_migrate.core.model.versions import PROPOSED_TALOS, minor
from portkey_migrate.core.ports import NOT_FOUND, CommandResult, RunCommand
from portkey_migrate.core.text import shell_line
from portkey_migrate.systems.k3s.hardware import is_boot_medium, is_disk
from portkey_migrate.systems.local.computer import this_computer
from portkey_migrate.systems.output import not_understood, parsing
from portkey_migrate.systems.talos import existing_volumes, network
from portkey_migrate.systems.talos.configuration import Setup
from portkey_migrate.systems.talos.documents import documents, documents_in
from portkey_migrate.systems.talos.private_folder import PrivateFolder

# ---- its output (facts/talos#output-of-talosctl) ----

_TAG = re.compile(r"^\s*Tag:\s+(\S+)$", re.MULTILINE)
_COLUMN = re.compile(r"\S+(?: \S+)*")
_PROGRESS = ("WARNING", "generating PKI and tokens")
_UNKNOWN_KEYS = "unknown keys found during decoding:"
_COUNT = re.compile(r"\d+ errors? occurred:$")
_REASON = re.compile(r"\s+(?:\* |(?=line \d+: ))(.+)")
_KEY = re.compile(r"[\s-]*([\w./-]+):(?=\s|$)")
_QUOTED_VALUE = re.compile(r"(!!\w+) `[^`]*`")
_MOUNTS = re.compile(r"(?:\S* /.* \d+ \d+\n)+")
_LONGEST = 600  # characters


def parse_resources(text: str) -> Iterator[Mapping[str, Any]]:
    """The objects of `talosctl get -o json`: one after the other, not a list."""
    while text := text.lstrip():
        found, end = json.JSONDecoder().raw_decode(text)
        text = text[end:]
        yield found


def parse_table(text: str) -> list[dict[str, str]]:
    """The rows of a table by column. A cell can be empty, so the cells begin where the names of the columns do."""
    head, *rows = text.rstrip().splitlines()
    if not rows:
        raise ValueError("each table that `migrate` asks for has a row")
    columns = [(found[0], found.start()) for found in _COLUMN.finditer(head)]
    ends = [*(start for _, start in columns[1:]), None]
    return [{name: row[start:end].strip() for (name, start), end in zip(columns, ends, strict=True)} for row in rows if row.strip()]


def error_line(ran: CommandResult) -> str:
    """The reason of a failed command, on one line and without values of the machine configuration, which can be secrets."""
    lines = [line for line in ran.stderr.splitlines() if line.strip() and not line.startswith(_PROGRESS)]
    if not lines:
        return f"exit {ran.code}"
    first, details = lines[0].strip(), lines[1:]
    listed = [found[1] for line in details if (found := _REASON.match(line)) and not _COUNT.search(line)]  # the rest is counts and usage
    reasons = [", ".join(_key_paths(details))] if first.endswith(_UNKNOWN_KEYS) else listed
    reason = f"{_COUNT.sub('', first).strip()} {'; '.join(reasons)}".strip() if reasons else first
    return _QUOTED_VALUE.sub(r"\1 …", reason)[:_LONGEST]


def _key_paths(lines: Sequence[str]) -> list[str]:
    """The keys of a piece of YAML, such as `machine.install.disc`. What an unknown key contains is left out where it is on the same line."""
    paths: list[str] = []
    parents: list[tuple[int, str]] = []
    value_below: int | None = None  # lines that are indented more than this continue a value
    for line in lines:
        indent = len(line) - len(line.lstrip())
        found = _KEY.match(line)
        if found is None or (value_below is not None and indent > value_below):
            continue
        parents = [*(parent for parent in parents if parent[0] < found.start(1)), (found.start(1), found[1])]
        value_below = found.start(1) if line[found.end() :].strip() else None
        path = ".".join(key for _, key in parents)
        paths = [*(other for other in paths if not path.startswith(f"{other}.")), path]
    return paths


# ---- its commands ----

SECRETS, TALOSCONFIG = "secrets.yaml", "talosconfig"
READ, WRITE = 15.0, 60.0  # seconds
_PARTITIONS_OF_TALOS = ("META", "STATE", "EPHEMERAL")
_ETCD_DATA = "/var/lib/etcd"
_NO_CONNECTION = ("while dialing", "DeadlineExceeded")
#: Some versions fail so after they have accepted a dry run (facts/talos#a-second-virtual-address).
_PANIC_IN_DIFFERENCE = "code = Internal desc = runtime error: index out of range"


def download(version: str) -> list[str]:
    """The commands that install this talosctl on this computer. A package manager has only the newest one."""
    url = f"https://github.com/siderolabs/talos/releases/download/v{version.removeprefix('v')}/talosctl-{'-'.join(this_computer())}"
    return [shell_line(["curl", "-fLo", "talosctl", url]), "chmod +x talosctl # then move it to the front of your PATH"]


class MachineStatus(TypedDict):
    stage: str  # `absent` if Talos does not answer
    ready: bool
    configured: bool
    foreign: NotRequired[bool]  # it is absent because of its certificate


class TimeStatus(TypedDict):
    servers: list[str]
    synced: bool


class EtcdMember(TypedDict):
    id: str
    name: str
    learner: bool
    addresses: list[str | None]


class ServiceStatus(TypedDict):
    state: str
    event: str


class Release(NamedTuple):
    version: str
    schematic: str  # its ID; "": the image is not from the Image Factory


class Talosctl:
    """The command of the operator, with the credentials of the new cluster."""

    def __init__(self, run: RunCommand, words: Sequence[str], plan: Plan, files: PrivateFolder) -> None:
        self._run, self.words, self._plan, self._files = run, tuple(words), plan, files
        self._version, self._lock = "", threading.Lock()
        self._has_credentials = False
        self.talos = plan.target.facts.get("talos", "")

    def run(self, arguments: Sequence[str], timeout: float = READ, stdin: str = "") -> CommandResult:
        """Runs `talosctl` if its minor version is that of the machines."""
        if not self.talos:
            raise Blocked(
                "the plan does not say which Talos version the nodes get",
                fix=Fix(to_copy=f"target: {{talos: {PROPOSED_TALOS}}}"),
                hint="migrate lint",
            )
        if minor(self.version()) != minor(self.talos):
            show = shell_line([*self.words, "version", "--client"])
            found = self.version() or "of an unknown version"
            raise Blocked(f"talosctl is {found}, and the plan's nodes have Talos {self.talos}", why=show, hint=download(self.talos))
        return self._run([*self.words, *arguments], timeout, stdin)

    def version(self) -> str:
        """The version of `talosctl` itself; "" if it prints none."""
        if not self._version:
            command = [*self.words, "version", "--client"]
            ran = self._run(command, READ)
            if ran.code:  # on a busy computer, its first start can time out
                ran = self._run(command, READ)
            if ran.code == NOT_FOUND:
                raise Usage(f"{self.words[0]} is not installed", hint=download(self.talos or PROPOSED_TALOS))
            if ran.code:
                raise Usage(f"`{shell_line(command)}` fails: {error_line(ran)}", hint=download(self.talos or PROPOSED_TALOS))
            self._version = found[1] if (found := _TAG.search(ran.stdout)) else ""
        return self._version

    def access(self, address: str) -> list[str]:
        """The options for a configured machine. The client's certificate is made from the secrets when it is first needed."""
        with self._lock:
            if self._files.digest(SECRETS) and not self._has_credentials:
                if self._files.digest(TALOSCONFIG) and self.authority() not in self._files.file(TALOSCONFIG).read_text(encoding="utf-8"):
                    self._files.delete(TALOSCONFIG)  # the operator has replaced the secrets
                if not self._files.digest(TALOSCONFIG):
                    self._make_talosconfig()
                self._has_credentials = True
        # Without the file, the operator has created this cluster, and talosctl finds the credentials by itself.
        credentials = ["--talosconfig", str(self._files.file(TALOSCONFIG))] if self._files.digest(TALOSCONFIG) else []
        return [*credentials, "--endpoints", address, "--nodes", address]

    def command(self, address: str, words: Sequence[str]) -> list[str]:
        """A command of talosctl for the operator."""
        return [*self.words, *words, *self.access(address)]

    def authority(self) -> str:
        """The certificate of the CA of Talos' API in the secrets, in base64; "" if there is none."""
        return next((str(value_at(document, "certs.os.crt") or "") for document in documents_in(self._files.file(SECRETS))), "")

    def _make_talosconfig(self) -> None:
        vip = self._plan.target.facts.get("vip", "")
        arguments = ["gen", "config", self._plan.name, f"https://{vip}:6443", "--with-secrets", str(self._files.file(SECRETS))]
        ran = self.run([*arguments, "--talos-version", self.talos, "--output-types", "talosconfig", "--output", "-"], WRITE)
        if ran.code:
            raise Unreachable("the credentials for Talos cannot be made", why=error_line(ran))
        with suppress(FileExistsError):  # another command has just made them
            self._files.create(TALOSCONFIG, ran.stdout)

    # ---- machine configurations ----

    def configuration(self, setup: Setup) -> str:
        """The machine configuration, with all secrets. Raises `SendRefused` with the reason if there can be none."""
        if setup.own:
            try:
                return Path(setup.own).read_text(encoding="utf-8")
            except (OSError, UnicodeDecodeError) as error:
                raise SendRefused(0, type(error).__name__, f"{setup.own} cannot be read") from None
        secrets = str(self._files.file(SECRETS)) if self._files.digest(SECRETS) else ""
        ran = self.run(setup.arguments(secrets), WRITE, setup.patch())
        if ran.code:
            raise SendRefused(ran.code, "talosctl", error_line(ran))
        return ran.stdout

    def refusal_of(self, setup: Setup) -> str:
        """Why Talos refuses this machine configuration; "" if it is valid."""
        try:
            configuration = self.configuration(setup)
        except SendRefused as error:
            return error.message
        ran = self.run(["validate", "--config", "/dev/stdin", "--mode", "metal"], WRITE, configuration)
        return error_line(ran) if ran.code else ""

    def running_configuration(self, address: str) -> Sequence[Mapping[str, Any]]:
        """The documents that a machine runs with. They contain its secrets, so no error quotes them."""
        what = f"the configuration of {address}"
        answer = self._read(["get", "machineconfig", "v1alpha1", *self.access(address), "--output", "json"], what)
        with parsing(what, "talosctl", None):
            found = [document for resource in parse_resources(answer) for document in documents(str(resource["spec"]))]
        if not any("machine" in document for document in found):
            raise not_understood(what, "talosctl", None)
        return found

    def virtual_address_patch(self, address: str, virtual: str) -> str:
        configuration = self.running_configuration(address)
        link = network.link_of_first_address(configuration)
        if not link:
            found = self._configured("addresses", address, "address", "linkName")
            link = next((str(spec["linkName"]) for spec in found if str(spec["address"]).startswith(f"{address}/")), "")
        return network.virtual_address_patch(virtual, link, configuration)

    def try_virtual_address(self, address: str, virtual: str) -> str:
        """Why the machine refuses a dry run of this change; "" if it does not."""
        ran = self.run([*network.VIRTUAL_ADDRESS_PATCH, "--dry-run", *self.access(address)], WRITE, self.virtual_address_patch(address, virtual))
        return error_line(ran) if ran.code and _PANIC_IN_DIFFERENCE not in ran.stderr else ""

    def secrets_version(self, address: str) -> str:
        """The version of the certificates that the machine's API server has to run with."""
        return next((str(status["version"]) for status in self._configured("secretstatuses", address, "version")), "")

    # ---- machines ----

    def machine(self, address: str) -> MachineStatus:
        """A configured machine answers only with credentials, one in maintenance only without them."""
        errors = []
        for configured in (True, False):
            access = self.access(address) if configured else ["--insecure", "--nodes", address]
            ran = self.run(["get", "machinestatus", *access, "--output", "json"])
            for status in _specs(ran.stdout, f"the stage of {address}", ["stage"]) if ran.code == 0 else ():
                return {"stage": status["stage"], "ready": value_at(status, "status.ready") is True, "configured": configured}
            errors.append(ran.stderr)
        is_foreign = "x509: certificate signed by unknown authority" in errors[0] and not any(sign in errors[1] for sign in _NO_CONNECTION)
        return {"stage": "absent", "ready": False, "configured": False, "foreign": is_foreign}

    def macs(self, address: str) -> list[str]:
        links = self._maintenance("links", address)
        cards = [link for link in links if link.get("type") == "ether" and not link.get("kind")]  # Linux makes links of other kinds itself
        return [str(card.get("permanentAddr") or card.get("hardwareAddr") or "").lower() for card in cards]

    def prefixed_address(self, address: str) -> str:
        """The address of a machine in maintenance with the length of its prefix, such as 192.168.0.12/24."""
        found = [str(spec["address"]) for spec in self._maintenance("addresses", address, "address")]
        return next((prefixed for prefixed in found if prefixed.startswith(f"{address}/")), "")

    def platform(self, address: str) -> str:
        """The platform of the image that a machine was started from, such as metal. With an image for another platform it can be empty."""
        return next((str(metadata.get("platform") or "") for metadata in self._maintenance("platformmetadata", address)), "")

    def release(self, address: str) -> Release:
        """What a machine in maintenance runs. The Image Factory lists the schematic among the extensions (facts/talos#boards)."""
        version = next((str(found["version"]) for found in self._maintenance("versions", address, "version")), "")
        extensions = self._maintenance("extensions", address, "metadata")
        versions = {value_at(extension, "metadata.name"): value_at(extension, "metadata.version") for extension in extensions}
        return Release(version, str(versions.get("schematic") or ""))

    def started_from(self, address: str) -> str:
        """The disk with Talos of a machine in maintenance, such as /dev/mmcblk0; "" if it runs from the ISO."""
        return next((str(disk["devPath"]) for disk in self._maintenance("systemdisk", address, "devPath")), "")

    def time(self, address: str) -> TimeStatus:
        servers = [server for found in self._maintenance("timeservers", address) for server in found.get("timeServers") or ()]
        return {"servers": servers, "synced": any(found.get("synced") for found in self._maintenance("timestatus", address))}

    def disks(self, address: str) -> list[Disk]:
        """The disks that Talos could be installed on, without the medium that it was started from."""
        volumes = self._maintenance("discoveredvolumes", address, "dev_path", "name")
        found = []
        for disk in self._maintenance("disks", address, "dev_path", "size"):
            name, size = str(disk["dev_path"]), int(disk["size"])
            own = [volume for volume in volumes if name in (volume.get("dev_path"), volume.get("parent_dev_path"))]
            is_medium = any(is_boot_medium(volume.get("name") or "", volume.get("label") or "") for volume in own)
            if disk.get("readonly") or disk.get("cdrom") or is_medium or not is_disk(name, disk.get("transport") or "", size):
                continue
            model, serial, wwid = (str(disk.get(key) or "").strip() for key in ("model", "serial", "wwid"))
            links = tuple(disk.get("symlinks") or ())
            has_talos = any(volume.get("partition_label") in _PARTITIONS_OF_TALOS for volume in own)
            found.append(Disk(name=name, size=size, model=model, serial=serial, wwid=wwid, links=links, content=_content(own), has_talos=has_talos))
        return found

    def system_disk(self, address: str) -> str:
        """The disk that Talos is installed on; "" while it runs from the ISO."""
        return next((str(disk["diskID"]) for disk in self._configured("systemdisk", address, "diskID")), "")

    def is_mounted(self, address: str, uuid: str) -> bool:
        """Asks the kernel, because Talos deletes its `mountstatus` before it unmounts. The mount of an unplugged disk raises `Unreachable`."""
        what, folder = f"the mounts of {address}", existing_volumes.mount_point(uuid)
        mounts = self._read(["read", "/proc/mounts", *self.access(address)], what)
        if not _MOUNTS.fullmatch(mounts):
            raise not_understood(what, "talosctl", mounts)
        device = next((line.split()[0] for line in mounts.splitlines() if f" {folder} " in line), "")
        volumes = self._configured("discoveredvolumes", address) if device else []
        if device and not any((volume.get("dev_path"), volume.get("uuid")) == (device, uuid) for volume in volumes):
            raise Unreachable(f"{address} has lost the disk {device} while it was mounted at {folder}", why="connect it, and restart the machine")
        return bool(device)

    def members(self, address: str) -> list[EtcdMember]:
        """Each has the name of its node. etcd itself knows it only up to the first dot (facts/talos#names-with-dots)."""
        what = f"the etcd members of {address}"
        nodes = {host_name(node): node.name for node in self._plan.nodes.values() if node.becomes == "controlplane"}
        table = self._read(["etcd", "members", *self.access(address)], what)
        with parsing(what, "talosctl", table):
            return [_member(row, nodes) for row in parse_table(table)]

    def discovered(self, address: str) -> list[str]:
        """The names of the machines that this machine's discovery has found, with its own."""
        return [member["hostname"] for member in self._configured("members", address, "hostname")]

    def services(self, address: str) -> dict[str, ServiceStatus]:
        what = f"the services of {address}"
        table = self._read(["service", *self.access(address)], what)
        with parsing(what, "talosctl", table):
            return {row["SERVICE"]: {"state": row["STATE"], "event": row["LAST EVENT"]} for row in parse_table(table)}

    def etcd_service(self, address: str) -> ServiceStatus:
        return self.services(address).get("etcd", {"state": "unknown", "event": ""})

    def has_etcd_data(self, address: str) -> bool:
        """`talosctl bootstrap` refuses a machine by the same folder. Unlike the members, it can be read while etcd restarts."""
        ran = self.run(["list", _ETCD_DATA, *self.access(address)])
        if ran.code and f"{_ETCD_DATA}: no such file or directory" in ran.stderr:
            return False
        if ran.code:
            raise Unreachable(f"{_ETCD_DATA} on {address} cannot be read", why=error_line(ran))
        # Before 1.14 the names are the last column of a table. Each version lists the folder itself.
        names = {line.split()[-1] for line in ran.stdout.splitlines() if line.strip()}
        if "." not in names:
            raise not_understood(f"{_ETCD_DATA} on {address}", "talosctl", ran.stdout)
        return bool(names - {"NAME", "."})

    def _maintenance(self, kind: str, address: str, *keys: str) -> Sequence[Mapping[str, Any]]:
        return self._resources(kind, address, ["--insecure", "--nodes", address], keys)

    def _configured(self, kind: str, address: str, *keys: str) -> Sequence[Mapping[str, Any]]:
        return self._resources(kind, address, self.access(address), keys)

    def _resources(self, kind: str, address: str, access: Sequence[str], keys: Sequence[str]) -> Sequence[Mapping[str, Any]]:
        what = f"{kind} of {address}"
        return _specs(self._read(["get", kind, *access, "--output", "json"], what), what, keys)

    def _read(self, arguments: Sequence[str], what: str) -> str:
        ran = self.run(arguments)
        if ran.code:
            raise Unreachable(f"{what} cannot be read", why=error_line(ran))
        return ran.stdout


def _specs(output: str, what: str, keys: Sequence[str]) -> list[Mapping[str, Any]]:
    """The `spec` of each resource in the output of `talosctl get`. Each has to have these keys."""
    with parsing(what, "talosctl", output):
        specs = [resource["spec"] for resource in parse_resources(output)]
        if any(key not in spec for spec in specs for key in keys):
            raise KeyError(keys)
        return specs


def _content(volumes: Sequence[Mapping[str, Any]]) -> tuple[str, ...]:
    """What Talos has discovered on a disk and its partitions. A disk that it has not probed does not count as empty."""
    file_systems = sorted({str(volume["name"]) for volume in volumes if volume.get("name") not in (None, "", "gpt")})
    return tuple(file_systems) or (("partitions",) if len(volumes) > 1 else () if volumes else ("not probed",))


def _member(row: Mapping[str, str], nodes: Mapping[str, str]) -> EtcdMember:
    addresses = [urlsplit(url).hostname for url in row["PEER URLS"].split(",")]
    name = nodes.get(row["HOSTNAME"], row["HOSTNAME"])
    return {"id": row["ID"], "name": name, "learner": {"true": True, "false": False}[row["LEARNER"]], "addresses": addresses}
