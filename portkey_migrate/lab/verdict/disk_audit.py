"""Finds data that was on a machine of K3s when that machine got Talos, and that has no copy; likewise for a destroyed Talos disk."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from portkey_migrate.lab.machines import machines_of
from portkey_migrate.lab.machines.talos import talos_of
from portkey_migrate.lab.storage.exports import exports
from portkey_migrate.lab.storage.folders import place

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation


def lost_data(world: Simulation, left_behind: Mapping[str, Collection[str]]) -> Iterator[str]:
    """`left_behind`: what the plan gives up, as in `leave-behind`."""
    machines = machines_of(world).machines.values() if "machines" in world.parts else ()
    converted = {key: machine.name for machine in machines if machine.running == "talos" for key in (machine.name, machine.address) if key}
    if not converted:
        return
    exported = {snapshot.host for repository in exports(world).repositories.values() for snapshot in repository.snapshots}
    for volume in world.store.list("source", "PersistentVolume"):
        machine, claim = converted.get(_holder(volume)), volume["spec"].get("claimRef") or {}
        namespace, name = claim.get("namespace", ""), claim.get("name", "")
        is_named = f"{namespace}/{name}" in left_behind.get("claims", ()) or volume["metadata"]["name"] in left_behind.get("volumes", ())
        has_copy = name.startswith("pm-") or f"{namespace}.{name}" in exported or _has_own_volume_on_target(world, namespace, name, volume)
        if machine and not is_named and not has_copy:
            yield f"{machine} runs Talos, and the data of claim {namespace}/{name} was only on that machine"
    for workload in (found for kind in ("Deployment", "StatefulSet") for found in world.store.list("source", kind)):
        for share in (volume["nfs"] for volume in workload["spec"]["template"]["spec"].get("volumes") or () if "nfs" in volume):
            folder = f"{share['server']}:{share['path']}"
            if share["server"] in converted and folder not in left_behind.get("nfs", ()):
                yield f"{converted[share['server']]} runs Talos, and the NFS folder {folder} was only on that machine"


def destroyed_volumes(world: Simulation) -> Iterator[str]:
    """Local volumes of Talos whose disk is gone, although its VM still exists. A VM is deleted only if the operator has agreed to that."""
    pve: Any = world.parts.get("pve")
    for vm in pve.vms.values() if pve is not None else ():
        present = {value.partition(",")[0] for value in vm.config.values()}
        for name, stopped in talos_of(world).stopped_disks.items() if "talos" in world.parts else ():
            if stopped.volumes and f":vm-{vm.vmid}-" in name and name not in present:
                yield f"{name} was destroyed with the volumes {', '.join(stopped.volumes)} on it"


def disks_worth_keeping(world: Simulation) -> set[str]:
    """The Talos disks that a rollback may leave behind: they have volumes, or their cluster could not tell."""
    stopped_disks = talos_of(world).stopped_disks if "talos" in world.parts else {}
    return {name for name, stopped in stopped_disks.items() if stopped.volumes or not stopped.is_known}


def _holder(volume: Mapping[str, Any]) -> str:
    """The name or the address of the machine that has the data of a PersistentVolume."""
    return str(volume["spec"].get("nfs", {}).get("server") or place(dict(volume)).partition(":")[0])


def _has_own_volume_on_target(world: Simulation, namespace: str, name: str, original: Mapping[str, Any]) -> bool:
    claim = world.store.get("target", "PersistentVolumeClaim", namespace, name) or {}
    volume = world.store.get("target", "PersistentVolume", "", claim.get("spec", {}).get("volumeName", ""))
    return volume is not None and ("nfs" not in volume["spec"] or volume["spec"]["nfs"] != original["spec"].get("nfs"))
