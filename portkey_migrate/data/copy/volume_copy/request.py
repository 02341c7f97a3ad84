"""What `migrate` asks of the sender, and the results that both sides remember."""

from __future__ import annotations

import hashlib
import json
import re
import time
from typing import Any, NamedTuple

from . import disk
from .errors import Cancelled, CopyError

EARLY, LAST = "early", "last"
PAUSE = 0.02  # seconds between two looks at the file


class Request(NamedTuple):
    """One pass. `__init__.py` describes each field."""

    id: str
    kind: str
    to: str
    keep: str = ""
    discard: bool = False
    mark: str = ""
    passes_mark_on: bool = False
    expect: str | None = None
    witnesses: str = ""
    since_mark: bool = False
    allow_empty: bool = False
    seal: bool = False
    patience: float = 300.0
    throwaway: int | None = None
    return_port: int = 0
    no_return: str = ""

    @classmethod
    def parse(cls, text: bytes) -> Request:
        try:
            fields = json.loads(text)
        except ValueError:
            fields = None
        if not isinstance(fields, dict):
            raise CopyError("The request is not a JSON object")
        required = {"id": r"(?s).+", "pass": f"{EARLY}|{LAST}", "to": r".+:\d{1,4}|.+:[0-6]\d{4}"}
        wrong = [name for name, form in required.items() if not isinstance(fields.get(name), str) or not re.fullmatch(form, fields[name])]
        options = {name: value for name, value in fields.items() if name not in required and value is not None}
        types = {**{name: type(value) for name, value in cls._field_defaults.items()}, "expect": str, "throwaway": int, "patience": int | float}
        wrong += [name for name, value in options.items() if name not in types or not isinstance(value, types[name])]
        if wrong or "/" in options.get("keep", "") or options.get("keep") in (".", ".."):
            raise CopyError(f"The request has no valid {', '.join(wrong) or 'keep'}", id=fields.get("id"))
        return cls(fields["id"], fields["pass"], fields["to"], **options)


class RequestFile:
    """The file in which the request stands. The kubelet replaces it as a whole."""

    def __init__(self, path: str) -> None:
        self._path, self._text, self._looked = path, b"", 0.0

    def _read(self) -> bytes:
        self._looked = time.monotonic()
        for _ in range(2):  # the kubelet deletes the folder of the old version, perhaps while the path is followed
            try:
                with open(self._path, "rb") as file:
                    return file.read().strip()
            except FileNotFoundError:
                continue
        return b""

    def next(self, seconds: float) -> bytes:
        """Waits for another request than the one before. Empty if none has come in time."""
        ends = time.monotonic() + seconds
        while (text := self._read()) in (self._text, b""):
            if time.monotonic() > ends:
                return b""
            self._text = text
            time.sleep(PAUSE)
        self._text = text
        return text

    def watch(self) -> None:
        if time.monotonic() - self._looked >= PAUSE and self._read() != self._text:
            self._text = b""
            raise Cancelled


class Results:
    """By the id of a pass. They outlive the process, so that no pass that has ended is made again."""

    def __init__(self, state: str, side: str) -> None:
        self._prefix = f"{state}/result-of-{side}-"

    def _path(self, pass_id: str) -> str:
        return self._prefix + hashlib.sha256(pass_id.encode(errors="replace")).hexdigest()[:32]

    def get(self, pass_id: str) -> dict[str, Any] | None:
        try:
            with open(self._path(pass_id), "rb") as file:
                result: dict[str, Any] = json.load(file)
        except (FileNotFoundError, ValueError):
            return None
        return result

    def put(self, pass_id: str, result: dict[str, Any]) -> None:
        disk.replace_text(self._path(pass_id), json.dumps(result), sync=False)
