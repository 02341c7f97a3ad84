"""Examines the operator's machine and its access to the systems of a migration. Changes nothing, and needs neither a journal nor the new cluster."""

import json
import os
import platform
import shutil
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from pathlib import Path
from typing import IO, Any, NamedTuple, cast

from portkey_migrate.commands.session import notifications
from portkey_migrate.commands.session.connections import Connections, environment
from portkey_migrate.commands.session.end_of_k3s import is_finished
from portkey_migrate.commands.session.other_migrations import other_migration_in
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.commands.session.prompts import Options
from portkey_migrate.commands.session.roles import privileges_of
from portkey_migrate.core.cluster.context import context_without_journal
from portkey_migrate.core.errors import MigrateError, NoKubeconfig, NoTarget, Unreachable
from portkey_migrate.core.hints import Fix, Hint
from portkey_migrate.core.model import CLUSTERS, Plan
from portkey_migrate.core.model.known_products import VERSIONS
from portkey_migrate.core.model.results import CheckResult, block, ok, skip, unknown, warn
from portkey_migrate.core.model.versions import minor
from portkey_migrate.core.ports import Attended, CommandResult, RunAttended
from portkey_migrate.core.sizes import GIB, MIB
from portkey_migrate.core.text import count, shell_line, shell_word
from portkey_migrate.data.exports.repository import EXPORTS, Exports, is_supported, least_version
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.nodes.k3s_servers import CONTROL_PLANE, ETCD, address_of
from portkey_migrate.journal import seal
from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.machines.proxmox.checks import missing_privileges
from portkey_migrate.moves import registry
from portkey_migrate.systems.local.computer import this_computer
from portkey_migrate.systems.local.credential_files import files_of
from portkey_migrate.systems.local.installation import command_for_extras
lazy from portkey_migrate.systems.k3s.hosts import Hosts
lazy from portkey_migrate.systems.proxmox.api import Proxmox
lazy from portkey_migrate.systems.talos.api import Talos

LIMIT = 5.0  # seconds for one command or request
_CLOCK_LIMIT = 10.0  # seconds; certificates of the new cluster are valid from the time of this machine
_JOURNAL_SPACE, _SNAPSHOT_SPACE = 200 * MIB, 2048 * MIB  # a phase makes several snapshots of some hundred MiB
_COMMAND = "command migrate"
Version = tuple[int, ...]
#: The first Helm with each option, or with charts from a registry (facts/platform-components#helm).
_HELM_NEEDS = {
    "--create-namespace": (3, 2),
    "oci://": (3, 8),
    "--set-json": (3, 10),
    "--skip-schema-validation": (3, 16),
    "--take-ownership": (3, 17),
}


class Finding(NamedTuple):
    topic: str
    result: CheckResult

    @property
    def reason(self) -> str:
        """What it has in common with the same finding on other machines."""
        return self.result.reason or self.result.message


def examine(
    folder: Path, state: Path, options: Options, of_moved_apps: Callable[[Connections, ReadOnlyJournal], list[Finding]]
) -> tuple[list[Finding], str]:
    """What was found, and the name of the world: real, or a lab. `of_moved_apps` is called if Talos answers."""
    plan = load_plan(folder)
    connections = _impatient(environment(replace(options, prompt=None), plan))
    journal = None
    with suppress(MigrateError):  # without a trusted journal, every server has to be verified
        seal.refuse_untrusted(state, connections.name)
        journal = ReadOnlyJournal(state)
        connections = connections.with_journal(journal, options)
    examination = Examination(plan, connections, state, journal)
    findings = examination.run() + examination.other_migration()
    if journal is not None and any(one.topic == "Talos API" and one.result.passes for one in findings):
        findings += of_moved_apps(connections, journal)
    return findings, connections.name


def beside_checks(plan: Plan, connections: Connections, state: Path, *, has_k3s: bool) -> list[Finding]:
    """The problems and warnings, for `migrate preflight`. `has_k3s`: False if the plan has ended K3s."""
    findings = []
    for topic, result in Examination(plan, _impatient(connections), state, connections.journal, has_k3s).run():
        if topic == _COMMAND and not result.passes:  # the operator has found a way to start this program
            findings.append(Finding(topic, warn(f"{result.message}, so type `portkey-migrate` in each printed command")))
        elif result.verdict not in ("ok", "skip"):
            findings.append(Finding(topic, result))
    return findings


def _impatient(connections: Connections) -> Connections:
    return replace(connections, patient=False, ports=replace(connections.ports, run=_limited(connections.ports.run)))


def _limited(run: RunAttended) -> RunAttended:
    def limited(
        argv: Sequence[str], timeout: float, stdin: str | IO[bytes] = "", attended: Attended | None = None, stdout: IO[bytes] | None = None
    ) -> CommandResult:
        return run(argv, min(timeout, LIMIT), stdin, attended, stdout)

    return limited


@dataclass
class Examination:
    plan: Plan
    connections: Connections
    state: Path
    journal: ReadOnlyJournal | None = None  # None: it is not trusted
    has_k3s: bool = True
    _nodes: list[Mapping[str, Any]] = field(default_factory=list)  # of K3s
    _versions: dict[str, str] = field(default_factory=dict)  # of Kubernetes, by cluster

    def run(self) -> list[Finding]:
        """Looks at all systems at once. Which machines K3s has, and which versions the clusters have, is known after that."""
        if self.journal is not None and is_finished(self.journal):  # only `guard` and `status` are left
            found = self._side_by_side({"Talos kubeconfig": lambda: self._cluster("target")})
            found = [Finding("K3s", skip("the migration is finished")), *found, Finding("notifications", self._notifications())]
            return [*found, next(self._folders()), Finding(_COMMAND, first_on_path(os.environ.get("PATH", "")))]
        found = self._side_by_side({
            "K3s kubeconfig": lambda: self._cluster("source") if self.has_k3s else [],
            "Talos kubeconfig": lambda: self._cluster("target"),
            "Proxmox": self._proxmox,
            "talosctl": self._talosctl,
            **({"restic": self._restic} if self.plan.moves_at_once else {}),
            "notifications": lambda: [Finding("notifications", self._notifications())],
        })  # fmt: skip
        found += self._side_by_side({"Kubernetes": self._kubernetes, "kubectl": self._kubectl, "helm": self._helm, **self._machines()})
        return [*found, *self._folders(), Finding(_COMMAND, first_on_path(os.environ.get("PATH", "")))]

    def _side_by_side(self, jobs: Mapping[str, Callable[[], list[Finding]]]) -> list[Finding]:
        out: list[Finding] = []
        for topic, result in zip(jobs, self.connections.ports.tasks.run_all(list(jobs.items())), strict=True):
            if isinstance(result, MigrateError):
                out.append(Finding(topic, block(": ".join(filter(None, (result.what, result.why))), self._fix(result.hints))))
            elif isinstance(result, Exception):
                raise result
            else:
                out += result
        return out

    @property
    def _edit(self) -> str:
        return f"$EDITOR {shell_word(self.connections.settings.path)}"

    def _fix(self, hints: Sequence[Hint], line: str = "") -> list[Fix]:
        """`line`: one to add to the settings. An editor cannot save these in a folder that does not exist."""
        folder = Path(self.connections.settings.path).parent
        first = [shell_line(["mkdir", "-p", folder])] if Hint(self._edit) in hints and not folder.exists() else []
        return [*(Fix(to_copy=str(command)) for command in (*first, *hints)), *([Fix("with the line", line)] if line else [])]

    # ---- systems ----

    def _cluster(self, side: str) -> list[Finding]:
        name = CLUSTERS[side]
        try:
            context = self.connections.context(side)
        except NoTarget as error:
            return [Finding(f"{name} kubeconfig", skip(f"{error.what}: {error.why}"))]
        except NoKubeconfig as error:
            if not error.proposes(f"--{side}-context"):
                raise
            setting = self._fix([Hint(self._edit)], f"{side}: {{context: NAME}}")  # an option is for one command, a setting for all
            return [Finding(f"{name} kubeconfig", block(": ".join(filter(None, (error.what, error.why))), setting))]
        shown = ", ".join(f"{file} (mode {file.stat().st_mode & 0o777:04o})" for file in files_of(context.kubeconfig) if file.is_file())
        found = [Finding(f"{name} kubeconfig", ok(f"context {context.name} in {shown}"))]
        command = Fix(to_copy=shell_line([*context.kubectl, "get", "nodes"]))
        try:
            kube = self.connections.kube(side)
            seen = kube.glance(timeout=LIMIT)
        except MigrateError as error:
            return [*found, Finding(f"{name} API", block(": ".join(filter(None, (error.what, error.why))), self._fix(error.hints) or command))]
        if seen["status"] == HTTPStatus.FORBIDDEN:
            return [*found, Finding(f"{name} API", block("the role of `migrate` may not list nodes", Fix(to_copy="migrate roles")))]
        if seen["status"] != HTTPStatus.OK:
            why = f"it answers {seen['status']}" if seen["status"] else f"no answer within {LIMIT:.0f} s"
            return [*found, Finding(f"{name} API", block(f"{kube.access.server}: {why}", command))]
        self._versions[side] = seen["version"]
        if side == "source":
            self._nodes = list(seen["nodes"])
        found.append(Finding(f"{name} API", ok(f"{kube.access.server}, Kubernetes {seen['version']}, {count(len(seen['nodes']), 'node')}")))
        found.append(Finding(f"clock of {name}", same_clock(self.connections.ports.clock.now(), seen["date"])))
        return found

    def other_migration(self) -> list[Finding]:
        """After `run`. It takes the clusters together, because K3s keeps its fences when a migration has finished."""
        kubes = [self.connections.kube(side) for side in CLUSTERS if side in self._versions]
        other = other_migration_in(kubes, self.journal, self.connections.ports.clock) if self.journal is not None else None
        return [Finding("migration", block(f"{other.what}. {other.why}", self._fix(other.hints)))] if other else []

    def _proxmox(self) -> list[Finding]:
        needed = privileges_of(self.plan)
        if not needed:
            return [Finding("Proxmox", skip("the plan changes no VM"))]
        try:
            granted = cast("Proxmox", self.connections.system("proxmox")).privileges()
        except Unreachable as error:  # its address, token and fingerprint are in the settings
            error.hint = error.hint or self._edit
            raise
        lacking = missing_privileges(needed, granted)
        if lacking:
            return [Finding("Proxmox", block(f"the token may not: {', '.join(lacking)}", Fix(to_copy="migrate roles")))]
        return [Finding("Proxmox", ok(f"the token may: {', '.join(needed)}"))]

    def _talosctl(self) -> list[Finding]:
        """The checks that a conversion runs as well."""
        if not self.plan.nodes and not any(app.keeps_disks for app in self.plan.apps.values()):
            return [Finding("talosctl", skip("the plan installs no Talos node"))]
        ports, talos = self.connections.ports, cast("Talos", self.connections.system("talos"))
        context = context_without_journal("doctor", ports, {"talos": talos}, self.plan)
        return [
            Finding("talosctl", registry.check_by_id("talosctl-has-the-machines-version").run(context)),
            Finding("copy of the Talos secrets", registry.check_by_id("talos-secrets-are-backed-up").run(context)),
        ]

    def _machines(self) -> dict[str, Callable[[], list[Finding]]]:
        """A job for each machine of K3s."""
        if not self.has_k3s or not (self.plan.k3s_machines or any(app.keeps_disks for app in self.plan.apps.values())):
            return {}
        if not self._nodes:
            return {"machines of K3s": lambda: [Finding("machines of K3s", unknown("their IP addresses are not known, because K3s does not answer"))]}

        def job(node: Mapping[str, Any]) -> Callable[[], list[Finding]]:
            name, role = ObjectMeta(node).name, "server" if {CONTROL_PLANE, ETCD} & set(ObjectMeta(node).labels) else "agent"
            return lambda: [Finding(f"machine {name}", self._machine(name, address_of(node), role))]

        return {f"machine {ObjectMeta(node).name}": job(node) for node in self._nodes}

    def _machine(self, name: str, address: str, role: str) -> CheckResult:
        how = "the QEMU guest agent" if self.connections.settings.hosts() is None else "ssh"
        hosts, machine = cast("Hosts", self.connections.system("hosts")), f"{name}@{address}"
        reason, fix = hosts.obstacle(machine, timeout=LIMIT)
        if reason:
            return block(f"{address}: {reason}", fix, reason=reason)
        service = hosts.service(machine, role=role)
        return ok(f"root on {address} through {how}; {service.unit} runs K3s")

    def _notifications(self) -> CheckResult:
        """Only a warning, because a message that is not sent stops no command."""
        if not self.plan.notify:
            return skip("the plan has no channel")
        known = self.connections.settings.channels()
        without = [channel for channel in self.plan.notify if channel not in known]
        if without:
            line = ", ".join(f'{channel}: "env:NAME"' for channel in without)
            return warn(f"the settings have no URL for {', '.join(without)}", self._fix([Hint(self._edit)], f"notify: {{{line}}}"))
        if not notifications.is_installed():
            return warn("they need portkey-migrate[notify]", Fix(to_copy=command_for_extras()))
        return ok(f"the settings have a URL for {', '.join(self.plan.notify)}")

    # ---- programs ----

    @property
    def _servers(self) -> dict[str, str]:
        """The version of Kubernetes by cluster. Until Talos exists, it has that of the plan."""
        return {"target": self.plan.target.facts.get("kubernetes", ""), **self._versions}

    def _kubernetes(self) -> list[Finding]:
        """K3s can have been upgraded since the plan was written."""
        on_k3s, on_talos = self._servers.get("source", ""), self._servers["target"]
        if not minor(on_talos) or minor(on_talos) >= minor(on_k3s):
            return []
        fix = "upgrade Kubernetes on Talos" if "target" in self._versions else "raise `target.kubernetes` in phases/migration.yaml"
        return [Finding("Kubernetes", warn(f"it goes back from {on_k3s} on K3s to {on_talos} on Talos", fix))]

    def _kubectl(self) -> list[Finding]:
        """Unless a command of the plan uses it, it only enters Pods. Any version does that, and only a database demands it."""
        is_in_plan = "kubectl" in self._words
        if not is_in_plan and not self.plan.apps:
            return [Finding("kubectl", skip("no command of the plan uses it"))]
        ran = self.connections.ports.run(["kubectl", "version", "--client", "--output=json"], LIMIT)
        text = (ran.stderr or ran.stdout).strip()
        with suppress(ValueError, KeyError, TypeError):
            text = str(json.loads(ran.stdout)["clientVersion"]["gitVersion"])
        result = kubectl_fits(text, {CLUSTERS[side]: version for side, version in self._servers.items() if version})
        if is_in_plan:
            return [Finding("kubectl", result)]
        if minor(text):
            return [Finding("kubectl", ok(text))]
        return [Finding("kubectl", warn(f"{_without_version('kubectl', text)}. It reads databases, and looks for data in Pods", result.fixes))]

    def _helm(self) -> list[Finding]:
        if "helm" not in self._words:
            return [Finding("helm", skip("no command of the plan uses it"))]
        ran = self.connections.ports.run(["helm", "version", "--short"], LIMIT)
        least = max((version for start, version in _HELM_NEEDS.items() if any(word.startswith(start) for word in self._words)), default=(3, 0))
        return [Finding("helm", helm_fits((ran.stdout or ran.stderr).strip(), least))]

    def _restic(self) -> list[Finding]:
        version = cast("Exports", self.connections.system(EXPORTS)).version()
        if is_supported(version):
            return [Finding("restic", ok(f"{version} (needed: {least_version()} or newer)"))]
        fix = "https://github.com/restic/restic/releases"
        return [Finding("restic", block(f"restic is {version or 'not installed'}, and {least_version()} or newer is needed", fix))]

    @property
    def _words(self) -> set[str]:
        """The words of all commands of the plan."""
        return {word for task in self.plan.tasks.values() for command in task.commands.of(task.name) for word in command.words}

    # ---- folders ----

    def _folders(self) -> Iterator[Finding]:
        yield Finding("journal", folder_fits(self.state, _JOURNAL_SPACE, private=False))
        if self.plan.etcd_snapshots:
            yield Finding("etcd snapshots", folder_fits(self.connections.settings.folder(self.plan.etcd_snapshots), _SNAPSHOT_SPACE, private=True))


def same_clock(now: datetime, date: str) -> CheckResult:
    """`date`: the header of a reply that has just arrived."""
    try:
        ahead = (now - parsedate_to_datetime(date)).total_seconds()
    except ValueError, TypeError:
        return unknown("the server did not report its time", Fix(to_copy="date -u"))
    if abs(ahead) > _CLOCK_LIMIT:
        set_the_time = "sudo systemsetup -setusingnetworktime on" if platform.system() == "Darwin" else "sudo timedatectl set-ntp true"
        return block(f"this computer is {abs(ahead):.0f} s {'ahead' if ahead > 0 else 'behind'}", Fix(to_copy=set_the_time))
    return ok(f"the same as here (limit {_CLOCK_LIMIT:.0f} s)")


def kubectl_fits(kubectl: str, servers: Mapping[str, str]) -> CheckResult:
    """Whether kubectl is within one minor version of all clusters (facts/kubernetes#versions-of-kubectl). Outside, it runs without support."""
    own, minors = minor(kubectl), [minor(version)[1] for version in servers.values() if minor(version)]
    if not minors:
        return unknown("the versions of the clusters are not known")
    needed = "Kubernetes " + " and ".join(f"{version} ({name})" for name, version in servers.items())
    fitting, middle = range(max(minors) - 1, min(minors) + 2), (min(minors) + max(minors)) // 2
    fix = Fix(to_copy=f"curl -LO https://dl.k8s.io/release/v1.{middle}.0/bin/{'/'.join(this_computer())}/kubectl")
    if not own:
        return block(_without_version("kubectl", kubectl), fix)
    if not fitting:
        advice = Fix("upgrade K3s first, or use the kubectl version between them. `migrate` uses only basic kubectl commands", fix.to_copy)
        return warn(f"no version of kubectl is supported with {needed}", advice if own[1] != middle else "")
    if own[1] not in fitting:
        return warn(f"it is {kubectl}, more than one minor version away from {needed}", fix)
    return ok(f"{kubectl} works with {needed}")


def helm_fits(helm: str, least: Version) -> CheckResult:
    wanted = ".".join(map(str, least))
    fix = Fix(to_copy=f"curl -LO https://get.helm.sh/helm-{VERSIONS['helm'].proposed}-{'-'.join(this_computer())}.tar.gz")
    if not minor(helm):
        return block(_without_version("helm", helm), fix)
    if minor(helm) < least:
        return block(f"helm is {helm}, and the plan needs {wanted} or newer", fix)
    return ok(f"{helm} (needed: {wanted} or newer)")


def _without_version(program: str, output: str) -> str:
    return ": ".join([f"{program} is not installed, or does not report its version", *output.splitlines()[:1]])


def folder_fits(folder: Path, space: int, *, private: bool) -> CheckResult:
    """Whether `migrate` can write to a folder, or create it, and others cannot. `private`: they may not read it either."""
    there = next(path for path in (folder, *folder.absolute().parents) if path.exists())
    mode = folder.stat().st_mode & 0o777 if folder.exists() else None
    if not there.is_dir() or not os.access(there, os.W_OK | os.X_OK):
        return block(f"{there} cannot be written", Fix(to_copy=f"ls -ld {shell_word(there)}"))
    if mode is not None and mode & (0o077 if private else 0o022):
        may, fix = ("read", "700") if private else ("write to", "go-w")
        return block(f"other users can {may} {folder} (mode {mode:04o})", Fix(to_copy=shell_line(["chmod", fix, folder])))
    free = shutil.disk_usage(there).free
    if free < space:
        return block(f"{free // MIB} MiB are free for {folder}, and {space // MIB} are needed", Fix(to_copy=f"df -h {shell_word(there)}"))
    return ok(f"{folder} ({'does not exist yet' if mode is None else f'mode {mode:04o}'}), {free // GIB} GiB free")


def first_on_path(path: str) -> CheckResult:
    """Whether the command `migrate` runs this program. Others have the same name, for example that of golang-migrate."""
    for folder in path.split(os.pathsep):
        file = Path(folder or ".") / "migrate"
        if file.is_file() and os.access(file, os.X_OK):
            with file.open("rb") as script:
                if b"portkey_migrate" in script.read(4096):
                    return ok(str(file))
            return block(f"{file} is another program", Fix(to_copy="portkey-migrate doctor"))
    return skip("no program of this name is on the PATH")
