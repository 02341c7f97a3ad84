"""Restic repositories on the NFS share that the movers of both clusters mount.

Two clusters that write to one path share one `forget` group (`--host volsync`, path /data): the first backup of one cluster removes the only
good backup of the other.

Reproduces facts/volsync#success-without-data, facts/volsync#retention, facts/volsync#one-writer-per-repository and
facts/simplifications#backups.
"""

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, NamedTuple

from portkey_migrate.lab.storage.ceph import INITIAL_RECORDS
from portkey_migrate.lab.storage.records import Records
from portkey_migrate.lab.world import Simulation


class Backup(NamedTuple):
    id: str
    t: float
    content: Records
    cluster: str


@dataclass
class Repository:
    path: str
    backups: list[Backup] = field(default_factory=list)
    lock: str = ""  # who holds it: "source/vaultwarden/vaultwarden"
    backups_made: int = 0

    def save(self, world: Simulation, content: Records, cluster: str) -> Backup:
        self.backups_made += 1
        digest = hashlib.sha256(f"{world.seed}:{self.path}:{self.backups_made}".encode()).hexdigest()[:8]
        backup = Backup(digest, world.now, content, cluster)
        self.backups.append(backup)
        return backup

    def forget(self, retain: Mapping[str, Any] | None) -> None:
        """Without `retain`, VolSync passes `--keep-last 1` (facts/volsync#retention)."""
        if not retain:
            self.backups = self.backups[-1:]
            return
        kept = set(self.backups[-int(retain["last"]) :]) if int(retain.get("last", 0)) else set()
        for word, pattern in (("hourly", "%Y%j%H"), ("daily", "%Y%j"), ("weekly", "%G%V"), ("monthly", "%Y%m"), ("yearly", "%Y")):
            newest = {datetime.fromtimestamp(one.t, UTC).strftime(pattern): one for one in self.backups}
            number = int(retain.get(word, 0))
            kept |= set(list(newest.values())[-number:]) if number else set()
        self.backups = [one for one in self.backups if one in kept]


class VolsyncData:
    """The part `volsync` of the simulation: the repositories, and the content of VolumeSnapshots."""

    def __init__(self) -> None:
        self.repositories: dict[str, Repository] = {}
        self.empty: set[str] = set()  # sources whose mover finds an empty directory: "target/vaultwarden/vaultwarden"
        self.snapshot_contents: dict[str, Records] = {}  # VolumeSnapshotContent → content

    def repository(self, path: str) -> Repository:
        return self.repositories.setdefault(path, Repository(path))

    def add_past_backups(self, world: Simulation, path: str, days: int) -> None:
        """Fills a repository with one backup for each of the last `days` days."""
        repository = self.repository(path)
        for ago in range(days, 0, -1):
            one = repository.save(world, INITIAL_RECORDS, "source")
            repository.backups[-1] = one._replace(t=world.now - ago * 86400.0)
