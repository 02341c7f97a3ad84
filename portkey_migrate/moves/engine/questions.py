"""Asks the operator before a command of the plan runs for the first time: the plan may come from somebody else's repository."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Sequence
from typing import TYPE_CHECKING

from portkey_migrate.core.errors import Refused, Usage
from portkey_migrate.core.model.tasks import OwnCommand
from portkey_migrate.core.text import shell_line
from portkey_migrate.journal import trust

if TYPE_CHECKING:
    from portkey_migrate.core.ports import OperatorPrompt
    from portkey_migrate.journal.writer import Journal
    from portkey_migrate.moves.engine.engine_events import EventHandler

_SHORT = 12  # characters of a digest that the operator has to copy for `--confirm`


def confirm(commands: Sequence[OwnCommand], command: str, journal: Journal, operator: OperatorPrompt, say: EventHandler) -> None:
    """Asks once for all new and changed commands (docs/decisions/0054). Raises an error if the answer is not yes.

    `-y` does not answer this question. `--confirm` does if it names the digest of exactly these commands. `command`: the current one, for a hint.
    """
    if not commands or not trust.needs_seal(journal.world):  # commands in a lab are simulated
        return
    confirmed = trust.confirmed_commands(journal.lineage)
    new = {digest: one for one in commands if (digest := _digest(one)) not in confirmed}
    if not new:
        return
    say({"event": "commands", "commands": [f"{one.task}, {one.purpose}: {shell_line(one.words)}" for one in new.values()]})
    digest_of_all = hashlib.sha256("".join(new).encode()).hexdigest()[:_SHORT]
    tasks = ", ".join(dict.fromkeys(one.task for one in new.values()))
    answer = operator.answer(
        f"The plan runs these commands for {tasks}. You have not confirmed them yet. May they run on this machine?", digest_of_all
    )
    if answer is None:
        hint = f"migrate {command} --confirm {digest_of_all}"
        raise Usage(f"the commands of {tasks} are not confirmed, and there is no terminal to ask on", hint=hint)
    if not answer:
        raise Refused(f"the commands of {tasks} were not confirmed", hint="migrate plan")
    trust.confirm_commands(journal.lineage, new)


def _digest(command: OwnCommand) -> str:
    return hashlib.sha256(json.dumps([command.task, command.purpose, command.words]).encode()).hexdigest()
