"""Writes the log of a command to `state/log.jsonl`."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from portkey_migrate.core.ports import Clock
from portkey_migrate.journal import state_files
from portkey_migrate.moves.engine.engine_events import EventHandler
from portkey_migrate.systems.local import log


@contextmanager
def log_progress(state: Path, say: EventHandler, clock: Clock) -> Iterator[EventHandler]:
    """Returns a function that passes each event to `say` and logs it. Until the block ends, requests are logged in the file, too."""
    file = os.fdopen(state_files.opened(state / "log.jsonl", os.O_WRONLY | os.O_APPEND | os.O_CREAT), "a", encoding="utf-8")

    def report(event: Mapping[str, Any]) -> None:
        say(event)
        if event.get("event") not in ("wait", "row"):
            log.write(clock, **event)

    try:
        with log.to_file(file):
            yield report
    finally:
        with suppress(OSError):  # on a full disk it tries the lost lines again, and its error would replace the result of the command
            file.close()
