"""A Pod or a claim of a trial that never starts or never ends."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.model.results import ok
from portkey_migrate.core.model.trials import TrialResult
from portkey_migrate.data.copy.copies import FIRST, Pass
from portkey_migrate.data.exports.repository import BACKUP, FOR_A_TRIAL, Job
from portkey_migrate.data.exports.steps import BackUpVolume
from portkey_migrate.moves.subjects.waiting import repeat_until_final
from portkey_migrate.moves.trial.exports import MeasureRoom, RestoreForTrial
from portkey_migrate.moves.trial.isolation import Isolation
from portkey_migrate.moves.trial.steps import ASKER, PROVER, JudgeTrial, MakeTrialNamespace, RemoveFromTrial, StartProver, StopTrialPod
from portkey_migrate.moves.trial.volumes import CLAIM, CopyForTrial, restore_job
from tests.support.fake_clock import FakeClock
from tests.support.manifests import manifest
from tests.support.two_clusters import TwoClusters

TRIAL = "pm-try-wiki"
ISOLATION = Isolation({}, "", {})
JUDGE = JudgeTrial(TRIAL, "Pod", ASKER, ISOLATION, ("wiki",), {}, (), (), 30.0)
COPY = CopyForTrial("wiki", "data", "source", FIRST, trial=TRIAL)
PASS = Pass("wiki", "data", "source", FIRST, TRIAL)
APP = Ref("target", "Pod", TRIAL, "wiki")
WARNING = "FailedMount: the volume is not ready"


def wait_for(step, stuck, reports=None, volumes=()):
    """The last result of a step while one object stays pending. It has to come within six minutes."""
    clusters = TwoClusters([], [])
    clock = FakeClock()
    cluster = clusters.systems[stuck.system]
    spec = {"nodeName": "cellar", "containers": [], "volumes": [*volumes]}
    pending = manifest(f"{stuck.kind}/{stuck.namespace}/{stuck.name}", spec, status={"phase": "Pending"})
    pending["metadata"]["uid"] = "1"
    event = {"type": "Warning", "reason": "FailedMount", "message": "the volume is not ready", "involvedObject": pending["metadata"]}
    cluster.put(pending, manifest(f"Event/{stuck.namespace}/newest", **event))
    clusters.systems["source"].put(manifest(f"{CLAIM}/wiki/data"))
    reports = {ASKER: [{"answers": {}}], **(reports or {})}
    cluster.log_records = lambda pod, **_: {"records": reports.get(pod, [])}
    cluster.watch = lambda *arguments: clock.sleep(arguments[-1])
    status = {"phase": "Pending", "problem": "", "forbidden": False, "unread": "", "line": {}, "pending": [stuck.system]}
    helpers = SimpleNamespace(read=lambda _: Observation({"status": status}), output=lambda *_: {"records": []})
    clusters.systems.update(copies=helpers, exports=helpers)
    context = replace(clusters.context(), clock=clock)
    return repeat_until_final(context, lambda: step.verify(Change(step.ref(context), None, {}), context), 360)


@pytest.mark.parametrize(
    ("step", "pod"),
    [
        (COPY, PASS.pod("source")),
        (COPY, PASS.pod("target")),
        (BackUpVolume("wiki", "data", FOR_A_TRIAL), Job("wiki", "data", BACKUP, FOR_A_TRIAL).pod),
        (MeasureRoom(TRIAL, "Pod", "room", "wiki", "data", {}), replace(APP, name="room")),
        (RestoreForTrial("wiki", "data", FOR_A_TRIAL, TRIAL), restore_job("wiki", "data", TRIAL).pod),
        (StartProver(TRIAL, "Pod", PROVER, ISOLATION), replace(APP, name=PROVER)),
        (JUDGE, APP),
    ],
    ids=["sender", "receiver", "export", "measurement", "restore", "prover", "app"],
)
def test_pod_that_never_starts_ends_the_trial_without_a_verdict(step, pod):
    result = wait_for(step, pod)
    assert result.verdict == "block"
    assert pod.name in result.message
    assert WARNING in result.message


def test_app_that_mounts_a_missing_secret_fails_as_it_would_in_the_move():
    assert wait_for(JUDGE, APP, volumes=[{"name": "login", "secret": {"secretName": "login"}}]).values["outcome"] == "failed"


def test_shortage_on_talos_ends_the_trial_without_a_verdict():
    result = wait_for(JUDGE, APP, {"wiki": [{"shortage": "9 MiB of free memory"}]})
    assert (result.verdict, result.message) == ("block", "node cellar has 9 MiB of free memory")


def test_pod_that_never_ends_gets_the_command_that_removes_it():
    result = wait_for(RemoveFromTrial(TRIAL, "Pod", "wiki"), APP)
    assert result.verdict == "block"
    assert "delete pod wiki --force" in result.fix


@pytest.mark.parametrize(("outcome", "is_left"), [("passed", False), ("failed", True), ("inconclusive", True)])
def test_pod_is_stopped_only_if_its_log_is_not_needed(outcome, is_left):
    context = replace(TwoClusters([], []).context(), results={JUDGE.name: ok(details=TrialResult(outcome, None, ()))})
    assert bool(StopTrialPod(TRIAL, "Pod", "wiki").reason_to_leave(context)) == is_left


def test_removal_goes_on_to_its_own_wait_for_a_pod_that_was_stopped():
    """The engine would wait silently for an object that is being deleted."""
    pod = manifest(f"Pod/{TRIAL}/wiki")
    pod["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    context = SimpleNamespace(get=lambda _: Observation(pod, deleting=True))
    assert not RemoveFromTrial(TRIAL, "Pod", "wiki").observe(APP, context, attempted=False).deleting


@pytest.mark.parametrize(
    ("side", "results", "verdict"),
    [("target", {JUDGE.name: ok()}, "ok"), ("target", {}, "not-yet"), ("source", {JUDGE.name: ok()}, "not-yet")],
)
def test_removal_waits_for_the_namespace_only_on_k3s_or_without_a_verdict(side, results, verdict):
    ending = [manifest(f"Namespace//{TRIAL}")]
    context = replace(TwoClusters(ending, ending).context(), clock=FakeClock(), results=results)
    step = MakeTrialNamespace(TRIAL, side)
    assert step.verify(Change(step.ref(context), {}, None), context).verdict == verdict


def test_claim_that_never_ends_holds_no_move():
    result = wait_for(RemoveFromTrial(TRIAL, CLAIM, "wiki"), replace(APP, kind=CLAIM))
    assert (result.verdict, result.message) == ("warn", f"{CLAIM} {TRIAL}/wiki on Talos is still being deleted")
