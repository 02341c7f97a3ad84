"""The messages on the lab's socket: a length, one line of JSON, and bytes. `migrate` imports this too, so it uses only the standard library."""

import json
import struct
from typing import Any

Header = dict[str, Any]
Frame = tuple[Header, bytes]

_LENGTH = struct.Struct(">I")
_ENCODER = json.JSONEncoder(separators=(",", ":"), default=str)


def pack(header: Header, body: bytes = b"") -> bytes:
    """One message as bytes."""
    header_line = _ENCODER.encode(header).encode()
    return _LENGTH.pack(len(header_line) + 1 + len(body)) + header_line + b"\n" + body


class Unpacker:
    """Collects received bytes and returns the complete messages."""

    def __init__(self) -> None:
        self._buffer = bytearray()

    def feed(self, data: bytes) -> list[Frame]:
        self._buffer += data
        out: list[Frame] = []
        while len(self._buffer) >= _LENGTH.size:
            (length,) = _LENGTH.unpack_from(self._buffer)
            end = _LENGTH.size + length
            if len(self._buffer) < end:
                break
            header_line, _, body = bytes(self._buffer[_LENGTH.size : end]).partition(b"\n")
            del self._buffer[:end]
            out.append((json.loads(header_line.decode()), body))
        return out
