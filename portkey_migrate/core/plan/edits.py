"""Notices that a node was edited while a command runs. A conversion waits for its operator, who can change the plan before the answer."""

from pathlib import Path

from portkey_migrate.core.model import Node, Plan
from portkey_migrate.core.plan import document, home
from portkey_migrate.core.plan.entries.migration import MigrationFile
from portkey_migrate.core.plan.validation import validate


def is_edited(plan: Plan, node: Node) -> bool:
    """Whether the file now says something else about the machine or its disk. A file that is invalid or gone counts as edited."""
    if not node.where:  # it was not read from a file
        return False
    path = home.shared_file(Path(plan.home, "phases"), "migration")
    try:
        file = validate(MigrationFile, document.read(path.name, document.first_bytes(path)), [])
    except OSError:
        return True
    if file is None or node.name not in file.nodes:
        return True
    entry = file.nodes[node.name]
    common = file.target.machines
    settings = common.model_dump(exclude_none=True) | entry.model_dump(exclude_none=True)
    written_and_loaded = [
        (entry.install_disk or "", node.install_disk),
        (entry.config or "", node.config),
        (entry.mac or "", node.mac),
        (entry.board or "", node.board),
        (entry.vm or 0, node.vm),
        ((entry.disk if entry.board else settings.get("disk")) or 0, node.machine.disk),
        (settings.get("storage", ""), node.machine.storage),
        (settings.get("installer", ""), node.machine.installer),
        ({*(entry.patches or ()), *(common.patches or ())}, {*node.machine.patches}),
    ]
    return any(written != loaded for written, loaded in written_and_loaded)
