"""What `migrate init` asks and says about the folders of nodes. The objects show neither how much a folder holds, nor its disk."""

from __future__ import annotations

import re
from collections.abc import Iterator

from portkey_migrate.apps.assignment.objects import CLAIM
from portkey_migrate.apps.nodes.on_talos import named_nodes
from portkey_migrate.apps.nodes.placement import quantity
from portkey_migrate.apps.storage.ways import Ways, local_path
from portkey_migrate.apps.workloads.members import read_workloads
from portkey_migrate.commands.inspection.apps import FoundApp
from portkey_migrate.commands.inspection.home import Home
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import App
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.ways import COPY, DISK, REPLICATE, VolumeSettings, way_of_folder
from portkey_migrate.core.sizes import GIB
from portkey_migrate.core.text import listed
from portkey_migrate.core.yaml_writer import decide, entry
from portkey_migrate.data.discovery import pod_specs, volume_of
from portkey_migrate.data.volumes.node_folders import read_node_folders

#: Where hardly anybody mounts a disk with data.
_ON_SYSTEM_DISK = re.compile(r"/(etc|opt|root|tmp|usr|var(?!/mnt/))/")
_LARGE = 100 * GIB


def volume_lines(home: Home, app: FoundApp) -> list[str]:
    """The key `volumes` of an app, with a question for each folder that can be large."""
    stated = home.proposals[app.name].settings.get("volumes", {})
    asked = {name: {"way": decide([COPY, DISK])} for name in large_folders(home, app)}
    if not asked:
        return [entry("volumes", stated)] if stated else []
    meaning = "copy: into a new claim. disk: Talos mounts its disk again (docs/reference/disks.md)"
    meaning += "" if home.all_at_once else ", and all apps on that disk have to become one, with `select`"
    return [entry("volumes", None, meaning), *(f"  {entry(name, way)}" for name, way in (stated | asked).items())]


def method_line(home: Home, app: FoundApp) -> str:
    """The method is a question too if the answers can leave nothing to copy."""
    proposal, on_disks = home.proposals[app.name], dict.fromkeys(large_folders(home, app), VolumeSettings(DISK))
    copied = {*app.folders, *(f"{claim.namespace}/{claim.name}" for claim in app.claims if claim.way in (COPY, REPLICATE))}
    if on_disks and all(way_of_folder(name, on_disks) == DISK for name in copied.difference(proposal.uncopied_folders)):
        return entry("method", decide([COPY, "database" if proposal.databases else "handover"]), "the second one if each way below is `disk`")
    return entry("method", proposal.method)


def large_folders(home: Home, app: FoundApp) -> Iterator[str]:
    """The answer `copy` for a claim that shares its files with another one would accept that they are separated."""
    folders = [folder for folder in app.folders if folder not in home.proposals[app.name].uncopied_folders and not _ON_SYSTEM_DISK.match(folder)]
    yield from (folder for folder in folders if not any(folder.startswith(f"{other}/") for other in folders))
    for claim in (claim for claim in app.claims if claim.way == COPY and quantity(claim.size) >= _LARGE):
        volume = volume_of(home.assignment, ObjectKey(CLAIM, claim.namespace, claim.name))
        if (path := local_path(volume)) and not _ON_SYSTEM_DISK.match(path) and not Ways(home.assignment.index).claims_with_the_same_files(volume):
            yield f"{claim.namespace}/{claim.name}"


def refusals(home: Home) -> Iterator[str]:
    """One sentence for each app that is refused for its workloads or its folders, and one for those that Git keeps on nodes of K3s."""
    nodes = {node["metadata"]["name"] for node in home.on_talos.all("Node")}
    from_git = (app for app in home.assignment.apps.values() if nodes and app.comes_from_git)
    if pinned := [app.name for app in from_git if any(names and not names & nodes for names in map(named_nodes, pod_specs(home.assignment, app)))]:
        yield f"Git names a node that Talos lacks for {listed(pinned)}. In Git, remove that selector, or allow both nodes with a node affinity."
    ways = Ways(home.assignment.index)
    for found in home.apps:
        app = App(found.name, COPY, (), 0, 0, leave_behind=home.proposals[found.name].uncopied_folders)
        try:
            workloads = read_workloads(app, home.assignment)
        except Blocked as error:
            reason = error.result.message if error.result else error.what
            yield f"{app.name} is refused: {reason}. `migrate plan app {app.name}` says what you can do."
            continue
        try:
            folders = read_node_folders(app, workloads, None, ways, copies=True) if found.folders else ()
        except Blocked as error:
            reason = error.result.message if error.result else error.what
            yield f"{app.name} is refused with the way `copy`: {reason}. See docs/reference/disks.md."
        else:
            if folders and any(key.kind in ("Kustomization", "HelmRelease") for key in home.assignment.apps[app.name].deployed_by):
                yield f"{app.name} is refused until Git mounts {folders[0].folder} through a claim: Flux would restore the hostPath on Talos."
