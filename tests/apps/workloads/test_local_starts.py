"""The template for a start without a registry, and the requests with which the owner's one returns."""

from copy import deepcopy
from types import SimpleNamespace

import pytest

from portkey_migrate.apps.workloads.local_starts import UseLocalImages
from portkey_migrate.core.cluster.local_images import local_template, own_template, replacements
from portkey_migrate.core.errors import Conflict
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.lab.objects.store import merge_patch
from portkey_migrate.systems.kube import template
from tests.support.vaultwarden import NAME, clusters

__all__ = ["clusters"]
DIGESTS = {"web:latest": "sha256:1", "imported:1": "sha256:2"}
OWN = {
    "metadata": {"labels": {"app": "web"}},
    "spec": {
        "initContainers": [{"name": "first", "image": "imported:1", "imagePullPolicy": "Never"}],
        "containers": [{"name": "web", "image": "web:latest", "imagePullPolicy": "Always"}],
    },
}


def local(own=OWN):
    return local_template(own, [*replacements(own["spec"], DIGESTS, ["attic"])], "pm-0000-1")


def test_local_template_names_the_digest_and_prefers_its_node():
    spec = local()["spec"]
    assert spec["containers"] == [{"name": "web", "image": "web:latest@sha256:1", "imagePullPolicy": "IfNotPresent"}]
    assert spec["initContainers"] == OWN["spec"]["initContainers"]
    (term,) = spec["affinity"]["nodeAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"]
    assert term["preference"]["matchFields"][0]["values"] == ["attic"]


@pytest.mark.parametrize("more", [{}, {"affinity": {}}, {"affinity": {"podAntiAffinity": {}, "nodeAffinity": {}}}])
def test_own_template_returns_unchanged(more):
    own = {**OWN, "spec": {**OWN["spec"], **more}}
    assert own_template(local(own)) == own


def test_image_that_the_owner_has_set_meanwhile_stays():
    changed = local()
    changed["spec"]["containers"][0]["image"] = "web:2"
    assert own_template(changed)["spec"]["containers"] == [{"name": "web", "image": "web:2", "imagePullPolicy": "Always"}]


def test_stored_annotation_is_read():
    """A command of a later version can find it in a cluster."""
    stored = deepcopy(OWN)
    stored["spec"]["containers"][0]["imagePullPolicy"] = "IfNotPresent"
    record = '{"by": "pm-0000-1", "fields": [["web", "imagePullPolicy", "Always", "IfNotPresent"]]}'
    stored["metadata"]["annotations"] = {"portkey-migrate.io/replaced-for-one-start": record}
    assert own_template(stored) == OWN


def workload(name, pods, replicas):
    metadata = {"name": name, "uid": name, "resourceVersion": "1", "generation": 2, "ownerReferences": [{"kind": "Deployment", "name": "web"}]}
    return {"metadata": metadata, "spec": {"template": pods, "replicas": replicas}, "status": {"replicas": replicas}}


def test_rollouts_resume_only_after_the_controller_has_seen_each_change():
    older = {**OWN, "spec": {"containers": [{"name": "web", "image": "web:0"}]}}
    found = [workload("web", local(), 1), workload("older", older, 0), workload("before", OWN, 0), workload("running", local(), 1)]
    objects = {one["metadata"]["name"]: one for one in found}
    kube = SimpleNamespace(raw=lambda *_: objects["web"], list=lambda *_: ([*objects.values()][1:], ""))
    change = Change(template.ref_of(Ref("source", "Deployment", "web", "web")), {}, {template.IMAGES: template.OWN})

    def send():
        request = template.request(change, template.read(kube, change.ref))
        objects[request.name] = merge_patch(objects[request.name], request.body)
        if request.method == "DELETE":
            del objects[request.name]
        return request.method, request.name

    assert send() == ("PATCH", "web")
    assert objects["web"]["spec"]["paused"]
    with pytest.raises(Conflict, match="observedGeneration"):
        send()
    objects["web"]["status"]["observedGeneration"] = 2
    assert [send(), send()] == [("DELETE", "before"), ("PATCH", "running")]
    with pytest.raises(Conflict, match="updatedReplicas"):
        send()
    objects["web"]["status"]["updatedReplicas"] = 1
    assert send() == ("PATCH", "web")
    assert objects["web"]["spec"] == objects["running"]["spec"] == {"template": OWN, "replicas": 1}
    assert change.compare(template.read(kube, change.ref)) == "after"


def test_refused_change_only_warns(clusters):
    clusters.source.refusal_of_patch = lambda *_: "a webhook demands Always"
    step = UseLocalImages("source", "Deployment", NAME, NAME)
    change = step.first_change(Observation({template.IMAGES: template.OWN, template.WORKLOAD: workload(NAME, OWN, 0)}), clusters.context())
    result = step.verify(change, clusters.context())
    assert change.is_noop
    assert result.verdict == "warn"
    assert "a webhook" in result.message


def test_running_workload_keeps_its_template(clusters):
    step = UseLocalImages("source", "Deployment", NAME, NAME)
    clusters.source.get("Deployment")["spec"]["replicas"] = 1
    assert step.reason_to_leave(clusters.context())
    clusters.source.get("Deployment")["spec"]["replicas"] = 0
    assert not step.reason_to_leave(clusters.context())
