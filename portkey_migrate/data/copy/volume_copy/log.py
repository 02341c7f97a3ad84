"""Prints what happens, as one JSON object a line."""

from __future__ import annotations

import json
import os
import time
from collections import Counter
from collections.abc import Callable
from typing import Any

from .errors import shown

INTERVAL = 1.0  # seconds between two lines of one phase
_EXAMPLES = 3  # files that are named for each kind of warning


def write(**fields: Any) -> None:
    os.write(1, json.dumps(fields).encode() + b"\n")  # one call, so that lines of several threads do not mix


class PassLog:
    """The lines of one pass. `watch` is called often while the pass works, and ends it with an exception."""

    def __init__(self, pass_id: str = "", watch: Callable[[], None] = lambda: None) -> None:
        self.watch = watch
        self._id = pass_id
        self.warnings: list[str] = []
        self._counts = Counter[str]()

    def write(self, **fields: Any) -> None:
        write(id=self._id, **fields)

    def warn(self, kind: str, path: bytes = b"") -> None:
        """For something of the source that does not arrive as it is. In `kind`, `{}` stands for the path."""
        text = kind.replace("{}", shown(path) if self._counts[kind] < _EXAMPLES else "at least one more file") if path else kind
        if text not in self.warnings:
            self._counts[kind] += 1
            self.warnings.append(text)
            self.write(warning=text)


class Progress:
    """Files and bytes of one phase, with the rate and the time left."""

    def __init__(self, log: PassLog, phase: str, files_total: int = 0, bytes_total: int = 0) -> None:
        self._files = self._bytes = 0
        self._log, self._phase, self._files_total, self._bytes_total = log, phase, files_total, bytes_total
        self._began = self._written = time.monotonic()
        self._write()

    def add(self, files: int, size: int = 0) -> None:
        self._files += files
        self._bytes += size
        self._log.watch()
        if time.monotonic() - self._written >= INTERVAL:
            self._write()

    def _write(self) -> None:
        self._written = time.monotonic()
        rate = self._bytes / (self._written - self._began) if self._bytes else 0.0
        self._log.write(
            phase=self._phase,
            files=self._files,
            files_total=self._files_total,
            bytes=self._bytes,
            bytes_total=self._bytes_total,
            rate=round(rate),
            seconds_left=round((self._bytes_total - self._bytes) / rate) if rate else None,
        )
