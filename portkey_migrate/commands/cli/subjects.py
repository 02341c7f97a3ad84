"""Parses a subject, `app NAME` or `app/NAME`, and suggests the nearest known name."""

from collections.abc import Callable, Sequence
from typing import Any
lazy from difflib import get_close_matches

import click

from portkey_migrate.commands.cli import completion
from portkey_migrate.core.errors import Usage
from portkey_migrate.core.text import listed, shell_word

#: As in `moves/kinds.py`, whose import would load all steps and checks.
KIND_NAMES = ("app", "node", "phase", "task")
_NAMED = 12  # subjects of the plan, in the error about an unknown one


def nearest(word: str, known: list[str]) -> str:
    """The known word that is most similar to a mistyped one, or ""."""
    found = get_close_matches(word, known, n=1, cutoff=0.6)
    return found[0] if found else ""


def argument(metavar: str = "[KIND NAME]", **kwargs: Any) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """The argument for a subject, in both spellings."""
    return click.argument("subject", nargs=-1, metavar=metavar, shell_complete=_complete, **kwargs)


def parse(typed: Sequence[str], *, everything: bool = False, kind_alone: bool = False) -> str | None:
    """Returns `app/NAME` for both spellings, None without arguments, and `all` if `everything` is set. Raises `Usage` otherwise."""
    if not typed:
        return None
    if len(typed) == 1 and typed[0] == "all" and everything:
        return "all"
    words = typed[0].split("/", 1) if len(typed) == 1 and "/" in typed[0] else list(typed)
    kind, *names = words
    text = " ".join(typed)
    if kind not in KIND_NAMES:
        near = nearest(kind, list(KIND_NAMES))
        if near and (names or kind_alone):
            meant = f"{near} {shell_word(names[0])}" if names else near
            raise Usage(f"there is no kind {kind!r}, did you mean {near}?", hint=f"migrate {_verb()} {meant}")
        why = f"a subject is written as KIND NAME or KIND/NAME; the kinds are {', '.join(KIND_NAMES)}"
        if not names:
            raise Usage(f"{text!r} is a name without a kind", why=why, hint=f"migrate {_verb()} app {shell_word(kind)}")
        raise Usage(f"{text!r} is not a subject", why=why, hint=f"migrate {_verb()} --help")
    if kind_alone and not names:
        return kind
    if len(names) != 1 or not names[0] or "/" in names[0]:
        raise Usage(f"{text!r} is not a single subject", why="a subject is one kind and one name", hint=f"migrate {_verb()} --help")
    return f"{kind}/{names[0]}"


def require_known(subject: str | None, plan: Sequence[str], journal: Callable[[str], bool]) -> str | None:
    """The subject, if the plan or the journal knows it. For an unknown one the error suggests the nearest name."""
    if subject is None or subject == "all" or subject in plan or journal(subject):
        return subject
    kind, name = subject.split("/", 1)
    same = [id_.split("/", 1)[1] for id_ in plan if id_.startswith(f"{kind}/")]
    near = nearest(name, same)
    elsewhere = next((id_ for id_ in plan if id_.split("/", 1)[1] == name), "")
    meant = f"{kind} {near}" if near else elsewhere.replace("/", " ", 1)
    raise Usage(
        f"no {kind} is named {name!r}" + (f", did you mean {meant}?" if meant else ""),
        why=f"neither the plan nor the journal knows {subject}" + (f". The plan has {listed(same, _NAMED)}" if same and not meant else ""),
        hint=f"migrate {_verb()} {meant}" if meant else "migrate status -o name",
    )


def _verb() -> str:
    context = click.get_current_context(silent=True)
    return context.info_name or "status" if context else "status"


def _complete(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    return completion.subjects(ctx, KIND_NAMES, incomplete)
