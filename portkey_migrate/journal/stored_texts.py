"""The sentences that journals of all releases store in place of a value. Only this module reads meaning out of them, so none may be reworded."""

from enum import StrEnum

from portkey_migrate.core.hints import FileEdit, Fix


class Purpose(StrEnum):
    """The reasons for a rollback that change how it runs. `Transition.why` stores one of them, or else a text for the operator."""

    WITHOUT_TALOS = "requested by the operator, who has stated that Talos is off"
    WITHOUT_COPY = "requested by the operator, who has declined the copy back"
    OVERWRITES = "requested by the operator, who has given up the files that the copy back replaces"
    KEEPS_IN_VOLUME = "requested by the operator, who lets the app see the files that the copy back replaces"
    COMPLETES = "completes the rollback that was made while Talos was off"  # it runs the postponed rows
    RESTORES = "restores K3s from the snapshots of its VMs"  # `Transition.of` has taken them
    REWINDS = "K3s was restored from snapshots"  # a subject returns to its state at the time of `Transition.of`
    FOLLOWS_RESTORE = "requested by the operator, after the restore of K3s from snapshots"


PURPOSES = {purpose.value: purpose for purpose in Purpose}
#: The message of a result that a restored journal has only inferred from the clusters.
DONE_ON_LOST_COMPUTER = "done on the lost computer"
#: A rollback runbook without this sentence is written again.
STOP_AT_A_FAILURE = "If a step fails, do not go on: remove the cause, and repeat it."

_CLUSTER_PROGRAMS = ("argocd", "ceph", "env", "flux", "helm", "kubectl", "migrate", "pveum", "pvesh", "qm", "rbd", "talosctl", "velero")
_PROGRAMS = frozenset((*_CLUSTER_PROGRAMS, "$EDITOR", "chmod", "echo", "git", "kill", "mkdir", "pip", "pipx", "rm", "sh", "ssh", "sudo", "uv"))
_BEGINS_A_FILE_EDIT = ("commit", ".yaml", "#", "image:")


def is_inferred(message: str) -> bool:
    return message == DONE_ON_LOST_COMPUTER


def leads_to_planned(runbook: str) -> bool:
    return runbook.partition("\n")[0].endswith(" to planned")


def parts_of_question(question: str) -> tuple[str, str]:
    """The facts of a recorded confirmation, and the words that ask, if it has them."""
    facts = question.removesuffix(" Continue?")
    return facts, question.removeprefix(facts)


def read_fixes(text: str) -> tuple[Fix, ...]:
    """The advice of a recorded result. The parts of each line have to be guessed, which decides only how a screen folds and counts it."""
    return tuple(_read_fix(line) for line in text.split("\n") if line)


def _read_fix(line: str) -> Fix:
    kind = FileEdit if any(word in line.strip().partition(" ")[0] for word in _BEGINS_A_FILE_EDIT) else Fix
    parts = line.split(": ")
    for count in range(len(parts)):
        fix = kind(": ".join(parts[:count]), ": ".join(parts[count:]))
        if _can_be_copied(fix.to_copy) and fix.text.count("`") % 2 == 0 and str(fix) == line:  # prose goes on after a quotation
            return fix
    return kind(line)


def _can_be_copied(text: str) -> bool:
    """Whether a text begins like a command, a comment or YAML."""
    first = text.partition(" ")[0]
    return first in _PROGRAMS or text[:1] in (" ", "#", "-", "{", "[") or (first.endswith(":") and first != "commit:")


def is_declined_downtime(why: str) -> bool:
    """Whether a rollback has only undone what precedes the question before a downtime, because the operator has said no."""
    return why == "confirm: the answer was no"
