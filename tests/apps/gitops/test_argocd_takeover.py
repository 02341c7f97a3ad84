"""What Argo CD on Talos gets before a move, what it says at a commit, and when it has let an app go."""

import json
from dataclasses import replace

import pytest
import yaml

from portkey_migrate.apps.gitops.argocd.checks import gitops_pause_is_tolerated, no_drift_before_release, target_gitops_is_paused
from portkey_migrate.apps.gitops.argocd.copies import CopyToArgoCd, TakeOverRelease, objects_of_task, return_to_argo_cd
from portkey_migrate.apps.gitops.argocd.engine import ArgoCd, ResumeSync, StageBackup
from portkey_migrate.apps.gitops.argocd.root import MakeRootApplication, ReleaseRootApplication, folder_is_applied, has_let_go, loose_ends
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import AUTOMATED
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.items import Check
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Change, Observation, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from tests.apps.gitops.test_argocd_folder import application, folder_of, installing
from tests.apps.gitops.test_flux_takeover import system_with
from tests.support.manifests import manifest, plan, website
from tests.support.vaultwarden import clusters, make_object
from tests.systems.api_servers import api, reply

__all__ = ["api", "clusters"]

SYNCS = {"syncPolicy": {"automated": {"prune": True}}}
DIFFERS = {"sync": {"status": "OutOfSync"}, "resources": [{"kind": "Service", "name": "vaultwarden", "status": "OutOfSync"}]}
HELM_FAILS = "rpc error: code = Unknown desc = `helm template . --set pin=4711 --include-crds` failed exit status 1: no such value"
NOT_RENDERED = {"sync": {"status": "Unknown"}, "conditions": [{"type": "ComparisonError", "message": HELM_FAILS}]}


@pytest.mark.parametrize(
    ("status", "verdict", "words"),
    [
        (DIFFERS, "not-yet", "is OutOfSync"),
        (NOT_RENDERED, "block", "vaultwarden: `helm template` failed exit status 1: no such value"),
        (DIFFERS | {"operationState": {"phase": "Running", "message": "is immutable. Retrying attempt #1 at 6:04PM."}}, "block", "is immutable"),
        (DIFFERS | {"conditions": [{"type": "SyncError", "message": "is immutable"}]}, "block", "is immutable"),
        (DIFFERS | {"conditions": [{"type": "OrphanedResourceWarning", "message": "one orphan"}]}, "not-yet", "is OutOfSync"),
    ],
)
def test_commit_shows_the_error_of_argo_cd_at_once(clusters, status, verdict, words):
    clusters.target.put(make_object("Application", "vaultwarden", "argocd", spec=SYNCS, status=status))
    step, context = ResumeSync("vaultwarden"), clusters.context()
    result = step.verify(Change(step.ref(context), {AUTOMATED: None}, {AUTOMATED: {"prune": True}}), context)
    assert (result.verdict, words in result.message) == (verdict, True)


@pytest.mark.parametrize(("status", "verdict"), [({}, "not-yet"), (NOT_RENDERED, "block"), (DIFFERS, "ok")])
def test_app_moves_only_when_talos_has_rendered_it(clusters, status, verdict):
    clusters.target.put(make_object("Application", "vaultwarden", "argocd", status=status))
    assert target_gitops_is_paused(clusters.context()).verdict == verdict


@pytest.mark.parametrize(("has_left_git", "spec", "passes"), [(False, {}, False), (True, SYNCS, False), (True, {}, True)])
def test_fence_stays_while_argo_cd_could_start_the_app(clusters, has_left_git, spec, passes):
    entry = {"kind": "Application", "name": "vaultwarden", "requiresPruning": has_left_git}
    clusters.target.put(make_object("Application", "talos-root", "argocd", status={"resources": [entry]}))
    clusters.target.put(make_object("Application", "vaultwarden", "argocd", spec=spec))
    assert has_let_go(clusters.context()).passes == passes


def test_move_at_once_checks_talos_before_each_sync(clusters):
    """Else the first backup on Talos would go into the repository of K3s, which the same Git names."""
    engine, inventory = ArgoCd("target"), replace(clusters.inventory, strategy="all-at-once")
    assert engine.create_app(inventory)[0] == Check("target-gitops-is-paused")
    assert engine.create_backup(inventory) == [Check("target-repository-is-its-own"), StageBackup("vaultwarden")]


@pytest.mark.parametrize(("has_begun", "verdict"), [(False, "block"), (True, "ok")])
def test_restore_in_git_is_refused_before_the_move_and_at_the_commit(clusters, has_begun, verdict):
    entry = {"group": "volsync.backube", "kind": "ReplicationDestination", "name": "restore", "status": "OutOfSync"}
    clusters.target.put(make_object("Application", "vaultwarden", "argocd", status=DIFFERS | {"resources": [entry]}))
    context = clusters.context()
    context.migration.reached = lambda *_: has_begun
    assert target_gitops_is_paused(context).verdict == verdict
    assert "would restore an old backup" in no_drift_before_release(context).message


@pytest.mark.parametrize(("options", "verdict"), [([], "block"), (["RespectIgnoreDifferences=true"], "ok")])
def test_parent_on_k3s_has_to_leave_a_pause_alone(clusters, options, verdict):
    spec = folder_of(application("wiki")).root["spec"] | {"syncPolicy": {"automated": {}, "syncOptions": options}}
    clusters.source.put(make_object("Application", "vaultwarden", "argocd", spec=SYNCS))
    clusters.source.put(
        make_object("Application", "root", "argocd", spec=spec, status={"resources": [{"kind": "Application", "name": "vaultwarden"}]})
    )
    assert gitops_pause_is_tolerated(clusters.context()).verdict == verdict


@pytest.mark.parametrize(
    "spec",
    [
        {"syncPolicy": {"automated": {}}},
        {"syncPolicy": {"automated": {}, "syncOptions": ["CreateNamespace=true"]}, "ignoreDifferences": [{"kind": "Secret"}]},
    ],
)
def test_remedy_for_a_parent_repeats_none_of_its_keys(clusters, spec):
    root = make_object("Application", "root", "argocd", spec=spec, status={"resources": [{"kind": "Application", "name": "vaultwarden"}]})
    clusters.source.put(make_object("Application", "vaultwarden", "argocd", spec=SYNCS))
    clusters.source.put(root)
    for part in gitops_pause_is_tolerated(clusters.context()).fix.split("# below ")[1:]:
        ((path, addition),) = yaml.safe_load(part.replace("\n", "\n ")).items()
        place = value_at(root, path)
        if isinstance(place, list):
            place.extend(addition)
        else:
            assert place.keys().isdisjoint(addition)
            place.update(addition)
    clusters.source.put(root)
    assert gitops_pause_is_tolerated(clusters.context()).verdict == "ok"


def context_of(*of_k3s, tasks=()):
    objects = {ObjectKey.of(found): found for found in (*website("wiki", "wiki"), application("wiki"), *of_k3s)}
    planned = replace(plan({"wiki": {}}, gitops="argocd"), tasks={task.name: task for task in tasks})
    systems = {"source": system_with(objects), "target": system_with({})}
    return Context("task/any", "pm-2", None, systems, None, None, migration=NothingBegun(), plan=planned)


def test_only_apps_and_repositories_are_copied_before_the_moves():
    secrets = (manifest(f"Secret/argocd/{kind}", labels={"argocd.argoproj.io/secret-type": kind}) for kind in ("cluster", "repository"))
    assert objects_of_task(context_of(application("cilium"), *secrets)).objects == ("Secret/argocd/repository", "Application/argocd/wiki")


def copied_spec(api, step, helm, tasks=()):
    """What Talos gets of an Application with automatic sync. The journal must not get its inline value `s3cret`."""
    original, path = application("certs", helm=helm), "/apis/argoproj.io/v1alpha1/namespaces/argocd/applications"
    original["spec"] |= SYNCS
    api.on("GET", f"{path}/certs", reply(200, original))
    api.on("POST", path, reply(201, {}))
    context = replace(context_of(tasks=tasks), systems={side: api.kube_with_argo_cd(side) for side in ("source", "target")})
    change = step("Application", "argocd", "certs").first_change(Observation(None), context)
    assert "s3cret" not in repr(change)
    context.systems["target"].send(change, Observation(None), "1.1#1")
    return api.requests[-1].body["spec"]


def test_copy_of_an_app_has_its_values_and_neither_syncs_nor_leads_to_k3s(api):
    spec = copied_spec(api, CopyToArgoCd, {"values": "pin: s3cret"})
    assert (spec["source"]["helm"], spec["syncPolicy"]) == ({"values": "pin: s3cret"}, {})
    assert spec["destination"] == {"server": "https://kubernetes.default.svc", "namespace": "certs"}


def test_copy_of_the_platform_syncs_and_no_inline_value_wins_over_an_override(api):
    helm = {"valuesObject": {"pin": "s3cret", "args": ["a", "b"]}, "parameters": [{"name": "loadBalancerIP", "value": "192.0.2.1"}]}
    spec = copied_spec(api, TakeOverRelease, helm, installing({"loadBalancerIP": None, "args": ["c"], "ofAFile": None}))
    assert (list(spec["source"]["helm"]), spec["syncPolicy"]) == (["values"], SYNCS["syncPolicy"])
    assert json.loads(spec["source"]["helm"]["values"]) == {"pin": "s3cret", "args": ["c"], "ofAFile": None}


@pytest.mark.parametrize(("destination", "is_changed"), [({}, True), ({"name": "in-cluster"}, False)])
def test_platform_on_talos_is_changed_only_if_it_is_incomplete(destination, is_changed):
    observed = Observation({"spec": {"destination": destination}})
    assert bool(TakeOverRelease("Application", "argocd", "certs").desired(observed, context_of())) == is_changed


def test_platform_starts_after_the_folder_was_checked_and_before_the_root_applies_it():
    keys = [ObjectKey("Application", "argocd", name) for name in ("talos-root", "certs")]
    release = [TakeOverRelease(*keys[1]), return_to_argo_cd(keys[1]), ReleaseRootApplication()]
    assert ArgoCd("target").take_over(keys) == ([MakeRootApplication()], release)


def test_root_applies_only_the_marker_at_first_and_after_a_rollback():
    context, release = context_of(), ReleaseRootApplication()
    (undo,) = release.rollback(release.first_change(Observation({}), context), context)
    for fields in (MakeRootApplication().desired(Observation(None), context), undo.after):
        assert fields["spec.source.directory.include"] == "version.yaml"


def test_root_of_the_operator_is_not_changed():
    with pytest.raises(Blocked, match="has not created"):
        MakeRootApplication().desired(Observation(application("talos-root")), context_of())


@pytest.mark.parametrize(("status", "verdict"), [(NOT_RENDERED, "block"), (DIFFERS, "not-yet"), ({"sync": {"status": "Synced"}}, "ok")])
def test_takeover_ends_only_when_each_application_is_in_sync(clusters, status, verdict):
    entries = [{"kind": "Application", "name": name} for name in ("talos-root", "certs")]
    clusters.target.put(make_object("Application", "talos-root", "argocd", status={"sync": {"status": "Synced"}, "resources": entries}))
    clusters.target.put(make_object("Application", "certs", "argocd", spec=SYNCS, status=status))
    assert folder_is_applied(clusters.context()).verdict == verdict


def after_a_sync(operation=None, **result):
    compared = {"source": {"path": "certs"}}
    result = {"revision": "abc", **compared, "resources": [{"kind": "Service", "name": "vaultwarden", "status": "Synced"}], **result}
    state = {"phase": "Succeeded", "operation": {"initiatedBy": {"automated": True}}, "syncResult": result, **(operation or {})}
    return DIFFERS | {"sync": {"status": "OutOfSync", "revision": "abc", "comparedTo": compared}, "operationState": state}


@pytest.mark.parametrize(
    ("status", "verdict"),
    [
        (after_a_sync(), "warn"),
        (after_a_sync(revision="older"), "not-yet"),
        (after_a_sync(source={"path": "other"}), "not-yet"),
        (after_a_sync(resources=[]), "not-yet"),
        (after_a_sync({"phase": "Running"}), "not-yet"),
        (after_a_sync({"operation": {"initiatedBy": {"username": "migrate"}}}), "not-yet"),
    ],
)
def test_takeover_does_not_wait_for_a_difference_that_outlasts_a_sync(clusters, status, verdict):
    entries = [{"kind": "Application", "name": name} for name in ("talos-root", "certs")]
    clusters.target.put(make_object("Application", "talos-root", "argocd", status={"sync": {"status": "Synced"}, "resources": entries}))
    clusters.target.put(make_object("Application", "certs", "argocd", spec=SYNCS, status=status))
    result = folder_is_applied(clusters.context())
    assert (result.verdict, "a difference in Service vaultwarden" in result.message) == (verdict, verdict == "warn")


def test_closing_report_names_what_is_paused_or_in_no_git():
    reasons = dict(loose_ends(ClusterObjects.from_manifests([application("wiki")])))
    assert reasons == {"Application without automatic sync": "wiki", "Application that does not come from Git": "wiki"}
