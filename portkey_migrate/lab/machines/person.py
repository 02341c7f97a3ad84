"""The simulated operator, who answers the questions of `migrate` and does what they ask for.

Reproduces facts/simplifications#machines.
"""

import re
from dataclasses import dataclass, field
from typing import Literal

from portkey_migrate.lab.initial_objects import INITIAL_WRITER, create_missing, create_storage
from portkey_migrate.lab.machines import talos
from portkey_migrate.lab.machines.machine import ISO
from portkey_migrate.lab.storage.volumes import DRIVER
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.home_repository import bootstrap

# ---- answers ----
# Answers the questions of `migrate` in a rehearsal.


@dataclass
class ScriptedAnswers:
    """The operator's answers."""

    confirms: bool = True
    confirms_typed: bool = True
    answers: dict[str, str] = field(default_factory=dict)  # part of a question → the answer to it, instead of yes

    def answer(self, question: str, kind: Literal["confirm", "confirm_typed", "answer"]) -> bool | str | None:
        """The answer to one of the three kinds of questions of an `OperatorPrompt`. For an open question, None means no answer."""
        if kind == "answer":
            return next((text for part, text in sorted(self.answers.items()) if part in question), "yes" if self.confirms else None)
        return self.confirms if kind == "confirm" else self.confirms_typed


# ---- actions ----
# The person who switches machines on and off, inserts a USB stick, sets up GitOps and Ceph, and changes DNS, when `migrate` asks for it.

_OFF = re.compile(r"Switch (\S+) off")
_FROM_ISO = re.compile(r"(?:Boot|Start) (\S+) from the Talos ISO")  # journals of earlier releases say "Start"
_FROM_DISK = re.compile(r"(?:boot|start) it from its K3s disk")
_SCREEN = re.compile(r"look at the screen of (\S+)\.")
_BOOT_ORDER = re.compile(r"put the disk with Talos first in the boot order of (\S+),")
_FLUX = re.compile(r"Does Flux on Talos have your GitRepository")
_CEPH = re.compile(r"Can Pods on Talos use volumes of your Ceph cluster")
_REVISION = re.compile(r"Do these Applications on Talos follow a revision .*: (.*)\?")
_NAMES = re.compile(r"Do all host names (?:point|lead) to the ingress on (Talos|K3s)")  # journals of earlier releases say "lead"


def act(world: Simulation, question: str) -> None:
    """Does what a question is about, before it is answered with yes."""
    machines = world.machines
    for name in [one for one in _OFF.findall(question) if one in machines.machines]:
        machines.power_off(name, clean=True)
        if _FROM_DISK.search(question):
            machines.power_on(name)
    for name in [one for one in _FROM_ISO.findall(question) if one in machines.machines]:
        machines.machines[name].boots_next = ISO  # chosen in the menu of its firmware
        machines.power_on(name)
    flux = world.environment.facts["clusters"].get("target", {}).get("flux")
    if _FLUX.search(question) and flux:
        for obj in bootstrap(flux["path"]):
            create_missing(world, "target", obj)
    if _CEPH.search(question):
        _connect_ceph(world, with_snapshots="VolumeSnapshotClass" in question)
    if asked := _REVISION.search(question):
        _follow_revision_of_talos(world, asked[1].split(", "))
    names = _NAMES.search(question)
    side = "target" if names is not None and names[1] == "Talos" else "source"
    if names is not None and side in world.environment.ingresses:
        dns, ingress = world.environment.dns, world.environment.ingresses[side]
        for pattern in dns.records:
            dns.point(pattern, next(iter(ingress.addresses(world)), dns.records[pattern]))
        world.environment.users.update(world)


def mend(world: Simulation, advice: str) -> None:
    """Does at the machines what the advice of a failed command asks for, and nothing else."""
    machines = world.machines
    for name in _BOOT_ORDER.findall(advice):
        machine = machines.machines[name]
        machines.power_off(name, clean=True)
        machine.boots[:0] = [volume for volume, disk in machine.disks.items() if disk.system == talos.NAME]
        machines.power_on(name)
    for name in _SCREEN.findall(advice):
        machine = machines.machines[name]
        if machines.system_of(machine).has_ssh:  # a VM that was rolled back runs K3s again
            continue
        machines.power_off(name, clean=False)
        machine.boots_next = "" if any(disk.system for disk in machine.disks.values()) else ISO
        machines.power_on(name)


def _connect_ceph(world: Simulation, *, with_snapshots: bool) -> None:
    target = world.environment.facts["clusters"]["target"]
    create_storage(world, "target", target)
    if with_snapshots and target.get("storage-class"):
        metadata = {"name": target["storage-class"], "annotations": {"snapshot.storage.kubernetes.io/is-default-class": "true"}}
        create_missing(world, "target", {"kind": "VolumeSnapshotClass", "metadata": metadata, "driver": DRIVER, "deletionPolicy": "Delete"})


def _follow_revision_of_talos(world: Simulation, applications: list[str]) -> None:
    revision = (world.environment.facts["clusters"]["target"].get("argocd") or {}).get("revision")
    for application in world.store.list("target", "Application"):
        namespace, name = application["metadata"]["namespace"], application["metadata"]["name"]
        if revision and name in applications:
            world.store.patch("target", "Application", namespace, name, {"spec": {"source": {"targetRevision": revision}}}, INITIAL_WRITER)
