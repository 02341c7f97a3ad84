"""`talosctl`: the commands that talk to a machine, and the options of all commands.

Reproduces facts/talos#output-of-talosctl, facts/talos#the-right-machine, facts/talos#bootstrap-once and
facts/talos#talosctl-has-the-version-of-the-machines.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import yaml

from portkey_migrate.lab.commands import command_line as options
from portkey_migrate.lab.commands.command_line import FLAG, VALUE, CommandError, Object, Result, outcome
from portkey_migrate.lab.commands.talosctl_files import Command, Generator, rpc_error
from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.initial_objects import kubeconfig_text, token
from portkey_migrate.lab.machines import k3s_commands, talos_config
from portkey_migrate.lab.machines.machine import Machine
from portkey_migrate.lab.machines.talos import VERSION, Running
from portkey_migrate.lab.machines.talos_config import Config, ConfigError

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

# ---- commands ----
# The commands of `talosctl` that talk to a machine.
# A machine in maintenance mode answers everybody, but only `--insecure` requests. A configured one answers only clients of its own cluster.

#: An option of the lab: when a command that tries again has started.
STARTED = "lab-started"
_STICK = "/dev/sdz"
_LEAVE_INTERVAL, _LEAVE_TIMEOUT = 10.0, 300.0


class Requests(Command):
    def version_(self) -> Result:
        return {"stdout": f"Client:\n\tTag:         {VERSION}\n\tOS/Arch:     linux/amd64\n"}

    def _node(self) -> Running:
        """The machine that the command talks to. It accepts only a client of its own cluster, or any client in maintenance mode."""
        if not self.arguments.get("nodes"):
            raise CommandError("nodes are not set for the command: please use `--nodes` flag")
        address = self.arguments.get("endpoints") or self.arguments.get("nodes")
        insecure, one = self.arguments.on("insecure"), self.talos.at(address)
        failed = 'connection error: desc = "transport: {}"'
        if one is None:
            dial = f"Error while dialing: dial tcp {address}:50000: connect: no route to host"
            raise CommandError(rpc_error("Unavailable", failed.format(dial)))
        if not self.talos.has_certificate(one):
            raise CommandError(rpc_error("Unavailable", failed.format(f"Error while dialing: dial tcp {address}:50000: connect: connection refused")))
        if insecure and one.config is not None:
            raise CommandError(rpc_error("Unavailable", failed.format("authentication handshake failed: remote error: tls: certificate required")))
        if insecure:
            return one
        authority = "" if one.config is None else one.config.machine["ca"]["crt"]
        if self._authority_of_client() != authority:
            why = "authentication handshake failed: tls: failed to verify certificate: x509: certificate signed by unknown authority"
            raise CommandError(rpc_error("Unavailable", failed.format(why)))
        return one

    def _authority_of_client(self) -> str:
        file = self.arguments.get("talosconfig") or str(Path.home() / ".talos" / "config")
        config = yaml.safe_load(self._read(file)) or {}
        name = self.arguments.get("context") or config.get("context", "")
        if name not in config.get("contexts", {}):
            raise CommandError(f'failed to determine endpoints: context "{name}" is not defined in the client configuration')
        return str(config["contexts"][name]["ca"])

    def get_(self) -> Result:
        """One JSON document after the other. Of a resource, the lab has only the `spec`."""
        kind = "".join(self.arguments.words[:1]).lower()
        one = self._node()
        resources: dict[str, Callable[[Running], Sequence[Object | str]]] = {
            "machinestatus": self._machine_status, "links": self._links,
            "addresses": self._addresses, "platformmetadata": self._platform, "disks": self._disks, "discoveredvolumes": self._volumes,
            "systemdisk": self._system_disk, "machineconfig": self._configuration,
            "secretstatuses": self._secrets_status, "members": self._discovered,
            "timestatus": lambda _: [{"synced": True}],
            "timeservers": lambda _: [{"timeServers": ["time.cloudflare.com"]}],
        }  # fmt: skip
        if kind not in resources:
            raise CommandError(rpc_error("NotFound", f'resource "{kind}" is not registered'))
        if self.arguments.get("output") != "json":
            raise CommandError("the lab prints resources only as JSON")
        return {"stdout": "".join(json.dumps({"spec": spec}, indent=4) + "\n" for spec in resources[kind](one))}

    def _machine_status(self, one: Running) -> list[Object]:
        lacks_etcd = one.config is not None and one.config.is_control_plane and self.talos.cluster_of(one) is None
        return [{"stage": one.stage, "status": {"ready": one.stage in ("maintenance", "running") and not lacks_etcd}}]

    def _platform(self, one: Running) -> list[Object]:
        """VMs start from a nocloud ISO, which Proxmox gives an address, and other machines from a metal one (facts/talos#platforms)."""
        return [{"platform": "nocloud" if self._machine(one).cloud_init else "metal"}]

    def _links(self, one: Running) -> list[Object]:
        links = (("ether", "dummy", "8a:11:22:33:44:55"), ("ether", "", self._machine(one).mac.lower()), ("loopback", "", "00:00:00:00:00:00"))
        return [{"type": type_, "kind": kind, "hardwareAddr": mac, "permanentAddr": mac} for type_, kind, mac in links]

    def _addresses(self, one: Running) -> list[Object]:
        """The machine's network and the local one. The lab's networks have 256 addresses."""
        own = [{"address": f"{address}/24", "linkName": k3s_commands.CARD} for address in self.talos.addresses(one)]
        return [{"address": "127.0.0.1/8", "linkName": "lo"}, *own]

    def _disks(self, one: Running) -> list[Object]:
        machine = self._machine(one)
        out: list[Object] = [{"dev_path": "/dev/loop0", "size": 75_853_824, "readonly": True}]
        for device, disk in self.talos.devices(machine).items():
            serial = k3s_commands.disk_serial(machine, disk)
            identity = {"symlinks": [k3s_commands.link(machine, disk)], **({"serial": serial} if serial else {})}
            out.append({"dev_path": device, "size": disk.gib * 1024**3, "model": k3s_commands.disk_model(disk), **identity})
        if self._has_stick(one):
            out.append({"dev_path": _STICK, "size": 16 * 10**9, "model": "Flash Drive", "transport": "usb"})
        if "iso" in machine.boots:
            out.append({"dev_path": "/dev/sr0", "size": 325_058_560, "cdrom": True, "model": "QEMU DVD-ROM", "transport": "ata"})
        return [{"readonly": False, "cdrom": False, **disk} for disk in out]

    def _has_stick(self, one: Running) -> bool:
        """A machine that is no VM gets the ISO on a USB stick."""
        return one.config is None and "iso" not in self._machine(one).boots

    def _volumes(self, one: Running) -> list[Object]:
        found: list[Object] = [{"dev_path": _STICK, "type": "disk", "name": "iso9660", "label": "TALOS_V1_12_3"}] if self._has_stick(one) else []
        for device, disk in self.talos.devices(self._machine(one)).items():
            found.append({"dev_path": device, "type": "disk", "name": "gpt" if disk.system else ""})
            if disk.system:
                found.append({"dev_path": f"{device}1", "type": "partition", "parent_dev_path": device, "name": "xfs"})
        return found

    def _system_disk(self, one: Running) -> list[Object]:
        if one.stage in ("maintenance", "installing"):
            return []
        found = next((device for device, disk in self.talos.devices(self._machine(one)).items() if disk is self.talos.disk(one)), "")
        return [{"diskID": Path(found).name, "devPath": found}]

    def _configuration(self, one: Running) -> list[str]:
        return [talos_config.dump(one.config.documents)] if one.config else []

    def _discovered(self, running: Running) -> list[Object]:
        members = cluster.etcd.members.values() if (cluster := self.talos.cluster_of(running)) else ()
        return [{"hostname": member.name} for member in members]

    def _secrets_status(self, running: Running) -> list[Object]:
        return [{"ready": True, "version": str(running.secrets_version)}]

    def _machine(self, one: Running) -> Machine:
        return self.talos.machines.machines[one.machine]

    def apply_config_(self) -> Result:
        text, one = self._read(self.arguments.get("file")), self._node()
        failed = "error applying new configuration: "
        try:
            config = Config(talos_config.parse(text))
            config.validate()
        except ConfigError as error:
            raise CommandError(failed + rpc_error("InvalidArgument", f"configuration validation failed: {error}")) from None
        if one.config is not None:
            raise CommandError("the lab changes no configuration of an installed machine: not built yet")
        if self.talos.disk_named(self._machine(one), config.install_disk) is None:
            one.stage = "maintenance"  # the installation fails, and the machine tries again for ever
            return {}
        self.talos.install(one, config)
        return {}

    def patch_(self) -> Result:
        """Reproduces facts/talos#a-second-virtual-address."""
        one = self._node()
        if self.arguments.words != ["machineconfig"] or self.arguments.get("mode") != "no-reboot" or one.config is None:
            raise CommandError("the lab patches only the configuration of an installed machine, without a restart: not built yet")
        try:
            config = Config(talos_config.patched(one.config.documents, talos_config.parse(self._read(self.arguments.get("patch").removeprefix("@")))))
            config.validate()
        except ConfigError as error:
            raise CommandError(rpc_error("InvalidArgument", f"configuration validation failed: {error}")) from None
        if self.arguments.on("dry-run"):
            return {"stderr": "Dry run summary:\nApplied configuration without a reboot (skipped in dry-run).\n"}
        one.config = config
        if (disk := self.talos.disk(one)) is not None:
            disk.content["config"] = config.documents
        self.talos.renew_certificates(one)
        return {"stderr": "Applied configuration without a reboot\n"}

    def bootstrap_(self) -> Result:
        one, failed = self._node(), "error executing bootstrap: "
        if one.stage not in ("booting", "running") or one.config is None:
            raise CommandError(failed + rpc_error("FailedPrecondition", "bootstrap is not available yet"))
        if not one.config.is_control_plane:
            raise CommandError(failed + rpc_error("FailedPrecondition", "bootstrap can only be performed on a control plane node"))
        if self.talos.has_etcd_data(one):
            raise CommandError(failed + rpc_error("AlreadyExists", "etcd data directory is not empty"))
        if not self.talos.member_of(one):
            self.talos.bootstrap(one)
        return {}

    def kubeconfig_(self) -> Result:
        one = self._control_plane("kubeconfig", "error copying: ")
        config = one.config
        assert config is not None  # noqa: S101 (a control plane has one)
        name, endpoint = str(config.cluster["clusterName"]), config.endpoint
        cluster = self.talos.cluster_of(one)
        side = cluster.name if cluster else next(iter(environment_of(self.world).facts["clusters"]))
        environment_of(self.world).contexts[f"admin@{name}"] = endpoint.removeprefix("https://").partition(":")[0]
        server = {"certificate-authority-data": config.authority, "server": endpoint}
        return self._output("".join(self.arguments.words), kubeconfig_text({f"admin@{name}": (server, token(self.world, side))}))

    def _control_plane(self, api: str, prefix: str) -> Running:
        one = self._node()
        if one.config is None or not one.config.is_control_plane:
            raise CommandError(prefix + rpc_error("Unimplemented", f"{api} is only available on control plane nodes"))
        return one

    # ---- etcd ----

    def service_(self) -> Result:
        running = self._node()
        state, event = ("Running", "Health check successful") if self.talos.has_etcd_data(running) else ("Preparing", "Running pre state")
        if not self.talos.member_of(running) and self.world.now > running.joins_until:
            state, event = "Failed", "Failed to run pre stage: failed to build initial etcd cluster"
        head = ["NODE", "SERVICE", "STATE", "HEALTH", "LAST CHANGE", "LAST EVENT"]
        return {"stdout": options.table([head, [self.arguments.get("nodes"), "etcd", state, "?", "1s ago", event]])}

    def list_(self) -> Result:
        one, path = self._node(), next(iter(self.arguments.words), "/")
        if path.rstrip("/") != "/var/lib/etcd":
            raise CommandError(f"the lab has no folder {path}: not built yet")
        if not self.talos.has_etcd_data(one):
            raise CommandError("error fetching logs: " + rpc_error("Unknown", f"lstat {path}: no such file or directory"))
        node = self.arguments.get("nodes")
        return {"stdout": options.table([["NODE", "NAME"], [node, "."], [node, "member"]])}

    def _etcd(self, api: str, prefix: str) -> tuple[Running, Any]:
        """A control plane with its etcd. Raises the error of one that has none."""
        one = self._control_plane(api, prefix)
        cluster, id_ = self.talos.cluster_of(one), self.talos.member_of(one)
        if cluster is None or id_ not in cluster.etcd.members or not self.talos.has_etcd_data(one):
            dial = "dial tcp 127.0.0.1:2379: connect: connection refused"
            raise CommandError(
                prefix + rpc_error("DeadlineExceeded", f'latest balancer error: last connection error: connection error: desc = "{dial}"')
            )
        return one, cluster.etcd

    def etcd_members_(self) -> Result:
        _, etcd = self._etcd("member list", "error getting members: ")
        if not etcd.accepts_writes(self.world.now):
            raise CommandError("error getting members: " + rpc_error("Unavailable", "etcdserver: no leader"))
        node, rows = self.arguments.get("nodes"), [["NODE", "ID", "HOSTNAME", "PEER URLS", "CLIENT URLS", "LEARNER"]]
        for one in sorted(etcd.members.values(), key=lambda member: member.id):
            client = one.address.replace(":2380", ":2379") if one.joined else ""
            rows.append([node, one.id, one.name if one.joined else "", one.address, client, str(one.learner).lower()])
        return {"stdout": options.table(rows)}

    def etcd_leave_(self) -> Result:
        one, _ = self._etcd("etcd leave", "")
        try:
            self.talos.leave(one)
        except Exception as error:  # noqa: BLE001 (the errors of etcd, whose module is loaded at run time)
            started = float(self.arguments.get(STARTED) or self.world.now)
            if "unhealthy cluster" in str(error) and self.world.now < started + _LEAVE_TIMEOUT:
                own = ["talosctl", "etcd", "leave", *(f"--{name}={values[-1]}" for name, values in self.arguments.options.items() if name != STARTED)]
                return {"takes": _LEAVE_INTERVAL, "then": [*own, f"--{STARTED}={started}"]}
            raise CommandError(rpc_error("Unknown", f"failed to leave cluster: {error}")) from None
        return {}

    def etcd_remove_member_(self) -> Result:
        _, etcd = self._etcd("etcd remove member", "")
        id_ = next(iter(self.arguments.words), "")
        if id_ not in etcd.members:
            raise CommandError(rpc_error("NotFound", "etcdserver: member not found"))
        try:
            etcd.remove(self.world.now, id_)
        except Exception as error:  # noqa: BLE001 (as above)
            raise CommandError(rpc_error("Unknown", f"failed to remove member: {error}")) from None
        return {}

    def etcd_snapshot_(self) -> Result:
        self._etcd("etcd snapshot", "error reading file: ")
        path = Path("".join(self.arguments.words))
        try:
            path.touch(mode=0o600)
            size = path.write_text("An etcd snapshot of the lab.\n", encoding="utf-8")
        except OSError as error:
            raise CommandError(f"error creating temporary file: open {path}.part: {(error.strerror or '').lower()}") from None
        return {"stdout": f'etcd snapshot saved to "{path}" ({size} bytes)\n'}


# ---- options ----
# `talosctl`: which options each command has. Output and errors follow siderolabs/talos v1.12.3.

_API = {"talosconfig": VALUE, "nodes": VALUE, "endpoints": VALUE, "context": VALUE}
_OPTIONS: dict[str, dict[str, str]] = {
    "version": {"client": FLAG},
    "gen secrets": {"talos-version": VALUE, "output-file": VALUE},
    "gen config": {
        "with-secrets": VALUE, "talos-version": VALUE, "kubernetes-version": VALUE, "install-image": VALUE, "install-disk": VALUE, "with-docs": FLAG,
        "with-examples": FLAG, "config-patch": VALUE, "config-patch-control-plane": VALUE, "config-patch-worker": VALUE, "output-types": VALUE,
        "output": VALUE,
    },
    "validate": {"config": VALUE, "mode": VALUE},
    "get": {**_API, "insecure": FLAG, "output": VALUE},
    "apply-config": {**_API, "insecure": FLAG, "file": VALUE},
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
_CHANGING = ("apply-config", "patch", "bootstrap", "etcd leave", "etcd remove-member")


class _Command(Generator, Requests):
    """All commands."""


def changes(argv: Sequence[str]) -> bool:
    return "--dry-run" not in argv and " ".join(argv[1:3]).startswith(_CHANGING)


def talosctl(world: Simulation, argv: Sequence[str], stdin: str) -> Result:
    def run() -> Result:
        name, arguments = options.parse_command(argv, _OPTIONS, {}, {})
        return dict(getattr(_Command(world, arguments, stdin), name.replace(" ", "_").replace("-", "_") + "_")())

    return outcome(world.latency("talosctl"), run)
