"""Sends one HTTP request to a cluster and returns its reply.

The `kubernetes` library has no default timeout and repeats PUT and DELETE by itself. Here, each request has two timeouts and is sent once,
with urllib3 and without redirects, because only the caller knows whether it may be repeated.

Each thread has its own connections, because the lab knows a connection by the thread that opened it.
"""

import json
import re
import socket
import ssl
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from copy import copy
from dataclasses import dataclass
from http import HTTPStatus
from http.client import HTTPException
from typing import Any
from urllib.parse import quote, unquote, urlencode, urlsplit

import urllib3
from kubernetes.client.api_client import ApiClient
from kubernetes.client.configuration import Configuration
from urllib3.connection import HTTPSConnection
from urllib3.connectionpool import HTTPConnectionPool, HTTPSConnectionPool
from urllib3.util.ssl_match_hostname import CertificateError
lazy import socks

from portkey_migrate import __version__
from portkey_migrate.core.errors import NoKubeconfig, NoReply
from portkey_migrate.core.model import value_at
from portkey_migrate.core.ports import Clock, Transport
from portkey_migrate.systems.kube.access import Access
from portkey_migrate.systems.local import log

CONNECT = 5.0  # seconds to open a connection
_UNQUOTED = "/?%:@!$&'()*+,;=~"  # characters that are not quoted; the path of an app can contain a query and quoted characters
_MERGE_PATCH = "application/merge-patch+json"
_JSON_PATCH = "application/json-patch+json"
_LONGEST_RETRY_AFTER = 10.0  # seconds
#: An object, or the operations of a JSON patch.
Body = Mapping[str, Any] | list[dict[str, Any]]


class RequestFailed(NoReply):
    """There was no complete reply: the request timed out, or the connection was refused or broken."""

    def __init__(self, why: str, *, timed_out: bool) -> None:
        super().__init__(why)
        self.why, self.timed_out = why, timed_out


@dataclass(frozen=True)
class ApiReply:
    status: int
    body: bytes
    date: str = ""  # the server's time
    retry_after: float = 0.0  # seconds

    @property
    def ok(self) -> bool:
        return 200 <= self.status < 300  # noqa: PLR2004 (HTTP statuses)

    @property
    def is_turned_away(self) -> bool:
        """Whether the server has not looked at the request."""
        return self.status in (HTTPStatus.UNAUTHORIZED, HTTPStatus.TOO_MANY_REQUESTS)

    @property
    def is_passing_error(self) -> bool:
        """Whether the same request can succeed a moment later."""
        return self.is_turned_away or self.status >= HTTPStatus.INTERNAL_SERVER_ERROR

    @property
    def json(self) -> Any:
        """The body as JSON, or an empty mapping if it is something else. For an unknown API group the server returns plain text."""
        try:
            return json.loads(self.body)
        except ValueError:
            return {}

    @property
    def reason(self) -> str:
        body = self.json
        return str(body.get("reason") or "") if isinstance(body, dict) and body.get("kind") == "Status" else ""

    @property
    def names_an_object(self) -> bool:
        """Whether a 404 is about a missing object and not about an unknown kind. Only the first one contains a name (measured)."""
        return bool(value_at(self.json, "details.name"))

    @property
    def message(self) -> str:
        """The message of a Status, cut to 300 characters. Any other body can be a Secret and is not shown."""
        return self._about_unknown_fields or self._whole_message[:300]

    @property
    def unknown_fields(self) -> list[str]:
        """The fields for which strict validation has refused an object. Only the message names them, after the whole of a patched object."""
        _, marker, faults = self._whole_message.rpartition("strict decoding error: ")
        return re.findall(r'unknown field "([^"]+)"', faults) if marker else []

    @property
    def _about_unknown_fields(self) -> str:
        return f"the API server does not know {', '.join(fields)}"[:300] if (fields := self.unknown_fields) else ""

    @property
    def _whole_message(self) -> str:
        body = self.json
        return str(body.get("message") or "") if isinstance(body, dict) and body.get("kind") == "Status" else ""

    @property
    def causes(self) -> str:
        """The fields that a Status names, with the kind of their fault and without their values."""
        causes = value_at(self.json, "details.causes") or []
        return (
            self._about_unknown_fields or ", ".join(f"{cause['field']} ({cause.get('reason', '')})" for cause in causes if cause.get("field"))[:300]
        )


class HttpClient:
    """Connects to the API of one cluster as the kubeconfig says, over the real network or the connections of `transport`."""

    def __init__(self, kubeconfig: str, context: str, transport: Transport, clock: Clock, *, unverified: bool = False) -> None:
        """`unverified`: also accepts a server whose identity is not verified by TLS."""
        self.access = Access(kubeconfig, context, clock, unverified=unverified)
        self._configuration = _configured(self.access)
        self._transport, self._clock, self._context = transport, clock, context
        self._thread = threading.local()
        self.host = self.access.server
        if self.access.proxy and urlsplit(self.host).scheme != "https":
            raise NoKubeconfig(f"context {context}: {self.host} is behind a proxy and does not use TLS", why="the proxy could read the token")
        self._path = urlsplit(self.host).path.rstrip("/")  # a server can have a path: https://rancher.example/k8s/clusters/c-1

    def at(self, address: str) -> HttpClient:
        """The same client for another address of the API server. The certificate has to be valid for that address."""
        other = copy(self)
        other.host, other._path, other._thread = f"https://{address}:6443", "", threading.local()  # noqa: SLF001 (of this class)
        return other

    def call(
        self,
        method: str,
        path: str,
        *,
        query: Mapping[str, str] | None = None,
        body: Body | None = None,
        headers: Mapping[str, str] | None = None,
        timeout: float,
    ) -> ApiReply:
        """Sends one request and returns its complete reply, or raises `RequestFailed`. `timeout`: seconds without data."""
        patch = _JSON_PATCH if isinstance(body, list) else _MERGE_PATCH
        content = patch if method == "PATCH" else "application/json"
        all_headers = {**(headers or {}), **({"Content-Type": content} if body is not None else {})}
        # By default, the server drops a field that it does not know (facts/kubernetes#unknown-fields).
        all_query = {**(query or {}), **({"fieldValidation": "Strict"} if method in ("POST", "PUT", "PATCH") else {})}
        try:
            response = self._send(method, path, all_query, body, all_headers, timeout)
            reply = ApiReply(response.status, response.data, response.headers.get("Date", ""), _retry_after(response.headers))
        except Exception as error:  # noqa: BLE001 (raised again below, as `RequestFailed` if it is an error of the connection)
            raise _converted(error) from None
        if reply.status == HTTPStatus.UNAUTHORIZED:
            self.access.reject_credentials()
        return reply

    def lines(self, path: str, query: Mapping[str, str], timeout: float) -> Iterator[dict[str, Any]]:
        """The events of one watch, as they arrive. Ends when the server ends it. Raises `RequestFailed` for another status or a lost connection."""
        reply = None
        try:
            reply = self._send("GET", path, query, None, {}, timeout, preload_content=False)
            if reply.status != 200:  # noqa: PLR2004 (an HTTP status)
                raise RequestFailed(f"{reply.status}", timed_out=False)  # noqa: TRY301 (the connection is closed below in any case)
            rest = b""
            # read1 returns what has arrived; read would wait for a full buffer and delay an event.
            while part := reply.read1(65536):
                *whole, rest = (rest + part).split(b"\n")
                for line in whole:
                    with suppress(ValueError):
                        yield json.loads(line)
        except Exception as error:  # noqa: BLE001 (raised again below)
            raise _converted(error) from None
        finally:
            if reply is not None:
                reply.close()
                reply.release_conn()

    def close(self) -> None:
        """Closes this thread's connections."""
        for pool in getattr(self._thread, "pools", ()):
            pool.close()
        self._thread.pools = ()

    def _send(
        self,
        method: str,
        path: str,
        query: Mapping[str, str],
        body: Body | None,
        headers: Mapping[str, str],
        timeout: float,
        *,
        preload_content: bool = True,
    ) -> Any:
        authorization = self.access.credentials().authorization
        all_headers = urllib3.HTTPHeaderDict({"Accept": "application/json", "User-Agent": f"portkey-migrate/{__version__}", **headers})
        all_headers.extend([*self.access.impersonation, *([("authorization", authorization)] if authorization else [])])
        calls, watches = self._pools()
        # A watch that ends early closes its connection. It has its own pool, so that the next call needs no new TLS handshake during a downtime.
        verb = method if preload_content else "WATCH"
        with log.request(self._clock, "kubernetes", context=self._context, method=verb, path=path.partition("?")[0]) as logged_values:
            if "dryRun" in query:
                logged_values["dry_run"] = True
            response = (calls if preload_content else watches).urlopen(
                method,
                quote(f"{self._path}{path}", safe=_UNQUOTED) + (f"?{urlencode(query)}" if query else ""),
                None if body is None else json.dumps(body).encode(),
                all_headers,
                retries=False,
                redirect=False,
                timeout=urllib3.Timeout(connect=CONNECT, read=timeout),
                preload_content=preload_content,
            )
            logged_values["status"] = response.status
            return response

    def _pools(self) -> tuple[Any, ...]:
        """This thread's connections, for calls and for watches. A renewed client certificate needs new ones."""
        certificate = self.access.credentials().certificate
        if not getattr(self._thread, "pools", ()) or self._thread.certificate != certificate:
            self.close()
            managers = [ApiClient(self._configuration).rest_client.pool_manager for _ in range(2)]
            pool = pool_over(self._transport, self.access.tls, self.access.proxy if _is_socks(self.access.proxy) else "")
            for manager in managers:
                manager.pool_classes_by_scheme = {"http": HTTPConnectionPool, "https": pool}
            self._thread.pools, self._thread.certificate = tuple(manager.connection_from_url(self.host) for manager in managers), certificate
        pools: tuple[Any, ...] = self._thread.pools
        return pools


def _retry_after(headers: Mapping[str, str]) -> float:
    seconds = headers.get("Retry-After", "")
    return min(float(seconds), _LONGEST_RETRY_AFTER) if seconds.isdecimal() else 0.0


def _configured(access: Access) -> Any:
    """The configuration from which the library creates a pool: the server and its proxy. Credentials and CAs stay in `access`."""
    configuration = type.__call__(Configuration)  # not Configuration(), which copies a default that another client can have changed
    configuration.host = access.server
    configuration.verify_ssl = access.verified
    configuration.retries = False
    if access.tls_server_name:
        configuration.tls_server_name = access.tls_server_name
    # Without these, the library would decide by the environment once more.
    configuration.proxy = None if _is_socks(access.proxy) else access.proxy or None
    configuration.no_proxy = None
    return configuration


def _is_socks(proxy: str) -> bool:
    return urlsplit(proxy).scheme in ("socks5", "socks5h")


def _through_socks(proxy: str, host: str, port: int) -> socket.socket:
    """The proxy looks the name up, as it does for kubectl."""
    address = urlsplit(proxy)
    user, password = (unquote(text) if text else None for text in (address.username, address.password))
    place = {"proxy_type": socks.SOCKS5, "proxy_addr": address.hostname, "proxy_port": address.port, "proxy_rdns": True}
    connection: socket.socket = socks.create_connection((host, port), CONNECT, proxy_username=user, proxy_password=password, **place)
    return connection


def pool_over(transport: Transport, tls: Callable[[], ssl.SSLContext] | None = None, socks_proxy: str = "") -> type[HTTPSConnectionPool]:
    """A pool class that asks `transport` for connections. `tls` returns the TLS context of real ones; without it, the pool's arguments apply."""

    class Connection(HTTPSConnection):
        """Uses the connection of the transport, or if it returns None, the real network with TLS."""

        from_transport = False

        def connect(self) -> None:
            try:
                sock = transport.connect(self.host, self.port or 443, float(self.timeout or CONNECT))
            except TimeoutError:
                raise urllib3.exceptions.ConnectTimeoutError(self, f"{self.host} timed out") from None
            except OSError as error:
                raise urllib3.exceptions.NewConnectionError(self, f"{self.host}: {error}") from None
            if sock is None:
                if tls is not None:
                    self.ssl_context = tls()
                super().connect()
                # An unverified server needs the operator's consent, which every screen shows. urllib3 would print a warning at each request.
                self.is_verified = self.is_verified or tls is not None
                return
            # The transport's connection carries plain HTTP, and urllib3 should not warn about that.
            self.sock, self.from_transport, self.is_verified = sock, True, True

        def _new_conn(self) -> socket.socket:
            return _through_socks(socks_proxy, self.host, self.port) if socks_proxy else super()._new_conn()

        @property
        def is_connected(self) -> bool:
            return self.sock is not None if self.from_transport else super().is_connected

    class Pool(HTTPSConnectionPool):
        ConnectionCls = Connection

    return Pool


def _converted(error: BaseException) -> BaseException:
    """Converts an error of the connection to `RequestFailed`. Returns any other error unchanged."""
    match error:
        case urllib3.exceptions.NewConnectionError():  # a subclass of TimeoutError, but not a timeout
            return RequestFailed(_first_line(error), timed_out=False)
        case urllib3.exceptions.TimeoutError() | TimeoutError():
            return RequestFailed("timed out", timed_out=True)
        case urllib3.exceptions.HTTPError() | HTTPException() | OSError() | CertificateError():
            return RequestFailed(_first_line(error), timed_out=False)
        case ValueError():  # its message is not used, because it quotes the header with the token
            return RequestFailed("the credentials in the kubeconfig contain characters that cannot be sent in a header", timed_out=False)
    return error


def _first_line(error: BaseException) -> str:
    """The type of the error and its first line. Errors of the connection contain no body."""
    return f"{type(error).__name__}: {error}".partition("\n")[0][:200]
