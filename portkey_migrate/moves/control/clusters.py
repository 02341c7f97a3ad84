"""Pins the two clusters of a migration: the operator confirms them once, and every later command compares them with the journal."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, cast

from portkey_migrate.apps.platform.identity import Versions
from portkey_migrate.core.cluster.context import context_without_journal
from portkey_migrate.core.errors import Blocked, MigrateError, SendRefused, Usage, WrongCluster
from portkey_migrate.core.hints import Hint
from portkey_migrate.core.model import Change, Observation, Plan, Ref
from portkey_migrate.core.ports import Clock, Ports, System
from portkey_migrate.journal.rows import Pin
from portkey_migrate.moves import kinds, registry
from portkey_migrate.moves.triggers.without_steps import Reset

if TYPE_CHECKING:
    from portkey_migrate.core.events import EventHandler
    from portkey_migrate.systems.kube.api import Kube

SIDES = {"source": "Old cluster", "target": "New cluster"}
Identity = Mapping[str, tuple[str, str]]  # side → uid of kube-system, SHA-256 of the CA
Connected = tuple[Mapping[str, System], Identity]


@dataclass
class Clusters:
    """Returns the connected clusters when it is called, after comparing them with the pinned ones. `connect` returns them unchecked."""

    plan: Plan
    journal: Any  # a writer; a reader is enough for a command that pins nothing
    ports: Ports
    connect: Callable[[], Connected]
    say: EventHandler
    pins_clusters: bool = True  # False: a read-only command, which accepts clusters that are not pinned yet
    command: Callable[[], str] = lambda: "advance"  # the current command, for a hint that repeats it
    has_confirm_option: bool = False  # `--confirm` answers the question that would show the clusters
    pinned_now: bool = False
    on_use: Sequence[Callable[[Connected], None]] = ()  # they raise `Locked` if the clusters belong to another operator

    def __call__(self) -> Connected:
        systems, identity = self.connect()
        pins = self.compare(identity)
        if self.pins_clusters and not all(side in pins for side in identity):
            why = "The new cluster has not been confirmed yet" if pins else "First run"
            self.say({"event": "note", "text": self._pin(systems, identity, why, f"migrate {self.command()}")})
        for listener in self.on_use:
            listener((systems, identity))
        return systems, identity

    def compare(self, identity: Identity) -> Mapping[str, Pin]:
        """Returns the pins. Raises `WrongCluster` if a cluster is not the one in the plan or the pinned one."""
        self._refuse_other_uid(identity)
        pins: Mapping[str, Pin] = self.journal.pins()
        for side, pin in pins.items():
            if side not in identity:
                continue  # it does not answer, so nothing is sent to it
            uid, ca = identity[side]
            if uid != pin.uid:
                swapped = any(pins[other_side].uid == uid for other_side in pins if other_side != side)
                raise WrongCluster(
                    f"the {side} is not the pinned cluster" + (": the contexts are swapped" if swapped else ""),
                    why=f"the pinned one is {pin.context}, {pin.server}, kube-system {pin.uid}; this one has {uid}", hint="migrate pin",
                )  # fmt: skip
            if ca != pin.ca_sha256:
                raise WrongCluster(
                    f"the CA certificate of the {side} has changed since it was pinned",
                    why=f"the pinned one is {pin.context}, {pin.server}. If the CA was rotated, confirm the new one", hint="migrate pin --replace",
                )  # fmt: skip
        return pins

    def replace(self) -> str:
        """Pins the clusters of the current contexts. Another cluster is refused after a transition has used the pinned one."""
        systems, identity = self.connect()
        self._refuse_other_uid(identity)
        pins = self.journal.pins()
        used = self.journal.pins_used_by()
        for side, pin in pins.items():
            if used and side in identity and pin.uid != identity[side][0]:
                raise WrongCluster(
                    f"the pinned {side} cannot be replaced: {used} has used it", why=f"it is {pin.context}, {pin.server}, kube-system {pin.uid}",
                    hint="migrate pin",
                )  # fmt: skip
        return self._pin(systems, identity, "Replace the pinned clusters" if pins else "First run", "migrate pin --replace", replace=True)

    def mention_pinning(self, error: MigrateError) -> None:
        """Corrects an error that says that nothing was changed although the clusters were pinned."""
        if self.pinned_now and error.has_default_state:
            error.safe = "The clusters were pinned; nothing else was changed."

    # ---- inside ----

    def _refuse_other_uid(self, identity: Identity) -> None:
        for side, (uid, _) in identity.items():
            said = getattr(self.plan, side).uid
            if said and said != uid:
                raise WrongCluster(f"the plan's {side} has uid {said}, this cluster has {uid}", hint="migrate lint")

    def _pin(self, systems: Mapping[str, System], identity: Identity, why: str, command: str, *, replace: bool = False) -> str:
        """Checks that the clusters are K3s and Talos, asks the operator to confirm them with the plan's name, and pins them."""
        check = registry.check_by_id("clusters-are-different")
        context = context_without_journal("", self.ports, systems, self.plan)
        context.identity = identity
        result = check.run(context)
        if not result.passes:
            raise Blocked(f"{check.id}: {result.message}", why=result.fix, hint="migrate preflight", check=check.id, result=result)
        found = Versions.required(result)
        versions = {"source": found.source_version, "target": found.target_version}
        connections: dict[str, dict[str, Any]] = {side: {**cast("Kube", systems[side]).connection(), "version": versions[side]} for side in identity}
        shown = " ".join(
            f"{name}: {_describe(**connections[side])}." if side in connections else f"{name}: not known yet." for side, name in SIDES.items()
        )
        doubt = f" Not certain: {result.message}." if result.verdict == "warn" else ""
        operator, name = self.ports.operator, self.plan.name
        accepts = "" if all(connection["verified"] for connection in connections.values()) else " --insecure-skip-tls-verify"
        again = f"{command}{accepts}"
        hint = f"{again} --confirm {name}"
        if not operator.can_answer(severe=True, name=name):
            raise Usage("the clusters of this migration are not confirmed, and there is no terminal to ask on", why=shown + doubt, hint=hint)
        if not operator.confirm_typed(f"{why}. {shown}{doubt}", name):
            raise Usage("the clusters were not confirmed", why=shown + doubt, hint=Hint(again, "asks again"))
        if any(pin.uid != identity[side][0] for side, pin in self.journal.pins().items() if side in identity):
            self._reset_check_results()
        for side in identity:
            self.journal.pin(side, *identity[side], self.journal.who, replace=replace, **connections[side])
            self.pinned_now = True
        return f"The clusters are pinned. {shown + doubt if self.has_confirm_option else 'To see them again: migrate pin'}"

    def _reset_check_results(self) -> None:
        """Resets phases and the tasks that only checked something: their results are from other clusters."""
        for subject in self.journal.subjects():
            life = kinds.lifecycle(subject.kind, subject.method)
            if subject.state != life.first and kinds.by_name(subject.kind).depends_on_clusters(subject.method):
                Reset(life, subject, life.first, self.journal).fire()


def _describe(context: str, server: str, version: str, *, verified: bool) -> str:
    """`k3s-home, https://192.168.0.10:6443 (K3s v1.33.1)`."""
    return f"{context}, {server} ({version}{'' if verified else ', TLS not verified'})"


_CONFLICT = 409


class Pins(System):
    """The pins as a system (`ports.System`), so that the task that creates the new cluster can pin it with a step like any other.

    An object for each pinned cluster, with the name `source` or `target`.
    """

    def __init__(self, journal: Any, clock: Clock, created: Callable[[], Mapping[str, Any]]) -> None:
        """`created`: asks the cluster that `migrate` has created for the fields of its pin: uid, ca, context, server, version and verified."""
        self._journal, self._clock, self.created = journal, clock, created

    def read(self, ref: Ref) -> Observation:
        pin = self._journal.pins().get(ref.name)
        return Observation(None) if pin is None else Observation({"uid": pin.uid, "ca": pin.ca_sha256}, pin.uid, pin.uid)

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

    def manual_commands(self, change: Change) -> Sequence[Sequence[str]]:
        return [["migrate", "pin"]]
