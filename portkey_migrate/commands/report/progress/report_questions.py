"""A question on the terminal. One that is longer than a line becomes a list, so that the operator can find each fact."""

from __future__ import annotations

import re
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing.pages import Block, Line

#: `[y/N]` stays with its sentence.
_BETWEEN_SENTENCES = re.compile(r"(?<=[\w)`\"'][.?])(?<!\be\.g\.)(?<!\bi\.e\.) (?=[^\[ ])")


class QuestionPage(NamedTuple):
    """The first sentence is the heading, and the last one asks. Only the heading begins at the margin, because a question can quote a cluster."""

    text: str
    width: int

    def document(self) -> dict[str, Any]:
        return {"lines": [self.text]}

    def names(self) -> list[str]:
        return [self.text]

    def blocks(self, *, wide: bool) -> list[Block]:
        heading, *others = _BETWEEN_SENTENCES.split(self.text.strip())
        if not others or len(self.text) < self.width:
            return [Line(self.text)]
        return [Line(heading), *(Line(fact, indent=4, prefix="  - ") for fact in others[:-1]), Line(others[-1], prefix="  ")]
