"""Draws an obstacle of the order in at most ten lines of 80 columns. Prose is shortened for that, and a line to paste never is."""

from collections.abc import Iterator, Sequence
from itertools import chain

from portkey_migrate.commands.report.drawing.layout import fold
from portkey_migrate.commands.report.drawing.pages import Block, Command, Line, Verbatim, shown
from portkey_migrate.core.hints import Fix

AFTERWARDS = Command("migrate init --replan", "after those changes; keeps your answers")
_MOST_LINES = 10
_WIDTH = 80
_INDENT = "  "
_Obstacles = Sequence[tuple[str, Sequence[Fix]]]


def sentence(cause: str, fixes: Sequence[Fix]) -> str:
    """The cause with the first advice."""
    return f"{cause}. {_as_sentence(str(fixes[0]))}"


def document(obstacles: _Obstacles) -> list[dict[str, str]]:
    return [{"cause": cause, "fix": "\n".join(map(str, fixes))} for cause, fixes in obstacles]


def all_blocks(obstacles: _Obstacles) -> list[Block]:
    out: list[Block] = []
    for cause, fixes in obstacles:
        out += [*blocks(cause, fixes), Line()]
    return out


def blocks(cause: str, fixes: Sequence[Fix]) -> list[Block]:
    """The longest prose loses its last line first."""
    parts = [Line(f"{cause}.", prefix="! "), *chain.from_iterable(map(_parts, fixes))]
    while sum(map(_height, parts)) > _MOST_LINES:
        longest = max(parts, key=_height)
        if isinstance(longest, Verbatim) or _height(longest) == 1:
            break
        kept = " ".join(line.strip() for line in _lines(longest)[:-1]).removeprefix(longest.prefix.strip()).strip()
        parts[parts.index(longest)] = longest._replace(text=f"{kept.rpartition(' ')[0]} …")
    return _with_whole_commands(parts)


def _parts(fix: Fix) -> Iterator[Line | Verbatim]:
    if fix.text:
        yield Line(_as_sentence(f"{fix.text}:" if fix.to_copy else fix.text), prefix=_INDENT)
    if fix.to_copy:
        yield Verbatim((_INDENT + fix.to_copy,))


def _as_sentence(advice: str) -> str:
    return advice[:1].upper() + advice[1:] + ("" if advice.endswith(":") else ".")


def _height(part: Line | Verbatim) -> int:
    return len(_lines(part)) if isinstance(part, Line) else 1


def _lines(prose: Line) -> list[str]:
    return fold(prose.prefix + shown(prose.text), _WIDTH, prose.indent)


def _with_whole_commands(parts: Sequence[Line | Verbatim]) -> list[Block]:
    """Markdown draws each `Verbatim` as a block of its own."""
    out: list[Block] = []
    for part in parts:
        if isinstance(part, Verbatim) and isinstance(out[-1], Verbatim):
            out[-1] = part._replace(lines=out[-1].lines + part.lines)
        else:
            out.append(part)
    return out
