"""The program that copies a volume to the other cluster: a receiver in one Pod, a sender in another.

It has the arguments, requests and log lines of the real one. The sender drives both. What the volume contains when a pass begins is on the other
side when the pass ends, and until the last one the target holds an unfinished copy. `send` makes one pass and ends: the recorded moves of earlier
releases have such Pods.

Reproduces facts/simplifications#copies-of-volumes.
"""

import argparse
import hashlib
import json
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NamedTuple, cast

from portkey_migrate.lab.app_facts import part_of
from portkey_migrate.lab.controllers.controller import items_at
from portkey_migrate.lab.network.connections import connect
from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.programs.program import Exit, Program
from portkey_migrate.lab.storage import volumes
from portkey_migrate.lab.storage.records import Records
from portkey_migrate.lab.storage.volumes import node_ip

if TYPE_CHECKING:
    from portkey_migrate.lab.programs.containers import Containers
    from portkey_migrate.lab.world import Simulation

FAILED, WRONG_ARGUMENTS, NO_CONNECTION = 1, 2, 3
_LINES = 20  # the most lines about the progress of one phase
#: Seconds for a file and for a byte (measured: 20,147 files with 354 MB were copied in 11 s and compared in 6.6 s).
_COPY, _COMPARE = (4e-4, 8.3e-9), (2e-4, 7.3e-9)
#: How much of a volume a pass has to copy again if the one before it is complete, and to read again if that one has compared all files.
_CHANGED = 0.01
_REQUEST, _DELIVERY = "portkey-migrate.io/pass", 0.15  # the annotation, and the seconds until the kubelet has written it to its file
_KEPT_IS_MISSING = "The unfinished copy keeps files in a folder of another volume, which is not mounted"
_RETURN_PATIENCE = 30.0  # seconds


class Size(NamedTuple):
    files: int
    bytes: int

    def seconds(self, rates: tuple[float, float]) -> float:
        return self.files * rates[0] + self.bytes * rates[1]


class VolumeCopy(Program):
    def __init__(self, cluster: str, pod: Object, arguments: Sequence[str]) -> None:
        super().__init__(cluster, pod, arguments)
        self.options: Any = None
        self.data = ""  # the folder or image that is mounted at `--folder`
        self.request: Object = {}  # sender: the pass that it makes, or has made last
        self.is_busy = self.has_index = False
        self.asked_at = self.patient_until = 0.0
        self.receiver: VolumeCopy | None = None  # sender: the process to which it is connected
        self.content: Records = ()  # sender: what the volume contained when the pass began
        self.phase, self.began, self.ends = "", 0.0, 0.0

    def step(self, world: Simulation, now: float) -> float | Exit | None:
        if self.options is None and (ended := self._start(world)) is not None:
            return ended
        if self.options.side == "receive":
            return None
        if (request := self._current_request(world)) != self.request:
            self.stop(world)
            self.request, self.is_busy, self.asked_at = request, bool(request), now + _DELIVERY
            self.patient_until = now + request.get("patience", 300.0)
        if not self.is_busy:
            return self._wait(now)
        if now < self.asked_at:
            return self.asked_at
        if self.receiver is not None and not self._is_alive(world, self.receiver):
            self._disconnect(world)
            self._write(
                warning=f"No connection to {self.request['to']}: the other side has closed the connection. Trying again", reason="no-connection"
            )
        return self._connect(world, now) if self.receiver is None else self._copy(world, now)

    def _start(self, world: Simulation) -> Exit | None:
        try:
            self.options = _parser().parse_args(self.arguments)
        except argparse.ArgumentError, SystemExit:
            return Exit(WRONG_ARGUMENTS)
        problem = self._problem(world)
        if not problem and self.options.side == "restore":
            if self._lacks_kept_files(world):
                self._write(error=_KEPT_IS_MISSING, reason="kept-is-missing")
                return Exit(FAILED)
            if volumes.restore(world, self.data):
                self._write(phase="restored", **self._end_keeping(world))
                return Exit(0)
            problem = "The unfinished copy has not kept the earlier files"
        if problem:
            self._write(error=problem)
            return Exit(FAILED)
        if self.options.side == "receive":
            self._write(phase="listen", port=self.options.port)
        return None

    def stop(self, world: Simulation) -> None:
        if self.receiver is not None:
            self._disconnect(world)

    # ---- both sides ----

    def _problem(self, world: Simulation) -> str:
        self.data = volumes.mounted_at(world, self.cluster, self.pod, self.options.folder)
        if not self.data:
            return f"No such file or directory: '{self.options.folder}'"
        if not self._key(world):
            return f"No such file or directory: '{self.options.key}'"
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

    def _place(self, world: Simulation, option: str) -> str:
        """The volume at `--store` or `--keep-in`, or ""."""
        path = getattr(self.options, option, None)
        return volumes.mounted_at(world, self.cluster, self.pod, path) if path else ""

    def _lacks_kept_files(self, world: Simulation) -> bool:
        return not world.folders.keeping.get(self.data, set()) <= {self.data, self._place(world, "store"), self._place(world, "keep_in")}

    def _end_keeping(self, world: Simulation) -> Object:
        """The fields of the last line. Apps in the lab only add files, unless the world says that they replace some."""
        places = world.folders.keeping.pop(self.data, set())
        if not world.folders.apps_replace_files:
            places = set()
        world.folders.with_kept_files |= places
        store = self._place(world, "store")
        fields: Object = {"store_is_empty": store not in world.folders.with_kept_files} if store else {}
        folders = [self.options.store] if store in world.folders.with_kept_files else []
        folders += [".portkey-migrate-kept-lab.tar"] if self.data in places else []
        kept = [{"folder": folder, "files": 1, "bytes": 4096} for folder in folders]
        return {**fields, "kept": kept[0], "also_kept": kept[1:]} if kept else fields

    def _write(self, **fields: Any) -> None:
        self.log.append(json.dumps({**({"id": self.request["id"]} if "id" in self.request else {}), **fields}))

    # ---- the sender ----

    def _current_request(self, world: Simulation) -> Object:
        options = self.options
        if options.side == "send":
            return {**vars(options), "pass": "last" if options.last else "early"}
        metadata = self.pod["metadata"]
        pod = world.store.get(self.cluster, "Pod", metadata["namespace"], metadata["name"]) or self.pod
        return cast("Object", json.loads(pod["metadata"].get("annotations", {}).get(_REQUEST) or "{}"))

    def _wait(self, now: float) -> float | Exit | None:
        """For the next request."""
        if not self.options.idle:
            return None
        self.ends = self.ends or now  # it has started without a request
        return Exit(0) if now >= self.ends + self.options.idle else self.ends + self.options.idle

    def _end_request(self, now: float, status: int) -> float | Exit:
        self.is_busy, self.ends = False, now
        return Exit(status) if self.options.side == "send" else now

    def _failed(self, now: float, message: str, reason: str = "failed") -> float | Exit:
        self._write(error=message, reason=reason)
        return self._end_request(now, NO_CONNECTION if reason == "no-connection" else FAILED)

    def _connect(self, world: Simulation, now: float) -> float | Exit | None:
        if self.data in world.folders.unfinished:
            return self._failed(now, "This volume holds an unfinished copy, so it cannot be the source of another one", "unfinished-source")
        address = self.request["to"]
        host, _, port = address.rpartition(":")
        found = connect(world, self.cluster, node_ip(world, self.cluster, self.pod["spec"]["nodeName"]), host, int(port))
        other = None if found is None else _containers(world, found.cluster).processes.get(found.pod["metadata"]["uid"])
        if not isinstance(other, VolumeCopy) or other.options is None or other.options.side != "receive":
            if now >= self.patient_until:
                return self._failed(now, f"No connection: {address} refused it", "no-connection")
            self._write(warning=f"No connection to {address}: Connection refused. Trying again", reason="no-connection")
            return now + 1.0
        if other._key(world) != self._key(world):  # noqa: SLF001 (a process of the same program)
            other._write(warning="A connection was refused, because the other side has another key")  # noqa: SLF001 (a process of the same program)
            return self._failed(now, f"The program at {address} has another key")
        return self._begin_pass(world, now, other)

    def _begin_pass(self, world: Simulation, now: float, receiver: VolumeCopy) -> float | Exit:
        self.content = volumes.content(world, self.data)
        if not self.content and volumes.content(world, receiver.data) and not self.request.get("allow_empty"):
            return self._failed(now, "The source is empty, but this volume holds files and directories. Nothing was deleted", "source-is-empty")
        if receiver._lacks_kept_files(world) and not self.request.get("discard"):
            return self._failed(now, _KEPT_IS_MISSING, "kept-is-missing")
        self.receiver, self.asked_at, self.patient_until = receiver, now, now + self.request.get("patience", 300.0)
        if self.request.get("discard"):
            world.folders.before_copy.pop(receiver.data, None)
            world.folders.keeping.pop(receiver.data, None)
        elif self.request.get("keep"):  # what it replaces, from its first pass on
            world.folders.before_copy.setdefault(receiver.data, volumes.content(world, receiver.data))
            place = receiver._place(world, "keep_in") or receiver.data
            world.folders.keeping.setdefault(receiver.data, set()).add(place)
        arrived = volumes.begin_copy(world, receiver.data, (receiver.cluster, receiver.pod["spec"]["nodeName"]))
        self.has_index = self.has_index or (self.options.side == "serve" and not arrived)  # it computes the checksums of what it sends
        self._begin(now, "send", world.folders.scan_seconds + max(1.0 - arrived, _CHANGED) * self._size(world).seconds(_COPY))
        return now

    def _copy(self, world: Simulation, now: float) -> float | Exit | None:
        self._progress(world, now)
        if now < self.ends:
            return min(self.ends, now + max(1.0, (self.ends - self.began) / _LINES))
        if self.phase == "send" and (self.options.side == "serve" or self.options.last or self.options.compare):
            assert self.receiver is not None  # noqa: S101 (a pass has one)
            is_known = self.has_index or self.request.get("since_mark") or self.receiver.data in world.folders.compared
            self._begin(now, "compare", (_CHANGED if is_known else 1.0) * self._size(world).seconds(_COMPARE))
            return now
        if self._why_no_return(world) and now < self.ends + _RETURN_PATIENCE:
            return now + 0.5
        return self._end_pass(world, now)

    def _why_no_return(self, world: Simulation) -> str:
        if not (port := self.request.get("return_port")) or self.receiver is None:
            return ""
        host = node_ip(world, self.cluster, self.pod["spec"]["nodeName"])
        caller = node_ip(world, self.receiver.cluster, self.receiver.pod["spec"]["nodeName"])
        found = connect(world, self.receiver.cluster, caller, host, port)
        is_reached = found is not None and found.pod["metadata"]["uid"] == self.pod["metadata"]["uid"]
        return "" if is_reached else f"No connection to {host}:{port}: Connection refused"

    def _end_pass(self, world: Simulation, now: float) -> float | Exit:
        receiver, is_last = self.receiver, self.request["pass"] == "last"  # noqa: S105 (a pass is no password)
        assert receiver is not None  # noqa: S101 (a pass has one)
        if is_last and volumes.content(world, self.data) != self.content:
            self._disconnect(world)
            return self._failed(now, "'data' has changed during the last pass. Something still writes to the volume", "still-written")
        if self.request.get("compare"):
            world.folders.compared.add(receiver.data)
        volumes.end_copy(world, receiver.data, 1.0, content=self.content, is_whole=is_last)
        whole = hashlib.sha256(repr(self.content).encode()).hexdigest() if is_last else None
        no_return = self.request.get("no_return") or self._why_no_return(world)
        more = receiver._end_keeping(world) if is_last else {"no_return": no_return}  # noqa: SLF001 (a process of the same program)
        size, self.receiver, self.has_index = self._size(world), None, True
        figures = {"pass": self.request["pass"], "entries": size.files, "bytes": size.bytes, "seconds": round(now - self.asked_at, 2)}
        for side in (self, receiver):
            side._write(phase="done", **figures, sha256=whole, **more)  # noqa: SLF001 (a process of the same program)
        if is_last and self.request.get("seal"):
            _containers(world, receiver.cluster).end_process(world, receiver.pod, 0)
        return self._end_request(now, 0)

    def _disconnect(self, world: Simulation) -> None:
        """What has arrived stays, and is not sent again."""
        assert self.receiver is not None  # noqa: S101 (only while it is connected)
        passed = (world.now - self.began) / (self.ends - self.began) if self.phase == "send" and self.ends > self.began else 1.0
        volumes.end_copy(world, self.receiver.data, min(passed, 1.0))
        self.receiver = None

    def _is_alive(self, world: Simulation, other: VolumeCopy) -> bool:
        uid, node = other.pod["metadata"]["uid"], other.pod["spec"]["nodeName"]
        return _containers(world, other.cluster).processes.get(uid) is other and world.environment.runs_containers(other.cluster, node)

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
        volume = part_of(world.environment.facts, self.pod).get("volume") or {}
        return Size(volume.get("files", 1000), volume.get("bytes", 50_000_000))


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="volume_copy", exit_on_error=False)
    parser.add_argument("--folder", required=True)
    parser.add_argument("--key", required=True)
    parser.add_argument("--state")
    sides = parser.add_subparsers(dest="side", required=True)
    receiver, server, sender, restore = (sides.add_parser(side) for side in ("receive", "serve", "send", "restore"))
    receiver.add_argument("--port", type=int, default=8474)
    for writer in (receiver, restore):
        writer.add_argument("--keep-in")
        writer.add_argument("--store")
    server.add_argument("--request", required=True)
    server.add_argument("--idle", type=float, default=0.0)
    sender.add_argument("--to", required=True)
    sender.add_argument("--last", action="store_true")
    sender.add_argument("--compare", action="store_true")
    sender.add_argument("--allow-empty", action="store_true")
    for option in ("--keep", "--mark", "--expect"):  # the lab's volumes have no marks, and none is refused
        sender.add_argument(option)
    sender.add_argument("--since-mark", action="store_true")
    sender.add_argument("--patience", type=float, default=300.0)
    return parser


def _containers(world: Simulation, cluster: str) -> Containers:
    return cast("Containers", world.controllers[f"{cluster}/containers"])
