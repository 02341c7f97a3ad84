"""The programs that `kubectl exec` runs in a container.

Reproduces facts/databases#complete-dumps, facts/databases#counting-rows and facts/simplifications#workloads.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from portkey_migrate.lab.app_facts import part_of
from portkey_migrate.lab.commands.command_line import CommandError, Object, Result
from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.objects.store import timestamp
from portkey_migrate.lab.storage.ceph import ceph
from portkey_migrate.lab.storage.volumes import claims, image_of, uses_its_volumes, volume_of

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation


#: A part of the simulation: dumps end in the middle.
CUT_OFF = "dumps-cut-off"
#: A part of the simulation: servers refuse new connections.
REFUSES = "databases-refuse"
#: A part of the simulation: namespace → whether its last dump was cut off.
LAST_DUMPS = "last-dumps"


def run(world: Simulation, cluster: str, pod: Object, container: Object, command: Sequence[str]) -> Result:
    """A script of `data/databases`, which the lab knows by the name of its action, or a count of the lines in a file."""
    match command:
        case ["sh", "-c", _, _, "restore", *_]:
            return {"stdout": "restored\n", "takes": world.latency("dump")}
        case ["sh", "-c", _, _, action, *_]:
            return _ask_database(world, cluster, pod, container["image"], action)
        case ["grep", "-cF", "-e", text, path]:
            return _count_lines(world, cluster, pod, text, path)
    raise CommandError(f"the lab does not simulate `{' '.join(command[:2])}` in a container")


# ---- databases ----
# Each write of a user adds a row to the first table that the world's file lists in `rows`.


def _ask_database(world: Simulation, cluster: str, pod: Object, image: str, action: str) -> Result:
    is_postgres = "postgres" in image
    if not is_postgres and "mariadb" not in image:
        return {"code": 127, "stderr": "sh: 1: the client of the database: not found\ncommand terminated with exit code 127\n"}
    if world.parts.get(REFUSES):
        return {"code": 2, "stderr": "FATAL:  sorry, too many clients already\ncommand terminated with exit code 2\n"}
    if action == "describe":
        return {"stdout": "user|root\nscope|all\n"}
    rows = _rows(world, cluster, pod) if uses_its_volumes(world, pod) else {}
    separator = "|" if is_postgres else "\t"
    counts = "".join(f"{table}{separator}{number}\n" for table, number in rows.items())
    if action != "dump":
        return {"stdout": counts}
    is_cut_off = world.parts.setdefault(LAST_DUMPS, {})[pod["metadata"]["namespace"]] = bool(world.parts.get(CUT_OFF))
    end = "--\n-- PostgreSQL database cluster dump complete\n--\n\n" if is_postgres else f"-- Dump completed on {timestamp(world.now)}\n"
    return {"stdout": f"-- A dump of the lab\n{counts}{'' if is_cut_off else end}", "takes": world.latency("dump")}


def _rows(world: Simulation, cluster: str, pod: Object) -> dict[str, int]:
    """The tables in the Pod's volume. One that was created anew contains none of the earlier rows."""
    facts = environment_of(world).facts
    tables: Mapping[str, int] = part_of(facts, pod).get("rows") or facts["apps"].get(pod["metadata"]["namespace"], {}).get("rows") or {}
    images = (image_of(world, volume_of(world, cluster, pod["metadata"]["namespace"], claim)) for claim in claims(pod))
    image = next((one for one in images if one is not None), None)
    records = ceph(world).content(world, image) if image is not None else ()
    is_old, written = any(low < 0 for low, _ in records), sum(high - max(low, 0) for low, high in records if high > 0)
    return {table: (number if is_old else 0) + (written if n == 0 else 0) for n, (table, number) in enumerate(tables.items())}


# ---- files ----
# The files that the world's file lists: paths with one line of text, and how many there are.
# A file is on the container's volume. On a new volume it has its first line only.


def _count_lines(world: Simulation, cluster: str, pod: Object, text: str, path: str) -> Result:
    file = part_of(environment_of(world).facts, pod).get("files", {}).get(path)
    if file is None:
        return {"code": 2, "stderr": f"grep: {path}: No such file or directory\n"}
    lines = [line for line, count in file.items() for _ in range(count)]
    count = sum(text in line for line in (lines if _has_old_data(world, cluster, pod) else lines[:1]))
    return {"code": int(count == 0), "stdout": f"{count}\n"}


def _has_old_data(world: Simulation, cluster: str, pod: Object) -> bool:
    images = (image_of(world, volume_of(world, cluster, pod["metadata"]["namespace"], claim)) for claim in claims(pod))
    return uses_its_volumes(world, pod) and any(low < 0 for image in images if image is not None for low, _ in ceph(world).content(world, image))
