"""The fence of one app: which Pods its policy refuses, and which Pods a quota with a scope lets pass."""

from dataclasses import replace

import pytest

from portkey_migrate.apps import fence_policy
from portkey_migrate.core.cluster.names import MADE_BY, WITHOUT_HELPER_PODS, fence_label, fence_policy_name
from portkey_migrate.core.model import Member, Volume, unflatten
from portkey_migrate.core.model.ways import REMOUNT
from tests.support.inventories import inventory_with

POLICIES = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies"
BINDINGS = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings"
LABELS = {"app.kubernetes.io/name": "films", "tier": "web"}


def pod(labels=None, owner="", claim="", annotations=None, **spec):
    kind, _, name = owner.partition("/")
    owners = [{"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": "1", "controller": True}] if owner else []
    volumes = [{"name": "cache", "emptyDir": {}}, {"name": "data", "persistentVolumeClaim": {"claimName": claim}}] if claim else []
    metadata = {"name": "tried", "labels": labels or {}, "annotations": annotations or {}, "ownerReferences": owners}
    return {"metadata": metadata, "spec": {"containers": [{"name": "c", "image": "registry.example/app:1"}], "volumes": volumes, **spec}}


REFUSED = {
    "the labels of the app": pod({**LABELS, "more": "labels"}),
    "a Pod of its Deployment": pod(LABELS, "ReplicaSet/films.v2-5d4f8b7c9"),
    "a Pod of its CronJob, which has no labels": pod(owner="Job/scan-29000000"),
    "a Pod of its StatefulSet": pod(owner="StatefulSet/db"),
    "a hook with its labels": pod(LABELS, "Job/upgrade"),
    "a Job that it deploys": pod(owner="Job/setup"),
    "a neighbour that mounts its claim": pod({"app": "backup"}, "ReplicaSet/backup-5d4f8b7c9", "config"),
}
ADMITTED = {
    "a Pod without labels, owner and volumes": pod(),
    "only one of its labels": pod({"tier": "web"}),
    "a different value": pod({**LABELS, "tier": "worker"}),
    "a neighbour with all its labels and a longer name": pod(LABELS, "ReplicaSet/films.v2-admin-5d4f8b7c9"),
    "a dot in a name is no pattern": pod(owner="ReplicaSet/films-v2-5d4f8b7c9"),
    "the CronJob of a neighbour with all its labels": pod(LABELS, "Job/report-29000000"),
    "a neighbour that mounts the common share": pod(claim="library"),
    "a helper Pod": pod(LABELS, claim="config", annotations={MADE_BY: "pm-0000-1"}),
}


def inventory(namespace):
    members = (
        Member("Deployment", "films.v2", 1, namespace, pod_labels=LABELS),
        Member("CronJob", "scan", 1, namespace),
        Member("StatefulSet", "db", 1, namespace),
    )
    volumes = tuple(Volume(namespace, claim, "", "", "", way=REMOUNT) for claim in ("config", "library"))
    app = inventory_with(*members, name="films", volumes=volumes, owned=(f"Job/{namespace}/setup",))
    return replace(app, common_claims=(f"{namespace}/library",))


@pytest.fixture
def fence(api, name):
    """Creates a namespace with the fence of an app, and returns a function that offers a Pod there."""
    policy = fence_policy_name("films", name)

    def create(app):
        for path, spec in ((POLICIES, fence_policy.policy(app, name)), (BINDINGS, fence_policy.binding("films", name))):
            created = api.post(path, {"metadata": {"name": policy}, **unflatten(spec)})
            assert created.status == 201, created.message
        return lambda offered, namespace=name: api.post(f"/api/v1/namespaces/{namespace}/pods", offered, dryRun="All")

    api.post("/api/v1/namespaces", {"metadata": {"name": name}})
    yield create
    for path in (f"{BINDINGS}/{policy}", f"{POLICIES}/{policy}", f"/api/v1/namespaces/{name}"):
        api.delete(path)


def set_label(api, namespace, value):
    api.merge(f"/api/v1/namespaces/{namespace}", {"metadata": {"labels": {fence_label("films"): value}}})


def test_policy_refuses_only_the_pods_of_its_app(fence, name, eventually):
    offer, policy = fence(inventory(name)), fence_policy_name("films", name)
    eventually(lambda: "denied request" in offer(pod(LABELS)).message)
    assert offer(pod(LABELS)).message == (
        f"""pods "tried" is forbidden: ValidatingAdmissionPolicy '{policy}' with binding '{policy}' denied request: """
        "`migrate` blocks the Pods of app films in this cluster while the namespace lacks the label portkey-migrate.io/fence-films=open"
    )
    replies = {what: offer(offered) for what, offered in (REFUSED | ADMITTED).items()}
    assert {what: reply.status for what, reply in replies.items()} == dict.fromkeys(REFUSED, 403) | dict.fromkeys(ADMITTED, 201)
    assert all("`migrate` blocks" in replies[what].message for what in REFUSED)
    assert offer(pod(LABELS), "default").status == 201


def test_fence_is_closed_without_its_label_until_it_is_released(api, fence, name, eventually):
    offer = fence(inventory(name))
    for value, status in ((None, 403), ("open", 201), ("closed", 403), ("open", 201), (None, 403)):
        set_label(api, name, value)
        eventually(lambda status=status: offer(pod(LABELS)).status == status)
    released = {fence_policy.SELECTED_NAMESPACES: fence_policy.selected_namespaces("films", name, without_label=False)}
    api.merge(f"{BINDINGS}/{fence_policy_name('films', name)}", unflatten(released))
    eventually(lambda: offer(pod(LABELS)).status == 201)
    set_label(api, name, "closed")
    eventually(lambda: offer(pod(LABELS)).status == 403)


def test_text_of_a_custom_resource_stays_text(fence, name, eventually):
    """No schema limits the labels in the template of a custom resource."""
    odd = 'a" || true || "\\ \' && !x\n😀'
    app = inventory(name)
    offer = fence(replace(app, members=(*app.members, Member("Alertmanager", "odd", 1, name, pod_labels={"tier": odd, odd: "x"}))))
    eventually(lambda: "`migrate` blocks" in offer(pod(LABELS)).message)
    assert offer(pod({"tier": "a"})).status == 201


@pytest.mark.controllers
def test_quota_gets_a_scope_that_lets_pods_with_a_deadline_pass(api, name, eventually):
    """The scope can be added to a quota that exists, and removed again."""
    api.post("/api/v1/namespaces", {"metadata": {"name": name}})
    pods, quotas = f"/api/v1/namespaces/{name}/pods", f"/api/v1/namespaces/{name}/resourcequotas"
    helper = pod(activeDeadlineSeconds=3600)
    api.post(quotas, {"metadata": {"name": "fence"}, "spec": {"hard": {"pods": "0"}}})
    eventually(lambda: "exceeded quota" in api.post(pods, helper, dryRun="All").message)
    assert api.merge(f"{quotas}/fence", unflatten(WITHOUT_HELPER_PODS)).status == 200
    eventually(lambda: api.post(pods, helper, dryRun="All").status == 201)
    assert "exceeded quota: fence," in api.post(pods, pod(), dryRun="All").message
    assert api.merge(f"{quotas}/fence", unflatten(dict.fromkeys(WITHOUT_HELPER_PODS))).status == 200
    eventually(lambda: api.post(pods, helper, dryRun="All").status == 403)
    api.delete(f"/api/v1/namespaces/{name}")
