"""The JSON document as YAML block style, in ASCII. Scalars are written as in JSON, which YAML 1.2 reads as the same values.

It uses no YAML library, because importing one would take half of the time of `migrate status`.
"""

from __future__ import annotations

import json
from typing import Any

from portkey_migrate import aliases
from portkey_migrate.report.pages import Page
from portkey_migrate.report.terminal import Terminal


def render(page: Page, terminal: Terminal) -> str:
    return "\n".join(_lines(aliases.with_earlier_keys(page.document()), 0))


def _lines(value: Any, depth: int) -> list[str]:
    pad = "  " * depth
    out: list[str] = []
    if isinstance(value, dict):
        for key, inner in value.items():
            if isinstance(inner, dict | list) and inner:
                out += [f"{pad}{_key(key)}:", *_lines(inner, depth + 1)]
            else:
                out.append(f"{pad}{_key(key)}: {_scalar(inner)}")
    else:
        for inner in value:
            if isinstance(inner, dict | list) and inner:
                first, *more = _lines(inner, depth + 1)
                out += [f"{pad}- {first.lstrip()}", *more]
            else:
                out.append(f"{pad}- {_scalar(inner)}")
    return out


def _key(key: Any) -> str:
    text = str(key)
    plain = text.isascii() and text.replace("_", "").replace("-", "").isalnum() and text[0].isalpha() and text not in _RESERVED
    return text if plain else _scalar(text)


def _scalar(value: Any) -> str:
    """JSON escapes a character beyond U+FFFF as two escapes, which YAML would read as two characters. So other escapes are used."""
    return json.dumps(value, ensure_ascii=False).replace("\x7f", "\\x7f").encode("ascii", "backslashreplace").decode("ascii")


#: YAML 1.1 reads these words as booleans or null.
_RESERVED = frozenset({"y", "n", "yes", "no", "on", "off", "true", "false", "null", "Yes", "No", "On", "Off", "True", "False", "Null"})
