"""The simulation: two clusters, one clock, all random numbers, and the requests in progress. It can be pickled, so it holds no socket.

The clock advances only by events `(time, seq, action, args)`, one after the other, while all threads of `migrate` wait.
"""

import heapq
import random
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

from portkey_migrate.lab.api.lists import Watch
from portkey_migrate.lab.api.message import Refused
from portkey_migrate.lab.api.serve import handle
from portkey_migrate.lab.calls import Call
from portkey_migrate.lab.controllers.controller import Controller
from portkey_migrate.lab.controllers.ingress import IngressController
from portkey_migrate.lab.faults import FAULTS, CallHook, Fault, Faults, run_hooks
from portkey_migrate.lab.latency import RANGES, Range
from portkey_migrate.lab.network import traffic
from portkey_migrate.lab.objects.store import Store

if TYPE_CHECKING:
    from portkey_migrate.lab.connection.sessions import ReplyDelivery
    from portkey_migrate.lab.controllers.nodes import Leases
    from portkey_migrate.lab.environment import Environment
    from portkey_migrate.lab.machines.etcd import ControlPlanes
    from portkey_migrate.lab.machines.k3s import K3sServices
    from portkey_migrate.lab.machines.machine import Machines
    from portkey_migrate.lab.machines.person import ScriptedAnswers
    from portkey_migrate.lab.machines.talos import Talos
    from portkey_migrate.lab.network.public_dns import Zone
    from portkey_migrate.lab.pve.hosts import UsbDevices
    from portkey_migrate.lab.pve.server import Pve
    from portkey_migrate.lab.storage.ceph import Ceph
    from portkey_migrate.lab.storage.exports import Exports
    from portkey_migrate.lab.storage.folders import Folders, Nfs
    from portkey_migrate.lab.storage.restic import VolsyncData
    from portkey_migrate.lab.verdict.cluster_audit import SingleApps

#: A Saturday, 14:30 in Berlin: inside the weekend windows of the shipped plan, and never the current date.
START = datetime(2026, 1, 10, 13, 30, tzinfo=UTC).timestamp()


Event = tuple[float, int, Callable[..., None], tuple[Any, ...]]


class Simulation:
    # Its parts, which `worlds/builder.py` adds. The Kubernetes API works without them.
    environment: Environment
    machines: Machines
    control_planes: ControlPlanes
    k3s: K3sServices
    talos: Talos
    pve: Pve
    usb: UsbDevices
    ceph: Ceph
    nfs: Nfs
    folders: Folders
    volsync: VolsyncData
    exports: Exports
    zone: Zone
    single_apps: SingleApps
    leases: Leases
    operator: ScriptedAnswers

    def __init__(self, seed: int, name: str, start: float = START, ranges: Mapping[str, Range] | None = None) -> None:
        self.seed, self.name = seed, name
        self._ranges = dict(ranges or {})  # those that replace the usual ones
        self.started = self.now = start
        self._rngs: dict[str, random.Random] = {}
        self._events: list[Event] = []
        self._seq = 0
        self.store = Store(self, self.rng("uid"))
        self.store.listeners.append(self._on_change)
        self.controllers: dict[str, Controller] = {}
        self._due: dict[str, float] = {}  # controller → time of its next run
        self.tokens: dict[str, dict[str, Any]] = {}
        self.releases: dict[str, str] = {}
        self.hosts: dict[str, str] = {}
        self.refused_hosts: set[str] = set()  # hosts that refuse connections
        self.registries_are_empty: bool = False  # otherwise they have every image
        self.silent_clusters: set[str] = set()  # clusters whose API accepts no writes (machines/etcd.py)
        self.cause = ""  # who causes what happens now: `migrate TOKEN`, `scenario NAME`, or "" for the clusters themselves
        #: argv[0] → module-level function(world, argv, stdin) -> {code, stdout, stderr, takes}
        self.commands: dict[str, Callable[..., dict[str, Any]]] = {}
        self.command_session = ""  # the session whose command runs: writes of a command are recorded under it
        # ---- requests of `migrate` ----
        self.calls: dict[int, Call] = {}
        self.delayed_calls: list[int] = []  # calls that timed out for their caller and take effect later: delayed duplicates
        self.faults = Faults()
        self.call_hooks: list[CallHook] = []
        self.sessions = 0  # number of commands so far
        self.calls_made = 0
        self.calls_sent: list[float] = []  # time of each
        self.calls_by_cluster: Counter[str] = Counter()
        self.chosen_waits: list[tuple[float, float]] = []  # (time, seconds): waits that `migrate` chose itself (connection/sessions.py)
        self.canary = ""
        self.link: ReplyDelivery | None = None  # a copy of the simulation has none

    def __getstate__(self) -> dict[str, Any]:
        return {**self.__dict__, "link": None}

    # ---- clock and random numbers ----

    def rng(self, purpose: str) -> random.Random:
        """The random numbers for one purpose. Separate generators keep one purpose from changing the values of another."""
        if purpose not in self._rngs:
            self._rngs[purpose] = random.Random(f"{self.seed}:{purpose}")  # noqa: S311 (repeatable by its seed)
        return self._rngs[purpose]

    def latency(self, name: str, purpose: str = "") -> float:
        """Seconds drawn from the range of that name. `purpose` separates the draws of different things."""
        low, high = self._ranges.get(name) or RANGES[name]
        return self.rng(f"latency:{name}{':' if purpose else ''}{purpose}").uniform(low, high)

    def schedule(self, when: float, action: Callable[..., None], *args: Any) -> None:
        """Adds an event. It is pickled with the simulation, so `action` is a method or a function of a module, and no closure."""
        self._seq += 1
        heapq.heappush(self._events, (max(when, self.now), self._seq, action, args))

    @property
    def next_time(self) -> float | None:
        return self._events[0][0] if self._events else None

    @property
    def next_event(self) -> Event | None:
        return self._events[0] if self._events else None

    def step(self) -> None:
        """Runs the next event. Only this and `advance_to` advance the clock."""
        when, _, action, args = heapq.heappop(self._events)
        self.now = max(self.now, when)
        action(*args)

    def advance_to(self, when: float) -> None:
        """Advances the clock to a time before which no event is due."""
        self.now = max(self.now, when)

    def run_until(self, when: float) -> None:
        """Runs all events up to a time. Only for while no command of `migrate` runs."""
        while self._events and self._events[0][0] <= when:
            self.step()
        self.advance_to(when)

    # ---- controllers ----

    def add(self, controller: Controller) -> None:
        """Adds a controller: it receives all later changes, and first every object that exists."""
        self.controllers[controller.name] = controller
        if isinstance(controller, IngressController):
            self.environment.ingresses[controller.cluster] = controller
        self.wake(controller.name, self.now)
        for kind in sorted(controller.kinds):
            for obj in self.store.list(controller.cluster, kind):
                controller.notice(self, kind, None, obj)

    def remove(self, name: str) -> None:
        """Removes a controller. Its events that are still planned do nothing."""
        controller = self.controllers.pop(name)
        if self.environment.ingresses.get(controller.cluster) is controller:
            del self.environment.ingresses[controller.cluster]
        self._due.pop(name, None)

    def wake(self, name: str, when: float) -> None:
        """Runs a controller at `when`, or earlier if it is already due earlier."""
        due = self._due.get(name)
        if due is None or when < due:
            self._due[name] = when
            self.schedule(when, self.reconcile, name, when)

    def end_silence(self, cluster: str) -> None:
        """The API accepts writes again. Wakes the controllers, which stood still."""
        self.silent_clusters.discard(cluster)
        for name in self.controllers:
            if name.startswith(f"{cluster}/"):
                self.wake(name, self.now)

    def reconcile(self, name: str, when: float) -> None:
        if self._due.get(name) != when:
            return  # an earlier run replaced this one
        del self._due[name]
        next_time = self.controllers[name].reconcile(self, self.now)
        if next_time is not None:
            self.wake(name, next_time)

    def _on_change(self, cluster: str, kind: str, namespace: str, name: str, old: Any, new: Any) -> None:
        for call in self.calls.values():
            if isinstance(call.response, Watch) and not call.note.get("due") and call.response.concerns(cluster, kind, namespace):
                call.note["due"] = True
                self.schedule(self.now + self.latency("watch-line"), self.send_watch_events, call.id)
        for controller in self.controllers.values():
            if controller.cluster == cluster and kind in controller.kinds:
                controller.notice(self, kind, old, new)

    # ---- requests in progress ----

    def send(self, call: Call) -> None:
        """`migrate` has sent a complete request. Counts it and applies a planned fault."""
        call.sent_at = self.now
        self.calls[call.id] = call
        self.calls_sent.append(self.now)
        if call.cluster:
            self.calls_by_cluster[call.cluster] += 1
        if call.aside:
            self.schedule(self.now, self.take_effect, call.id)
            return
        self.faults.count(self, call).on_sent(self, call)
        if call.mutating:
            self._schedule_duplicates(call, "send")

    def schedule_effect(self, call: Call) -> None:
        takes = "fetch" if call.kind != "api" else "api-write" if call.mutating else "api-read"
        self.schedule(self.now + self.latency(takes), self.take_effect, call.id)

    def take_effect(self, id_: int) -> None:
        """The request takes effect, even if its caller has ended."""
        call = self.calls.get(id_)
        if call is None or call.took_effect_at is not None:
            return
        if call.cluster in self.silent_clusters and self.control_planes.holds(call):
            return
        call.took_effect_at = self.now
        run_hooks(self, call, "before")
        self.cause = f"migrate {call.token}".strip() if call.session else ""
        call.response = self._execute(call)
        self.cause = ""
        run_hooks(self, call, "after")
        if call.aside:
            self.schedule(self.now, self.send_reply, call.id)
            return
        FAULTS.get(call.fault, Fault)().on_effect(self, call)
        if not call.mutating:
            self._schedule_duplicates(call, "look")

    def _execute(self, call: Call) -> Any:
        if call.kind == "api" and call.cluster == "proxmox":
            return self.pve.handle(call.request)
        if call.kind == "api":
            return handle(self, call.cluster, call.request)
        if call.kind == "fetch":
            return traffic.fetch(self, call.request["address"], call.request["host"], call.request["path"], call.request.get("port", 443))
        return self._run_command(call, call.request["argv"])

    def _run_command(self, call: Call, argv: Sequence[str]) -> dict[str, Any]:
        command = self.commands.get(argv[0])
        if command is None:
            return {"code": 127, "stdout": "", "stderr": f"{argv[0]}: command not found", "takes": 0.0}
        self.command_session = call.session
        try:
            return command(self, argv, call.request.get("stdin", ""))
        finally:
            self.command_session = ""

    def continue_command(self, id_: int) -> None:
        """Runs the next part of a command that waits, unless its caller has killed it."""
        call = self.calls.get(id_)
        if call is not None and not call.note.get("killed"):
            call.response = self._run_command(call, call.response["then"])
            self.schedule_reply(call)

    def schedule_reply(self, call: Call) -> None:
        takes = call.response.get("takes", 0.0) if isinstance(call.response, dict) else 0.0
        if isinstance(call.response, dict) and "then" in call.response:
            self.schedule(self.now + takes, self.continue_command, call.id)
            return
        self.schedule(self.now + takes + self.latency("api-reply"), self.send_reply, call.id)

    def schedule_error(self, call: Call, refusal: Refused) -> None:
        """Replies with an error in place of the API. The fault decides whether the request also takes effect."""
        call.note["refused"] = refusal.response
        self.schedule(self.now + self.latency("api-write"), self.send_reply, call.id)

    def schedule_disconnect(self, call: Call) -> None:
        """Breaks the caller's connection at about the time of the reply."""
        self.schedule(self.now + self.latency("api-write"), self.disconnect, call.id)

    def send_reply(self, id_: int) -> None:
        call = self.calls.get(id_)
        if call is None:
            return
        if self.link is not None:
            self.link.deliver_reply(call)
        if "refused" in call.note or not isinstance(call.response, Watch):
            self.calls.pop(id_, None)
            return
        call.note["open"] = True
        if call.response.until is not None:
            self.schedule(call.response.until, self.end_watch, id_)
        self.send_watch_events(id_)

    def disconnect(self, id_: int) -> None:
        call = self.calls.get(id_)
        if call is None:
            return
        call.is_broken = True
        if self.link is not None:
            self.link.deliver_disconnect(call)
        if call.took_effect_at is not None:
            self.calls.pop(id_, None)

    # ---- delayed duplicates ----

    def _schedule_duplicates(self, by: Call, after: str) -> None:
        for id_ in list(self.delayed_calls):
            duplicate = self.calls[id_]
            if duplicate.is_broken and duplicate.cluster == by.cluster and duplicate.note["lands"] == after and by.id != id_:
                # After a write: when that request has taken effect. After a read: before the next request.
                self.schedule(self.now + (RANGES["api-write"].high + 0.001 if after == "send" else 0.0005), self.run_duplicate, id_)

    def run_duplicate(self, id_: int) -> None:
        if id_ in self.delayed_calls:
            self.delayed_calls.remove(id_)
            self.take_effect(id_)
            self.calls.pop(id_, None)

    # ---- watches ----

    def send_watch_events(self, id_: int) -> None:
        """Sends new events to an open watch. Some objects change only with time (a Lease), so this also runs without a write."""
        call = self.calls.get(id_)
        if call is None or not isinstance(call.response, Watch):
            return
        call.note["due"] = False
        if "open" not in call.note:
            return  # the response has not begun; the events are sent after it
        data = call.response.take_events()
        if self.link is not None and (data or call.response.ended):
            self.link.deliver_events(call, data, ended=call.response.ended)
        if call.response.ended:
            self.calls.pop(id_, None)
            return
        watch = call.response
        when = self.store.next_timed_change(watch.cluster, watch.kind, watch.namespace)
        if when is not None:
            call.note["due"] = True
            self.schedule(when, self.send_watch_events, call.id)

    def end_watch(self, id_: int) -> None:
        call = self.calls.pop(id_, None)
        if call is not None and self.link is not None and isinstance(call.response, Watch):
            self.link.deliver_events(call, call.response.take_events(), ended=True)

    # ---- sessions ----

    def close_watches(self, session: str, channel: int | None = None) -> None:
        """Closes the watches of a session, or of one of its connections. Requests that were sent may still take effect."""
        for id_, call in list(self.calls.items()):
            if call.session == session and channel in (None, call.channel) and call.watching:
                del self.calls[id_]

    def pod_answers(self, cluster: str, namespace: str, name: str, port: int, path: str) -> tuple[int, dict[str, str], bytes] | None:
        """A Pod's answer to an HTTP request. A simulation without an environment runs no containers."""
        return traffic.pod_answers(self, cluster, namespace, name, port, path) if hasattr(self, "environment") else None

    def kubelet_answers(self, cluster: str, node: str) -> bool:
        """Whether the API server reaches the kubelet of a node."""
        return not hasattr(self, "environment") or (cluster, node) not in self.environment.silent_nodes

    def container_log(self, cluster: str, namespace: str, pod: str, container: str, *, previous: bool) -> str:
        return traffic.container_log(self, cluster, namespace, pod, container, previous=previous) if hasattr(self, "environment") else ""
