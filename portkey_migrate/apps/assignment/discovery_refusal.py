"""The error with which discovery refuses an app that cannot be moved completely."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NoReturn

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import App
from portkey_migrate.core.model.results import block

CHECK = "app-is-as-planned"  # the check id of the errors here; apps/workloads/on_source.py registers it


def refuse(app: App, what: str, fix: str | Sequence[str] = "", check: str = CHECK) -> NoReturn:
    result = block(what, fix, cluster="source")
    raise Blocked(f"{app.name}: {what}", why=result.fix, check=check, result=result)
