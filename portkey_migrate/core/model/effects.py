"""Effects of steps on the users and the data of an app. Each row of the journal records its effect. Screens use it, not the names of steps.

An effect is `WHAT:WHERE`, for example `routes:target`. Within one cluster, WHERE is `machine`. It counts from the first attempt of its step, because
a request without a reply may have been successful. A check that confirms an effect records it too.

| by a step | |
|---|---|
| `starts` `stops` | Pods of the app |
| `blocks-starts` `allows-starts` | new Pods of the app |
| `blocks-writer` `allows-writer` | the access of the old writer to Ceph |
| `routes` | users, to `source`, `target` or `nobody` |
| `backs-up` `stops-backups` | backups of this side |
| `copies` | all files to this side, where they are compared |
| `keeps-snapshot` | a snapshot that stays after the move |
| `postponed` | none yet: a rollback has skipped the row, because this side was off |
| `destroys-k3s` | the disk of a K3s machine, which cannot return |

| by a check | |
|---|---|
| `pods-ended` | no Pod is left |
| `stopped` | the node has responded after the Pods ended, so no frozen process can write |
| `one-writer` | exactly one client has the volume open |
| `answers` | the app answers |
| `serves` | users get the answers of this side |
| `backed-up` `scheduled-backup` | a backup exists |
| `vm-snapshots` | every VM has a snapshot |
| `written` | none: it measures how much was written since the switchover |
| `interrupted` | none: a command has found the app down, so this downtime says nothing about the next one |
"""

from portkey_migrate.core.model.relays import OTHER_SIDE

POSTPONED = "postponed:target"
INTERRUPTED = "interrupted"
#: A restore records what it finds in the clusters at its own time. These texts mark such records, so that screens do not show them as new:
#: the first is the `who` of a transition and the `sent_under` of an attempt, the second the message of a result.
LOST_COMPUTER = "the lost computer"
_REVERSED = {
    "starts": "stops", "blocks-starts": "allows-starts", "blocks-writer": "allows-writer", "backs-up": "stops-backups",
    "stops": "starts", "allows-starts": "blocks-starts", "allows-writer": "blocks-writer", "stops-backups": "backs-up",
}  # fmt: skip


def undone(effect: str) -> str:
    """The effect of undoing a step; "" if it has none."""
    what, _, where = effect.partition(":")
    if what == "routes":
        return f"routes:{OTHER_SIDE.get(where, '')}" if where in OTHER_SIDE else ""
    return f"{_REVERSED[what]}:{where}" if what in _REVERSED else ""


def end_of_rollbacks(data: str) -> str:
    """When an app with this guarantee about its data can no longer go back with its writes. A copy goes back to a disk that K3s has to have."""
    with_copies = "you upgrade the app, decommission K3s, or convert a node with its old data"
    return with_copies if data == "copied" else "you upgrade the app or decommission K3s"
