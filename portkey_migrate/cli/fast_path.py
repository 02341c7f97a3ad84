"""Answers `--help`, `--version`, `migrate status` and `migrate status app NAME` without importing click.

`status` has to answer fast during an outage. Click handles all other command lines. It has the same options.
"""

from __future__ import annotations

import gc
import os
import sys
from collections.abc import Sequence
from pathlib import Path

#: Spelling on the command line → (keyword, takes a value).
_OPTIONS = {"-o": ("output", True), "--output": ("output", True), "--state": ("state", True), "-C": ("home", True), "--utc": ("utc", False)}


def run(arguments: Sequence[str]) -> int | None:
    """Returns the exit status, or None if click has to parse the arguments."""
    if any(name.endswith("_COMPLETE") and name.startswith("_") for name in os.environ):
        return None
    if list(arguments) in ([], ["--help"], ["-h"], ["help"]):
        from portkey_migrate.cli.help_text import root_help

        sys.stdout.write(root_help(program()))
        return 0
    if list(arguments) == ["--version"]:
        from portkey_migrate import __version__
        from portkey_migrate.journal import formats

        sys.stdout.write(f"portkey-migrate {__version__}\nReads journal {formats.described()}, writes format {formats.CURRENT}.\n")
        return 0
    return _status(arguments)


def program() -> str:
    """The name that was typed: `migrate`, `portkey-migrate`, or `kubectl portkey`."""
    name = Path(sys.argv[0]).name if sys.argv and sys.argv[0] else "migrate"
    return {"kubectl-portkey": "kubectl portkey", "portkey-migrate": "portkey-migrate"}.get(name, "migrate")


def _status(arguments: Sequence[str]) -> int | None:
    given: dict[str, str] = {}
    remaining = list(arguments)
    verb, subject = "", list[str]()
    while remaining:
        word = remaining.pop(0)
        if word == "status" and not verb:
            verb = word
        elif word in _OPTIONS:
            keyword, takes = _OPTIONS[word]
            if (takes and not remaining) or keyword in given:
                return None
            given[keyword] = remaining.pop(0) if takes else "yes"
        elif verb and not word.startswith("-"):
            subject.append(word)
        else:
            return None
    if not verb:
        return None
    from portkey_migrate.report import formats

    if given.get("output", "table") not in formats.names():
        return None
    gc.disable()  # a process this short has nothing to collect, and the searches for it take a twelfth of its time
    try:
        from portkey_migrate.cli import journal_status, printing

        page = journal_status.page_of(given.get("home"), given.get("state"), "/".join(subject), utc="utc" in given)
        if page is None:  # click finds out whether the plan knows it, and suggests the nearest name
            return None
        printing.result(page, given.get("output", "table"))
        return 0
    finally:
        gc.enable()
