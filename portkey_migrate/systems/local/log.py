"""The log of a command: its events, each attempt of a step, and each request. Only this module imports `structlog`.

Each line carries the subject, the transition, the step and the attempt that its thread works on. A request is logged without what can hold a secret:
bodies, headers, queries, the arguments and the output of a program, and the text and the traceback of an exception.

A command that keeps no log does not import `structlog`, which takes twelve times as long as an empty Python process.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, MutableMapping
from contextlib import AbstractContextManager, contextmanager, suppress
from typing import Any, TextIO

from portkey_migrate.core.ports import Clock

_loggers: list[Any] = []


def to_file(file: TextIO) -> AbstractContextManager[None]:
    """Writes each line as JSON. Nothing is synced: the journal is the record, and a sync would add to a downtime."""
    import structlog

    return _writing(structlog.WriteLogger(file), structlog.processors.JSONRenderer(default=str))


def to_screen(show: Callable[[str], None]) -> AbstractContextManager[None]:
    """Shows each line as its time, its event and `key=value` pairs. `show` has to escape it."""
    import structlog

    pairs = structlog.processors.LogfmtRenderer(key_order=("subject", "transition", "step", "attempt"), drop_missing=True, bool_as_flag=False)

    def render(logger: Any, level: str, line: MutableMapping[str, Any]) -> str:
        time, event = line.pop("at")[len("2026-01-01T") :].partition("+")[0][: len("00:00:00.000")], line.pop("event")
        shown = {key: round(value, 3) if isinstance(value, float) else value for key, value in line.items() if value != ""}
        return f"{time} {event} {pairs(logger, level, shown)}"

    return _writing(_Screen(show), render)


class _Screen:
    def __init__(self, show: Callable[[str], None]) -> None:
        self.msg = show


@contextmanager
def _writing(output: Any, render: Any) -> Iterator[None]:
    import structlog

    logger = structlog.BoundLogger(output, [structlog.contextvars.merge_contextvars, render], {})
    _loggers.append(logger)
    try:
        yield
    finally:
        _loggers[:] = [other for other in _loggers if other is not logger]


def bound(**values: Any) -> AbstractContextManager[None]:
    """Adds values to each line that this thread writes inside the block."""
    import structlog

    return structlog.contextvars.bound_contextvars(**values)


def attempt(clock: Clock, number: int, **values: Any) -> None:
    """Logs an attempt of the step that is bound. Later lines of the step carry its number."""
    import structlog

    structlog.contextvars.bind_contextvars(attempt=number)
    write(clock, "attempt", **values)


def write(clock: Clock, /, event: str, **values: Any) -> None:
    """A full disk or a closed stderr must not look like a request that has failed, or end a move in its downtime."""
    for logger in tuple(_loggers):
        with suppress(OSError):
            logger.msg(event, at=clock.now().isoformat(), **values)


@contextmanager
def request(clock: Clock, system: str, **values: Any) -> Iterator[dict[str, Any]]:
    """Logs a request when it has ended. The caller adds its `status` to the values."""
    if not _loggers:
        yield values
        return
    began = clock.monotonic()
    try:
        yield values
    except Exception as error:
        values["error"] = type(error).__name__
        raise
    finally:
        write(clock, "request", system=system, **values, took=round(clock.monotonic() - began, 4))
