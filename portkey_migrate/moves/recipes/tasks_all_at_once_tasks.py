"""Tasks for a home in which everything moves at once: `begin-downtime` asks before all apps stop, `export-k3s` saves the objects of K3s."""

from __future__ import annotations

from portkey_migrate.apps.platform.steps_chart import downloads
from portkey_migrate.core.items import Check, Confirm, Recipe
from portkey_migrate.core.model import Task
from portkey_migrate.core.recipes import Method
from portkey_migrate.data.exports.steps import ExportObjects


def _begin(task: Task, inventory: None) -> Recipe:
    question = (  # `downtime-is-within-limit` adds for how long
        "All apps stop now, and are not available until Talos runs. To go back: `migrate rollback all`, as long as each machine has its K3s disk."
    )
    # What would stop the first machine is found while all apps still run.
    before = (
        "exports-are-elsewhere",
        "talosctl-has-the-machines-version",
        "talos-configuration-is-valid",
        "installer-image-exists",
        "etcd-snapshot-is-fresh",
        "k3s-service-can-be-controlled",
        "vm-can-be-changed",
        "machine-firmware-fits",
    )
    machines = ("talos-secrets-fit", "disk-for-talos-is-certain", "network-fits-talos", "talos-gets-the-registries", "talos-disks-have-room")
    return {
        "done": [
            *map(Check, ("data-on-machines-is-in-the-plan", "plan-can-finish", *before, *machines)),
            *downloads(task),
            Check("names-lead-to-talos"),
            Check("downtime-is-within-limit"),
            Confirm(question, typed=True),
            Check("plan-can-finish"),  # again, because the operator may answer much later
        ]
    }


def _export(task: Task, inventory: None) -> Recipe:
    return {"done": [Check("exports-are-elsewhere"), ExportObjects()]}


def _back(task: Task, inventory: None) -> Recipe:
    """What was exported stays."""
    return {"todo": []}


BEGIN = Method(
    "begin-downtime",
    _begin,
    _back,
    0.0,
    ("done",),  # so that it is asked within the window of the plan
    {"moves": "says how long the downtime will be, and asks", "back": "nothing to undo", "data": "none"},
    kind="task",
    renews_results=True,
)
EXPORT = Method(
    "export-k3s",
    _export,
    _back,
    0.0,
    (),
    {"moves": "saves the objects of K3s in the repository for exports", "back": "the export stays", "data": "none"},
    kind="task",
    needs_k3s=True,
    expiry_checks=("k3s-objects-are-exported",),
    expires_with_rollback=True,
)
ALL_AT_ONCE_TASKS = (BEGIN, EXPORT)
