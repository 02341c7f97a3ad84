"""Requests, responses and refusals of the Kubernetes API.

Each refusal is a `Status`. Its texts were measured on a real 1.35.4, because operators and `migrate` read them.

Reproduces facts/kubernetes#refusals.
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol
from urllib.parse import parse_qsl, unquote, urlsplit

from portkey_migrate.lab.api.rights import User
from portkey_migrate.lab.objects.kinds import SERVED, Kind
from portkey_migrate.lab.objects.store import Object, Store


class ApiBackend(Protocol):
    """The simulation, as far as the API needs it."""

    store: Store
    tokens: dict[str, dict[str, User]]  # cluster → bearer token → user
    releases: dict[str, str]  # cluster → git version

    @property
    def now(self) -> float: ...

    def pod_answers(self, cluster: str, namespace: str, name: str, port: int, path: str) -> tuple[int, dict[str, str], bytes] | None:
        """A Pod's answer to a GET on a port; None if nothing listens there."""
        ...

    def kubelet_answers(self, cluster: str, node: str) -> bool:
        """Whether the API server reaches the kubelet of a node."""
        ...

    def container_log(self, cluster: str, namespace: str, pod: str, container: str, *, previous: bool) -> str:
        """What a container has written, or the one before its last restart."""
        ...


@dataclass(frozen=True)
class Request:
    method: str
    path: str  # decoded, without the query
    query: Mapping[str, str]
    headers: Mapping[str, str]  # lower-case names
    body: bytes = b""
    actor: str = ""  # the writer for the ledger; "" for the user of the token
    session: str = ""  # the session of `migrate`; "" for other clients

    @classmethod
    def of(cls, method: str, target: str, headers: Mapping[str, str], body: bytes = b"", *, actor: str = "", session: str = "") -> Request:
        """Parses the target of a request line: `/api/v1/pods?limit=5`."""
        parts = urlsplit(target)
        return cls(
            method,
            unquote(parts.path),
            dict(parse_qsl(parts.query, keep_blank_values=True)),
            {key.lower(): value for key, value in headers.items()},
            body,
            actor,
            session,
        )


@dataclass(frozen=True)
class Response:
    status: int
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes = b""
    reason: str = ""  # replaces the usual reason phrase


def encoded(thing: Any) -> bytes:
    """JSON as the server writes it: compact, with a newline at the end."""
    return json.dumps(thing, separators=(",", ":"), ensure_ascii=False).encode() + b"\n"


def json_response(status: int, thing: Any, headers: Mapping[str, str] | None = None) -> Response:
    return Response(status, {"Content-Type": "application/json", **(headers or {})}, encoded(thing))


class Cause(NamedTuple):
    """One cause of a 422: the field and what is wrong with it."""

    reason: str  # FieldValueInvalid …
    field: str
    message: str


class Refused(Exception):
    """A refusal with its Status. `handle` turns it into a response."""

    def __init__(
        self, code: int, reason: str, message: str, details: Mapping[str, Any] | None = None, headers: Mapping[str, str] | None = None
    ) -> None:
        super().__init__(message)
        self.code, self.reason, self.message, self.details, self.headers = code, reason, message, details, dict(headers or {})

    @property
    def status(self) -> Object:
        body: Object = {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "message": self.message}
        if self.reason:
            body["reason"] = self.reason
        if self.details is not None:
            body["details"] = dict(self.details)
        body["code"] = self.code
        return body

    @property
    def response(self) -> Response:
        return json_response(self.code, self.status, self.headers)


def status_details(kind: Kind, name: str = "", noun: str = "") -> dict[str, Any]:
    """The `details` of a Status: name, group and kind, without empty ones."""
    out = {"name": name, "group": kind.group, "kind": noun or kind.resource}
    return {key: value for key, value in out.items() if value}


def bad_request(message: str) -> Refused:
    return Refused(400, "BadRequest", message)


def not_found(kind: Kind, name: str) -> Refused:
    return Refused(404, "NotFound", f'{kind.qualified} "{name}" not found', status_details(kind, name))


def no_such_resource() -> Refused:
    return Refused(404, "NotFound", "the server could not find the requested resource", {})


def not_allowed() -> Refused:
    return Refused(405, "MethodNotAllowed", "the server does not allow this method on the requested resource", {})


def conflict(kind: Kind, name: str, text: str) -> Refused:
    return Refused(409, "Conflict", f'Operation cannot be fulfilled on {kind.qualified} "{name}": {text}', status_details(kind, name))


def precondition_failed(kind: Kind, name: str, field_name: str, expected: str, current: str) -> Refused:
    """The refusal of a DELETE for another uid or resourceVersion. Its details name the kind, not the resource (measured)."""
    noun = f"{kind.kind}.{kind.group}" if kind.group else kind.kind
    label, end = ("UID", "deleted and then recreated") if field_name == "uid" else ("ResourceVersion", "modified")
    text = f"the {label} in the precondition ({expected}) does not match the {label} in record ({current}). The object might have been {end}"
    return Refused(409, "Conflict", f'Operation cannot be fulfilled on {noun} "{name}": {text}', status_details(kind, name, kind.kind))


def already_exists(kind: Kind, name: str, *, terminating: bool) -> Refused:
    prefix = "object is being deleted: " if terminating else ""
    return Refused(409, "AlreadyExists", f'{prefix}{kind.qualified} "{name}" already exists', status_details(kind, name))


def forbidden(kind: Kind, name: str, reason: str, causes: list[dict[str, Any]] | None = None) -> Refused:
    subject = f'{kind.qualified} "{name}"' if name else kind.qualified
    details = status_details(kind, name)
    if causes:
        details["causes"] = causes
    return Refused(403, "Forbidden", f"{subject} is forbidden: {reason}", details)


def invalid(noun: str, group: str, name: str, causes: list[Cause]) -> Refused:
    """A 422 with all causes. `noun`: the kind's name."""
    subject = f"{noun}.{group}" if group else noun
    lines = [f"{cause.field}: {cause.message}" for cause in causes]
    text = lines[0] if len(lines) == 1 else "[" + ", ".join(lines) + "]"
    details: dict[str, Any] = {"name": name, "group": group, "kind": noun}
    details = {key: value for key, value in details.items() if value}
    details["causes"] = [{"reason": cause.reason, "message": cause.message, "field": cause.field} for cause in causes]
    return Refused(422, "Invalid", f'{subject} "{name}" is invalid: {text}', details)


def invalid_value(field_: str, value: Any, reason: str) -> Cause:
    """An `Invalid value` in the API's words: strings in quotes, numbers without."""
    return Cause("FieldValueInvalid", field_, f"Invalid value: {json.dumps(value, separators=(',', ':'))}: {reason}")


def forbidden_value(field_: str, reason: str) -> Cause:
    return Cause("FieldValueForbidden", field_, f"Forbidden: {reason}")


def required_value(field_: str, reason: str = "") -> Cause:
    return Cause("FieldValueRequired", field_, f"Required value: {reason}" if reason else "Required value")


def unsupported_value(field_: str, value: Any, supported: tuple[str, ...]) -> Cause:
    return Cause(
        "FieldValueNotSupported", field_, f"Unsupported value: {json.dumps(value)}: supported values: " + ", ".join(f'"{one}"' for one in supported)
    )


# ---- paths ----
# Parses a path: group, resource, namespace, name and subresource.


class Target(NamedTuple):
    group: str
    version: str
    resource: str
    namespace: str
    name: str
    subresource: str
    rest: str  # the path after `proxy`

    @property
    def kind(self) -> Kind | None:
        """The kind, if the server has it and the path fits its scope."""
        kind = SERVED.get((self.group, self.version, self.resource))
        if kind is None or (self.subresource and self.subresource not in kind.subresources):
            return None
        if kind.namespaced and self.name and not self.namespace:
            return None
        return kind if kind.namespaced or not self.namespace or kind.kind == "Namespace" else None


def target_of(path: str) -> Target | None:
    """The target of a path under /api/v1 or /apis/G/V; None if it names no resource."""
    parts = path.strip("/").split("/")
    if parts[0] == "api" and len(parts) > 2:  # noqa: PLR2004 - /api/v1/X
        group, version, rest = "", parts[1], parts[2:]
    elif parts[0] == "apis" and len(parts) > 3:  # noqa: PLR2004 - /apis/G/V/X
        group, version, rest = parts[1], parts[2], parts[3:]
    else:
        return None
    namespace = ""
    if rest[0] == "namespaces" and len(rest) > 2 and not (group == "" and rest[2] in ("status", "finalize")):  # noqa: PLR2004 - namespaces/N/X
        namespace, rest = rest[1], rest[2:]
    elif rest[0] == "namespaces" and len(rest) > 1:
        namespace = rest[1]  # for RBAC, a Namespace is inside itself
    resource, name, subresource, *_ = [*rest, "", ""]
    return Target(group, version, resource, namespace, name, subresource, "/".join(rest[3:]))


def verb_of(request: Request, target: Target) -> str:
    """The verb for RBAC."""
    if request.method in ("GET", "HEAD"):
        if target.name:
            return "get"
        return "watch" if request.query.get("watch", "") in ("true", "1") else "list"
    if request.method == "DELETE":
        return "delete" if target.name else "deletecollection"
    return {"POST": "create", "PUT": "update", "PATCH": "patch"}.get(request.method, request.method.lower())
