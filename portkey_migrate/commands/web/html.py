"""Renders the page as one HTML file that loads nothing from anywhere.

Jinja escapes HTML in every value. Values may come from a cluster, so control characters and the marks of `migrate` are escaped too, as on a
terminal (docs/decisions/0036-text-from-outside.md). The Content-Security-Policy allows only the style and the script of this page, by their hashes.
"""

import hashlib
from base64 import b64encode
from functools import cache
from html import unescape
from pathlib import Path
from typing import Any

from jinja2 import Environment, FileSystemLoader, StrictUndefined

from portkey_migrate.commands.report.drawing.pages import shown
from portkey_migrate.commands.report.team.team_page import TeamPage

_FOLDER = Path(__file__).parent / "templates"


def page(content: TeamPage) -> str:
    """The page as a file."""
    return framed(main(content), live=False)


def main(content: TeamPage) -> str:
    """The part that changes. `migrate serve` sends it again after each change."""
    return _environment().get_template("main.html").render(page=content, no_notice=content.no_notice)


def failure(what: str) -> str:
    """Replaces the main part if the journal cannot be read."""
    return _environment().get_template("failure.html").render(what=what)


def framed(main_: str, *, live: bool) -> str:
    """The complete page. `live`: it updates itself from `migrate serve`."""
    title = unescape(main_.partition("<h1>")[2].partition("</h1>")[0])
    values = {"style": _text("page.css"), "script": _text("live.js"), "policy": policy(live=live)}
    return _environment().get_template("page.html").render(title=title, main=main_, live=live, **values)


def policy(*, live: bool) -> str:
    """The Content-Security-Policy. `img-src data:` is for the icon of the tab, which is part of the page."""
    sources = ["default-src 'none'", f"style-src {_hash('page.css')}", "img-src data:", "base-uri 'none'", "form-action 'none'"]
    return "; ".join([*sources, *([f"script-src {_hash('live.js')}", "connect-src 'self'"] if live else [])])


@cache
def _environment() -> Environment:
    return Environment(
        loader=FileSystemLoader(_FOLDER), autoescape=True, undefined=StrictUndefined, finalize=_escaped, trim_blocks=True, lstrip_blocks=True
    )


def _escaped(value: Any) -> Any:
    """Called for every value in a template, before HTML is escaped. A text that already is HTML comes from the templates themselves."""
    return shown(value) if isinstance(value, str) and not hasattr(value, "__html__") else value


@cache
def _text(name: str) -> str:
    return (_FOLDER / name).read_text(encoding="utf-8")


def _hash(name: str) -> str:
    return f"'sha256-{b64encode(hashlib.sha256(_text(name).encode()).digest()).decode()}'"
