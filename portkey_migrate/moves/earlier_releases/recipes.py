"""Chooses the recipe for the inventory of an app: today's, or that of the release which began its move."""

from dataclasses import replace
from functools import partial

from portkey_migrate.apps.fence import Fence
from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.apps.objects.temporary import RemoveTemporary
from portkey_migrate.core.cluster.names import FENCE
from portkey_migrate.core.items import Confirm, Recipe, undo
from portkey_migrate.core.model import App, AppInventory
from portkey_migrate.core.model.relays import BY_ROUTES
from portkey_migrate.core.model.tasks import ALL_AT_ONCE
from portkey_migrate.core.recipes import Method
from portkey_migrate.data.recipe import protect_copies
from portkey_migrate.machines.proxmox.usb import MapUsbDevice
from portkey_migrate.moves.earlier_releases import without_relays
from portkey_migrate.moves.recipes.stateless import STATELESS
from portkey_migrate.traffic.answers.at_commit import app_works_before_the_commit
from portkey_migrate.traffic.earlier_releases.inventory import InventoryWithCalls
from portkey_migrate.traffic.earlier_releases.recipe import Rerouting


def for_every_release(method: Method) -> Method:
    """A method for apps that also continues and rolls back the moves of earlier releases."""
    back = method.back if method.strategy == ALL_AT_ONCE else partial(_back, method)
    return replace(method, forward=partial(_forward, method), back=back)


def _forward(method: Method, app: App, inventory: AppInventory) -> Recipe:
    """The first releases have not protected their copies, so a commit does that first, after its look at the app and its question."""
    with_calls = InventoryWithCalls.of(inventory)
    if method.strategy == ALL_AT_ONCE:
        recipe = _with_fences_for_calls(method.forward(app, inventory), with_calls)
    elif inventory.traffic == BY_ROUTES:
        forward = without_relays.stateless_forward if method.name == STATELESS.name else without_relays.forward
        recipe = forward(app, with_calls)
    else:
        recipe = method.forward(app, inventory)
        # The relays replace the way on which a move without them has led callers from Talos to K3s.
        recipe = {**recipe, "prepared": [*recipe["prepared"], *Rerouting(with_calls).stop_leading_calls()]}
    if "committed" not in recipe:  # a method need not use each state
        return recipe
    commit = recipe["committed"]
    refusals = (n + 1 for n, item in enumerate(commit) if isinstance(item, Confirm) or item.name == app_works_before_the_commit.id)
    first = max(refusals, default=0)
    return {**recipe, "committed": [*commit[:first], *protect_copies(inventory), *commit[first:]]}


def _back(method: Method, app: App, inventory: AppInventory) -> Recipe:
    """Releases up to 0.4.0 have mapped a USB device in the preparation. A rollback leaves out the undo of a step that was not sent."""
    with_calls = InventoryWithCalls.of(inventory)
    steps = [MapUsbDevice(*app.usb)] if app.usb else []
    if inventory.traffic == BY_ROUTES:
        back = without_relays.stateless_back if method.name == STATELESS.name else without_relays.back
        recipe = back(app, with_calls)
        return {**recipe, "planned": [*undo(steps), *recipe["planned"]]}
    recipe = method.back(app, inventory)
    return {**recipe, "planned": [*undo([*steps, *Rerouting(with_calls).stop_leading_calls()]), *recipe["planned"]]}


def _with_fences_for_calls(recipe: Recipe, inventory: InventoryWithCalls) -> Recipe:
    """A move with the namespace fence has put that quota also into the namespaces that the app only calls, and its commit has to remove it."""
    own = () if inventory.installed else inventory.namespaces
    called = [namespace for namespace in inventory.target_namespaces if namespace not in own]
    if inventory.own_name or not called:
        return recipe
    started = recipe["started"]
    place = max(n for n, item in enumerate(started) if isinstance(item, MakeNamespace)) + 1
    fences = (Fence("target", namespace, on) for on in (True, False) for namespace in called)
    removals = (RemoveTemporary("ResourceQuota", namespace, FENCE) for namespace in called)
    return {**recipe, "started": [*started[:place], *fences, *started[place:]], "committed": [*recipe["committed"], *removals]}
