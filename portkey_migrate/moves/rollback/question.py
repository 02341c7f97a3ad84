"""Builds the questions before a rollback: of an app that already runs on Talos, of a new node, and of everything.

For an app, the question says what was written since the switchover (`written.py`) and how long users will be down.
"""

from collections.abc import Sequence

from portkey_migrate.apps.after_start.check import needs_you
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model.tasks import ALL_AT_ONCE
from portkey_migrate.core.recipes import Method
from portkey_migrate.journal.expected_downtime import Downtime, rounded
from portkey_migrate.journal.rows import Row, Subject, Transition
from portkey_migrate.machines.talos.disks import talos_disk_has_no_data
from portkey_migrate.moves.questions.questions import waiting
from portkey_migrate.moves.recorded.rollback_rows import is_switchover
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.traffic.own_connection import needs_of_the_move

#: What the rollback does with them, by the guarantee of the method.
_WRITES = {
    "kept": "The rollback keeps what was written to its volumes{}.",
    "lost": "K3s continues with its own files, so what was written on Talos is lost.",
    "unknown": "It is not known whether the rollback keeps what was written on Talos.",
}

_PLACES = {"same-volume": " (same volume)", "same-files": " (same files)", "copied": " (by copying them back)"}


def rollback_question(
    subject: Subject,
    written: str,
    downtime: Downtime,
    started_rows: Sequence[tuple[Transition, Row]],
    method: Method,
    wait: float = 0.0,
    *,
    source_is_ready: bool = False,
    also: str = "",
) -> str:
    """The question. `written`: the amount, or "" if nothing was measured. `wait`: the seconds for which connections wait.

    `also`: sentences that follow the first one, which a terminal shows as the heading.
    """
    if method.guarantee.writes == "none":
        data = "It has no volume to take back."
    else:
        switchover = next((row.sent_at for _, row in reversed(started_rows) if is_switchover(row)), None)
        since = f" ({switchover:%a %Y-%m-%d %H:%M} UTC)" if switchover is not None else ""
        writes = _WRITES[method.guarantee.writes].format(_PLACES.get(method.guarantee.data, ""))
        data = f"Written since the switchover{since}: {written}. {writes}" if written else writes
    return (
        f"{subject.name} stops on Talos and starts on K3s. {also}"
        f"Expected downtime: {downtime}{waiting(downtime, wait)}. {data} "
        f"{'K3s is ready to run it again. ' if source_is_ready else ''}"
        f"{'' if method.outage_task else 'No other app goes back with it. '}Roll back to K3s?"
    )


def work_by_hand(context: Context) -> str:
    """A sentence for each thing that needs a person. Who is elsewhere has to know that before the app stops."""
    disks = context.inventory.disks if context.inventory else ()
    work = [f"carry {disk} back from {disk.target_node}" for disk in disks if disk.target_node != disk.node]
    work += ["do what `while-stopped` in the plan says"] if context.app and "k3s" in context.app.while_stopped else []
    sentences = [f"You have to {what} while the app is down" for what in work]
    if context.app and context.app.after_start:
        sentences.append(needs_you(context.app.name, context.app.after_start, "after its start on K3s"))
    return "".join(f"{sentence}. " for sentence in sentences)


def losses_of_a_rollback(context: Context) -> str:
    """A sentence for each known loss of the move that a rollback has too. None of them refuses it."""
    recorded = [context.migration.passed_entry_check(context.subject, id_) for id_ in ("app-needs-no-udp-relay", "app-needs-no-host-port")]
    results = [result for result in (*recorded, *needs_of_the_move(context)) if result is not None and result.for_the_question]
    return "".join(f"{result.for_the_question} " for result in results)


def lost_writes_warning(subjects: Subjects) -> str:
    """What is lost when the machines leave Talos; "" if nothing. The rollback of each app comes too late to ask."""
    begun = [subjects.find(subject.id) for subject in subjects.journal.subjects() if subjects.recorded_method(subject)]
    names = [app.name for app in begun if subjects.method(app).guarantee.writes == "lost" and subjects.switchover_attempted(app)]
    return f"Warning: what was written on Talos is lost for {', '.join(names)}: K3s continues with its own, older files." if names else ""


def question_about_all(subjects: Sequence[str], transitions: Sequence[Transition], warning: str = "") -> str:
    """The question before several subjects are rolled back, in this order. `transitions`: the transitions that are undone."""
    took = sum((transition.ended - transition.begun).total_seconds() for transition in transitions if transition.ended is not None)
    moves_alone = all(transition.strategy != ALL_AT_ONCE for transition in transitions)
    again = " Before each app with downtime, `migrate` asks again and says whether new data is kept." if moves_alone else ""
    return (
        f"{warning} These are rolled back to K3s, one after the other: {', '.join(subjects)}. Their moves took {rounded(took)}, so expect about "
        f"the same.{again} Continue?"
    ).lstrip()


def data_lost_with_vm(context: Context) -> str:
    """A clause that names the data and says how to save it; "" if the rollback of this subject deletes no VM, or one without data.

    Proxmox keeps no disk without its VM, so the operator has to agree before a rollback deletes the VM of a new node.
    """
    node = context.node
    if node is None or node.new is None:
        return ""
    result = talos_disk_has_no_data(context.refresh())
    return "" if result.verdict == "ok" else f"{result.message}. To keep that, clone VM {node.vm} or back it up first"
