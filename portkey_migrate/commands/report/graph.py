"""`migrate graph`: state diagrams in Mermaid syntax."""

import textwrap
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing.pages import Block, Verbatim
from portkey_migrate.moves.state_machines.lifecycle import ADVANCE, REPEAT, Arrow, Lifecycle
from portkey_migrate.moves.state_machines.triggers import JUMPS


class StateDiagram(NamedTuple):
    """The state diagram of a kind, or of one subject."""

    title: str  # a kind, or a subject
    current: str  # the current state of the subject; "" for a kind
    states: tuple[str, ...]
    mermaid: str


class Diagram(NamedTuple):
    """The diagrams of one command."""

    diagrams: tuple[StateDiagram, ...]

    def names(self) -> list[str]:
        return [state for one in self.diagrams for state in one.states]

    def document(self) -> dict[str, Any]:
        return {
            "kind": "Graph",
            "machines": [{"title": one.title, "state": one.current, "states": list(one.states), "mermaid": one.mermaid} for one in self.diagrams],
        }

    def blocks(self, *, wide: bool) -> list[Block]:
        return [Verbatim(tuple(one.mermaid.splitlines()), "mermaid") for one in self.diagrams]


_WIDTH = 80


def state_diagram(title: str, life: Lifecycle, current: str = "", among_steps: Mapping[str, Sequence[str]] | None = None) -> str:
    """The diagram, with the current state marked. Arrows back to one state share a box. Arrows that change no state are left out.

    `among_steps`: by the name of a method, the checks that its recipe runs on the way to the last state. They stand in a note.

    A label of Mermaid has one line of source, and an arrow can have thirty guards. So they stand in a box on the arrow, which a terminal can show,
    too.
    """
    lines, boxes = [f"[*] --> {life.first}"], list[str]()
    forward = [(f"to_{arrow.dest}{'_again' if arrow.dest in arrow.sources else ''}", [arrow]) for arrow in life.arrows if arrow.trigger == ADVANCE]
    jumps = [(f"{arrow.trigger}_to_{arrow.dest}", [arrow]) for arrow in life.arrows if arrow.trigger in (REPEAT, *JUMPS)]
    others = [arrow for arrow in life.arrows if arrow.trigger not in (ADVANCE, REPEAT, *JUMPS)]
    back = [(f"back_to_{state}", [arrow for arrow in others if arrow.dest == state]) for state in life.states[::-1]]
    for box, arrows in (*forward, *jumps, *back):
        if not arrows:
            continue
        dest = arrows[0].dest
        sources = [state for state in life.states if any(state in arrow.sources for arrow in arrows)]
        sources = [state for state in sources if state != dest] or sources
        if any(arrow.guards for arrow in arrows):
            boxes.append(box)
            lines += ["", *(f"{source} --> {box}" for source in sources), *_box(box, arrows), f"{box} --> {dest}"]
        else:
            lines += ["", *(f"{source} --> {dest} : {', '.join(arrow.trigger for arrow in arrows)}" for source in sources)]
    if notes := [f"{method}: {', '.join(ids)}" for method, ids in (among_steps or {}).items() if ids]:
        folded = (f"  {line}" for note in notes for line in _folded(note, _WIDTH - len("    "), "  "))
        lines += ["", f"note right of {life.states[-1]}", "  Checks among the steps", *folded, "end note"]
    lines += ["", "classDef guards fill:none,stroke-dasharray:4", *(f"class {box} guards" for box in boxes)]
    lines += ["classDef current stroke-width:4px,font-weight:bold", f"class {current} current"] if current else []
    return "\n".join(["---", f"title: {title}", "---", "stateDiagram-v2", *(f"  {line}".rstrip() for line in lines)])


def _box(name: str, arrows: Sequence[Arrow]) -> Iterator[str]:
    """The first line of a box is its title."""
    yield f"{name} : {', '.join(arrow.trigger for arrow in arrows)}"
    width = _WIDTH - len(f"  {name} : ")
    for arrow in arrows:
        rules = ", ".join(arrow.rules)
        if len(arrows) > 1:
            rules = f"{arrow.trigger} if {rules}" if rules else f"{arrow.trigger} has no guard"
        for text in (rules, ", ".join(arrow.checks)):
            yield from (f"{name} : {line}" for line in _folded(text, width))


def _folded(text: str, width: int, indent: str = "") -> list[str]:
    return textwrap.wrap(text, width, subsequent_indent=indent, break_on_hyphens=False, break_long_words=False)
