"""Where the local data of each app will be at the end of a plan. It follows from the plan alone, so no cluster is asked."""

from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing.pages import Block, Column, Line, Table
from portkey_migrate.core.model import App, Node, Plan
from portkey_migrate.core.model.boards import BOARDS, CARD
from portkey_migrate.core.model.ways import DISK
from portkey_migrate.core.text import listed
from portkey_migrate.data.exports.restore_nodes import machines_at_start
from portkey_migrate.inspection.nodes.on_talos import heirs_of

_COLUMNS = (Column("LOCAL DATA OF"), Column("ON K3S"), Column("AT THE END", folds=True))


class DataPlace(NamedTuple):
    """The data that one app has on one machine of K3s."""

    app: str
    machine: str
    at_the_end: Sequence[str]  # the scheduler chooses if there are several
    cards: Sequence[str]  # those of them that have only a card for it, if it is on a disk now

    def document(self) -> dict[str, Any]:
        return {"app": self.app, "onK3s": self.machine, "atTheEnd": list(self.at_the_end), "fromDiskToCard": list(self.cards)}


def places_of_data(plan: Plan) -> tuple[DataPlace, ...]:
    """An app that keeps a data disk has its volumes where that disk is, which the plan does not say."""
    arrivals = {name: machines_at_start(plan, name) or [] for name, app in plan.apps.items() if app.data_on}
    apps = (app for app in plan.apps.values() if arrivals.get(app.name) and not any(volume.way == DISK for volume in app.volumes.values()))
    return tuple(chain.from_iterable(_of_app(app, arrivals[app.name], plan) for app in apps))


def _of_app(app: App, arrives_on: Sequence[str], plan: Plan) -> Iterator[DataPlace]:
    """A task with `claims` is taken to be for the data that its machine had."""
    destinations = (task.destination for task in plan.tasks.values() if task.destination is not None)
    on_talos = [destination for destination in destinations if (destination.app, destination.side) == (app.name, "target")]
    for machine, medium in app.data_on.items():
        taken_to = [destination.machine for destination in on_talos if not destination.claims or destination.machine == machine]
        restored_on = [name for name in heirs_of(machine, plan.node_names, stays=False) if plan.moves_at_once and name in arrives_on]
        ends = taken_to[-1:] or restored_on[:1] or arrives_on
        yield DataPlace(app.name, machine, ends, [end for end in ends if medium == "disk" and _has_only_a_card(plan.nodes.get(end))])


def _has_only_a_card(node: Node | None) -> bool:
    return node is not None and (BOARDS[node.board].medium == CARD if node.board else "mmc" in node.install_disk)


def data_blocks(places: Sequence[DataPlace]) -> list[Block]:
    if not places:
        return []
    rows = tuple((place.app, place.machine, " or ".join(place.at_the_end)) for place in places)
    return [Line(), Table(_COLUMNS, rows), *(Line(_warning(place), prefix="! ") for place in places if place.cards)]


def _warning(place: DataPlace) -> str:
    goes = "goes" if len(place.cards) == len(place.at_the_end) else "can go"
    return (
        f"The data of {place.app} {goes} from a disk of {place.machine} to the SD card of {listed(place.cards)}, which is slower and wears out. "
        "See docs/reference/volumes.md#move-a-volume-to-another-node."
    )
