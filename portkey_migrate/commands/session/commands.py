"""Runs the commands that the plan defines. Their output is shown, and kept in `state/runs/` without secrets.

Each command inherits a lock of its task. If `migrate` is killed, the lock shows that the command is still running, so it is not started again.
Downloaded charts are kept in `state/charts/`. A command that installs one of them gets that file in place of the repository.
The values of K3s and decrypted files reach Helm through its standard input, and are hidden in its output.
"""

import base64
import io
import os
import re
import tempfile
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, NamedTuple, TextIO, cast

lazy import psutil  # only one error needs it

from portkey_migrate.apps.platform.installation import CHART, Outcome
from portkey_migrate.commands.session.encrypted_values import decrypted
from portkey_migrate.core.cluster.load_balancer_classes import is_class_of_a_vpn
from portkey_migrate.core.errors import Blocked, Interrupted, NoReply, NoTarget, NotServed, SendRefused, Unreachable, Usage
from portkey_migrate.core.events import EventHandler
from portkey_migrate.core.model import Change, Observation, Ref, flatten
from portkey_migrate.core.model.tasks import PLACEHOLDER, Words
from portkey_migrate.core.plan import secrets
from portkey_migrate.core.ports import TIMED_OUT, Attended, Ports, System
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.core.text import shell_line, shell_word, visible
from portkey_migrate.journal import state_files
from portkey_migrate.systems import helm
from portkey_migrate.systems.kube.api import Kube
from portkey_migrate.systems.kube.helm_values import read_values
from portkey_migrate.systems.kube.secret import masked_text
from portkey_migrate.systems.rendered_charts import RenderedObject, objects_in
from portkey_migrate.systems.settings import KubeContext, Settings

_DONE_TIMEOUT = 60.0  # seconds for the command in `done`
_RENDER_TIMEOUT = 600.0
_DOWNLOAD_ATTEMPTS, _DOWNLOAD_PAUSE = 3, 2.0  # seconds between them
_LAST_LINES = 12  # shown after a failure
_SHORTEST_SECRET = 8  # characters of a value whose name does not say that it is secret; shorter ones are common words
_LONGEST = 5000  # characters of a line; the search for secrets takes too long in longer ones
#: A line of the recap, which has one for each machine (facts/ansible#a-playbook-without-hosts).
_HOST_IN_RECAP = re.compile(r"\S+\s+: ok=\d+\s")
_APIS = re.compile(r" --api-versions \S+")  # too long for a log
_COLOUR = re.compile(r"\x1b\[[0-9;]*m")
#: What Helm and kubectl report for a custom resource whose definition is not served (facts/platform-components#custom-resource-definitions).
_NO_DEFINITION = "no matches for kind"
#: Helm 4 applies the folder `crds` of a chart over the definitions that are there. Helm 3 leaves them as they are.
_OTHER_DEFINITION, _LIKE_HELM_3 = "failed to install CRD .*Apply failed with .* conflict", "--server-side=false"
_DEFINITION_PAUSE, _EARLIER_DEFINITION_LIMIT = 5.0, 60.0  # seconds
#: By the pattern of an error (facts/platform-components#helm, facts/platform-components#charts-that-k3s-builds).
_REMEDIES = {
    "another operation .* is in progress": (
        "An earlier installation was interrupted. If none is running, remove the release with `helm uninstall` on Talos"
    ),
    "don't meet the specifications of the schema": (
        "Correct each of these values in `overrides` of {task}. To ignore them, as the charts of K3s do, add --skip-schema-validation to its `run`"
    ),
    "only supports Traefik Proxy up to": "To keep the image, add `versionOverride` with that version to `overrides` of {task}",
    _NO_DEFINITION: "See why the Pod that defines this kind does not start, or add its CRD to `copies` of an earlier task",
}
#: Commands that describe what has to exist, so that a second run changes nothing else.
_REPEATABLE = (("kubectl", "apply"), ("helm", "upgrade"))
#: What they report if a connection fails (facts/platform-components#connections-that-fail).
_CONNECTION_FAILED = re.compile(
    r"connection (to the server \S+ was )?refused|connection reset|no route to host|i/o timeout|TLS handshake timeout|deadline exceeded|EOF$"
    r"|failed calling webhook"
)


class CommandFailed(SendRefused):
    """A command has failed. It may have done a part."""

    def __init__(self, status: int, message: str, *, connection_failed: bool) -> None:
        super().__init__(status, "", message)
        self.args = (message,)
        self.connection_failed = connection_failed


class _ExpectedFailure(Exception):
    """A command has failed with an error after which it runs again. The arguments are the patterns that matched."""


class _Run(NamedTuple):
    """What the commands of one attempt share."""

    task: str
    ends: float  # the time at which the current command is stopped
    lock: int
    log: TextIO
    path: Path | None  # of the log. None: the chart is only compared, and a failure is up to the caller
    values: Mapping[str, Any] | None = None  # for the standard input of the current command


@dataclass
class Commands(System):
    """Each object is a task of the plan."""

    ports: Ports
    settings: Settings
    plan_folder: Path
    state: Path
    contexts: Callable[[], Mapping[str, KubeContext]]  # of the clusters that exist
    say: EventHandler = lambda _: None
    stopping: Callable[[], bool] = lambda: False
    system: Callable[[str], object] = lambda _: None  # the other systems by name

    def __post_init__(self) -> None:
        self._charts, self._runs = self.state / "charts", self.state / "runs"
        self._secrets: tuple[str, ...] | None = None
        self._renderings: dict[Words, list[RenderedObject]] = {}

    def read(self, ref: Ref) -> Observation:
        """Raises `Blocked` while a process of an earlier run is alive."""
        with self._lock(ref.name):
            return Observation(None)

    def manual_commands(self, change: Change) -> Sequence[Sequence[str]]:
        return [self._filled(words) for words in change.sent_only.get("run", ())]

    def outcome(self, task: str, words: Words, *, is_history: bool = False) -> Outcome:
        """Runs a command that changes nothing. `is_history`: it is a `helm history`."""
        lines: deque[str] = deque(maxlen=_LAST_LINES)
        attended = self._attended(lambda line: lines.append(line) if line.strip() else None)
        ran = self.ports.run(self._filled(words), _DONE_TIMEOUT, "", attended)
        self._raise_if_stopped(ran.code, task)
        last_line = self._masked(lines[-1] if lines else ran.stderr.strip())
        return {"code": ran.code, "last_line": last_line, "status": helm.status_in_history(lines) if is_history else ""}

    def rendered(self, task: str, command: Words, kubernetes: str, *, again: bool) -> Sequence[RenderedObject]:
        """The objects of the chart that a command installs. `again`: not those of an earlier rendering. Raises `CommandFailed`."""
        if not again and command in self._renderings:
            return self._renderings[command]
        with self._lock(task) as lock:
            return self._render(_Run(task, self.ports.clock.monotonic() + _RENDER_TIMEOUT, lock, io.StringIO(), None), command, kubernetes)

    def send(self, change: Change, seen: Observation, token: str) -> str:
        """Runs the commands in order. `timeout` is for all of them together.

        Raises `NoReply` if only a connection has failed and all commands can be repeated, and `CommandFailed` after any other failure.
        """
        task, ends = change.ref.name, self.ports.clock.monotonic() + float(change.sent_only["timeout"])
        with self._lock(task) as lock, self._log(task) as (log, path):
            run = _Run(task, ends, lock, log, path)
            if change.ref.kind == CHART:
                command = tuple(change.sent_only["chart"])
                self._download_chart(run, command)
                self._renderings[command] = self._render(run, command, change.sent_only["kubernetes"])
                return ""
            commands = change.sent_only["run"]
            for number, words in enumerate(commands):
                try:
                    with_values, filled = self._with_values(run, words)
                    self._run_when_defined(with_values, self._with_downloaded_chart(filled), is_first=not number)
                except CommandFailed as error:
                    if error.connection_failed and all(map(_is_repeatable, commands)):
                        raise NoReply(error.message) from None
                    raise
        return ""

    # ---- charts ----

    def _download_chart(self, run: _Run, command: Words) -> None:
        (installation,) = helm.installations([command])
        state_files.make_folder(self._charts)
        archive = self._charts / installation.archive
        with tempfile.TemporaryDirectory(dir=self._charts) as scratch:
            if installation.has_repository and not state_files.is_there(archive):
                self._download(run, installation.pull(scratch))
                for file in Path(scratch).glob("*.tgz"):
                    replace_file(archive, file.read_bytes())

    def _render(self, run: _Run, command: Words, kubernetes: str) -> list[RenderedObject]:
        """Helm keeps the dependencies of the operator's own chart in its folder, and the installation finds them there.

        Rendered objects can contain secrets, so they go neither to the screen nor to the log.
        """
        (planned,) = helm.installations([command])
        run, words = self._with_values(run, command, is_installed=run.path is not None)
        (installation,) = helm.installations([words])
        archive = self._charts / installation.archive
        if installation.has_repository and not state_files.is_there(archive):
            self._download_chart(run._replace(values=None), command)
        apis = helm.USUAL_APIS if planned.origin is None else self._k3s.served_apis()
        template = installation.template(str(archive) if installation.has_repository else installation.chart, kubernetes, apis)
        try:
            return objects_in(self._download(run, template, returns_stdout=True), self._masked_secret)
        except Blocked as error:
            raise CommandFailed(1, error.what, connection_failed=False) from None

    def _masked_secret(self, secret: Mapping[str, Any]) -> Mapping[str, Any]:
        return self._k3s.masked(secret)

    @property
    def _k3s(self) -> Kube:
        return cast("Kube", self.system("source"))

    def _with_values(self, run: _Run, command: Sequence[str], *, is_installed: bool = True) -> tuple[_Run, Sequence[str]]:
        """Reads the values to which a command refers: from K3s or its export, and from encrypted files. Both can have changed since `init`."""
        installation = helm.installation(command)
        if installation is None:
            return run, command
        try:
            of_k3s = read_values(self._k3s, installation.origin).values if installation.origin is not None else None
        except (Blocked, NotServed, Unreachable) as error:
            is_silent = isinstance(error, Unreachable) and not error.status
            raise CommandFailed(1, f"helm was not started, because it needs the values from K3s: {error.what}", connection_failed=is_silent) from None
        try:
            found = decrypted(installation, of_k3s or {}, self._path, self.ports.run)
        except Blocked as error:
            raise CommandFailed(1, f"helm was not started, because {error.what}", connection_failed=False) from None
        words, values = found or (command, of_k3s)
        if is_installed and of_k3s is not None:
            self._refuse_addresses(run, installation, values or {})
        return run._replace(values=values), words

    def _path(self, word: str) -> Path:
        """The file that a word of a command names."""
        return Path(self.settings.repo or "/", *self._filled([word]))

    def _refuse_addresses(self, run: _Run, installation: helm.Installation, values: Mapping[str, Any]) -> None:
        if requests := [path for path in helm.address_requests(values) if path not in installation.overrides]:
            fix = f"Add `{requests[0]}: null` to `overrides` of the task, then run: migrate rollback task {run.task}"
            raise CommandFailed(1, f"helm was not started, because Talos would request an IP address that K3s uses. {fix}", connection_failed=False)
        for path, name in helm.load_balancer_classes(values).items():
            if is_class_of_a_vpn(name) and installation.overrides.get(path, name) is None:
                what = f"without the load balancer class {name}, Talos would expose a private Service to your network"
                fix = f"Delete `{path}: null` from `overrides` of {installation.release}, then run: migrate rollback task {run.task}"
                raise CommandFailed(1, f"helm was not started, because {what}. {fix}", connection_failed=False)

    def _download(self, run: _Run, words: Sequence[str], *, returns_stdout: bool = False) -> str:
        """Tries again after a failed connection."""
        for _ in range(_DOWNLOAD_ATTEMPTS - 1):
            try:
                return self._run(run, words, returns_stdout=returns_stdout)
            except CommandFailed as error:
                if not error.connection_failed:
                    raise
                self.ports.clock.sleep(_DOWNLOAD_PAUSE)
        return self._run(run, words, returns_stdout=returns_stdout)

    def _with_downloaded_chart(self, command: Sequence[str]) -> Sequence[str]:
        installation = helm.installation(command)
        if installation is None or not installation.has_repository or not state_files.is_there(self._charts / installation.archive):
            return command
        return installation.from_archive(str(self._charts / installation.archive))

    # ---- one command ----

    def _run_when_defined(self, run: _Run, words: Sequence[str], *, is_first: bool) -> str:
        """Repeats a command until its kinds are served. Helm can end before the Pod that defines them has started, also with `--wait`.

        The first command of a task waits only briefly, because the tasks that could bring its definitions are done.
        """
        clock = self.ports.clock
        last_attempt = run.ends - 3 * _DEFINITION_PAUSE  # leaves it the time to say what is missing
        if is_first:
            last_attempt = min(last_attempt, clock.monotonic() + _EARLIER_DEFINITION_LIMIT)
        while _is_repeatable(words) and clock.monotonic() < last_attempt:
            try:
                return self._run(run, words, expected=[_NO_DEFINITION] if _LIKE_HELM_3 in words else [_NO_DEFINITION, _OTHER_DEFINITION])
            except _ExpectedFailure as failure:
                if _OTHER_DEFINITION in failure.args:
                    words = (*words, _LIKE_HELM_3)
                else:
                    clock.sleep(_DEFINITION_PAUSE)
        return self._run(run, words)

    def _run(self, run: _Run, words: Sequence[str], expected: Sequence[str] = (), *, returns_stdout: bool = False) -> str:
        """`expected`: the patterns of errors that the caller handles."""
        task, ends, lock, log, path, values = run
        words, stdin = (words, "") if values is None else helm.with_values(words, values)
        hidden = _as_secret(values or {}, words)
        clock, program = self.ports.clock, os.path.basename(words[0])  # noqa: PTH119 (a word of a command, not a path of ours)
        began = clock.monotonic()
        last = deque[str](maxlen=_LAST_LINES)
        hosts = False
        unmasked = deque[str](maxlen=_LAST_LINES)  # the same lines as in `last`, for decisions only
        known_errors = set[str]()  # a long list of values or objects can follow them

        def output(line: str) -> None:
            nonlocal hosts
            if line:
                hosts = hosts or bool(_HOST_IN_RECAP.match(line))
                unmasked.append(_COLOUR.sub("", line))
                known_errors.update(error for error in (*_REMEDIES, *expected) if re.search(error, line[:_LONGEST]))
                last.append(self._masked(line, hidden))
                log.write(f"{last[-1]}\n")
            why, passed = last[-1] if last else "no output yet", clock.monotonic() - began
            self.say({"event": "wait", "subject": f"task/{task}", "name": f"run:{task}", "why": why, "for": passed, "waits_for": program})

        log.write(f"$ {self._masked(_APIS.sub('', shell_line(self._filled(words))))}\n")
        left = max(ends - began, 0.0)
        ran = self.ports.run(self._filled(words), left, stdin, replace(self._attended(output, lock), returns_stdout=returns_stdout))
        took = clock.monotonic() - began
        log.write(f"{clock.now():%Y-%m-%d %H:%M:%S} UTC: exit status {ran.code} after {took:.0f} s\n")
        self._raise_if_stopped(ran.code, task)
        if ran.code and (handled := known_errors.intersection(expected)):
            raise _ExpectedFailure(*handled)
        problem = ""
        if ran.code == TIMED_OUT:
            problem = f"{program} was stopped after {took:.0f} s, the limit in the plan"
        elif ran.code:
            problem = f"{program} has failed with exit status {ran.code}"
        elif not hosts and any(word.endswith("ansible-playbook") for word in words):
            problem = f"{program} matched no host"
        if problem:
            lines = list(last) or [self._masked(line, hidden) for line in ran.stderr.splitlines()[-_LAST_LINES:]]
            if path is not None:
                self.say({"event": "output", "subject": f"task/{task}", "name": f"run:{task}", "lines": lines, "file": str(path)})
            reported = list(unmasked) or ran.stderr.splitlines()[-_LAST_LINES:]
            failure = f"{problem}: {_reason(lines).rstrip('.')}" if lines else problem
            message = ". ".join([failure, *(_REMEDIES[error].format(task=task) for error in sorted(known_errors))])
            raise CommandFailed(ran.code, message, connection_failed=any(_CONNECTION_FAILED.search(line) for line in reported))
        return ran.stdout

    def _raise_if_stopped(self, code: int, task: str) -> None:
        if code and self.stopping():
            safe = "It is not known how far its command got. The next command checks whether the task is done."
            raise Interrupted(f"run:{task} was interrupted", safe=safe)

    def _attended(self, output: Callable[[str], None], lock: int | None = None) -> Attended:
        return Attended(
            # Ansible's other output formats have no recap that we could read.
            {"KUBECONFIG": self.settings.shared_kubeconfig(self.contexts()), "ANSIBLE_STDOUT_CALLBACK": "default", "ANSIBLE_NOCOLOR": "1"},
            self.settings.repo or "/", output, self.stopping, lock,
        )  # fmt: skip

    def _filled(self, words: Sequence[str]) -> Sequence[str]:
        """The words with the values of their placeholders."""
        return [PLACEHOLDER.sub(lambda found: self._value(found[1]), word) for word in words]

    def _value(self, name: str) -> str:
        if name == "plan":
            return str(self.plan_folder)
        if name != "repo":
            contexts = self.contexts()
            if name not in contexts:
                raise NoTarget("a command of the plan needs Talos, and no context is set for it", hint="migrate preflight --target-context NAME")
            return contexts[name].name
        if not self.settings.repo:
            edit = f"$EDITOR {shell_word(self.settings.path)}"
            raise Usage(
                "a command needs your Git checkout, and the setting `repo` is missing", why=f"add to {self.settings.path}: repo: /PATH", hint=edit
            )
        return self.settings.repo

    def _masked(self, text: str, *hidden: Mapping[str, Any]) -> str:
        """The text without secrets, colours and control characters."""
        if len(text) > _LONGEST:
            return f"(a line of {len(text)} characters)"
        text = visible(_COLOUR.sub("", text).expandtabs())
        if self._secrets is None:
            self._secrets = self.settings.secret_values(self.ports.run, self.contexts())
        for secret in self._secrets:
            text = text.replace(secret, secrets.HIDDEN)
        return masked_text(text, hidden)

    # ---- files ----

    @contextmanager
    def _lock(self, task: str) -> Iterator[int]:
        """Locks the task. The kernel releases the lock when the last process that has inherited it ends."""
        state_files.make_folder(self._runs)  # also refuses a link, which a cloned repository can contain
        path = self._runs / f"{task}.lock"
        with state_files.locked(path) as fd:
            if fd is None:
                pids = _users_of(path)
                what = f"a command of {task} is still running: process {', '.join(pids) or 'unknown'}"
                raise Blocked(what, why="an earlier `migrate` started it. Wait until it exits, or stop it")
            yield fd

    @contextmanager
    def _log(self, task: str) -> Iterator[tuple[TextIO, Path]]:
        """A new file `TASK-N.log`."""
        known = (re.fullmatch(rf"{re.escape(task)}-(\d+)\.log", file.name) for file in self._runs.iterdir())
        path = self._runs / f"{task}-{max((int(one[1]) for one in known if one), default=0) + 1}.log"
        with os.fdopen(state_files.opened(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL), "w", encoding="utf-8", buffering=1) as file:
            yield file, path


def _as_secret(values: Mapping[str, Any], command: Sequence[str]) -> Mapping[str, Any]:
    """The values that may be secret, as a Secret. The errors and notes of a chart can quote them."""
    texts = ((path, text) for path, value in flatten(values).items() for text in helm.texts_in(value) if text not in command)
    hidden = (text for path, text in texts if len(text) >= _SHORTEST_SECRET or secrets.is_secret_key(path))
    return {"data": dict(enumerate(base64.b64encode(text.encode()).decode() for text in hidden))}


def _reason(lines: Sequence[str]) -> str:
    """The last line, without the advice that Helm and kubectl add to an error."""
    return next((line for line in reversed(lines) if not line.startswith(("Use --debug flag", "ensure CRDs are installed"))), lines[-1])


def _is_repeatable(words: Sequence[str]) -> bool:
    return any(Path(words[0]).name == program and command in words for program, command in _REPEATABLE)


def _users_of(path: Path) -> list[str]:
    """The ids of the processes that have the file open, except this one."""
    name = str(path.resolve())
    others = (process for process in psutil.process_iter(["open_files"], ad_value=()) if process.pid != os.getpid())
    return [str(process.pid) for process in others if any(file.path == name for file in process.info["open_files"])]
