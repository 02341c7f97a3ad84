"""The names that a plan may use. The session passes them, from the registries."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True)
class Names:
    """The names that this version knows."""

    methods: frozenset[str]
    checks: frozenset[str]
    tasks: frozenset[str]
    #: The states of each kind in order; `new-node` for nodes that do not exist yet. States of other kinds are not checked.
    states: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    #: By kind: the state to which a phase takes a subject without `to:`.
    goals: Mapping[str, str] = field(default_factory=lambda: {"app": "committed", "node": "joined", "task": "done"})
    #: Kinds whose subjects are defined where a phase names them, and the methods of each.
    others: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    #: The states in which a phase may leave an app. In any other one its users would be down, or its move unfinished.
    app_gates: tuple[str, ...] = ()
    #: The products that a cluster can have, by role: `gitops` and `ingress`.
    products: Mapping[str, tuple[str, ...]] = field(default_factory=dict)

    @property
    def kinds(self) -> tuple[str, ...]:
        """The kinds of subjects that a phase or a `needs:` can name."""
        return ("phase", "node", "app", "task", *self.others)

    def states_of(self, kind: str, *, new: bool = False) -> tuple[str, ...]:
        return self.states.get("new-node" if new else kind, ())
