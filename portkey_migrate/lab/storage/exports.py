"""restic repositories outside both clusters, which the Pods of both and the operator's machine can reach.

One that a machine of the home holds is lost when that machine gets another system. Reproduces facts/restic#repositories.
"""

import hashlib
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, NamedTuple

from portkey_migrate.lab.objects.store import timestamp
from portkey_migrate.lab.storage.records import Records

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

NO_REPOSITORY, WRONG_PASSWORD = 10, 12  # exit statuses


class ResticError(Exception):
    """What restic prints before it ends."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(message)
        self.code, self.message = code, f"Fatal: {message}"


class Snapshot(NamedTuple):
    id: str
    host: str
    tag: str
    time: float
    seconds: float
    files: int
    bytes: int
    content: Records = ()  # of a volume
    text: str = ""  # of a file that was given on stdin

    def json(self) -> dict[str, Any]:
        summary = {"total_files_processed": self.files, "total_bytes_processed": self.bytes}
        times = {"backup_start": timestamp(self.time - self.seconds), "backup_end": timestamp(self.time)}
        return {"id": self.id, "hostname": self.host, "tags": [self.tag], "time": timestamp(self.time), "summary": summary | times}


@dataclass
class Repository:
    password: str
    snapshots: list[Snapshot] = field(default_factory=list)
    further_passwords: tuple[str, ...] = ()


@dataclass
class Exports:
    """The part `exports` of the simulation."""

    repositories: dict[str, Repository] = field(default_factory=dict)  # by address
    full: bool = False  # no room is left
    slowness: float = 1.0  # how many times longer everything takes
    damaged: bool = False  # what is restored differs from what was saved

    def create(self, address: str, password: str) -> None:
        if address in self.repositories:
            raise ResticError(1, "create repository failed: config file already exists")
        self.repositories[address] = Repository(password)

    def open(self, world: Simulation, address: str, password: str) -> Repository:
        found = self.repositories.get(address)
        if found is None or _is_lost(world, address):
            raise ResticError(NO_REPOSITORY, "repository does not exist: unable to open config file")
        if password not in (found.password, *found.further_passwords):
            raise ResticError(WRONG_PASSWORD, "wrong password or no key found")
        return found

    def save(self, world: Simulation, repository: Repository, snapshot: Snapshot) -> Snapshot:
        if self.full:
            raise ResticError(1, "unable to save snapshot: server response unexpected: 507 Insufficient Storage (507)")
        digest = hashlib.sha256(f"{world.seed}:{len(repository.snapshots)}:{snapshot.host}".encode()).hexdigest()
        repository.snapshots.append(snapshot._replace(id=digest))
        return repository.snapshots[-1]


def find(repository: Repository, name: str, host: str = "") -> Snapshot:
    """A snapshot by its id, or the latest one of a host."""
    found = [one for one in repository.snapshots if host in ("", one.host) and (name == "latest" or one.id.startswith(name))]
    if not found:
        raise ResticError(1, f'failed to find snapshot: no matching ID found for prefix "{name}"')
    return found[-1]


def _is_lost(world: Simulation, address: str) -> bool:
    """Whether the machine that held it has another system now."""
    return any(f"//{one.address}:" in address and one.running != "k3s" for one in world.machines.machines.values() if one.address)
