"""Writes the rollback runbook: the commands with which an operator can roll an app back without `migrate`, in the order that `migrate` uses."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import cast

from portkey_migrate.apps.after_start.workloads import Attended, attended_of
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.items import Check, Item, Question, Undo
from portkey_migrate.core.model import App, AppInventory, Change, Inventory
from portkey_migrate.core.ports import System
from portkey_migrate.core.steps import Step
from portkey_migrate.core.text import markdown, shell_line, shell_word
from portkey_migrate.data.copy.steps import CopyVolume
from portkey_migrate.data.disks.steps import MountOnK3s
from portkey_migrate.journal.rows import NewRow
from portkey_migrate.journal.stored_texts import STOP_AT_A_FAILURE
from portkey_migrate.moves import registry
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.recorded.copies_back import replication_back
from portkey_migrate.moves.rollback.runbook_script import CHECKS, FILES_ARE_COPIED_BACK, SOURCE_IS_QUIET, TARGET_IS_QUIET, Script
from portkey_migrate.systems.kube.clients import KUBECTL
lazy from portkey_migrate.systems.kube.api import Kube


@dataclass
class Runbook:
    """The rollback of one subject as commands."""

    subject: str
    rows: Sequence[NewRow]
    recorded_changes: Mapping[str, Change]
    systems: Mapping[str, System]
    inventory: Inventory | None = None
    app: App | None = None

    def __post_init__(self) -> None:
        self._items = [stored_items.from_data(row.item) for row in self.rows]
        self._copies = [item for item in self._items if isinstance(item, CopyVolume) and item.copies_back and item.effect]
        self._script: Script | None = None
        if isinstance(self.inventory, AppInventory):
            self._script = Script(f"rollback-{self.subject.replace('/', '-')}.sh", self.inventory, self._copies, self.recorded_changes)

    def text(self, to_state: str, command: str, world: str) -> str:
        """The runbook as markdown: for each step its command and the command that shows the result. `command`: the one that runs the same steps."""
        paragraphs = [
            f"# Rollback of {self.subject} to {to_state}",
            f"Environment: {world}. `{command}` runs these steps. To run them without `migrate`, follow this order. {STOP_AT_A_FAILURE}",
            *self._warnings(),
        ]
        if self._script is not None and any(map(self._guards, self._items)):
            paragraphs.append("First save the script that the steps call. Work in one directory outside Git, because the app's files can go there.")
            save = f"cat > {shell_word(self._script.file)} <<'END_OF_SCRIPT'"
            paragraphs.append("\n".join(["```", save, *self._script.lines(self.systems), "END_OF_SCRIPT", "```"]))
        for n, (row, item) in enumerate(zip(self.rows, self._items, strict=True), 1):
            title, *details = self._step(row, item)
            paragraphs += [f"{n}. {title}", *details]
        if not self.rows:
            paragraphs.append("There is nothing to undo.")
        if self._copies:
            paragraphs.append(f"When `migrate` runs again, record this rollback with `{command} --without-copy`.")
        return "\n\n".join(paragraphs) + "\n\n"

    def _warnings(self) -> Iterator[str]:
        if clusters := sorted({replicating.cluster for replicating in map(replication_back, self.rows) if replicating is not None}):
            warning = (
                f"Warning: no command here replicates cluster {markdown(', '.join(clusters))} back, so K3s would lack what was written on Talos."
            )
            yield f"{warning} Dump its databases there before you begin, and restore them on K3s before the app starts."
        if any(isinstance(item, MountOnK3s) for item in self._items):
            yield "Warning: no command here moves a data disk. Once the app has stopped, unmount its disks on Talos, and mount them on K3s."
        if any(row.item.get("effect") == "stops:target" for row in self.rows):
            yield "No command here carries a changed Secret, ConfigMap, workload or PVC back. Make such changes on K3s before the app starts."

    def _step(self, row: NewRow, item: Item) -> Iterator[str]:
        """The title of a step, and then its paragraphs."""
        guards = self._guards(item)
        if isinstance(item, Check):
            yield f"Check: {_described(item.check)}"
            yield from [_code(guards, is_chain=True)] if guards else []
            return
        change = row.change or (item.manual_change(self.recorded_changes) if isinstance(item, Step) else None)
        if change is None:
            what = markdown(item.question) if isinstance(item, Question) else "only `migrate` needs this step, there is no command"
            yield f"{markdown(row.name)}: {what}"
            return
        yield markdown(f"{row.name}: {change.ref}")
        if isinstance(item, Undo):
            yield from (f"   First check: {_described(check)}" for check in item.required_checks)
            yield from (f"   Only if this is true, else leave the object in place and go on: {_described(check)}" for check in item.only_if)
            if item.step.sharing.is_with_apps:
                yield "   Leave this step out if another app that has begun its move needs the same object."
        step = item.step if isinstance(item, Undo) else item
        own = step.manual_commands(change) if isinstance(step, Step) else None
        commands = [*guards, *(own if own is not None else self.systems[change.ref.system].manual_commands(change))]
        if self._script is not None and isinstance(item, CopyVolume) and item.copies_back:
            commands.append(self._script.copy_back(item))
        yield _code(commands, is_chain=bool(guards))
        for attended in attended_of(self.app, self.inventory):
            if row.item.get("effect") == "starts:source" and attended.member.ref("source") == change.ref:
                yield from self._after_start(attended)

    def _after_start(self, attended: Attended) -> Iterator[str]:
        """Only a StatefulSet has Pods whose names are known before."""
        member = attended.member
        yield f"   Each of its Pods needs you as soon as it runs, so use another terminal. {markdown(attended.entry.ask)}"
        if not attended.entry.command or not member.replicas:
            return
        if member.kind == "StatefulSet":
            pods = [f"{member.name}-{ordinal}" for ordinal in range(member.replicas)]
        elif member.kind == "Deployment" and member.replicas == 1:
            pods = [f"deployment/{member.name}"]
        else:
            pods = ["POD"]
            yield "   Put the name of each Pod in place of POD."
        k3s = cast("Kube", self.systems["source"])
        try:
            commands = [KUBECTL.words_for(k3s, member.namespace, *attended.exec_arguments(pod)) for pod in pods]
        except Unreachable:  # K3s has ended
            yield "   Run this in each of them:"
            commands = [[*attended.entry.command]]
        yield _code(commands, is_chain=False)

    def _guards(self, item: Item) -> list[Sequence[str]]:
        """The calls of the script that have to succeed first. A shell runs what was pasted even after a failure, so some checks are repeated."""
        actions: list[str] = []
        if isinstance(item, Check) and item.check in CHECKS:
            actions = [item.check]
        elif item in self._copies:
            actions = [TARGET_IS_QUIET, SOURCE_IS_QUIET]
        elif isinstance(item, Undo):
            actions = [check for check in (*item.required_checks, *item.only_if) if check in CHECKS]
            if "source-pods-have-ended" in actions:  # the step lets K3s write again
                earlier = self._items[: self._items.index(item)]
                has_stopped_on_talos = any(isinstance(other, Check) and other.check == TARGET_IS_QUIET for other in earlier)
                actions = [*([FILES_ARE_COPIED_BACK] if self._copies else []), *([TARGET_IS_QUIET] if has_stopped_on_talos else []), *actions]
        return [] if self._script is None else [self._script.call(action) for action in actions]


def _described(check: str) -> str:
    return f"{registry.check_by_id(check).summary} (`{check}`)"


def _code(commands: Sequence[Sequence[str]], *, is_chain: bool) -> str:
    """A code block. In a chain, a command runs only if the one before it has succeeded."""
    lines = (" &&\n" if is_chain else "\n").join(f"   {_command_line(argv)}" for argv in commands)
    return f"   ```\n{lines}\n   ```"


def _command_line(argv: Sequence[str]) -> str:
    """The command line. `sh -c LINE` is shown as LINE."""
    return argv[2] if list(argv[:2]) == ["sh", "-c"] else shell_line(argv)
