"""The output formats of `-o`. Each imports its libraries when it is used, because `status` has to start fast."""

from typing import Any
lazy import json

from portkey_migrate.commands.report.drawing.pages import Page, escaped, shown
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.core.model import API_VERSION
lazy from portkey_migrate.commands.report.drawing import layout, markdown
lazy from portkey_migrate.core import yaml_writer


def _document(page: Page) -> Any:
    """A document that has a kind begins with its version. A manifest for Kubernetes brings its own."""
    document = page.document()
    return {"apiVersion": API_VERSION, **document} if "kind" in document else document


def names() -> list[str]:
    return ["json", "markdown", "name", "table", "wide", "yaml"]


def render(page: Page, fmt: str, terminal: Terminal) -> str:
    """The page in one format, ending with a newline unless it is empty."""
    match fmt:
        case "json":  # this and YAML are only ASCII, so a terminal can show them, and no value has to be escaped
            text = json.dumps(_document(page), indent=2)
        case "yaml":
            text = yaml_writer.document(_document(page), is_screen=True)
        case "name":  # one in each line, for shell loops
            text = terminal.print("\n".join(map(shown, page.names())))
        case "markdown":
            text = markdown.render(map(escaped, page.blocks(wide=True)), terminal)
        case _:  # for terminals; `wide` has all rows and columns
            text = layout.text(map(escaped, page.blocks(wide=fmt == "wide")), terminal)
    return text if not text or text.endswith("\n") else text + "\n"
