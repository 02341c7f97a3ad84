"""What a test needs to write a journal: a plan, a change and an operator."""

from typing import Any

from portkey_migrate.core.model import App, Change, Cluster, Phase, PhaseItem, Plan, Ref, Task
from portkey_migrate.core.model.trials import RUN

STATES = ("planned", "prepared", "started", "routed", "protected", "committed", "reclaimed")
CHANGE = Change(Ref("source", "Deployment", "a", "a"), {"spec.replicas": 1}, {"spec.replicas": 0})
EMPTY_PLAN = Plan("", "UTC", Cluster("k3s"), Cluster("talos"), {}, {}, {}, (), {}, "", "")


class FixedIds:
    def __init__(self, who: str = "anna", pid: int = 4411) -> None:
        self._who, self._pid = who, pid

    def hex(self, length: int) -> str:
        return ("7c1e" * length)[:length]

    def who(self) -> str:
        return self._who

    def host(self) -> str:
        return "ws-12"

    def pid(self) -> int:
        return self._pid


def plan_of(*apps: str, **more: Any) -> Plan:
    """A plan with one task and these apps, in one phase."""
    items = tuple((PhaseItem(f"app/{name}", "committed"),) for name in apps)
    fields: dict[str, Any] = {
        "name": "small",
        "timezone": "UTC",
        "source": Cluster("k3s"),
        "target": Cluster("talos"),
        "nodes": {},
        "apps": {name: App(name, "stateless", (name,), outage=60.0, soak=0.0, trial=RUN) for name in apps},
        "tasks": {"agree": Task("agree", "ask")},
        "phases": (Phase("1-first", "the apps move", ((PhaseItem("task/agree", "done"),), *items)),),
        "at_once": {},
        "hash": "8f2c",
        "home": "",
    }
    return Plan(**{**fields, **more})
