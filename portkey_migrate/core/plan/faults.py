"""Faults of a plan: what is wrong, where, and what was probably meant."""

from collections.abc import Iterable
from dataclasses import dataclass
from difflib import get_close_matches

from portkey_migrate.core.plan import secrets

_LONGEST = 40


@dataclass(frozen=True, order=True)
class Fault:
    """One fault. If `secret` is set, no other fault of the same line is shown, because it could quote the secret."""

    file: str
    line: int
    column: int
    path: str
    what: str
    got: str = ""
    secret: bool = False
    is_undecided: bool = False  # the value is a `decide:` that the operator has yet to answer

    def __str__(self) -> str:
        """Each part is filtered alone, because after a path such as `password-file:` the message would be taken for a secret."""
        where = f"{secrets.hide(self.path)}: " if self.path else ""
        got = f" (got {secrets.hide(self.got)})" if self.got else ""
        return f"{self.file}:{self.line}:{self.column}: {where}{secrets.hide(self.what)}{got}"


def messages(faults: Iterable[Fault]) -> list[str]:
    """The text of each fault, without duplicates, in the order of files and lines."""
    every = sorted(set(faults))
    first_secrets = {(fault.file, fault.line): fault for fault in reversed(every) if fault.secret}
    shown = (first_secrets.get((fault.file, fault.line), fault) for fault in every)
    return list(dict.fromkeys(map(str, shown)))


def did_you_mean(word: str, known: Iterable[str]) -> str:
    """`, did you mean X?`, or "" if no known word is similar."""
    close = get_close_matches(word, list(known), n=1, cutoff=0.6)
    return f", did you mean {close[0]}?" if close else ""


def describe(value: object) -> str:
    """A value for a message: short, and without secrets."""
    if isinstance(value, dict):
        return "a mapping"
    if isinstance(value, list):
        return "a list"
    if value is None:
        return "nothing"
    text = secrets.hide(repr(value))
    return text if len(text) <= _LONGEST else f"{text[:_LONGEST]}…"
