"""The open warnings in `migrate status`. Other commands show each of them only once."""

from collections.abc import Sequence
from typing import Any

from portkey_migrate.commands.report.drawing.pages import Block, Line
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.text import count, listed
from portkey_migrate.journal.open_warnings import OpenWarning

_MOST = 3  # on a page that is not wide


def still_open(snapshot: Any, only: str) -> list[OpenWarning]:
    """Those of the migration first. The warning of a check ends when its subject is done, or leaves the plan. `only`: the subject of the page."""
    if snapshot.finish:
        return []
    subjects = (subject for subject in snapshot.subjects if subject.position >= 0 and only in ("", subject.id))
    not_done = [subject.id for subject in subjects if not (snapshot.means(subject, "done") or snapshot.means(subject, "one_way"))]
    by_subject = grouped((warning.subject, warning) for warning in snapshot.warnings)
    found: list[OpenWarning] = []
    for id_ in not_done if only else ("", *not_done):
        found += by_subject.get(id_, ())
    return found


def blocks(warnings: Sequence[OpenWarning], *, wide: bool) -> list[Block]:
    """A warning that several subjects have is shown once."""
    names_by_text = grouped((warning.text, warning.subject.partition("/")[2]) for warning in warnings)
    lines = []
    for text, names in names_by_text.items():
        about = listed(names, len(names)) if wide else listed(names)
        lines.append(Line(f"{about}: {text}" if about else text, indent=4, prefix=" !  "))
    if not wide and len(lines) > _MOST + 1:
        lines[_MOST:] = [Line(f"{count(len(lines) - _MOST, 'more warning')}: migrate status -o wide", prefix="    ")]
    return [Line(), *lines] if lines else []
