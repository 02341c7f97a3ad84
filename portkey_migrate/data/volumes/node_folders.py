"""The folders of K3s' nodes in which an app keeps data without a claim (`hostPath`). Each becomes a volume that is copied to a claim on Talos."""

from __future__ import annotations

import re
from collections.abc import Sequence

from portkey_migrate.apps.assignment.discovery_refusal import refuse
from portkey_migrate.apps.nodes.machine_data import data_folders, folders_left_behind, single_files
from portkey_migrate.apps.storage.nfs import overlap
from portkey_migrate.apps.storage.ways import Ways
from portkey_migrate.apps.workloads.members import Workload
from portkey_migrate.core.model import App, Plan, Volume
from portkey_migrate.core.model.ways import COPY, VolumeSettings

_SIZE = "10Gi"  # the objects do not say how much a folder holds
_LONGEST_NAME = 63


def read_node_folders(app: App, workloads: Sequence[Workload], plan: Plan | None, ways: Ways, *, copies: bool) -> list[Volume]:
    """A volume for each folder that the plan does not leave behind. Raises `Blocked` if one of them cannot be copied."""
    left_behind, users = folders_left_behind(app, plan), dict[str, list[Workload]]()
    for workload in workloads:
        for folder in data_folders(workload.pods):
            if folder not in left_behind:
                users.setdefault(folder, []).append(workload)
    return [_volume(app, folder, users[folder], ways, copies=copies) for folder in users]


def _volume(app: App, folder: str, users: Sequence[Workload], ways: Ways, *, copies: bool) -> Volume:
    uses, give_up = f"{users[0].name} uses the folder {folder} of its K3s node", f"leave-behind: [{folder}]"
    if not copies:
        refuse(app, f"{uses}, which its method does not copy", f"phases/apps.yaml: method: copy, or if the app does not need the files: {give_up}")
    names = {f"{workload.kind} {workload.namespace}/{workload.name}" for workload in users}
    nodes = {node for data in ways.node_folders if data.name == folder and data.user in names for node in data.machines}
    settings = app.volumes.get(folder, VolumeSettings())
    if settings.way not in ("", COPY):
        refuse(app, f"{uses}, so its way cannot be {settings.way}", f"phases/apps.yaml: volumes: {{{folder}: copy}}")
    if obstacle := _obstacle(app, folder, users, nodes) or _other_user(folder, names, nodes, ways):
        fix = f"put the files into a claim or on a share, or if the app does not need them: phases/apps.yaml: {give_up}"
        refuse(app, f"{uses}, which cannot be copied: {obstacle}", fix)
    namespace, claim = users[0].namespace, re.sub(r"[^a-z0-9]+", "-", f"{app.name}{folder}".lower())[-_LONGEST_NAME:].strip("-")
    return Volume(
        namespace=namespace,
        claim=claim,
        volume=f"pm-folder-{namespace}-{claim}",
        size=settings.size or _SIZE,
        storage_class="",
        way=COPY,
        folder=folder,
        node=min(nodes),
        target_class=settings.storage_class,
    )


def _obstacle(app: App, folder: str, users: Sequence[Workload], nodes: set[str]) -> str:
    """Why one claim cannot take the place of a folder; "" if it can."""
    if any(folder in single_files(workload.pods) for workload in users):
        return "it is a single file"
    if any(workload.kind == "DaemonSet" for workload in users):
        return "a DaemonSet has one on each node"
    if len(nodes) != 1:
        return f"it can be on any of {', '.join(sorted(nodes))}" if nodes else "its node is not known"
    if len({workload.namespace for workload in users}) > 1:
        return "Pods in several namespaces mount it"
    return "the app is installed on Talos already" if app.installed else ""


def _other_user(folder: str, names: set[str], nodes: set[str], ways: Ways) -> str:
    """Who sees the same files in another way. After a copy, they would no longer see each other's changes."""
    for data in ways.node_folders:
        is_own = data.name == folder and data.user in names
        if not is_own and not data.machines.isdisjoint(nodes) and overlap(f":{folder}", f":{data.name}"):
            return f"{data.user} mounts {'it too' if data.name == folder else data.name}"
    return ""
