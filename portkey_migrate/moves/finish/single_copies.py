"""What one failed disk could destroy once K3s is gone. `migrate finish` warns of each, in its question and in the closing report."""

from collections.abc import Iterator

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import MigrateError, Unreachable
from portkey_migrate.core.model import AppInventory
from portkey_migrate.core.text import listed
from portkey_migrate.data.backup_tools.tools import ANY_TOOL, coverage_by_claim, unread_kinds
from portkey_migrate.inspection.assignment.objects import read_cluster
from portkey_migrate.moves import registry
from portkey_migrate.systems.talos.api import talos_of

_SHOWN = 12


def single_copies(context: Context) -> Iterator[str]:
    """One warning for each kind, without the full stop at its end."""
    for subject, find in (("Talos secrets", _secrets), ("backups", _apps_without_backup), ("Longhorn replicas", _replicas)):
        try:
            yield from find(context)
        except MigrateError as error:
            if isinstance(error, Unreachable) and error.is_outage:
                raise
            yield f"The {subject} could not be checked: {error.what}"


def _secrets(context: Context) -> Iterator[str]:
    secrets = talos_of(context).secrets()
    if secrets["exists"] and not secrets["copied"]:
        yield f"No second copy of the Talos secrets is known, and you need them to add or repair a node. Keep a copy of {secrets['file']} elsewhere"


def _apps_without_backup(context: Context) -> Iterator[str]:
    """A backup counts if Talos has made it recently, and will make the next one by itself."""
    cluster = read_cluster(context, "target")
    backed_up = {
        claim
        for claim, coverages in coverage_by_claim(cluster).items()
        if any(coverage.schedules and coverage.is_fresh(context.now(), context.plan.timezone) for coverage in coverages)
    }
    apps = [
        name
        for name in context.plan.apps
        if isinstance(inventory := context.migration.recorded(f"app/{name}"), AppInventory)
        if inventory.replicated or any(f"{volume.namespace}/{volume.claim}" not in backed_up for volume in inventory.volumes if not volume.share)
    ]
    if apps:
        unread = unread_kinds(cluster)
        advice = (
            f"Talos does not list {listed(unread)}: apply the roles that `migrate roles` prints"
            if unread
            else "See docs/reference/volumes.md#backups"
        )
        yield f"On Talos, no current backup by {ANY_TOOL} was found for data of {listed(apps, _SHOWN)}. {advice}"


def _replicas(context: Context) -> Iterator[str]:
    if sentence := registry.check_by_id("longhorn-volumes-are-redundant").run(context).for_the_question:
        yield str(sentence).removesuffix(".")
