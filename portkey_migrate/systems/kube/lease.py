"""Reads and writes the Lease with which a migration holds a cluster (docs/decisions/0110).

Each request is sent once and has a short time-out, because a rollback does not wait for a cluster that is silent. Times are those of the API server,
so the clocks of two operators need not agree.
"""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from typing import Any

from portkey_migrate.core.cluster.names import LEASE, OWN_NAMESPACE
from portkey_migrate.core.errors import Conflict, NoReply, SendRefused
from portkey_migrate.systems.kube.catalog import url
from portkey_migrate.systems.kube.http_client import ApiReply
from portkey_migrate.systems.kube.journal_secrets import parse_position, position_text
lazy from portkey_migrate.core.ports import Clock
lazy from portkey_migrate.systems.kube.api import Kube

DURATION = 45  # seconds after its last renewal in which a Lease is held
_TIMEOUT = 5.0
_PREFIX = "portkey-migrate.io/"
_TEXTS = ("plan", "journal", "folder", "operator", "command")  # the fields of `Lease` that are annotations


@dataclass(frozen=True)
class Lease:
    """The content of the Lease of one cluster."""

    plan: str
    journal: str  # its lineage
    position: tuple[int, ...]  # of that journal, when the Lease was written
    folder: str  # differs between two copies of the journal
    operator: str  # who holds the Lease, or held it last
    command: str
    is_held: bool = True  # False: its command has ended and released it
    renewed: datetime | None = None
    seconds_left: float = 0.0  # until it expires, when it was read
    version: str = ""  # "": it does not exist yet

    @property
    def is_live(self) -> bool:
        return self.is_held and self.seconds_left > 0


class LeaseApi:
    """The Lease of one cluster. Its methods raise `Conflict`, `NoReply`, or `SendRefused` if our role does not allow the request."""

    def __init__(self, kube: Kube, clock: Clock) -> None:
        self.kube, self._clock = kube, clock
        self._server_is_ahead = timedelta()

    def read(self) -> Lease | None:
        reply = self._call("GET", LEASE)
        return self._parsed(reply.json) if reply.ok else None

    def write(self, lease: Lease) -> Lease:
        """Creates the Lease, or replaces the version that `lease` names. Returns it with its new version."""
        annotations = {name: getattr(lease, name) for name in _TEXTS} | {"position": position_text(lease.position)}
        metadata = {"annotations": {f"{_PREFIX}{name}": value for name, value in annotations.items()}}
        spec = {
            "holderIdentity": lease.operator if lease.is_held else "",
            "leaseDurationSeconds": DURATION,
            "renewTime": f"{self._server_time():%Y-%m-%dT%H:%M:%S.%fZ}",
        }
        if lease.version:
            reply = self._call("PATCH", LEASE, {"metadata": {**metadata, "resourceVersion": lease.version}, "spec": spec})
        else:
            whole = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {**metadata, "name": LEASE}, "spec": spec}
            reply = self._call("POST", "", whole)
        if not reply.ok:
            raise Conflict("the Lease was deleted")
        return replace(lease, version=self._parsed(reply.json).version)

    def delete(self, lease: Lease) -> None:
        self._call("DELETE", LEASE, {"apiVersion": "v1", "kind": "DeleteOptions", "preconditions": {"resourceVersion": lease.version}})

    def _call(self, method: str, name: str, body: Mapping[str, Any] | None = None) -> ApiReply:
        """Returns a 2xx or a 404."""
        reply = self.kube.call_once(method, url("Lease", OWN_NAMESPACE, name), body, _TIMEOUT)
        with suppress(ValueError, TypeError):  # a proxy can leave out the header
            self._server_is_ahead = parsedate_to_datetime(reply.date) - self._clock.now()
        if reply.ok or reply.status == HTTPStatus.NOT_FOUND:
            return reply
        if reply.status == HTTPStatus.CONFLICT:
            raise Conflict("the Lease was changed")
        if reply.is_passing_error:
            raise NoReply(f"{reply.status} {reply.reason}".strip())
        raise SendRefused(reply.status, reply.reason, reply.message)

    def _server_time(self) -> datetime:
        return (self._clock.now() + self._server_is_ahead).astimezone(UTC)

    def _parsed(self, found: Mapping[str, Any]) -> Lease:
        """Anybody can have edited the object, so each field has a default."""
        metadata, spec = found.get("metadata") or {}, found.get("spec") or {}
        annotations = metadata.get("annotations") or {}
        renewed = datetime.fromisoformat(spec["renewTime"]) if spec.get("renewTime") else None
        age = (self._server_time() - renewed).total_seconds() if renewed is not None else DURATION
        return Lease(
            **{name: str(annotations.get(f"{_PREFIX}{name}", ""))[:200] for name in _TEXTS},
            position=parse_position(str(annotations.get(f"{_PREFIX}position", ""))),
            is_held=bool(spec.get("holderIdentity")),
            renewed=renewed,
            seconds_left=min(DURATION - age, DURATION),
            version=str(metadata.get("resourceVersion", "")),
        )
