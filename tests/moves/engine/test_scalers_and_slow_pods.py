"""Starts and stops while others change the replicas, and with Pods that take their time."""

from dataclasses import replace

import pytest

from portkey_migrate.apps.workloads.scaling import scale
from portkey_migrate.core.items import Check, undo
from portkey_migrate.core.model import Member
from portkey_migrate.core.model.results import not_yet, ok
from portkey_migrate.core.recipes import Method
from portkey_migrate.data.downtime import MeasuredStart
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves import kinds, methods, registry
from tests.support.toy_moves import APP, FOUND, PLAN, advance, rollback, run_until_done
from tests.support.toy_system import ToySystem

WEB = Member("StatefulSet", "web", 2, "x")
INVENTORY, REF = replace(FOUND, members=(WEB,)), WEB.ref("source")
STARTS = pytest.mark.parametrize("start", [advance("started"), rollback("planned")], ids=["move", "rollback"])


class Cluster(ToySystem):
    """Its controller acts only after a request, like one that the fence has refused many times."""

    pods, start_seconds, ready_at = 2, 0, 0
    reactions = ()  # the replicas that a scaler sets after each of the next requests

    def scale(self, replicas):
        self.serial += 1
        self.objects[REF] = ({"metadata": {"name": "web"}, "spec": {"replicas": replicas}}, str(self.serial), "web")

    def send(self, change, seen, token):
        super().send(change, seen, token)
        self.pods, *self.reactions = self.reactions or [change.after["spec.replicas"]]
        self.scale(self.pods)
        self.ready_at = self.clock.at + self.start_seconds

    def list(self, kind, namespace=""):
        status = {"conditions": [{"type": "Ready", "status": str(self.clock.at >= self.ready_at)}]}
        pod = {"metadata": {"name": "web-0", "ownerReferences": [{"kind": "StatefulSet", "name": "web"}]}, "spec": {}, "status": status}
        return ([pod] * self.pods, "") if kind == "Pod" else super().list(kind, namespace)

    def watch(self, kind, namespace, since, timeout):
        self.clock.sleep(timeout)

    def can_i(self, **_):
        return {"allowed": True}


@pytest.fixture
def running(harness, monkeypatch):
    stop, start = (scale("source", INVENTORY, up=up) for up in (False, True))
    method = Method("toy", lambda *_: {"prepared": stop, "started": start}, lambda *_: {"prepared": undo(start), "planned": undo(stop)}, 0.0, (), {})
    monkeypatch.setattr(methods, "METHODS", {"toy": method})
    monkeypatch.setattr(kinds, "read_inventory", lambda *_: INVENTORY)
    harness.toy = Cluster(harness.clock)
    harness.toy.scale(2)
    return harness


@pytest.fixture
def stopped(running):
    run_until_done(running, advance("prepared"))
    return running


@STARTS
@pytest.mark.parametrize("replicas", [1, 2, 3])
def test_start_wakes_a_workload_that_was_scaled_behind_its_fence(stopped, start, replicas):
    stopped.toy.scale(replicas)
    run_until_done(stopped, start)
    assert stopped.toy.pods == 2


@STARTS
@pytest.mark.parametrize(("replicas", "pods"), [(0, 2), (1, 1), (3, 3)])
def test_start_accepts_any_number_of_a_scaler_except_zero(stopped, start, replicas, pods):
    stopped.toy.reactions = [replicas]
    run_until_done(stopped, start)
    assert stopped.toy.pods == pods


def test_scaler_that_insists_on_zero_ends_the_start(stopped):
    stopped.toy.reactions = [0, 0, 0]
    error = stopped.run(rollback("planned"))
    assert "something else has scaled StatefulSet web to 0" in f"{error} {error.why}"


def test_stop_outlasts_a_scaler_before_and_after_its_request(running):
    running.toy.before_send[0], running.toy.reactions = lambda: running.toy.scale(5), [1]
    run_until_done(running, advance("prepared"))
    assert running.toy.pods == 0


def test_rollback_stops_what_a_scaler_has_started_first(stopped):
    stopped.toy.scale(2)
    stopped.toy.pods = 2
    run_until_done(stopped, advance("started"))
    run_until_done(stopped, rollback())
    assert stopped.toy.pods == 0


def test_rollback_starts_what_a_scaler_has_stopped_first(running):
    running.toy.scale(0)
    running.toy.pods = 0
    run_until_done(running, advance("prepared"))
    run_until_done(running, rollback("planned"))
    assert running.toy.pods == 2


@STARTS
@pytest.mark.parametrize(("limit", "measured", "seconds"), [(1800, 0, 1500), (60, 400, 700), (60, 1, 290)])
def test_start_gets_the_limit_or_twice_the_measurement_or_five_minutes(stopped, monkeypatch, start, limit, measured, seconds):
    monkeypatch.setattr(Journal, "passed_entry_check", lambda *_: ok(details=MeasuredStart(measured)))
    stopped.plan, stopped.toy.start_seconds = replace(PLAN, apps={"x": replace(APP, outage=limit)}), seconds
    run_until_done(stopped, start)
    assert stopped.clock.at >= seconds


@pytest.mark.parametrize(("start", "name"), [(advance("started"), "app-answers-on-target"), (rollback("planned"), "source-answers")])
@pytest.mark.parametrize(
    ("recorded", "limit", "seconds", "is_awaited"),
    [
        (None, 60, 290, True),
        (ok(details=MeasuredStart(has_probes=False)), 900, 800, True),
        (ok(details=MeasuredStart(has_probes=True)), 900, 200, False),
    ],
)
def test_app_without_a_probe_gets_the_time_of_a_start_to_answer(running, monkeypatch, start, name, recorded, limit, seconds, is_awaited):
    stop, by_id = scale("source", INVENTORY, up=False), registry.check_by_id
    forward, back = {"prepared": stop, "started": [Check(name)]}, {"prepared": [], "planned": [*undo(stop), Check(name)]}
    methods.METHODS["toy"] = Method("toy", lambda *_: forward, lambda *_: back, 0.0, (), {})
    answers = replace(by_id(name), run=lambda _: ok() if running.clock.at >= seconds else not_yet("502", retry_after=10))
    answers.run.__doc__ = by_id(name).summary
    monkeypatch.setattr(registry, "check_by_id", lambda id_: answers if id_ == name else by_id(id_))
    monkeypatch.setattr(Journal, "passed_entry_check", lambda *_: recorded)
    running.plan = replace(PLAN, apps={"x": replace(APP, outage=limit)})
    run_until_done(running, advance("prepared"))
    assert ("502" not in str(running.run(start)), running.clock.at >= seconds) == (is_awaited, is_awaited)
