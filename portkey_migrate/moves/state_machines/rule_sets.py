"""The rules that several state machines name together."""

from __future__ import annotations

#: On each arrow that leaves a state in which a subject may rest. On the others users may be down, so the move ends whatever the plan says.
PLAN_ALLOWS_IT = ("is-in-the-plan", "rollback-is-complete", "needs-are-met")
ROLLBACK_CAN_END = ("every-step-has-an-undo", "nobody-needs-it", "rollback-is-safe")
