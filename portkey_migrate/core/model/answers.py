"""How an app answers its users. The check `hosts-answer-before-the-move` stores these fields in the journal, so none is ever renamed."""

from collections.abc import Mapping
from dataclasses import dataclass, fields
from datetime import datetime
from http import HTTPStatus
from typing import Any

from portkey_migrate.core.model.results import Details

#: What a TCP port does with a new connection: it refuses or closes it, sends something first, or waits for the client.
CLOSED, GREETS, WAITS = "closed", "greets", "waits"
#: In place of the scheme of `WWW-Authenticate`, if the server ends the TLS handshake of a client without a certificate.
CLIENT_CERTIFICATE = "client certificate"


def websocket_handshake(subprotocol: str) -> dict[str, str]:
    """The headers that open a WebSocket (RFC 6455). The key can be any 16 bytes, because no message follows."""
    headers = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "cG9ydGtleS1taWdyYXRlLg=="}
    return headers | {"Sec-WebSocket-Protocol": subprotocol} if subprotocol else headers


@dataclass(frozen=True)
class Certificate:
    """The certificate that a server has presented."""

    names: tuple[str, ...]
    issuer: str  # its organization, which stays when an authority changes its intermediate certificate; else its common name
    valid_from: datetime
    valid_until: datetime
    is_self_signed: bool

    def covers(self, host: str) -> bool:
        """Whether it is for this name. A wildcard stands for exactly one label."""
        host = host.lower()
        return not {host, f"*.{host.partition('.')[2]}"}.isdisjoint(name.lower() for name in self.names)


@dataclass(frozen=True)
class Answer:
    """The answer at one host and path, or at one TCP port."""

    status: int = 0  # of HTTP; 0: there was none
    redirect: str = ""  # an absolute URL without its query. If it ends with `*`, the rest differs from request to request
    login: str = ""  # the scheme of `WWW-Authenticate`, or `CLIENT_CERTIFICATE`
    is_default_page: bool = False  # a 404 with the text that ingress controllers send if no route matches
    connection: str = ""  # of a port that is not asked by HTTP: `CLOSED`, `GREETS` or `WAITS`
    error: str = ""  # why there was no answer
    certificate_names: tuple[str, ...] = ()
    certificate_issuer: str = ""
    certificate_until: str = ""  # the last day on which it is valid
    certificate_fits: bool = False  # it is for the name that was asked
    certificate_is_current: bool = False
    certificate_is_self_signed: bool = False
    service_status: int = 0  # of a Pod behind the route's Service, asked through the API server; 0: it cannot be asked that way
    service_is_own: bool = True  # that Pod belongs to the app
    subprotocol: str = ""  # with which the handshake of a WebSocket was accepted

    @property
    def is_websocket(self) -> bool:
        return self.status == HTTPStatus.SWITCHING_PROTOCOLS

    @property
    def request_headers(self) -> dict[str, str]:
        """The headers that a request needs to get this answer again."""
        return websocket_handshake(self.subprotocol) if self.is_websocket else {}

    @property
    def is_success(self) -> bool:
        return self.is_websocket or HTTPStatus.OK <= self.status < HTTPStatus.MULTIPLE_CHOICES

    @property
    def is_failure(self) -> bool:
        """Whether an HTTP request has failed. A refusal or a redirect is no failure."""
        return self.status >= HTTPStatus.INTERNAL_SERVER_ERROR or not (self.status or self.login)

    @property
    def refuses(self) -> bool:
        """Whether it keeps out a client that has not logged in, or is not on an allow list."""
        return bool(self.login) or self.status in (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN)

    def stored(self) -> dict[str, Any]:
        """Its fields without those that have their default."""
        values = {field.name: getattr(self, field.name) for field in fields(self) if getattr(self, field.name) != field.default}
        return {name: list(value) if isinstance(value, tuple) else value for name, value in values.items()}

    @classmethod
    def restored(cls, stored: dict[str, Any]) -> Answer:
        values = {field.name: stored[field.name] for field in fields(cls) if field.name in stored}
        return cls(**{**values, "certificate_names": tuple(stored.get("certificate_names", ()))})


@dataclass(frozen=True)
class RecordedAnswers(Details):
    """How an app answers at each place."""

    answers: Mapping[str, dict[str, Any]]  # the key of a place → what `Answer.stored` has returned

    def by_place(self) -> dict[str, Answer]:
        return {key: Answer.restored(answer) for key, answer in self.answers.items()}


@dataclass(frozen=True)
class Asked(Details):
    """Where a check has asked an app first."""

    address: str | None = None
    path: str | None = None
    direct: bool | None = None  # that address is one of Talos
    without_route: bool | None = None
