"""Pods that `migrate` runs for a short time in the namespace of an app, for example to copy a volume.

While the fence of the namespace is closed, it is opened for this one Pod.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, TypeVar

from portkey_migrate.errors import Conflict, SendRefused, Unreachable
from portkey_migrate.model import Change, Fields, Observation, Ref, value_at
from portkey_migrate.ports import Clock, System
from portkey_migrate.systems.context import is_finished
from portkey_migrate.systems.names import FENCE, FENCE_OFF, FENCE_ON
from portkey_migrate.systems.node_liveness import claims_of

T = TypeVar("T")

PATIENCE = 60.0  # seconds in which a Pod has to begin
PAUSE = 0.5  # seconds between two looks
_POD_LIMIT = "spec.hard.pods"
_LAST_LINES = 20  # a result can be followed by warnings


class HelperPods:
    def __init__(self, systems: Mapping[str, System], clock: Clock) -> None:
        self.systems, self.clock = systems, clock

    def output(self, pod: Ref, container: str, *, lines: int = _LAST_LINES, previous: bool = False) -> Mapping[str, Any]:
        """{records, problem, forbidden}: the last JSON objects that a Pod has printed, whole and not masked, or why they cannot be read."""
        return self.systems[pod.system].ask("log-records", namespace=pod.namespace, pod=pod.name, container=container, lines=lines, previous=previous)

    def for_display(self, pod: Ref, text: str) -> str:
        """A text from the output of a Pod, in one line and without secrets. Nothing may be decided by the result."""
        answer = self.systems[pod.system].ask("for-display", namespace=pod.namespace, lines=text.splitlines())
        return " ".join(answer["lines"]) or f"its message is not shown: {answer['problem']}"

    def wait_for(self, look: Callable[[], T], problem: str) -> T:
        """Repeats `look` until it returns something."""
        until = self.clock.monotonic() + PATIENCE
        while not (found := look()):
            if self.clock.monotonic() > until:
                raise Unreachable(f"{problem} after {PATIENCE:.0f} s")
            self.clock.sleep(PAUSE)
        return found

    def refuse_other_users(self, own: Ref, claim: str) -> None:
        """No other Pod may use a claim."""
        for pod in self.systems[own.system].list("Pod", own.namespace)[0]:
            if pod["metadata"]["name"] != own.name and not is_finished(pod) and claim in claims_of(pod):
                raise SendRefused(0, "VolumeInUse", f"Pod {pod['metadata']['name']} on the {own.system} uses claim {claim}")

    def start(self, ref: Ref, content: Fields, token: str) -> None:
        """Creates a Pod. A closed fence is opened for this one Pod, and `close_fence` closes it."""
        fence = _fence(ref)
        quota = self.systems[ref.system].read(fence).object
        if (limit := value_at(quota, _POD_LIMIT)) not in (None, FENCE_OFF):
            needed = int(value_at(quota, "status.used.pods") or 0) + 1
            self._limit(fence, str(max(needed, int(limit))), part(token, "open"))  # an earlier attempt may have opened it
        self.create(ref, content, token)

    def close_fence(self, pod: Ref, token: str) -> None:
        """Also after an attempt that was interrupted."""
        if self.is_half_open(pod.system, pod.namespace):
            self._limit(_fence(pod), FENCE_ON, token)

    def _limit(self, fence: Ref, pods: str, token: str) -> None:
        """Sets the limit of the fence, and waits until it is in effect."""
        system = self.systems[fence.system]
        until, attempt = self.clock.monotonic() + PATIENCE, 0
        while value_at((seen := system.read(fence)).object, "status.hard.pods") != pods or value_at(seen.object, _POD_LIMIT) != pods:
            if value_at(seen.object, _POD_LIMIT) != pods:
                attempt += 1
                with suppress(Conflict):  # its controller has updated the status meanwhile
                    system.send(Change(fence, {_POD_LIMIT: value_at(seen.object, _POD_LIMIT)}, {_POD_LIMIT: pods}), seen, f"{token}.{attempt}")
            if self.clock.monotonic() > until:
                raise Unreachable(f"the quota {FENCE} in namespace {fence.namespace} is not in effect after {PATIENCE:.0f} s")
            self.clock.sleep(PAUSE / 5)

    def is_half_open(self, side: str, namespace: str) -> bool:
        """Whether a start was interrupted while the fence was open for its Pod."""
        quota = self.systems[side].read(Ref(side, "ResourceQuota", namespace, FENCE)).object
        return value_at(quota, _POD_LIMIT) not in (None, FENCE_OFF, FENCE_ON)

    def create(self, ref: Ref, content: Fields, token: str) -> None:
        self.systems[ref.system].send(Change(ref, None, content), Observation(None), token)

    def delete(self, ref: Ref, token: str) -> None:
        seen = self.systems[ref.system].read(ref)
        if seen.object is not None and not seen.deleting:
            try:
                self.systems[ref.system].send(Change(ref, {}, None), seen, token)
            except Conflict:
                return  # it has ended by itself


def _fence(pod: Ref) -> Ref:
    return Ref(pod.system, "ResourceQuota", pod.namespace, FENCE)


def part(token: str, name: object) -> str:
    """The token of one call of a step: `3.12#1` becomes `3.12:open#1`."""
    step, _, attempt = token.partition("#")
    return f"{step}:{name}#{attempt}"
