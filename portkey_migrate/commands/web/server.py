"""The server of `migrate serve`: the status page and its updates, for reading only.

It reads the journal without the lock, once for all clients, and each read ends before anything is sent. So a client that is slow, broken or hostile
cannot delay the command that moves apps.
"""

import asyncio
import hmac
import json
import logging
import socket
import ssl
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from typing import Any, NamedTuple

import uvicorn
from starlette.concurrency import run_in_threadpool
from starlette.responses import HTMLResponse, PlainTextResponse, Response, StreamingResponse
from starlette.types import Receive, Scope, Send

from portkey_migrate.commands.report.team.team_page import TeamPage
from portkey_migrate.commands.web import html
from portkey_migrate.core.errors import MigrateError, Usage

_INTERVAL = 2.0  # seconds between two looks at the journal
_SILENCE = 10.0  # the page reports a lost connection when it hears nothing for longer, see templates/live.js
_MOST_REQUESTS = 200  # at the same time; further ones get 503
_HEADERS = {
    "Cache-Control": "no-store",
    "Content-Security-Policy": f"{html.policy(live=True)}; frame-ancestors 'none'",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Referrer-Policy": "no-referrer",  # the address contains the token
    "X-Content-Type-Options": "nosniff",
}


class Address(NamedTuple):
    """Where the page is."""

    host: str  # the address to listen on
    port: int
    name: str = ""  # the host in the link, if it is another one
    token: str = ""  # "": none is needed
    cert: str = ""
    key: str = ""

    @property
    def link(self) -> str:
        return f"{'https' if self.cert else 'http'}://{self._with_port(self.name or self.host)}/{f'{self.token}/' if self.token else ''}"

    def accepts(self, host: str) -> bool:
        """Whether a Host header names this server. A website could otherwise read the page through a name that it points to this machine."""
        names = {self.host, self.name, *(("localhost",) if self.host in ("127.0.0.1", "::1") else ())} - {""}
        default = 443 if self.cert else 80
        return host.lower() in {self._with_port(name.lower()) for name in names} | (
            {name.lower() for name in names} if self.port == default else set()
        )

    def inner_path(self, path: str) -> str | None:
        """The path after the token. None: the token is missing or wrong."""
        if not self.token:
            return path
        given, slash, rest = path.removeprefix("/").partition("/")
        return f"{slash}{rest}" or "/" if hmac.compare_digest(given.encode(errors="replace"), self.token.encode()) else None

    def _with_port(self, name: str) -> str:
        return f"[{name}]:{self.port}" if ":" in name else f"{name}:{self.port}"


def application(read: Callable[[], TeamPage], address: Address) -> Any:
    """The ASGI application. `read`: collects the page."""
    latest = _Latest(read)

    async def guarded(scope: Scope, receive: Receive, send: Send) -> None:
        """Refuses everything but a GET for this host with the token. A wrong token and a wrong path get the same answer."""
        headers = dict(scope["headers"])
        inner = address.inner_path(scope["path"])
        if not address.accepts(headers.get(b"host", b"").decode("latin-1")):
            answer: Response = PlainTextResponse("This server has another name.\n", 421, headers=_HEADERS)
        elif inner not in ("/", "/events"):
            answer = PlainTextResponse("Not found. The link may have changed.\n", 404, headers=_HEADERS)
        elif scope["method"] != "GET":
            answer = PlainTextResponse("This page is read-only.\n", 405, headers={**_HEADERS, "Allow": "GET"})
        elif inner == "/events":
            answer = StreamingResponse(_events(latest), media_type="text/event-stream", headers=_HEADERS)
        else:
            answer = HTMLResponse(html.framed(await latest.main(), live=True), headers=_HEADERS)
        await answer(scope, receive, send)

    return guarded


class _Latest:
    """The newest page. It is read only while clients ask for it, and once for all of them."""

    def __init__(self, read: Callable[[], TeamPage]) -> None:
        self._read, self._lock = read, asyncio.Lock()
        self._main, self._expires = "", 0.0

    async def main(self) -> str:
        """The part of the page that changes."""
        async with self._lock:
            clock = asyncio.get_running_loop().time
            if clock() >= self._expires:
                self._main = await run_in_threadpool(self._render)
                self._expires = clock() + _INTERVAL
            return self._main

    def _render(self) -> str:
        try:
            return html.main(self._read())
        except MigrateError as error:
            return html.failure(error.what)


async def _events(latest: _Latest) -> AsyncIterator[str]:
    """Sends the page when it has changed. A slow client misses versions, and does not make others wait."""
    sent, silent = "", 0.0
    while True:
        main = await latest.main()
        if main != sent:
            sent, silent = main, 0.0
            yield f"event: page\ndata: {json.dumps(main)}\n\n"
        elif silent >= _SILENCE:
            silent = 0.0
            yield "event: alive\ndata: -\n\n"
        await asyncio.sleep(_INTERVAL)
        silent += _INTERVAL


def listen(host: str, port: int) -> socket.socket:
    """Raises `Usage` if the address cannot be used."""
    try:
        return socket.create_server((host, port), family=socket.AF_INET6 if ":" in host else socket.AF_INET)
    except (OSError, OverflowError) as error:
        reason = getattr(error, "strerror", None) or str(error)
        raise Usage(f"cannot listen on {host} port {port}: {reason}", hint="migrate serve --port 8643") from None


def check_certificate(cert: str, key: str) -> None:
    """Raises `Usage` if the files are not a certificate and its key. An encrypted key is refused, because nobody could type its password."""
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(cert, key, password=lambda: "")
    except OSError as error:  # also `ssl.SSLError`
        raise Usage(f"{cert} and {key} cannot be used for TLS", why=error.strerror or str(error), hint="migrate serve --help") from None


def lan_address() -> str:
    """The address of this machine in its network, from the route to other networks. Nothing is sent."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.connect(("192.0.2.1", 9))
        except OSError:
            raise Usage("this computer has no route to a network", why="specify its IP address with --address", hint="migrate serve --help") from None
        return str(probe.getsockname()[0])


def run(read: Callable[[], TeamPage], address: Address, listener: socket.socket) -> None:
    """Serves the page until Ctrl-C. There is no access log, because it would contain the token."""
    config = uvicorn.Config(
        application(read, address),
        http="h11",
        loop="asyncio",
        ws="none",
        lifespan="off",
        interface="asgi3",
        log_config=None,
        log_level="error",
        access_log=False,
        proxy_headers=False,
        server_header=False,
        limit_concurrency=_MOST_REQUESTS,
        timeout_graceful_shutdown=1,
        ssl_certfile=address.cert or None,
        ssl_keyfile=address.key or None,
    )
    server = uvicorn.Server(config)
    # After Ctrl-C, it would report each open page as an error.
    logging.getLogger("uvicorn.error").addFilter(lambda _: not server.should_exit)
    with suppress(KeyboardInterrupt):
        server.run(sockets=[listener])
