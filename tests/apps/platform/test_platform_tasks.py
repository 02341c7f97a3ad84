"""Tasks that copy Secrets to the target, and the test of its storage."""

from pathlib import Path

import pytest

from portkey_migrate.commands.session import roles
from portkey_migrate.commands.session.session import load_plan
from portkey_migrate.core.errors import Refused, RolledBack
from portkey_migrate.core.model import Task
from portkey_migrate.moves.control.transitions import Outcome
from tests.apps.platform.clusters import Cluster
from tests.support.console import Console

ISSUER = "cert-manager.io/issuer-name"
SEALED = {"sealedsecrets.bitnami.com/sealed-secrets-key": "active"}


@pytest.fixture
def source(console: Console) -> Cluster:
    source = Cluster(console.clock, side="source")
    console.clusters = {"source": source, "target": Cluster(console.clock, source=source)}
    source.put("Secret", "global-secrets", "passwords", data={"db": "hmac:1"}, type="Opaque")
    source.put("Secret", "global-secrets", "release", data={"release": "hmac:2"}, type="helm.sh/release.v1")
    source.put("Secret", "wiki", "wiki-tls", data={"tls.key": "hmac:3"}, type="kubernetes.io/tls", metadata={"annotations": {ISSUER: "le", "a": "b"}})
    source.put("Secret", "mail", "own-tls", data={"tls.key": "hmac:4"}, type="kubernetes.io/tls")
    source.put("Secret", "cert-manager", "account", data={"tls.key": "hmac:5"}, type="Opaque")
    source.put("Secret", "rook-ceph", "rook-csi-rbd-node", data={"userKey": "hmac:6"}, type="kubernetes.io/rook")
    source.put("ConfigMap", "rook-ceph", "rook-ceph-mon-endpoints", data={"data": "a=192.168.0.2:6789"})
    source.put("ConfigMap", "rook-ceph", "kube-root-ca.crt", data={"ca.crt": "…"})
    source.put("Secret", "flux-system", "sops-age", data={"age.agekey": "hmac:7"}, type="Opaque")
    source.put("Secret", "kube-system", "sealed-secrets-key", data={"tls.key": "hmac:8"}, type="kubernetes.io/tls", metadata={"labels": SEALED})
    return source


def copied(target: Cluster) -> set[str]:
    return {ref.name for ref in target.objects if ref.kind in ("Secret", "ConfigMap")}


@pytest.mark.parametrize(
    ("name", "objects"),
    [
        ("seed-global-secrets", {"passwords"}),
        ("seed-tls-secrets", {"wiki-tls", "account"}),
        ("seed-ceph-access", {"rook-csi-rbd-node", "rook-ceph-mon-endpoints"}),
        ("seed-gitops-keys", {"sops-age", "sealed-secrets-key"}),
    ],
)
def test_secrets_are_copied_and_stay(console: Console, source: Cluster, name: str, objects: set[str]) -> None:
    """Also after a rollback, because components use them."""
    console.task, target = Task(name, name), console.clusters["target"]
    for command, state in ((console.advance, "done"), (console.rollback, "todo"), (console.advance, "done")):
        result = command()
        assert isinstance(result, Outcome)
        assert (result.state, copied(target)) == (state, objects)
        assert ("the copies stay on Talos" in result.lines[0]) == (state == "todo")


def test_copied_certificate_keeps_its_issuer(console: Console, source: Cluster) -> None:
    """Else cert-manager requests a new one."""
    console.task = Task("seed-tls-secrets", "seed-tls-secrets")
    console.advance()
    assert console.clusters["target"].get("Secret", "wiki", "wiki-tls")["metadata"]["annotations"][ISSUER] == "le"


def test_key_of_sealed_secrets_keeps_the_label_by_which_it_is_found(console, source):
    console.task = Task("seed-gitops-keys", "seed-gitops-keys")
    console.advance()
    assert console.clusters["target"].get("Secret", "kube-system", "sealed-secrets-key")["metadata"]["labels"] == SEALED


def test_custom_dns_replaces_what_an_earlier_run_has_added_to_the_corefile(console, source):
    console.task, target = Task("dns", "copy-settings", copies=("ConfigMap/kube-system/coredns-custom",)), console.clusters["target"]
    target.put("ConfigMap", "kube-system", "coredns", data={"Corefile": ".:53 {\nerrors\n}\n"})
    for zone in ("old", "new"):
        source.put("ConfigMap", "kube-system", "coredns-custom", data={"a.server": f"{zone}:53", "a.override": "log"})
        console.advance()
        console.rollback()
    lines = target.get("ConfigMap", "kube-system", "coredns")["data"]["Corefile"].splitlines()
    assert [line for line in lines if not line.startswith("#")] == ["new:53", ".:53 {", "log", "errors", "}"]


def test_workload_is_not_copied_as_a_setting_and_the_corrected_task_runs(console, source):
    console.task = Task("more", "copy-settings", copies=("Secret/mail/own-tls", "Deployment/wiki/wiki"))
    assert "is not a setting" in console.advance().what
    console.task = Task("more", "copy-settings", copies=("Secret/mail/own-tls",))
    assert console.advance().state == "done"


def test_secret_with_another_value_is_not_overwritten(console: Console, source: Cluster) -> None:
    console.task = Task("seed-global-secrets", "seed-global-secrets")
    console.clusters["target"].put("Secret", "global-secrets", "passwords", data={"db": "hmac:other"})
    refused = console.advance()
    assert isinstance(refused, Refused)
    assert "has a different value on Talos" in refused.what
    assert console.clusters["target"].get("Secret", "global-secrets", "passwords")["data"] == {"db": "hmac:other"}


def test_task_that_finds_no_secret_has_failed(console: Console, source: Cluster) -> None:
    console.task = Task("seed-global-secrets", "seed-global-secrets")
    source.objects.clear()
    assert isinstance(console.advance(), Refused)


def test_roles_include_the_permissions_of_tasks(repo: Path) -> None:
    calls = {(verb, ref.system, ref.kind) for verb, ref in roles.calls_of_tasks(load_plan(repo))}
    assert {
        ("list", "source", "Secret"),
        ("create", "target", "Secret"),
        ("delete", "target", "Pod"),
        ("patch", "target", "PersistentVolume"),
    } <= calls


@pytest.fixture
def target(console: Console, source: Cluster) -> Cluster:
    console.task = Task("storage-carries-a-write", "storage-carries-a-write")
    cluster: Cluster = console.clusters["target"]
    return cluster


def test_storage_test_reads_its_text_from_a_restored_snapshot(console: Console, target: Cluster) -> None:
    """Nothing is left, neither in the cluster nor in Ceph."""
    result = console.advance()
    assert isinstance(result, Outcome)
    assert result.state == "done"
    assert target.content["restored"].startswith("pm-")
    assert (target.objects, target.images) == ({}, set())


@pytest.mark.parametrize("pod", ["writer", "reader"])
def test_storage_test_that_fails_leaves_nothing_behind(console: Console, target: Cluster, pod: str) -> None:
    target.failing = {pod}
    failed = console.advance()
    assert isinstance(failed, RolledBack)
    assert f"{pod}: the Pod has failed" in failed.what
    assert (target.objects, target.images) == ({}, set())


@pytest.mark.parametrize("fault", ["kill-before", "kill-after", "lost"])
@pytest.mark.parametrize("request_number", [0, 2, 3, 5, 8, 10])
def test_interrupted_storage_test_is_completed(console: Console, target: Cluster, fault: str, request_number: int) -> None:
    target.faults = {request_number: fault}
    result = console.advance() or console.advance()
    assert isinstance(result, Outcome)
    assert (result.state, target.objects, target.images) == ("done", {}, set())


def with_classes(console, target, **provisioners):
    console.task = Task("storage-keeps-a-write", "storage-keeps-a-write")
    for name, provisioner in provisioners.items():
        target.put("StorageClass", "", name, provisioner=provisioner)


def test_one_class_of_each_storage_is_tested_without_a_snapshot(console, target):
    with_classes(
        console, target, local="rancher.io/local-path", slow="rancher.io/local-path", nfs="nfs.csi.k8s.io", own="kubernetes.io/no-provisioner"
    )
    assert console.advance().state == "done"
    assert set(target.content) == {"written-local", "written-nfs"}
    assert ({ref.kind for ref in target.objects}, target.images) == ({"StorageClass"}, set())


def test_storage_that_loses_a_write_fails_the_test_and_leaves_nothing(console, target):
    with_classes(console, target, local="rancher.io/local-path")
    target.failing = {"reader-local"}
    assert "reader-local: the Pod has failed" in console.advance().what
    assert ({ref.kind for ref in target.objects}, target.images) == ({"StorageClass"}, set())


def test_cluster_without_storage_fails_the_test(console, target):
    with_classes(console, target)
    assert "no StorageClass" in console.advance().what


def repeat_after(console, change):
    """Returns whether the task has run again."""
    console.advance()
    change()
    return "nothing to do" not in "".join(map(str, console.advance().lines))


def test_finished_task_runs_again_for_a_new_key_only(console, source):
    console.task = Task("seed-gitops-keys", "seed-gitops-keys")
    assert not repeat_after(console, lambda: None)
    assert repeat_after(console, lambda: source.put("Secret", "kube-system", "newer-key", data={"tls.key": "hmac:9"}, metadata={"labels": SEALED}))
    assert "newer-key" in copied(console.clusters["target"])


@pytest.mark.parametrize(("sides", "is_repeated"), [(["source"], True), (["target"], False), (["source", "target"], False)])
def test_copy_is_replaced_only_if_k3s_alone_has_changed_it(console, source, sides, is_repeated):
    def change():
        for side in sides:
            console.clusters[side].get("Secret", "global-secrets", "passwords")["data"] = {"db": f"hmac:{side}"}

    console.task = Task("seed-global-secrets", "seed-global-secrets")
    assert repeat_after(console, change) == is_repeated


def test_renewed_certificate_does_not_repeat_the_task(console, source):
    console.task = Task("seed-tls-secrets", "seed-tls-secrets")
    assert not repeat_after(console, lambda: source.get("Secret", "wiki", "wiki-tls")["data"].update({"tls.key": "hmac:new"}))
