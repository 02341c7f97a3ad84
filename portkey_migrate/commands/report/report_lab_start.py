"""`migrate lab up`: what to do with the lab that has started."""

from __future__ import annotations

from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing.pages import Block, Command, Line
from portkey_migrate.core.text import shell_word

#: The world in which the plan of `migrate init --example` runs from its first phase to its last.
WHOLE_EXAMPLE = "portkey-start-apps"


class LabStart(NamedTuple):
    world: str
    seed: int
    kubeconfig: str
    first_command: str
    whole_plan: str = ""  # the world in which all of the plan works, if it does not in this one

    def names(self) -> list[str]:
        return [self.world]

    def document(self) -> dict[str, Any]:
        return self._asdict()

    def blocks(self, *, wide: bool) -> list[Block]:
        part = f"It has Talos already, so move single apps. For all phases of the plan, use --world {self.whole_plan}."
        return [
            Line(f"The lab is running (world {self.world}, seed {self.seed})."),
            *([Line(part)] if self.whole_plan else []),
            Line("To use kubectl:"),
            Command(f"kubectl --kubeconfig {shell_word(self.kubeconfig)} --context source get ns", label=" "),
            Command(self.first_command, label="Run the two export lines, then:"),
        ]
