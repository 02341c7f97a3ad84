"""The world portkey-start with machines that boot the Talos ISO, and an operator with a shell."""

import pickle
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any

import yaml

from portkey_migrate.lab.machines.machine import ISO, Disk, Machine, Machines
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds import catalog as worlds
from portkey_migrate.lab.worlds.hardware import SYSTEMS
from tests.support.lab_time import LabTime

ENDPOINT = "https://192.168.0.99:6443"
MACHINES = {
    "metal1": ("bc:24:11:1f:7d:4c", "192.168.0.12"),
    "metal2": ("bc:24:11:fb:35:66", "192.168.0.13"),
    "metal3": ("bc:24:11:00:00:14", "192.168.0.14"),
}


@cache
def _world(seed: int) -> bytes:
    """Loading a copy is faster than building the world for each test."""
    return pickle.dumps(worlds.make("portkey-start", seed))


class Shell(LabTime):
    """Runs commands in the lab, and waits until they have ended."""

    def __init__(self, folder: Path, seed: int = 1) -> None:
        self.world: Simulation = pickle.loads(_world(seed))  # noqa: S301 (created by this module)
        self.folder = folder
        machines = self.world.machines = Machines(self.world, SYSTEMS)
        for name, (mac, address) in MACHINES.items():
            disk = Disk(f"local-lvm:vm-{name}-disk-1", 50)
            machines.machines[name] = Machine(name, mac, address, disks={disk.volume: disk}, boots=[disk.volume, ISO], on=False)

    def __call__(self, *argv: str, stdin: str = "") -> dict[str, Any]:
        result = self.world.commands[argv[0]](self.world, argv, stdin)
        while "then" in result:
            self.wait(result["takes"])
            result = self.world.commands[argv[0]](self.world, result["then"], stdin)
        self.wait(result["takes"])
        return result

    def ok(self, *argv: str, stdin: str = "") -> str:
        result = self(*argv, stdin=stdin)
        assert result["code"] == 0, result["stderr"]
        return str(result["stdout"])

    def error(self, *argv: str, stdin: str = "") -> str:
        result = self(*argv, stdin=stdin)
        assert result["code"] == 1, result
        assert result["stdout"] == ""
        return str(result["stderr"]).strip()

    def wait_for(self, condition: Callable[[], bool], within: float = 900.0) -> None:
        end = self.world.now + within
        while not condition():
            assert self.world.now < end, "the condition did not become true"
            self.wait(1.0)

    # ---- Talos ----

    def auth(self, machine: str) -> list[str]:
        address = MACHINES[machine][1]
        return ["--talosconfig", str(self.folder / "talosconfig"), "--endpoints", address, "--nodes", address]

    def stage(self, machine: str) -> str:
        one = self.world.talos.running.get(machine)
        return one.stage if one else ""

    def generate_secrets(self) -> None:
        (self.folder / "secrets.yaml").write_text(self.ok("talosctl", "gen", "secrets", "--talos-version", "v1.12.3", "--output-file", "-"))
        secrets = ["--with-secrets", str(self.folder / "secrets.yaml"), "--talos-version", "v1.12.3"]
        text = self.ok("talosctl", "gen", "config", "portkey", ENDPOINT, *secrets, "--output-types", "talosconfig", "--output", "-")
        (self.folder / "talosconfig").write_text(text)

    def config(self, machine: str, kind: str = "controlplane", *, takes_pods: bool = True) -> str:
        patch: list[dict[str, Any]] = [{"apiVersion": "v1alpha1", "kind": "HostnameConfig", "hostname": machine, "auto": "off"}]
        if kind == "controlplane":
            patch += [
                {"cluster": {"allowSchedulingOnControlPlanes": takes_pods, "network": {"cni": {"name": "none"}}}},
                {"apiVersion": "v1alpha1", "kind": "Layer2VIPConfig", "name": "192.168.0.99", "link": "ens18"},
            ]
        option = "--config-patch-control-plane" if kind == "controlplane" else "--config-patch-worker"
        return self.ok(
            "talosctl", "gen", "config", "portkey", ENDPOINT, "--with-secrets", str(self.folder / "secrets.yaml"), "--talos-version", "v1.12.3",
            "--kubernetes-version", "v1.35.0", "--install-image", "factory.talos.dev/x:v1.12.3", "--install-disk", "/dev/sda", "--with-docs=false",
            "--with-examples=false", option, "@/dev/stdin", "--output-types", kind, "--output", "-", stdin=yaml.safe_dump_all(patch),
        )  # fmt: skip

    def install(self, machine: str, kind: str = "controlplane", *, takes_pods: bool = True) -> None:
        """From the powered-off machine to Talos on its disk."""
        self.world.machines.power_on(machine)
        self.wait_for(lambda: self.stage(machine) == "maintenance")
        apply = ["apply-config", "--insecure", "--nodes", MACHINES[machine][1], "--file", "/dev/stdin"]
        self.ok("talosctl", *apply, stdin=self.config(machine, kind, takes_pods=takes_pods))
        talos = self.world.talos
        self.wait_for(lambda: machine in talos.running and talos.running[machine].answers and talos.running[machine].stage in ("booting", "running"))

    def bootstrap(self, machine: str = "metal2") -> None:
        self.ok("talosctl", "bootstrap", *self.auth(machine))
        self.wait_for(lambda: "target.lab" in self.world.hosts)

    def members(self, machine: str = "metal2") -> dict[str, str]:
        """The members as one control plane lists them: host name → whether it is a learner."""
        rows = [line.split() for line in self.ok("talosctl", "etcd", "members", *self.auth(machine)).splitlines()[1:]]
        return {row[2]: row[-1] for row in rows}

    def node(self, name: str) -> Any:
        return self.world.store.get("target", "Node", "", name)
