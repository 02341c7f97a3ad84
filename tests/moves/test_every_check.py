"""Each check passes on healthy clusters, and fails when the thing that it checks is wrong."""

import copy
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, cast

import pytest

from docs.generators import site
from portkey_migrate.core.errors import UnknownName
from portkey_migrate.core.model import Change, Cluster, CountedLines, Ref
from portkey_migrate.core.model.tasks import MOVE_INGRESS_ADDRESS
from portkey_migrate.core.ports import HttpReply
from portkey_migrate.moves.registry import CHECKS, applicable_checks, check_by_id
from portkey_migrate.moves.state_machines.app import PREPARATION
from portkey_migrate.moves.subjects.entry_checks import run_checks
from tests.support.speedtest import APP, INVENTORY, KEY, Clusters, closed_quota, endpoints, external_dns, make_object, node, pod

if TYPE_CHECKING:
    from portkey_migrate.core.model import Plan

Fault = Callable[[Clusters], Any]
#: The checks for apps without data. Each needs a line in `FAULTS`.
IDS = (
    "app-answers-on-new-address", "app-answers-on-target", "app-answers-publicly", "app-is-as-planned", "app-is-not-on-the-target",
    "app-keeps-no-data", "app-runs-on-source", "app-runs-on-target", "clusters-are-different", "dns-has-one-owner", "dns-names-are-kept",
    "gitops-pause-is-tolerated", "gitops-stays-paused", "hosts-answer-before-the-move", "namespace-is-empty", "no-drift-before-release",
    "permissions-suffice", "rollback-is-possible", "secrets-are-equal", "secrets-are-there", "source-answers", "source-answers-publicly",
    "source-is-serving", "target-gitops-is-paused", "target-ingress-answers", "target-nodes-are-ready", "tls-secret-is-there",
)  # fmt: skip
APPLICATION = ("Application", "argocd", "speedtest")


def _same_cluster(c: Clusters) -> None:
    c.identity["target"] = c.identity["source"]


def _shared_address(c: Clusters) -> None:
    c.identity["target"] = ("uid-t", "ca-s")


def _swapped_versions(c: Clusters) -> None:
    c.source.release, c.target.release = c.target.release, c.source.release


def _unreachable_cluster(c: Clusters) -> None:
    del c.identity["target"]


def _enabled_sync(side: str) -> Fault:
    def enable(c: Clusters) -> None:
        c.cluster(side).objects[APPLICATION]["spec"]["syncPolicy"] = {"automated": {"prune": True, "selfHeal": True}}
        c.changes["pause-sync:source/speedtest"] = Change(Ref("source", "Application", "argocd", "speedtest"), {}, {})

    return enable


def _intolerant_application_set(side: str) -> Fault:
    return lambda c: c.cluster(side).objects["ApplicationSet", "argocd", "apps"]["spec"].clear()


def _remove(side: str, kind: str, name: str, namespace: str = "speedtest") -> Fault:
    return lambda c: c.cluster(side).objects.pop((kind, namespace, name))


def _add(side: str, *new_objects: dict[str, Any]) -> Fault:
    return lambda c: c.cluster(side).put(*new_objects)


def _reply(path: str, reply: HttpReply) -> Fault:
    return lambda c: c.pages.update({path: reply})


def _reply_at(address: str, reply: HttpReply) -> Fault:
    return lambda c: c.replies_at.update({address: reply})


def _out_of_sync(c: Clusters) -> None:
    c.target.objects[APPLICATION]["status"] = {
        "sync": {"status": "OutOfSync"},
        "resources": [{"kind": "ConfigMap", "name": "conf", "status": "OutOfSync"}],
    }


def _unknown_sync_status(c: Clusters) -> None:
    c.target.objects[APPLICATION]["status"] = {"sync": {"status": "Unknown"}}


def _has_volume(c: Clusters) -> None:
    c.source.objects["Deployment", "speedtest", "speedtest"]["spec"]["template"]["spec"]["volumes"] = [
        {"name": "d", "persistentVolumeClaim": {"claimName": "d"}}
    ]


def _cordoned(c: Clusters) -> None:
    for name in ("metal0", "metal1"):
        c.source.objects["Node", "", name]["spec"]["unschedulable"] = True


def _failing_pod(c: Clusters) -> None:
    c.source.proxied = 500


def _deletes_names(c: Clusters) -> None:
    """The app is an external-dns, and its old cluster has a host that the new one does not have."""
    app = c.source.objects["Deployment", "speedtest", "speedtest"]
    app["spec"]["template"]["spec"]["containers"] = external_dns("--policy=sync")["spec"]["template"]["spec"]["containers"]
    c.target.put(copy.deepcopy(app))
    c.source.put(make_object("Ingress", "wiki", "wiki", spec={"rules": [{"host": "wiki.example.com"}]}))


BAD_GATEWAY = HttpReply(502, {}, b"", "cert")
NOT_FOUND = HttpReply(404, {}, b"", "cert")
FAULTS: list[tuple[str, Fault]] = [
    ("app-is-as-planned", lambda c: c.source.objects.pop(("Deployment", "speedtest", "speedtest"))),
    ("app-keeps-no-data", _has_volume),
    ("clusters-are-different", _same_cluster),
    ("clusters-are-different", _shared_address),
    ("clusters-are-different", _swapped_versions),
    ("clusters-are-different", _unreachable_cluster),
    ("dns-names-are-kept", _deletes_names),
    ("dns-has-one-owner", _add("target", external_dns("--txt-owner-id", "portkey"))),
    ("gitops-stays-paused", _enabled_sync("source")),
    ("gitops-stays-paused", _enabled_sync("target")),
    ("gitops-stays-paused", _remove("target", "Application", "speedtest", "argocd")),
    ("gitops-pause-is-tolerated", _intolerant_application_set("source")),
    ("gitops-pause-is-tolerated", _intolerant_application_set("target")),
    ("namespace-is-empty", _add("target", make_object("ConfigMap", "somebodys"))),
    ("app-is-not-on-the-target", lambda c: c.target.put(make_object("Namespace", "speedtest", ""), make_object("Deployment", "speedtest"))),
    ("no-drift-before-release", _out_of_sync),
    ("no-drift-before-release", _unknown_sync_status),
    ("permissions-suffice", lambda c: c.target.denied.add(("patch", "Deployment/scale"))),
    ("secrets-are-equal", lambda c: c.target.objects["Secret", "speedtest", "keys"]["data"].update({"token": "hmac:x"})),
    ("secrets-are-there", _remove("source", "Secret", "keys")),
    ("source-answers-publicly", _reply("/", BAD_GATEWAY)),
    ("app-answers-on-new-address", _reply("/", BAD_GATEWAY)),
    ("hosts-answer-before-the-move", _reply("/", BAD_GATEWAY)),
    ("app-answers-on-target", _reply_at(INVENTORY.target_address, BAD_GATEWAY)),
    ("app-answers-on-target", lambda c: setattr(c.target, "proxied", 500)),
    ("app-answers-publicly", _reply_at(INVENTORY.source_address, BAD_GATEWAY)),
    ("app-answers-publicly", _reply_at(INVENTORY.target_address, NOT_FOUND)),
    ("source-answers-publicly", _reply_at(INVENTORY.source_address, HttpReply(0, {}, b"", "", "reset"))),
    ("target-ingress-answers", _reply_at(INVENTORY.target_address, HttpReply(503, {}, b"", "cert"))),
    ("target-ingress-answers", _reply_at(INVENTORY.target_address, NOT_FOUND)),
    ("source-answers", _failing_pod),
    ("source-answers", _add("source", endpoints("speedtest", ready=False))),
    ("source-answers", _remove("source", "EndpointSlice", "speedtest-x1")),
    ("source-answers", _add("source", pod("speedtest-1", ready=False))),
    ("app-runs-on-source", _add("source", pod("speedtest-1", ready=False))),
    ("app-runs-on-target", _add("target", pod("speedtest-1", ready=False))),
    ("source-is-serving", _add("source", pod("speedtest-1", ready=False))),
    ("target-gitops-is-paused", _enabled_sync("target")),
    ("target-gitops-is-paused", _remove("target", "Application", "speedtest", "argocd")),
    ("target-nodes-are-ready", _add("target", node("metal3", "Unknown"))),
    ("tls-secret-is-there", _remove("source", "Secret", "speedtest-tls")),
    ("rollback-is-possible", _cordoned),
    ("rollback-is-possible", _remove("source", "Ingress", "speedtest")),
    ("rollback-is-possible", _add("source", make_object("ResourceQuota", "theirs", spec={"hard": {"pods": "0"}}))),
]


def prepare_clusters(clusters: Clusters, id_: str) -> Clusters:
    """Adjust the clusters to the moment at which this check runs."""
    if id_ in ("target-ingress-answers", "app-answers-on-target", "app-answers-publicly", "source-answers-publicly"):
        check_by_id("hosts-answer-before-the-move").run(clusters.context())  # records what they compare with
    if id_ in ("app-runs-on-target", "app-answers-on-target"):
        clusters.target.put(*(clusters.source.objects[kind, "speedtest", "speedtest"] for kind in ("Deployment", "Service")), pod("speedtest-1"))
    if id_ == "namespace-is-empty":
        for key in [key for key in clusters.target.objects if key[1] == "speedtest"]:
            del clusters.target.objects[key]
        clusters.target.put(closed_quota())
    if id_ == "gitops-stays-paused":
        check_by_id(id_).run(clusters.context())
        clusters.clock.at = 2.5
    return clusters


@pytest.mark.parametrize("id_", IDS)
def test_check_passes_on_healthy_clusters(clusters: Clusters, id_: str) -> None:
    """The result has a message, and the cluster as data."""
    result = check_by_id(id_).run(prepare_clusters(clusters, id_).context())
    assert (result.verdict, result.fix) == ("ok", "")
    assert result.message
    assert result.values["cluster"] in ("source", "target", "both")


@pytest.mark.parametrize(("id_", "fault"), FAULTS, ids=[f"{id_}-{n}" for n, (id_, _) in enumerate(FAULTS)])
def test_check_fails_on_its_fault(clusters: Clusters, id_: str, fault: Fault) -> None:
    fault(prepare_clusters(clusters, id_))
    result = check_by_id(id_).run(clusters.context())
    assert not result.passes
    assert result.message
    assert not result.message.endswith(".")


def test_each_check_has_a_fault() -> None:
    assert {id_ for id_, _ in FAULTS} == set(IDS)


def test_entry_checks_depend_on_what_the_method_does_with_data() -> None:
    without_data, with_data = ({check.id for check in applicable_checks(PREPARATION, [data])} for data in ("none", "same-volume"))
    assert without_data - with_data == {"app-keeps-no-data", "k3s-does-not-deploy-the-app"}
    assert "claim-is-bound" in with_data - without_data


def test_unknown_check_is_an_error() -> None:
    """A journal can contain a name that this version does not know."""
    with pytest.raises(UnknownName, match="all-is-well"):
        check_by_id("all-is-well")


@pytest.mark.parametrize("id_", sorted(CHECKS))
def test_check_has_a_summary_and_sources(id_: str) -> None:
    """The summary is printed in docs/reference/checks.md."""
    check = check_by_id(id_)
    assert check.summary.endswith(".")
    assert check.sources
    assert check.when in ("before", "between", "moving")
    assert set(check.reads) <= {"source", "target", "ceph", "proxmox", "hosts", "talos", "registry"}


def test_site_lists_each_check(repo: Path) -> None:
    text = site.for_the_site(repo / "docs/reference/checks.md")
    assert [id_ for id_ in IDS if f"| `{id_}` |" not in text] == []


# ---- special cases ----


@pytest.mark.parametrize("is_prepared", [False, True])
def test_missing_permission_for_a_safeguard_blocks(clusters, is_prepared):
    clusters.target.denied.add(("patch", "Deployment"))
    context = clusters.context()
    context.migration.reached = lambda _, state: is_prepared and state == "prepared"
    result = check_by_id("permissions-suffice").run(context)
    assert result.verdict == "block"
    assert result.message == "missing permissions: patch Deployment in the cluster on Talos; patch Deployment in speedtest on Talos"


@pytest.mark.parametrize(
    ("id_", "side"), [("gitops-pause-is-tolerated", "source"), ("gitops-pause-is-tolerated", "target"), ("target-gitops-is-paused", "target")]
)
def test_missing_argo_cd_api_blocks_the_check(clusters: Clusters, id_: str, side: str) -> None:
    """It is not treated as a missing Application."""
    clusters.cluster(side).unserved = {"Application", "ApplicationSet"}
    result = run_checks(clusters.context(), "app/speedtest", [check_by_id(id_)], lambda _: None)[0].result
    assert (result.verdict, result.message, result.fix) == ("block", "the cluster serves no Application", "install what brings it")


def test_paused_sync_is_accepted_after_two_seconds(clusters: Clusters) -> None:
    """Until then, the ApplicationSet could revert it."""
    ask = check_by_id("gitops-stays-paused").run
    assert ask(clusters.context()).verdict == "not-yet"
    clusters.clock.at = 1.9
    assert ask(clusters.context()).verdict == "not-yet"
    clusters.clock.at = 2.0
    assert ask(clusters.context()).verdict == "ok"


def test_second_dns_owner_is_accepted_if_its_ingress_is_excluded(clusters: Clusters) -> None:
    """external-dns ignores an Ingress with this annotation."""
    excluded = {"external-dns.alpha.kubernetes.io/exclude": "true"}
    clusters.target.put(external_dns("--txt-owner-id=portkey"), make_object("Ingress", "speedtest", annotations=excluded, spec={}))
    assert check_by_id("dns-has-one-owner").run(clusters.context()).verdict == "ok"


def test_empty_namespace_from_an_earlier_attempt_can_be_reused(clusters: Clusters) -> None:
    clusters.target.put(make_object("Namespace", "speedtest", "", annotations={"portkey-migrate.io/made-by": KEY}))
    assert check_by_id("app-is-not-on-the-target").run(clusters.context()).verdict == "ok"


def test_terminating_namespace_is_waited_for(clusters: Clusters) -> None:
    """After a rollback to `planned`, Kubernetes deletes the namespace in the background."""
    namespace = make_object("Namespace", "speedtest", "")
    namespace["metadata"]["deletionTimestamp"] = "2026-01-10T08:00:00Z"
    clusters.target.put(namespace)
    result = check_by_id("app-is-not-on-the-target").run(clusters.context())
    assert result.verdict == "not-yet"
    assert result.watch == Ref("target", "Namespace", "", "")


def test_difference_caused_by_the_move_is_not_drift(clusters: Clusters) -> None:
    _out_of_sync(clusters)
    clusters.changes["make:target/conf"] = Change(Ref("target", "ConfigMap", "speedtest", "conf"), None, {})
    assert check_by_id("no-drift-before-release").run(clusters.context()).verdict == "ok"


def test_ingress_without_tls_needs_no_secret(clusters: Clusters) -> None:
    clusters.inventory = replace(INVENTORY, hosts=(replace(INVENTORY.hosts[0], tls_secret=""),))
    assert check_by_id("tls-secret-is-there").run(clusters.context()).verdict == "ok"
    assert check_by_id("target-ingress-answers").run(prepare_clusters(clusters, "target-ingress-answers").context()).verdict == "ok"


@pytest.mark.parametrize(("gitops", "passes"), [("argocd", False), ("none", True)])
def test_rollback_needs_an_application_only_with_argocd(clusters: Clusters, gitops: str, passes: bool) -> None:  # noqa: FBT001 (a parameter of the test)
    clusters.inventory = replace(INVENTORY, platforms={"source": {"gitops": gitops}})
    clusters.source.objects.pop(("Application", "argocd", "speedtest"), None)
    assert check_by_id("rollback-is-possible").run(clusters.context()).passes == passes


def test_rollback_needs_the_address_of_the_users(clusters: Clusters) -> None:
    """While Talos has it and is off, K3s would start an app that nobody reaches. A Talos that runs leads the users back."""
    context = clusters.context()
    task: Any = SimpleNamespace(method=MOVE_INGRESS_ADDRESS)
    context.plan = cast("Plan", SimpleNamespace(tasks={"move-address": task}, source=Cluster("k3s"), target=Cluster("talos")))
    without_talos = replace(context, identity={})
    assert check_by_id("rollback-is-possible").run(without_talos).passes
    context.migration.reached = lambda subject, state: (subject, state) == ("task/move-address", "done")
    result = check_by_id("rollback-is-possible").run(without_talos)
    assert (result.verdict, result.fix) == ("block", "migrate rollback task move-address")
    assert check_by_id("rollback-is-possible").run(context).passes


def test_each_external_dns_of_a_cluster_is_an_owner(clusters: Clusters) -> None:
    """Two in different namespaces can have the same name."""
    second = external_dns("--txt-owner-id=internal")
    second["metadata"]["namespace"] = "internal-dns"
    clusters.source.put(second)
    for owner, passes in (("internal", False), ("portkey", False), ("talos", True)):
        clusters.target.put(external_dns(f"--txt-owner-id={owner}"))
        assert check_by_id("dns-has-one-owner").run(clusters.context()).passes == passes


@pytest.mark.parametrize(
    ("arguments", "passes"),
    [
        (("--txt-owner-id=default",), False),
        (("--txt-owner-id=talos",), True),
        (("--txt-owner-id=talos", "--registry=noop"), False),
        (("--policy=upsert-only",), True),
    ],
)
def test_external_dns_deletes_only_records_of_its_owner(clusters: Clusters, arguments: tuple[str, ...], passes: bool) -> None:  # noqa: FBT001 (a parameter of the test)
    """Without a registry, it takes every record for its own."""
    _deletes_names(clusters)
    clusters.target.put(make_object("Deployment", "speedtest", spec={**external_dns(*arguments)["spec"], "replicas": 0}))
    assert check_by_id("dns-names-are-kept").run(clusters.context()).passes == passes


def test_external_dns_that_gitops_has_not_created_yet_is_a_warning(clusters: Clusters) -> None:
    """It can have another owner id on the target."""
    _deletes_names(clusters)
    del clusters.target.objects["Deployment", "speedtest", "speedtest"]
    assert check_by_id("dns-names-are-kept").run(clusters.context()).verdict == "warn"


def test_counting_lines_needs_permission_to_run_a_program(clusters: Clusters) -> None:
    context = clusters.context()
    context.app = replace(APP, count={"devices": CountedLines("speedtest", "/config/database.db", "EndDevice")})
    clusters.source.denied.add(("create", "Pod/exec"))
    result = check_by_id("permissions-suffice").run(context)
    assert (result.verdict, "create Pod/exec in speedtest on K3s" in result.message) == ("block", True)


def test_search_for_writers_of_a_folder_needs_permission_to_list_all_workloads(clusters: Clusters) -> None:
    clusters.inventory = replace(INVENTORY, shares=("192.0.2.7:/files",))
    clusters.target.denied.add(("list", "DaemonSet"))
    result = check_by_id("permissions-suffice").run(clusters.context())
    assert (result.verdict, "list DaemonSet in the cluster on Talos" in result.message) == ("block", True)


@pytest.mark.parametrize(("installed", "verdict"), [(True, "ok"), (False, "block")])
def test_flux_of_the_target_does_not_deploy_an_installed_app(clusters: Clusters, installed: bool, verdict: str) -> None:  # noqa: FBT001 (a parameter of the test)
    """So it has nothing of the app that a move could suspend."""
    flux = {side: {"gitops": "flux"} for side in ("source", "target")}
    names = ("Kustomization/flux-system/speedtest",)
    clusters.inventory = replace(INVENTORY, installed=installed, platforms=flux, deployed_by=names, objects=() if installed else names)
    ref = Ref("source", "Kustomization", "flux-system", "speedtest")
    clusters.changes["suspend-flux:source/Kustomization/speedtest"] = Change(ref, {"spec.suspend": None}, {"spec.suspend": True})
    clusters.source.put(make_object("Kustomization", "speedtest", "flux-system", spec={"suspend": True}))
    assert check_by_id("flux-stays-paused").run(clusters.context()).verdict == verdict
