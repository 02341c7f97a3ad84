"""What a placeholder asks for, and what `migrate` makes of the answer of Talos."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.apps.pods.placeholder_pods import COMMAND, placeholder_spec, with_shares
from portkey_migrate.apps.workloads import device_paths
from portkey_migrate.apps.workloads.images import images_are_equal
from portkey_migrate.apps.workloads.placeholders import MakePlaceholder, PullImages, target_can_run_the_pods
from portkey_migrate.core.cluster.names import COPY_LABEL
from portkey_migrate.core.model import Observation, unflatten
from portkey_migrate.inspection.nodes.placement import requests_of
from tests.support.fake_clock import FakeClock
from tests.support.vaultwarden import APP, NAME, clusters, make_object

__all__ = ["clusters"]
STEP = MakePlaceholder("target", "first", "Deployment", NAME, NAME, 0)
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
NO_ROOM = {"conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "1 Insufficient squat.ai/zigbee"}]}


def container(name, **limits):
    return {"name": name, "image": name, "resources": {"limits": limits}}


def pods_on_talos(clusters):
    return clusters.target.get("Deployment")["spec"]["template"]["spec"]


def change_of(clusters, step=STEP, *, priority=0, refuses=lambda _: False):
    cluster = getattr(clusters, step.side)
    cluster.dry_run_pod = lambda spec, **_: {"spec": {} if refuses(spec) else {**spec, "priority": priority}, "message": "exceeded quota"}
    return step.first_change(Observation(None), clusters.context())


def create(clusters, status, step=STEP, node="metal2"):
    change, clusters.clock = change_of(clusters, step), FakeClock()
    pod = unflatten(change.sent_only)
    getattr(clusters, step.side).put(make_object("Pod", change.ref.name, meta=pod["metadata"], spec={**pod["spec"], "nodeName": node}, status=status))
    return change


def verdicts(clusters):
    """Now, and after two further half minutes."""
    for _ in range(3):
        yield target_can_run_the_pods(clusters.context()).verdict
        clusters.clock.sleep(30)


def test_placeholder_has_no_code_data_secret_or_label_of_the_app(clusters):
    secret = {"exec": {"command": ["hunter2"]}}
    own = {"args": ["hunter2"], "env": [{"value": "hunter2"}], "lifecycle": {"postStart": secret}, "volumeMounts": [{"name": "d"}]}
    pods_on_talos(clusters)["containers"][0] |= own
    pods_on_talos(clusters)["volumes"].append({"name": "media", "hostPath": {"path": "/var/mnt/media", "type": "Directory"}})
    pod = unflatten(change_of(clusters).sent_only)
    assert "hunter2" not in str(pod)
    assert (list(pod["metadata"]["labels"]), pod["spec"]["volumes"], pod["spec"]["containers"][0]["command"]) == ([COPY_LABEL], [], COMMAND)


@pytest.mark.parametrize("memory", ["64Mi", "1Gi"])
def test_placeholder_has_all_images_and_requests_as_much_as_the_pod(memory):
    sidecar = container("proxy", memory="32Mi") | {"restartPolicy": "Always"}
    spec = {"containers": [container("web", memory="128Mi")], "initContainers": [container("schema", memory=memory, cpu="250m"), sidecar]}
    placeholder = placeholder_spec(spec, [], {})
    assert [part["image"] for part in placeholder["containers"]] == ["web", "proxy", "schema"]
    assert requests_of({"spec": placeholder}) == requests_of({"spec": spec})


@pytest.mark.parametrize("kind", ["podAffinity", "podAntiAffinity"])
def test_only_rules_about_the_apps_own_pods_become_rules_about_placeholders(kind):
    terms = [{"labelSelector": {"matchLabels": {"app": name}}} for name in ("database", "neighbour")]
    spec = {"containers": [container("web")], "affinity": {kind: {REQUIRED: terms}}}
    own, other = placeholder_spec(spec, [], {"one": {"app": "web"}, "two": {"app": "database"}})["affinity"][kind][REQUIRED]
    assert (own["labelSelector"], other) == ({"matchExpressions": [{"key": COPY_LABEL, "operator": "In", "values": ["two"]}]}, terms[1])


@pytest.mark.parametrize(("priority", "expected"), [(-1, "other"), (1, None)])
def test_placeholder_has_no_higher_priority_than_any_pod(clusters, priority, expected):
    pods_on_talos(clusters)["priorityClassName"] = "critical"
    clusters.target.put(make_object("Pod", "other", "elsewhere", spec={"priority": priority, "priorityClassName": "other"}))
    assert change_of(clusters).sent_only.get("spec.priorityClassName") == expected


@pytest.mark.parametrize(("obstacle", "text"), [({"refuses": bool}, "exceeded quota"), ({"priority": 5}, "preempt")])
def test_move_goes_on_with_a_warning_if_there_can_be_no_placeholder(clusters, obstacle, text):
    clusters.target.put(make_object("Pod", "other", "elsewhere", spec={"priority": 0}))
    change = change_of(clusters, **obstacle)
    result = STEP.verify(change, clusters.context())
    assert (change.is_noop, result.verdict, text in result.message) == (True, "warn", True)


@pytest.mark.parametrize(
    ("listing", "types"),
    [
        ("total 0\ncrw-rw---- 1 root video 226, 0 Jan  9 14:00 card0\n", ["Directory"]),
        ("crw-rw---- 1 root video 226, 0 Jan  9 14:00 /gpu\n", ["CharDevice"]),
        ("total 0\n", []),
    ],
)
def test_placeholder_needs_each_device_that_the_pod_has_on_k3s(clusters, monkeypatch, listing, types):
    monkeypatch.setattr(device_paths, "run_in", lambda *_: SimpleNamespace(stdout=listing))
    pods_on_talos(clusters)["volumes"].append({"name": "gpu", "hostPath": {"path": "/dev/dri"}})
    on_k3s = clusters.source.get("Pod", "vaultwarden-1")["spec"]
    on_k3s["containers"] = [{"name": "main", "volumeMounts": [{"name": "gpu", "mountPath": "/gpu"}]}]
    assert [volume["hostPath"]["type"] for volume in change_of(clusters).sent_only["spec.volumes"]] == types


def test_init_containers_are_left_out_if_only_they_are_refused(clusters):
    pods_on_talos(clusters)["initContainers"] = [container("schema")]
    assert len(change_of(clusters, refuses=lambda spec: len(spec["containers"]) > 1).sent_only["spec.containers"]) == 1


@pytest.mark.parametrize(("by_hand", "expected"), [({}, ["not-yet", "block", "block"]), ({"talos": "Is the stick there?"}, ["warn"] * 3)])
def test_lasting_refusal_of_the_scheduler_blocks_unless_a_device_is_carried(clusters, by_hand, expected):
    clusters.app = replace(APP, while_stopped=by_hand)
    pods_on_talos(clusters)["containers"] = [container("main", **{"squat.ai/zigbee": 1})]
    create(clusters, NO_ROOM, node="")
    assert list(verdicts(clusters)) == expected


@pytest.mark.parametrize(("reason", "last"), [("FailedCreatePodSandBox", "block"), ("FailedAttachVolume", "not-yet")])
def test_only_a_warning_that_holds_the_placeholder_up_ends_the_wait_for_images(clusters, reason, last):
    name = create(clusters, {}).ref.name
    clusters.target.put(make_object("Event", "event", type="Warning", reason=reason, involvedObject={"name": name, "uid": f"Pod-{name}"}))
    assert list(verdicts(clusters)) == ["not-yet", "not-yet", last]


@pytest.mark.parametrize(("on_talos", "verdict"), [("sha256:1", "ok"), ("sha256:2", "block")])
def test_imported_image_is_compared_by_its_id(clusters, on_talos, verdict):
    clusters.source.get("Pod", "vaultwarden-1")["status"]["containerStatuses"][0]["imageID"] = "sha256:1"
    assert images_are_equal(clusters.context()).verdict == "ok"
    create(clusters, {"containerStatuses": [{"name": "main", "imageID": on_talos}]})
    assert next(verdicts(clusters)) == verdict


def test_placeholder_without_room_on_k3s_does_not_stop_a_rollback(clusters):
    step = PullImages("source", "again", "Deployment", NAME, NAME, 0)
    assert step.verify(create(clusters, NO_ROOM, step, node=""), clusters.context()).verdict == "warn"


def test_failed_pull_stops_a_rollback_until_the_workload_has_another_image(clusters, monkeypatch):
    monkeypatch.setattr(PullImages, "_serves_on_talos", lambda *_: True)
    clusters.source.kubectl = lambda: ("kubectl", "--context", "k3s")
    step = PullImages("source", "again", "Deployment", NAME, NAME, 0)
    on_k3s = clusters.source.get("Deployment")["spec"]["template"]["spec"]["containers"][0]
    failed = {"name": on_k3s["name"], "state": {"waiting": {"reason": "ImagePullBackOff", "message": "not found"}}}
    change = create(clusters, {"containerStatuses": [failed]}, step)
    context = clusters.context()
    assert step.verify(change, context).verdict == "not-yet"
    clusters.clock.sleep(30)
    assert step.verify(change, context).verdict == "block"
    on_k3s["image"] = "another:1"
    assert step.verify(change, context.refresh()).verdict == "warn"


def test_shares_are_read_only_also_for_the_kubelet():
    """Otherwise it could give their files to the `fsGroup` of the Pod."""
    sources = [{"name": "films", "nfs": {"server": "nas", "path": "/films"}}, {"persistentVolumeClaim": {"claimName": "music"}}]
    spec = with_shares(placeholder_spec({"containers": [{"name": "main"}]}, [], {}), sources)
    films, music = spec["volumes"]
    assert (films["nfs"]["readOnly"], music["persistentVolumeClaim"]["readOnly"]) == (True, True)
    assert [mount["readOnly"] for mount in spec["containers"][0]["volumeMounts"]] == [True, True]
