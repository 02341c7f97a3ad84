"""Generates docs/reference/supported.md: `python -m docs.generators.supported_page > docs/reference/supported.md`."""

import sys
import textwrap
from collections.abc import Iterable, Mapping

from portkey_migrate.apps.gitops import platforms
from portkey_migrate.core.model.known_products import VERSIONS
from portkey_migrate.core.model.versions import DATE
from portkey_migrate.inspection.platform.product import INGRESS_CONTROLLERS
from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.moves import kinds
from portkey_migrate.moves.methods import METHODS
from portkey_migrate.moves.recipes import all_at_once

_HEAD = """# Methods, tasks and versions

Generated from the code by `make docs`. Do not edit this page.
"""
_SCENARIOS = "`migrate lab break FAULT` and the option `--scenario` of a rehearsal take these names: "
_VERSIONS = f"""As of {DATE}. `migrate init` proposes these where Talos cannot get [the version that K3s runs](../guides/platform.md#versions).
For a component, the version is that of its chart, and a [copied](../guides/platform.md#the-copy) one keeps the version of K3s.
The last column shows the newest version that
[has run in `make e2e`](limits.md#what-has-run-for-real).
`migrate lint` notes newer versions, except the proposed ones. `migrate doctor` prints where to download this version of Helm."""

#: What is true in each state of each kind.
_MEANINGS = {
    "app": {
        "planned": "Users are on K3s. Nothing was created on Talos",
        "prepared": "Users are on K3s. The app is created on Talos but not running",
        "quiesced": "The app was stopped on K3s. The app is down",
        "transferred": "Talos can use the data of the app, or will get it from the export. The app is down",
        "started": "The app runs on Talos, but users do not reach it there yet",
        "routed": "Users are on Talos",
        "protected": "Users are on Talos, where backups work if the app has any. K3s can take the app back",
        "committed": "The move is complete. A rollback is [still possible](../start/before-you-begin.md#when-a-rollback-ends)",
        "reclaimed": "`migrate finish` has ended the migration, so the app cannot be rolled back",
        "forgotten": "The app was deleted, and `migrate forget app NAME` has dropped it",
    },
    "node": {
        "k3s": "The machine is a K3s node",
        "drained": "Its Pods run on other K3s nodes",
        "removed": "It is no longer a K3s node or an etcd member",
        "detached": "The K3s disk of a VM is detached and kept. On any other machine, you have confirmed which disk is erased",
        "absent": "The VM does not exist yet",
        "provisioned": "The VM exists, without Talos",
        "installed": "It runs Talos from its own disk",
        "joined": "It is a node of the Talos cluster",
    },
    "phase": {
        "pending": "Nothing of the phase was moved",
        "open": "Its apps, nodes and tasks are being moved",
        "soaking": "All of them have moved, and the soak time of the phase is running",
        "closed": "The phase is complete",
    },
    "task": {
        "todo": "The task was not done, or it was rolled back",
        "done": "The task is done. It is done again if its result gets too old",
    },
}


def _table(title: str, about: str, columns: str, rows: Iterable[tuple[str, ...]]) -> str:
    names = columns.split(" | ")
    lines = [f"## {title}", "", about, "", f"| {columns} |", "|" + "---|" * len(names), *("| " + " | ".join(row) + " |" for row in rows)]
    return "\n".join(lines)


def _products(found: Mapping[str, type[object]]) -> list[tuple[str, str]]:
    return [(f"`{name}`", " ".join((product.__doc__ or "").split())) for name, product in found.items()]


def _routes(ingress_class: str) -> str:
    if ingress_class:
        return f"Routes move unchanged. An Ingress gets the class `{ingress_class}` if the other cluster has another controller."
    return "The cluster has no ingress controller, or another one. Routes move unchanged, and Talos needs the same classes and Gateways."


def page() -> str:
    methods = METHODS
    controllers = [(f"`{name}`", _routes(controller.ingress_class)) for name, controller in INGRESS_CONTROLLERS.items()]
    moves = [
        (f"`{method.name}`", method.kind, method.words.get("moves", ""), method.words.get("back", ""))
        for method in methods.values()
        if method.kind != "task"
    ]
    apps = (all_at_once.at_once(method) for method in methods.values() if method.kind == "app")
    at_once = [(f"`{method.name}`", method.words["moves"], method.words["back"]) for method in apps]
    tasks = [
        (f"`{method.name}`", method.words["moves"], method.words["back"])
        for method in methods.values()
        if method.kind == "task" and "back" in method.words  # the others are the keys `ask`, `done` and `run` of a task
    ]
    meanings = [(f"`{name}`", f"`{state}`", meaning) for name in kinds.KINDS for state, meaning in _MEANINGS[name].items()]
    versions = [(name, row.proposed or "as on K3s", row.program, row.has_run or "none") for name, row in VERSIONS.items()]
    clusters = "The key `{}:` of a cluster in `phases/migration.yaml`."
    parts = [
        _HEAD.strip(),
        _table("States", "They are listed in their order. A method can skip states.", "kind | state | meaning", meanings),
        _table("Methods", "The key `method:` of an app in `phases/apps.yaml`.", "method | kind | how it moves | a rollback", moves),
        _table("Methods in an all-at-once migration", "The same keys, in a plan with `all-at-once`.", "method | how it moves | a rollback", at_once),
        _table("Tasks", "The item `task: NAME` of a phase.", "task | what it does | a rollback", tasks),
        _table("GitOps engines", clusters.format("gitops"), "product | what happens", _products(platforms.GITOPS_ENGINES)),
        _table("Ingress controllers", clusters.format("ingress"), "product | what happens", controllers),
        _table("Versions", _VERSIONS, "product | proposed | app version, if it differs | has run", versions),
        "## Scenarios of the lab",
        textwrap.fill(f"{_SCENARIOS}{', '.join(f'`{name}`' for name in scenarios.names())}.", 150, break_on_hyphens=False),
    ]
    return "\n\n".join(parts) + "\n"


if __name__ == "__main__":
    sys.stdout.write(page())
