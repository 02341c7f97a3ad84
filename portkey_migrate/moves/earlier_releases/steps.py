"""Gives the stored steps of earlier releases today's arguments."""

from collections.abc import Mapping
from typing import Any

#: Release 0.4.0 has told these steps of a relocation's rollback which change they follow.
_OF_RELOCATIONS = (
    "bind-again", "claim-folder", "copy-into-folder", "drop-backup-cache", "end-claim-users", "end-copy-into-folder", "old-folder-volume",
    "remove-folder", "restart-workload", "retain-new-folder", "switch-fence", "switch-volume", "unmark",
)  # fmt: skip
#: By the kind of its step, an argument that nothing reads any more.
DROPPED_ARGUMENTS = dict.fromkeys(_OF_RELOCATIONS, "follows") | {"follow": "tries_room"}


def todays_step(stored: Mapping[str, Any]) -> Mapping[str, Any]:
    dropped = DROPPED_ARGUMENTS.get(stored["kind"])
    return {**stored, "args": {name: value for name, value in stored["args"].items() if name != dropped}}
