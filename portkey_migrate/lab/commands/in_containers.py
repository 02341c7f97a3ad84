"""The programs that `kubectl exec` runs in a container.

Reproduces facts/databases#complete-dumps, facts/databases#counting-rows and facts/simplifications#workloads.
"""

import re
import shlex
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from typing import Any

from portkey_migrate.lab.app_facts import part_of
from portkey_migrate.lab.calls import Result
from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.storage.volumes import claims, image_of, uses_its_volumes, volume_of
from portkey_migrate.lab.world import Simulation

# ---- databases ----
# The programs of database servers, as `kubectl exec` runs them in a container: dumps, and queries for versions and numbers of rows.
# A script is recognised by the name of its program. Each write of a user adds a row to the first table that the world's file lists in `rows`.


def act(world: Simulation, cluster: str, pod: Object, container: Object, action: str) -> Result:
    """The result of an action of `data/databases/database_scripts`, `data/memory` or `data/pod_files`."""
    if action == "list_files":  # the containers of the lab write only to their volumes
        return {"stdout": "listed\n"}
    if action == "describe_keys":
        return {"code": 1, "stdout": "", "stderr": "the lab runs no Redis\n"}
    if action == "restore":
        return {"stdout": "restored\n", "takes": world.latency("dump")}
    is_postgres = _server_in(container) == "postgres"
    dump, count = ("pg_dumpall", "psql count") if is_postgres else ("mariadb-dump", "mariadb count")
    result = run_database_program(world, cluster, pod, container, dump if action == "dump" else count)
    if action == "dump" or result.get("code"):
        return result
    return {"stdout": "user|root\nscope|all\n" if action == "describe" else f"{result['stdout']}counted\n"}


def _server_in(container: Object) -> str:
    """The database server that an image is built on, by its name; "" for any other image."""
    return next((server for server, words in _IMAGES.items() if re.search(words, container["image"])), "")


def run_database_program(world: Simulation, cluster: str, pod: Object, container: Object, script: str) -> Result:
    """The result of a script in a container that runs."""
    for program, (server, answer) in _PROGRAMS.items():
        if re.search(rf"(^|[\s/;|&(]){re.escape(program)}(\s|$)", script):
            if server != _server_in(container):
                return {"code": 127, "stdout": "", "stderr": f"sh: 1: {program}: not found\ncommand terminated with exit code 127\n"}
            if world.environment.databases_refuse_connections:
                return {"code": 2, "stdout": "", "stderr": "FATAL:  sorry, too many clients already\ncommand terminated with exit code 2\n"}
            result = answer(world, container, script, _rows(world, cluster, pod) if uses_its_volumes(world, pod) else {})
            if "dump" in program:
                is_cut_off = world.environment.last_dump_is_cut_off[pod["metadata"]["namespace"]] = world.environment.dumps_are_cut_off
                result["stdout"] = result["stdout"][: len(result["stdout"]) // 2] if is_cut_off else result["stdout"]
            tail = re.search(r"\|\s*tail -n\s*(\d+)", script)
            if tail:
                result["stdout"] = "".join(result["stdout"].splitlines(keepends=True)[-int(tail[1]) :])
            return result
    name = script.split(maxsplit=1)[0] if script.strip() else "sh"
    return {"code": 127, "stdout": "", "stderr": f"sh: 1: {name}: not found\ncommand terminated with exit code 127\n"}


def _rows(world: Simulation, cluster: str, pod: Object) -> dict[str, int]:
    """The tables in the Pod's volume. One that was created anew contains none of the earlier rows."""
    facts = world.environment.facts
    tables: Mapping[str, int] = part_of(facts, pod).get("rows") or facts["apps"].get(pod["metadata"]["namespace"], {}).get("rows") or {}
    images = (image_of(world, volume_of(world, cluster, pod["metadata"]["namespace"], claim)) for claim in claims(pod))
    image = next((one for one in images if one is not None), None)
    records = world.ceph.content(world, image) if image is not None else ()
    is_old, written = any(low < 0 for low, _ in records), sum(high - max(low, 0) for low, high in records if high > 0)
    return {table: (number if is_old else 0) + (written if n == 0 else 0) for n, (table, number) in enumerate(tables.items())}


def _postgres_dump(world: Simulation, container: Object, script: str, rows: Mapping[str, int]) -> Result:
    body = "".join(f"COPY {table} FROM stdin;\n-- {number} rows\n\\.\n\n" for table, number in rows.items())
    text = f"--\n-- PostgreSQL database cluster dump\n--\n\n{body}--\n-- PostgreSQL database cluster dump complete\n--\n\n"
    return {"stdout": text, "takes": world.latency("dump")}


def _mariadb_dump(world: Simulation, container: Object, script: str, rows: Mapping[str, int]) -> Result:
    body = "".join(f"INSERT INTO `{table.partition('.')[2]}` VALUES\n-- {number} rows\n;\n" for table, number in rows.items())
    end = f"-- Dump completed on {datetime.fromtimestamp(world.now, UTC):%Y-%m-%d %H:%M:%S}\n"
    return {"stdout": f"-- MariaDB dump 10.19\n--\n-- Host: localhost\n{body}{end}", "takes": world.latency("dump")}


def _query(script: str, rows: Mapping[str, int], separator: str, version: str) -> Result:
    """Answers a query that counts rows, or one for the version."""
    if "count" in script.lower() or "rows" in script.lower():
        return {"stdout": "".join(f"{table}{separator}{number}\n" for table, number in rows.items())}
    if "version" in script.lower():
        return {"stdout": f"{version}\n"}
    return {"code": 1, "stdout": "", "stderr": "ERROR: the lab answers only queries for numbers of rows and for the version\n"}


def _psql(world: Simulation, container: Object, script: str, rows: Mapping[str, int]) -> Result:
    major = re.search(r":(\d+)", container["image"])
    version = f"PostgreSQL {major[1] if major else 17}.18 on x86_64-pc-linux-gnu, compiled by gcc (Debian 12.2.0-14) 12.2.0, 64-bit"
    return _query(script, rows, "|", version)


def _mariadb(world: Simulation, container: Object, script: str, rows: Mapping[str, int]) -> Result:
    number = re.search(r":([\d.]+)", container["image"])
    return _query(script, rows, "\t", f"{number[1] if number else '11.8.2'}-MariaDB-ubu2404")


_IMAGES = {"postgres": "postgres|postgis|pgvecto|pgautoupgrade|timescale|vchord|paradedb", "mariadb": "mariadb|mysql|percona"}
#: Program → the server whose images contain it, and its answer. Longer names come first.
_PROGRAMS: dict[str, tuple[str, Callable[[Any, Object, str, Mapping[str, int]], Result]]] = {
    "pg_dumpall": ("postgres", _postgres_dump),
    "mariadb-dump": ("mariadb", _mariadb_dump),
    "psql": ("postgres", _psql),
    "mariadb": ("mariadb", _mariadb),
}


# ---- files ----
# `cat`, `wc -l` and `grep -c` in a container, for the files that the world's file lists: paths with one line of text, and how many there are.
# A file is on the container's volume. On a new volume it has its first line only.


def read_file(world: Simulation, cluster: str, pod: Object, script: str) -> Object | None:
    """The result of a script that reads one of the files; None for another one."""
    files = part_of(world.environment.facts, pod).get("files", {})
    path = next((one for one in files if one in script), None)
    if path is None:
        return None
    lines = [line for line, count in files[path].items() for _ in range(count)]
    if not _has_old_data(world, cluster, pod):
        lines = lines[:1]
    program, *words = shlex.split(script)
    if program == "grep" and "c" in words[0]:
        wanted = next(one for one in words if not one.startswith("-"))
        count = sum(wanted in line if "F" in words[0] else re.search(wanted, line) is not None for line in lines)
        return {"code": int(count == 0), "stdout": f"{count}\n", "stderr": ""}
    if re.search(r"\bwc\s+-l", script):
        return {"stdout": f"{len(lines)}\n" if re.search(r"<|\|", script) else f"{len(lines)} {path}\n"}
    return {"stdout": "".join(f"{line}\n" for line in lines)} if re.search(r"\bcat\b", script) else None


def _has_old_data(world: Simulation, cluster: str, pod: Object) -> bool:
    images = (image_of(world, volume_of(world, cluster, pod["metadata"]["namespace"], claim)) for claim in claims(pod))
    return uses_its_volumes(world, pod) and any(low < 0 for image in images if image is not None for low, _ in world.ceph.content(world, image))
