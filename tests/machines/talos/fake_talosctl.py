"""A `talosctl` that prints what the real one does (docs/facts/talos.md), and the machines that it talks to. It can also run in the lab."""

import json
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from portkey_migrate.core.ports import CommandResult

TOO_EARLY = 2  # bootstraps that a machine refuses because it has just started
RESTART = 2  # status requests that a machine does not answer after it got its configuration
SUBCOMMANDS = ("gen secrets", "gen config", "etcd members", "etcd leave", "etcd remove-member", "etcd snapshot")


@dataclass
class Machine:
    mac: str
    disks: list[str] = field(default_factory=lambda: ["/dev/sda"])
    content: dict[str, str] = field(default_factory=dict)  # the file system on a disk
    has_time: bool = True
    platform: str = "nocloud"  # of the ISO
    links: dict[str, list[str]] = field(default_factory=dict)  # of a disk
    name: str = ""  # from its configuration; "": it is in maintenance
    role: str = ""
    configuration: str = ""
    silent: int = 0  # status requests that it will not answer
    has_data: bool = False
    has_api_server: bool = True
    learner: bool = False
    refuses: int = TOO_EARLY
    on: bool = True
    etcd: str = "Preparing"  # the state of this service
    is_bootstrapped: bool = False  # although etcd has no data yet
    boots_from_disk: bool = True
    waiting_service: str = ""


@dataclass
class Talosctl:
    """`machines`: by IP address. The command fails like the real one if it is used in another way than documented."""

    machines: dict[str, Machine] = field(default_factory=dict)
    version: str = "v1.12.3"
    kubeconfig: str = "contexts: [{name: admin@portkey, context: {cluster: portkey, user: admin@portkey}}]\n"
    invalid: str = ""  # why `validate` refuses a configuration
    argv: list[tuple[str, ...]] = field(default_factory=list)

    def __call__(self, argv: Sequence[str], timeout: float, stdin: str = "") -> CommandResult:
        program, *words = argv
        assert program == "talosctl"
        self.argv.append(tuple(words))
        try:
            return CommandResult(0, self._answer(words, stdin), "")
        except RpcError as error:
            return CommandResult(1, "", f"{error}\n")

    def _answer(self, words: list[str], stdin: str) -> str:
        command = " ".join(words[:2]) if " ".join(words[:2]) in SUBCOMMANDS else words[0]
        options = _options(words)
        match command:
            case "version":
                return f"Client:\n\tTag:         {self.version}\n\tSHA:         6d6471f6\n\tBuilt:       \n\tOS/Arch:     linux/amd64\n"
            case "gen secrets":
                assert options["--output-file"] == ["-"]
                return f"cluster: {{id: made-{len(self.argv)}}}\nsecrets: {{bootstraptoken: canary}}\n"
            case "gen config":
                return self._config(words, options, stdin)
            case "validate":
                assert options["--config"] == ["/dev/stdin"]
                if self.invalid:
                    raise RpcError(self.invalid)
                return "/dev/stdin is valid for metal mode\n"
        machine = self._reach(options, changes=command == "apply-config")
        if command == "service":
            rows = [("SERVICE", "STATE", "LAST EVENT"), ("apid", "Running", "Health check successful")]
            rows += [("etcd", machine.etcd, "words of Talos")] if machine.role == "controlplane" else []
            rows += [(machine.waiting_service, "Waiting", "Waiting for a file")] if machine.waiting_service else []
            return "".join(f"{name:<24}{state:<12}{event}\n" for name, state, event in rows)
        return self._ask(command, machine, words, stdin)

    def _config(self, words: list[str], options: dict[str, list[str]], stdin: str) -> str:
        assert words[3] == "https://192.168.0.99:6443"
        (kind,) = options["--output-types"]
        if kind == "talosconfig":
            return f"context: {words[2]}\n# {Path(options['--with-secrets'][0]).read_text()!r}\n"
        patches = options["--config-patch-control-plane" if kind == "controlplane" else "--config-patch-worker"]
        texts = [stdin if patch == "@/dev/stdin" else Path(patch[1:]).read_text() for patch in patches]
        machine = {"machine": {"type": kind, "install": {"disk": options["--install-disk"][0]}}}
        return "---\n".join([yaml.safe_dump(machine), *texts])

    def _reach(self, options: dict[str, list[str]], *, changes: bool) -> Machine:
        (address,) = options["--nodes"]
        machine = self.machines.get(address)
        if machine is None or not machine.on:
            raise RpcError(f'rpc error: code = Unavailable desc = connection error: "dial tcp {address}:50000: connect: no route to host"')
        if machine.silent and not changes:
            machine.silent -= 1
            raise RpcError("rpc error: code = Unavailable desc = connection refused")
        if "--insecure" in options and machine.name:
            raise RpcError('rpc error: code = Unavailable desc = connection error: "remote error: tls: certificate required"')
        if "--insecure" not in options and (not machine.name or "--talosconfig" not in options):
            raise RpcError('rpc error: code = Unavailable desc = connection error: "tls: failed to verify certificate"')
        return machine

    def _ask(self, command: str, machine: Machine, words: list[str], stdin: str) -> str:
        if command == "get":
            return self._get(words[1], machine)
        if command.startswith("etcd"):
            return self._etcd(command, machine, words)
        if command == "bootstrap":
            return _bootstrap(machine)
        if command == "apply-config":
            documents = [*yaml.safe_load_all(stdin)]
            machine.name = next(one["hostname"] for one in documents if one and one.get("kind") == "HostnameConfig")
            machine.role, machine.configuration, machine.silent = documents[0]["machine"]["type"], stdin, RESTART
            return ""
        if words[:2] == ["list", "/var/lib/etcd"]:
            return f"NODE           NAME\n192.168.0.12   .\n{'192.168.0.12   member' if machine.has_data else ''}\n"
        assert words[:3] == ["kubeconfig", "-", "--merge=false"]
        return self.kubeconfig

    def _get(self, kind: str, machine: Machine) -> str:  # noqa: PLR0911 (one for each kind)
        match kind:
            case "machinestatus":
                status = {"ready": not machine.name or (machine.has_data and machine.has_api_server), "unmetConditions": []}
                waits = machine.role == "controlplane" and not machine.has_data and not machine.is_bootstrapped
                return _resource(
                    "machine", stage="booting" if waits or machine.waiting_service else "running" if machine.name else "maintenance", status=status
                )
            case "links":
                return _resource("lo", type="loopback", kind="") + _resource("eth0", type="ether", kind="", hardwareAddr=machine.mac.upper())
            case "addresses":
                address = next(address for address, one in self.machines.items() if one is machine)
                return _resource("lo/127.0.0.1/8", address="127.0.0.1/8") + _resource("eth0", address=f"{address}/24")
            case "timestatus" | "timeservers":
                return _resource(kind, synced=machine.has_time, timeServers=["192.168.0.1"])
            case "platformmetadata":
                return _resource("platformmetadata", platform=machine.platform) if machine.platform else ""
            case "disks":
                others = _resource("loop0", dev_path="/dev/loop0", size=4096, readonly=True) + _resource(
                    "sr0", dev_path="/dev/sr0", size=1, cdrom=True
                )
                return others + "".join(
                    _resource(disk[5:], dev_path=disk, size=53687091200, symlinks=machine.links.get(disk, [])) for disk in machine.disks
                )
            case "discoveredvolumes":
                return "".join(_resource(disk[5:], dev_path=disk, name=machine.content.get(disk, "")) for disk in machine.disks)
        assert kind == "systemdisk"
        return _resource("system-disk", diskID="sda", devPath="/dev/sda") if machine.boots_from_disk else ""

    def _etcd(self, command: str, machine: Machine, words: list[str]) -> str:
        if command == "etcd members":
            if not machine.has_data:
                raise RpcError("error getting members: rpc error: code = Unknown desc = context deadline exceeded")
            members = [one for one in self.machines.values() if one.has_data]
            return "NODE           ID                 HOSTNAME   PEER URLS   CLIENT URLS   LEARNER\n" + "".join(
                f"192.168.0.12   {n:016x}   {one.name:<8}   https://x   {'' if one.learner else 'https://y':<11}   {str(one.learner).lower()}\n"
                for n, one in enumerate(members)
            )
        if command == "etcd remove-member":
            [one for one in self.machines.values() if one.has_data][int(words[2], 16)].has_data = False
            return ""
        if command == "etcd leave":
            machine.has_data = False
            return ""
        assert command == "etcd snapshot"
        Path(words[2]).write_text("snapshot")
        return f'etcd snapshot saved to "{words[2]}" (8 bytes)\n'


def _bootstrap(machine: Machine) -> str:
    if machine.refuses:
        machine.refuses -= 1
        raise RpcError("error executing bootstrap: rpc error: code = FailedPrecondition desc = bootstrap is not available yet")
    if machine.has_data:
        raise RpcError("error executing bootstrap: rpc error: code = AlreadyExists desc = etcd data directory is not empty")
    machine.has_data = True
    return ""


class RpcError(Exception):
    """The error that the command prints."""


def _options(words: Sequence[str]) -> dict[str, list[str]]:
    """The values of each option. An option without a value has an empty list."""
    out: dict[str, list[str]] = {}
    for n, word in enumerate(words):
        if word.startswith("--"):
            name, is_given, value = word.partition("=")
            following = [*words[n + 1 : n + 2]]
            out.setdefault(name, []).extend([value] if is_given else following if following and not following[0].startswith("--") else [])
    return out


def _resource(id_: str, **spec: Any) -> str:
    return json.dumps({"metadata": {"id": id_}, "node": "", "spec": spec}, indent=4) + "\n"
