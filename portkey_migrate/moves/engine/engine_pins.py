"""Lets the task that creates the new cluster also pin it, with a step like any other. So the pins have the interface of a system (`ports.System`)."""

from __future__ import annotations

import builtins
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from portkey_migrate.core.errors import SendRefused, UnknownName
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.ports import Clock

_CONFLICT = 409


class Pins:
    """An object for each pinned cluster, with the name `source` or `target`."""

    def __init__(self, journal: Any, clock: Clock, created: Callable[[], Mapping[str, Any]]) -> None:
        """`created`: asks the cluster that `migrate` has created for its identity."""
        self._journal, self._clock, self._created = journal, clock, created

    def read(self, ref: Ref) -> Observation:
        pin = self._journal.pins().get(ref.name)
        return Observation(None) if pin is None else Observation({"uid": pin.uid, "ca": pin.ca_sha256}, pin.uid, pin.uid)

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        return [{"metadata": {"name": role}, "uid": pin.uid} for role, pin in self._journal.pins().items()], ""

    def watch(self, kind: str, namespace: str, since: str, timeout: float) -> None:
        """Only this command changes pins."""
        self._clock.sleep(timeout)

    def send(self, change: Change, seen: Observation, token: str) -> str:
        match change.call:
            case "create":
                values: dict[str, Any] = {**(change.after or {}), **change.sent_only}
                self._journal.pin(change.ref.name, values.pop("uid"), values.pop("ca"), self._journal.who, **values)
                return str((change.after or {})["uid"])
            case "delete":
                self._journal.unpin(change.ref.name)
                return ""
            case _:
                raise SendRefused(_CONFLICT, "Conflict", f"another cluster is pinned as the {change.ref.name}; see: migrate pin")

    def ask(self, question: str, **values: Any) -> Mapping[str, Any]:
        """`created` → {uid, ca, context, server, version, verified} of the cluster that `migrate` has created."""
        if question != "created":
            raise UnknownName(f"unknown question for the pins: {question!r}")
        return self._created()

    def manual_commands(self, change: Change) -> builtins.list[builtins.list[str]]:
        return [["migrate", "pin"]]
