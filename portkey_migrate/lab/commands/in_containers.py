"""The programs that `kubectl exec` runs in a container.

Reproduces facts/databases#complete-dumps, facts/databases#counting-rows and facts/simplifications#workloads.
"""

import re
from collections.abc import Mapping
from datetime import UTC, datetime

from portkey_migrate.lab.app_facts import part_of
from portkey_migrate.lab.calls import Result
from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.storage.volumes import claims, image_of, uses_its_volumes, volume_of
from portkey_migrate.lab.world import Simulation

# ---- databases ----
# The actions of `migrate` in the container of a database server: dumps, and numbers of rows.
# Each write of a user adds a row to the first table that the world's file lists in `rows`.


def act(world: Simulation, cluster: str, pod: Object, container: Object, action: str) -> Result:
    """The result of an action of `data/databases/database_scripts`, `data/memory` or `data/pod_files`."""
    if action == "list_files":  # the containers of the lab write only to their volumes
        return {"stdout": "listed\n"}
    if action == "describe_keys":
        return {"code": 1, "stdout": "", "stderr": "the lab runs no Redis\n"}
    if action == "restore":
        return {"stdout": "restored\n", "takes": world.latency("dump")}
    return _ask_database(world, cluster, pod, container, action)


def _ask_database(world: Simulation, cluster: str, pod: Object, container: Object, action: str) -> Result:
    server = _server_in(container)
    if not server:
        return not_found("mariadb")
    if world.environment.databases_refuse_connections:
        return {"code": 2, "stdout": "", "stderr": "FATAL:  sorry, too many clients already\ncommand terminated with exit code 2\n"}
    if action == "describe":
        return {"stdout": "user|root\nscope|all\n"}
    rows = _rows(world, cluster, pod) if uses_its_volumes(world, pod) else {}
    if action != "dump":
        separator = "|" if server == "postgres" else "\t"
        return {"stdout": "".join(f"{table}{separator}{number}\n" for table, number in rows.items()) + "counted\n"}
    dump = _postgres_dump(rows) if server == "postgres" else _mariadb_dump(rows, world.now)
    is_cut_off = world.environment.last_dump_is_cut_off[pod["metadata"]["namespace"]] = world.environment.dumps_are_cut_off
    return {"stdout": dump[: len(dump) // 2] if is_cut_off else dump, "takes": world.latency("dump")}


def not_found(program: str) -> Result:
    return {"code": 127, "stdout": "", "stderr": f"sh: 1: {program}: not found\ncommand terminated with exit code 127\n"}


def _server_in(container: Object) -> str:
    """The database server that an image is built on, by its name; "" for any other image."""
    return next((server for server, words in _IMAGES.items() if re.search(words, container["image"])), "")


def _rows(world: Simulation, cluster: str, pod: Object) -> dict[str, int]:
    """The tables in the Pod's volume. One that was created anew contains none of the earlier rows."""
    facts = world.environment.facts
    tables: Mapping[str, int] = part_of(facts, pod).get("rows") or facts["apps"].get(pod["metadata"]["namespace"], {}).get("rows") or {}
    images = (image_of(world, volume_of(world, cluster, pod["metadata"]["namespace"], claim)) for claim in claims(pod))
    image = next((one for one in images if one is not None), None)
    records = world.ceph.content(world, image) if image is not None else ()
    is_old, written = any(low < 0 for low, _ in records), sum(high - max(low, 0) for low, high in records if high > 0)
    return {table: (number if is_old else 0) + (written if n == 0 else 0) for n, (table, number) in enumerate(tables.items())}


def _postgres_dump(rows: Mapping[str, int]) -> str:
    body = "".join(f"COPY {table} FROM stdin;\n-- {number} rows\n\\.\n\n" for table, number in rows.items())
    return f"--\n-- PostgreSQL database cluster dump\n--\n\n{body}--\n-- PostgreSQL database cluster dump complete\n--\n\n"


def _mariadb_dump(rows: Mapping[str, int], now: float) -> str:
    body = "".join(f"INSERT INTO `{table.partition('.')[2]}` VALUES\n-- {number} rows\n;\n" for table, number in rows.items())
    end = f"-- Dump completed on {datetime.fromtimestamp(now, UTC):%Y-%m-%d %H:%M:%S}\n"
    return f"-- MariaDB dump 10.19\n--\n-- Host: localhost\n{body}{end}"


_IMAGES = {"postgres": "postgres|postgis|pgvecto|pgautoupgrade|timescale|vchord|paradedb", "mariadb": "mariadb|mysql|percona"}


# ---- files ----
# `grep -cF` in a container, for the files that the world's file lists: paths with one line of text, and how many there are.
# A file is on the container's volume. On a new volume it has its first line only.


def count_lines(world: Simulation, cluster: str, pod: Object, text: str, path: str) -> Result:
    """The result of `grep -cF -e TEXT PATH`."""
    files = part_of(world.environment.facts, pod).get("files", {})
    if path not in files:
        return not_found("grep")
    lines = [line for line, count in files[path].items() for _ in range(count)]
    if not _has_old_data(world, cluster, pod):
        lines = lines[:1]
    count = sum(text in line for line in lines)
    return {"code": int(count == 0), "stdout": f"{count}\n", "stderr": ""}


def _has_old_data(world: Simulation, cluster: str, pod: Object) -> bool:
    images = (image_of(world, volume_of(world, cluster, pod["metadata"]["namespace"], claim)) for claim in claims(pod))
    return uses_its_volumes(world, pod) and any(low < 0 for image in images if image is not None for low, _ in world.ceph.content(world, image))
