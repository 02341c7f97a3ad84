"""Who else mounts the folders of a K3s node that an app's move copies (`hostPath`). No fence refuses their Pods."""

from collections.abc import Iterator

from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.cluster.workloads import is_on, owner_of
from portkey_migrate.core.model import AppInventory
from portkey_migrate.data.volumes.separate_copies import folder_access, is_agent_above
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.nodes.machine_data import MachineData, is_helper_of_local_path
from portkey_migrate.inspection.storage.folder_access import host_path_accesses
from portkey_migrate.inspection.storage.nfs import is_provisioner


def pods_in_folders(context: Context, inventory: AppInventory) -> Iterator[str]:
    """One sentence for each Pod of somebody else, in any namespace, that mounts one of the folders, a folder above it or one in it."""
    if not inventory.folders:
        return
    pods = context.list("source", "Pod")  # first, so that the Pods of the members need no request of their own
    own = {(member.namespace, pod["metadata"]["name"]) for member in inventory.members for pod in context.pods(member.ref("source"))}
    for pod in pods:
        namespace, name = pod["metadata"]["namespace"], pod["metadata"]["name"]
        if (namespace, name) not in own and not is_finished(pod) and not is_helper_of_local_path(pod):
            yield from _mounts(f"Pod {namespace}/{name}", " ".join(owner_of(pod)), pod["spec"], str(pod["spec"].get("nodeName")), inventory)


def cron_jobs_in_folders(context: Context, inventory: AppInventory) -> Iterator[str]:
    """The same for CronJobs, which have no Pod between their runs."""
    if not inventory.folders:
        return
    active = {f"CronJob {job['metadata']['namespace']}/{job['metadata']['name']}" for job in context.list("source", "CronJob") if is_on(job)}
    others = active - {f"{member.kind} {member.namespace}/{member.name}" for member in inventory.members}
    for owner in MachineData(context).owners if others else ():
        for node in sorted(owner.machines) if owner.what in others else ():
            yield from _mounts(owner.what, owner.what, owner.spec, node, inventory)


def _mounts(user: str, creator: str, pods: Object, node: str, inventory: AppInventory) -> Iterator[str]:
    """`creator`: the workload of `user`, which can be `user` itself."""
    folders = [folder_access(volume.folder, [volume.node], volume.namespace, ()) for volume in inventory.folders]
    for access in () if is_provisioner(pods) else host_path_accesses(creator, "", pods, [node]):
        if any((own.contains(access) or access.contains(own)) and not is_agent_above(access, own) for own in folders):
            yield f"{user} mounts {access.name} of node {node}"
