"""The message about a Pod that does not become ready contains the reason. A normal start needs no extra API request."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import Any

import pytest

from portkey_migrate.apps.workloads.scaling import Scale
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Change, Ref
from portkey_migrate.inspection.workloads.pod_problems import cannot_start, newest_warning
from tests.support.fake_clock import FakeClock
from tests.support.journals import EMPTY_PLAN

WORKLOAD = Ref("target", "Deployment", "a", "web")
STEP = Scale("target", "Deployment", "a", "web", 1)
UP = Change(WORKLOAD, {"spec.replicas": 0}, {"spec.replicas": 1})
KUBECTL = "kubectl --context talos -n a"


def commands(subject: str) -> str:
    """The commands that show more."""
    return f"{KUBECTL} describe {subject}\n{KUBECTL} logs {subject} --all-containers --tail=20"


@dataclass
class Cluster:
    """A cluster with one Deployment, its Pods and events. It records which kinds are listed."""

    pods: list[dict[str, Any]]
    events: list[dict[str, Any]] = field(default_factory=list)
    listed: list[str] = field(default_factory=list)
    forbidden: bool = False

    def list(self, kind: str, _namespace: str) -> tuple[Sequence[Mapping[str, Any]], str]:
        self.listed.append(kind)
        if kind == "Event" and self.forbidden:
            raise Unreachable("the target cluster refuses to show Events of a")
        workload = {"metadata": {"name": "web"}, "spec": {"selector": {"matchLabels": {"app": "web"}}}}
        return {"Deployment": [workload], "Pod": self.pods, "Event": self.events}[kind], "1"

    def kubectl(self):
        return ("kubectl", "--context", "talos")


def pod(**status: Any) -> dict[str, Any]:
    return {
        "metadata": {"name": "web-1", "ownerReferences": [{"kind": "ReplicaSet", "name": "web-5d8f7"}]},
        "spec": {"containers": []},
        "status": status,
    }


def waiting(reason: str, message: str = "") -> dict[str, Any]:
    return pod(containerStatuses=[{"name": "c", "state": {"waiting": {"reason": reason, "message": message}}}])


def event(name: str, reason: str, message: str, when: str, type_: str = "Warning") -> dict[str, Any]:
    return {"metadata": {}, "involvedObject": {"name": name}, "type": type_, "reason": reason, "message": message, "lastTimestamp": when}


def context(cluster: Cluster, clock: FakeClock) -> Context:
    systems: Any = {"target": cluster}
    unused: Any = None
    return Context("app/a", "", clock, systems, unused, unused, plan=EMPTY_PLAN, migration=NothingBegun())  # type: ignore[arg-type] # only monotonic() is called


@pytest.mark.parametrize(
    ("failing_pod", "reason"),
    [
        (waiting("ImagePullBackOff", 'Back-off pulling image "x:9"'), 'container c: ImagePullBackOff: Back-off pulling image "x:9"'),
        (
            pod(conditions=[{"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "0/2 nodes are available"}]),
            "Unschedulable: 0/2 nodes are available",
        ),
        (
            pod(containerStatuses=[{"name": "c", "state": {"terminated": {"exitCode": 3, "message": "starting\nno such table\n"}}}]),
            "container c ended with status 3: no such table",
        ),
    ],
)
def test_pod_status_is_reported_at_once_without_an_extra_request(failing_pod: dict[str, Any], reason: str) -> None:
    """The result contains a command that shows more."""
    cluster = Cluster([failing_pod])
    result = STEP.verify(UP, context(cluster, FakeClock()))
    assert result.verdict == "not-yet"
    assert result.message == f"0 of 1 Pods ready, 1 created: {reason}"
    assert result.fix == commands("pod/web-1")
    assert "Event" not in cluster.listed


def test_events_are_listed_only_after_the_time_of_a_normal_start() -> None:
    """They are listed at most once in 10 seconds."""
    events = [
        event("web-1", "FailedMount", "old", "2026-01-10T08:00:00Z"),
        event("web-1", "FailedAttachVolume", "Multi-Attach error\nfor volume d", "2026-01-10T08:01:00Z"),
        event("web-1", "Pulled", "normal", "2026-01-10T08:02:00Z", "Normal"),
        event("other-1", "Failed", "of another app", "2026-01-10T08:03:00Z"),
    ]
    cluster, clock = Cluster([waiting("ContainerCreating")], events), FakeClock()
    view = context(cluster, clock)
    for second in range(30):
        clock.at = second
        result = STEP.verify(UP, view.refresh())
        assert (result.message, result.fix) == ("0 of 1 Pods ready, 1 created", "")
    assert "Event" not in cluster.listed
    for second in range(30, 50):
        clock.at = second
        result = STEP.verify(UP, view.refresh())
        assert result.message == "0 of 1 Pods ready, 1 created: FailedAttachVolume: Multi-Attach error for volume d"
    assert cluster.listed.count("Event") == 2


@pytest.mark.parametrize(("reason", "is_shown"), [("ProvisioningFailed", True), ("ClaimLost", False)])
def test_claim_whose_volume_has_changed_its_machine_is_not_called_lost(reason, is_shown):
    pod = {"metadata": {"name": "web-1"}, "spec": {"volumes": [{"persistentVolumeClaim": {"claimName": "data"}}]}}
    of_claim = {"type": "Warning", "reason": reason, "involvedObject": {"kind": "PersistentVolumeClaim", "name": "data"}}
    system = SimpleNamespace(list=lambda *_: ([of_claim], ""))
    assert (reason in newest_warning(system, Ref("source", "Pod", "web", "web-1"), pod)) == is_shown


def test_missing_pod_is_explained_by_an_event_of_its_owner() -> None:
    """A quota or an admission policy can reject the Pod."""
    cluster, clock = Cluster([], [event("web-5d4", "FailedCreate", "exceeded quota", "2026-01-10T08:00:00Z")]), FakeClock()
    view = context(cluster, clock)
    STEP.verify(UP, view)
    clock.at = 60
    result = STEP.verify(UP, view.refresh())
    assert result.message == "0 of 1 Pods ready, 0 created: FailedCreate: exceeded quota"
    assert result.fix == commands("deployment/web")


def test_events_that_cannot_be_listed_do_not_change_the_result() -> None:
    cluster, clock = Cluster([waiting("ContainerCreating")], forbidden=True), FakeClock()
    view = context(cluster, clock)
    STEP.verify(UP, view)
    clock.at = 60
    result = STEP.verify(UP, view.refresh())
    assert (result.verdict, result.message, result.fix) == ("not-yet", "0 of 1 Pods ready, 1 created", commands("pod/web-1"))


def test_init_container_that_goes_on_running_is_named() -> None:
    clock = FakeClock()
    view = context(Cluster([pod(initContainerStatuses=[{"name": "wait", "state": {"running": {}}}])]), clock)
    assert STEP.verify(UP, view).message == "0 of 1 Pods ready, 1 created"
    clock.at = 60
    assert STEP.verify(UP, view.refresh()).message.endswith(": init container wait has not ended")


def crashing(restarts, state="waiting"):
    last = {"terminated": {"exitCode": 1, "startedAt": "2026-01-10T08:01:00Z"}}
    return pod(containerStatuses=[{"name": "c", "restartCount": restarts, "state": {state: {}}, "lastState": last}])


def ready_since(time):
    return pod(phase="Running", conditions=[{"type": "Ready", "status": "True", "lastTransitionTime": f"2026-01-10T{time}Z"}])


@pytest.mark.parametrize(
    ("pods", "expected"),
    [
        ([waiting("ErrImageNeverPull"), waiting("ContainerCreating")], True),
        ([waiting("CreateContainerConfigError", "container has runAsNonRoot and image will run as root")], True),
        ([waiting("ErrImagePull")], False),
        ([crashing(3), ready_since("08:00:00")], True),
        ([crashing(3), ready_since("08:02:00")], False),
        ([crashing(3), waiting("ContainerCreating")], False),
        ([crashing(3, "running")], False),
        ([crashing(2)], False),
        ([], False),
    ],
)
def test_start_is_given_up_only_if_nothing_that_it_could_wait_for_is_under_way(pods, expected) -> None:
    assert cannot_start(pods) == expected


@pytest.mark.parametrize(("restarts", "is_asked"), [(2, False), (3, True)])
def test_rollback_asks_for_a_repair_if_the_app_keeps_crashing_on_k3s_too(restarts, is_asked) -> None:
    view = context(Cluster([crashing(restarts)]), FakeClock())
    view.systems, view.rolling_back = {"source": view.systems["target"]}, True
    result = Scale("source", "Deployment", "a", "web", 1).verify(Change(Ref("source", "Deployment", "a", "web"), UP.before, UP.after), view)
    assert (result.verdict, "repair" in result.waits_for, f"{KUBECTL} logs pod/web-1" in result.message) == ("not-yet", is_asked, is_asked)
