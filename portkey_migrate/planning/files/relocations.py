"""The lines of a plan with which local volumes change their machine: on K3s to free the first one, and on Talos to return."""

from collections.abc import Iterator

from portkey_migrate.core.cluster.names import LOCAL_PATH
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model.relocation import Destination
from portkey_migrate.core.text import listed
from portkey_migrate.core.yaml_writer import decide, entry
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.local_data import LocalData
from portkey_migrate.planning.platform.installs import Item

_LONGEST_NAME = 63


def tasks_on_k3s(home: Home) -> list[Item]:
    return [_task(destination, "to", "frees the first node for Talos") for destination in home.order.relocations]


def tasks_on_talos(home: Home) -> list[Item]:
    """A volume that arrives on its own machine gets a task too, because the owner can change the order. It then has nothing to do."""
    return [_task(destination, "back-to") for destination in _returns(home)] if _apps_that_return(home) else []


def decision_lines(home: Home) -> list[str]:
    apps = _apps_that_return(home)
    comment = f"true: one more short downtime for {listed(apps)}. false: the data stays where it arrives, which `migrate plan` shows"
    return (
        ["", "# Should each volume go back to its original node at the end?", entry("return-volumes", decide([True, False]), comment)] if apps else []
    )


def data_lines(home: Home, app: str) -> list[str]:
    """The key `data-on` of an app. A machine with both counts as a disk."""
    data = sorted((found for found in home.local_data if found.app == app and _stays_local(home, found)), key=lambda found: not found.is_on_card)
    media = {found.machine: "card" if found.is_on_card else "disk" for found in data}
    return [entry("data-on", dict(sorted(media.items())))] if media else []


def _stays_local(home: Home, data: LocalData) -> bool:
    return LOCAL_PATH in (data.mount.storage, home.products[1].volumes)


def _returns(home: Home) -> Iterator[Destination]:
    """A `hostPath` gets the name of its claim only with its move, so it returns only if all data of its app is on one machine."""
    by_app = grouped((found.app, found) for found in home.local_data if _stays_local(home, found))
    for app in (app for app in home.apps if app.name in by_app and not app.carries_device):
        by_machine = grouped((found.machine, found) for found in by_app[app.name])
        for machine, data in sorted(by_machine.items()):
            claims = tuple(found.mount.name for found in data if found.is_claim) if len(by_machine) > 1 else ()
            is_named = len(by_machine) == 1 or len(claims) == len(data)
            may_run_there = not app.nodes or (machine in app.nodes and machine not in home.order.node_names)
            if is_named and may_run_there and machine in home.order.machines and all(found.can_return_on_talos for found in data):
                yield Destination(app.name, "target", machine, claims)


def _apps_that_return(home: Home) -> list[str]:
    """An all-at-once migration restores each volume on its own node."""
    if home.all_at_once:
        return []
    return [*dict.fromkeys(back.app for back in _returns(home) if _machines_at_move(home, back.app) != [back.machine])]


def _machines_at_move(home: Home, app: str) -> list[str]:
    """Those that Talos has when an app starts there."""
    machines: list[str] = []
    for wave in home.order.waves:
        machines += wave.machines
        if app in wave.apps:
            break
    return machines


def _task(destination: Destination, word: str, comment: str = "") -> Item:
    ending = f"-{word}-{destination.machine.partition('.')[0]}"[: _LONGEST_NAME // 2].rstrip("-")
    name = destination.app[: _LONGEST_NAME - len(ending)] + ending
    volumes = {"app": destination.app, "to": destination.machine, "cluster": "k3s" if destination.side == "source" else "talos"}
    return Item({"task": name, "volumes": {**volumes, **({"claims": list(destination.claims)} if destination.claims else {})}}, comment)
