"""Dumps and queries in the containers of database servers."""

from typing import Any

import pytest

from portkey_migrate.lab.commands.kubectl import kubectl
from portkey_migrate.lab.world import Simulation

Operator = Any


def execute(operator: Operator, app: str, pod: str, container: str, script: str) -> dict[str, Any]:
    name = next(one["metadata"]["name"] for one in operator.pods("source", app) if one["metadata"]["name"].startswith(pod))
    argv = ["kubectl", "--context", "source", "exec", "-n", app, name, "-c", container, "--", "sh", "-c", script]
    return kubectl(operator.world, argv, "")


def test_postgres_dump_ends_with_its_mark(operator: Operator) -> None:
    result = execute(operator, "immich", "immich-server", "postgres", "pg_dumpall --clean --if-exists --username=postgres")
    assert result["code"] == 0
    assert result["stdout"].endswith("--\n-- PostgreSQL database cluster dump complete\n--\n\n")


def test_mariadb_dump_ends_with_its_mark(operator: Operator) -> None:
    result = execute(operator, "case10", "mariadb-0", "mariadb", 'mariadb-dump --all-databases --password="$MARIADB_ROOT_PASSWORD" | tail -n 1')
    assert result["stdout"].startswith("-- Dump completed on 2026-")


@pytest.mark.parametrize(
    ("app", "pod", "container", "script", "line", "period"),
    [
        ("immich", "immich-server", "postgres", "psql --no-align --tuples-only --command 'SELECT count(*) …'", "public.asset|{}", 1),
        ("case10", "mariadb-0", "mariadb", "mariadb --batch --skip-column-names --execute 'SELECT count(*) …'", "wordpress.wp_posts\t{}", 2),
    ],
)
def test_number_of_rows_follows_the_writes_of_users(
    operator: Operator, app: str, pod: str, container: str, script: str, line: str, period: int
) -> None:
    def rows() -> int:
        first = execute(operator, app, pod, container, script)["stdout"].splitlines()[0]
        assert first.startswith(line.format(""))
        return int(first.removeprefix(line.format("")))

    before = rows()
    operator.wait(60)
    assert rows() == before + 60 / period


@pytest.mark.parametrize(
    ("app", "pod", "container", "script", "version"),
    [
        ("immich", "immich-server", "postgres", "psql --command 'SELECT version()'", "PostgreSQL 14."),
        ("case10", "mariadb-1", "mariadb", "mariadb --execute 'SELECT version()'", "11.8.2-MariaDB"),
    ],
)
def test_version_is_that_of_the_image(operator: Operator, app: str, pod: str, container: str, script: str, version: str) -> None:
    assert execute(operator, app, pod, container, script)["stdout"].startswith(version)


def test_program_is_only_in_its_own_container(operator: Operator) -> None:
    result = execute(operator, "immich", "immich-server", "main", "pg_dumpall")
    assert (result["code"], result["stdout"]) == (127, "")


def test_nothing_runs_in_a_container_that_has_not_started(operator: Operator, world: Simulation) -> None:
    operator.delete("source", "Pod", "case10", "mariadb-0")
    operator.wait_until(lambda: any(one["status"]["phase"] == "Pending" for one in operator.pods("source", "case10")))
    result = execute(operator, "case10", "mariadb-0", "mariadb", "mariadb-dump --all-databases")
    assert result["code"] == 1
    assert "container not found" in result["stderr"]


def test_paired_devices_can_be_counted(operator: Operator) -> None:
    def read(script: str) -> str:
        return str(execute(operator, "zigbee2mqtt", "zigbee2mqtt", "main", script)["stdout"])

    assert read("grep -c EndDevice /config/database.db") == "23\n"
    assert read("wc -l < /config/database.db") == "38\n"
    assert read("cat /config/database.db").splitlines()[0] == '{"id":1,"type":"Coordinator"}'
