"""`migrate rollback`: the runbooks in `state/undo/`, which also work without `migrate`, and what a dry run has found."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing.pages import Block, Command, Line, Verbatim
from portkey_migrate.commands.report.failures import Failure
from portkey_migrate.core.errors import MigrateError, UnsafeFile
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.text import listed
from portkey_migrate.journal import file, seal, state_files
from portkey_migrate.journal.earlier_releases.texts import warning_about_runbook
from portkey_migrate.journal.stored_texts import leads_to_planned


class RollbackRunbooks(NamedTuple):
    """The rollback runbook of one subject, or of all."""

    subject: str
    pages: tuple[tuple[str, str], ...]

    @classmethod
    def read(cls, state: Path, subject: str, world: str | None) -> RollbackRunbooks:
        """Reads `undo/` beside the journal. A subject without a runbook has nothing to undo.

        `world`: the expected environment. A journal from another one is refused. The journal of a lab has no seal, so its runbooks are shown only
        while a lab is used.
        """
        seal_ = seal.refuse_untrusted(state, world)
        folder = state / "undo" if file.path_of(state).exists() else None  # without a journal the author of a runbook is unknown
        wanted = "*.md" if subject == "all" else f"{subject.replace('/', '-')}.md"
        pages = sorted(folder.glob(wanted)) if folder is not None and folder.is_dir() else []
        return cls(subject, tuple((page.name, _read(page, seal_)) for page in pages))

    def names(self) -> list[str]:
        return [name for name, _ in self.pages]

    def document(self) -> dict[str, Any]:
        return {
            "kind": "WayBack",
            "subject": self.subject,
            "pages": [{"name": name, "text": text} for name, text in self.pages],
        }

    def blocks(self, *, wide: bool) -> list[Block]:
        if not self.pages:
            return [Line(f"{self.subject} has no commands for a rollback by hand. `migrate` writes them when it prepares an app.")]
        return [
            *(Verbatim(tuple(text.splitlines()), "text") for _, text in self.pages),
            *(Line(warning) for page in self.pages if (warning := warning_about_runbook(*page))),
            Line(),
        ]

    def next_command(self) -> Command:
        if not self.pages:
            return Command("migrate history", "shows what was changed; a rollback undoes it in the reverse order")
        command = f"migrate rollback {arguments(self.subject)}"
        if any(leads_to_planned(text) for _, text in self.pages):
            command += " --to planned"
        return Command(command, "runs these steps, and checks before each one")


def _read(page: Path, seal_: seal.Seal | None) -> str:
    text = state_files.read(page).decode()
    if seal_ is not None and not seal_.has_signed(text):
        why = "it is not signed with the key of this journal, so its commands could be harmful. The next `advance` or `rollback` writes it again"
        raise UnsafeFile(f"{page} is not shown", why=why, hint="migrate history -o wide")
    return text


# ---- `--dry-run` ----


class RollbackDryRun(NamedTuple):
    """`moves/control/rollback_dry_run.py` describes the fields."""

    runbooks: RollbackRunbooks
    refusals: Sequence[MigrateError] = ()
    notes: Sequence[str] = ()
    checked: Sequence[str] = ()
    not_checked: Sequence[str] = ()

    def names(self) -> list[str]:
        return self.runbooks.names()

    def document(self) -> dict[str, Any]:
        refusals = [Failure(refusal).document() for refusal in self.refusals]
        return {**self.runbooks.document(), "refusals": refusals, "notes": [*self.notes], "notChecked": [*self.not_checked]}

    def blocks(self, *, wide: bool) -> list[Block]:
        out = [*self.runbooks.blocks(wide=wide), *(Line(note, prefix="· ") for note in dict.fromkeys(self.notes))]
        if self.not_checked:
            out.append(Line(f"Only the real rollback can check: {listed(self.not_checked)}.", prefix="· "))
        if not self.refusals:
            out += [Line(f"No check refuses the rollback of {listed(self.checked)} now.", prefix="✔ ")] if self.checked else []
            return [*out, self.runbooks.next_command()]
        out.append(Line("The rollback would be refused now:", strong=True))
        for refusal in self.refusals:
            out += Failure(refusal).blocks(wide=wide)
        return out
