"""The Pods that copy a volume: interrupted starts, Pods that fail, and Pods of other moves."""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

import pytest

from portkey_migrate.cluster.context import Context
from portkey_migrate.cluster.names import FENCE, FENCE_ON, MADE_BY_FIELD
from portkey_migrate.errors import SendRefused, Unreachable
from portkey_migrate.model import Change, Observation, Ref, value_at
from portkey_migrate.model.results import CheckResult
from portkey_migrate.steps.copy import CopyVolume, EndCopy
from portkey_migrate.steps.workload import KeepOff
from portkey_migrate.systems.kube import questions
from portkey_migrate.systems.kube.http_client import ApiReply
from portkey_migrate.volumes.copies import HELPERS, MAY_BE_EMPTY, SENDER, Copies, Pass
from tests.engine.toy_system import ToyClock, ToySystem
from tests.inventories import make_inventory

APP, KEY = "notes", "pm-1a2b-3"
SIDES = ("source", "target")


@dataclass
class Cluster(ToySystem):
    """A cluster that starts Pods and enforces quotas as soon as `migrate` waits."""

    side: str = ""
    log: Sequence[str] = ()
    log_status: int = 200
    secret_values: Sequence[str] = ("0", "1", "source")
    is_down: bool = False

    def put(self, kind: str, name: str, **fields: Any) -> None:
        metadata = {"name": name, **fields.pop("metadata", {})}
        ref = next((ref for ref in self.objects if (ref.kind, ref.name) == (kind, name)), Ref(self.side, kind, APP, name))
        self.objects[ref] = ({"metadata": metadata, **fields}, "1", f"{kind}-{name}")

    def read(self, ref: Ref) -> Observation:
        if self.is_down:
            raise Unreachable(f"the {self.side} cluster does not answer")
        return super().read(ref)

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        return [
            {**one, "metadata": {"name": ref.name, **one.get("metadata", {})}} for ref, (one, _, _) in self.objects.items() if ref.kind == kind
        ], ""

    def ask(self, question: str, **values: Any) -> Mapping[str, Any]:
        if question == "kubectl":
            return {"begins": f"kubectl --context {self.side}"}
        return questions.ask(self, question, **values)

    def get_once(self, path, what, query, timeout):
        """Answers the requests for a log, and for the Secrets whose values are masked in it."""
        if path.endswith("/secrets"):
            data = {str(number): base64.b64encode(value.encode()).decode() for number, value in enumerate(self.secret_values)}
            return ApiReply(200, json.dumps({"items": [{"data": data}]}).encode())
        return ApiReply(self.log_status, "\n".join(self.log_of(path.split("/")[-2])[-int(query["tailLines"]) :]).encode())

    def log_of(self, pod):
        return self.log

    def run(self) -> None:
        for one, _, _ in self.objects.values():
            if "hard" in one.get("spec", {}):
                one["status"] = {"hard": dict(one["spec"]["hard"]), "used": {"pods": "0"}}
            if "containers" in one.get("spec", {}):
                one.setdefault("status", {"phase": "Running", "hostIP": "192.168.1.20"})
            if one.get("spec", {}).get("type") == "NodePort":
                one["spec"]["ports"] = [{"port": 8474, "nodePort": 30001}]


@dataclass
class Home:
    """Two clusters, and a volume that is copied from one to the other."""

    clock: ToyClock = field(default_factory=ToyClock)
    clusters: dict[str, Cluster] = field(default_factory=dict)
    changes: dict[str, Change] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.clusters = {side: Cluster(self.clock, side=side) for side in SIDES}
        for one in self.clusters.values():
            one.put("ResourceQuota", FENCE, spec={"hard": {"pods": FENCE_ON}})
        self.clock.slept = self.run
        self.run()
        self.copies = Copies(self.clusters, self.clock, b"key")

    def run(self) -> None:
        for one in self.clusters.values():
            one.run()

    def context(self, key: str = KEY) -> Context:
        unused: Any = None
        inventory = make_inventory(APP)
        return Context(f"app/{APP}", key, self.clock, {**self.clusters, "copies": self.copies}, unused, unused, None, None, inventory, self.changes)

    def start(self, step: CopyVolume, key: str = KEY) -> Change:
        context = self.context(key)
        change = Change(step.ref(context), None, step.desired(Observation(None), context), step.sent_only(context))
        self.copies.send(change, Observation(None), "3.1#1")
        return change

    def verify(self, step: CopyVolume, change: Change) -> CheckResult:
        return step.verify(change, self.context())

    def helpers(self, side: str, kind: str = "Pod") -> list[dict[str, Any]]:
        return [one for ref, (one, _, _) in self.clusters[side].objects.items() if ref.kind == kind and ref.name.startswith("pm-copy-")]

    def pod(self, side: str) -> dict[str, Any]:
        (pod,) = self.helpers(side)
        return pod

    def limit(self, side: str) -> Any:
        return next(one["spec"]["hard"]["pods"] for ref, (one, _, _) in self.clusters[side].objects.items() if ref.name == FENCE)


@pytest.fixture
def home() -> Home:
    return Home()


FORWARD, BACK = CopyVolume(APP, APP, "source", "last"), CopyVolume(APP, APP, "target", "last")
EXIT_1 = {"phase": "Running", "hostIP": "192.168.1.20", "containerStatuses": [{"lastState": {"terminated": {"exitCode": 1}}}]}


def test_pod_of_another_move_is_refused(home: Home) -> None:
    """One that has finished would look like a pass that is complete."""
    change = home.start(FORWARD)
    home.pod("source")["status"] = {"phase": "Succeeded"}
    with pytest.raises(SendRefused, match=r"is from another move\..* kubectl --context target -n notes delete secret pm-copy-"):
        home.start(FORWARD, "pm-1a2b-9")
    assert home.verify(FORWARD, change).passes
    assert not home.verify(FORWARD, replace(change, after={MADE_BY_FIELD: "pm-1a2b-9"})).passes


@pytest.mark.parametrize("side", SIDES)
def test_evicted_pod_ends_the_step_and_is_replaced_by_the_next_attempt(home: Home, side: str) -> None:
    change = home.start(FORWARD)
    assert home.verify(FORWARD, change).verdict == "not-yet"
    home.pod(side)["status"] = {"phase": "Failed", "message": "The node was low on resource: ephemeral-storage."}
    result = home.verify(FORWARD, change)
    assert (result.verdict, result.message) == ("block", f"its Pod on the {side} has failed: The node was low on resource: ephemeral-storage.")
    assert change.compare(FORWARD.observe(change.ref, home.context(), attempted=True)) == "before"
    home.start(FORWARD)
    home.clock.sleep(1)
    assert home.verify(FORWARD, change).verdict == "not-yet"


def test_error_of_the_program_ends_the_step(home: Home) -> None:
    change = home.start(FORWARD)
    home.clusters["source"].log = ['{"phase": "send"}', '{"error": "The volume of the receiver is full"}']
    home.pod("source")["status"] = EXIT_1
    result = home.verify(FORWARD, change)
    assert (result.verdict, result.message) == ("block", "The volume of the receiver is full")


def test_reason_why_a_pod_does_not_start_is_shown(home: Home) -> None:
    change = home.start(FORWARD)
    waiting = {"waiting": {"reason": "ImagePullBackOff", "message": "too many requests"}}
    home.pod("target")["status"] = {"phase": "Pending", "hostIP": "192.168.1.20", "containerStatuses": [{"name": "copy", "state": waiting}]}
    for side in SIDES:
        home.pod(side)["metadata"]["name"] = "pm-copy"
    assert home.verify(FORWARD, change).message == "the Pods are starting; on the target: ImagePullBackOff: too many requests"


def test_deleted_pod_ends_the_step(home: Home) -> None:
    """For example because its node was drained."""
    change = home.start(FORWARD)
    del home.clusters["target"].objects[Pass(APP, APP, "source", "last").pod("target")]
    assert home.verify(FORWARD, change).message == "its Pod on the target was deleted"
    home.start(FORWARD)
    assert home.verify(FORWARD, change).verdict == "not-yet"


def test_app_can_start_while_the_other_cluster_does_not_answer(home: Home) -> None:
    """The undo of a pass deletes only what reads the volume of the app."""
    change = home.start(FORWARD)
    home.clusters["target"].is_down = True
    (undo,) = FORWARD.rollback(change, home.context())
    home.copies.send(undo, home.copies.read(undo.ref), "4.1#1")
    assert FORWARD.verify(undo, home.context()).passes
    assert home.helpers("source") == home.helpers("source", "Secret") == []

    home.clusters["target"].is_down = False
    end = EndCopy(APP, APP, "source", "last")
    assert end.rolls_back({FORWARD.name: change})
    assert home.copies.read(end.ref(home.context())).object is not None
    home.copies.send(Change(end.ref(home.context()), {}, None), Observation({}), "4.2#1")
    assert home.helpers("target") == []


@pytest.mark.parametrize("kind", [SENDER, HELPERS])
def test_fence_that_was_opened_for_a_pod_is_closed(home: Home, kind: str) -> None:
    """An earlier release was killed before it could create the Pod. The undo of the fence expects it as it was."""
    removal = Pass(APP, APP, "source", "last").removal(kind)
    assert home.copies.read(removal.ref).object is None
    for side in SIDES:
        home.clusters[side].put("ResourceQuota", FENCE, spec={"hard": {"pods": "1"}})
        home.clusters[side].put("Secret", Pass(APP, APP, "source", "last").helper)
    seen = home.copies.read(removal.ref)
    assert removal.compare(seen) == "before"
    home.copies.send(removal, seen, "4.1#1")
    assert [home.limit(side) for side in SIDES] == [FENCE_ON, FENCE_ON if kind == HELPERS else "1"]


def test_pass_without_a_node_for_its_pod_fails_within_a_minute(home: Home) -> None:
    home.clock.slept = lambda: None
    for one in home.clusters.values():
        one.put("ResourceQuota", FENCE, spec={"hard": {"pods": "1M"}})
    with pytest.raises(Unreachable, match="has no node after 60 s"):
        home.start(FORWARD)
    assert FORWARD.send_timeout <= 60


def test_volume_without_files_is_copied_back_only_after_a_confirmation(home: Home) -> None:
    """It could also be a new volume, and the one on K3s the last copy of the data."""
    change = home.start(BACK)
    home.clusters["target"].log = ['{"error": "The source is empty, but this volume holds 3 files and folders. Nothing was deleted"}']
    home.pod("target")["status"] = EXIT_1
    message = home.verify(BACK, change).message
    assert message.endswith(f": kubectl --context target -n notes annotate --overwrite pvc notes {MAY_BE_EMPTY}={KEY}")
    home.clusters["target"].put("PersistentVolumeClaim", APP, metadata={"annotations": {MAY_BE_EMPTY: KEY}})
    home.start(BACK)
    assert home.pod("target")["spec"]["containers"][0]["args"][-1] == "--allow-empty"


def running(node: str, claim: str = APP) -> dict[str, Any]:
    return {"spec": {"nodeName": node, "volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": claim}}]}, "status": {"phase": "Running"}}


def nodes(pod: Mapping[str, Any]) -> Any:
    terms = value_at(pod, "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms")
    return terms and terms[0]["matchFields"][0]["values"]


def test_copy_runs_on_the_node_of_the_app(home: Home) -> None:
    """A hostPath volume does not say on which node its files are."""
    source = home.clusters["source"]
    source.put("PersistentVolumeClaim", APP, spec={"volumeName": "pv"})
    source.objects[Ref("source", "PersistentVolume", "", "pv")] = ({"spec": {"hostPath": {"path": "/data"}}}, "1", "pv")
    source.put("Pod", "notes-1", **running("metal1"))
    source.put("Pod", "other-1", **running("metal2", "other"))
    again = CopyVolume(APP, APP, "source", "again")
    home.changes[again.name] = home.start(again)
    assert nodes(home.pod("source")) == ["metal1"]
    home.copies.send(Pass(APP, APP, "source", "again").removal(HELPERS), Observation({}), "3.2#1")

    source.objects.pop(Ref("source", "Pod", APP, "notes-1"))
    home.start(FORWARD)
    assert nodes(home.pod("source")) == ["metal1"]


def test_files_are_copied_back_on_the_node_on_which_the_app_still_runs(home: Home) -> None:
    """Its volume may be attached there."""
    home.clusters["target"].put("Pod", "notes-1", **running("talos1"))
    home.start(CopyVolume(APP, APP, "target", "again"))
    assert nodes(home.pod("target")) == ["talos1"]
    assert nodes(home.pod("source")) is None


def test_new_volumes_of_one_pod_are_created_where_it_can_run(home: Home) -> None:
    volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in (APP, "more")]
    template = {"spec": {"nodeSelector": {"gpu": "yes"}, "volumes": volumes, "containers": []}}
    home.clusters["target"].put("Deployment", APP, spec={"replicas": 0, "template": template})
    home.start(FORWARD)
    spec = home.pod("target")["spec"]
    assert spec["nodeSelector"] == {"gpu": "yes"}
    assert [value_at(one, "persistentVolumeClaim.claimName") for one in spec["volumes"]] == [APP, None, None, "more"]
    assert "more" not in str(spec["containers"])


def test_files_are_copied_back_after_a_stopped_workload_was_handed_over():
    """Somebody can have started it on Talos, also if the move was interrupted before the switchover."""
    handed_over = KeepOff("target", "Deployment", APP, APP, on=False, fields={"spec.replicas": 0})
    change = Change(Ref("target", "Deployment", APP, APP), {}, {})
    assert not BACK.rolls_back({FORWARD.name: change})
    assert BACK.rolls_back({FORWARD.name: change, handed_over.name: change})
