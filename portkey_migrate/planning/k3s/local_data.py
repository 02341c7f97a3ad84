"""The data of apps that is a folder on one machine of K3s, and whether a relocation could take it to another one."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from portkey_migrate.core.cluster.context import is_finished
from portkey_migrate.core.cluster.names import DNS_PORT
from portkey_migrate.core.cluster.workloads import claims_of_pods, pod_spec
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.ways import COPY
from portkey_migrate.data.discovery import Mount, volume_of
from portkey_migrate.data.relocation.obstacles import (
    has_restarting_owner,
    pulls_at_each_start,
    repel_each_other,
    reused_path_pattern,
    why_pod_stays,
    why_spec_stays,
    why_volume_stays,
)
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import CLAIM, Object
from portkey_migrate.inspection.nodes.machine_data import CLAIMS, Data, MachineData, data_folders
from portkey_migrate.inspection.nodes.node_liveness import claims_of
from portkey_migrate.inspection.nodes.placement import device_of, quantity
from portkey_migrate.inspection.storage.folder_access import FolderAccesses
from portkey_migrate.planning.k3s.machines import Machine
from portkey_migrate.systems.kube.volume_place import path_of


class LocalData(NamedTuple):
    """One claim or one `hostPath`."""

    app: str
    mount: Mount
    machine: str
    is_on_card: bool
    can_leave_on_k3s: bool
    can_return_on_talos: bool
    needs_a_change: bool = False  # its task would first ask the owner for one
    repelled_by: frozenset[str] = frozenset()  # the machines with a Pod beside which one of its own may not run

    @property
    def is_claim(self) -> bool:
        return not self.mount.name.startswith("/")

    @property
    def size(self) -> float:
        """That of its claim. Nothing is measured."""
        return quantity(self.mount.size)


def local_data(assignment: Assignment, mounts: Sequence[Mount], machines: Sequence[Machine]) -> Iterator[LocalData]:
    """Only what the move of an app can copy."""
    copied = {mount.name: mount for mount in mounts if mount.apps and mount.way == COPY}
    by_name = {machine.name: machine for machine in machines}
    found = {(data.name, *data.machines): data for data in MachineData(assignment.index).on_machines() if data.is_local and data.name in copied}
    pods = [pod for pod in assignment.index.list("source", "Pod") if not is_finished(pod)]
    classes = assignment.index.list("source", "StorageClass")
    accesses = FolderAccesses(assignment.index)
    for (name, machine), data in found.items():
        if machine not in by_name:
            continue
        users = [pod for pod in pods if _mounts(pod, data)]
        volume = volume_of(assignment, ObjectKey(CLAIM, *name.split("/"))) if data.key == CLAIMS else {}
        specs = [*(pod["spec"] for pod in users), *_specs_of_cron_jobs(assignment, data)]
        has_fixed_name = bool(volume) and bool(reused_path_pattern(volume, classes))
        is_stuck = any(why_pod_stays(pod) or not pod["spec"].get("nodeName") for pod in users) or any(map(why_spec_stays, specs))
        repelling = _repelling_pods(users, pods)
        needs_its_dns = _pulls_without_dns(assignment, copied[name].apps[0], specs)
        can_restart = all(has_restarting_owner(pod) and not device_of(pod) for pod in users)
        yield LocalData(
            app=copied[name].apps[0],
            mount=copied[name],
            machine=machine,
            is_on_card=_is_on_card(by_name[machine], path_of(volume) if volume else name),
            can_leave_on_k3s=bool(volume) and not (why_volume_stays(volume, classes, accesses) or has_fixed_name or is_stuck),
            # On Talos, a Pod that repels this one can have started on its machine.
            can_return_on_talos=can_restart and not (has_fixed_name or repelling or needs_its_dns),
            needs_a_change=needs_its_dns,
            repelled_by=frozenset(pod["spec"].get("nodeName", "") for pod in repelling),
        )


def _specs_of_cron_jobs(assignment: Assignment, data: Data) -> list[Object]:
    """They have no Pod between their runs."""
    namespace, _, claim = data.name.partition("/")
    cron_jobs = assignment.index.list("source", "CronJob", namespace) if data.key == CLAIMS else ()
    return [pod_spec("CronJob", cron_job) for cron_job in cron_jobs if claim in claims_of_pods("CronJob", cron_job, 1)[0]]


def _repelling_pods(users: Sequence[Object], pods: Sequence[Object]) -> list[Object]:
    with_rules = [pod for pod in pods if "affinity" in pod["spec"]]
    found: list[Object] = []
    for user in users:
        others = pods if "affinity" in user["spec"] else with_rules
        found += (other for other in others if other is not user and repel_each_other(user, other))
    return found


def _pulls_without_dns(assignment: Assignment, app: str, specs: Sequence[Object]) -> bool:
    ports = [*(value_at(assignment.objects[key], "spec.ports") or ()) for key in assignment.apps[app].of_kind("Service")]
    return any(port["port"] == DNS_PORT for port in ports) and any(map(pulls_at_each_start, specs))


def _mounts(pod: Object, data: Data) -> bool:
    return data.name in (*(f"{pod['metadata']['namespace']}/{claim}" for claim in claims_of(pod)), *data_folders(pod["spec"]))


def _is_on_card(machine: Machine, path: str) -> bool:
    """A board whose disks were not read is taken to have only its card."""
    holders = []
    for disk in machine.facts.hardware.disks:
        holders += [(len(mount), disk.name) for mount in disk.mounts if f"{path}/".startswith(f"{mount.rstrip('/')}/")]
    return "mmcblk" in max(holders)[1] if holders else bool(machine.possible_boards)
