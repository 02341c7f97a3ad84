"""What one failed disk could destroy once K3s is gone. `migrate finish` warns of each, in its question and in the closing report."""

from __future__ import annotations

from collections.abc import Iterator

from portkey_migrate.apps.network.route_addresses import readable
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import MigrateError
from portkey_migrate.core.model import AppInventory, value_at
from portkey_migrate.core.model.results import FOR_THE_QUESTION
from portkey_migrate.core.text import listed
from portkey_migrate.moves import registry
from portkey_migrate.systems.talos.api import talos_of

_SHOWN = 12


def single_copies(context: Context) -> Iterator[str]:
    """One warning for each kind, without the full stop at its end."""
    for subject, find in (("secrets of Talos", _secrets), ("backups", _apps_without_backup), ("replicas of Longhorn", _replicas)):
        try:
            yield from find(context)
        except MigrateError as error:
            yield f"The {subject} could not be checked: {error.what}"


def _secrets(context: Context) -> Iterator[str]:
    secrets = talos_of(context).secrets()
    if secrets["exists"] and not secrets["copied"]:
        yield f"No second copy of Talos' secrets is known, and you need them to add or repair a machine. Keep a copy of {secrets['file']} elsewhere"


def _apps_without_backup(context: Context) -> Iterator[str]:
    """`migrate` knows only the backups of VolSync. One counts if it has run on Talos, and will run again by itself."""
    backed_up = {
        (source["metadata"]["namespace"], value_at(source, "spec.sourcePVC"))
        for source in readable(context, "target", "ReplicationSource") or ()
        if value_at(source, "status.lastSyncTime") and not value_at(source, "spec.paused") and not value_at(source, "spec.trigger.manual")
    }
    apps = [
        name
        for name in context.plan.apps
        if isinstance(inventory := context.migration.recorded(f"app/{name}"), AppInventory)
        if inventory.replicated or any((volume.namespace, volume.claim) not in backed_up for volume in inventory.volumes if not volume.share)
    ]
    if apps:
        yield f"These apps have data for which no backup by VolSync was found: {listed(apps, _SHOWN)}. Make sure that something else backs it up"


def _replicas(context: Context) -> Iterator[str]:
    if sentence := registry.check_by_id("longhorn-volumes-are-redundant").run(context).values.get(FOR_THE_QUESTION):
        yield str(sentence).removesuffix(".")
