"""Faults of the connection, of the API and of relays. They are planned by the number of the call that they hit.

A new fault is a class in `FAULTS`: the command line and the random draw find it by its name.
"""

import json
import random
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Literal

from portkey_migrate.lab.api.message import Refused
from portkey_migrate.lab.app_facts import RELAY
from portkey_migrate.lab.controllers.controller import is_active, is_ready, owner_name
from portkey_migrate.lab.objects.store import Writer

if TYPE_CHECKING:
    from portkey_migrate.lab.calls import Call
    from portkey_migrate.lab.world import Simulation

Counts = Literal["mutating", "any", "watch"]
#: The API server ends a request after this time (`--request-timeout`).
SERVER_TIMEOUT = 60.0


class Fault:
    """What happens to one call. By default it succeeds."""

    name = ""
    counts: Counts = "any"  # which calls its number counts

    def on_sent(self, world: Simulation, call: Call) -> None:
        world.schedule_effect(call)

    def on_effect(self, world: Simulation, call: Call) -> None:
        world.schedule_reply(call)


class ReplyLost(Fault):
    """The request takes effect, but the connection breaks before the reply, or no reply comes until the caller's time-out.

    See facts/kubernetes#requests-without-a-reply.
    """

    name = "reply-lost"
    counts = "mutating"

    def on_effect(self, world: Simulation, call: Call) -> None:
        silent = world.rng("fault:reply-lost").random() < 0.2 and not world.faults.silent  # noqa: PLR2004 (one in five; each costs the caller's whole time-out)
        if silent:
            world.faults.silent = True
        else:
            world.schedule_disconnect(call)


class DelayedDuplicate(Fault):
    """The connection breaks, and the request takes effect only after its caller's next request.

    See facts/kubernetes#requests-without-a-reply.

    When it takes effect: `look`: right after the caller's next read from that API. `send`: after its next write there. `end`: shortly before the
    server ends the request, which is the latest possible time.
    """

    name = "delayed-duplicate"
    counts = "mutating"

    def on_sent(self, world: Simulation, call: Call) -> None:
        lands_after = world.faults.lands_after or world.rng("fault:delayed-duplicate").choice(["look", "send"])
        call.note["lands"] = lands_after
        world.schedule_disconnect(call)
        world.delayed_calls.append(call.id)
        world.schedule(call.sent_at + SERVER_TIMEOUT - 1.0, world.run_duplicate, call.id)

    def on_effect(self, world: Simulation, call: Call) -> None:
        """Nobody waits for the reply of a delayed duplicate."""


class Conflict(Fault):
    """409: the object, or the quota that counts it, was changed at the same time. The request has no effect.

    See facts/kubernetes#versions-and-preconditions.
    """

    name = "conflict"
    counts = "mutating"

    def on_sent(self, world: Simulation, call: Call) -> None:
        message = "Operation cannot be fulfilled: the object has been modified; please apply your changes to the latest version and try again"
        world.schedule_error(call, Refused(409, "Conflict", message))


class ServerError(Fault):
    """500 from a slow etcd. Half of these requests take effect (facts/kubernetes#requests-without-a-reply)."""

    name = "server-error"
    counts = "mutating"

    def on_sent(self, world: Simulation, call: Call) -> None:
        if call.mutating and world.rng("fault:server-error").random() < 0.5:  # noqa: PLR2004 (half of them)
            world.schedule_effect(call)
        else:
            self.on_effect(world, call)

    def on_effect(self, world: Simulation, call: Call) -> None:
        world.schedule_error(call, Refused(500, "InternalError", "etcdserver: request timed out"))


class WatchEnds(Fault):
    """A watch ends early and without an error, as at a load balancer's idle time-out (facts/kubernetes#watches)."""

    name = "watch-ends"
    counts = "watch"

    def on_effect(self, world: Simulation, call: Call) -> None:
        world.schedule_reply(call)
        world.schedule(world.now + world.rng("fault:watch-ends").uniform(0.01, 1.0), world.end_watch, call.id)


class RelayPodLost(Fault):
    """A Pod of a relay is evicted while a request is on its way: the Pod that the request names, or else any. Its last ready Pod is spared.

    See facts/simplifications#relays.
    """

    name = "relay-pod-lost"
    counts = "mutating"
    label = RELAY

    def on_sent(self, world: Simulation, call: Call) -> None:
        world.schedule_effect(call)
        pods = [(cluster, pod) for cluster in sorted(world.store.objects) for pod in world.store.list(cluster, "Pod")]
        serving = [(cluster, pod) for cluster, pod in pods if self.label in pod["metadata"].get("labels", {}) and is_ready(pod) and is_active(pod)]
        sets = [(cluster, pod["metadata"]["namespace"], owner_name(pod, "ReplicaSet")) for cluster, pod in serving]
        spare = [(cluster, pod["metadata"]) for (cluster, pod), of_set in zip(serving, sets, strict=True) if sets.count(of_set) > 1]
        named = [(cluster, metadata) for cluster, metadata in spare if cluster == call.cluster and metadata["name"] in call.place]
        if spare:
            cluster, metadata = world.rng(f"fault:{self.name}").choice(named or spare)
            world.store.delete(cluster, "Pod", metadata["namespace"], metadata["name"], Writer("kubelet"))


class EntrancePodLost(RelayPodLost):
    """A Pod of an entrance is evicted in the same way (facts/simplifications#relays)."""

    name = "entrance-pod-lost"
    label = "portkey-migrate.io/entrance"


#: The draws of a seed depend on this order.
FAULTS = {fault.name: fault for fault in (ReplyLost, DelayedDuplicate, Conflict, ServerError, WatchEnds, RelayPodLost, EntrancePodLost)}


@dataclass
class PlannedFault:
    """One planned fault. `nth`: which call it hits, from 1; 0 for every call. `counted_as`: counts these calls instead of the fault's own kind."""

    kind: str
    nth: int
    counted_as: Counts | None = None
    hit: list[dict[str, Any]] = field(default_factory=list)  # where and when it happened

    @property
    def counts(self) -> Counts:
        return self.counted_as or FAULTS[self.kind].counts

    @property
    def data(self) -> dict[str, Any]:
        return {"kind": self.kind, "nth": self.nth or "all", "counts": self.counts, "hit": self.hit}


@dataclass
class Faults:
    """The planned faults, and the number of calls so far."""

    planned: list[PlannedFault] = field(default_factory=list)
    counted: dict[str, int] = field(default_factory=lambda: {"mutating": 0, "any": 0, "watch": 0})
    lands_after: str = ""  # when delayed duplicates take effect: "look", "send" or "end"; "" draws one
    silent: bool = False  # whether a reply was lost without an error; a second one would use up the outage limit

    def count(self, world: Simulation, call: Call) -> Fault:
        """Counts a call of `migrate` and returns the fault that hits it."""
        kinds = ["any", *(["mutating"] if call.mutating else []), *(["watch"] if call.watching else [])]
        for kind in kinds:
            self.counted[kind] += 1
        for planned in self.planned:
            if planned.counts in kinds and planned.nth in (0, self.counted[planned.counts]) and not call.fault:
                call.fault = planned.kind
                planned.hit.append({"at": call.place, "n": self.counted[planned.counts], "t": round(world.now, 3)})
                return FAULTS[planned.kind]()
        return Fault()


def draw_faults(rng: random.Random, mutating: int) -> list[PlannedFault]:
    """Draws one to three faults, at least one of them on a mutating call. `mutating`: the expected number of mutating calls.

    The draw is uniform, so that fifty seeds hit every step of a recipe.
    """
    on_writes = [name for name, definition in FAULTS.items() if definition.counts == "mutating"]
    planned = [PlannedFault(rng.choice(on_writes), rng.randint(1, max(1, mutating)))]
    for name in rng.sample(sorted(FAULTS), rng.randint(0, 2)):
        counted_calls: Counts = "any" if name in ("server-error", "reply-lost") else FAULTS[name].counts  # reads fail too
        expected = {"mutating": mutating, "any": 20 * mutating, "watch": max(2, mutating // 2)}[counted_calls]
        planned.append(PlannedFault(name, rng.randint(1, max(1, expected)), counted_calls))
    return planned


def parse_fault(text: str) -> PlannedFault:
    """Parses `KIND@N` and `KIND@all`. Raises `ValueError` with the known kinds."""
    kind, _, position = text.partition("@")
    if kind not in FAULTS or not (position == "all" or position.isdigit()):
        raise ValueError(f"{text!r} is not a fault: use KIND@N or KIND@all, where KIND is one of {', '.join(sorted(FAULTS))}")
    return PlannedFault(kind, 0 if position == "all" else int(position))


# ---- hooks ----
# Runs a function at the exact time of a request of `migrate`: a scenario or a test can then change something between two of its steps.
# A hook waits for a mutating request and runs once, just before or just after the request takes effect. It consists of data and a module-level
# function, so that it can be pickled with the simulation.


@dataclass(frozen=True)
class CallHook:
    """`path`: a regex for the end of the request's path.

    `replicas`: the value of spec.replicas in the body; -1 for any number above 0, None for any body.
    """

    when: Literal["before", "after"]
    cluster: str
    method: str
    path: str
    action: Callable[..., None]
    args: tuple[Any, ...] = ()
    replicas: int | None = None

    def matches(self, call: Call) -> bool:
        request = call.request
        if call.cluster != self.cluster or request.method != self.method or not re.search(self.path + "$", request.path):
            return False
        if self.replicas is None:
            return True
        try:
            replicas = json.loads(request.body or b"{}").get("spec", {}).get("replicas")
        except ValueError, AttributeError:
            return False
        return replicas is not None and (replicas > 0 if self.replicas < 0 else replicas == self.replicas)


def add_hook(world: Simulation, hook: CallHook) -> None:
    world.call_hooks.append(hook)


def run_hooks(world: Simulation, call: Call, when: str) -> None:
    """Runs the hooks of a request that takes effect now (`before`) or has taken effect (`after`)."""
    if call.kind != "api" or not call.mutating:
        return
    for one in [one for one in world.call_hooks if one.when == when and one.matches(call)]:
        if when == "after" and getattr(call.response, "status", 500) >= 300:  # noqa: PLR2004 (refused: it did not happen)
            continue
        world.call_hooks.remove(one)
        one.action(world, *one.args)


def after_scaling(world: Simulation, cluster: str, app: str, replicas: int, action: Callable[..., None], *args: Any) -> None:
    """Runs `action` when `migrate` has scaled the app's Deployment. `replicas`: 0, or -1 for any number above it."""
    add_hook(world, CallHook("after", cluster, "PATCH", rf"/namespaces/{app}/deployments/[^/]+(/scale)?", action, args, replicas))
