"""Sends requests to Proxmox. Repeats a read, and never a write.

The default timeout of proxmoxer is 5 s, but Proxmox itself waits longer for a lock. So a longer timeout is set here.
"""

import json
import re
import threading
import warnings
from collections.abc import Mapping
from http import HTTPStatus
from typing import Any
from urllib.parse import urlsplit

import requests
from requests.adapters import HTTPAdapter

from portkey_migrate import __version__
from portkey_migrate.core.errors import Conflict, NoReply, SendRefused, Unreachable, Usage
from portkey_migrate.core.model import Ref
from portkey_migrate.core.ports import Clock, Transport
from portkey_migrate.systems.kube.http_client import CONNECT, pool_over
from portkey_migrate.systems.local import log
from portkey_migrate.systems.output import not_understood, parsing

with warnings.catch_warnings():  # proxmoxer ignores urllib3's warnings for the whole process when it is imported
    from proxmoxer.backends.https import Backend
    from proxmoxer.core import ProxmoxResource, ResourceException

TIMEOUT = 60.0  # seconds without data: Proxmox waits 10 s for a lock and 30 s for another node before it replies
_RETRY_DELAYS = (0.2, 1.0)  # seconds before a read is repeated
_PORT = 8006
_TOKEN = re.compile(r"(?P<user>[^\s!@=]+@[^\s!@=]+)!(?P<name>[^\s!=]+)=(?P<secret>\S+)")
_SHA256 = re.compile(r"[0-9a-f]{64}")
_DOES_NOT_EXIST = re.compile("does not exist|No such storage")
#: Reasons of a 500 that mean that the object is not as it was read.
_CONFLICT = re.compile(r"already used|already exists|checksum mismatch")
#: Reasons of a 500 that mean that the call had no effect. After any other 500, it may have had one.
_NO_EFFECT = re.compile(
    r"does not exist|is locked|got timeout|not available|is a template|Permission check failed|destroy failed|is paused|agent is not running"
)
_FOUND_FINGERPRINT = re.compile(r'got "([0-9a-fA-F]+)"')


class DoesNotExist(Unreachable):
    """Proxmox did not find the object of a request."""


class HttpClient:
    """The API of a cluster of Proxmox VE hosts. It is thread-safe: each thread has its own session."""

    def __init__(self, url: str, token: str, transport: Transport, clock: Clock, fingerprint: str, *, patient: bool = True) -> None:
        parts, token_parts = urlsplit(url if "//" in url else f"https://{url}"), _TOKEN.fullmatch(token)
        if parts.scheme != "https" or not parts.hostname:
            raise Usage("the Proxmox URL should be https://HOST:8006", hint="migrate preflight")
        if token_parts is None:
            # Not quoted: the value can be a secret.
            raise Usage("the Proxmox token should be USER@REALM!NAME=SECRET", hint="migrate preflight")
        self.host, self.port = parts.hostname, parts.port or _PORT
        self._token, self._transport, self._clock = token_parts, transport, clock
        self._fingerprint = fingerprint.replace(":", "").lower()
        if self._fingerprint and not _SHA256.fullmatch(self._fingerprint):
            raise Usage(
                "the Proxmox fingerprint should be a SHA-256 fingerprint (64 hexadecimal digits)",
                why=f"this command prints it; compare it with the one that the host itself shows: {self._fingerprint_command()}",
                hint="migrate preflight",
            )  # fmt: skip
        self._delays = _RETRY_DELAYS if patient else ()
        self._timeout = TIMEOUT if patient else CONNECT
        self._thread = threading.local()
        self._lock = threading.Lock()
        self._sent: set[str] = set()

    def get(self, what: str, *path: str, **values: Any) -> Any:
        """Sends a GET. Repeats it after a connection error or an error of the server."""
        last = ""
        for delay in (*self._delays, 0.0):
            try:
                return self._get_once(what, path, values)
            except ResourceException as error:
                message = _message(error)
                if _DOES_NOT_EXIST.search(message):
                    raise DoesNotExist(f"Proxmox did not find {what}", why=message) from None
                if error.status_code < HTTPStatus.INTERNAL_SERVER_ERROR:
                    raise Unreachable(f"Proxmox refused the request for {what}", why=message, status=error.status_code) from None
                last = message
            except requests.exceptions.SSLError as error:
                raise self._certificate_error(error) from None
            except requests.exceptions.RequestException as error:
                last = type(error).__name__
            if delay:
                self._clock.sleep(delay)
        raise Unreachable("Proxmox does not answer", why=f"{what} at {self.host}:{self.port}: {last}")

    def _get_once(self, what: str, path: tuple[str, ...], values: dict[str, Any]) -> Any:
        with parsing(what, "Proxmox", None):
            data = self._api().get(*path, **_with_numbers(values))
        if data is None or (isinstance(data, dict) and data.keys() == {"errors"}):  # so proxmoxer returns a reply that is no JSON
            raise not_understood(what, "Proxmox", None)
        return data

    def write(self, method: str, ref: Ref, token: str, *path: str, **values: Any) -> Any:
        """Sends one call and returns its reply, often the id of a task. It is never repeated: a call without a reply can have had an effect."""
        with self._lock:
            if token in self._sent:
                raise RuntimeError(f"{token} was sent before; each attempt is one call")
            self._sent.add(token)
        api = self._api()
        self._thread.session.headers["X-Portkey-Step"] = token
        try:
            call = {"POST": api.post, "PUT": api.put, "DELETE": api.delete}[method]
            return call(*path, **_with_numbers(values))
        except ResourceException as error:
            raise _send_error(method, ref, error) from None
        except requests.exceptions.SSLError as error:
            raise self._certificate_error(error) from None
        except requests.exceptions.RequestException as error:
            raise NoReply(f"{method} {ref}: {type(error).__name__}") from None
        finally:
            del self._thread.session.headers["X-Portkey-Step"]

    def _api(self) -> Any:
        api = getattr(self._thread, "api", None)
        if api is None:
            token = self._token
            backend = Backend(
                self.host, user=token["user"], token_name=token["name"], token_value=token["secret"], port=str(self.port),
                verify_ssl=not self._fingerprint, timeout=(CONNECT, self._timeout),
            )  # fmt: skip
            session = backend.get_session()
            session.max_redirects = 0  # the API has no redirects, and a redirect would send the token to another server
            session.trust_env = False  # ignores the proxy settings and the .netrc of this machine
            session.headers["User-Agent"] = f"portkey-migrate/{__version__}"
            session.mount("https://", _Pinned(self._transport, self._fingerprint, self._clock))
            self._thread.session = session
            self._thread.api = api = ProxmoxResource(base_url=backend.get_base_url(), session=session, serializer=backend.get_serializer())
        return api

    def _fingerprint_command(self) -> str:
        return f"openssl s_client -connect {self.host}:{self.port} </dev/null | openssl x509 -noout -fingerprint -sha256"

    def _certificate_error(self, error: Exception) -> Unreachable:
        """The certificate does not match the fingerprint, or this machine does not trust it."""
        found = _FOUND_FINGERPRINT.search(str(error))
        if found is None:
            why = f"compare it with the one that the host itself shows, then set proxmox: {{fingerprint: …}}: {self._fingerprint_command()}"
            return Unreachable(f"the certificate of {self.host} is not trusted", why=why)
        shown = bytes.fromhex(found[1]).hex(":").upper()
        return Unreachable(
            f"the certificate of {self.host} does not match the fingerprint in the settings",
            why=f"if the certificate was renewed and the host itself shows this fingerprint, set proxmox: {{fingerprint: {shown}}}",
        )


class _Pinned(HTTPAdapter):
    """Uses the connections of `transport`. On the real network, it compares the certificate with the fingerprint."""

    def __init__(self, transport: Transport, fingerprint: str, clock: Clock) -> None:
        self._pool, self._fingerprint, self._clock = pool_over(transport), fingerprint, clock
        super().__init__(max_retries=0)

    def send(self, request: requests.PreparedRequest, *args: Any, **kwargs: Any) -> requests.Response:
        """Logs the request here, because the logger of proxmoxer would print its data."""
        with log.request(self._clock, "proxmox", method=request.method, path=request.path_url.partition("?")[0]) as logged_values:
            response = super().send(request, *args, **kwargs)
            logged_values["status"] = response.status_code
            return response

    def init_poolmanager(self, *args: Any, **kwargs: Any) -> None:
        if self._fingerprint:
            kwargs["assert_fingerprint"] = self._fingerprint
        super().init_poolmanager(*args, **kwargs)
        self.poolmanager.pool_classes_by_scheme = {**self.poolmanager.pool_classes_by_scheme, "https": self._pool}


def _with_numbers(values: Mapping[str, Any]) -> dict[str, Any]:
    """Replaces booleans with 0 and 1. Proxmox does not accept `True`."""
    return {key: int(value) if isinstance(value, bool) else value for key, value in values.items()}


def _send_error(method: str, ref: Ref, error: ResourceException) -> Exception:
    message = _message(error)
    if _CONFLICT.search(message):
        return Conflict(f"{method} {ref}: {message}")
    if error.status_code >= HTTPStatus.INTERNAL_SERVER_ERROR and error.status_code != 501 and not _NO_EFFECT.search(message):  # noqa: PLR2004 (an unknown method)
        return NoReply(f"{method} {ref}: {error.status_code} {message}")
    return SendRefused(error.status_code, "Proxmox", message)


def _message(error: ResourceException) -> str:
    """The reason phrase, and the errors of single parameters."""
    errors = error.errors if isinstance(error.errors, Mapping) else {}
    wrong = {key: value for key, value in errors.items() if key != "errors"}
    return f"{error.content or error.status_message or error.status_code}{' ' + json.dumps(wrong) if wrong else ''}"[:300]
