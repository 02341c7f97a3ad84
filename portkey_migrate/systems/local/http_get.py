"""Sends a GET: `get` to a URL, and `fetch` to an IP address, with a given host name and without DNS, as a user's browser would.

`fetch` and `try_port` return the certificate and do not verify it. Checks compare it with that of the source, and need the reply also if it is wrong.
"""

import hashlib
import http.client
import socket
import ssl
import time
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from urllib import request
from urllib.parse import quote, urlsplit

from portkey_migrate import __version__
from portkey_migrate.core.model.answers import CLOSED, GREETS, WAITS
from portkey_migrate.core.ports import HttpReply, PortReply
from portkey_migrate.systems.local.certificate_details import details_of

_MAX_BODY = 65536
_HTTP, _HTTPS = 80, 443
_IN_A_URL = "/?&=%:@+,;$!*'()[]"
#: Bodies of these types do not end.
_STREAMS = ("text/event-stream", "multipart/x-mixed-replace")


def fetch(address: str, host: str, path: str, timeout: float, port: int = _HTTPS, headers: Mapping[str, str] | None = None) -> HttpReply:
    """Uses TLS, except on port 80. Does not follow redirects. Without a reply, the status is 0 and `error` says why.

    `address`: an IP address. It can end with `:port` (`[::1]:port`), which replaces only the number of the port.
    """
    deadline, der = time.monotonic() + timeout, b""
    sent = {"Host": host, "User-Agent": f"portkey-migrate/{__version__}", "Accept": "*/*", "Connection": "close", **(headers or {})}
    status, received, body, problem = 0, dict[str, str](), b"", ""
    try:
        with ExitStack() as open_sockets:
            connection, der = _connect(open_sockets, _split(address, port), "" if port == _HTTP else host, timeout)
            client = http.client.HTTPConnection("")
            client.sock = connection
            client.putrequest("GET", quote(path, safe=_IN_A_URL), skip_host=True, skip_accept_encoding=True)
            for name, value in sent.items():
                client.putheader(name, value)
            with suppress(ssl.SSLEOFError, BrokenPipeError, ConnectionResetError):  # the reason is in the alert that the next read returns
                client.endheaders()
            response = open_sockets.enter_context(client.getresponse())
            received = {name.lower(): value for name, value in response.getheaders()}
            body = b"" if received.get("content-type", "").startswith(_STREAMS) else _body(response, connection, deadline)
            status = response.status
    except (OSError, http.client.HTTPException, ValueError) as error:
        problem = _reason(error, timeout)
    return HttpReply(status, received, body, hashlib.sha256(der).hexdigest() if der else "", problem, details_of(der))


def try_port(address: str, port: int, tls_name: str, timeout: float, listen: float) -> PortReply:
    """See `Transport.try_port`."""
    der = b""
    try:
        with ExitStack() as open_sockets:
            connection, der = _connect(open_sockets, (address, port), tls_name, timeout)
            connection.settimeout(max(listen, 0.001))
            try:
                greeting = connection.recv(1)
            except TimeoutError:
                return PortReply(WAITS, "", details_of(der))
            return PortReply(GREETS, "", details_of(der)) if greeting else PortReply(CLOSED, "the connection was closed at once", details_of(der))
    except (OSError, ValueError) as error:
        return PortReply(CLOSED, _reason(error, timeout), details_of(der))


def _split(address: str, port: int) -> tuple[str, int]:
    if address.count(":") > 1 and not address.startswith("["):
        return address, port
    parts = urlsplit(f"//{address}")
    if not parts.hostname:
        raise ValueError("there is no address")
    return parts.hostname, parts.port or port


def _connect(open_sockets: ExitStack, place: tuple[str, int], tls_name: str, timeout: float) -> tuple[socket.socket, bytes]:
    """The connection, and with TLS the certificate in DER."""
    connection = open_sockets.enter_context(socket.create_connection(place, timeout))
    if not tls_name:
        return connection, b""
    tls = open_sockets.enter_context(_any_certificate().wrap_socket(connection, server_hostname=tls_name))
    return tls, tls.getpeercert(binary_form=True) or b""


def _body(response: http.client.HTTPResponse, connection: socket.socket, deadline: float) -> bytes:
    """As much of the body as arrives in time. A slow body does not make the status worthless."""
    body = b""
    with suppress(TimeoutError):
        while not response.isclosed() and len(body) < _MAX_BODY and (left := deadline - time.monotonic()) > 0:
            connection.settimeout(left)
            if not (part := response.read1(_MAX_BODY - len(body))):
                break
            body += part
    return body


def _reason(error: Exception, timeout: float) -> str:
    return f"no reply within {timeout:.0f} s" if isinstance(error, TimeoutError) else f"{type(error).__name__}: {error}"[:200]


def get(url: str, headers: Mapping[str, str], timeout: float) -> HttpReply:
    """See `Transport.get`. Without a reply, the status is 0 and `error` says why."""
    opener = request.OpenerDirector()  # without handlers for other schemes, so that a redirect cannot leave HTTPS
    handlers = (request.ProxyHandler, request.HTTPSHandler, request.UnknownHandler, request.HTTPRedirectHandler)
    for handler in (*handlers, request.HTTPErrorProcessor, request.HTTPDefaultErrorHandler):
        opener.add_handler(handler())
    try:
        asked = request.Request(url, headers={"User-Agent": f"portkey-migrate/{__version__}"})  # noqa: S310 (the opener knows only HTTPS)
        for name, value in headers.items():
            (asked.add_unredirected_header if name == "Authorization" else asked.add_header)(name, value)
        try:
            response = opener.open(asked, timeout=timeout)
        except request.HTTPError as refusal:
            response = refusal
        with response:
            return HttpReply(response.status, {name.lower(): value for name, value in response.headers.items()}, response.read(_MAX_BODY))
    except (OSError, http.client.HTTPException, ValueError) as error:
        return HttpReply(0, {}, b"", error=str(getattr(error, "reason", error))[:200])


def _any_certificate() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context
