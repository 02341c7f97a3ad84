"""Databases that run in the Pods of an app: counts their rows, and saves complete dumps on the operator's machine.

Both run a program in the container of the database, through `kubectl exec`. It can lose the end of a long output and still report success
(facts/databases#complete-dumps). So a dump is complete only if it has its last line.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

from portkey_migrate.cluster.context import Context, is_ready
from portkey_migrate.errors import Blocked, Conflict, SendRefused, Unreachable
from portkey_migrate.model import Change, Observation, Ref
from portkey_migrate.ports import RunAttended
from portkey_migrate.systems.local.credential_files import require_private
from portkey_migrate.text.quoting import shell_line

SYSTEM, DUMP = "databases", "Dump"
_QUERY_TIMEOUT, _DUMP_TIMEOUT = 60.0, 3600.0  # seconds
_END = 1024  # bytes of a dump in which its end mark is searched


@dataclass(frozen=True)
class Engine:
    """How one kind of database is asked. The scripts run in its container, where the password is in the environment."""

    images: tuple[str, ...]  # parts of the names of its images
    count: str  # prints `TABLE|ROWS` or `TABLE<tab>ROWS` for each table
    dump: str
    last_line: str  # how the last line of a complete dump begins


_POSTGRES_ROWS = (
    "SELECT schemaname || '.' || relname, (xpath('/row/c/text()', query_to_xml(format('SELECT count(*) AS c FROM %I.%I', schemaname, relname), "
    "false, true, '')))[1] FROM pg_stat_user_tables ORDER BY 1"
)
_MARIADB_QUERIES = (
    r"SELECT CONCAT('SELECT \'', table_schema, '.', table_name, '\', COUNT(*) FROM \`', table_schema, '\`.\`', table_name, '\`;') "
    "FROM information_schema.tables WHERE table_type = 'BASE TABLE' "
    "AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')"
)
_MARIADB = 'export MYSQL_PWD="${MARIADB_ROOT_PASSWORD:-$MYSQL_ROOT_PASSWORD}"; '
#: Images of MySQL have only the old names of the programs, those of MariaDB 11 and later only the new ones.
_MARIADB_CLIENT = '"$(command -v mariadb || echo mysql)" --user=root --batch --skip-column-names'
_MARIADB_DUMP = '"$(command -v mariadb-dump || echo mysqldump)" --user=root --all-databases --routines --events --single-transaction --hex-blob'
_POSTGRES_CLIENT = 'psql --username="${POSTGRES_USER:-postgres}" --dbname="${POSTGRES_DB:-${POSTGRES_USER:-postgres}}"'

ENGINES: Mapping[str, Engine] = {
    "postgres": Engine(
        ("postgres", "pgvecto", "timescale"),
        f'{_POSTGRES_CLIENT} --no-align --tuples-only --command "{_POSTGRES_ROWS}"',
        'pg_dumpall --username="${POSTGRES_USER:-postgres}" --clean --if-exists',
        "-- PostgreSQL database cluster dump complete",
    ),
    "mariadb": Engine(
        ("mariadb", "mysql"),
        f'{_MARIADB}{_MARIADB_CLIENT} --execute "{_MARIADB_QUERIES}" | {_MARIADB_CLIENT}',
        _MARIADB + _MARIADB_DUMP,
        "-- Dump completed on ",
    ),
}
#: Parts of the names of images that are named after a database but run no server.
_TOOLS = ("exporter", "backup", "dump", "operator", "client", "proxy", "router", "admin", "workbench", "init", "postgrest")


def engine_of(image: str) -> str:
    """The engine that runs in a container; "" if it is no database."""
    name = image.partition("@")[0].rpartition("/")[2].partition(":")[0].lower()
    if any(word in name for word in _TOOLS):
        return ""
    return next((engine for engine, definition in ENGINES.items() if any(part in name for part in definition.images)), "")


def place_of(context: Context, side: str, member: str, container: str) -> dict[str, str]:
    """Where a database runs, as the values for `ask`."""
    inventory = context.inventory
    database = next((one for one in inventory.databases if (one.member, one.container) == (member, container)), None) if inventory else None
    if database is None:
        raise Blocked(f"the app has no database {member}/{container}")
    return {**pod_of(context, side, member), "container": container, "engine": database.engine}


def pod_of(context: Context, side: str, member: str) -> dict[str, str]:
    """The Pod of a member that is asked. Of several, the first one has all data."""
    members = context.inventory.members if context.inventory is not None else ()
    named = [one for one in members if member in (one.label, one.name)] or [one for one in members if one.name.endswith(f"-{member}")]
    workload = next(iter(named), None)
    if workload is None:
        raise Blocked(f"the app has no member {member}")
    pods = sorted(pod["metadata"]["name"] for pod in context.pods(workload.ref(side)) if is_ready(pod))
    if not pods:
        raise Blocked(f"no Pod of {member} is ready on the {side}", check="source-is-serving")
    return {"side": side, "namespace": workload.namespace, "pod": pods[0]}


class Databases:
    """The databases of both clusters, and the dumps in the folder `database-dumps` of the plan."""

    def __init__(self, run: RunAttended, kubectl: Callable[[str], Sequence[str]], folder: Path | None) -> None:
        """`kubectl`: how a command for a side begins. `folder`: None if the plan names none."""
        self._run, self._kubectl, self._folder = run, kubectl, folder

    def read(self, ref: Ref) -> Observation:
        """A complete dump. One that was interrupted has another name."""
        return Observation({"complete": True}, "1") if (self._path() / ref.name).is_file() else Observation(None)

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        return (), ""

    def watch(self, kind: str, namespace: str, since: str, timeout: float) -> None:
        """Dumps change only through `send`."""

    def send(self, change: Change, observed: Observation, token: str) -> str:
        if observed.object is not None:
            raise Conflict(f"{change.ref.name} exists already")
        folder, where = self._path(), change.sent_only
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        require_private(folder)
        engine = ENGINES[where["engine"]]
        part = folder / f"{change.ref.name}.part"
        part.unlink(missing_ok=True)
        try:
            with os.fdopen(os.open(part, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600), "w+b") as file:
                result = self._run(self._words(where, "sh", "-c", engine.dump), _DUMP_TIMEOUT, stdout=file)
                if result.code or not any(line.startswith(engine.last_line) for line in _last_lines(file)):
                    problem = _last_line(result.stderr) if result.code else "the dump has no end mark"
                    raise SendRefused(0, "Dump", f"{change.ref.name}: {problem}")
                os.fsync(file.fileno())
            part.rename(folder / change.ref.name)
        finally:
            part.unlink(missing_ok=True)
        return ""

    def ask(self, question: str, **values: Any) -> Mapping[str, Any]:
        """`rows`: the number of rows of each table. `lines`: how many lines of a file contain a text. `timeout`: how many seconds that may take."""
        timeout = values.get("timeout", _QUERY_TIMEOUT)
        if question == "lines":
            result = self._run(self._words(values, "grep", "-cF", "-e", values["text"], values["file"]), timeout)
            if not result.stdout.strip().isdigit():  # the exit status is also 1 if no line contains it
                raise Unreachable(f"{values['file']} in {values['pod']} cannot be read", why=_last_line(result.stderr), answered=True)
            return {"lines": int(result.stdout)}
        if question != "rows":
            raise KeyError(question)
        result = self._run(self._words(values, "sh", "-c", ENGINES[values["engine"]].count), timeout)
        if result.code:
            raise Unreachable(f"the database in {values['pod']} does not answer", why=_last_line(result.stderr), answered=True)
        pairs = (line.replace("\t", "|").rsplit("|", 1) for line in result.stdout.splitlines() if line.strip())
        return {table: int(rows) for table, rows in pairs}

    def manual_commands(self, change: Change) -> Sequence[Sequence[str]]:
        where = change.sent_only
        return [["sh", "-c", f"{shell_line(self._words(where, 'sh', '-c', ENGINES[where['engine']].dump))} > {change.ref.name}"]] if where else []

    def _words(self, where: Mapping[str, Any], *command: str) -> Sequence[str]:
        place = ["--namespace", where["namespace"], where["pod"], *(["--container", where["container"]] if "container" in where else [])]
        return [*self._kubectl(where["side"]), "exec", *place, "--", *command]

    def _path(self) -> Path:
        if self._folder is None:
            why = "add to phases/migration.yaml: database-dumps: ~/database-dumps"
            raise Blocked("the plan has no folder for dumps of databases", why=why, hint="migrate lint")
        return self._folder


def _last_lines(file: IO[bytes]) -> list[str]:
    """The last three lines that are not empty at the end of a dump."""
    file.seek(max(file.seek(0, os.SEEK_END) - _END, 0))
    return file.read().decode(errors="replace").rstrip().splitlines()[-3:]


def _last_line(text: str) -> str:
    return next((line for line in reversed(text.splitlines()) if line.strip()), "no message")[:200]
