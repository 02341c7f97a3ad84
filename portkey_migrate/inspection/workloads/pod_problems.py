"""Explains why a Pod is not ready, from container states, the last termination message and the newest warning event.

The results of checks are recorded, and logs can contain secrets. So a log is not part of a result: it is read once, after the last check has
failed, and only shown on the operator's terminal.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, timedelta
from typing import Any, NamedTuple

from portkey_migrate.core.cluster.conditions import condition_of
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.names import FENCE
from portkey_migrate.core.cluster.workloads import container_statuses
from portkey_migrate.core.errors import LogExcerpt, NotServed, Unreachable
from portkey_migrate.core.hints import Fix, LookAtPod
from portkey_migrate.core.model import Observation, Ref, value_at
from portkey_migrate.core.ports import System
from portkey_migrate.core.text import shell_word, visible
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.nodes.node_liveness import claims_of
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.clients import KUBECTL

EVENTS_AFTER = 30.0  # seconds; a normal start is shorter and needs no extra request
EVENTS_EVERY = 10.0  # seconds between two requests for events
_MAX_TEXT = 400  # characters of a text from the cluster
#: The kubelet names the whole command before the reason for a failed mount. It is long, and its options can have a password.
_MOUNT_COMMAND = re.compile(r" Mounting command: .*? Output: ")
#: Each layer of a failed pull names the image again. With a digest, no room would be left for the reason.
_REPEATED_IMAGE = re.compile(r'Back-off pulling image "[^"]*": (?=ErrImagePull)|failed to pull and unpack image "[^"]*": (?=failed to resolve)')
_STARTING = frozenset({"ContainerCreating", "PodInitializing"})
#: Reasons of a waiting container that no further attempt of the kubelet changes.
_FINAL = frozenset({"ErrImageNeverPull", "InvalidImageName"})
_RESTARTS = 3  # the kubelet pauses between them, so a container has then failed for half a minute
_KINDS = {"Deployment": "deployment", "StatefulSet": "statefulset"}


@dataclass
class _NotReady:
    """What this command knows about a workload that is not ready."""

    since: float | None = None
    listed_at: float | None = None  # of the last request for events
    event: str = ""


def explain(context: Context, workload: Ref, pods: Sequence[Mapping[str, Any]]) -> tuple[str, list[Fix]]:
    """The problem, and the commands that show more. Both are empty while a normal start would look the same."""
    not_ready = [pod for pod in pods if not is_ready(pod)]
    clock = context.clock.monotonic()
    wait = context.state(_NotReady, workload)
    if wait.since is None:
        wait.since = clock
    seconds = clock - wait.since
    if seconds >= EVENTS_AFTER and (wait.listed_at is None or clock - wait.listed_at >= EVENTS_EVERY):
        wait.event = _newest_events(lambda: _events_of_start(context, workload, seconds), workload, not_ready)
        wait.listed_at = clock
    hanging = [text for pod in not_ready for text in hanging_containers(pod)] if wait.listed_at is not None else []
    problems = [*dict.fromkeys([*(text for pod in not_ready for text in problems_of(pod)), *hanging]), *([wait.event] if wait.event else [])]
    if not problems and wait.listed_at is None:
        return "", []
    subject = f"pod/{not_ready[0]['metadata']['name']}" if not_ready else f"{_KINDS.get(workload.kind, workload.kind)}/{workload.name}"
    kubectl = KUBECTL.line(context, workload.system, workload.namespace)
    describe, logs = f"{kubectl} describe {shell_word(subject)}", f"{kubectl} logs {shell_word(subject)} --all-containers --tail=20"
    afterwards = f"{kubectl} events --for {shell_word(subject)}" if not_ready else describe
    return "; ".join(problems), [LookAtPod(to_copy=describe, without_pod=afterwards), LookAtPod(to_copy=logs)]


def _events_of_start(context: Context, workload: Ref, seconds: float) -> list[Mapping[str, Any]]:
    """Leaves out what the fence has refused before this start, which began `seconds` ago."""
    began = f"{context.now().astimezone(UTC) - timedelta(seconds=seconds):%Y-%m-%dT%H:%M:%SZ}"
    events = context.list(workload.system, "Event", workload.namespace)
    return [event for event in events if FENCE not in str(event.get("message")) or _when(event) > began]


def newest_warning(system: System, ref: Ref, pod: Mapping[str, Any]) -> str:
    """The newest warning among the events of a Pod, and why its claims have no volume."""
    return _newest_events(lambda: system.list("Event", ref.namespace)[0], ref, [pod])


def why_it_waits(system: System, ref: Ref) -> str:
    """What Kubernetes says about a Pod that has not started, and about its claims."""
    pod = system.read(ref).object
    texts = [newest_warning(system, ref, pod), *problems_of(pod)] if pod else ["it was deleted"]
    return next(filter(None, texts), "Kubernetes gives no reason")


class StartEvents(NamedTuple):
    """What the events of a Pod say about its start."""

    warning: str = ""  # the newest one
    has_mounted: bool = False
    is_pulling: bool = False


def events_of_pod(context: Context, ref: Ref, pod: Observation) -> StartEvents:
    """Leaves out the events of earlier Pods with the same name."""
    try:
        events = context.list(ref.system, "Event", ref.namespace)
    except Unreachable, NotServed:
        return StartEvents()
    own = [event for event in events if value_at(event, "involvedObject.uid") == pod.uid]
    of_claims = [event for event in events if value_at(event, "involvedObject.kind") == "PersistentVolumeClaim"]
    pulls = {event.get("reason") for event in own} & {"Pulling", "Pulled"}
    if pulls == {"Pulling"}:  # it has overcome what the earlier warnings say
        return StartEvents(has_mounted=True, is_pulling=True)
    return StartEvents(_newest_events(lambda: [*own, *of_claims], ref, [pod.object or {}]), has_mounted=bool(pulls))


def pending_warning(context: Context, ref: Ref, pod: Mapping[str, Any]) -> str:
    """The newest event of a Pod, if it tells of a failed mount or sandbox. These show nowhere else."""

    def newest() -> Sequence[Mapping[str, Any]]:
        events = context.list(ref.system, "Event", ref.namespace)
        return sorted((event for event in events if value_at(event, "involvedObject.uid") == pod["metadata"]["uid"]), key=_when)[-1:]

    warning = _newest_events(newest, ref, [pod])
    return warning if warning.startswith(("FailedMount", "FailedCreatePodSandBox")) else ""


def log_excerpts(context: Context, workload: Ref, pods: Sequence[Mapping[str, Any]]) -> list[LogExcerpt]:
    """The end of the failing container's log, and of the one before its last restart. Empty if no container has started yet."""
    containers = [(ObjectMeta(pod).name, status) for pod in pods if not is_ready(pod) for status in container_statuses(pod) if _has_log(status)]
    if not containers:
        return []
    pod, status = next((entry for entry in containers if _last_run(entry[1]).get("exitCode")), containers[0])
    name = str(status["name"])
    restarted = value_at(status, "state.running") is not None and value_at(status, "lastState.terminated") is not None
    out = []
    for previous in (True, False) if restarted else (False,):
        title = f"container {name}{' before its last restart' if previous else ''}"
        try:
            reply = kube_of(context, workload.system).log_end(namespace=workload.namespace, pod=pod, container=name, previous=previous)
        except Unreachable as error:
            reply = {"lines": (), "problem": error.what}
        if reply["problem"]:
            command = KUBECTL.line(
                context, workload.system, workload.namespace, "logs", pod, "-c", name, "--tail=5", *(["--previous"] if previous else [])
            )
            out.append(LogExcerpt(f"{title}: not shown, because {reply['problem']}", command=command))
        else:
            out.append(LogExcerpt(f"{title}{'' if reply['lines'] else ': empty'}", tuple(reply["lines"])))
    return out


def _has_log(status: Mapping[str, Any]) -> bool:
    """Whether a container that is not ready has run (facts/kubernetes#container-logs)."""
    return not status.get("ready") and any(value_at(status, path) for path in ("state.running", "state.terminated", "lastState.terminated"))


def _last_run(status: Mapping[str, Any]) -> Mapping[str, Any]:
    return value_at(status, "state.terminated") or value_at(status, "lastState.terminated") or {}


def problems_of(pod: Mapping[str, Any]) -> Iterator[str]:
    """Problems in the status of the Pod, which is read in any case."""
    if value_at(pod, "status.phase") == "Failed" and value_at(pod, "status.reason"):
        yield _text(pod["status"]["reason"], pod["status"].get("message"))
    scheduled = condition_of(pod, "PodScheduled")
    if scheduled.get("status") == "False":
        yield _text(scheduled.get("reason"), scheduled.get("message"))
    for status in container_statuses(pod):
        waiting = value_at(status, "state.waiting") or {}
        if waiting.get("reason") and waiting["reason"] not in _STARTING:
            yield _text(f"container {status.get('name')}: {waiting['reason']}", waiting.get("message"))
        ended = _last_run(status)
        if ended.get("exitCode"):
            last = (str(ended.get("message") or "").strip().splitlines() or [""])[-1]
            yield _text(f"container {status.get('name')} ended with status {ended['exitCode']}", last)


def hanging_containers(pod: Mapping[str, Any]) -> Iterator[str]:
    """Names each container that runs and keeps its Pod from being ready. Every start has some for a while."""
    for part, text in (("initContainerStatuses", "init container {} has not ended"), ("containerStatuses", "container {} runs and is not ready")):
        statuses = value_at(pod, f"status.{part}") or ()
        yield from (text.format(status["name"]) for status in statuses if value_at(status, "state.running") is not None and not status.get("ready"))


def is_refused(pod: Mapping[str, Any]) -> bool:
    """Whether the kubelet has rejected a Pod or one of its containers, for a reason that does not pass by itself."""
    waiting = [value_at(status, "state.waiting") or {} for status in container_statuses(pod)]
    is_rejected = value_at(pod, "status.phase") == "Failed" and bool(value_at(pod, "status.reason"))
    return is_rejected or any(state.get("reason") in _FINAL or "has runAsNonRoot" in state.get("message", "") for state in waiting)


def has_no_node(pod: Mapping[str, Any]) -> bool:
    """Whether the scheduler refuses a Pod, and waits neither for a volume nor for the end of Pods that it has preempted."""
    scheduled = condition_of(pod, "PodScheduled")
    is_waiting = "PersistentVolumeClaim" in str(scheduled.get("message")) or value_at(pod, "status.nominatedNodeName")
    return scheduled.get("reason") == "Unschedulable" and not is_waiting


def cannot_start(pods: Sequence[Mapping[str, Any]]) -> bool:
    """Whether waiting for the Pods of an app is useless: one is refused, or all that are not ready crash again and again.

    A program can crash until its database is ready. So only a run counts that began after the last of the other Pods became ready.
    """
    not_ready = [pod for pod in pods if not is_ready(pod)]
    since = max((str(condition_of(pod, "Ready").get("lastTransitionTime")) for pod in pods if is_ready(pod)), default="")
    return any(map(is_refused, pods)) or (bool(not_ready) and all(_keeps_crashing(pod, since) for pod in not_ready))


def _keeps_crashing(pod: Mapping[str, Any], since: str) -> bool:
    restarted = (status for status in container_statuses(pod) if status.get("restartCount", 0) >= _RESTARTS and not status.get("ready"))
    runs = (_last_run(status) for status in restarted)
    return not any(hanging_containers(pod)) and any(str(run.get("startedAt") or "") > since for run in runs)


def _newest_events(read: Callable[[], Sequence[Mapping[str, Any]]], workload: Ref, pods: Sequence[Mapping[str, Any]]) -> str:
    """Why their claims have no volume, and the newest warning of the Pods, or without Pods, of the objects that should create them."""
    names = {pod["metadata"].get("name") for pod in pods}
    try:
        events = sorted(read(), key=lambda event: (event.get("type") == "Warning", _when(event)))
    except Unreachable, NotServed:
        return ""  # only the explanation is missing; the role may not allow to list events

    def about(event: Mapping[str, Any]) -> bool:
        name = str(value_at(event, "involvedObject.name") or "")
        return name in names if names else name == workload.name or name.startswith(f"{workload.name}-")

    # Without a provisioner, a claim has only normal events.
    of_claims = {event["involvedObject"]["name"]: event for event in events if value_at(event, "involvedObject.kind") == "PersistentVolumeClaim"}
    claims = {claim for pod in pods if not value_at(pod, "spec.nodeName") for claim in claims_of(pod)} if of_claims else set()
    # No event follows `ClaimLost` when a volume has changed its machine. If one is really gone, the scheduler says so.
    claims -= {name for name, event in of_claims.items() if event.get("reason") in ("ProvisioningSucceeded", "ClaimLost")}
    warnings = [("", event) for event in events if event.get("type") == "Warning" and about(event)]
    newest = [*((f"PVC {name}: ", event) for name, event in of_claims.items() if name in claims), *warnings[-1:]]
    return "; ".join(subject + _text(event.get("reason"), event.get("message")) for subject, event in newest)


def _when(event: Mapping[str, Any]) -> str:
    """Events of the newer API have a series or an event time instead of a last timestamp."""
    times = (value_at(event, path) for path in ("series.lastObservedTime", "lastTimestamp", "eventTime", "metadata.creationTimestamp"))
    return str(next((time for time in times if time), ""))


def _text(reason: Any, message: Any) -> str:
    parts = [" ".join(str(part).split()) for part in (reason, message) if part]
    text = _MOUNT_COMMAND.sub(": ", ": ".join(parts))
    return visible(_REPEATED_IMAGE.sub("", text))[:_MAX_TEXT]
