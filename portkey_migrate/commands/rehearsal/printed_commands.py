"""The judge's rule against dead ends: an operator who only mends the named cause and types the printed commands gets on, or back to K3s."""

import shlex
from collections.abc import Callable

from portkey_migrate.commands.rehearsal.processes import CommandResult

#: The exit statuses of a move that has failed: it was rolled back, or it waits for the operator.
_FAILED_MOVE = (6, 7)
_REFUSED = 3
#: A way with more failures than these is a circle whose messages differ.
_MOST_FAILURES = 6


def follow(failure: CommandResult, run: Callable[..., CommandResult], mend: Callable[[str], object], verb: str = "advance") -> str:
    """Types the printed command with this verb until one succeeds. Returns the dead end, or "" if there is none.

    `run` has to ask for JSON. `mend` gets the advice of each failure.
    """
    seen: list[tuple[str, str]] = []
    while failure.code:
        what = str(failure.error.get("what") or failure.err[-300:])
        cause = (what, str(failure.error.get("why")))
        advice = failure.error.get("fix", [])
        typed = f"`migrate {shlex.join(failure.argv)}`"
        if cause in seen or len(seen) == _MOST_FAILURES:
            return f"{typed} leads in a circle: {what}"
        has_found_a_cause = failure.code in _FAILED_MOVE or (failure.code == _REFUSED and advice)
        if seen and not has_found_a_cause:
            return f"{typed} was printed, and is refused: {what}"
        seen.append(cause)
        offered = [line for line in failure.error.get("next", ()) if line.startswith(f"migrate {verb}")]
        if not offered:
            return f"{typed} prints no `migrate {verb}`: {what}"
        mend("\n".join(advice))
        for line in (*(line for line in advice if line.startswith("migrate ")), offered[0]):
            failure = run(*shlex.split(line.partition(" (")[0])[1:])
            if failure.code:
                break
    return ""
