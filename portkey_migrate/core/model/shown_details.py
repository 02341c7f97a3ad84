"""The details of results that `status` and `history` read. They are here, so that these commands load no checks."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from portkey_migrate.core.model.results import Details


@dataclass(frozen=True)
class UsedNodes(Details):
    nodes: Sequence[str] = ()  # that ran the app
    addresses: Mapping[str, str] | None = None  # image → the Ceph client that had it open


@dataclass(frozen=True)
class SavedSnapshot(Details):
    snapshot: str  # its ID in restic


@dataclass(frozen=True)
class LastBackup(Details):
    ended: str


@dataclass(frozen=True)
class OldestSnapshot(Details):
    oldest: str | None  # its time; screens compute the current age from it


@dataclass(frozen=True)
class OldVolumes(Details):
    volume_machines: Sequence[str]  # of K3s, which have the old volumes of an app. "" stands for those of a volume that names none


@dataclass(frozen=True)
class WaitLimit(Details):
    connection_wait: float = 0.0  # seconds; the plan can change


@dataclass(frozen=True)
class ConnectionCount(Details):
    """All fields are None if the connections were not counted."""

    waited: int | None
    longest_wait: float | None
    given_up: int | None
    still_waiting: int | None


NO_COUNT = ConnectionCount(None, None, None, None)
