"""What `migrate init` asks and says about the folders of nodes. Only the machine knows on which disk a folder is."""

import re
from collections.abc import Iterator
from typing import NamedTuple

from portkey_migrate.apps.workloads.members import read_workloads
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import App
from portkey_migrate.core.model.ways import COPY, DISK, REPLICATE, VolumeSettings, way_of_folder
from portkey_migrate.core.plan.loader import BY_VOLUMES
from portkey_migrate.core.sizes import GIB
from portkey_migrate.core.text import listed
from portkey_migrate.core.yaml_writer import entry, one_of
from portkey_migrate.data.discovery import pod_specs, volume_of
from portkey_migrate.data.disks.discovery import lasting_obstacles
from portkey_migrate.data.volumes.node_folders import read_node_folders
from portkey_migrate.inspection.nodes.on_talos import named_nodes
from portkey_migrate.inspection.nodes.placement import quantity
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.apps import FoundApp
from portkey_migrate.systems.kube.volume_place import path_of

#: Where hardly anybody mounts a disk with data.
_ON_SYSTEM_DISK = re.compile(r"/(etc|opt|root|tmp|usr|var(?!/mnt/))/")
_LARGE = 100 * GIB


class LargeFolder(NamedTuple):
    """A folder that can be too large for a copy."""

    name: str  # in `volumes` of the plan
    path: str
    node: str  # "": it is not known


class _Choice(NamedTuple):
    ways: tuple[str, ...]
    reason: str = ""  # why there is only one


def volume_lines(home: Home, app: FoundApp) -> list[str]:
    """The key `volumes` of an app, with a question for each folder that can move in both ways."""
    stated = home.proposals[app.name].settings.get("volumes", {})
    choices = _choices(home, app)
    if not choices:
        return [entry("volumes", stated)] if stated else []
    meaning = "copy: into a new PVC. disk: Talos mounts its disk again (docs/reference/volumes.md#move-a-data-disk)"
    meaning += "" if home.all_at_once else ", and you must combine all apps on that disk into one with `select`"
    lines = [entry(name, way) for name, way in stated.items() if name not in choices]
    lines += [entry(name, {"way": one_of(choice.ways)}, choice.reason) for name, choice in choices.items()]
    return [entry("volumes", None, meaning if may_keep_a_disk(home, app) else ""), *(f"  {line}" for line in lines)]


def method_line(home: Home, app: FoundApp) -> str:
    """The method follows from the ways if those can leave nothing to copy."""
    proposal = home.proposals[app.name]
    on_disks = {name: VolumeSettings(DISK) for name, choice in _choices(home, app).items() if DISK in choice.ways}
    copied = {*app.folders, *(claim.mount.name for claim in app.claims if claim.mount.way in (COPY, REPLICATE))}
    if on_disks and all(way_of_folder(name, on_disks) == DISK for name in copied.difference(proposal.uncopied_folders)):
        return entry("method", BY_VOLUMES, "copy if a way below is `copy`, else handover")
    return entry("method", proposal.method)


def may_keep_a_disk(home: Home, app: FoundApp) -> bool:
    return any(DISK in choice.ways for choice in _choices(home, app).values())


def large_folders(home: Home, app: FoundApp) -> Iterator[LargeFolder]:
    """The answer `copy` for a claim that shares its files with another one would accept that they are separated."""
    folders = [folder for folder in app.folders if folder not in home.proposals[app.name].uncopied_folders and not _ON_SYSTEM_DISK.match(folder)]
    for folder in folders:
        if not any(folder.startswith(f"{other}/") for other in folders):
            yield LargeFolder(folder, folder, _node_of_folder(home, folder))
    for claim in (claim for claim in app.claims if claim.mount.way == COPY and quantity(claim.mount.size) >= _LARGE):
        volume = volume_of(home.assignment, claim.key)
        if (path := path_of(volume)) and not _ON_SYSTEM_DISK.match(path) and not home.ways.claims_with_the_same_files(volume):
            nodes = [claim.mount.node] if claim.mount.node else app.nodes or [machine.name for machine in home.machines]
            yield LargeFolder(claim.mount.name, path, nodes[0] if len(nodes) == 1 else "")


def _node_of_folder(home: Home, folder: str) -> str:
    nodes = set[str]().union(*(data.machines for data in home.ways.node_folders if data.name == folder))
    return nodes.pop() if len(nodes) == 1 else ""


def _choices(home: Home, app: FoundApp) -> dict[str, _Choice]:
    return {folder.name: _choice(home, app, folder) for folder in large_folders(home, app)}


def _choice(home: Home, app: FoundApp, folder: LargeFolder) -> _Choice:
    place = home.facts[folder.node].folders.get(folder.path) if folder.node in home.facts else None
    if place is None:
        return _Choice((COPY, DISK))
    if obstacles := [obstacle for obstacle, _ in lasting_obstacles(place)]:
        return _Choice((COPY,), obstacles[0])
    if not _is_accepted(home, app, folder, COPY) and _is_accepted(home, app, folder, DISK):
        return _Choice((DISK,), "others use its files too, so it cannot be copied")
    return _Choice((COPY, DISK))


def _is_accepted(home: Home, found: FoundApp, folder: LargeFolder, way: str) -> bool:
    others = tuple(other for other in found.folders if not f"{other}/".startswith(f"{folder.name}/"))
    app = App(found.name, COPY, (), 0, 0, leave_behind=others, volumes={folder.name: VolumeSettings(way)})
    try:
        read_node_folders(app, read_workloads(app, home.assignment), None, home.ways, copies=True)
    except Blocked:
        return False
    return True


def refusals(home: Home) -> Iterator[str]:
    """One sentence for each app that is refused for its workloads or its folders, and one for those that Git keeps on nodes of K3s."""
    nodes = {node["metadata"]["name"] for node in home.on_talos.all("Node")}
    from_git = (app for app in home.assignment.apps.values() if nodes and app.comes_from_git)
    if pinned := [app.name for app in from_git if any(names and not names & nodes for names in map(named_nodes, pod_specs(home.assignment, app)))]:
        yield f"Git pins {listed(pinned)} to a node that Talos does not have. In Git, remove that selector, or allow both nodes with a node affinity."
    for found in home.apps:
        on_disks = {name: VolumeSettings(DISK) for name, choice in _choices(home, found).items() if COPY not in choice.ways}
        app = App(found.name, COPY, (), 0, 0, leave_behind=home.proposals[found.name].uncopied_folders, volumes=on_disks)
        try:
            workloads = read_workloads(app, home.assignment)
        except Blocked as error:
            reason = error.result.message if error.result else error.what
            yield f"{app.name} is refused: {reason}. `migrate plan app {app.name}` says what you can do."
            continue
        try:
            folders = read_node_folders(app, workloads, None, home.ways, copies=True) if found.folders else ()
        except Blocked as error:
            reason = error.result.message if error.result else error.what
            yield f"{app.name} is refused with the way `copy`: {reason}. See docs/reference/volumes.md#move-a-data-disk."
        else:
            if folders and any(key.kind in ("Kustomization", "HelmRelease") for key in home.assignment.apps[app.name].deployed_by):
                yield f"{app.name} is refused until Git mounts {folders[0].folder} through a PVC: Flux would restore the hostPath on Talos."
