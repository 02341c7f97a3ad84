"""Lists the objects and files that a rollback left in place. This module must be fast to import."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from portkey_migrate.core.model.results import LEFTOVER, LEFTOVER_TEXT


def leftovers(rows: Iterable[Any]) -> list[str]:
    """One sentence for each object, with the command that deletes it if there is one."""
    results = [row.result for row in rows if row.result is not None and LEFTOVER in row.result.values]
    texts = ((result.values.get(LEFTOVER_TEXT, result.message), result.fix) for result in results)
    return [f"{text}. To delete it with all its contents: {fix}" if fix else text for text, fix in texts]
