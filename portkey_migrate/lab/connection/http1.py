"""HTTP/1.1 on a connection of `migrate` or kubectl: responses with a Content-Length, watches in chunks."""

from collections.abc import Mapping
from http.client import responses

_END = b"\r\n\r\n"


class BadRequestError(Exception):
    """The bytes are not an HTTP request. The connection is closed."""


class Requests:
    """Collects received bytes and returns the complete requests: (method, target, headers with lower-case names, body)."""

    def __init__(self) -> None:
        self._buffer = b""

    def feed(self, data: bytes) -> list[tuple[str, str, dict[str, str], bytes]]:
        self._buffer += data
        out = []
        while _END in self._buffer:
            head, _, rest = self._buffer.partition(_END)
            first, *lines = head.decode("latin-1").split("\r\n")
            try:
                method, target, _ = first.split(" ", 2)
                headers = {name.strip().lower(): value.strip() for name, _, value in (line.partition(":") for line in lines)}
                taken = _take_body(rest, headers)
            except ValueError:
                raise BadRequestError(first) from None
            if taken is None:
                break
            body, self._buffer = taken
            out.append((method, target, headers, body))
        return out


def _take_body(data: bytes, headers: Mapping[str, str]) -> tuple[bytes, bytes] | None:
    """The body and the bytes after it; None until it is complete. `kubectl delete --raw` sends it in chunks."""
    if "transfer-encoding" not in headers:
        length = int(headers.get("content-length", "0"))
        return (data[:length], data[length:]) if len(data) >= length else None
    body, size = b"", -1
    while size:
        line, end, data = data.partition(b"\r\n")
        if not end or len(data) < (size := int(line, 16)) + len(end):
            return None
        body, data = body + data[:size], data[size + len(end) :]
    return body, data


def answer(status: int, headers: Mapping[str, str], body: bytes, phrase: str = "") -> bytes:
    """`phrase`: replaces the usual reason phrase. Proxmox puts its error messages there."""
    return _head(status, {**headers, "Content-Length": str(len(body))}, phrase) + body


def stream(status: int, headers: Mapping[str, str]) -> bytes:
    """The head of a chunked response."""
    return _head(status, {**headers, "Transfer-Encoding": "chunked"})


def chunk(data: bytes) -> bytes:
    """One chunk; an empty one ends the response."""
    return f"{len(data):x}\r\n".encode() + data + b"\r\n"


def _head(status: int, headers: Mapping[str, str], phrase: str = "") -> bytes:
    lines = [
        f"HTTP/1.1 {status} {' '.join(phrase.split()) or responses.get(status, 'Unknown')}",
        *(f"{name}: {value}" for name, value in headers.items()),
    ]
    return "\r\n".join(lines).encode("latin-1") + _END
