"""The machines of the homes: how a test changes them, and each set of them that the tests of this folder have."""

from collections.abc import Callable, Sequence
from typing import NamedTuple

import yaml

from portkey_migrate.core.ports import CommandResult
from tests.homes.conftest import CASES
from tests.support.loaded_home import fresh_talos
from tests.support.manifests import manifest

PIS = {"attic": "Raspberry Pi 5 Model B Rev 1.0", "porch": "Raspberry Pi 4 Model B Rev 1.4"}
ODROID = "Hardkernel ODROID-N2Plus"
DENIED = CommandResult(255, "", "root@192.0.2.11: Permission denied (publickey).")


def as_boards(models):
    return lambda machine, line: f"bios\naarch64\n\n{models[machine]}\n" if "uname -m" in line and machine in models else None


def node(name, address="192.0.2.14", kernel="", annotations=None):
    status = {
        "addresses": [{"type": "InternalIP", "address": address}],
        "allocatable": {"cpu": "4", "memory": "8Gi", "pods": "110"},
        "conditions": [{"type": "Ready", "status": "True"}],
        "nodeInfo": {"architecture": "arm64" if kernel else "amd64", "kernelVersion": kernel, "kubeletVersion": "v1.34.3+k3s1"},
    }
    return manifest(f"Node//{name}", labels={"kubernetes.io/hostname": name}, annotations=annotations or {}, status=status)


def agent(name, address, memory):
    node = next(yaml.safe_load_all((CASES / "one-machine.yaml").read_text()))
    node["metadata"] = {"name": name, "labels": {"kubernetes.io/hostname": name, "kubernetes.io/arch": "amd64"}}
    node["status"]["addresses"][0]["address"] = address
    node["status"]["allocatable"]["memory"] = memory
    return node


def give_attic_32_bits(home):
    home.k3s.objects["Node", "", "attic"]["metadata"]["labels"]["kubernetes.io/arch"] = "arm"


def taint_cellar(home):
    home.k3s.objects["Node", "", "cellar"]["spec"] = {"taints": [{"key": "pc", "effect": "NoSchedule"}]}


def make_small(home, *machines):
    for name in machines:
        home.k3s.objects["Node", "", name]["status"]["allocatable"]["memory"] = "906Mi"


class Machines(NamedTuple):
    parts: Sequence  # for the fixture `load`
    ssh: Callable = as_boards({})
    change: Callable = lambda _home: None
    talos: Sequence = ()
    options: Sequence[str] = ()  # of `migrate init`
    strategies: Sequence[str] = ("rolling", "all-at-once")


#: tests/servers/conformance/test_homes.py gives each of them to a real API server.
MACHINES = {
    "one-pc": Machines(["one-machine"]),
    "three-pcs": Machines(["three-machines"]),
    "unequal-pcs": Machines(
        ["one-machine", agent("cellar", "192.0.2.12", "4Gi"), agent("porch", "192.0.2.13", "2Gi"), agent("shed", "192.0.2.14", "8Gi")]
    ),
    "small-pc": Machines(["one-machine", agent("cellar", "192.0.2.12", "8Gi"), agent("porch", "192.0.2.13", "1472Mi")]),
    "boards": Machines(["boards"], as_boards(PIS)),
    "board-of-32-bits": Machines(["boards"], change=give_attic_32_bits),
    "tainted-pc": Machines(["boards"], change=taint_cellar),
    "one-small-machine": Machines(["boards"], change=lambda home: make_small(home, "cellar")),
    "two-small-machines": Machines(["boards"], change=lambda home: make_small(home, "cellar", "porch")),
    "retired-board": Machines(["boards"], as_boards({"porch": ODROID}), options=["--retire", "porch"], strategies=["rolling"]),
    "stated-board": Machines(["boards"], as_boards({"porch": "Rockchip RK3588 Board"}), options=["--board", "porch=rock5b"]),
    "unread-board": Machines(["three-machines", node("shelf", kernel="6.8.0-1017-raspi")], lambda machine, _: DENIED if machine == "shelf" else None),
    "name-with-dots": Machines(["boards", node("shelf.home.arpa")]),
    "machine-behind-a-vpn": Machines(["boards", node("shelf", "100.70.1.2")], lambda *_: DENIED),
    "one-pc-and-talos": Machines(["one-machine"], talos=fresh_talos(), strategies=["rolling"]),
    "three-pcs-and-talos": Machines(["three-machines"], talos=fresh_talos(), strategies=["rolling"]),
    "boards-and-talos": Machines(["boards"], talos=fresh_talos(), strategies=["rolling"]),
}
