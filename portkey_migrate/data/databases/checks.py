"""Checks that the data of an app is the same on both clusters: the rows of its databases, and what `count` in the plan names.

A database that starts without its volume creates an empty one.
"""

from dataclasses import dataclass

from portkey_migrate.core.checks import WITH_DATA, check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, Unreachable
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import CLUSTERS, Database
from portkey_migrate.core.model.results import CheckResult, Details, Marks, block, not_yet, ok, skip, unknown, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import count, listed
from portkey_migrate.data.databases.counts import COUNTED, count_again, count_rows
from portkey_migrate.data.databases.servers import DUMP, databases_of, place_of
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.clients import KUBECTL

_COLD_TIMEOUT = 300.0  # seconds; a server that has just started reads all tables from its disk
_PATIENCE = 30.0  # seconds for which a rollback waits for a count; less than the limit of that check, so that the rollback ends
_SHOWN = 5  # names in a message
_USUAL = 0.99  # part of its rows that a table has at least after a normal start


@check(
    data=WITH_DATA,
    real_case="test_databases.py::test_refused_login_is_named_before_the_move",
    reads=("source",),
    needs_target=False,
    sources="facts/databases#logins",
    probes=True,
)
def databases_can_be_read(context: Context) -> CheckResult:
    """Each database server accepts a login with which its rows can be counted and dumped."""
    results = [_try_login(context, database) for database in inventory_of(context).databases]
    if results and not context.plan.database_dumps:
        fix = Fix("add to phases/migration.yaml", "database-dumps: ~/database-dumps")
        results.append(block("the plan has no directory for database dumps", fix, cluster="source"))
    problems = sorted((result for result in results if result.verdict != "ok"), key=lambda result: result.passes)
    return problems[0] if problems else ok(listed([result.message for result in results]) or "the app has no database", cluster="source")


def _try_login(context: Context, database: Database) -> CheckResult:
    place = f"{database.member.rpartition('/')[2]}/{database.container}"
    entry = f"databases: {{{place}:"
    login = Fix("name a login in phases/apps.yaml", f"{entry} {{user: NAME, password-variable: NAME}}}}")
    try:
        answer = databases_of(context).login(place_of(context, "source", database.member, database.container))
    except Blocked as error:
        return unknown(error.what, cluster="source").until("time")
    except Unreachable as error:
        if KUBECTL.is_missing(error.why):
            return block(f"{place} cannot be read: {error.why}", "install kubectl on this computer", cluster="source")
        kube_of(context, "source").require_answer()  # else the database is not at fault
        return block(_with_reason(error), [login, Fix("or if it is not a database", f"phases/apps.yaml: {entry} none}}")], cluster="source")
    if answer["scope"] != "all":
        return warn(f"in {place} only the databases of user {answer['user']} can be counted and dumped. All files move", login, cluster="source")
    return ok(f"{place} as {answer['user']}")


def _with_reason(error: Unreachable | Blocked) -> str:
    return f"{error.what}: {error.why}" if error.why else error.what


@check(scenario="database-not-answering", when="moving", reads=("source",), timeout=60.0, sources="facts/databases#counting-rows")
def rows_are_counted(context: Context) -> CheckResult:
    """Before the app stops, the row count of each table is recorded, and so is the count of whatever `count` in the plan names."""
    try:
        rows = count_rows(context, "source")
    except (Unreachable, Blocked) as error:
        return not_yet(_with_reason(error), waits_for="the database to answer", cluster="source").normal_for(20)
    if not rows:
        return warn("no database that moves has a table, so nothing shows that its data arrives", value=0, details=CountedRows({}), cluster="source")
    named = context.app.count if context.app is not None else {}
    if missing := [f"{one.file} of {one.member} has no line with {one.text}" for what, one in named.items() if not rows[what]]:
        return block("; ".join(missing), "correct `count` in phases/apps.yaml", cluster="source")
    each = listed([f"{number} {what}" for what, number in rows.items()], _SHOWN)
    counted = f"{sum(rows.values())} rows in {count(len(rows), 'table')}" if inventory_of(context).databases else each
    return ok(counted, value=sum(rows.values()), details=CountedRows(rows), cluster="source")


@check(scenario="database-empty", when="moving", reads=("target",), timeout=300.0, sources="facts/databases#empty-volume")
def database_is_complete(context: Context) -> CheckResult:
    """Talos has all the tables from K3s with their rows, and everything that `count` in the plan names.

    Applications delete some rows when they start, for example old sessions. So only a warning names a few tables that have fewer rows.
    """
    return _compare_rows(context, "target")


@check(
    blocks=False,
    real_case="test_pod_files.py::test_rollback_names_the_dump_if_k3s_has_lost_rows",
    reads=("source",),
    sources="facts/databases#empty-volume",
)
def source_has_its_rows(context: Context) -> CheckResult:
    """After a move whose rows have not arrived on Talos, K3s still has them."""
    arrived = context.results.get("database-is-complete")
    if COUNTED not in context.results or (arrived is not None and arrived.passes):
        return skip("there is no current count to compare with", cluster="source")
    result = _compare_rows(context, "source")
    if result.passes or (result.verdict == "not-yet" and context.seconds_since("the count on K3s") < _PATIENCE):
        return result
    what = result.message if result.verdict == "block" else f"the rows on K3s were not counted: {result.message}"
    dumps = [f"{context.plan.database_dumps}/{change.ref.name}" for change in context.changes.values() if change.ref.kind == DUMP]
    remedy = f"restore them from {listed(dumps)}, which lacks what was written after it (docs/trouble/recovery.md)" if dumps else "restore a backup"
    return warn(f"{what}. If rows are missing, {remedy}", cluster="source", needs_action=f"Warning: {what}. If rows are missing, {remedy}.")


@dataclass(frozen=True)
class CountedRows(Details):
    rows: dict[str, int]  # by table, or by what `count` in the plan names


def _compare_rows(context: Context, side: str) -> CheckResult:
    recorded = CountedRows.of(context.results.get(COUNTED))
    if recorded is None:
        return unknown("the rows on K3s were not counted", cluster=side)
    before = recorded.rows
    try:
        now = count_again(context, side, before, timeout=_COLD_TIMEOUT)
    except (Unreachable, Blocked) as error:
        return not_yet(_with_reason(error), waits_for="the database to answer", cluster=side).normal_for(20)
    fewer = [table for table, rows in before.items() if now.get(table, -1) < rows]
    named = context.app.count if context.app is not None else {}
    lost = [table for table in fewer if table not in now or table in named]
    for server in dict.fromkeys(_server(table) for table in fewer if table not in named):
        filled = [table for table, rows in before.items() if rows and _server(table) == server]
        smaller = [table for table in filled if now.get(table, 0) < before[table] * _USUAL]
        most_rows_are_gone = sum(min(now.get(table, 0), before[table]) for table in filled) * 2 < sum(before[table] for table in filled)
        if most_rows_are_gone or len(smaller) * 2 > len(filled):  # it probably runs with another, newly created database
            lost = list(dict.fromkeys([*lost, *smaller]))
    values: Marks = {"value": sum(now.values()), "threshold": sum(before.values()), "cluster": side}
    differences = [f"{table}: {now.get(table, 'none')} of {before[table]}" for table in lost or fewer]
    if lost:
        return block(f"the data on {CLUSTERS[side]} is not complete: {listed(differences, _SHOWN)}", **values)
    if fewer:
        return warn(f"these have fewer rows than they had on K3s: {listed(differences, _SHOWN)}", **values)
    tables = [table for table in before if table not in named]
    rows_now, rows_before = (sum(rows[table] for table in tables) for rows in (now, before))
    parts = [f"{rows_now:,} rows in {count(len(tables), 'table')} (before: {rows_before:,})"] if tables else []
    return ok(f"complete: {listed([*parts, *(f'{now[what]} {what}' for what in before if what in named)], _SHOWN) or 'no table'}", **values)


def _server(table: str) -> str:
    """`MEMBER/CONTAINER` of a table, as `count_rows` names it."""
    return table.partition(" ")[0]
