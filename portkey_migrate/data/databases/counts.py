"""Counts the rows of an app's databases, and what `count` in the plan names."""

from collections.abc import Mapping

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Database
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.data.databases.servers import databases_of, place_of, pod_of
from portkey_migrate.data.earlier_releases.table_names import with_recorded_names

#: The check whose result has the count from before the stop on K3s.
COUNTED = "rows-are-counted"


def count_rows(context: Context, side: str, **limits: float) -> dict[str, int]:
    """The rows of each table of all databases of the app, and what `count` in the plan names. `timeout`: in seconds for each of them."""
    rows = {
        f"{database.member}/{database.container} {table}": rows
        for database in inventory_of(context).databases
        if side == "target" or not _is_left_behind(context, database)
        for table, rows in databases_of(context).rows(place_of(context, side, database.member, database.container), **limits).items()
    }
    for what, one in context.app.count.items() if context.app is not None else ():
        rows[what] = databases_of(context).lines(pod_of(context, side, one.member), file=one.file, text=one.text, **limits)
    return rows


def count_again(context: Context, side: str, recorded: Mapping[str, int], *, timeout: float) -> dict[str, int]:
    """`count_rows`, with the names that the tables have in a recorded count."""
    return with_recorded_names(count_rows(context, side, timeout=timeout), recorded)


def _is_left_behind(context: Context, database: Database) -> bool:
    """Whether the plan lets the data folder of a server end with its Pod. Then no row has to arrive."""
    workload, entries = f"{database.namespace}/{database.member.rpartition('/')[2]}:", context.plan.pod_files_left_behind
    if not any(entry.startswith(workload) for entry in entries):
        return False
    folder = databases_of(context).login(place_of(context, "source", database.member, database.container)).get("folder")
    return f"{workload}{folder}" in entries
