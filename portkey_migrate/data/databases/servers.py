"""Databases that run in the Pods of an app: counts their rows, saves complete dumps on the operator's machine, and restores them as a test.

Each runs a script in a container, through `kubectl exec`. It can lose the end of a long output and still report success
(facts/databases#complete-dumps). So a dump is complete only if it has its last line.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import IO, Any

from portkey_migrate.apps.storage.helper_pods import HelperPods, part, why_it_failed
from portkey_migrate.core.cluster.cluster_operators import is_primary_pod
from portkey_migrate.core.cluster.context import Context, is_finished, is_ready
from portkey_migrate.core.errors import Blocked, Conflict, SendRefused, Unreachable
from portkey_migrate.core.model import Change, Observation, Ref, value_at
from portkey_migrate.core.ports import RunAttended
from portkey_migrate.core.text import shell_line, visible
from portkey_migrate.data.databases.database_scripts import END_MARKS, Action, command
from portkey_migrate.systems.local.credential_files import require_private

SYSTEM, DUMP, TRIAL = "databases", "Dump", "RestoredDump"
_QUERY_TIMEOUT, _DUMP_TIMEOUT = 60.0, 3600.0  # seconds
TRIAL_TIMEOUT = 4 * _DUMP_TIMEOUT  # a restore builds all indexes
_END = 1024  # bytes of a dump in which its end mark is searched
_WITHOUT_TRIAL = "If you restore it yourself, add to the app in phases/apps.yaml: databases: {WORKLOAD: {test-restore: false}}"
_ERROR = re.compile(r"ERROR|FATAL|error")


def place_of(context: Context, side: str, member: str, container: str) -> dict[str, Any]:
    """Where a database runs and how the plan logs in there, as the values for `ask`."""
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
        raise Blocked(f"no Pod of {member} is ready on the {side}", check="source-is-serving")
    return {"side": side, "namespace": workload.namespace, "pod": pods[0]}


class Databases:
    """The databases of both clusters, and the dumps in the folder `database-dumps` of the plan."""

    def __init__(self, run: RunAttended, kubectl: Callable[[str], Sequence[str]], folder: Path | None, pods: HelperPods) -> None:
        """`kubectl`: how a command for a side begins. `folder`: None if the plan names none."""
        self._run, self._kubectl, self._folder, self._pods = run, kubectl, folder, pods

    def read(self, ref: Ref) -> Observation:
        """A complete dump, or the empty file that says that it was restored. A dump that was interrupted has another name."""
        file = self._path() / ref.name
        return Observation({"complete": True, "bytes": file.stat().st_size}, "1") if file.is_file() else Observation(None)

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        return (), ""

    def watch(self, kind: str, namespace: str, since: str, timeout: float) -> None:
        """Dumps change only through `send`."""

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
                    raise SendRefused(0, "Dump", f"{dump.name}: {_problem(result.stderr) if result.code else 'the dump has no end mark'}")
                os.fsync(file.fileno())
            unfinished.rename(dump)
        finally:
            unfinished.unlink(missing_ok=True)

    def _restore(self, dump: Path, where: Mapping[str, Any], token: str) -> None:
        """Restores a dump in a Pod of its own, so that the app's server cannot run out of memory or room."""
        server, pod = self.ask("login", **where), Ref(where["side"], "Pod", where["namespace"], where["trial_pod"])
        system = self._pods.systems[pod.system]
        self._remove(pod, part(token, "earlier"))
        self._pods.start(pod, where["trial_content"], part(token, "start"))

        def has_started() -> bool:
            found = system.read(pod).object
            return found is None or is_finished(found) or value_at(found, "status.phase") == "Running"

        self._pods.wait_for(has_started, f"Pod {pod.namespace}/{pod.name} has not started")
        script = command(where["engine"], "restore", str(dump.stat().st_size), server.get("owner", ""), server.get("libraries", ""))
        with dump.open("rb") as file:
            result = self._run([*self._kubectl(pod.system), "exec", "--stdin", "-n", pod.namespace, pod.name, "--", *script], TRIAL_TIMEOUT, file)
        failure = why_it_failed(system.read(pod).object) if result.code else ""
        self._remove(pod, part(token, "end"))
        if result.code or result.stdout.split()[-1:] != ["restored"]:
            why = f"its Pod {failure.rstrip('.')}" if failure else _problem(result.stderr)
            raise SendRefused(0, "Restore", f"{dump.name} cannot be restored: {why}. {_WITHOUT_TRIAL}")

    def _remove(self, pod: Ref, token: str) -> None:
        self._pods.delete(pod, token)
        self._pods.wait_for(lambda: self._pods.systems[pod.system].read(pod).object is None, f"Pod {pod.namespace}/{pod.name} has not ended")

    def ask(self, question: str, **values: Any) -> Mapping[str, Any]:
        """`rows`: the number of rows of each table. `lines`: how many lines of a file contain a text. `timeout`: how many seconds that may take.

        `login`: the `user` that the server accepts, and whether it reads `all` databases or only its `own` (`scope`).
        """
        timeout = values.get("timeout", _QUERY_TIMEOUT)
        if question == "lines":
            result = self._run(self._words(values, "grep", "-cF", "-e", values["text"], values["file"]), timeout)
            if not result.stdout.strip().isdigit():  # the exit status is also 1 if no line contains it
                raise Unreachable(f"{values['file']} in {values['pod']} cannot be read", why=_problem(result.stderr), answered=True)
            return {"lines": int(result.stdout)}
        actions: Mapping[str, Action] = {"rows": "count", "login": "describe"}
        result = self._run(self._script(values, actions[question]), timeout)
        if result.code:
            raise Unreachable(f"the database in {values['pod']} does not answer", why=_problem(result.stderr), answered=True)
        lines = [line.replace("\t", "|") for line in result.stdout.split("\n") if line.strip()]
        if question == "login":
            return dict(line.partition("|")[::2] for line in lines)
        return {table: int(rows) for table, rows in (line.rsplit("|", 1) for line in lines)}

    def manual_commands(self, change: Change) -> Sequence[Sequence[str]]:
        is_dump = change.sent_only and change.ref.kind == DUMP
        return [["sh", "-c", f"{shell_line(self._script(change.sent_only, 'dump'))} > {change.ref.name}"]] if is_dump else []

    def _script(self, where: Mapping[str, Any], action: Action) -> Sequence[str]:
        return self._words(where, *command(where["engine"], action, *where.get("login", ())))

    def _words(self, where: Mapping[str, Any], *words: str) -> Sequence[str]:
        place = ["--namespace", where["namespace"], where["pod"], *(["--container", where["container"]] if "container" in where else [])]
        return [*self._kubectl(where["side"]), "exec", *place, "--", *words]

    def _path(self) -> Path:
        if self._folder is None:
            why = "add to phases/migration.yaml: database-dumps: ~/database-dumps"
            raise Blocked("the plan has no folder for dumps of databases", why=why, hint="migrate lint")
        return self._folder


def _last_lines(file: IO[bytes]) -> list[str]:
    """The last three lines that are not empty at the end of a dump."""
    file.seek(max(file.seek(0, os.SEEK_END) - _END, 0))
    return file.read().decode(errors="replace").rstrip().splitlines()[-3:]


def _problem(stderr: str) -> str:
    """The message of the program. The last line is that of `kubectl`, which only has the exit status."""
    lines = [line.strip() for line in stderr.splitlines() if line.strip()]
    own = [line for line in lines if not line.startswith("command terminated with exit code")] or lines or ["no message"]
    return visible(next(filter(_ERROR.search, own), own[-1]))[:300]
