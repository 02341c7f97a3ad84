"""The program that copies a volume to the other cluster: a receiver in one Pod, a sender in another.

It has the arguments, log lines and exit statuses of the real one. The sender drives both. What the volume contains when a pass begins is on the other
side when the pass ends, and until then the target holds an unfinished copy.

Reproduces facts/simplifications#copies-of-volumes.
"""

from __future__ import annotations

import argparse
import hashlib
import json
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NamedTuple, cast

from portkey_migrate.lab.app_facts import part_of
from portkey_migrate.lab.controllers import items_at
from portkey_migrate.lab.controllers.volumes import node_ip
from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.network.connections import connect
from portkey_migrate.lab.programs import Exit, Object, Program
from portkey_migrate.lab.storage import copied_data
from portkey_migrate.lab.storage.folders import folders
from portkey_migrate.lab.storage.records import Records

if TYPE_CHECKING:
    from portkey_migrate.lab.controllers.containers import Containers
    from portkey_migrate.lab.world import Simulation

FAILED, WRONG_ARGUMENTS, NO_CONNECTION = 1, 2, 3
_LINES = 20  # the most lines about the progress of one phase
#: Seconds for a file and for a byte (measured: 20,147 files with 354 MB were copied in 11 s and compared in 6.6 s).
_COPY, _COMPARE = (4e-4, 8.3e-9), (2e-4, 7.3e-9)
#: How much of a volume a pass has to copy again if the one before it is complete, and to read again if that one has compared all files.
_CHANGED = 0.01


class Size(NamedTuple):
    files: int
    bytes: int

    def seconds(self, rates: tuple[float, float]) -> float:
        return self.files * rates[0] + self.bytes * rates[1]


class Main(Program):
    def __init__(self, cluster: str, pod: Object, arguments: Sequence[str]) -> None:
        super().__init__(cluster, pod, arguments)
        self.options: Any = None
        self.patient_until = 0.0
        self.receiver: Main | None = None  # sender: the process to which it is connected
        self.content: Records = ()  # sender: what the volume contained when the pass began
        self.phase, self.began, self.ends = "", 0.0, 0.0

    def step(self, world: Simulation, now: float) -> float | Exit | None:
        if self.options is None:
            try:
                self.options = _parser().parse_args(self.arguments)
            except (argparse.ArgumentError, SystemExit):
                return Exit(WRONG_ARGUMENTS)
            if problem := self._problem(world):
                return self._failed(problem)
            if self.options.side == "restore":
                copied_data.restore(world, self.data)
                self._write(phase="restored", kept={})
                return Exit(0)
            if self.options.side == "receive":
                self._write(phase="listen", port=self.options.port)
            self.patient_until = now + self.options.patience
        if self.options.side == "receive":
            return None
        if self.receiver is not None and not self._is_alive(world, self.receiver):
            self._disconnect(world)
            self._write(warning=f"No connection to {self.options.to}: the other side has closed the connection. Trying again")
        return self._connect(world, now) if self.receiver is None else self._copy(world, now)

    def stop(self, world: Simulation) -> None:
        if self.receiver is not None:
            self._disconnect(world)

    # ---- both sides ----

    @property
    def data(self) -> str:
        """The folder or image that is mounted at `--folder`."""
        return self._data

    def _problem(self, world: Simulation) -> str:
        self._data = copied_data.mounted_at(world, self.cluster, self.pod, self.options.folder)
        if not self._data:
            return f"No such file or directory: '{self.options.folder}'"
        if not self._key(world):
            return f"No such file or directory: '{self.options.key}'"
        if self.options.side == "send" and self._data in copied_data.unfinished(world):
            return "This volume holds an unfinished copy, so it cannot be the source of another one. Finish the copy to it first"
        return ""

    def _key(self, world: Simulation) -> str:
        """The value of the Secret that is mounted at `--key`."""
        folder, _, name = self.options.key.rpartition("/")
        for mount in (one for container in self.pod["spec"]["containers"] for one in container.get("volumeMounts", ())):
            volume: Object = next((one for one in items_at(self.pod, "spec", "volumes") if one["name"] == mount["name"]), {})
            if mount["mountPath"].rstrip("/") in (folder, self.options.key) and "secret" in volume:
                secret = world.store.get(self.cluster, "Secret", self.pod["metadata"]["namespace"], volume["secret"]["secretName"])
                return str((secret or {}).get("data", {}).get(name, ""))
        return ""

    def _write(self, **fields: Any) -> None:
        self.log.append(json.dumps(fields))

    def _failed(self, message: str, status: int = FAILED) -> Exit:
        self._write(error=message)
        return Exit(status)

    # ---- the sender ----

    def _connect(self, world: Simulation, now: float) -> float | Exit | None:
        host, _, port = self.options.to.rpartition(":")
        found = connect(world, self.cluster, node_ip(world, self.cluster, self.pod["spec"]["nodeName"]), host, int(port))
        other = None if found is None else _containers(world, found.cluster).processes.get(found.pod["metadata"]["uid"])
        if not isinstance(other, Main) or other.options is None or other.options.side != "receive":
            if now >= self.patient_until:
                return self._failed(f"No connection: {self.options.to} refused it", NO_CONNECTION)
            self._write(warning=f"No connection to {self.options.to}: Connection refused. Trying again")
            return now + 1.0
        if other._key(world) != self._key(world):  # noqa: SLF001 (a process of the same program)
            other._write(warning="A connection was refused, because the other side has another key")  # noqa: SLF001 (as above)
            return self._failed(f"The program at {self.options.to} has another key")
        self.receiver, self.patient_until = other, now + self.options.patience
        self.content = copied_data.content(world, self.data)
        if not self.content and copied_data.content(world, other.data) and not self.options.allow_empty:
            return self._failed("The source is empty, but this volume holds files and folders. Nothing was deleted")
        if self.options.keep:
            copied_data.keep(world, other.data)
        arrived = copied_data.begin(world, other.data, (other.cluster, other.pod["spec"]["nodeName"]))
        self._begin(now, "send", max(1.0 - arrived, _CHANGED) * self._size(world).seconds(_COPY))
        return now

    def _copy(self, world: Simulation, now: float) -> float | Exit | None:
        self._progress(world, now)
        if now < self.ends:
            return min(self.ends, now + max(1.0, (self.ends - self.began) / _LINES))
        if self.phase == "send" and (self.options.last or self.options.compare):
            assert self.receiver is not None  # noqa: S101 (a pass has one)
            is_known = self.options.since_mark or self.receiver.data in folders(world).compared
            self._begin(now, "compare", (_CHANGED if is_known else 1.0) * self._size(world).seconds(_COMPARE))
            return now
        return self._end_pass(world)

    def _end_pass(self, world: Simulation) -> Exit:
        receiver = self.receiver
        assert receiver is not None  # noqa: S101 (a pass has one)
        if self.options.last and copied_data.content(world, self.data) != self.content:
            self._disconnect(world)
            return self._failed("'data' has changed during the last pass. Something still writes to the volume")
        if self.options.compare:
            folders(world).compared.add(receiver.data)
        copied_data.end(world, receiver.data, 1.0, content=self.content, is_whole=self.options.last)
        whole = hashlib.sha256(repr(self.content).encode()).hexdigest() if self.options.last else None
        size = self._size(world)
        for side in (self, receiver):
            side._write(  # noqa: SLF001 (as above)
                phase="done", **{"pass": "last" if self.options.last else "first"}, entries=size.files, bytes=size.bytes, sha256=whole
            )
        self.receiver = None
        return Exit(0)

    def _disconnect(self, world: Simulation) -> None:
        """What has arrived stays, and is not sent again."""
        assert self.receiver is not None  # noqa: S101 (only while it is connected)
        passed = (world.now - self.began) / (self.ends - self.began) if self.phase == "send" and self.ends > self.began else 1.0
        copied_data.end(world, self.receiver.data, min(passed, 1.0))
        self.receiver = None

    def _is_alive(self, world: Simulation, other: Main) -> bool:
        uid, node = other.pod["metadata"]["uid"], other.pod["spec"]["nodeName"]
        return _containers(world, other.cluster).processes.get(uid) is other and environment_of(world).runs_containers(other.cluster, node)

    def _begin(self, now: float, phase: str, seconds: float) -> None:
        self.phase, self.began, self.ends = phase, now, now + seconds

    def _progress(self, world: Simulation, now: float) -> None:
        size, passed = self._size(world), min((now - self.began) / max(self.ends - self.began, 1e-9), 1.0)
        copied = round(size.bytes * passed)
        rate = round(copied / (now - self.began)) if now > self.began else 0
        fields = {"files": round(size.files * passed), "files_total": size.files, "bytes": copied, "bytes_total": size.bytes, "rate": rate}
        self._write(phase=self.phase, **fields, seconds_left=round(self.ends - now) if rate else None)

    def _size(self, world: Simulation) -> Size:
        """What the world's file says about the app's volume."""
        volume = part_of(environment_of(world).facts, self.pod).get("volume") or {}
        return Size(volume.get("files", 1000), volume.get("bytes", 50_000_000))


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="volume_copy", exit_on_error=False)
    parser.add_argument("--folder", required=True)
    parser.add_argument("--key", required=True)
    sides = parser.add_subparsers(dest="side", required=True)
    receiver, sender = sides.add_parser("receive"), sides.add_parser("send")
    receiver.add_argument("--port", type=int, default=8474)
    receiver.set_defaults(patience=0.0)
    sender.add_argument("--to", required=True)
    sender.add_argument("--last", action="store_true")
    sender.add_argument("--compare", action="store_true")
    sender.add_argument("--allow-empty", action="store_true")
    for option in ("--keep", "--mark", "--expect"):  # the lab's volumes have no marks, and none is refused
        sender.add_argument(option)
    sender.add_argument("--since-mark", action="store_true")
    sides.add_parser("restore")
    sender.add_argument("--patience", type=float, default=300.0)
    return parser


def _containers(world: Simulation, cluster: str) -> Containers:
    return cast("Containers", world.controllers[f"{cluster}/containers"])
