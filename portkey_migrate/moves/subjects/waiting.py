"""Repeats a check until it no longer returns `not-yet`, or until a timeout. A check itself never waits."""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import NotServed, Unreachable
from portkey_migrate.core.model.results import CheckResult, not_yet
from portkey_migrate.core.ports import Clock
from portkey_migrate.moves import registry

POLL_INTERVAL = 0.05  # seconds between two checks of something that cannot be watched, such as an HTTP reply; a longer interval adds downtime
MIN_PAUSE = 0.01  # the shortest pause between two checks, for those that take longer than POLL_INTERVAL themselves (rbd)
WATCH_TIMEOUT = 30.0  # seconds after which a watch is opened again
RETRY_INTERVAL = 2.0  # seconds before the next try to read a system that did not answer


def repeat_until_final(
    context: Context,
    check_once: Callable[[], CheckResult],
    timeout: float,
    on_wait: Callable[[CheckResult, float], Any] = lambda *_: None,
) -> CheckResult:
    """Repeats `check_once` until its result is not `not-yet`, or until `timeout` seconds have passed.

    After a timeout it returns the last result. `on_wait(result, seconds_so_far)` is called before each wait, to report progress.
    """
    began, is_unread, limit = context.clock.monotonic(), False, timeout
    while True:
        looked = context.clock.monotonic()
        result = _run(context, check_once)
        passed = context.clock.monotonic() - began
        if result.end_is_known or result.has_advanced:
            limit = passed + WATCH_TIMEOUT + timeout  # the deadline can pass during the next watch
        if result.verdict != "not-yet" or passed >= limit:
            return result if result.verdict != "not-yet" else result.changed(message=f"{result.message}, after {passed:.0f} s")
        is_unread, was_unread = result.is_unread, is_unread
        if is_unread and not was_unread:
            continue  # a single lost reply costs no downtime
        on_wait(result, passed)
        left = limit - passed
        if result.watch is None:
            spent = context.clock.monotonic() - looked
            usual = RETRY_INTERVAL if is_unread else max(POLL_INTERVAL - spent, MIN_PAUSE)
            context.clock.sleep(min(usual if result.retry_after is None else result.retry_after, left))
            continue
        watch, again = result.watch, min(WATCH_TIMEOUT, left, WATCH_TIMEOUT if result.retry_after is None else result.retry_after)
        try:
            context.systems[watch.system].watch(watch.kind, watch.namespace, context.watch_version(watch), again)
        except Unreachable:
            context.clock.sleep(min(RETRY_INTERVAL, left))


def check_until(context: Context, id_: str, timeout: float = 0.0) -> CheckResult:
    """Repeats a check until it passes or fails. `timeout`: 0 means the check's own timeout."""
    check = registry.check_by_id(id_)
    return repeat_until_final(context, lambda: check.run(context), timeout or check.timeout)


def _run(context: Context, check_once: Callable[[], CheckResult]) -> CheckResult:
    context.refresh()
    try:
        return check_once()
    except (Unreachable, NotServed) as error:  # a starting API server serves custom resources a moment later than its own
        return not_yet(f"cannot be read: {error.what}", is_unread=True)


@contextmanager
def holding(lock: threading.Lock, clock: Clock) -> Iterator[None]:
    """Waits for the lock by the clock, because the lab runs one thread at a time and does not know of locks."""
    while not lock.acquire(blocking=False):
        clock.sleep(POLL_INTERVAL)
    try:
        yield
    finally:
        lock.release()
