"""A minimal system whose replies can get lost or be delayed. It tests the engine without Kubernetes."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, ClassVar

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Conflict, NoReply
from portkey_migrate.core.items import Confirm, Recipe, Undo
from portkey_migrate.core.model import AppInventory, Change, Fields, Observation, Ref, unflatten
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import Step
from tests.support.fake_clock import FakeClock


class Killed(BaseException):
    """The command was killed."""


@dataclass
class ToySystem:
    """`faults[n]` is what happens to the n-th request.

    ok; lost (applied, no reply); late (applied after `delay_in_reads` reads, no reply); kill-before, kill-after and kill-late (the command is killed
    before the request, after it, or while it is delayed).
    """

    clock: FakeClock
    objects: dict[Ref, tuple[dict[str, Any], str, str]] = field(default_factory=dict)
    faults: dict[int, str] = field(default_factory=dict)
    delay_in_reads: int = 1
    sends: int = 0
    serial: int = 0
    effects: list[tuple[str, str]] = field(default_factory=list)  # (token, call) of each request that changed an object
    delayed: list[tuple[float, int, Change, Observation, str]] = field(default_factory=list)
    before_send: dict[int, Callable[[], None]] = field(default_factory=dict)  # n → a concurrent change between the read and the n-th request

    def read(self, ref: Ref) -> Observation:
        self._deliver_due(lambda until, _reads: self.clock.at >= until)  # the server's timeout is over, so the request arrived before this read
        seen = self._observation(ref)
        self.delayed = [(until, reads - 1, change, observed, token) for until, reads, change, observed, token in self.delayed]
        self._deliver_due(lambda _until, reads: reads <= 0)  # the worst order: the read does not show the delayed request yet
        return seen

    def _deliver_due(self, due: Callable[[float, int], bool]) -> None:
        waiting, self.delayed = self.delayed, []
        for until, reads, change, observed, token in waiting:
            if due(until, reads):
                self._apply(change, observed, token)
            else:
                self.delayed.append((until, reads, change, observed, token))

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        return [object_ for ref, (object_, _, _) in self.objects.items() if ref.kind == kind], str(self.serial)

    def watch(self, kind: str, namespace: str, since: str, timeout: float) -> None:
        self.clock.sleep(min(1.0, timeout))

    def send(self, change: Change, seen: Observation, token: str) -> str:
        n, self.sends = self.sends, self.sends + 1
        fault = self.faults.get(n, "ok")
        self.before_send.get(n, lambda: None)()
        if fault == "kill-before":
            raise Killed
        if fault in ("late", "kill-late"):
            self.delayed.append((self.clock.at + 59.0, self.delay_in_reads, change, seen, token))
            raise Killed if fault == "kill-late" else NoReply
        applied = self._apply(change, seen, token)
        if fault == "kill-after":
            raise Killed
        if fault == "lost":
            raise NoReply
        if not applied:
            raise Conflict
        return self._observation(change.ref).uid if change.call == "create" else ""

    def deliver_delayed(self) -> None:
        for _, _, change, seen, token in self.delayed:
            self._apply(change, seen, token)
        self.delayed.clear()

    def version(self) -> Mapping[str, Any]:
        return {}

    def kubectl(self):
        return ("kubectl", "--context", "home")

    def manual_commands(self, change: Change) -> Sequence[Sequence[str]]:
        return [["toy", change.call, change.ref.name]]

    def _observation(self, ref: Ref) -> Observation:
        if ref not in self.objects:
            return Observation(None)
        object_, version, uid = self.objects[ref]
        return Observation(object_, version, uid)

    def _apply(self, change: Change, seen: Observation, token: str) -> bool:
        now = self._observation(change.ref)
        if change.call == "create":
            if now.object is not None:
                return False
            self.serial += 1
            self.objects[change.ref] = (unflatten(dict(change.after or {})), str(self.serial), f"u{self.serial}")
        elif change.call == "delete":
            if now.object is None or now.uid != seen.uid:
                return False
            self.serial += 1
            del self.objects[change.ref]
        else:
            if now.object is None or now.version != seen.version:
                return False
            self.serial += 1
            merged = {**now.object, **unflatten({**(change.after or {}), **change.sent_only})}
            self.objects[change.ref] = (merged, str(self.serial), now.uid)
        self.effects.append((token, change.call))
        return True


class Make(Step):
    kind: ClassVar[str] = "toy-make"
    verbs: ClassVar[tuple[str, ...]] = ("create", "delete")
    thing: str

    @property
    def name(self) -> str:
        return f"make:{self.thing}"

    def ref(self, context: Context) -> Ref:
        return Ref("source", "Thing", "", self.thing)

    def desired(self, seen: Observation, context: Context) -> Fields:
        return {"by": context.key}


class Put(Step):
    kind: ClassVar[str] = "toy-put"
    thing: str
    value: int

    @property
    def name(self) -> str:
        return f"put-{self.value}:{self.thing}"

    def ref(self, context: Context) -> Ref:
        return Ref("source", "Thing", "", self.thing)

    def desired(self, seen: Observation, context: Context) -> Fields:
        return {"value": self.value}


class Switchover(Put):
    kind: ClassVar[str] = "toy-switchover"
    switchover: ClassVar[bool] = True

    @property
    def name(self) -> str:
        return f"switchover-{self.value}:{self.thing}"


def forward(app: Any, inventory: AppInventory) -> Recipe:
    return {
        "prepared": [Make("a"), Make("b"), Put("old", 1)],
        "started": [Put("a", 5)],
        "routed": [Confirm("Go?"), Switchover("old", 2)],
        "protected": [Put("b", 7)],
        "committed": [Put("a", 6)],
    }


def back(app: Any, inventory: AppInventory) -> Recipe:
    return {
        "prepared": [Undo(Put("a", 6)), Undo(Put("b", 7)), Undo(Switchover("old", 2)), Undo(Put("a", 5))],
        "planned": [Undo(Put("old", 1)), Undo(Make("b")), Undo(Make("a"))],
    }


TOY = Method("toy", forward, back, 0.0, (), {"moves": "", "back": ""})
