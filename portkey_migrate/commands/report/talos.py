"""`migrate talos`: the files that it has written."""

import os
from collections.abc import Sequence
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing.pages import Block, Line
from portkey_migrate.core.text import count

README = "README.md"


class TalosFilesPage(NamedTuple):
    """The paths of the files begin at `directory`."""

    directory: str
    files: Sequence[str]
    changed: Sequence[str]
    removed: Sequence[str]
    notes: Sequence[str]

    @property
    def readme(self) -> str:
        return f"{os.path.relpath(self.directory)}/{README}"

    def names(self) -> list[str]:
        return list(self.files)

    def document(self) -> dict[str, Any]:
        return {"kind": "TalosFiles", **self._asdict()}

    def blocks(self, *, wide: bool) -> list[Block]:
        changes = ", ".join(f"{len(paths)} {verb}" for verb, paths in (("written", self.changed), ("removed", self.removed)) if paths)
        return [
            Line(f"{os.path.relpath(self.directory)} has {count(len(self.files), 'file')}: {changes or 'none was changed'}", prefix="✔ "),
            *(Line(f"{note}.", prefix="! ") for note in self.notes),
            Line(),
            Line(f"How to add and upgrade nodes: {self.readme}"),
        ]
