"""The rows of an app's databases are compared after the start on the target. Only lost data ends a move."""

from collections.abc import Mapping
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from portkey_migrate.core.model import Change, CountedLines, Database, Ref
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.data.databases import servers
from portkey_migrate.moves.registry import check_by_id
from tests.support.vaultwarden import NAME, Clusters, pod

BEFORE = {"user": 3, "session": 40, "post": 900, "audit": 0, "setting": 12}
PLACE = f"{NAME}/db"


class Databases:
    """The database of the target. It records how long each question may take."""

    def __init__(self, rows: Mapping[str, int], lines: int) -> None:
        self._rows, self._lines, self.timeouts = rows, lines, list[float]()

    def rows(self, where, timeout):
        self.timeouts.append(timeout)
        return self._rows

    def lines(self, where, file, text, timeout):
        self.timeouts.append(timeout)
        return self._lines


def compare(clusters: Clusters, rows: Mapping[str, int], lines: int = 23) -> CheckResult:
    clusters.target.put(pod("vaultwarden-t", "metal2"))
    clusters.inventory = replace(clusters.inventory, databases=(Database(NAME, NAME, "db", "postgres"),))
    clusters.app = replace(clusters.app, count={"devices": CountedLines(NAME, "/config/database.db", "EndDevice")})
    context = clusters.context()
    databases: Any = Databases(rows, lines)
    context.systems = {**context.systems, "databases": databases}
    context.results = {"rows-are-counted": ok("", rows={**{f"{PLACE} {table}": number for table, number in BEFORE.items()}, "devices": 23})}
    result = check_by_id("database-is-complete").run(context)
    assert set(databases.timeouts) == {300.0}, "a server that has just started reads all tables from its disk"
    return result


@pytest.mark.parametrize(
    ("difference", "lines", "verdict", "message"),
    [
        ({}, 23, "ok", "complete: 955 rows in 5 tables (before: 955) and 23 devices"),
        ({"post": 905}, 23, "ok", "complete: 960 rows in 5 tables (before: 955)"),
        ({"session": 2}, 23, "warn", f"these have fewer rows than they had on K3s: {PLACE} session: 2 of 40"),
        ({"session": None}, 23, "block", f"the data on Talos is not complete: {PLACE} session: none of 40"),
        ({"audit": None}, 23, "block", f"the data on Talos is not complete: {PLACE} audit: none of 0"),
        ({"session": 2}, 22, "block", "the data on Talos is not complete: devices: 22 of 23"),
        ({"user": 1, "session": 0, "post": 0}, 23, "block", "the data on Talos is not complete: "),
        ({"post": 0}, 23, "block", f"the data on Talos is not complete: {PLACE} post: 0 of 900"),
        ({"post": 899, "session": 39, "user": 2}, 23, "warn", "these have fewer rows than they had on K3s: "),
    ],
)  # fmt: skip
def test_only_lost_data_ends_the_move(clusters: Clusters, difference: dict[str, int | None], lines: int, verdict: str, message: str) -> None:
    """Applications delete old sessions when they start. A new database has all tables, and rows in few of them."""
    rows = {table: number for table, number in {**BEFORE, **difference}.items() if number is not None}
    result = compare(clusters, rows, lines)
    assert (result.verdict, result.message[: len(message)]) == (verdict, message)


@pytest.mark.parametrize(
    ("stderr", "remedy"),
    [
        ("kubectl: not found", "install kubectl"),
        ("env: 'kubectl': No such file or directory", "install kubectl"),
        ("sh: 1: psql: not found", "name a login"),
    ],
)
def test_missing_kubectl_is_not_taken_for_a_wrong_login(clusters, stderr, remedy):
    clusters.source.put(pod("vaultwarden-s", "metal0"))
    clusters.inventory = replace(clusters.inventory, databases=(Database(NAME, NAME, "db", "postgres"),))
    context = clusters.context()
    databases = servers.Databases(lambda *_, **__: CommandResult(127, "", stderr), lambda _side: ["kubectl"], None, None)
    context.systems = {**context.systems, "databases": databases}
    result = check_by_id("databases-can-be-read").run(context)
    assert (result.verdict, stderr in result.message, result.fix.startswith(remedy)) == ("block", True, True), result


@pytest.mark.parametrize(("rows", "has_arrived", "verdict"), [(900, False, "ok"), (0, False, "warn"), (0, True, "skip")])
def test_rollback_counts_on_k3s_if_the_rows_have_not_arrived(clusters, rows, has_arrived, verdict):
    clusters.inventory = replace(clusters.inventory, databases=(Database(NAME, NAME, "db", "postgres"),))
    context = clusters.context()
    context.systems = {**context.systems, "databases": Databases({"post": rows}, 0)}
    context.changes = {"dump": Change(Ref("databases", "Dump", "", "before.sql"), None, {})}
    context.results = {"rows-are-counted": ok("", rows={f"{PLACE} post": 900}), **({"database-is-complete": ok()} if has_arrived else {})}
    result = check_by_id("source-has-its-rows").run(context)
    assert (result.verdict, "before.sql" in result.needs_action) == (verdict, verdict == "warn")


def test_count_of_an_earlier_release_has_no_names_of_databases(clusters):
    rows = {f"{database}/{table}": number * factor for database, factor in (("wiki", 1), ("zoo", 0)) for table, number in BEFORE.items()}
    assert compare(clusters, rows).verdict == "ok"


def test_empty_database_is_found_beside_a_larger_one(clusters: Clusters) -> None:
    """Each server is judged alone."""
    context = clusters.context()
    context.inventory = replace(clusters.inventory, databases=(Database(NAME, NAME, "db", "postgres"), Database(NAME, NAME, "shop", "mariadb")))
    clusters.target.put(pod("vaultwarden-t", "metal2"))
    rows = {"db": {str(n): 9 for n in range(20)}, "shop": {str(n): 0 for n in range(3)}}
    databases: Any = SimpleNamespace(rows=lambda where, **_: rows[where["container"]])
    context.systems = {**context.systems, "databases": databases}
    before = {f"{NAME}/{server} {table}": 9 for server, tables in rows.items() for table in tables}
    context.results = {"rows-are-counted": ok("", rows=before)}
    assert check_by_id("database-is-complete").run(context).verdict == "block"


@pytest.mark.parametrize(("folder", "verdict"), [("", "block"), ("~/dumps", "ok")])
def test_plan_without_a_directory_for_dumps_is_refused_before_the_move(clusters, folder, verdict):
    clusters.source.put(pod("vaultwarden-s", "metal0"))
    clusters.inventory = replace(clusters.inventory, databases=(Database(NAME, NAME, "db", "postgres"),))
    context = clusters.context()
    context.plan = replace(context.plan, database_dumps=folder)
    databases = servers.Databases(lambda *_: CommandResult(0, "user|postgres\nscope|all\n", ""), lambda _side: ["kubectl"], None, None)
    context.systems = {**context.systems, "databases": databases}
    assert check_by_id("databases-can-be-read").run(context).verdict == verdict
