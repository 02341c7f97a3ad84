"""The names in a plan: those that it may use, and those of its subjects.

The names of subjects are read from the raw data. So invalid entries are included, and shell completion needs no validation.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from portkey_migrate.core.plan import document, home
from portkey_migrate.core.plan.document import Document

#: The kinds of subjects that a phase or a `needs:` can name.
KINDS = ("phase", "node", "app", "task")


@dataclass(frozen=True)
class Names:
    """The names that this version knows.

    The session passes them, from the registries.
    """

    methods: frozenset[str]
    checks: frozenset[str]
    tasks: frozenset[str]
    #: The states of each kind in order; `new-node` for nodes that do not exist yet. States of other kinds are not checked.
    states: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    #: By kind: the state to which a phase takes a subject without `to:`.
    goals: Mapping[str, str] = field(default_factory=lambda: {"app": "committed", "node": "joined", "task": "done"})
    #: The states in which a phase may leave an app. In any other one its users would be down, or its move unfinished.
    app_gates: tuple[str, ...] = ()
    #: The products that a cluster can have, by role: `gitops` and `ingress`.
    products: Mapping[str, tuple[str, ...]] = field(default_factory=dict)


def by_kind(migration: Document, apps: Document, phases: Sequence[tuple[str, Document]]) -> dict[str, dict[str, bool]]:
    """Kind → name → whether it is a new machine. Tasks are declared where a phase names them."""
    components = mapping(migration.value, "components")
    items = (item for _, phase in phases for item in _items(phase) if not is_left(components, str(item.get("component"))))
    items = (item for item in items if not is_declined(migration.value, str(mapping(item, "volumes").get("cluster"))))
    return {
        "phase": dict.fromkeys((name for name, _ in phases), False),
        "node": {name: isinstance(node, dict) and node.get("new") is not None for name, node in mapping(migration.value, "nodes").items()},
        "app": dict.fromkeys(mapping(apps.value, "apps"), False),
        "task": {item["task"]: False for item in items if isinstance(item.get("task"), str)},
    }


def is_left(components: Mapping[str, Any], name: str) -> bool:
    """Whether a component stays on K3s, by the raw data of `components`."""
    return str(components.get(name)).lower() == "leave"


def is_declined(migration: Any, cluster: str) -> bool:
    """Whether the tasks that take volumes to another machine of a cluster are left out, by the raw data of migration.yaml."""
    return cluster.lower() == "talos" and isinstance(migration, dict) and migration.get("return-volumes") is False


def read_subject_names(folder: Path) -> list[str]:
    """Each subject of the plan in `folder`, as `KIND/NAME`."""
    phases = folder / "phases"
    migration, apps = (_read(home.shared_file(phases, name)) for name in home.SHARED)
    found = by_kind(migration, apps, [(path.stem, _read(path)) for path in home.phase_files(phases)])
    return [f"{kind}/{name}" for kind, names in found.items() for name in names]


def mapping(value: Any, key: str) -> dict[str, Any]:
    """The mapping under a key of raw data; empty if something else is there."""
    inner = value.get(key) if isinstance(value, dict) else None
    return inner if isinstance(inner, dict) else {}


def _items(phase: Document) -> list[dict[str, Any]]:
    rows = phase.value.get("do") if isinstance(phase.value, dict) else None
    listed = [item for row in (rows if isinstance(rows, list) else ()) for item in (row if isinstance(row, list) else [row])]
    return [item for item in listed if isinstance(item, dict)]


def _read(path: Path) -> Document:
    return document.read(path.name, document.first_bytes(path)) if path.is_file() else Document(path.name)
