"""What the operator can do about a problem. Errors and checks make these values, and `commands/report/` draws them.

A screen folds prose, but what the operator copies has to stay on one line. So the two are separate fields, and nothing searches a sentence.
"""

from collections.abc import Iterable
from dataclasses import dataclass


@dataclass(frozen=True)
class Hint:
    """A next command of an error: `migrate advance app blog (tries again)`. A command without a remark can be given as a plain string."""

    command: str
    text: str = ""

    def __str__(self) -> str:
        return f"{self.command} ({self.text})" if self.text else self.command


@dataclass(frozen=True)
class Fix:
    """A line of the advice of a check: `repair the app first: kubectl get pods`. Prose alone can be given as a plain string."""

    text: str = ""
    to_copy: str = ""  # a command, or a line for a file

    def __str__(self) -> str:
        return ": ".join(filter(None, (self.text, self.to_copy)))

    def __bool__(self) -> bool:
        return bool(self.text or self.to_copy)


class FileEdit(Fix):
    """A fix in the plan or in Git, which `migrate preflight` counts as a commit."""


class HowToAccept(FileEdit):
    """A line for `accept-losses`, or the sentence before such lines."""


class CommitOfTalosFolder(Fix):
    """A fix that begins with `migrate git`, which is then also the next command."""


@dataclass(frozen=True)
class LookAtPod(Fix):
    """A fix that needs a Pod of the app. An automatic rollback deletes that Pod before the operator reads the advice."""

    without_pod: str = ""  # the command that still shows something then; "": there is none


Fixes = str | Fix | Iterable[str | Fix]


def file_lines(*lines: str) -> list[Fix]:
    """A part of a file, for the operator to copy."""
    return [FileEdit(to_copy=line) for line in lines]


def arguments(subject: str) -> str:
    """The subject as every screen spells it in a command: `app speedtest`."""
    return subject.replace("/", " ", 1)


def back_to_planned(subject: str) -> str:
    """The command that removes a preparation which no longer fits its app."""
    return f"migrate rollback {arguments(subject)} --to planned"
