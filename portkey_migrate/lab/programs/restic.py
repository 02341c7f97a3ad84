"""restic in a Pod: saves a volume, or restores one.

Reproduces facts/restic#backups-and-restores.
"""

import argparse
import base64
import json
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from portkey_migrate.lab.app_facts import part_of
from portkey_migrate.lab.objects.store import Object, timestamp
from portkey_migrate.lab.programs.program import Exit, Program
from portkey_migrate.lab.storage import volumes
from portkey_migrate.lab.storage.exports import Repository, ResticError, Snapshot, find

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

#: Seconds for a file and for a byte (measured with 0.18.1: 20,001 files with 350 MB were saved in 3.7 s, and restored and compared in 5.4 s).
_SAVE, _RESTORE = (1e-4, 5e-9), (1.2e-4, 8e-9)
#: The part of the time that is left if nothing has changed.
_AGAIN = {"backup": 0.35, "restore": 0.5}
_START = 0.5


class Restic(Program):
    def __init__(self, cluster: str, pod: Object, arguments: Sequence[str]) -> None:
        super().__init__(cluster, pod, arguments)
        self.ends = 0.0
        self.seconds = 0.0
        self.writes = False  # whether it has begun to write into the volume

    def step(self, world: Simulation, now: float) -> float | Exit | None:
        try:
            if not self.ends:
                self._begin(world, now)
            if now < self.ends:
                self._write(
                    message_type="status",
                    total_bytes=self.size[1],
                    bytes_done=int(self.size[1] * (1 - (self.ends - now) / self.seconds)),
                    seconds_remaining=int(self.ends - now),
                )
                return min(self.ends, now + max(1.0, self.seconds / 20))
            (self._saved if self.options.command == "backup" else self._restored)(world)
        except ResticError as error:
            self.stop(world)
            self._write(message_type="exit_error", code=error.code, message=error.message)
            return Exit(error.code)
        return Exit(0)

    def stop(self, world: Simulation) -> None:
        """A volume whose restore was interrupted holds a part of the files."""
        if self.writes:
            volumes.end_copy(world, self.data, 0.5)
            self.writes = False

    def _begin(self, world: Simulation, now: float) -> None:
        self.options = _parser().parse_args(self.arguments)
        self.repository = self._open(world)
        folder = self.options.place if self.options.command == "backup" else self.options.target
        if self.options.command == "restore" and ":" not in self.options.place:  # the whole snapshot, which has the folder /volume
            folder += "/volume"
        self.data = volumes.mounted_at(world, self.cluster, self.pod, folder)
        volume = part_of(world.environment.facts, self.pod).get("volume") or {}
        self.size: tuple[int, int] = (volume.get("files", 1000), volume.get("bytes", 50_000_000))
        rates = _SAVE if self.options.command == "backup" else _RESTORE
        self.seconds = (_START + self.size[0] * rates[0] + self.size[1] * rates[1]) * world.exports.slowness
        if self.options.command == "backup":
            if not self.options.force and any(one.host == self.options.host for one in self.repository.snapshots):
                self.seconds *= _AGAIN["backup"]
            self.content = volumes.content(world, self.data)
        else:
            self.snapshot = find(self.repository, self.options.place.partition(":")[0])
            self.is_unchanged = bool(self.snapshot.content) and volumes.content(world, self.data) == self.snapshot.content
            if volumes.content(world, self.data):
                self.seconds *= _AGAIN["restore"]
            volumes.begin_copy(world, self.data, (self.cluster, self.pod["spec"]["nodeName"]))
            self.writes = True
        self.ends = now + self.seconds

    def _open(self, world: Simulation) -> Repository:
        """The repository that the Secret of the Pod names."""
        secret = next(one["secretRef"]["name"] for container in self.pod["spec"]["containers"] for one in container["envFrom"])
        data = (world.store.get(self.cluster, "Secret", self.pod["metadata"]["namespace"], secret) or {}).get("data", {})
        address, password = (base64.b64decode(data.get(f"RESTIC_{key}", "")).decode() for key in ("REPOSITORY", "PASSWORD"))
        return world.exports.open(world, address, password)

    def _saved(self, world: Simulation) -> None:
        one = Snapshot("", self.options.host, self.options.tag, world.now, self.seconds, *self.size, self.content)
        one = world.exports.save(world, self.repository, one)
        files, size = self.size
        times = {"backup_start": timestamp(world.now - self.seconds), "backup_end": timestamp(world.now)}
        self._write(message_type="summary", total_files_processed=files, total_bytes_processed=size, snapshot_id=one.id, **times)

    def _restored(self, world: Simulation) -> None:
        if world.exports.damaged:
            error = {"message": f"Unexpected content in {self.options.target}/volume/data, starting at offset 0"}
            self._write(message_type="error", error=error, during="restore", item="/volume/data")
            raise ResticError(1, "There were 1 errors\n")
        volumes.end_copy(world, self.data, 1.0, content=self.snapshot.content, is_whole=True)
        self.writes = False
        skipped_files, skipped_bytes = self.size if self.is_unchanged else (0, 0)
        files, size = self.size[0] - skipped_files + 1, self.size[1] - skipped_bytes  # with the folder of the volume
        counters = {"total_files": files, "files_restored": files, "files_skipped": skipped_files}
        counters |= {"total_bytes": size, "bytes_restored": size, "bytes_skipped": skipped_bytes}
        self._write(message_type="summary", **{name: number for name, number in counters.items() if number})

    def _write(self, **fields: Any) -> None:
        self.log.append(json.dumps(fields, separators=(",", ":")))


def _parser() -> Any:
    parser = argparse.ArgumentParser(prog="restic", exit_on_error=False)
    parser.add_argument("--json", action="store_true")
    commands = parser.add_subparsers(dest="command", required=True)
    backup, restore = commands.add_parser("backup"), commands.add_parser("restore")
    backup.add_argument("place")
    backup.add_argument("--host", required=True)
    backup.add_argument("--tag", required=True)
    backup.add_argument("--force", action="store_true")
    restore.add_argument("place")
    restore.add_argument("--sparse", action="store_true")
    restore.add_argument("--exclude-xattr")
    restore.add_argument("--target", required=True)
    restore.add_argument("--delete", action="store_true")
    restore.add_argument("--verify", action="store_true")
    return parser
