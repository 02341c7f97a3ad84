"""Text for people and for shells: quoting, durations and plurals."""

import re
import shlex
from collections.abc import Iterable, Sequence
from unicodedata import category

# ---- escaping and quoting ----
# Anyone who can write to a cluster controls its names and messages. A terminal executes some characters (`\x1b[2J` clears the screen), reverses the
# direction of text after others, and does not show some at all. After a line break, the text could look like output of `migrate`.

#: Fillers, joiners and variation selectors: Python calls them printable, but they are shown as a space or not at all.
_BLANK = frozenset(
    map(chr, (0x34F, 0x115F, 0x1160, 0x17B4, 0x17B5, 0x180B, 0x180C, 0x180D, 0x180F, 0x2800, 0x3164, 0xFFA0, *range(0xFE00, 0xFE10)))
) | frozenset(map(chr, range(0xE0100, 0xE01F0)))
#: Accents on one letter. Vietnamese needs two and Hebrew three. With many more, a letter covers the lines above and below.
_MAX_ACCENTS = 3
# Patterns are not compiled here: this takes as long as the rest of this module, and `migrate status` does not need them.
#: Begins code, emphasis, a link, HTML, a character reference, a table cell or a strike-through. `www.` becomes a link by itself.
_MARKUP = r"(?i)[\\`*\[\]<|~]|(?<![^\W_])_|_(?![^\W_])|&(?=#?\w+;)|:(?=//)|(?<=www)\."
#: At the start of a line: begins a heading, a quote, a list or a horizontal line.
_LINE_START = r"^(\d{0,9})(?=>|[#+.)-](?:\s|[#-]))"


_NAME = r"[A-Za-z0-9._][A-Za-z0-9._-]*"
#: For error messages about a name that is not plain.
PLAIN_NAME_RULE = "only letters, digits, dots, dashes and underscores are allowed, and a name cannot begin with a dash"


def is_plain(name: str) -> bool:
    """Whether every shell reads the name unchanged, also over several shells in a row, and no command takes it for an option."""
    return re.fullmatch(_NAME, name) is not None


def visible(text: str) -> str:
    r"""Replaces invisible and control characters with escapes such as `\x1b`, `\n` or `\u202e`. A backslash is not escaped."""
    if text.isascii() and text.isprintable():
        return text
    out, accents_left = [], 0
    for char in text:
        accent = char >= "\u0300" and category(char)[0] == "M"
        shown = char.isprintable() and char not in _BLANK and (accents_left > 0 or not accent)
        accents_left = 0 if not shown else accents_left - 1 if accent else _MAX_ACCENTS
        out.append(char if shown else char.encode("unicode_escape").decode("ascii"))
    return "".join(out)


def listed(names: Sequence[str], most: int = 4) -> str:
    """`a, b and c`. Names after the first `most` are only counted."""
    if len(names) > most:
        return ", ".join(names[:most]) + f" and {len(names) - most} more"
    return " and ".join([", ".join(names[:-1]), names[-1]] if len(names) > 1 else names)


def shell_word(text: object) -> str:
    r"""A value for a command that the operator copies. If it needs quotes, the result is `$'…'` without spaces and line breaks.

    A terminal breaks a long line at a space, and the rest of the value could look like output of `migrate`.
    """
    word = str(text)
    return word if shlex.quote(word) == word else "$'" + "".join(map(_in_ansi_c, word)) + "'"


def shell_line(argv: Iterable[object]) -> str:
    """A command on one line. It works in every shell, unless a word has invisible characters: then it needs a shell that knows `$'…'`."""
    return " ".join(shlex.quote(word) if visible(word) == word else shell_word(word) for word in map(str, argv))


def _in_ansi_c(char: str) -> str:
    if char == "\\":
        return "\\\\"
    if char == "'":  # not `\\'`: it would end the quotes in a shell that does not know `$'…'`
        return "\\x27"
    if char.isascii():
        return char if char.isprintable() and char != " " else f"\\x{ord(char):02x}"
    if "\udc80" <= char <= "\udcff":  # a byte that is not valid UTF-8, as Python represents it
        return f"\\x{ord(char) - 0xDC00:02x}"
    return char if visible(char) == char else f"\\U{ord(char):08x}"


def markdown(text: str) -> str:
    """Escapes text for a markdown page, so that it cannot contain a heading, table cell, link, image or HTML."""
    quoted = re.sub(_MARKUP, lambda found: "&lt;" if found[0] == "<" else f"\\{found[0]}", visible(text).strip())
    return re.sub(_LINE_START, r"\1\\", quoted)


# ---- durations ----
# `core/plan/times.py` parses those that an operator writes.

MINUTE, HOUR, DAY = 60, 3_600, 86_400
_UNITS = {DAY: "d", HOUR: "h", MINUTE: "m", 1: "s"}
_TENTHS_BELOW = 10  # seconds


def duration(seconds: float, *, largest: int = DAY, smallest: int = 1) -> str:
    """At most two units: `2m 04s`, `1d 2h`. Below ten seconds with one decimal, because short outages are measured in tenths of a second."""
    if seconds < _TENTHS_BELOW and smallest == 1:
        return f"{max(seconds, 0.0):.1f}s" if seconds % 1 else f"{int(max(seconds, 0))}s"
    (count, unit), *rest = _parts(seconds, largest, smallest)
    more, smaller = rest[0] if rest else (0, "")
    return f"{count}{unit} {more:0{2 if smaller == 's' else 1}}{smaller}" if more else f"{count}{unit}"


def as_in_a_plan(seconds: float) -> str:
    """All units, without spaces: `1h30m`."""
    return "".join(f"{count}{unit}" for count, unit in _parts(seconds, DAY, 1) if count) or "0s"


def age(seconds: float) -> str:
    """`26 h` or `5 min`: one unit, so that it can be compared with a limit."""
    count, unit = _parts(seconds, HOUR, MINUTE)[0]
    return f"{count} {'min' if unit == 'm' else unit}"


def _parts(seconds: float, largest: int, smallest: int) -> list[tuple[int, str]]:
    """The count of each unit, from the first one that is not zero. What is less than the smallest unit is dropped."""
    left, parts = max(round(seconds), 0), list[tuple[int, str]]()
    for length, unit in _UNITS.items():
        if smallest <= length <= largest:
            count, left = divmod(left, length)
            if count or parts or length == smallest:
                parts.append((count, unit))
    return parts


# ---- plurals ----


def count(number: int, one: str, many: str = "") -> str:
    """`1 app`, `3 apps`."""
    return f"{number} {one if number == 1 else many or one + 's'}"
