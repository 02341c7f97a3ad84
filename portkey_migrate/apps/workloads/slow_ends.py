"""How long the Pods of an app take to end (facts/kubernetes#pods-that-end-slowly)."""

import re
import signal
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.programs import running_programs
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.core.text import duration
from portkey_migrate.inspection.workloads.in_containers import run_in

#: These programs get a signal only through a handler. Others can wait for it in a system call, which their status does not show.
_NEEDS_A_HANDLER = re.compile(r"(ba|da|a)?sh|.*\.sh|python[\d.]*|sleep|tail")


def grace_period(pod: Mapping[str, Any]) -> int:
    return int(value_at(pod, "spec.terminationGracePeriodSeconds") or 0)


def has_stop_hook(pod: Mapping[str, Any]) -> bool:
    """Whether a container has a preStop hook. Only the sleep of one can be foreseen."""
    return any(value_at(program.spec, "lifecycle.preStop") for program in running_programs(pod["spec"]))


def sleep_before_stop(container: Mapping[str, Any]) -> int:
    """The seconds for which the preStop hook of a container sleeps."""
    hook = value_at(container, "lifecycle.preStop")
    sleeps = re.search(r"(?:^|-c )(?:\S*/)?sleep (\d+)", " ".join(value_at(hook, "exec.command") or ()))
    return int(sleeps[1] if sleeps else value_at(hook, "sleep.seconds") or 0)


def certain_delays(context: Context, pod: Mapping[str, Any], side: str = "source") -> Iterator[tuple[int, str]]:
    """Each reason why a Pod will not end at once, after the seconds that it takes."""
    for container in (program.spec for program in running_programs(pod["spec"])):
        hook, name = value_at(container, "lifecycle.preStop"), container["name"]
        if seconds := sleep_before_stop(container):
            yield min(seconds, grace_period(pod)), f"the preStop hook of container {name} sleeps for {duration(seconds)}"
        elif not hook and ignores_sigterm(run_in(context, pod, name, "cat", "/proc/1/status", side=side).stdout):
            yield grace_period(pod), f"container {name} ignores SIGTERM, so it stops only after its grace period of {duration(grace_period(pod))}"


def ignores_sigterm(status: str) -> bool:
    """`status`: the file /proc/1/status of a container. The kernel drops a signal for which the first process has no handler."""
    fields = dict(re.findall(r"^(\w+):\s*(.*)$", status, re.MULTILINE))
    if not _NEEDS_A_HANDLER.fullmatch(fields.get("Name", "")) or "SigCgt" not in fields:
        return False
    return not int(fields["SigCgt"], 16) & 1 << (signal.SIGTERM - 1)


def with_known_end(result: CheckResult, pods: Sequence[Mapping[str, Any]], context: Context, *, waits: bool) -> CheckResult:
    """Adds to a wait for Pods when Kubernetes kills the last of them. `waits`: for a rollback, where giving up would only lengthen the downtime."""
    ends = [datetime.fromisoformat(time) for pod in pods if (time := pod["metadata"].get("deletionTimestamp"))]
    if not ends or max(ends) <= context.now():
        return result
    message = f"{result.message} (the grace period is over at {max(ends):%H:%M:%S} UTC)"
    return result.changed(message=message).having(end_is_known=waits)
