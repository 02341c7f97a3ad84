"""The rollback that a release up to 1ea84a22 has stored starts its app as K3s defines it, which can need a registry."""

from collections.abc import Sequence

from portkey_migrate.apps.workloads.local_starts import UseLocalImages
from portkey_migrate.apps.workloads.placeholders import PullImages
from portkey_migrate.core.items import Item
from portkey_migrate.core.model import AppInventory, Inventory
from portkey_migrate.moves.recipes import arrival
from portkey_migrate.moves.recorded.stored_items import effect_of


def with_local_starts(back: Sequence[Item], inventory: Inventory | None) -> Sequence[Item]:
    """The items of a rollback, with those for a start without a registry if it lacks them."""
    effects = [*map(effect_of, back)]
    if not isinstance(inventory, AppInventory) or "starts:source" not in effects or any(isinstance(item, UseLocalImages) for item in back):
        return back
    start = effects.index("starts:source")
    served = next((n + 1 for n in range(start, len(back)) if effects[n] == "serves:source"), len(back))
    pull = next((n for n in range(start) if isinstance(back[n], PullImages)), start)
    return [
        *back[:pull],
        *(arrival.choose_images_to_pull(inventory) if pull < start else []),
        *back[pull:start],
        *arrival.use_local_images("source", inventory),
        *back[start:served],
        *arrival.restore_own_images("source", inventory),
        *back[served:],
    ]
