"""Renders the Markdown pages that `migrate` writes for the owner."""

import shlex
from collections.abc import Callable, Mapping
from pathlib import Path

lazy from jinja2 import Environment, StrictUndefined  # few commands write a page


def render(template: Path, filters: Mapping[str, Callable[..., str]], **values: object) -> str:
    """Each template also has the filter `quoted`, for the words of its commands."""
    environment = Environment(undefined=StrictUndefined, trim_blocks=True, keep_trailing_newline=True)  # noqa: S701 (the page is Markdown)
    environment.filters |= {"quoted": shlex.quote, **filters}
    return environment.from_string(template.read_text(encoding="utf-8")).render(values)
