"""The scenarios of machines: which machine meets each, and what has to find it."""

from typing import Any

from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.moves import registry

MACHINE, NEW_MACHINE = "node/metal2", "node/metal3"
#: Which machine meets a scenario. All others: `MACHINE`, which is converted first and creates the new cluster.
SUBJECTS = {
    "vm-id-taken": NEW_MACHINE,
    # A control plane that joins others.
    "control-planes-refuse-pods": "node/metal1",
    "talos-learner-stuck": "node/metal1",
    "talos-member-left": "node/metal1",
    # The last K3s server.
    "app-left-on-k3s": "node/metal0",
}
#: The check or step that finds a scenario, besides the checks that name it.
FOUND_BY = {
    "machine-lost-after-installation": "talos-runs-from-its-disk",
    "talos-learner-stuck": "node-has-joined",
    "vm-task-failed": "power-on",
    # Their own checks fail too, but an error names only the first. `plan-can-finish` runs those of the later machines.
    **dict.fromkeys(("pods-do-not-fit", "other-vm", "talos-configuration-invalid"), "plan-can-finish"),
    "node-reboots-itself": "k3s-keeps-quorum",
}
#: A task meets it, and not a machine.
_OF_TASKS = ("foreign-snapshot",)


def node_scenarios() -> list[str]:
    """What can go wrong with a machine."""
    return [name for name, scenario in scenarios.registry().items() if scenario.subject == "node" and not scenario.methods and name not in _OF_TASKS]


def scenario_errors(name: str, document: dict[str, Any]) -> tuple[str, ...]:
    """The expected check or step has to find the scenario, and nothing else may be wrong."""
    if document["reasons"]:
        return tuple(document["reasons"])
    if document["verdict"] == "clean":
        return () if scenarios.registry()[name].passes else ("no check has found it",)
    expected = {check.id for check in registry.CHECKS.values() if name == check.scenario} | ({FOUND_BY[name]} if name in FOUND_BY else set())
    found = [cause.partition(":")[0] for cause in document["blocked_by"]]  # a failed step is reported as STEP:OBJECT: REASON
    return () if expected & {*found} else (f"refused by {', '.join(found)} and not by {' or '.join(sorted(expected))}",)
