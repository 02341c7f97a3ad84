"""The table at the end of the suite. For each mutation it shows the metric that rose, and the checks that hide it."""

from dataclasses import dataclass
from textwrap import wrap

#: All mutations. The position in this list is the number in the table.
NAMES = (
    "sync not paused",
    "paused sync not checked again",
    "Pod starts not blocked",
    "Terminating Pod ignored",
    "volume attachment ignored",
    "Ceph watchers ignored",
    "frozen node ignored",
    "claim created during the outage",
    "backup tag set during a scheduled sync",
    "empty backup accepted",
    "routed before ready",
    "old operationState not cleared",
    "change computed again on resume",
    "request sent before it is recorded",
    "request repeated after a time-out",
    "undo skipped after a lost reply",
    "rollback without stopping the target",
    "rollback without pausing sync",
    "backup into the source's repository",
    "backup schedule not resumed",
    "source scaled up before target stops",
    "other writer of an NFS folder accepted",
    "running Job ignored",
    "empty database accepted",
    "incomplete dump accepted",
    "single app starts while it is prepared",
    "operator restarts the single app",
    "no copy after the app has stopped",
    "copied files not compared",
    "copy that cannot fit its limit is begun",
    "paired devices not counted",
    "USB device not given to the new node",
    "Talos opened beside its relay",
    "K3s left leading back in a rollback",
    "app without data stopped without relay",
    "no last pass in a relocation",
    "no last pass in the rollback of a relocation",
    "a relocation undone after the app has started",
    "Pods of a relocation not awaited",
)
ROWS: dict[str, Row] = {}
_WIDTH = 100


@dataclass
class Row:
    name: str
    metric: str = ""
    unit: str = ""
    without_mutation: float = 0.0
    with_mutation: float = 0.0
    verdict: str = ""  # of the run with the mutation
    note: str = ""  # why the verdict is clean, if it is
    refused_by: str = ""
    verdict_alone: str = ""
    guards: tuple[str, ...] = ()


def row(name: str) -> Row:
    return ROWS.setdefault(name, Row(name))


def lines() -> list[str]:
    """One line for each mutation, with details below it."""
    text = []
    for mutation in sorted(ROWS.values(), key=lambda row: NAMES.index(row.name)):
        values = f"{mutation.without_mutation:g} -> {mutation.with_mutation:g} {mutation.unit}"
        result = f"{mutation.metric} {values}; verdict {mutation.verdict}" if mutation.verdict else "not run"
        text.append(f"{NAMES.index(mutation.name) + 1:>2}. {mutation.name:<39} {result}")
        if mutation.guards:
            alone = f"refused by {mutation.refused_by}" if mutation.refused_by else mutation.verdict_alone or "no effect"
            text += _details(f"alone: {alone}; detected together with: {', '.join(mutation.guards)}")
        if mutation.note:
            text += _details(mutation.note)
    return text


def _details(text: str) -> list[str]:
    return wrap(text, _WIDTH, initial_indent="    ", subsequent_indent="      ", break_on_hyphens=False)
