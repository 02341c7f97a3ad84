"""Finds the logins and allow lists that have changed on Talos since an app moved. The ingress of K3s still applies its own to its users."""

from collections.abc import Iterator

from portkey_migrate.apps.objects.carrying import CarrySetting
from portkey_migrate.apps.objects.ownership import ReturnCarriedFields
from portkey_migrate.apps.objects.state import OF_ROUTES, digest_of_values
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import AppInventory
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import Object, short_kind
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.network.network_policies import digest_of_rules
from portkey_migrate.inspection.network.route_addresses import object_if_served
from portkey_migrate.inspection.objects.writers import BY_HAND, is_credential, writer_of
from portkey_migrate.traffic.refresh.discovery import Outdated, States


def changed_logins(inventory: AppInventory, states: States, context: Context) -> Iterator[Outdated]:
    """For an app that Talos serves. What has differed already at its move differs on purpose."""
    for key in sorted(_protections(inventory, context) if states else ()):
        at_the_move = states["target"].get(str(key))
        if at_the_move is None or (on_talos := object_if_served(context, key.ref("target"))) is None:
            continue
        on_k3s = object_if_served(context, key.ref("source"))
        if on_k3s is None or is_credential(on_k3s) or _digest(on_talos) in (at_the_move, _digest(on_k3s)):
            continue
        text = f"{short_kind(key)} {key.namespace}/{key.name} has changed on Talos, but the ingress of K3s admits users by the old one"
        is_unchanged_on_k3s = _digest(on_k3s) == states["source"].get(str(key))
        if key.kind == "Secret" and str(key) in inventory.owned and is_unchanged_on_k3s and _can_take(on_k3s, on_talos):
            yield Outdated(text, [CarrySetting(*key, _digest(on_k3s)), ReturnCarriedFields("source", *key)])
        else:
            yield Outdated(f"{text}. Make the same change on K3s")


def _protections(inventory: AppInventory, context: Context) -> set[ObjectKey]:
    """The Middlewares of the app's routes, and the Secrets that these or the routes name."""
    found: set[ObjectKey] = set()
    waiting = [ObjectKey(route.kind, route.namespace, route.name) for route in inventory.routes]
    while waiting:
        named = {key for key in read_assignment(context).companions_of(waiting.pop()) if key.kind == "Secret" or short_kind(key) in OF_ROUTES}
        waiting += named - found
        found |= named
    return found


def _can_take(secret: Object, newer: Object) -> bool:
    """Whether the API server accepts the values of the newer Secret, and no controller writes the old ones again."""
    return writer_of(secret) is BY_HAND and not secret.get("immutable") and secret.get("type") == newer.get("type")


def _digest(manifest: Object) -> str:
    return digest_of_values(manifest) if manifest["kind"] == "Secret" else digest_of_rules(manifest)
