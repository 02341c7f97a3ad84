"""The output formats of `-o`. Each imports its libraries when it is used, because `status` has to start fast."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any

from portkey_migrate.core.model import API_VERSION, aliases

if TYPE_CHECKING:
    from portkey_migrate.commands.report.drawing.pages import Page
    from portkey_migrate.commands.report.drawing.terminal import Terminal


def _table(page: Page, terminal: Terminal, *, wide: bool = False) -> str:
    """The default format, for terminals. `wide`: with all rows and columns."""
    from portkey_migrate.commands.report.drawing import layout

    return layout.text(page.blocks(wide=wide), terminal)


def _document(page: Page) -> Any:
    """A document that has a kind begins with its version. A manifest for Kubernetes brings its own."""
    document = aliases.with_earlier_keys(page.document())
    return {"apiVersion": API_VERSION, **document} if "kind" in document else document


def _json(page: Page, terminal: Terminal) -> str:
    """One document with `apiVersion` and `kind`, times in UTC. Only ASCII, so a terminal can show it and no value is changed."""
    import json

    return json.dumps(_document(page), indent=2)


def _yaml(page: Page, terminal: Terminal) -> str:
    """The same document as in JSON, in YAML's block style."""
    from portkey_migrate.core import yaml_writer

    return yaml_writer.document(_document(page))


def _markdown(page: Page, terminal: Terminal) -> str:
    from portkey_migrate.commands.report.drawing import markdown

    return markdown.render(page, terminal)


def _names(page: Page, terminal: Terminal) -> str:
    """Only names, one in each line, for shell loops."""
    return terminal.print("\n".join(page.names()))


_FORMATS: Mapping[str, Callable[[Page, Terminal], str]] = {
    "json": _json,
    "markdown": _markdown,
    "name": _names,
    "table": _table,
    "wide": partial(_table, wide=True),
    "yaml": _yaml,
}


def names() -> list[str]:
    return list(_FORMATS)


def render(page: Page, fmt: str, terminal: Terminal) -> str:
    """The page in one format, ending with a newline unless it is empty."""
    from portkey_migrate.commands.report.drawing.pages import Escaped

    text = _FORMATS[fmt](Escaped(page), terminal)
    return text if not text or text.endswith("\n") else text + "\n"
