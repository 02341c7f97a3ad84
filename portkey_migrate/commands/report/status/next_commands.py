"""The next commands to type: the one that continues and the one that rolls back, each with what it does."""

from collections.abc import Collection, Mapping, Sequence

from portkey_migrate.commands.report.status.app_facts import WAITS_FOR_TALOS
from portkey_migrate.commands.report.status.serving import OpenTransition
from portkey_migrate.commands.report.status.status import SubjectStatus
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model.tasks import ALL_AT_ONCE, FINISH_TASK
from portkey_migrate.journal.trust import OLDER

Commands = list[tuple[str, str]]

AT_FIRST = (
    ("migrate plan", "shows all phases"),
    ("migrate preflight", "runs the checks, changes nothing"),
    ("migrate advance", "starts the first phase"),
)
ELSEWHERE = ("migrate state restore", "if it has begun on another computer")


def for_untrusted(why: str) -> Commands:
    restore = [("migrate state restore", "gets the newest copy from the clusters")] if why.startswith(OLDER) else []
    return [*restore, ("migrate trust", "shows what commands would do with this journal, then asks whether to trust it")]


def commands(
    everything: Sequence[SubjectStatus], moving: Mapping[str, OpenTransition], only: str = "", *, locked: bool, erased: Collection[str] = ()
) -> Commands:
    """In this order: unfinished moves, subjects ready for the next step, failures, the next phase. `erased`: nodes without their K3s."""
    statuses = [status for status in everything if only in ("", status.subject)]
    moving = {id_: move for id_, move in moving.items() if only in ("", id_) or any(one.stopped_by == id_ for one in statuses)}
    if locked:
        return [("migrate status", "another command is still running")]
    if FINISH_TASK in moving:
        return [("migrate finish", "checks the last step, then continues")]
    if any(one.subject == FINISH_TASK and one.symbol == "✔" for one in everything):
        return [("migrate guard", "checks that the apps answer")]
    statuses = [one for one in statuses if one.subject != FINISH_TASK]
    of_plan = _plan(statuses) and _plan(everything)  # one subject that is done does not end the plan
    together = _all_at_once(statuses, moving, can_return=not erased)
    return (
        together or _unfinished(statuses, moving, erased) or _ready(statuses, due=True) or _failed(statuses) or _ready(statuses, due=False) or of_plan
    )


def _all_at_once(statuses: Sequence[SubjectStatus], moving: Mapping[str, OpenTransition], *, can_return: bool) -> Commands:
    """If everything moves together, no app has commands of its own between its first state and its last one."""
    begun = [one for one in statuses if one.strategy == ALL_AT_ONCE and one.state != one.first and one.symbol != "✔"]
    if not begun:
        return []
    if any(one.transition.direction == "back" for one in moving.values()):
        return [("migrate rollback all", "finishes the rollback")]
    return [
        ("migrate advance", "continues with all apps and nodes"),
        *([("migrate rollback all", "starts everything on K3s again")] if can_return else []),
    ]


def _unfinished(statuses: Sequence[SubjectStatus], moving: Mapping[str, OpenTransition], erased: Collection[str]) -> Commands:
    """The app that is down longest, although its command may have died between two transitions; then a parked move before an interrupted one."""
    down = sorted((one for one in statuses if one.down_since is not None), key=lambda one: -one.down_seconds)
    parked = sorted(moving, key=lambda subject: moving[subject].transition.outcome != "parked")
    for subject in [*(one.moved_as for one in down), *parked]:
        typed = arguments(subject)
        if subject in moving and moving[subject].transition.direction == "back":
            return [(f"migrate rollback {typed}", "finishes the rollback")]
        # The next state of a machine can need a task of the plan.
        forward = "migrate advance" if subject.startswith("node/") else f"migrate advance {typed}"
        back = [] if subject in erased else [(f"migrate rollback {typed}", "rolls back" if subject.startswith("task/") else "rolls back to K3s")]
        return [(forward, "checks the last step, then continues"), *back]
    return []


def _ready(statuses: Sequence[SubjectStatus], *, due: bool) -> Commands:
    for one in statuses:
        if one.symbol == "‖" and one.subject.startswith("app/") and one.soaks != due and not one.is_early:
            typed = arguments(one.subject)
            if any(topic == WAITS_FOR_TALOS for topic, _ in one.facts):
                return [(f"migrate rollback {typed}", "completes the rollback when Talos answers")]
            # Without `--to`, a prepared app stays prepared.
            back = f"migrate rollback {typed} --to {one.first}" if one.prepared else f"migrate rollback {typed}"
            is_open = any((phase.subject, phase.state) == (f"phase/{one.phase}", "open") for phase in statuses)
            has_wave = is_open and sum(other.symbol == "‖" and other.phase == one.phase and other.serves != "" for other in statuses) > 1
            forward = "migrate advance" if has_wave else f"migrate advance {typed}"
            return [(forward, _when(one)), (back, "rolls back")]
    return []


def _when(app: SubjectStatus) -> str:
    if app.has_failed:
        return "after you have fixed the cause"
    return f"later: {app.note}" if app.soaks else "next step"


def _failed(statuses: Sequence[SubjectStatus]) -> Commands:
    for one in statuses:
        if one.symbol == "✖" and not one.is_early:
            typed = arguments(one.subject)
            if one.refused and one.subject.startswith("app/"):
                return [(f"migrate preflight {typed}", "runs the checks again and shows the fixes"), (f"migrate advance {typed}", "tries again")]
            again, happened = (f"migrate advance {typed}", "tries again"), (f"migrate history {typed}", "shows what happened")
            return [again, happened] if one.refused else [happened, again]
    return []


def _plan(statuses: Sequence[SubjectStatus]) -> Commands:
    if any(one.subject.startswith("phase/") and one.symbol != "✔" for one in statuses):
        return [("migrate advance", "continues the next phase")]
    return [("migrate finish", "ends the migration")] if all(one.symbol == "✔" for one in statuses if one.subject.startswith("app/")) else []
