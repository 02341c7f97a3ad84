"""The decision that `migrate init` writes for each Redis or Valkey whose keys no claim gets."""

from __future__ import annotations

from portkey_migrate.core.yaml_writer import decide, entry
from portkey_migrate.data.memory.recognition import CACHE, DATA, workloads_to_decide
from portkey_migrate.inspection.assignment.assignment import Assignment

_MEANING = "Redis or Valkey saves to no claim. cache: its keys may end. data, such as a queue: it gets a claim first (docs/reference/pod-files.md)"


def memory_lines(assignment: Assignment, app: str) -> list[str]:
    """The key `in-memory` of an app."""
    questions = [f"  {entry(name, decide([CACHE, DATA]))}" for name in dict.fromkeys(workloads_to_decide(assignment, app))]
    return [entry("in-memory", None, _MEANING), *questions] if questions else []
