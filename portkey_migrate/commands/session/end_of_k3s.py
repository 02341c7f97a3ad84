"""What the journal says about the end of a migration, and so whether a command may do without K3s."""

from collections.abc import Callable
from typing import Any, NoReturn

from portkey_migrate.core.errors import Refused, Unreachable
from portkey_migrate.core.model.tasks import FINISH_TASK, FREE_K3S_DISKS
from portkey_migrate.moves.kinds import last_server


class Gone:
    """K3s after its end. Its kubeconfig may be deleted, and Talos may have its address."""

    has_ended = True  # read by `Context.sides`

    def __getattr__(self, name: str) -> Callable[..., NoReturn]:
        def call(*_args: Any, **_values: Any) -> NoReturn:
            raise Unreachable("K3s is decommissioned, so it cannot be queried", hint="migrate status")

        return call


def finish_has_begun(journal: Any) -> bool:
    """Whether the operator has confirmed `migrate finish`. A blocked transition has changed nothing."""
    return any(move.outcome != "blocked" for move in journal.transitions(FINISH_TASK))


def is_finished(journal: Any) -> bool:
    return any(move.outcome == "done" for move in journal.transitions(FINISH_TASK))


def k3s_may_be_gone(journal: Any) -> bool:
    """Whether nothing can return to K3s, so that neither its answer nor its kubeconfig is needed."""
    has_no_disks = any(move.outcome == "done" for move in journal.transitions(f"task/{FREE_K3S_DISKS}")[-1:] if move.direction != "back")
    return finish_has_begun(journal) or (has_no_disks and bool(last_server(journal)))


def refuse_after_finish(journal: Any, what: str) -> None:
    """Raises `Refused` once `migrate finish` has begun. `what`: the rest of a sentence that begins with "nothing can"."""
    if finish_has_begun(journal):
        state, hint = ("is finished", "migrate status") if is_finished(journal) else ("is being finished", "migrate finish")
        raise Refused(f"the migration {state}, so nothing can {what}", hint=hint)
