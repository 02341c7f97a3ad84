"""Checks that the data of an app is the same on both clusters: the rows of its databases, and what `count` in the plan names.

A database that starts without its volume creates an empty one.
"""

from __future__ import annotations

from typing import Any

from portkey_migrate.checks import check
from portkey_migrate.checks.app import inventory_of
from portkey_migrate.cluster.context import Context
from portkey_migrate.errors import Blocked, Unreachable
from portkey_migrate.model.results import CheckResult, block, not_yet, ok, unknown, warn
from portkey_migrate.text.quoting import listed
from portkey_migrate.volumes.databases import SYSTEM, place_of, pod_of

COUNTED = "rows-are-counted"
_COLD_TIMEOUT = 300.0  # seconds; a server that has just started reads all tables from its disk
_SHOWN = 5  # names in a message
_USUAL = 0.99  # part of its rows that a table has at least after a normal start


def count_rows(context: Context, side: str, **limits: float) -> dict[str, int]:
    """The rows of each table of all databases of the app, and what `count` in the plan names. `timeout`: in seconds for each of them."""
    rows = {
        f"{one.member}/{one.container} {table}": rows
        for one in inventory_of(context).databases
        for table, rows in context.ask(SYSTEM, "rows", **place_of(context, side, one.member, one.container), **limits).items()
    }
    for what, one in context.app.count.items() if context.app is not None else ():
        rows[what] = context.ask(SYSTEM, "lines", **pod_of(context, side, one.member), file=one.file, text=one.text, **limits)["lines"]
    return rows


@check(scenario="database-not-answering", when="moving", reads=("source",), timeout=60.0, sources="facts/databases#counting-rows")
def rows_are_counted(context: Context) -> CheckResult:
    """The number of rows of each table is recorded before the app stops, and of what `count` in the plan names."""
    try:
        rows = count_rows(context, "source")
    except (Unreachable, Blocked) as error:
        return not_yet(error.what, waits_for="the database to answer", cluster="source")
    if not rows:
        return block("the database has no table", cluster="source")
    named = context.app.count if context.app is not None else {}
    if missing := [f"{one.file} of {one.member} has no line with {one.text}" for what, one in named.items() if not rows[what]]:
        return block("; ".join(missing), "correct `count` in phases/apps.yaml", cluster="source")
    counted = f"{sum(rows.values())} rows in {len(rows)} tables" if inventory_of(context).databases else _numbers(rows)
    return ok(counted, value=sum(rows.values()), rows=rows, cluster="source")


@check(scenario="database-empty", when="moving", reads=("target",), timeout=300.0, sources="facts/databases#empty-volume")
def database_is_complete(context: Context) -> CheckResult:
    """The target has all tables of the source with their rows, and all of what `count` in the plan names.

    Applications delete some rows when they start, for example old sessions. So only a warning names a few tables that have fewer rows.
    """
    recorded = context.results.get(COUNTED)
    if recorded is None or not recorded.values.get("rows"):
        return unknown("the rows on the source were not counted", cluster="target")
    before: dict[str, int] = dict(recorded.values["rows"])
    try:
        now = count_rows(context, "target", timeout=_COLD_TIMEOUT)
    except (Unreachable, Blocked) as error:
        return not_yet(error.what, waits_for="the database to answer", cluster="target")
    fewer = [table for table, rows in before.items() if now.get(table, -1) < rows]
    named = context.app.count if context.app is not None else {}
    lost = [table for table in fewer if table not in now or table in named]
    for server in dict.fromkeys(_server(table) for table in fewer if table not in named):
        filled = [table for table, rows in before.items() if rows and _server(table) == server]
        smaller = [table for table in filled if now.get(table, 0) < before[table] * _USUAL]
        if len(smaller) * 2 > len(filled):  # it probably runs with another, newly created database
            lost = list(dict.fromkeys([*lost, *smaller]))
    values: dict[str, Any] = {"value": sum(now.values()), "threshold": sum(before.values()), "cluster": "target"}
    differences = [f"{table}: {now.get(table, 'none')} of {before[table]}" for table in lost or fewer]
    if lost:
        return block(f"the data on the target is not complete: {listed(differences, _SHOWN)}", **values)
    if fewer:
        return warn(f"these have fewer rows than they had on the source: {listed(differences, _SHOWN)}", **values)
    return ok(f"complete: {_numbers(now)}" if len(now) <= _SHOWN else f"{len(before)} of {len(before)} tables are complete", **values)


def _server(table: str) -> str:
    """`MEMBER/CONTAINER` of a table, as `count_rows` names it."""
    return table.partition(" ")[0]


def _numbers(rows: dict[str, int]) -> str:
    return listed([f"{number} {what}" for what, number in rows.items()], _SHOWN)
