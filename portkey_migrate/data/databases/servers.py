"""Databases that run in the Pods of an app: counts their rows, saves complete dumps on the operator's machine, and restores them as a test.

Each runs a script in a container, through `kubectl exec`. It can lose the end of a long output and still report success
(facts/databases#complete-dumps). So a dump is complete only if it has its last line.
"""

import os
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import IO, Any, cast

from portkey_migrate.apps.pods.helper_pods import HelperPods, failure_of_pod, part
from portkey_migrate.apps.workloads.members import Workload
from portkey_migrate.core.closed_folders import has_file
from portkey_migrate.core.cluster.context import Context, is_finished, is_ready
from portkey_migrate.core.cluster.programs import Program, running_programs
from portkey_migrate.core.cluster.workloads import POSTGRES_CLUSTER, is_primary_pod
from portkey_migrate.core.errors import Blocked, Conflict, SendRefused, Unreachable
from portkey_migrate.core.model import CLUSTERS, App, Change, Database, Observation, Ref, value_at
from portkey_migrate.core.ports import RunAttended, System
from portkey_migrate.core.syncing import sync_file
from portkey_migrate.core.text import visible
from portkey_migrate.data.databases.database_scripts import END_MARKS, Action, command
from portkey_migrate.inspection.assignment.reading import refuse
from portkey_migrate.systems.local.credential_files import require_private
from portkey_migrate.systems.output import not_understood, parsing

SYSTEM, DUMP, TRIAL = "databases", "Dump", "RestoredDump"
_QUERY_TIMEOUT, _DUMP_TIMEOUT = 60.0, 3600.0  # seconds
TRIAL_TIMEOUT = 4 * _DUMP_TIMEOUT  # a restore builds all indexes
_END = 1024  # bytes of a dump in which its end mark is searched
_WITHOUT_TRIAL = "If you restore it yourself, add to the app in phases/apps.yaml: databases: {WORKLOAD: {test-restore: false}}"
_ERROR = re.compile(r"ERROR|FATAL|error")


def place_of(context: Context, side: str, member: str, container: str) -> dict[str, Any]:
    """Where a database runs and how the plan logs in there."""
    databases = context.inventory.databases if context.inventory else ()
    database = next((found for found in databases if (found.member, found.container) == (member, container)), None)
    if database is None:
        raise Blocked(f"the app has no database {member}/{container}")
    login = context.app.database(member, container).login if context.app is not None else ()
    return {**pod_of(context, side, member), "container": container, "engine": database.engine, "login": list(login)}


def pod_of(context: Context, side: str, member: str) -> dict[str, str]:
    """The Pod of a member that is asked. Of several, the primary or else the first one has all data."""
    members = context.inventory.members if context.inventory is not None else ()
    named = [found for found in members if member in (found.label, found.name)] or [found for found in members if found.name.endswith(f"-{member}")]
    workload = next(iter(named), None)
    if workload is None:
        raise Blocked(f"the app has no member {member}")
    ready = [pod for pod in context.pods(workload.ref(side)) if is_ready(pod)]
    pods = sorted(pod["metadata"]["name"] for pod in [*filter(is_primary_pod, ready)] or ready)
    if not pods:
        raise Blocked(f"no Pod of {member} is ready on {CLUSTERS[side]}", check="source-is-serving")
    return {"side": side, "namespace": workload.namespace, "pod": pods[0]}


class Databases(System):
    """The databases of both clusters, and the dumps in the folder `database-dumps` of the plan."""

    def __init__(self, run: RunAttended, kubectl: Callable[[str], Sequence[str]], folder: Path | None, pods: HelperPods) -> None:
        """`kubectl`: how a command for a side begins. `folder`: None if the plan names none."""
        self._run, self._kubectl, self._folder, self._pods = run, kubectl, folder, pods

    def read(self, ref: Ref) -> Observation:
        """A complete dump, or the empty file that says that it was restored. A dump that was interrupted has another name."""
        file = self._path() / ref.name
        if not has_file(file.parent, file.name):
            return Observation(None)
        return Observation({"complete": True, "bytes": file.stat().st_size}, "1")

    def send(self, change: Change, observed: Observation, token: str) -> str:
        if observed.object is not None:
            raise Conflict(f"{change.ref.name} exists already")
        folder = self._path()
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        require_private(folder)
        if change.ref.kind == TRIAL:
            self._restore(folder / change.sent_only["dump"], change.sent_only, token)
            (folder / change.ref.name).touch(0o600)
        else:
            self._dump(folder / change.ref.name, change.sent_only)
        return ""

    def _dump(self, dump: Path, where: Mapping[str, Any]) -> None:
        unfinished = dump.with_name(f"{dump.name}.part")
        unfinished.unlink(missing_ok=True)
        try:
            with os.fdopen(os.open(unfinished, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600), "w+b") as file:
                result = self._run(self._script(where, "dump"), _DUMP_TIMEOUT, stdout=file)
                if result.code or not any(line.startswith(END_MARKS[where["engine"]]) for line in _last_lines(file)):
                    raise SendRefused(0, "Dump", f"{dump.name}: {problem_in(result.stderr) if result.code else 'the dump has no end mark'}")
                sync_file(file.fileno())
            unfinished.rename(dump)
        finally:
            unfinished.unlink(missing_ok=True)

    def _restore(self, dump: Path, where: Mapping[str, Any], token: str) -> None:
        """Restores a dump in a Pod of its own, so that the app's server cannot run out of memory or room."""
        server, pod = self.login(where), Ref(where["side"], "Pod", where["namespace"], where["trial_pod"])
        system = self._pods.systems[pod.system]
        self._remove(pod, part(token, "earlier"))
        self._pods.start(pod, where["trial_content"], part(token, "start"))

        def has_started() -> bool:
            found = system.read(pod).object
            return found is None or is_finished(found) or value_at(found, "status.phase") == "Running"

        self._pods.wait_for(has_started, f"Pod {pod.namespace}/{pod.name} has not started", pod)
        script = command(where["engine"], "restore", str(dump.stat().st_size), server.get("owner", ""), server.get("libraries", ""))
        with dump.open("rb") as file:
            result = self._run([*self._kubectl(pod.system), "exec", "--stdin", "-n", pod.namespace, pod.name, "--", *script], TRIAL_TIMEOUT, file)
        failure = failure_of_pod(system.read(pod).object).text if result.code else ""
        self._remove(pod, part(token, "end"))
        if result.code or result.stdout.split()[-1:] != ["restored"]:
            why = f"its Pod {failure.rstrip('.')}" if failure else problem_in(result.stderr)
            raise SendRefused(0, "Restore", f"{dump.name} cannot be restored: {why}. {_WITHOUT_TRIAL}")

    def _remove(self, pod: Ref, token: str) -> None:
        self._pods.delete(pod, token)
        self._pods.wait_for(lambda: self._pods.systems[pod.system].read(pod).object is None, f"Pod {pod.namespace}/{pod.name} has not ended")

    def rows(self, where: Mapping[str, Any], timeout: float = _QUERY_TIMEOUT) -> dict[str, int]:
        """The number of rows of each table. `where`: see `place_of`."""
        lines = list(self._query(where, "count", timeout))
        with parsing("its rows", f"the database in {where['pod']}", "\n".join(lines)):
            lines.remove("counted")  # the last line; without it, `kubectl exec` has lost some tables
            return {table: int(rows) for table, rows in (line.rsplit("|", 1) for line in lines)}

    def login(self, where: Mapping[str, Any]) -> dict[str, str]:
        """The `user` that the server accepts, whether it reads `all` databases or only its `own` (`scope`), and maybe the data `folder`."""
        lines = self._query(where, "describe", _QUERY_TIMEOUT)
        answer = dict(line.partition("|")[::2] for line in lines)
        if not answer.keys() >= {"user", "scope"}:
            raise not_understood("its login", f"the database in {where['pod']}", "\n".join(lines))
        return answer

    def lines(self, where: Mapping[str, str], file: str, text: str, timeout: float = _QUERY_TIMEOUT) -> int:
        """How many lines of a file contain a text. `where`: see `pod_of`."""
        result = self._run(self._words(where, "grep", "-cF", "-e", text, file), timeout)
        if not result.stdout.strip().isdigit():  # the exit status is also 1 if no line contains it
            raise Unreachable(f"{file} in {where['pod']} cannot be read", why=problem_in(result.stderr))
        return int(result.stdout)

    def _query(self, where: Mapping[str, Any], action: Action, timeout: float) -> Sequence[str]:
        result = self._run(self._script(where, action), timeout)
        if result.code:
            raise Unreachable(f"the database in {where['pod']} does not answer", why=problem_in(result.stderr))
        return [line.replace("\t", "|") for line in result.stdout.split("\n") if line.strip()]

    def _script(self, where: Mapping[str, Any], action: Action) -> Sequence[str]:
        return self._words(where, *command(where["engine"], action, *where.get("login", ())))

    def _words(self, where: Mapping[str, Any], *words: str) -> Sequence[str]:
        place = ["--namespace", where["namespace"], where["pod"], *(["--container", where["container"]] if "container" in where else [])]
        return [*self._kubectl(where["side"]), "exec", *place, "--", *words]

    def _path(self) -> Path:
        if self._folder is None:
            why = "add to phases/migration.yaml: database-dumps: ~/database-dumps"
            raise Blocked("the plan has no directory for database dumps", why=why, hint="migrate lint")
        return self._folder


def databases_of(context: Context) -> Databases:
    return cast("Databases", context.system(SYSTEM))


def _last_lines(file: IO[bytes]) -> list[str]:
    """The last three lines that are not empty at the end of a dump."""
    file.seek(max(file.seek(0, os.SEEK_END) - _END, 0))
    return file.read().decode(errors="replace").rstrip().splitlines()[-3:]


def problem_in(stderr: str) -> str:
    """The message of the program. The last line is that of `kubectl`, which only has the exit status."""
    lines = [line.strip() for line in stderr.splitlines() if line.strip()]
    own = [line for line in lines if not line.startswith("command terminated with exit code")] or lines or ["no message"]
    return visible(next(filter(_ERROR.search, own), own[-1]))[:300]


# ---- which containers run a server with data of its own ----

#: For each engine: the words that name its images, and the folders in which they keep their data.
_SERVERS = {
    "postgres": ("postgres|postgis|pgvecto|pgautoupgrade|timescale|vchord|paradedb", ("/var/lib/postgresql", "/bitnami/postgresql")),
    "mariadb": ("mariadb|mysql|percona(?!.*(mongo|postgres))", ("/var/lib/mysql", "/bitnami/mariadb", "/bitnami/mysql")),
}
#: For each engine: its port, and the variables with which its usual entry points create a database.
_SETTINGS = {
    "postgres": (5432, ("PGDATA", "POSTGRES_PASSWORD", "POSTGRESQL_PASSWORD")),
    "mariadb": (3306, ("MARIADB_ROOT_PASSWORD", "MYSQL_ROOT_PASSWORD")),
}
#: Parts of the names of images that are named after a database but run no server.
_TOOLS = re.compile("exporter|backup|dump|operator|client|proxy|router|admin|workbench|init|postgrest|toolkit")
_CLIENT_COMMAND = re.compile(r"\b(pg_dump|pg_dumpall|pg_basebackup|psql|mysqldump|mariadb-dump|sleep|crond?)\b")
_SERVER_COMMAND = re.compile(r"entrypoint|run\.sh|\b(mysqld|mariadbd|pg_ctl)\b|(^|exec )postgres\b")


def engine_of(program: Program) -> str:
    """The engine that runs in a container; "" if it is no database, or keeps no data."""
    if engine := _engine_by_image(program):
        return engine
    engine = _engine_by_settings(program)
    # A sidecar can have the volume and the password of its server.
    beside = running_programs(program.pods, program.entries) if engine else []
    first = next((other for other in beside if _engine_by_settings(other) == engine), program)
    return engine if first.name == program.name and engine not in map(_engine_by_image, beside) else ""


def _may_be_a_server(program: Program) -> bool:
    command = " ".join(program.written_words)
    is_client = _CLIENT_COMMAND.search(command) and not _SERVER_COMMAND.search(command)
    is_lasting = program.keeps_running and program.pods.get("restartPolicy", "Always") == "Always"
    return is_lasting and not is_client and not _TOOLS.search(program.short_image)


def _engine_by_settings(program: Program) -> str:
    """For an image with another name: it has a volume at the data folder of an engine, and also its port or one of its variables."""
    ports = {port.get("containerPort") for port in program.spec.get("ports") or ()}
    for engine, (port, variables) in _SETTINGS.items():
        has_data_folder = any(folder.startswith(_SERVERS[engine][1]) for folder in program.lasting_folders)
        if has_data_folder and (port in ports or any(map(program.has_variable, variables))) and _may_be_a_server(program):
            return engine
    return ""


def _engine_by_image(program: Program) -> str:
    if not _may_be_a_server(program):
        return ""
    name = program.short_image
    folders = program.lasting_folders
    for engine, (words, data_folders) in _SERVERS.items():
        has_data_folder = any(folder.startswith(data_folders) for folder in folders)
        if (folders and re.match(words, name)) or (has_data_folder and re.search(words, name)):
            return engine
    return ""


def read_databases(app: App, workloads: Sequence[Workload]) -> tuple[Database, ...]:
    """The databases of an app, with the corrections of the plan."""
    places = []
    for workload in workloads:
        places += [(workload.name, program.name) for program in running_programs(workload.pods)]
    known = {name for workload, container in places for name in (workload, f"{workload}/{container}")}
    if unknown := sorted(app.databases.keys() - known):
        containers = ", ".join("/".join(place) for place in places)
        refuse(app, f"the plan names the database {unknown[0]}, but the app has {containers}", "correct `databases` in phases/apps.yaml")
    return tuple(database for workload in workloads if workload.kind != "CronJob" for database in _databases(app, workload))


def _databases(app: App, workload: Workload) -> Iterator[Database]:
    """A sidecar among the init containers counts if the plan names it, as `migrate init` does. An earlier plan may have no folder for its dump."""
    programs = [program for program in running_programs(workload.pods) if not program.is_init or f"{workload.name}/{program.name}" in app.databases]
    if workload.kind == POSTGRES_CLUSTER:
        return  # see `with_operators` in apps/workloads/members.py
    guesses = {program.name: engine_of(program) for program in programs}
    main = next((name for name, engine in guesses.items() if engine), next(iter(guesses), ""))
    for name, guess in guesses.items():
        stated = app.database(workload.name, name).engine
        # The name of a workload alone means its server, and not its sidecars.
        is_meant = name == main or stated == "none" or f"{workload.name}/{name}" in app.databases
        engine = (stated if is_meant else "") or guess
        if engine not in ("", "none"):
            yield Database(workload.namespace, workload.name, name, engine)
