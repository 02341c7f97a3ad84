"""The same document as `json`, in YAML's block style."""

from __future__ import annotations

from portkey_migrate.model import aliases
from portkey_migrate.report.pages import Page
from portkey_migrate.report.terminal import Terminal
from portkey_migrate.text import yaml_writer


def render(page: Page, terminal: Terminal) -> str:
    return yaml_writer.document(aliases.with_earlier_keys(page.document()))
