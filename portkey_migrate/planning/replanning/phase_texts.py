"""The files of the phases as lists of rows, which can change their phase with their comments."""

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain
from typing import Any

from portkey_migrate.core.plan.home import PHASE_FILE
from portkey_migrate.planning.replanning.parts import Part, item_key, parse

_KINDS = ("app", "node", "task")
_FOLDER = "phases/"
_PHASE = re.compile(r"phase/(\d+-[a-z0-9]+(?:-[a-z0-9]+)*)")


def subject_of(item: Any) -> str:
    return next((f"{kind}/{item[kind]}" for kind in _KINDS if isinstance(item, dict) and kind in item), "")


def items_of(row: Part) -> list[Any]:
    return row.value if isinstance(row.value, list) else [row.value]


def subjects_of(row: Part) -> list[str]:
    return [subject_of(item) for item in items_of(row)]


@dataclass(frozen=True)
class PhaseText:
    """`name`: that of its file without the ending; "": it is new."""

    stem: str
    file: Part
    rows: Sequence[Part]
    name: str = ""
    ending: str = ".yaml"
    after: str = ""  # the name of the phase before it, in the plan from which its text comes
    proposed_stem: str = ""  # that of `init`, if this is a phase of the owner

    @property
    def identity(self) -> str:
        return self.proposed_stem or self.stem

    @property
    def subjects(self) -> list[str]:
        return [*dict.fromkeys(subject for subjects in map(subjects_of, self.rows) for subject in subjects)]

    def only(self, stays: Callable[[str], bool]) -> PhaseText:
        """The phase with the items of some subjects."""
        rows = []
        for row in self.rows:
            items = [item for item in items_of(row) if stays(subject_of(item))]
            if items:
                rows.append(row if items == items_of(row) else _row_of(items, row))
        return replace(self, rows=rows)

    @property
    def text(self) -> str:
        rows = {item_key(row.value): row for row in self.rows}
        do = self.file.children.get("do") or Part.of("do", [])
        return self.file.with_child("do", do if rows == do.children and [*rows] == [*do.children] else do.in_lines().with_children(rows)).text


def _row_of(items: list[Any], row: Part) -> Part:
    """A long row has a line for each item."""
    short = replace(Part.of(None, items, row.comment), above=row.above)
    return short if len(row.lines) == 1 else replace(short, head=(), children={}).with_children(short.children)


def read_phases(texts: Mapping[str, str]) -> list[PhaseText]:
    """`texts`: files by their paths beside `phases/`."""
    matches = (PHASE_FILE.fullmatch(path.removeprefix(_FOLDER)) for path in texts if path.startswith(_FOLDER))
    phases: list[PhaseText] = []
    for match in sorted(filter(None, matches), key=lambda match: int(match["number"])):
        file = parse(_FOLDER + match[0], texts[_FOLDER + match[0]])
        rows = [*file.children["do"].children.values()] if "do" in file.children else []
        name = match["name"]
        phases.append(PhaseText(name.partition("-")[2], file, rows, name, match[0].removeprefix(name), phases[-1].name if phases else ""))
    return phases


def by_stem(phases: Sequence[PhaseText]) -> dict[tuple[str, int], PhaseText]:
    """The second phase `apps` of one plan stands for the second one of another, whatever their numbers."""
    seen = Counter[str]()
    found = {}
    for phase in phases:
        found[phase.identity, seen[phase.identity]] = phase
        seen[phase.identity] += 1
    return found


def with_phases(texts: Mapping[str, str], phases: Sequence[PhaseText], begun: Collection[str]) -> dict[str, str]:
    """The files of a plan with other phases. These are numbered anew, except those that have begun, and each mention of one follows."""
    names = [*_names(phases, [phase.name for phase in read_phases(texts)], begun)]
    renamed = {phase.name: name for phase, name in zip(phases, names, strict=True) if phase.name}
    files = {path: _renamed(text, renamed) for path, text in texts.items() if not PHASE_FILE.fullmatch(path.removeprefix(_FOLDER))}
    for phase, name, before in zip(phases, names, ["", *names], strict=False):
        file = phase.file
        if before and not phase.after and "needs" not in file.children and phase.name not in begun:
            needs = {"needs": Part.of("needs", {f"phase/{before}": "closed"})}
            file = file.with_children({key: child for key, child in file.children.items() if key != "do"} | needs | dict(file.children))
        files[f"{_FOLDER}{name}{phase.ending}"] = _renamed(replace(phase, file=file).text, renamed | {phase.after: before})
    return files


def _names(phases: Sequence[PhaseText], before: Sequence[str], begun: Collection[str]) -> Iterator[str]:
    is_same_list = [phase.name for phase in phases] == before
    number = -1
    for phase in phases:
        is_fixed = is_same_list or phase.name in begun
        number = int(phase.name.partition("-")[0]) if is_fixed else number + 1
        yield phase.name if is_fixed else f"{number}-{phase.stem}"


def _renamed(text: str, names: Mapping[str, str]) -> str:
    return _PHASE.sub(lambda match: f"phase/{names.get(match[1]) or match[1]}", text)


def rows_in(phases: Iterable[PhaseText]) -> list[Part]:
    return [*phase.rows for phase in phases]


def tasks_in(phases: Iterable[PhaseText]) -> dict[str, Part]:
    """The tasks that have a row of their own."""
    return {subject: row for row in rows_in(phases) if (subject := subject_of(row.value)).startswith("task/")}


def subjects_in(phases: Iterable[PhaseText]) -> set[str]:
    return {*chain.from_iterable(phase.subjects for phase in phases)}
