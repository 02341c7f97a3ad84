"""`migrate git`: the files that it has written, and what they leave out."""

import os
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing.pages import Block, Command, Line
from portkey_migrate.core.text import count, listed, shell_word
from portkey_migrate.moves.rebuild.page import Needs

_SHOWN = 8
_NEEDS = {
    "components": "a saved copy of these components",
    "objects": "a saved copy of",
    "values": "the saved Helm values of",
    "installations": "your own installation of",
    "tasks": "what these tasks have done",
    "unread": "maybe more, because Talos has not listed these kinds for `migrate`",
}


class GitPage(NamedTuple):
    """All paths but `directory` are those in the repository."""

    directory: str
    folder: str
    files: Sequence[str]
    changed: Sequence[str]
    removed: Sequence[str]
    notes: Mapping[str, Sequence[str]]
    readme: str = ""  # the page of a rebuild; "": Talos does not exist yet
    needs: Needs = Needs()
    edits: Sequence[str] = ()  # a sentence for each edited file of the rebuild that is outdated
    advice: Sequence[str] = ()
    has_root: bool = True
    never_copied: Sequence[str] = ()  # the removed files that the checkout does not have
    upgrades: Sequence[str] = ()  # the scripts for Helm releases, as the operator finds them here

    def local(self, path: str) -> str:
        """A path in the repository as the operator finds it here."""
        return os.path.relpath(f"{self.directory}/{path}")

    def names(self) -> list[str]:
        return list(self.files)

    def document(self) -> dict[str, Any]:
        fields = {name: value for name, value in self._asdict().items() if name != "never_copied"}
        return {"kind": "GitFolder", **fields, "needs": self.needs._asdict()}

    def blocks(self, *, wide: bool) -> list[Block]:
        notes = (f"{reason}: {listed(names, len(names) if wide else _SHOWN)}" for reason, names in self.notes.items())
        changes = ", ".join(f"{len(paths)} {verb}" for verb, paths in (("written", self.changed), ("removed", self.removed)) if paths)
        return [
            Line(f"{self.local(self.folder)} has {count(len(self.files), 'file')}: {changes or 'all are up to date'}", prefix="✔ "),
            *(Line(note, prefix="! ") for note in (*notes, *self.advice, *self.edits)),
            *(self._rebuild(wide=wide) if self.readme else ()),
            *((Line(), *map(Line, self.about_upgrades())) if self.upgrades else ()),
            Line(),
            *self._commit(),
        ]

    def about_upgrades(self) -> list[str]:
        return [f"Use these scripts in place of `helm upgrade`: {', '.join(self.upgrades)}"] if self.upgrades else []

    def _rebuild(self, *, wide: bool) -> list[Block]:
        needs = {_NEEDS[field]: names for field, names in self.needs._asdict().items() if names}
        return [
            Line(),
            Line("Besides Git, a rebuild of Talos needs:"),
            Line("its machine configurations, and the backups of your data", prefix="- "),
            *(Line(f"{what}: {listed(names, len(names) if wide else _SHOWN)}", prefix="- ") for what, names in needs.items()),
            Line(f"The commands to save these and to rebuild: {self.local(self.readme)}"),
        ]

    def _commit(self) -> list[Block]:
        if self.readme.rpartition("/")[0] == self.folder:  # nothing was written for GitOps
            return [Line(f"Keep this directory in your repository, as {self.folder}. No cluster deploys it.")]
        if not self.has_root:
            return [Line("No Application on K3s names a Git repository, so Talos gets no root. After git-takes-over, apply changes with kubectl.")]
        return [
            Line("Copy the directory into your repository, review, commit and push. That replaces your edits there, even in kustomization.yaml."),
            Line("From the task git-takes-over on, Talos takes its Kustomizations or Applications only from this directory, not from those of K3s."),
            Command(f"cp -R {shell_word(os.path.relpath(self.directory) + '/.')} REPOSITORY"),
            *(Command(f"rm -f REPOSITORY/{shell_word(path)}", label="and: ") for path in self.removed if path not in self.never_copied),
        ]
