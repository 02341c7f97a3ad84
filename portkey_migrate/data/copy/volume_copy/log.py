"""Prints what happens, as one JSON object a line."""

from __future__ import annotations

import json
import os
import time
from collections.abc import Callable
from typing import Any

INTERVAL = 1.0  # seconds between two lines of one phase
_PRINTED, _REPORTED = 20, 5  # warnings about files in the log of a pass, and in its result


def write(**fields: Any) -> None:
    os.write(1, json.dumps(fields).encode() + b"\n")  # one call, so that lines of several threads do not mix


class PassLog:
    """The lines of one pass. `watch` is called often while the pass works, and ends it with an exception."""

    def __init__(self, pass_id: str = "", watch: Callable[[], None] = lambda: None) -> None:
        self.watch = watch
        self._id = pass_id
        self._warnings: list[str] = []

    def write(self, **fields: Any) -> None:
        write(id=self._id, **fields)

    def warn(self, text: str) -> None:
        """For something of the source that does not arrive as it is."""
        if len(self._warnings) < _PRINTED and text not in self._warnings:
            self._warnings.append(text)
            self.write(warning=text)

    @property
    def warnings(self) -> list[str]:
        return self._warnings[:_REPORTED]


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
