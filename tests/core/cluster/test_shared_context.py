"""A command that changes nothing reads each kind once. A transition reads each object again."""

from collections.abc import Mapping, Sequence
from typing import Any

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.shared_context import SharedReads
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import Observation, Ref
from portkey_migrate.systems.kube import kube_of

UNUSED: Any = None


class Cluster:
    """Holds the Deployments `a/web` and `b/web`, and records the requests."""

    def __init__(self, *, refuses: Sequence[str] = ()) -> None:
        """`refuses`: the namespaces in which the role does not allow lists. "" is the list of all namespaces."""
        self.replicas, self.requests, self.refuses = 1, list[str](), refuses

    def _object(self, namespace: str) -> dict[str, Any]:
        return {"metadata": {"name": "web", "namespace": namespace, "resourceVersion": "7", "uid": f"u-{namespace}"}, "spec": self.replicas}

    def read(self, ref: Ref) -> Observation:
        self.requests.append(f"get {ref.namespace}")
        return Observation(self._object(ref.namespace), "7", f"u-{ref.namespace}")

    def list(self, _kind: str, namespace: str) -> tuple[Sequence[Mapping[str, Any]], str]:
        self.requests.append(f"list {namespace}".strip())
        if namespace in self.refuses:
            raise Unreachable("refused", status=403)
        return [self._object(one) for one in ("a", "b") if namespace in ("", one)], "9"

    def rules(self):
        self.requests.append("rules")
        return ["all"]

    def can_i(self, **request):
        self.requests.append("can-i")
        return request


def contexts(cluster: Cluster, make: Any) -> list[Context]:
    return [make(f"app/{name}", "", UNUSED, {"source": cluster}, UNUSED, UNUSED, migration=UNUSED, plan=UNUSED) for name in ("a", "b")]


def seen(context: Context) -> Observation:
    namespace = context.subject.removeprefix("app/")
    return context.get(Ref("source", "Deployment", namespace, "web"))


def test_subjects_share_one_list_of_all_namespaces() -> None:
    cluster = Cluster()
    observations = [seen(context) for context in contexts(cluster, SharedReads(all_namespaces=True))]
    assert [(one.version, one.uid, one.deleting) for one in observations] == [("7", "u-a", False), ("7", "u-b", False)]
    assert cluster.requests == ["list"]


def test_single_subject_reads_only_its_namespace() -> None:
    cluster = Cluster()
    context = contexts(cluster, SharedReads(all_namespaces=False))[0]
    assert seen(context).uid == "u-a"
    assert context.get(Ref("source", "Deployment", "a", "other")).object is None
    assert cluster.requests == ["list a"]


def test_shared_objects_are_read_again_after_a_refresh() -> None:
    """A check that waits for a change refreshes its context."""
    cluster = Cluster()
    first, second = contexts(cluster, SharedReads(all_namespaces=True))
    assert seen(first).fields(["spec"]) == {"spec": 1}
    cluster.replicas = 0
    assert seen(second).fields(["spec"]) == {"spec": 1}
    first.refresh()
    assert seen(second).fields(["spec"]) == {"spec": 0}


@pytest.mark.parametrize(
    ("refuses", "requests"),
    [([""], ["list", "list a", "list b"]), (["", "a", "b"], ["list", "list a", "get a", "list b", "get b"])],
)
def test_role_that_does_not_allow_lists_is_enough(refuses: list[str], requests: list[str]) -> None:
    cluster = Cluster(refuses=refuses)
    assert [seen(context).uid for context in contexts(cluster, SharedReads(all_namespaces=True))] == ["u-a", "u-b"]
    assert cluster.requests == requests


def test_questions_about_permissions_share_the_rules() -> None:
    cluster = Cluster()
    for context in contexts(cluster, SharedReads(all_namespaces=True)):
        assert kube_of(context, "source").can_i(verb="get", kind="Pod") == {"verb": "get", "kind": "Pod", "rules": ["all"]}
    assert cluster.requests == ["rules", "can-i"]


def test_context_of_a_transition_reads_each_object_again() -> None:
    cluster = Cluster()
    context = contexts(cluster, Context)[0]
    assert seen(context).fields(["spec"]) == {"spec": 1}
    cluster.replicas = 0
    assert seen(context).fields(["spec"]) == {"spec": 0}
    assert cluster.requests == ["get a", "get a"]


def test_definition_of_a_kind_is_read_once_and_without_all_others() -> None:
    cluster = Cluster()
    for context in contexts(cluster, SharedReads(all_namespaces=True)):
        assert context.get(Ref("source", "CustomResourceDefinition", "", "web")).object is not None
    assert cluster.requests == ["get "]


def test_workload_has_its_own_pods_and_its_orphans() -> None:
    def pod(name: str, owner: str) -> dict[str, Any]:
        owners = [{"kind": "ReplicaSet", "name": owner}] if owner else []
        return {"metadata": {"name": name, "namespace": "a", "labels": {"pod-template-hash": "1"}, "ownerReferences": owners}}

    pods, cluster = [pod("web-1-a", "web-1"), pod("web-1-b", ""), pod("api-1-a", "api-1"), pod("api-1-b", "")], Cluster()
    cluster.list = lambda *_: (pods, "9")
    assert contexts(cluster, SharedReads(all_namespaces=True))[0].pods(Ref("source", "Deployment", "a", "web")) == pods[:2]


def test_attribute_of_a_system_is_its_value():
    context = SharedReads(all_namespaces=False)("app/web", "", UNUSED, {"source": Cluster()}, UNUSED, UNUSED, migration=UNUSED, plan=UNUSED)
    assert context.system("source").replicas == 1
