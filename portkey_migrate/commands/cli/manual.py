"""Finds the pages of the manual that a screen names. A wheel has them, so that they can be read without a checkout."""

import re
from pathlib import Path

_PAGE = re.compile(r"(?<![\w/])docs/((?:start|guides|trouble|reference)/[a-z-]+\.md)")


def directory() -> Path:
    """In the installed package, or in the checkout from which it runs."""
    package = Path(__file__).resolve().parents[2]
    return package / "docs" if (package / "docs").is_dir() else package.parent / "docs"


def files_named_in(text: str) -> list[Path]:
    return [directory() / page for page in dict.fromkeys(_PAGE.findall(text)) if (directory() / page).is_file()]
