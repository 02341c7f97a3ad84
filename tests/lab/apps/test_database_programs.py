"""Dumps and queries in the containers of database servers."""

from typing import Any

import pytest

from portkey_migrate.data.databases.database_scripts import command
from portkey_migrate.lab.commands.kubectl import kubectl
from portkey_migrate.lab.world import Simulation

Operator = Any


def execute(operator: Operator, app: str, pod: str, container: str, *words: str) -> dict[str, Any]:
    name = next(one["metadata"]["name"] for one in operator.pods("source", app) if one["metadata"]["name"].startswith(pod))
    argv = ["kubectl", "--context", "source", "exec", "-n", app, name, "-c", container, "--", *words]
    return kubectl(operator.world, argv, "")


def test_postgres_dump_ends_with_its_mark(operator: Operator) -> None:
    result = execute(operator, "immich", "immich-server", "postgres", *command("postgres", "dump"))
    assert result["code"] == 0
    assert result["stdout"].endswith("--\n-- PostgreSQL database cluster dump complete\n--\n\n")


def test_mariadb_dump_ends_with_its_mark(operator: Operator) -> None:
    result = execute(operator, "case10", "mariadb-0", "mariadb", *command("mariadb", "dump"))
    assert result["stdout"].splitlines()[-1].startswith("-- Dump completed on 2026-")


@pytest.mark.parametrize(
    ("app", "pod", "engine", "line", "period"),
    [
        ("immich", "immich-server", "postgres", "public.asset|{}", 1),
        ("case10", "mariadb-0", "mariadb", "wordpress.wp_posts\t{}", 2),
    ],
)
def test_number_of_rows_follows_the_writes_of_users(operator: Operator, app: str, pod: str, engine: str, line: str, period: int) -> None:
    def rows() -> int:
        first = execute(operator, app, pod, engine, *command(engine, "count"))["stdout"].splitlines()[0]
        assert first.startswith(line.format(""))
        return int(first.removeprefix(line.format("")))

    before = rows()
    operator.wait(60)
    assert rows() == before + 60 / period


def test_program_is_only_in_its_own_container(operator: Operator) -> None:
    result = execute(operator, "immich", "immich-server", "main", *command("postgres", "dump"))
    assert (result["code"], result["stdout"]) == (127, "")


def test_nothing_runs_in_a_container_that_has_not_started(operator: Operator, world: Simulation) -> None:
    operator.delete("source", "Pod", "case10", "mariadb-0")
    operator.wait_until(lambda: any(one["status"]["phase"] == "Pending" for one in operator.pods("source", "case10")))
    result = execute(operator, "case10", "mariadb-0", "mariadb", *command("mariadb", "dump"))
    assert result["code"] == 1
    assert "container not found" in result["stderr"]


def test_paired_devices_can_be_counted(operator: Operator) -> None:
    result = execute(operator, "zigbee2mqtt", "zigbee2mqtt", "main", "grep", "-cF", "-e", "EndDevice", "/config/database.db")
    assert result["stdout"] == "23\n"
