"""The screen of `migrate doctor --repair`. It shows the names of settings, and never a value."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing.pages import Block, Command, Line, Lines
from portkey_migrate.core.model import CLUSTERS
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.text import count, listed, shell_line

COMMAND = "migrate doctor --repair"
_MOST_NAMES = 8  # in one namespace


class Place(NamedTuple):
    """An object in one of the clusters."""

    side: str
    key: ObjectKey

    @property
    def where(self) -> str:
        return f"{CLUSTERS[self.side]}, namespace {self.key.namespace}" if self.key.namespace else CLUSTERS[self.side]

    def document(self) -> dict[str, str]:
        return {"cluster": self.side, **self.key._asdict()}


class Setting(NamedTuple):
    """A field that is in effect, although the deployer has applied its object without it."""

    place: Place
    name: str
    deletion: Sequence[str]  # a command; empty if the API server refuses it


def _by_namespace(places: Iterable[Place]) -> list[Line]:
    names: dict[str, list[str]] = {}
    for place in sorted(places, key=lambda place: (place.where, place.key)):
        names.setdefault(place.where, []).append(f"{place.key.kind} {place.key.name}")
    return [Line(f"{where}: {listed(objects, _MOST_NAMES)}", indent=4, prefix="  ") for where, objects in names.items()]


@dataclass
class Findings:
    to_repair: list[Place] = field(default_factory=list)
    fences: list[Place] = field(default_factory=list)  # those of them that are created
    repaired: list[Place] = field(default_factory=list)
    refused: list[Place] = field(default_factory=list)  # by the API server
    not_applied: list[Place] = field(default_factory=list)  # by any deployer since their move
    settings: list[Setting] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)  # what was not read

    def preview(self) -> Lines:
        lines = []
        if managed := [place for place in self.to_repair if place not in self.fences]:
            what = f"In {count(len(managed), 'object')}, `migrate` still manages fields of your manifests:"
            lines += [Line(what), *_by_namespace(managed), Line("The repair changes only their field managers. No setting changes.")]
        if self.fences:
            what = "An old manifest could mount a hostPath again whose files have moved. The repair creates these objects, which refuse that:"
            lines += [Line(what), *_by_namespace(self.fences)]
        return Lines(tuple(lines))

    def names(self) -> list[str]:
        return [f"{setting.place.key} {setting.name}" for setting in self.settings]

    def document(self) -> dict[str, Any]:
        places = {"toRepair": self._open, "repaired": self.repaired, "notApplied": self.not_applied}
        return {
            "kind": "Repair",
            **{key: [place.document() for place in found] for key, found in places.items()},
            "stillInEffect": [{**one.place.document(), "field": one.name, "delete": shell_line(one.deletion)} for one in self.settings],
            "notes": self.notes,
        }

    @property
    def _open(self) -> list[Place]:
        return [place for place in self.to_repair if place not in self.repaired]

    def blocks(self, *, wide: bool) -> list[Block]:
        parts = (self._result(), self._still_in_effect(), self._not_applied(), [Line(note, prefix="! ") for note in self.notes])
        blocks = [block for part in parts if part for block in (Line(), *part)][1:]
        if self._open and not self.refused:
            return [*blocks, Line(), Command(f"{COMMAND} -y", "repairs without a question")]
        return [*blocks, Line(), Command(COMMAND, "checks again", "then:")] if self.refused or self.settings or self.not_applied else blocks

    def _result(self) -> list[Block]:
        if self.refused:
            what = f"The API server has refused the repair of {count(len(self.refused), 'object')}. An admission webhook can be the cause:"
            return [Line(what, prefix="✖ "), *_by_namespace(self.refused)]
        if self._open:
            return [Line("The repair was not confirmed, so nothing was changed.", prefix="! ")]
        if self.repaired:
            effect = " What you remove from now on takes effect." if self.repaired != self.fences else ""
            return [Line(f"Repaired {count(len(self.repaired), 'object')}.{effect}", prefix="✔ ")]
        return [] if self.not_applied else [Line("No object needs a repair.", prefix="✔ ")]

    def _still_in_effect(self) -> list[Block]:
        if not self.settings:
            return []
        what = (
            f"Still in effect: {count(len(self.settings), 'setting')} that your last deployment did not have. Delete only those that you have "
            "removed yourself. The app may need one that was set by hand or generated, such as a password. Deleting a setting of a workload "
            "can restart its Pods. If your manifest has one of them, apply it again."
        )
        blocks: list[Block] = [Line(what, prefix="! ")]
        for setting in sorted(self.settings, key=lambda setting: setting.place.where):
            blocks += [Line(), Line(f"{setting.place.where}, {setting.place.key.kind} {setting.place.key.name}: {setting.name}", 4, prefix="  ")]
            refusal = Line("It is immutable, or another setting needs it.", indent=4, prefix="    ")
            blocks.append(Command(shell_line(setting.deletion), label="   ") if setting.deletion else refusal)
        return blocks

    def _not_applied(self) -> list[Block]:
        if not self.not_applied:
            return []
        what = f"Nothing has applied {count(len(self.not_applied), 'object')} since the move, so the repair cannot tell what the manifests contain:"
        how = (
            "Apply their manifests once, and repeat the repair. A server-side apply needs --force-conflicts this one time. An object "
            "for which you have no manifest needs nothing."
        )
        return [Line(what, prefix="! "), *_by_namespace(self.not_applied), Line(how, prefix="  ")]
