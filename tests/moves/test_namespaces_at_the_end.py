"""What keeps `migrate finish` from deleting the namespace of a stand-in whose app has not come."""

from types import SimpleNamespace

import pytest

from portkey_migrate.core.model import Ref
from portkey_migrate.moves.recipes import leftovers


def listed(kind, name, *owners):
    return {"kind": kind, "metadata": {"name": name, "ownerReferences": [{"kind": owner} for owner in owners]}}


STAND_IN = [
    listed("ServiceAccount", "default"),
    listed("Service", "old"),
    listed("EndpointSlice", "old-x7k2p", "Service"),
    listed("ReplicaSet", "pm-relay-old"),
    listed("Pod", "pm-relay-old-zjxd4", "ReplicaSet"),
    listed("CiliumEndpoint", "pm-relay-old-zjxd4", "Pod"),
]
REMOVED = [Ref("target", "Service", "old", "old"), Ref("target", "ReplicaSet", "old", "pm-relay-old")]


@pytest.mark.parametrize(
    ("added", "named"),
    [
        ([], []),
        ([listed("Pod", "shell"), listed("CiliumEndpoint", "shell", "Pod")], ["Pod shell"]),
        ([listed("ReplicaSet", "web"), listed("Pod", "web-1", "ReplicaSet")], ["ReplicaSet web"]),
        ([listed("Deployment", "web"), listed("ReplicaSet", "web-5d", "Deployment")], ["Deployment web"]),
        ([listed("EndpointSlice", "nas")], ["EndpointSlice nas"]),
        ([listed("Secret", "token", "Service", "ClusterSecret")], ["Secret token"]),
    ],
)
def test_only_what_outlasts_the_stand_in_keeps_its_namespace(monkeypatch, added, named):
    talos = SimpleNamespace(contents=lambda _namespace: {"objects": STAND_IN + added, "forbidden": []})
    monkeypatch.setattr(leftovers, "kube_of", lambda _context, _side: talos)
    assert leftovers.other_contents(None, "old", REMOVED) == named
