"""A machine with the Pod, the budget and the replicas of Longhorn is drained on a real cluster. Longhorn itself does not run."""

import json
import signal
from contextlib import ExitStack

import pytest

from tests.e2e.case import CASES
from tests.e2e.home import Home
from tests.e2e.site import hardware, platforms
from tests.e2e.site.waiting import Repeated, wait_for

MANAGER, NAMESPACE = "instance-manager-barn", "--namespace=longhorn-system"
LOOKS_BEFORE_THE_RELEASE = 8


@pytest.fixture
def longhorn_home(tmp_path, installed, site):
    with ExitStack() as stack:
        hall, barn = site.add_machine("hall", "192.168.1.43"), site.add_machine("barn", "192.168.1.41")
        stack.callback(hall.remove)
        stack.callback(barn.remove)
        home = Home(tmp_path, installed, site, hall, [hardware.k3s_disk()])
        stack.callback(home.close)
        home.add_agent(barn, [hardware.k3s_disk()])
        home.deploy("spread.yaml")
        platforms.define(home.source, ["longhorn"])
        start_longhorn(home.source)
        yield home


def start_longhorn(k3s):
    k3s.kubectl("apply", f"--filename={CASES / 'longhorn.yaml'}")
    uid = k3s.get(f"/apis/longhorn.io/v1beta2/namespaces/longhorn-system/instancemanagers/{MANAGER}")["metadata"]["uid"]
    owner = {"apiVersion": "longhorn.io/v1beta2", "kind": "InstanceManager", "name": MANAGER, "uid": uid, "controller": True}
    patch(k3s, f"pod/{MANAGER}", metadata={"ownerReferences": [owner]})
    k3s.kubectl("wait", NAMESPACE, f"pdb/{MANAGER}", "--for=jsonpath={.status.currentHealthy}=1", "--timeout=10m")


def patch(k3s, name, **change):
    k3s.kubectl("patch", NAMESPACE, name, "--type=merge", f"--patch={json.dumps(change)}")


def pods_on_barn(k3s, namespace):
    return k3s.get(f"/api/v1/namespaces/{namespace}/pods?fieldSelector=spec.nodeName%3Dbarn")["items"]


def convert_barn(home, *, other_replica_fails, **options):
    """Removes the budget some time after the apps have left, and expects that the instance manager has run until then."""
    k3s, looks = home.source, []

    def release():
        if len(looks) < LOOKS_BEFORE_THE_RELEASE and is_cordoned(k3s) and not pods_on_barn(k3s, "spread"):
            looks.append([pod["metadata"].get("deletionTimestamp") for pod in pods_on_barn(k3s, "longhorn-system")])
            if len(looks) == LOOKS_BEFORE_THE_RELEASE:
                if other_replica_fails:
                    patch(k3s, "replica/archive-r-hall", spec={"failedAt": "2026-01-09T09:00:00Z"})
                k3s.kubectl("delete", NAMESPACE, f"pdb/{MANAGER}")

    longhorn = Repeated(release, 1)
    try:
        output = home.migrate("advance node barn", answer=home.answer, **options)
    finally:
        longhorn.stop()
    assert looks == [[None]] * LOOKS_BEFORE_THE_RELEASE
    # The object of an evicted Pod outlasts its containers for a moment.
    assert {pod["status"]["phase"] for pod in pods_on_barn(k3s, "longhorn-system")} <= {"Succeeded", "Failed"}
    return output


def is_cordoned(k3s):
    return k3s.get("/api/v1/nodes/barn")["spec"].get("unschedulable", False)


def write_plan(home):
    home.write_plan()
    home.do("advance --once")


def lose_the_other_replica_during_the_drain(home):
    assert pods_on_barn(home.source, "spread")
    assert "would not reach Talos: PVC spread/archive on Longhorn" in convert_barn(home, other_replica_fails=True, status=3)
    assert "only one healthy replica of spread/archive" in home.question_with("barn leaves K3s")
    assert "these ports at 192.168.1.41: 80/TCP, 443/TCP of kube-system/traefik" in home.question_with("barn leaves K3s")
    assert not is_cordoned(home.source)


def leave_k3s_once_the_replica_is_healthy(home):
    """This drain finds only the instance manager. The test ends before Talos is installed."""
    wait_for("the removal of the evicted Pod", lambda: not pods_on_barn(home.source, "longhorn-system"))
    start_longhorn(home.source)
    convert_barn(home, other_replica_fails=False, kill_when=lambda: "Switch barn off" in " ".join(home.questions), status=-signal.SIGKILL)


def test_drain_waits_for_longhorn_and_the_replicas_are_read_again(longhorn_home):
    for stage in (write_plan, lose_the_other_replica_during_the_drain, leave_k3s_once_the_replica_is_healthy):
        stage(longhorn_home)
    assert longhorn_home.faults() == []
