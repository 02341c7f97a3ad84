"""The data types that all packages share: changes, inventories and the plan. All are immutable."""

from portkey_migrate.core.model.changes import (
    CLUSTERS,
    Change,
    Direction,
    Fields,
    Observation,
    Ref,
    Side,
    contains,
    escape_key,
    flatten,
    matches,
    split_path,
    unflatten,
    value_at,
)
from portkey_migrate.core.model.inventory import (
    AppInventory,
    Database,
    Host,
    Inventory,
    Member,
    NodeInventory,
    OpenPort,
    Volume,
    products,
)
from portkey_migrate.core.model.plan import (  # fmt: skip
    NEW_NODE,
    AllAtOnce,
    App,
    Cluster,
    CountedLines,
    Entry,
    MachineSettings,
    Need,
    Node,
    Phase,
    PhaseItem,
    Plan,
    Selector,
    Task,
    Window,
)
from portkey_migrate.core.model.tasks import EXPORTED, STOPPED_NODE

API_VERSION = "portkey.dev/v1"

__all__ = [
    "API_VERSION", "CLUSTERS", "EXPORTED", "NEW_NODE", "STOPPED_NODE", "AllAtOnce", "App", "AppInventory", "Change",
    "Cluster", "CountedLines", "Database", "Direction", "Entry", "Fields", "Host", "Inventory", "MachineSettings", "Member", "Need", "Node",
    "NodeInventory", "Observation", "OpenPort", "Phase", "PhaseItem", "Plan", "Ref", "Selector", "Side", "Task", "Volume", "Window",
    "contains", "escape_key", "flatten", "matches", "products", "split_path", "unflatten", "value_at",
]  # fmt: skip
