"""The Pods that copy a volume: one pair for all passes, Pods that fail, and Pods of other moves and releases."""

import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

import pytest

from portkey_migrate.apps.workloads.scaling import KeepOff
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import FENCE, FENCE_ON, MADE_BY, MARK
from portkey_migrate.core.errors import Blocked, SendRefused
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import App, Change, Observation, Plan, Ref, Volume, value_at
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.data.copy.copies import HELPERS, MAY_BE_EMPTY, SENDER, Copies, Pass
from portkey_migrate.data.copy.copy_pods import REQUEST
from portkey_migrate.data.copy.steps import CopyVolume, EndCopy
from portkey_migrate.data.volumes.claims import spec_of_copy
from portkey_migrate.journal.earlier_releases.changes import todays_change
from tests.support.accepting import accepting
from tests.support.cluster_with_pods import APP, KEY, Cluster
from tests.support.fake_clock import FakeClock
from tests.support.inventories import make_inventory
from tests.support.journals import EMPTY_PLAN

SIDES = ("source", "target")
IS_DEFAULT = "storageclass.kubernetes.io/is-default-class"


@dataclass
class Home:
    """Two clusters, and a volume that is copied from one to the other."""

    clock: FakeClock = field(default_factory=FakeClock)
    clusters: dict[str, Cluster] = field(default_factory=dict)
    changes: dict[str, Change] = field(default_factory=dict)
    app: App = field(default_factory=lambda: App(APP, "copy", (), 300.0, 0.0))
    memory: dict = field(default_factory=dict)
    attempts: int = 0
    plan: Plan = EMPTY_PLAN
    migration: NothingBegun = field(default_factory=NothingBegun)
    results: dict[str, CheckResult] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.clusters = {side: Cluster(self.clock, side=side) for side in SIDES}
        for one in self.clusters.values():
            one.put("ResourceQuota", FENCE, spec={"hard": {"pods": FENCE_ON}})
            one.put("StorageClass", "local-path", metadata={"annotations": {IS_DEFAULT: "true"}}, provisioner="rancher.io/local-path")
        self.clock.after_sleep = self.run
        self.run()
        self.copies = Copies(self.clusters, self.clock, b"key")

    def run(self) -> None:
        for one in self.clusters.values():
            one.run()

    def context(self, key: str = KEY) -> Context:
        unused: Any = None
        inventory = replace(make_inventory(APP), volumes=(Volume(APP, APP, "pv", "1Gi", "local-path", way="copy"),))
        systems = {**self.clusters, "copies": self.copies}
        return Context(
            f"app/{APP}",
            key,
            self.clock,
            systems,
            unused,
            unused,
            self.app,
            None,
            inventory,
            self.changes,
            results=self.results,
            plan=self.plan,
            migration=self.migration,
            memory=self.memory,
        )

    def start(self, step: CopyVolume, key: str = KEY) -> Change:
        """Makes the attempts until the sender is asked."""
        change = self.attempt(step, key)
        while self.copies.status_before_sender(Pass.of(change.ref)):
            assert self.attempts < 50, "the pass is sent again and again"
            result = self.verify(step, change)
            if result.send_again:
                change = self.attempt(step, key)
            elif result.verdict == "block":  # the engine ends a step in the same way for both
                raise SendRefused(0, result.values["reason"], result.message)
            else:
                self.clock.sleep(10)
        return change

    def attempt(self, step: CopyVolume, key: str = KEY) -> Change:
        context = self.context(key)
        change = Change(step.ref(context), None, step.desired(Observation(None), context), step.sent_only(context))
        self.attempts += 1
        self.copies.send(change, Observation(None), f"3.1#{self.attempts}")
        self.run()
        return change

    def request(self, side: str = "source") -> dict[str, Any]:
        return json.loads(self.pod(side)["metadata"]["annotations"][REQUEST])

    def answer(self, side: str = "source", **line: Any) -> None:
        """The sender prints a line about the pass that it is asked for."""
        self.clusters[side].log = [*self.clusters[side].log, json.dumps({"id": self.request(side)["id"], **line})]

    def verify(self, step: CopyVolume, change: Change) -> CheckResult:
        return step.verify(change, self.context())

    def helpers(self, side: str, kind: str = "Pod") -> list[dict[str, Any]]:
        return [one for ref, (one, _, _) in self.clusters[side].objects.items() if ref.kind == kind and ref.name.startswith("pm-copy-")]

    def pod(self, side: str) -> dict[str, Any]:
        (pod,) = (pod for pod in self.helpers(side) if "volumes" in pod["spec"])
        return pod

    def limit(self, side: str) -> Any:
        return next(one["spec"]["hard"]["pods"] for ref, (one, _, _) in self.clusters[side].objects.items() if ref.name == FENCE)


@pytest.fixture
def home() -> Home:
    return Home()


FORWARD, BACK = CopyVolume(APP, APP, "source", "last"), CopyVolume(APP, APP, "target", "last")
FIRST, TIMED = CopyVolume(APP, APP, "source", "first"), CopyVolume(APP, APP, "source", "timed")
DONE = {"phase": "done", "entries": 3, "bytes": 0, "sha256": "ab", "seconds": 1.5}


def ended(**terminated: Any) -> dict[str, Any]:
    return {"phase": "Failed", "hostIP": "192.168.1.20", "containerStatuses": [{"state": {"terminated": terminated}}]}


def test_all_passes_are_made_by_the_same_pods(home: Home) -> None:
    """The result of an earlier pass is not taken for that of the next one."""
    first = home.start(FIRST, "pm-1a2b-1")
    home.answer(**DONE)
    assert home.verify(FIRST, first).passes
    for side in SIDES:
        home.pod(side)["status"]["podIP"] = "from the first pass"
    last = home.start(FORWARD)
    assert [home.pod(side)["status"].get("podIP") for side in SIDES] == ["from the first pass"] * 2
    assert home.request() == {"id": f"{KEY} last 3.1#2", "to": "192.168.1.20:30001", "pass": "last", "seal": True, "mark": KEY}
    assert home.verify(FORWARD, last).verdict == "not-yet"
    home.pod("target")["status"]["phase"] = "Succeeded"  # it can end before the sender has printed the result
    assert home.verify(FORWARD, last).verdict == "not-yet"
    home.answer(**DONE)
    assert home.verify(FORWARD, last).passes


def test_sender_that_has_not_heard_of_a_pass_is_reminded_with_the_same_request(home: Home) -> None:
    home.start(FIRST)
    change, request = home.start(FORWARD), home.request()
    assert not home.verify(FORWARD, change).send_again
    home.clock.sleep(1)
    assert home.verify(FORWARD, change).send_again
    assert FORWARD.observe(change.ref, home.context(), attempted=True).object is None
    home.start(FORWARD)
    assert (home.request(), home.pod("source")["metadata"]["annotations"][MARK]) == (request, "3.1#3")
    home.answer(phase="scan")
    home.clock.sleep(10)
    assert not home.verify(FORWARD, change).send_again


def test_pod_of_another_journal_is_refused(home: Home) -> None:
    home.start(FORWARD)
    with pytest.raises(SendRefused, match=r"is from another move\..* kubectl --context target -n notes delete pod pm-copy-"):
        home.start(FORWARD, "pm-ffff-9")


def test_pass_of_an_earlier_transition_is_made_again(home: Home) -> None:
    change = home.start(FORWARD)
    home.answer(**DONE)
    assert FORWARD.observe(change.ref, home.context(), attempted=True).object is not None
    assert FORWARD.observe(change.ref, home.context("pm-1a2b-9"), attempted=False).object is None


@pytest.mark.parametrize("side", SIDES)
@pytest.mark.parametrize(
    ("status", "reason", "is_repeated"),
    [
        ({"phase": "Failed", "reason": "Evicted", "message": "The node was low on disk."}, "was evicted: The node was low on disk.", True),
        (ended(exitCode=137, reason="Error"), "was killed by signal 9", True),
        (ended(exitCode=137, reason="OOMKilled"), "ran out of memory (its node has too little). It needs up to 256Mi", False),
        (ended(exitCode=128, reason="StartError", message="python3 not found"), "cannot start its container: python3 not found. Its image", False),
        (ended(exitCode=1, reason="Error"), "has crashed with status 1", False),
    ],
)
def test_failed_pod_is_reported_and_replaced_by_the_next_attempt(home: Home, side, status, reason, is_repeated) -> None:
    change = home.start(FORWARD)
    assert home.verify(FORWARD, change).verdict == "not-yet"
    home.pod(side)["status"] = status
    result = home.verify(FORWARD, change)
    assert (result.verdict, bool(result.send_again)) == ("block", is_repeated)
    assert result.message.startswith(f"its Pod on {'K3s' if side == 'source' else 'Talos'} {reason}")
    assert change.compare(FORWARD.observe(change.ref, home.context(), attempted=True)) == "before"
    home.start(FORWARD)
    assert home.verify(FORWARD, change).verdict == "not-yet"


def test_error_of_a_pass_ends_the_step_and_the_next_attempt_has_another_id(home: Home) -> None:
    change = home.start(FORWARD)
    home.answer(error="The volume has 5 bytes free", reason="no-room")
    result = home.verify(FORWARD, change)
    assert (result.verdict, result.send_again) == ("block", False)
    assert result.message.startswith("The volume has 5 bytes free. Free some disk space on Talos")
    home.start(FORWARD)
    assert home.verify(FORWARD, change).verdict == "not-yet"


def test_last_words_of_a_receiver_are_the_reason(home: Home) -> None:
    change = home.start(FORWARD)
    home.clusters["target"].log = ['{"error": "No space left on device: /state"}']
    home.pod("target")["status"] = ended(exitCode=1)
    assert home.verify(FORWARD, change).message == "No space left on device: /state"


def test_pods_of_an_earlier_release_are_replaced(home: Home) -> None:
    """They have the name of their pass, and could write beside the new receiver."""
    name = f"pm-copy-{hashlib.sha256(b'notes.source.last').hexdigest()[:10]}"
    for cluster in home.clusters.values():
        cluster.put("Pod", name, metadata={"annotations": {MADE_BY: KEY}}, **running("node"))
    home.start(FORWARD)
    assert all(cluster.read(Ref(cluster.side, "Pod", APP, name)).object is None for cluster in home.clusters.values())
    assert home.request()["pass"] == "last"


def test_program_of_an_earlier_release_is_replaced_before_it_is_asked_to_try_the_way_back(home):
    home.start(FIRST)
    home.helpers("source", "ConfigMap")[0]["data"] = {"__main__.py": ""}
    home.start(replace(FIRST, copy="again"))
    assert "return_path.py" in home.helpers("source", "ConfigMap")[0]["data"]
    assert home.request()["return_port"] == 30001


def test_copy_back_expects_the_mark_of_the_last_pass(home):
    home.changes[FORWARD.name] = home.start(FORWARD)
    assert BACK.sent_only(home.context())["request"]["expect"] == KEY


@pytest.mark.parametrize(("options", "mark"), [(["--mark", KEY, "--keep", "other"], KEY), ([], "")])
def test_mark_is_found_in_the_options_that_an_earlier_release_has_recorded(options, mark):
    filled = todays_change(Change(Pass(APP, APP, "source", "last").ref, None, {}, {"options": options}))
    assert BACK.expected_mark({FORWARD.name: filled}) == mark


def test_last_pass_is_not_left_to_another_program(home):
    home.start(FIRST)
    home.helpers("source", "ConfigMap")[0]["data"] = {"__main__.py": ""}
    home.start(FORWARD)
    assert "sender.py" in home.helpers("source", "ConfigMap")[0]["data"]


@pytest.mark.parametrize("step", [FIRST, FORWARD])
def test_pass_whose_log_may_not_be_read_fails(home, step):
    home.clusters["source"].log_status = 403
    change = home.start(step)
    home.pod("target")["status"]["phase"] = "Succeeded" if step is FORWARD else "Running"
    result = home.verify(step, change)
    assert (result.verdict, result.fix) == ("block", "apply the roles that `migrate roles` prints")


def test_refused_request_replaces_no_pod(home):
    home.start(FIRST)
    home.clusters["source"].refusal = lambda change: SendRefused(403, "Forbidden", "no patch") if change.call == "patch" else None
    with pytest.raises(SendRefused, match="no patch"):
        home.start(FORWARD)
    assert home.request()["pass"] == "early"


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
    for one in home.clusters.values():
        one.put("ResourceQuota", FENCE, spec={"hard": {"pods": "1M"}})
    claim = {"kind": "PersistentVolumeClaim", "name": APP}
    home.clusters["target"].put("Event", "failed", type="Warning", reason="ProvisioningFailed", message="no disk", involvedObject=claim)
    home.clusters["target"].put("Event", "again", type="Normal", reason="Provisioning", involvedObject=claim)
    pod = Pass(APP, APP, "source", "last").pod("target")
    home.clusters["target"].put(
        "Event", "pod", type="Warning", reason="FailedScheduling", message=f"{'x' * 178} end", involvedObject={"name": pod.name}
    )
    home.clock.after_sleep = lambda: home.pod("target")["metadata"].update(name=pod.name)
    with pytest.raises(SendRefused, match=r"has no node after 60 s: PVC notes: ProvisioningFailed: no disk; FailedScheduling: x+ end"):
        home.start(FORWARD)
    assert FORWARD.send_timeout <= 60


def test_volume_without_files_is_copied_back_only_after_a_confirmation(home: Home) -> None:
    """It could also be a new volume, and the one on K3s the last copy of the data."""
    change = home.start(BACK)
    home.answer("target", error="The source is empty. Nothing was deleted", reason="source-is-empty")
    message = home.verify(BACK, change).message
    assert message.endswith(f": kubectl --context target -n notes annotate --overwrite pvc notes {MAY_BE_EMPTY}={KEY}")
    home.clusters["target"].put("PersistentVolumeClaim", APP, metadata={"annotations": {MAY_BE_EMPTY: KEY}})
    home.start(BACK)
    assert home.request("target")["allow_empty"]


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
    assert [value_at(one, "persistentVolumeClaim.claimName") for one in spec["volumes"]] == [APP, None, None, None, "more"]
    assert "more" not in str(spec["containers"])


def test_files_are_copied_back_after_a_stopped_workload_was_handed_over():
    """Somebody can have started it on Talos, also if the move was interrupted before the switchover."""
    handed_over = KeepOff("target", "Deployment", APP, APP, on=False, fields={"spec.replicas": 0})
    change = Change(Ref("target", "Deployment", APP, APP), {}, {})
    assert not BACK.rolls_back({FORWARD.name: change})
    assert BACK.rolls_back({FORWARD.name: change, handed_over.name: change})


@pytest.mark.parametrize(("app_started", "is_kept"), [("2026-01-10T08:00:00Z", True), ("2026-01-12T08:00:00Z", False)])
def test_sender_is_replaced_if_the_app_may_have_mounted_another_folder_since(app_started, is_kept):
    def running_since(time):
        return {"containerStatuses": [{"state": {"running": {"startedAt": time}}}]}

    home = Home()
    home.start(CopyVolume(APP, APP, "source", "first"))
    sender = home.pod("source")
    sender["status"] |= running_since("2026-01-11T08:00:00Z")
    home.clusters["source"].put(
        "Pod", "notes-1", spec={"volumes": [{"persistentVolumeClaim": {"claimName": APP}}]}, status=running_since(app_started)
    )
    home.start(CopyVolume(APP, APP, "source", "again"))
    assert (home.pod("source") is sender) == is_kept


@pytest.mark.parametrize(
    ("step", "accepts", "verdict"), [(FIRST, False, "block"), (TIMED, False, "block"), (FIRST, True, "warn"), (BACK, False, "warn")]
)
def test_lost_acl_blocks_only_a_move_whose_plan_does_not_accept_it(home, step, accepts, verdict):
    home.plan = accepting(home.plan, f"app/{home.app.name}:acls:{step.namespace}/{step.claim if accepts else 'other'}")
    change = home.start(step)
    home.answer(step.sender, **DONE, lost_acl="'payroll'", warnings=["'a' is a socket", "'b' is a socket"])
    result = home.verify(step, change)
    assert result.verdict == verdict
    assert "'a' is a socket. 'b' is a socket. The receiving volume cannot store an ACL or attribute of 'payroll'" in result.message


def test_no_helper_waits_for_a_claim_that_only_one_pod_can_use(home):
    home.clusters["target"].put("PersistentVolumeClaim", APP, spec={"accessModes": ["ReadWriteOncePod"]})
    home.clusters["target"].put("Pod", "notes-1", **running("node"))
    assert replace(BACK, copy="again").desired(Observation(None), home.context()) is None
    with pytest.raises(SendRefused, match="Pod notes-1 on Talos uses PVC notes"):
        home.start(BACK)
    assert home.helpers("target") == []


@pytest.mark.parametrize(
    ("step", "owners"), [(FIRST, ["old"]), (TIMED, ["old"]), (replace(BACK, copy="again"), ["old"]), (replace(BACK, copy="timed"), [])]
)
def test_sender_that_holds_a_volume_on_a_node_ends_with_the_pods_of_the_app_there(home, step, owners):
    cluster = home.clusters[step.sender]
    cluster.put("PersistentVolumeClaim", APP, spec={"volumeName": "pv"})
    cluster.objects[Ref(step.sender, "PersistentVolume", "", "pv")] = ({"spec": {"csi": {}}}, "1", "pv")
    cluster.put("Pod", "new", metadata={"uid": "new"}, **{**running("metal1"), "status": {"phase": "Pending"}})
    cluster.put("Pod", "old", metadata={"uid": "old"}, **running("metal2"))
    home.start(step)
    sender = home.pod(step.sender)
    assert (nodes(sender), [owner["uid"] for owner in sender["metadata"].get("ownerReferences", ())]) == (["metal2"], owners)


@pytest.mark.parametrize(
    ("mode", "provisioner", "asked"),
    [
        ("ReadWriteMany", "rancher.io/local-path", "ReadWriteOnce"),
        ("ReadWriteMany", "nfs", "ReadWriteMany"),
        ("ReadOnlyMany", "nfs", "ReadWriteOnce"),
    ],
)
def test_copy_has_an_access_mode_that_its_class_can_give(home, mode, provisioner, asked):
    home.clusters["target"].put("StorageClass", "usual", provisioner=provisioner)
    original, (volume,) = {"spec": {"accessModes": [mode], "storageClassName": "usual"}}, home.context().inventory.volumes
    assert spec_of_copy(original, volume, home.context())["accessModes"] == [asked]


def test_claim_that_several_nodes_use_gets_no_copy_for_one_node(home):
    ready = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    for node in ("metal1", "metal2"):
        home.clusters["source"].put("Pod", node, **{**running(node), "status": ready})
    with pytest.raises(Blocked, match="Pods on several nodes use PVC notes/notes"):
        spec_of_copy({"spec": {"accessModes": ["ReadOnlyMany"]}}, home.context().inventory.volumes[0], home.context())
