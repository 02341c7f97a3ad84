"""A task, or an app of one evening, can fail because of a machine. Its error would then only say that the new cluster does not answer."""

from contextlib import suppress

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import MigrateError, NotVerified
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Node
from portkey_migrate.journal.rows import Subject
from portkey_migrate.machines.talos.corrections import correction_of
from portkey_migrate.machines.talos.discovery import address_of, talosctl_line
from portkey_migrate.machines.talos.running_system import Running, remedy, running_on
from portkey_migrate.machines.talos.steps import BOOTSTRAP
from portkey_migrate.moves.subjects.subjects import Subjects


def depends_on_machines(subjects: Subjects, subject: Subject) -> bool:
    """Whether the machines are examined when this subject fails. An app that moves alone has to return to K3s without that delay."""
    return subject.kind != "app" or subjects.plan.moves_at_once


def add_advice_about_machines(subjects: Subjects, subject: Subject, error: MigrateError) -> None:
    """Adds a fix for each machine that does not run as planned. A conversion and the bootstrap name their machines themselves."""
    if subject.kind == "node" or subject.method == BOOTSTRAP or not depends_on_machines(subjects, subject):
        return
    if error.result is None or (isinstance(error, NotVerified) and error.declined):
        return
    advice: list[Fix] = []
    for node in subjects.plan.nodes.values():
        machine = subjects.find(f"node/{node.name}")
        if subjects.reached(machine.id, "installed"):
            with suppress(MigrateError):  # the first error matters more than a missing talosctl
                advice += _advice(subjects.context(machine), node, has_joined=subjects.reached(machine.id, "joined"))
    error.result = error.result.changed(fix=[*advice, *error.result.fixes])


def _advice(context: Context, node: Node, *, has_joined: bool) -> list[Fix]:
    """A machine that has joined can have data, and later additions to its configuration. So `migrate` sends it no new one."""
    running = running_on(context, node)
    if has_joined and running in (Running.MAINTENANCE, Running.OLD_SYSTEM):
        return [Fix(f"{node.name} has lost Talos since it joined; see docs/trouble/troubleshooting.md#a-machine-that-has-joined-loses-talos")]
    if running is not Running.TALOS:
        return [Fix(f"{node.name} {running.value}: {remedy(node, running)[0]}")]
    if has_joined and (correction := correction_of(context, node)) is not None:
        difference = f"the plan has {' and '.join(correction.changes)} for {node.name}, which has already joined. If it still lacks that change"
        return [Fix(difference, talosctl_line(context, address_of(context, node), "edit", "machineconfig"))]
    return []
