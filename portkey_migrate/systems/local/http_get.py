"""Sends a GET: `get` to a URL, and `fetch` to an IP address, with a given host name and without DNS, as a user's browser would.

`fetch` returns the certificate and does not verify it. Checks compare it with the one of the source, and need the reply also if it is wrong.
"""

from __future__ import annotations

import hashlib
import http.client
import socket
import ssl
import time
from collections.abc import Mapping
from contextlib import ExitStack

from portkey_migrate import __version__
from portkey_migrate.ports import HttpReply

_MAX_BODY = 65536
_HTTP, _HTTPS = 80, 443


def fetch(address: str, host: str, path: str, timeout: float, port: int = _HTTPS) -> HttpReply:
    """Uses TLS, except on port 80. Does not follow redirects. Without a reply, the status is 0 and `error` says why.

    `address`: an IP address. It can end with `:port`, which replaces only the number of the port.
    """
    ip, _, number = address.partition(":")
    deadline = time.monotonic() + timeout
    certificate = ""
    try:
        with ExitStack() as open_sockets:
            connection = open_sockets.enter_context(socket.create_connection((ip, int(number or port)), timeout))
            if port != _HTTP:
                tls = open_sockets.enter_context(_any_certificate().wrap_socket(connection, server_hostname=host))
                der = tls.getpeercert(binary_form=True)
                certificate = hashlib.sha256(der).hexdigest() if der else ""
                connection = tls
            request = f"GET {path} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: portkey-migrate/{__version__}\r\nAccept: */*\r\nConnection: close\r\n\r\n"
            connection.sendall(request.encode())
            response = http.client.HTTPResponse(connection, method="GET")
            response.begin()
            body = b""
            while len(body) < _MAX_BODY:
                connection.settimeout(max(0.001, deadline - time.monotonic()))
                part = response.read1(_MAX_BODY - len(body))
                if not part:
                    break
                body += part
            return HttpReply(response.status, {name.lower(): value for name, value in response.getheaders()}, body, certificate)
    except TimeoutError:
        return HttpReply(0, {}, b"", certificate, f"no reply within {timeout:.0f} s")
    except (OSError, http.client.HTTPException, ValueError) as error:
        return HttpReply(0, {}, b"", certificate, f"{type(error).__name__}: {error}"[:200])


def get(url: str, headers: Mapping[str, str], timeout: float) -> HttpReply:
    """See `Transport.get`. Without a reply, the status is 0 and `error` says why."""
    from urllib import request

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
