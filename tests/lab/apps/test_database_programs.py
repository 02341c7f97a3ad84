"""Dumps and queries in the containers of database servers."""

from __future__ import annotations

from typing import Any

import pytest

from portkey_migrate.lab.commands.kubectl import kubectl
from portkey_migrate.lab.world import Simulation

Operator = Any
SCRIPT = ("sh", "-c", "…", "sh")  # the action follows


def execute(operator: Operator, app: str, pod: str, container: str, *command: str) -> dict[str, Any]:
    name = next(one["metadata"]["name"] for one in operator.pods("source", app) if one["metadata"]["name"].startswith(pod))
    argv = ["kubectl", "--context", "source", "exec", "-n", app, name, "-c", container, "--", *command]
    return kubectl(operator.world, argv, "")


def test_postgres_dump_ends_with_its_mark(operator: Operator) -> None:
    result = execute(operator, "immich", "immich-server", "postgres", *SCRIPT, "dump")
    assert result["code"] == 0
    assert result["stdout"].endswith("--\n-- PostgreSQL database cluster dump complete\n--\n\n")


def test_mariadb_dump_ends_with_its_mark(operator: Operator) -> None:
    result = execute(operator, "case10", "mariadb-0", "mariadb", *SCRIPT, "dump")
    assert result["stdout"].splitlines()[-1].startswith("-- Dump completed on 2026-")


@pytest.mark.parametrize(
    ("app", "pod", "container", "line", "period"),
    [
        ("immich", "immich-server", "postgres", "public.asset|{}", 1),
        ("case10", "mariadb-0", "mariadb", "wordpress.wp_posts\t{}", 2),
    ],
)
def test_number_of_rows_follows_the_writes_of_users(operator: Operator, app: str, pod: str, container: str, line: str, period: int) -> None:
    def rows() -> int:
        first = execute(operator, app, pod, container, *SCRIPT, "count")["stdout"].splitlines()[0]
        assert first.startswith(line.format(""))
        return int(first.removeprefix(line.format("")))

    before = rows()
    operator.wait(60)
    assert rows() == before + 60 / period


def test_program_is_only_in_its_own_container(operator: Operator) -> None:
    result = execute(operator, "immich", "immich-server", "main", *SCRIPT, "dump")
    assert (result["code"], result["stdout"]) == (127, "")


def test_nothing_runs_in_a_container_that_has_not_started(operator: Operator, world: Simulation) -> None:
    operator.delete("source", "Pod", "case10", "mariadb-0")
    operator.wait_until(lambda: any(one["status"]["phase"] == "Pending" for one in operator.pods("source", "case10")))
    result = execute(operator, "case10", "mariadb-0", "mariadb", *SCRIPT, "dump")
    assert result["code"] == 1
    assert "container not found" in result["stderr"]


def test_paired_devices_can_be_counted(operator: Operator) -> None:
    assert execute(operator, "zigbee2mqtt", "zigbee2mqtt", "main", "grep", "-cF", "-e", "EndDevice", "/config/database.db")["stdout"] == "23\n"
