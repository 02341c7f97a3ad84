"""Reads the end of a container's log, in two ways that must not be mixed.

`log_end` is for people: its lines are masked and cut. It must only be shown to the operator, because no filter finds every secret.
`log_records` and `log_since` are for `migrate`: they return what a helper Pod has printed, unchanged. To show it, use `for_display`.
"""

import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from http import HTTPStatus
from typing import Any, TypedDict

from portkey_migrate.systems.kube.catalog import NOT_LISTED, url
from portkey_migrate.systems.kube.http_client import ApiReply
from portkey_migrate.systems.kube.reader import Reader
from portkey_migrate.systems.kube.secret import masked_text

_LINES = 5
_TIMEOUT = 2.0  # seconds; users are down while the log is read, and the kubelet of a frozen node does not answer
_RECORDS_TIMEOUT = 10.0  # seconds; a step cannot end without its result
_MAX_SIZE = 100_000  # bytes
_MAX_LENGTH = 300  # characters of a line that are shown. It is cut after masking: the rest of a cut secret would not be recognized
_MAX_MASKED = 5000  # characters. A longer line is left out, because masking it could take seconds


class ShownLines(TypedDict):
    lines: Sequence[str]
    problem: str  # why there are none


class LogRecords(TypedDict):
    records: Sequence[Mapping[str, Any]]
    problem: str  # why the log cannot be read
    forbidden: bool


class LogText(TypedDict):
    text: str
    problem: str  # why the log cannot be read


class ContainerLogs(Reader):
    """The part of `api.Kube` that reads logs."""

    def log_end(self, *, namespace: str, pod: str, container: str, previous: bool = False) -> ShownLines:
        """`previous`: of the container that ran before the last restart. Without the Secrets of the namespace, no line is returned."""
        query = {"container": container, "tailLines": str(_LINES), "limitBytes": str(_MAX_SIZE)}
        log = self._log(namespace, pod, {**query, "previous": "true"} if previous else query, _TIMEOUT)
        if log.status != HTTPStatus.OK:
            return {"lines": (), "problem": _problem(log)}
        lines = log.body.decode("utf-8", "replace").splitlines()
        if len(log.body) >= _MAX_SIZE:
            lines = lines[:-1]  # it was cut
        return self.for_display(namespace=namespace, lines=lines[-_LINES:])

    def log_records(self, *, namespace: str, pod: str, container: str, lines: int) -> LogRecords:
        """The JSON objects among the last lines of a log, the oldest first."""
        log = self._log(namespace, pod, {"container": container, "tailLines": str(lines)}, _RECORDS_TIMEOUT)
        if log.status != HTTPStatus.OK:
            return {"records": (), "problem": _problem(log), "forbidden": log.status == HTTPStatus.FORBIDDEN}
        records = []
        for line in log.body.split(b"\n"):
            with suppress(ValueError):
                records.append(json.loads(line))
        return {"records": tuple(record for record in records if isinstance(record, dict)), "problem": "", "forbidden": False}

    def log_since(self, *, namespace: str, pod: str, container: str, seconds: int) -> LogText:
        """All that a container has printed in the last seconds."""
        log = self._log(namespace, pod, {"container": container, "sinceSeconds": str(max(seconds, 1))}, _RECORDS_TIMEOUT)
        if log.status != HTTPStatus.OK:
            return {"text": "", "problem": _problem(log)}
        return {"text": log.body.decode("utf-8", "replace"), "problem": ""}

    def for_display(self, *, namespace: str, lines: Sequence[str]) -> ShownLines:
        """The lines without the values of the namespace's Secrets, each cut to a length that can be shown."""
        secrets = self.get_once(url("Secret", namespace), "the Secrets to mask in a log", {"fieldSelector": NOT_LISTED["Secret"]}, _TIMEOUT)
        if secrets.status != HTTPStatus.OK:
            return {"lines": (), "problem": "the Secrets of its namespace could not be read, so their values could not be masked"}
        text = "\n".join(line if len(line) <= _MAX_MASKED else f"(a line of {len(line)} characters)" for line in lines)
        masked = masked_text(text, secrets.json.get("items") or [])
        return {"lines": tuple(line[:_MAX_LENGTH] for line in masked.splitlines()), "problem": ""}

    def _log(self, namespace: str, pod: str, query: Mapping[str, str], timeout: float) -> ApiReply:
        return self.get_once(f"{url('Pod', namespace, pod)}/log", f"the log of Pod {pod}", query, timeout)


def _problem(log: ApiReply) -> str:
    return "the role does not allow `get pods/log`" if log.status == HTTPStatus.FORBIDDEN else log.message or "the cluster did not send it in time"
