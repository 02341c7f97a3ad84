"""Pods that `migrate` runs for a short time in the namespace of an app, for example to copy a volume. They pass its fence."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from itertools import count
from typing import Any, TypeVar

from portkey_migrate.apps.node_liveness import claims_of
from portkey_migrate.cluster.context import is_finished
from portkey_migrate.cluster.names import FENCE, FENCE_OFF, FENCE_ON, WITHOUT_HELPER_PODS
from portkey_migrate.cluster.pod_resources import OF_A_HELPER, QUOTA_IS_NEW, with_demanded_resources
from portkey_migrate.errors import Conflict, SendRefused, Unreachable
from portkey_migrate.model import Change, Fields, Observation, Ref, matches, value_at
from portkey_migrate.ports import Clock, System

T = TypeVar("T")

PATIENCE = 60.0  # seconds in which a Pod has to begin
PAUSE = 0.5  # seconds between two looks
DEADLINE = 365 * 24 * 3600  # seconds; it only has to exist, and must not end a long copy
_POD_LIMIT = "spec.hard.pods"
_CONTAINERS = "spec.containers"
_LAST_LINES = 20  # a result can be followed by warnings


class HelperPods:
    def __init__(self, systems: Mapping[str, System], clock: Clock) -> None:
        self.systems, self.clock = systems, clock

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        return (), ""

    def watch(self, kind: str, namespace: str, since: str, timeout: float) -> None:
        self.clock.sleep(min(timeout, PAUSE))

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
        """Creates a Pod. Its annotation `made-by` lets it pass the policy of a fence, and its deadline the quota.

        It gets requests and limits if the namespace refuses it without them.
        """
        content = {**content, "spec.activeDeadlineSeconds": DEADLINE}
        self.scope_earlier_fence(ref, part(token, "scope"))
        until = self.clock.monotonic() + PATIENCE
        for attempt in count():
            try:
                self.create(ref, content, f"{token}.{attempt}" if attempt else token)
            except SendRefused as error:
                if containers := with_demanded_resources(content.get(_CONTAINERS) or (), str(error), OF_A_HELPER):
                    content = {**content, _CONTAINERS: containers}
                    continue
                if not any(text in str(error) for text in (f"exceeded quota: {FENCE},", QUOTA_IS_NEW)) or self.clock.monotonic() > until:
                    raise
                self.clock.sleep(PAUSE / 5)  # the API server has not seen the new scope or the new status yet
            else:
                return

    def scope_earlier_fence(self, pod: Ref, token: str) -> None:
        """Lets helper Pods pass the quota of an earlier release. That release raised the limit for each one, and may have been killed then."""
        quota, system = Ref(pod.system, "ResourceQuota", pod.namespace, FENCE), self.systems[pod.system]
        wanted = {**WITHOUT_HELPER_PODS, _POD_LIMIT: FENCE_ON}
        for attempt in count():
            seen = system.read(quota)
            if value_at(seen.object, _POD_LIMIT) in (None, FENCE_OFF) or matches(seen.object, wanted):
                return
            with suppress(Conflict):  # its controller has updated the status meanwhile
                system.send(Change(quota, seen.fields(list(wanted)), wanted), seen, f"{token}.{attempt}")

    def create(self, ref: Ref, content: Fields, token: str) -> None:
        self.systems[ref.system].send(Change(ref, None, content), Observation(None), token)

    def delete(self, ref: Ref, token: str) -> None:
        seen = self.systems[ref.system].read(ref)
        if seen.object is not None and not seen.deleting:
            try:
                self.systems[ref.system].send(Change(ref, {}, None), seen, token)
            except Conflict:
                return  # it has ended by itself


def part(token: str, name: object) -> str:
    """The token of one call of a step: `3.12#1` becomes `3.12:open#1`."""
    step, _, attempt = token.partition("#")
    return f"{step}:{name}#{attempt}"
