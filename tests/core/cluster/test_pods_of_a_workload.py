"""The Pods of a workload, also after the workload was deleted or recreated."""

from collections.abc import Mapping, Sequence
from typing import Any

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import is_pod_of
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Ref
from tests.support.journals import EMPTY_PLAN

WORKLOAD = Ref("source", "Deployment", "a", "web")
LABELS = {"app": "web"}
Objects = dict[str, list[dict[str, Any]]]


class Cluster:
    """Returns its objects, and records which kinds are listed."""

    def __init__(self, objects: Objects) -> None:
        self.objects, self.listed = objects, list[str]()

    def list(self, kind: str, namespace: str) -> tuple[Sequence[Mapping[str, Any]], str]:
        self.listed.append(kind)
        return self.objects[kind], "1"


def pod(name: str, **labels: str) -> dict[str, Any]:
    return {"metadata": {"name": name, "labels": labels}}


def pod_names(view: Context) -> list[str]:
    return [item["metadata"]["name"] for item in view.refresh().pods(WORKLOAD)]


def view_of(cluster: Cluster) -> Context:
    unused: Any = None
    systems: Any = {"source": cluster}
    return Context("app/a", "", unused, systems, unused, unused, plan=EMPTY_PLAN, migration=NothingBegun())


def owned(name: str, phase: str = "Running") -> dict[str, Any]:
    return {"metadata": {"name": name, "ownerReferences": [{"kind": "ReplicaSet", "name": "web-5d8f7"}]}, "status": {"phase": phase}}


def test_pods_are_found_without_their_workload() -> None:
    """They can still write after it was deleted."""
    cluster = Cluster({"Pod": [owned("web-1"), pod("other", app="web")]})
    assert pod_names(view_of(cluster)) == ["web-1"]
    assert cluster.listed == ["Pod"]


def test_evicted_pod_does_not_count() -> None:
    assert pod_names(view_of(Cluster({"Pod": [owned("web-1", "Failed"), owned("web-2")]}))) == ["web-2"]


def operated(program):
    return pod(f"{program}-main-0", **{"app.kubernetes.io/instance": "main", "app.kubernetes.io/name": program})


def test_pod_of_a_prometheus_does_not_belong_to_the_alertmanager_of_the_same_name() -> None:
    cluster = Cluster({"Alertmanager": [{"metadata": {"name": "main"}}], "Pod": [operated("alertmanager"), operated("prometheus")]})
    assert view_of(cluster).pods(Ref("source", "Alertmanager", "a", "main")) == [operated("alertmanager")]


def test_pods_of_an_operator_are_found_after_their_object_was_deleted() -> None:
    workload = Ref("source", "Alertmanager", "a", "main")
    cluster = Cluster({"Alertmanager": [{"metadata": {"name": "main"}}], "Pod": [operated("alertmanager")]})
    view = view_of(cluster)
    assert len(view.pods(workload)) == 1
    cluster.objects["Alertmanager"] = []
    assert len(view.refresh().pods(workload)) == 1


def test_pods_of_a_cron_job_are_found_by_their_job() -> None:
    """Its template can have no labels, or the same ones as a Deployment, whose Pods are not its own."""

    def run(job: str, phase: str = "Running", **labels: str) -> dict[str, Any]:
        return {"metadata": {"name": job, "labels": labels, "ownerReferences": [{"kind": "Job", "name": job}]}, "status": {"phase": phase}}

    def names(**labels: str) -> list[str]:
        template = {"metadata": {"labels": labels}, "spec": {}}
        cron_job = {"metadata": {"name": "clean"}, "spec": {"jobTemplate": {"spec": {"template": template}}}}
        pods = [
            run("clean-29441", **labels),
            run("clean-1", "Succeeded", **labels),
            run("clean-up-7"),
            run("by-hand", **labels),
            pod("web", app="web"),
        ]
        view = view_of(Cluster({"CronJob": [cron_job], "Pod": pods}))
        return [item["metadata"]["name"] for item in view.pods(Ref("source", "CronJob", "a", "clean"))]

    assert names() == ["clean-29441"]
    assert names(app="web") == ["clean-29441", "by-hand"]


@pytest.mark.parametrize(
    ("kind", "pod", "owner", "labels", "belongs"),
    [
        ("Deployment", "web-5d8f7-x", ("ReplicaSet", "web-5d8f7"), {}, True),
        ("Deployment", "web-worker-5d8f7-x", ("ReplicaSet", "web-worker-5d8f7"), LABELS, False),
        ("Deployment", "web-hook-x", ("Job", "web-hook"), LABELS, False),
        ("Deployment", "web-test-connection", None, LABELS, False),
        ("Deployment", "web-5d8f7-x", None, {"pod-template-hash": "5d8f7"}, True),
        ("StatefulSet", "web-0", ("StatefulSet", "web"), LABELS, True),
        ("StatefulSet", "web-0", None, {"statefulset.kubernetes.io/pod-name": "web-0"}, True),
        ("StatefulSet", "web-5d8f7-x", ("ReplicaSet", "web-5d8f7"), LABELS, False),
        ("CronJob", "web-29000-x", ("Job", "web-29000"), {}, True),
        ("CronJob", "by-hand-x", ("Job", "by-hand"), LABELS, True),
        ("CronJob", "web-5d8f7-x", ("ReplicaSet", "web-5d8f7"), LABELS, False),
        ("Alertmanager", "alertmanager-web-0", ("StatefulSet", "alertmanager-web"), LABELS, True),
        ("Alertmanager", "hook-x", ("Job", "hook"), LABELS, False),
    ],
)
def test_pod_belongs_to_its_owner_and_not_to_a_workload_with_its_labels(kind, pod, owner, labels, belongs):
    metadata = {"name": pod, "labels": labels, "ownerReferences": [{"kind": owner[0], "name": owner[1]}] if owner else []}
    assert is_pod_of(Ref("source", kind, "shop", "web"), [LABELS], {"metadata": metadata}) is belongs
