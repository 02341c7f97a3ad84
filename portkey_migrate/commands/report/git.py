"""`migrate git`: the files that it has written, and what they leave out."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing.pages import Block, Command, Line
from portkey_migrate.core.text import count, listed, shell_word

_SHOWN = 8


class GitPage(NamedTuple):
    """All paths but `directory` are those in the repository."""

    directory: str
    folder: str
    files: Sequence[str]
    changed: Sequence[str]
    removed: Sequence[str]
    notes: Mapping[str, Sequence[str]]

    def names(self) -> list[str]:
        return list(self.files)

    def document(self) -> dict[str, Any]:
        return {"kind": "GitFolder", **self._asdict()}

    def blocks(self, *, wide: bool) -> list[Block]:
        directory = os.path.relpath(self.directory)
        notes = (f"{reason}: {listed(names, len(names) if wide else _SHOWN)}" for reason, names in self.notes.items())
        changes = ", ".join(f"{len(paths)} {verb}" for verb, paths in (("written", self.changed), ("removed", self.removed)) if paths)
        return [
            Line(f"{directory}/{self.folder} has {count(len(self.files), 'file')}: {changes or 'all are up to date'}", prefix="✔ "),
            *(Line(note, prefix="! ") for note in notes),
            Line(),
            Line("Copy the folder into your repository, review it, commit and push."),
            Line("From the task git-takes-over on, Talos takes its Kustomizations or Applications only from this folder, and not from those of K3s."),
            Command(f"cp -R {shell_word(f'{directory}/.')} REPOSITORY"),
            *(Command(f"rm -f REPOSITORY/{shell_word(path)}", label="and: ") for path in self.removed),
        ]
