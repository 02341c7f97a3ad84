"""One JSON document with `apiVersion` and `kind`, times in UTC. Only ASCII, so a terminal can show it and no value is changed."""

from __future__ import annotations

import json

from portkey_migrate.model import aliases
from portkey_migrate.report.pages import Page
from portkey_migrate.report.terminal import Terminal


def render(page: Page, terminal: Terminal) -> str:
    return json.dumps(aliases.with_earlier_keys(page.document()), indent=2)
