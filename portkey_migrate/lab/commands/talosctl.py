"""`talosctl`: the commands that talk to a machine, and the options of all commands.

Reproduces facts/talos#output-of-talosctl, facts/talos#the-right-machine and facts/talos#bootstrap-once.
"""

import hashlib
import json
import os
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import yaml

from portkey_migrate.lab.calls import Result
from portkey_migrate.lab.commands import command_line as options
from portkey_migrate.lab.commands.command_line import FLAG, VALUE, Arguments, UsageError
from portkey_migrate.lab.commands.talosctl_files import FileCommands, TalosError, rpc_error, to_stdout
from portkey_migrate.lab.initial_objects import token
from portkey_migrate.lab.machines import k3s_commands, talos_config
from portkey_migrate.lab.machines.etcd import EtcdError
from portkey_migrate.lab.machines.machine import Machine
from portkey_migrate.lab.machines.talos import Cluster, Running
from portkey_migrate.lab.machines.talos_config import Config, ConfigError
from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.world import Simulation

# ---- commands ----
# The commands of `talosctl` that talk to a machine.
# A machine in maintenance mode answers everybody, but only `--insecure` requests. A configured one answers only clients of its own cluster.

#: An option of the lab: when a command that tries again has started.
STARTED = "lab-started"
_STICK = "/dev/sdz"
_LEAVE_INTERVAL, _LEAVE_TIMEOUT = 10.0, 300.0


class _Command(FileCommands):
    def version_(self) -> Result:
        if not self.arguments.on("client"):
            raise TalosError("the lab prints only the version of the client: not built yet")
        version = self.talos.version
        commit = hashlib.sha256(version.encode()).hexdigest()[:8]
        build = f"\tSHA:         {commit}\n\tBuilt:       \n\tGo version:  go1.25.6\n\tOS/Arch:     linux/amd64\n"
        return {"stdout": f"Client:\n\tTag:         {version}\n{build}"}

    def _node(self) -> Running:
        """The machine that the command talks to. It accepts only a client of its own cluster, or any client in maintenance mode."""
        nodes = self.arguments.get("nodes").split(",")
        address = self.arguments.get("endpoints") or nodes[0]
        if not address:
            raise TalosError(
                "nodes are not set for the command: please use `--nodes` flag or configuration file to set the nodes to run the command against"
            )
        if len(nodes) > 1:
            raise TalosError("the lab runs a command against one node only: not built yet")
        insecure, one = self.arguments.on("insecure"), self.talos.at(address)
        failed = 'connection error: desc = "transport: {}"'
        if one is None:
            dial = f"Error while dialing: dial tcp {address}:50000: connect: no route to host"
            raise TalosError(rpc_error("Unavailable", failed.format(dial)))
        if not self.talos.has_certificate(one):
            raise TalosError(rpc_error("Unavailable", failed.format(f"Error while dialing: dial tcp {address}:50000: connect: connection refused")))
        if insecure and one.config is not None:
            raise TalosError(rpc_error("Unavailable", failed.format("authentication handshake failed: remote error: tls: certificate required")))
        if insecure:
            return one
        authority = "" if one.config is None else one.config.machine["ca"]["crt"]
        if self._authority_of_client() != authority:
            why = "authentication handshake failed: tls: failed to verify certificate: x509: certificate signed by unknown authority"
            raise TalosError(rpc_error("Unavailable", failed.format(why)))
        return one

    def _authority_of_client(self) -> str:
        file = self.arguments.get("talosconfig") or str(Path.home() / ".talos" / "config")
        config = yaml.load(self._read(file), yaml.CSafeLoader) or {}
        name = self.arguments.get("context") or config.get("context", "")
        if name not in config.get("contexts", {}):
            raise TalosError(f'failed to determine endpoints: context "{name}" is not defined in the client configuration')
        return str(config["contexts"][name]["ca"])

    def get_(self) -> Result:
        kind = "".join(self.arguments.words[:1]).lower()
        one = self._node()
        resources: dict[str, Callable[[Running], list[tuple[str, str, str, Object]]]] = {
            "machinestatus": self._machine_status, "machinestatuses": self._machine_status, "links": self._links,
            "addresses": self._addresses, "platformmetadata": self._platform, "disks": self._disks, "discoveredvolumes": self._volumes,
            "systemdisk": self._system_disk, "systemdisks": self._system_disk, "machineconfig": self._configuration,
            "secretstatuses": self._secrets_status, "members": self._discovered,
            "timestatus": lambda _: [("runtime", "TimeStatuses.v1alpha1.talos.dev", "node", {"synced": True})],
            "timeservers": lambda _: [("network", "TimeServerStatuses.net.talos.dev", "timeservers", {"timeServers": ["time.cloudflare.com"]})],
        }  # fmt: skip
        if kind not in resources:
            raise TalosError(rpc_error("NotFound", f'resource "{kind}" is not registered'))
        node = "" if self.arguments.on("insecure") else self.arguments.get("nodes")
        found = resources[kind](one)
        if self.arguments.get("output", "table") != "json":
            rows = [
                ["NODE", "NAMESPACE", "TYPE", "ID", "VERSION"],
                *([node, namespace, type_.partition(".")[0], id_, "1"] for namespace, type_, id_, _ in found),
            ]
            return {"stdout": options.table(rows)}
        return {"stdout": "".join(_resource(node, *each) for each in found)}

    def _machine_status(self, one: Running) -> list[tuple[str, str, str, Object]]:
        unmet = []
        cluster = self.talos.cluster_of(one)
        if one.config and one.config.is_control_plane and cluster is None:
            unmet = [{"name": "services", "reason": "etcd not running"}]
        status = {"ready": one.stage in ("maintenance", "running") and not unmet, "unmetConditions": unmet}
        return [("runtime", "MachineStatuses.runtime.talos.dev", "machine", {"stage": one.stage, "status": status})]

    def _platform(self, one: Running) -> list[tuple[str, str, str, Object]]:
        """VMs start from a nocloud ISO, which Proxmox gives an address, and other machines from a metal one (facts/talos#platforms)."""
        platform = "nocloud" if self._machine(one).cloud_init else "metal"
        return [("runtime", "PlatformMetadatas.talos.dev", "platformmetadata", {"platform": platform})]

    def _links(self, one: Running) -> list[tuple[str, str, str, Object]]:
        mac = self._machine(one).mac.lower()
        links = (
            ("dummy0", "ether", "dummy", "8a:11:22:33:44:55", "down"),
            (k3s_commands.CARD, "ether", "", mac, "up"),
            ("lo", "loopback", "", "00:00:00:00:00:00", "unknown"),
        )
        out = []
        for n, (name, kind, driver, address, state) in enumerate(links, 1):
            addresses = {"hardwareAddr": address, "permanentAddr": address, "mtu": 1500}
            states = {"operationalState": state, "kind": driver, "linkState": state == "up", "port": "Other", "duplex": "Unknown"}
            out.append(("network", "LinkStatuses.net.talos.dev", name, {"index": n, "type": kind, "linkIndex": 0, **addresses, **states}))
        return out

    def _addresses(self, one: Running) -> list[tuple[str, str, str, Object]]:
        """The machine's network and the local one. The lab's networks have 256 addresses."""
        links = (("lo", "127.0.0.1/8", "host"), *((k3s_commands.CARD, f"{address}/24", "global") for address in self.talos.addresses(one)))
        type_ = "AddressStatuses.net.talos.dev"
        return [
            ("network", type_, f"{link}/{address}", {"address": address, "linkName": link, "family": "inet4", "scope": scope})
            for link, address, scope in links
        ]

    def _disks(self, one: Running) -> list[tuple[str, str, str, Object]]:
        type_, machine = "Disks.block.talos.dev", self._machine(one)
        out = [("runtime", type_, "loop0", {"dev_path": "/dev/loop0", "size": 75_853_824, "pretty_size": "76 MB", "readonly": True, "cdrom": False})]
        for device, disk in k3s_commands.devices(machine).items():
            serial = k3s_commands.disk_serial(machine, disk)
            identity = {"symlinks": [k3s_commands.link(machine, disk)], **({"serial": serial} if serial else {})}
            spec = {
                "dev_path": device,
                "size": disk.gib * 1024**3,
                "readonly": False,
                "cdrom": False,
                "model": k3s_commands.disk_model(disk),
                **identity,
            }
            out.append(("runtime", type_, Path(device).name, spec))
        if self._has_stick(one):
            spec = {"dev_path": _STICK, "size": 16 * 10**9, "readonly": False, "cdrom": False, "model": "Flash Drive", "transport": "usb"}
            out.append(("runtime", type_, Path(_STICK).name, spec))
        if "iso" in machine.boots:
            spec = {"dev_path": "/dev/sr0", "size": 325_058_560, "pretty_size": "325 MB", "readonly": False, "cdrom": True, "model": "QEMU DVD-ROM"}
            out.append(("runtime", type_, "sr0", {**spec, "transport": "ata"}))
        return out

    def _has_stick(self, one: Running) -> bool:
        """A machine that is no VM gets the ISO on a USB stick."""
        return one.config is None and "iso" not in self._machine(one).boots

    def _volumes(self, one: Running) -> list[tuple[str, str, str, Object]]:
        found: list[Object] = [{"dev_path": _STICK, "type": "disk", "name": "iso9660", "label": "TALOS_V1_12_3"}] if self._has_stick(one) else []
        for device, disk in k3s_commands.devices(self._machine(one)).items():
            found.append({"dev_path": device, "type": "disk", "name": "gpt" if disk.system else ""})
            if disk.system:
                found.append({"dev_path": f"{device}1", "type": "partition", "parent_dev_path": device, "name": "xfs"})
        return [("runtime", "DiscoveredVolumes.block.talos.dev", Path(volume["dev_path"]).name, volume) for volume in found]

    def _system_disk(self, one: Running) -> list[tuple[str, str, str, Object]]:
        if one.stage in ("maintenance", "installing"):
            return []
        found = next((device for device, disk in k3s_commands.devices(self._machine(one)).items() if disk is self.talos.disk(one)), "")
        return [("runtime", "SystemDisks.block.talos.dev", "system-disk", {"diskID": Path(found).name, "devPath": found})]

    def _configuration(self, one: Running) -> list[tuple[str, str, str, Any]]:
        return [("config", "MachineConfigs.config.talos.dev", "v1alpha1", talos_config.dump(one.config.documents))] if one.config else []

    def _discovered(self, running: Running) -> list[tuple[str, str, str, Object]]:
        members = cluster.etcd.members.values() if (cluster := self.talos.cluster_of(running)) else ()
        return [("cluster", "Members.cluster.talos.dev", member.name, {"hostname": member.name}) for member in members]

    def _secrets_status(self, running: Running) -> list[tuple[str, str, str, Object]]:
        return [("controlplane", "SecretStatuses.kubernetes.talos.dev", "static-pods", {"ready": True, "version": str(running.secrets_version)})]

    def _machine(self, one: Running) -> Machine:
        return self.world.machines.machines[one.machine]

    def apply_config_(self) -> Result:
        file = self.arguments.get("file")
        if not file:
            raise TalosError("no filename supplied for configuration")
        text, one = self._read(file), self._node()
        failed = "error applying new configuration: "
        try:
            config = Config(talos_config.parse(text))
            config.validate()
        except ConfigError as error:
            raise TalosError(failed + rpc_error("InvalidArgument", f"configuration validation failed: {error}")) from None
        if one.config is not None:
            self.talos.reconfigure(one, config)
            return {"stderr": "Applied configuration without a reboot\n"}
        if self.arguments.on("dry-run"):
            return {"stderr": "Dry run summary:\nNode is running in maintenance mode and does not have a config yet.\n"}
        if self.talos.disk_named(self._machine(one), config.install_disk) is not None:  # otherwise the machine tries again for ever
            self.talos.install(one, config)
        return {}

    def patch_(self) -> Result:
        """Reproduces facts/talos#a-second-virtual-address."""
        one = self._node()
        if self.arguments.words != ["machineconfig"] or self.arguments.get("mode") != "no-reboot" or one.config is None:
            raise TalosError("the lab patches only the configuration of an installed machine, without a restart: not built yet")
        try:
            config = Config(talos_config.patched(one.config.documents, talos_config.parse(self._read(self.arguments.get("patch").removeprefix("@")))))
            config.validate()
        except ConfigError as error:
            raise TalosError(rpc_error("InvalidArgument", f"configuration validation failed: {error}")) from None
        if self.arguments.on("dry-run"):
            return {"stderr": "Dry run summary:\nApplied configuration without a reboot (skipped in dry-run).\n"}
        self.talos.reconfigure(one, config)
        return {"stderr": "Applied configuration without a reboot\n"}

    def bootstrap_(self) -> Result:
        one, failed = self._node(), "error executing bootstrap: "
        if one.stage not in ("booting", "running") or one.config is None:
            raise TalosError(failed + rpc_error("FailedPrecondition", "bootstrap is not available yet"))
        if not one.config.is_control_plane:
            raise TalosError(failed + rpc_error("FailedPrecondition", "bootstrap can only be performed on a control plane node"))
        if self.talos.has_etcd_data(one):
            raise TalosError(failed + rpc_error("AlreadyExists", "etcd data directory is not empty"))
        if not self.talos.member_of(one):
            self.talos.bootstrap(one)
        return {}

    def kubeconfig_(self) -> Result:
        one = self._control_plane("kubeconfig", "error copying: ")
        config = one.config
        assert config is not None  # noqa: S101 (a control plane has one)
        name, endpoint = str(config.cluster["clusterName"]), config.endpoint
        cluster = self.talos.cluster_of(one)
        side = cluster.name if cluster else next(iter(self.world.environment.facts["clusters"]))
        self.world.environment.contexts[f"admin@{name}"] = endpoint.removeprefix("https://").partition(":")[0]
        user = {"token": token(self.world, side)}
        text = yaml.safe_dump(
            {
                "apiVersion": "v1",
                "kind": "Config",
                "clusters": [{"name": name, "cluster": {"certificate-authority-data": config.authority, "server": endpoint}}],
                "contexts": [{"name": f"admin@{name}", "context": {"cluster": name, "namespace": "default", "user": f"admin@{name}"}}],
                "current-context": f"admin@{name}",
                "users": [{"name": f"admin@{name}", "user": user}],
            },
            sort_keys=False,
        )
        return to_stdout("".join(self.arguments.words), text)

    def _control_plane(self, api: str, prefix: str) -> Running:
        one = self._node()
        if one.config is None or not one.config.is_control_plane:
            raise TalosError(prefix + rpc_error("Unimplemented", f"{api} is only available on control plane nodes"))
        return one

    # ---- etcd ----

    def service_(self) -> Result:
        running = self._node()
        state, event = ("Running", "Health check successful") if self.talos.has_etcd_data(running) else ("Preparing", "Running pre state")
        if not self.talos.member_of(running) and self.world.now > running.joins_until:
            state, event = "Failed", "Failed to run pre stage: failed to build initial etcd cluster"
        head = ["NODE", "SERVICE", "STATE", "HEALTH", "LAST CHANGE", "LAST EVENT"]
        is_worker = running.config is not None and not running.config.is_control_plane
        service = ["apid", "Running", "OK", "1s ago", "Health check successful"] if is_worker else ["etcd", state, "?", "1s ago", event]
        return {"stdout": options.table([head, [self.arguments.get("nodes"), *service]])}

    def list_(self) -> Result:
        one, path = self._node(), next(iter(self.arguments.words), "/")
        if path.rstrip("/") != "/var/lib/etcd":
            raise TalosError(f"the lab has no folder {path}: not built yet")
        if not self.talos.has_etcd_data(one):
            raise TalosError("error fetching logs: " + rpc_error("Unknown", f"lstat {path}: no such file or directory"))
        node = self.arguments.get("nodes")
        return {"stdout": options.table([["NODE", "NAME"], [node, "."], [node, "member"]])}

    def _etcd(self, api: str, prefix: str) -> tuple[Running, Cluster]:
        """A control plane with its cluster. Raises the error of one that has no etcd."""
        one = self._control_plane(api, prefix)
        cluster, id_ = self.talos.cluster_of(one), self.talos.member_of(one)
        if cluster is None or id_ not in cluster.etcd.members or not self.talos.has_etcd_data(one):
            dial = "dial tcp 127.0.0.1:2379: connect: connection refused"
            raise TalosError(
                prefix + rpc_error("DeadlineExceeded", f'latest balancer error: last connection error: connection error: desc = "{dial}"')
            )
        return one, cluster

    def etcd_members_(self) -> Result:
        _, cluster = self._etcd("member list", "error getting members: ")
        if not cluster.etcd.accepts_writes(self.world.now):
            raise TalosError("error getting members: " + rpc_error("Unavailable", "etcdserver: no leader"))
        node, rows = self.arguments.get("nodes"), [["NODE", "ID", "HOSTNAME", "PEER URLS", "CLIENT URLS", "LEARNER"]]
        for one in sorted(cluster.etcd.members.values(), key=lambda member: member.id):
            client = one.address.replace(":2380", ":2379") if one.joined else ""
            rows.append([node, one.id, one.name if one.joined else "", one.address, client, str(one.learner).lower()])
        return {"stdout": options.table(rows)}

    def etcd_leave_(self) -> Result:
        one, _ = self._etcd("etcd leave", "")
        try:
            self.talos.leave(one)
        except EtcdError as error:
            started = float(self.arguments.get(STARTED) or self.world.now)
            if "unhealthy cluster" in str(error) and self.world.now < started + _LEAVE_TIMEOUT:
                own = ["talosctl", "etcd", "leave", *(f"--{name}={values[-1]}" for name, values in self.arguments.options.items() if name != STARTED)]
                return {"takes": _LEAVE_INTERVAL, "then": [*own, f"--{STARTED}={started}"]}
            raise TalosError(rpc_error("Unknown", f"failed to leave cluster: {error}")) from None
        return {}

    def etcd_remove_member_(self) -> Result:
        _, cluster = self._etcd("etcd remove member", "")
        id_ = next(iter(self.arguments.words), "")
        if id_ not in cluster.etcd.members:
            raise TalosError(rpc_error("NotFound", "etcdserver: member not found"))
        try:
            cluster.etcd.remove(self.world.now, id_)
        except EtcdError as error:
            raise TalosError(rpc_error("Unknown", f"failed to remove member: {error}")) from None
        return {}

    def etcd_snapshot_(self) -> Result:
        _, cluster = self._etcd("etcd snapshot", "error reading file: ")
        path, revision = next(iter(self.arguments.words), ""), self.world.store.versions[cluster.name]
        keys = sum(len(objects) for objects in self.world.store.objects[cluster.name].values())
        content = f"etcd snapshot of {cluster.name} at revision {revision}\n".encode().ljust(512 * max(1, keys), b"\0")
        content += hashlib.sha256(content).digest()  # a snapshot ends with its checksum
        try:
            with os.fdopen(os.open(f"{path}.part", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
                file.write(content)
            Path(f"{path}.part").rename(path)
        except OSError as error:
            raise TalosError(f"error creating temporary file: open {path}.part: {(error.strerror or '').lower()}") from None
        number = hashlib.sha256(content).hexdigest()[:8]
        info = f"snapshot info: hash {number}, revision {revision}, total keys {keys}, total size {len(content)}\n"
        return {"stdout": f'etcd snapshot saved to "{path}" ({len(content)} bytes)\n{info}'}


def _resource(node: str, namespace: str, type_: str, id_: str, spec: Object | str) -> str:
    metadata = {"created": "2026-01-10T13:30:00Z", "id": id_, "namespace": namespace, "owner": "", "phase": "running", "type": type_, "version": 1}
    return json.dumps({"metadata": metadata, "node": node, "spec": spec}, indent=4) + "\n"


# ---- options ----
# `talosctl`: which options each command has. Output and errors follow siderolabs/talos v1.12.3.

_API = {"talosconfig": VALUE, "nodes": VALUE, "endpoints": VALUE, "context": VALUE, "cluster": VALUE}
_OPTIONS: dict[str, dict[str, str]] = {
    "version": {"client": FLAG},
    "gen secrets": {"talos-version": VALUE, "output-file": VALUE},
    "gen config": {
        "with-secrets": VALUE, "talos-version": VALUE, "kubernetes-version": VALUE, "install-image": VALUE, "install-disk": VALUE, "with-docs": FLAG,
        "with-examples": FLAG, "config-patch": VALUE, "config-patch-control-plane": VALUE, "config-patch-worker": VALUE, "output-types": VALUE,
        "output": VALUE, "additional-sans": VALUE,
    },
    "validate": {"config": VALUE, "mode": VALUE, "strict": FLAG},
    "get": {**_API, "insecure": FLAG, "output": VALUE, "namespace": VALUE},
    "apply-config": {**_API, "insecure": FLAG, "file": VALUE, "dry-run": FLAG, "mode": VALUE},
    "patch": {**_API, "patch": VALUE, "dry-run": FLAG, "mode": VALUE},
    "bootstrap": _API,
    "kubeconfig": {**_API, "merge": FLAG},
    "list": _API,
    "service": _API,
    "etcd members": _API,
    "etcd leave": {**_API, STARTED: VALUE},
    "etcd remove-member": _API,
    "etcd snapshot": _API,
}  # fmt: skip
_SHORT = {"n": "nodes", "e": "endpoints", "i": "insecure", "o": "output", "f": "file", "c": "config", "m": "mode", "t": "output-types"}
_CHANGING = ("apply-config", "patch", "bootstrap", "etcd leave", "etcd remove-member")


def changes(world: Simulation, argv: Sequence[str]) -> bool:
    return "--dry-run" not in argv and _name(list(argv[1:])) in _CHANGING


def _name(words: list[str]) -> str:
    return " ".join(words[:2]) if words[:1] in (["gen"], ["etcd"]) else "".join(words[:1])


def talosctl(world: Simulation, argv: Sequence[str], stdin: str) -> Result:
    takes = world.latency("talosctl")
    try:
        name = _name(list(argv[1:]))
        arguments = _parse(name, argv)
        command = _Command(world, arguments, stdin)
        method: Callable[[], Result] = getattr(command, name.replace(" ", "_").replace("-", "_") + "_")
        return {"code": 0, "stdout": "", "stderr": "", "takes": takes, **method()}
    except (TalosError, UsageError) as error:
        return {"code": 1, "stdout": "", "stderr": f"{error}\n", "takes": takes}


def _parse(name: str, argv: Sequence[str]) -> Arguments:
    if name not in _OPTIONS:
        raise UsageError(f'unknown command "{name}" for "talosctl"')
    short = {**_SHORT, "o": "output-file"} if name == "gen secrets" else _SHORT
    return options.parse(argv[1 + len(name.split()) :], _OPTIONS[name], short)
