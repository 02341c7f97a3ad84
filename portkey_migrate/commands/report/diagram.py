"""`migrate graph`: state diagrams in Mermaid syntax."""

from __future__ import annotations

from typing import Any, NamedTuple

from portkey_migrate.commands.report import API_VERSION
from portkey_migrate.commands.report.drawing.pages import Block, Verbatim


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
            "apiVersion": API_VERSION,
            "kind": "Graph",
            "machines": [{"title": one.title, "state": one.current, "states": list(one.states), "mermaid": one.mermaid} for one in self.diagrams],
        }

    def blocks(self, *, wide: bool) -> list[Block]:
        return [Verbatim(tuple(one.mermaid.splitlines()), "mermaid") for one in self.diagrams]
