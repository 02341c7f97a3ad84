"""Groups the failed checks of a preflight by cause, because one fix often repairs many of them.

Two failed checks have the same cause if the same line fixes them, apart from the name of the subject. A check without such a line has a cause of
its own.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from portkey_migrate.core import text_plurals

_FAILED = ("block", "unknown", "not-yet")
_FIX_LABELS = (
    ("tool", "with a migrate command"),
    ("commit", "with a commit"),
    ("hand", "by hand"),
    ("look", "without a known fix"),
)
_COMMIT_WORDS = ("commit", ".yaml", "#", "image:")


class Cause(NamedTuple):
    """One thing to fix, and the checks that it would repair."""

    why: str  # the message of its first check
    fix: str
    by: str  # tool | commit | hand | look (no fix is known)
    checks: tuple[str, ...]  # "app/vaultwarden: backup-keeps-three"
    about_data: bool = False  # these are shown first, because missing protection of data is worse than a move that cannot start


def group(records: Iterable[Any]) -> list[Cause]:
    """Causes about data first, then those that repair most checks."""
    by_fix: dict[str, list[Any]] = {}
    for one in records:
        if one.result.verdict in _FAILED:
            by_fix.setdefault(_key(one), []).append(one)
    causes = [_cause(several) for several in by_fix.values()]
    return sorted(causes, key=lambda cause: (not cause.about_data, -len(cause.checks), cause.checks[0]))


def summary(records: Sequence[Any], *, down: bool = False) -> list[str]:
    """The first cause, then how many causes there are and how they are fixed."""
    causes = group(records)
    if not causes:
        return []
    subject, _, _check = causes[0].checks[0].partition(": ")
    failed = sum(len(cause.checks) for cause in causes)
    counted = [(sum(cause.by == by for cause in causes), how) for by, how in _FIX_LABELS]
    fixes = ", ".join(f"{number} {how}" for number, how in counted if number)
    counts = f"{text_plurals.count(failed, 'check')} failed for {text_plurals.count(len(causes), 'reason')}. Fixes: {fixes}."
    return [f"{subject.partition('/')[2] or subject}: {causes[0].why}", f"{counts}{'' if down else ' Nothing was changed.'}"]


def _key(one: Any) -> str:
    name = one.subject.partition("/")[2]
    fix = str(one.result.fix)
    return (fix.replace(name, "NAME") if name else fix) or str(one.check)


def _cause(several: Sequence[Any]) -> Cause:
    first = several[0]
    return Cause(
        first.result.message,
        first.result.fix,
        _by(first.result.fix),
        tuple(f"{one.subject}: {one.check}" for one in several),
        bool(first.data.get("about_data")),
    )


def _by(fix: str) -> str:
    """How it is fixed: with a `migrate` command, with a commit, or by hand with another tool."""
    first = fix.strip()
    if first.split(" ")[0] == "migrate":
        return "tool"
    if not first:
        return "look"
    return "commit" if any(word in first.split(" ")[0] for word in _COMMIT_WORDS) else "hand"
