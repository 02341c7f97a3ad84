"""Records when the users of an app stop and begin to be served. The sender calls it before each attempt, and the runner after each row.

The outage limit, `migrate status` and the refusal to move another app all rest on these two times.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

from portkey_migrate.core.events import Event, EventHandler
from portkey_migrate.core.items import Undo
from portkey_migrate.core.ports import Clock
from portkey_migrate.core.steps import Step
from portkey_migrate.journal import outages
from portkey_migrate.journal.rows import Transition
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.run import Run


@dataclass
class OutageRecord:
    """The downtime of one transition."""

    run: Run
    is_confirmed: bool = False  # the operator has agreed to it

    @property
    def connection_wait(self) -> float:
        """The limit for connections that wait during the downtime. 0: they fail, or there is none."""
        plan, inventory = self.run.context.plan, self.run.context.inventory
        return plan.connection_wait if self.run.hooks.has_outage and inventory is not None and inventory.connections_can_wait else 0.0

    def before_attempt(self, item: Step | Undo) -> None:
        """Records the start of an outage: the first attempt after the operator's confirmation, or the one that takes the app down in a rollback."""
        effect, forward = stored_items.effect_of(item), self.run.transition.direction == "forward"
        begins = effect in (("blocks-starts:source", "stops:source") if forward else ("routes:nobody", "stops:target", "stops:machine")) or (
            forward and self.is_confirmed
        )
        if not self.run.hooks.has_outage or not begins:
            return
        if not outages.is_down(self.run.journal.transitions(self.run.transition.subject)):
            self.run.journal.record_outage_start(self.run.transition.id, self.run.context.now())
            self.run.say({"event": "down", "subject": self.run.transition.subject, "name": item.name})

    def end(self) -> None:
        self.is_confirmed = False
        now, transitions = self.run.context.now(), self.run.journal.transitions(self.run.transition.subject)
        for transition in transitions:
            if transition.down_from and not transition.down_to:
                self.run.journal.record_outage_end(transition.id, now)
        if (since := outages.down_since(transitions)) is not None:
            inventory = self.run.context.inventory
            wait = 0.0 if inventory is not None and inventory.serves_dns else self.connection_wait  # its queries have not waited
            self.run.say({"event": "up", "subject": self.run.transition.subject, "for": (now - since).total_seconds(), "wait": wait})


class OutageEvents:
    """Passes events on. Between `down` and `up` it adds the seconds since the start of the outage, and its limit.

    It reads the journal only once, because a query makes an outage longer.
    """

    def __init__(self, say: EventHandler, clock: Clock, transitions: Sequence[Transition], budget: float) -> None:
        """`transitions`: all transitions of the subject, because an outage may have begun in an earlier command."""
        self._say, self._clock, self._budget = say, clock, budget
        self._since: datetime | None = outages.down_since(transitions)

    def __call__(self, event: Event) -> None:
        kind = event["event"]
        if kind == "down":
            self._since = self._clock.now()
        elif kind == "up":
            self._since = None
        if self._since is not None:
            event = event.copy()
            event["down"], event["since"], event["budget"] = (self._clock.now() - self._since).total_seconds(), self._since, self._budget
        self._say(event)
