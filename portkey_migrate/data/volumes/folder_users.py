"""Who else mounts the folders of a K3s node that an app's move copies (`hostPath`). No fence refuses their Pods."""

from __future__ import annotations

from collections.abc import Iterator

from portkey_migrate.apps.nodes.machine_data import OF_LOCAL_PATH, MachineData, data_folders
from portkey_migrate.apps.storage.nfs import overlap
from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.cluster.workloads import is_on
from portkey_migrate.core.model import AppInventory


def pods_in_folders(context: Context, inventory: AppInventory) -> Iterator[str]:
    """One sentence for each Pod of somebody else, in any namespace, that mounts one of the folders, a folder above it or one in it."""
    if not inventory.folders:
        return
    pods = context.list("source", "Pod")  # first, so that the Pods of the members need no request of their own
    own = {(member.namespace, pod["metadata"]["name"]) for member in inventory.members for pod in context.pods(member.ref("source"))}
    for pod in pods:
        namespace, name = pod["metadata"]["namespace"], pod["metadata"]["name"]
        if (namespace, name) not in own and not is_finished(pod) and not name.startswith(OF_LOCAL_PATH):
            for folder in data_folders(pod["spec"]):
                yield from _mounts(f"Pod {namespace}/{name}", folder, str(pod["spec"].get("nodeName")), inventory)


def cron_jobs_in_folders(context: Context, inventory: AppInventory) -> Iterator[str]:
    """The same for CronJobs, which have no Pod between their runs."""
    if not inventory.folders:
        return
    active = {f"CronJob {job['metadata']['namespace']}/{job['metadata']['name']}" for job in context.list("source", "CronJob") if is_on(job)}
    others = active - {f"{member.kind} {member.namespace}/{member.name}" for member in inventory.members}
    for data in MachineData(context).node_folders() if others else ():
        for node in sorted(data.machines) if data.user in others else ():
            yield from _mounts(data.user, data.name, node, inventory)


def _mounts(user: str, folder: str, node: str, inventory: AppInventory) -> Iterator[str]:
    if any(overlap(f"{node}:{folder}", f"{volume.node}:{volume.folder}") for volume in inventory.folders):
        yield f"{user} mounts {folder} of node {node}"
