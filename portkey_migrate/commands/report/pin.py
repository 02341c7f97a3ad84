"""`migrate pin`: the two clusters of this migration, as recorded in the journal."""

from collections.abc import Sequence
from datetime import tzinfo
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.drawing.pages import Block, Command, Line


class Pins(NamedTuple):
    """The pins of the journal."""

    pins: Sequence[Any]
    world: str = ""
    tz: tzinfo | None = None
    untrusted: str = ""  # why no command acts on this journal

    def names(self) -> list[str]:
        return [pin.context for pin in self.pins]

    def document(self) -> dict[str, Any]:
        return {
            "kind": "Pins",
            "world": self.world,
            "untrusted": self.untrusted,
            "clusters": {
                pin.role: {
                    "context": pin.context,
                    "server": pin.server,
                    "version": pin.version,
                    "tlsVerified": pin.verified,
                    "uid": pin.uid,
                    "caSha256": pin.ca_sha256,
                    "pinnedAt": words.utc(pin.at),
                    "pinnedBy": pin.who,
                }
                for pin in self.pins
            },
        }

    def blocks(self, *, wide: bool) -> list[Block]:
        if not self.pins and not self.untrusted:
            return [
                Line("No clusters are pinned yet. The first `migrate advance` pins them."),
                Command("migrate pin --replace", "pins them now"),
            ]
        out: list[Block] = [Line(sentence, strong=True) for sentence in (words.untrusted(self.untrusted), words.world(self.world)) if sentence]
        for pin in self.pins:
            out.append(Line(f"{pin.role}: {pin.context}, {pin.server} ({pin.version})"))
            out.append(
                Line(
                    f"  kube-system {pin.uid}, CA {pin.ca_sha256[:12] or 'not pinned'}, pinned {words.moment(pin.at, self.tz)} by {pin.who}", indent=2
                )
            )
        return [*out, *(Line(sentence, strong=True) for sentence in words.unverified(self.pins))]
