"""Reads which files a container has written outside of its persistent volumes (facts/kubernetes#files-that-end-with-a-pod)."""

import re
import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from importlib.resources import files
from typing import Any, NamedTuple

from portkey_migrate.core.cluster.conditions import condition_of
from portkey_migrate.core.cluster.context import Context, is_node_ready
from portkey_migrate.core.cluster.programs import Program, programs_of, running_programs
from portkey_migrate.core.cluster.workloads import container_statuses, owner_of
from portkey_migrate.core.model import value_at
from portkey_migrate.data.databases.servers import problem_in
from portkey_migrate.inspection.workloads.in_containers import exec_in, live_entries
from portkey_migrate.systems.kube.clients import KUBECTL

EMPTY_DIR, IMAGE_VOLUME, OWN_FILES = "emptyDir", "volume of the image", "container's own files"
_TIMEOUT = 60.0  # seconds
_REPORT_DELAY = 30  # seconds for which a container can run before the start that its status names
_SHORTEST_START, _LONGEST_START = 10, 300  # seconds


class File(NamedTuple):
    path: str
    size: int  # bytes
    written: float  # seconds since 1970


class Mount(NamedTuple):
    folder: str
    kind: str = ""  # "": it outlasts the Pod, or Kubernetes fills it
    volume: str = ""  # the name of an emptyDir


class Search(NamedTuple):
    """Patterns that keep the list of a container's files short."""

    unsearched: Sequence[str]  # folders
    skipped: Sequence[str]  # folders of which only `databases` are listed
    databases: Sequence[str]  # names


def is_within(path: str, folder: str) -> bool:
    return f"{path}/".startswith(f"{folder.rstrip('/')}/")


@dataclass
class Container:
    side: str
    pod: Mapping[str, Any]
    program: Program
    files: list[File] = field(default_factory=list)
    unreadable: list[str] = field(default_factory=list)  # folders
    named_after_pod: list[str] = field(default_factory=list)  # folders in its claims, where the next Pod will not look
    has_access: bool = True  # False: the role or this computer keeps `migrate` out, whatever the Pod is like
    role_lacks_exec: bool = False  # RBAC has refused. An admission policy can refuse too, and no role helps against that
    was_asked: bool = False  # it runs, on a node that is ready
    has_answered: bool = False  # a shell has run in it
    problem: str = ""  # why `files` is not complete

    def __post_init__(self) -> None:
        self.spec = self.program.spec
        self.namespace: str = self.pod["metadata"]["namespace"]
        self.pod_name: str = self.pod["metadata"]["name"]
        self.workload = owner_of(self.pod)[1] or self.pod_name
        self.started = _seconds(value_at(_state(self.pod, self.spec), "running.startedAt"))
        ending = {volume["name"] for volume in self.pod["spec"].get("volumes") or () if volume.keys() & {"emptyDir", "ephemeral"}}
        self.mounts = {"/": Mount("/", OWN_FILES)}
        for mount in self.spec.get("volumeMounts") or ():
            folder, is_written = f"/{mount['mountPath'].strip('/')}", mount["name"] in ending and not mount.get("readOnly")
            self.mounts[folder] = Mount(folder, EMPTY_DIR, mount["name"]) if is_written else Mount(folder)
        self.empty_dirs = [mount for mount in self.mounts.values() if mount.kind == EMPTY_DIR]
        claims = {volume["name"] for volume in self.pod["spec"].get("volumes") or () if "persistentVolumeClaim" in volume}
        self.claim_mounts = [mount for mount in self.spec.get("volumeMounts") or () if mount["name"] in claims]
        ready = condition_of(self.pod, "Ready")
        start_up = _seconds(ready.get("lastTransitionTime")) - self.started if ready else 0
        self._end_of_start = self.started + _SHORTEST_START + min(max(start_up, 0), _LONGEST_START)

    def in_container(self, context: Context, other: str = "") -> list[str]:
        """How a command begins that runs in this container, or in another one of its Pod."""
        return exec_in(context, self.side, self.pod, other or self.spec["name"])

    def mount_of(self, path: str) -> Mount:
        while path not in self.mounts:
            path = path.rpartition("/")[0] or "/"
        return self.mounts[path]

    def users_of(self, mount: Mount) -> list[Program]:
        """The containers of the Pod that mount an emptyDir."""
        programs = programs_of(self.pod["spec"])
        return [program for program in programs if any(used["name"] == mount.volume for used in program.spec.get("volumeMounts") or ())]

    def is_from_start(self, file: File) -> bool:
        """Whether a file has not changed since the container became ready. Then the next start probably writes it again."""
        return self.started - _REPORT_DELAY <= file.written <= self._end_of_start

    def read(self, context: Context, search: Search) -> None:
        """Fills `files`, and completes `mounts`."""
        command = [*self.in_container(context), *_script("list_files", *self._arguments(search))]
        result = context.run(command, _TIMEOUT)
        self.role_lacks_exec = 'resource "pods/exec"' in result.stderr
        self.has_access = not ("forbidden" in result.stderr.lower() or KUBECTL.is_missing(result.stderr))
        if result.code == 1 and self.has_access:  # the status of `kubectl` for a lost connection too
            result = context.run(command, _TIMEOUT)
        self.was_asked = True
        self.has_answered = bool(result.stdout)
        self._take(result.stdout)
        self.unreadable = re.findall(r"^find: '?\.?(/.*?)'?: Permission denied", result.stderr, re.MULTILINE)
        if re.search(r"executable file.*not found", result.stderr):
            self.problem = "its image has no shell"
        elif not result.stdout.endswith("listed\n"):
            self.problem = problem_in(result.stderr) if result.code else "the list of its files is cut off"

    def read_from_node(self, run_as_root: Callable[[str], str], search: Search) -> None:
        """Does the same with the node's programs, after `read` has failed."""
        listing = run_as_root(shlex.join(_script("from_node", self.pod["metadata"]["uid"], self.spec["name"], *self._arguments(search))))
        if listing.endswith("listed\n"):
            self._take(listing)
            self.problem = ""
            self.unreadable = []

    def _arguments(self, search: Search) -> list[str]:
        lasting = [mount.folder for mount in self.mounts.values() if not mount.kind]
        lists = ([mount.folder for mount in self.empty_dirs], [*lasting, *search.unsearched], search.skipped, search.databases, self._passed_on())
        return [str(int(self.started)), *map("\n".join, lists), self.pod_name]

    def _take(self, listing: str) -> None:
        for kind, folder in re.findall(r"^(mount|image-volume) (/.*)", listing, re.MULTILINE):
            self.mounts.setdefault(folder, Mount(folder, IMAGE_VOLUME if kind == "image-volume" else ""))
        lines = re.findall(r"^file (\d+) (\d+) \.?(/.*)", listing, re.MULTILINE)
        listed = {path: File(path, int(size), int(written)) for size, written, path in lines}
        self.files = [file for file in listed.values() if self._would_be_lost(file)]
        self.named_after_pod = re.findall(r"^named \.?(/.*)", listing, re.MULTILINE)

    def _passed_on(self) -> list[str]:
        """The folders of the claims that a Pod with another name gets next."""
        mounts = self.claim_mounts if owner_of(self.pod)[0] in ("Deployment", "DaemonSet") else ()
        return [f"/{mount['mountPath'].strip('/')}" for mount in mounts if not mount.get("readOnly")]

    def _would_be_lost(self, file: File) -> bool:
        """A new Pod gets again what has come with the image or from an init container."""
        mount = self.mount_of(file.path)
        if mount.kind != EMPTY_DIR:
            return bool(mount.kind) and file.written >= self.started - _REPORT_DELAY
        runs = [run for user in self.users_of(mount) if user.is_init and (run := _state(self.pod, user.spec).get("terminated"))]
        if runs and file.written < _seconds(self.pod["metadata"]["creationTimestamp"]):  # unpacked or copied with its time
            return False
        # Not all that is older than their end: init containers run again when the node has restarted.
        return not any(_seconds(run["startedAt"]) - _REPORT_DELAY <= file.written <= _seconds(run["finishedAt"]) for run in runs)


def _script(*arguments: str) -> list[str]:
    return ["sh", "-c", files(__package__).joinpath("list_files.sh").read_text(), "sh", *arguments]


def containers_of(context: Context, side: str, pod: Mapping[str, Any]) -> Iterator[Container]:
    """The containers of a Pod that can have files. One that cannot be asked has a `problem`."""
    if value_at(pod, "status.phase") != "Running" or "deletionTimestamp" in pod["metadata"] or owner_of(pod)[0] in ("Job", "CronJob"):
        return
    for program in running_programs(pod["spec"], live_entries(context, side, pod["metadata"]["namespace"])):
        container = Container(side, pod, program)
        if not container.started:
            container.problem = "it is not running"
        elif not any(node["metadata"]["name"] == pod["spec"]["nodeName"] and is_node_ready(node) for node in context.list(side, "Node")):
            container.problem = "its node is not ready"
        if container.started or container.empty_dirs:
            yield container


def _state(pod: Mapping[str, Any], spec: Mapping[str, Any]) -> Mapping[str, Any]:
    return next((status.get("state") or {} for status in container_statuses(pod) if status["name"] == spec["name"]), {})


def _seconds(time: str | None) -> float:
    return datetime.fromisoformat(time).timestamp() if time else 0.0
