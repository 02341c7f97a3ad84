"""`python -m docs.generators.screens`: runs the start guides in the lab, and writes their screens into the README and the manual.

A page asks for a screen with the line `<!-- screen: NAME -->` above a block of the language `console`, or `yaml` for a file of the plan.
screens_guides.py has the names.
"""

import re
import sys
import textwrap
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from docs.generators.screens_guides import GUIDES
from docs.generators.screens_shell import ScreenError, new_shell

REPOSITORY = Path(__file__).parents[2]
#: How many lines a long screen keeps at least, at its beginning and at its end.
_KEPT_LINES = {
    "try-init": (5, 3),
    "try-prepare": (7, 3),
    "try-rollback": (8, 4),
    "try-failure": (1, 15),
    "init": (7, 4),
    "plan": (10, 10),
    "convert-machine": (28, 3),
    "end-of-k3s": (13, 3),
    "rollback-vaultwarden": (1, 30),
}
_MARKER = re.compile(r"^ *<!-- screen: (\S+) -->$", re.MULTILINE)
_BLOCK = re.compile(
    r"^(?P<start> *<!-- screen: (?P<name>\S+) -->\n+(?P<indent> *)```(?:console|yaml)\n).*?^(?P<end> *```)$", re.MULTILINE | re.DOTALL
)


@dataclass
class Recording:
    """The screens by their names, and the commands that were typed for each guide."""

    screens: dict[str, list[str]] = field(default_factory=dict)
    commands: dict[Path, list[str]] = field(default_factory=dict)


def record() -> Recording:
    """Raises `ScreenError` if a command does not end as its guide says."""
    recording = Recording()
    for page, guide in GUIDES.items():
        with new_shell() as shell:
            recording.screens.update(guide(shell))
            recording.commands[REPOSITORY / page] = shell.history
    return recording


def shortened(lines: list[str], first: int, last: int) -> list[str]:
    """Replaces the middle with `…`. The indented rest of a folded line stays with its beginning."""
    starts = [number for number, line in enumerate(lines) if not line.startswith("  ")]
    cuts = [number for number in starts if first <= number <= len(lines) - last]
    return [*lines[: cuts[0]], "…", *lines[cuts[-1] :]] if len(cuts) > 1 else lines


def filled(page: Path, screens: Mapping[str, list[str]]) -> str:
    """The text of a page with the current screens."""

    def fill(block: re.Match[str]) -> str:
        name = block["name"]
        if name not in screens:
            raise ScreenError(f"{page}: there is no screen {name}. These exist: {', '.join(screens)}")
        lines = shortened(screens[name], *_KEPT_LINES[name]) if name in _KEPT_LINES else screens[name]
        return block["start"] + textwrap.indent("\n".join(lines), block["indent"]) + "\n" + block["end"]

    text = page.read_text(encoding="utf-8")
    if marker := _MARKER.search(_BLOCK.sub("", text)):
        raise ScreenError(f"{page}: no block of the language `console` or `yaml` follows the marker of the screen {marker[1]}")
    return _BLOCK.sub(fill, text)


def pages() -> list[Path]:
    return [REPOSITORY / "README.md", *sorted(REPOSITORY.glob("docs/**/*.md"))]


def main() -> int:
    try:
        screens = record().screens
        texts = {page: filled(page, screens) for page in pages()}
    except ScreenError as error:
        sys.stderr.write(f"{error}\nNo page was changed.\n")
        return 1
    for page, text in texts.items():
        if text != page.read_text(encoding="utf-8"):
            page.write_text(text, encoding="utf-8")
            sys.stdout.write(f"Updated {page.relative_to(REPOSITORY)}\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
