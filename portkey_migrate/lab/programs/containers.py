"""Runs the programs in their Pods: start, log, exit status and restart.

Reproduces facts/kubernetes#image-pulls, facts/kubernetes#container-logs, facts/kubernetes#pods-that-end and facts/simplifications#workloads.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from portkey_migrate.lab.controllers.controller import Controller, Key, ended, exit_state, is_active, key_of
from portkey_migrate.lab.objects.store import Object, timestamp
from portkey_migrate.lab.programs.program import Exit, Program, words_of
from portkey_migrate.lab.programs.restic import Restic
from portkey_migrate.lab.programs.volume_copy import VolumeCopy

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

# ---- image pulls ----
# The command of a Pod that only makes its node pull images. No image has it, so the container cannot start.

_START_ERROR = 128


class PullOnly(Program):
    def step(self, world: Simulation, now: float) -> Exit:
        return Exit(_START_ERROR)


# ---- containers ----

#: The pause before a restart: 10 s, doubled each time, at most 5 minutes.
_FIRST_PAUSE, _LONGEST_PAUSE = 10.0, 300.0
PROGRAMS: dict[str, type[Program]] = {"pull_only": PullOnly, "restic": Restic, "volume_copy": VolumeCopy}


@dataclass
class Containers(Controller):
    name = "containers"
    kinds = frozenset({"Pod"})
    needs_api = False

    processes: dict[str, Program] = field(default_factory=dict)  # uid of a Pod → its process
    logs: dict[Key, list[list[str]]] = field(default_factory=dict)  # Pod → the log of each start
    restart_at: dict[str, float] = field(default_factory=dict)  # uid of a Pod → time of its next start

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if words_of(obj)[0]:
            if new is None:
                self._end(world, obj)
            else:
                yield key_of(obj), 0.0

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        pod = self.get(world, "Pod", *key)
        if pod is None or pod["status"].get("phase") != "Running":
            return None
        uid = pod["metadata"]["uid"]
        if not world.environment.runs_containers(self.cluster, pod["spec"]["nodeName"]):
            return now + 1.0
        if now < self.restart_at.get(uid, 0.0):
            return self.restart_at[uid]
        if uid not in self.processes:
            program_name, arguments = words_of(pod)
            process = self.processes[uid] = PROGRAMS[program_name](self.cluster, pod, arguments)
            self.logs.setdefault(key, []).append(process.log)
        result = self.processes[uid].step(world, now)
        if not isinstance(result, Exit):
            return result
        del self.processes[uid]
        return self._ended(world, now, pod, result.status)

    def log(self, world: Simulation, namespace: str, name: str, *, previous: bool) -> str | None:
        """What the program has printed, or that before its last restart; None for a Pod without one."""
        pod = self.get(world, "Pod", namespace, name)
        if pod is None or not words_of(pod)[0]:
            return None
        logs = self.logs.get((namespace, name), [[]])
        return "".join(f"{line}\n" for line in (logs[-2] if previous and len(logs) > 1 else logs[-1]))

    def end_process(self, world: Simulation, pod: Object, status: int) -> None:
        """The program of a Pod ends now, or is killed."""
        current = self.get(world, "Pod", *key_of(pod))
        process = self.processes.pop(pod["metadata"]["uid"], None)
        if current is not None and process is not None:
            process.stop(world)
            self._ended(world, world.now, current, status)

    def _end(self, world: Simulation, pod: Object) -> None:
        """The Pod is gone."""
        process = self.processes.pop(pod["metadata"]["uid"], None)
        if process is not None:
            process.stop(world)
        self.logs.pop(key_of(pod), None)

    def _ended(self, world: Simulation, now: float, pod: Object, code: int) -> float | None:
        policy = pod["spec"].get("restartPolicy", "Always")
        restarts = policy == "Always" or (policy == "OnFailure" and code != 0)
        container = pod["status"]["containerStatuses"][0]
        if restarts and is_active(pod):
            count = int(container["restartCount"])
            when = now + min(_FIRST_PAUSE * float(2**count), _LONGEST_PAUSE)
            self.restart_at[pod["metadata"]["uid"]] = when
            changes = {"restartCount": count + 1, "lastState": exit_state(code, timestamp(now))}
            statuses = [{**container, **changes}, *pod["status"]["containerStatuses"][1:]]
            self.replace(world, {**pod, "status": {**pod["status"], "containerStatuses": statuses}})
            return when
        self.replace(world, ended(pod, code, timestamp(now)))
        return None
