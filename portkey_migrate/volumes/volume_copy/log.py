"""Prints what happens, as one JSON object a line."""

from __future__ import annotations

import errno
import json
import os
import time
from collections.abc import Mapping, Sequence
from typing import Any

from .tree import Entry

INTERVAL = 1.0  # seconds between two lines of one phase


def write(**fields: Any) -> None:
    os.write(1, json.dumps(fields).encode() + b"\n")  # one call, so that lines of several threads do not mix


def describe(error: Exception) -> str:
    if isinstance(error, OSError) and error.errno == errno.ENOSPC:
        return "The volume of the receiver is full"
    if isinstance(error, OSError) and error.strerror:
        return f"{error.strerror}: {error.filename!r}" if error.filename else error.strerror
    return str(error)


def done(entries: Sequence[Entry], sha256: str | None, *, last: bool, kept: Mapping[str, Any]) -> None:
    figures = {"entries": len(entries), "bytes": sum(entry.size for entry in entries), "sha256": sha256}
    write(phase="done", **{"pass": "last" if last else "first"}, **figures, **({"kept": kept} if kept else {}))


def warning(message: str) -> None:
    write(warning=message)


class Progress:
    """Files and bytes of one phase, with the rate and the time left."""

    def __init__(self, phase: str, files_total: int = 0, bytes_total: int = 0) -> None:
        self.files = self.bytes = 0
        self._phase, self._files_total, self._bytes_total = phase, files_total, bytes_total
        self._began = self._written = time.monotonic()
        self.write()

    def add(self, files: int, size: int) -> None:
        self.files += files
        self.bytes += size
        if time.monotonic() - self._written >= INTERVAL:
            self.write()

    def end(self) -> None:
        """Holes and files that were left out count as done."""
        self.files, self.bytes = self._files_total, self._bytes_total
        self.write()

    def write(self) -> None:
        self._written = time.monotonic()
        seconds = self._written - self._began
        rate = self.bytes / seconds if seconds > 0 else 0.0
        done = min(self.bytes, self._bytes_total)  # what is sent includes headers
        left = round((self._bytes_total - done) / rate) if rate else None
        write(
            phase=self._phase,
            files=self.files,
            files_total=self._files_total,
            bytes=done,
            bytes_total=self._bytes_total,
            rate=round(rate),
            seconds_left=left if self._bytes_total else None,
        )
