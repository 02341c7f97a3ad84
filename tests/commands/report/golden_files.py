"""Compares a screen with its file in `golden/`."""

import os
from pathlib import Path


def check_golden(name: str, text: str) -> None:
    """PKM_UPDATE_GOLDEN=1 writes the file."""
    file = Path(__file__).parent / "golden" / name
    if os.environ.get("PKM_UPDATE_GOLDEN"):
        file.write_text(text, encoding="utf-8")
    assert file.read_text(encoding="utf-8") == text
