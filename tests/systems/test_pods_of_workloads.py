"""Which Pods belong to a workload."""

from __future__ import annotations

import pytest

from portkey_migrate.model import Ref
from portkey_migrate.systems.workloads import is_pod_of

LABELS = {"app": "web"}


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
