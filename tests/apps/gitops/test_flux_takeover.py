"""What a move brings along for Flux, how it resumes Flux on Talos, and what keeps a rollback from removing the fence."""

import re
from copy import deepcopy
from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.apps.gitops.flux import root
from portkey_migrate.apps.gitops.flux.engine import Flux
from portkey_migrate.apps.gitops.flux.objects import needs_of, progress_of
from portkey_migrate.apps.gitops.flux.on_talos import Kustomizations
from portkey_migrate.apps.gitops.flux.steps import BringAlong, ResumeFlux, SuspendFlux
from portkey_migrate.apps.gitops.takeover import TAKEOVER_TASK
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Observation, Task, unflatten
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.systems.kube.secret import resource_digest
from tests.support.flux_homes import flux_home, kustomization
from tests.support.inventories import inventory_with
from tests.support.manifests import manifest, of_kustomization, plan, proposed, workload

NOTES, SETTINGS = ObjectKey.parse("Kustomization/flux-system/notes"), ObjectKey.parse("ConfigMap/flux-system/settings")
ROOT = ObjectKey.parse("Kustomization/flux-system/talos-root")
WITH_FLUX = {"source": {"gitops": "flux"}, "target": {"gitops": "flux"}}
INVENTORY = inventory_with(platforms=WITH_FLUX, deployed_by=(str(NOTES),), objects=(str(NOTES),), owned=("Deployment/notes/notes",))


def system_with(objects):
    return SimpleNamespace(
        read=lambda ref: Observation(objects.get((ref.kind, ref.namespace, ref.name))),
        list=lambda kind, _namespace: ([found for key, found in objects.items() if key.kind == kind], ""),
        all_objects=lambda _: {"objects": objects.values(), "kinds": {}, "unread": {}},
        digest=lambda *place: resource_digest(b"key", objects[place[:3]], ()),
        refusal_of=lambda *_: "",
        kubectl=lambda: ("kubectl", "--context", "home"),
    )


class Home:
    """Talos has the suspended copy of `notes`, and what that needs."""

    def __init__(self, **of_notes):
        manifests = flux_home(**of_notes)
        self.k3s = {ObjectKey.of(found): found for found in manifests}
        self.talos = {key: deepcopy(self.k3s[key]) for key in (NOTES, *needs_of([NOTES], proposed(manifests)))}
        self.talos[NOTES]["metadata"]["annotations"][MADE_BY] = "pm-1"
        self.talos[NOTES]["spec"]["suspend"] = True

    def add_to_talos(self, found):
        self.talos[ObjectKey.of(found)] = found

    def context(self, inventory=INVENTORY):
        systems = {"source": system_with(self.k3s), "target": system_with(self.talos)}
        planned = plan({"notes": {}, "wiki": {}}, gitops="flux")
        return Context("app/notes", "pm-2", None, systems, None, None, inventory=inventory, migration=NothingBegun(), plan=planned)

    def change_of(self, step):
        context = self.context()
        return step.first_change(context.get(step.ref(context)), context)

    def check(self, name):
        return check_by_id(name).run(self.context(replace(INVENTORY, gitops_needs=(str(SETTINGS),)) if name == "flux-can-take-over" else INVENTORY))


def test_move_brings_source_variables_keys_and_account_each_after_what_it_needs():
    account = {"kind": "ServiceAccount", "name": "deployer", "namespace": "flux-system"}
    rights = [
        manifest("ServiceAccount/flux-system/deployer"),
        manifest("ClusterRoleBinding//deploys", subjects=[account], roleRef={"kind": "ClusterRole", "name": "admin"}),
        manifest("ClusterRole//admin", labels={"kubernetes.io/bootstrapping": "rbac-defaults"}),
    ]
    needs = needs_of([NOTES, ObjectKey("HelmRelease", "wiki", "wiki")], proposed([*flux_home(serviceAccountName="deployer"), *rights]))
    assert " ".join(key.name for key in needs) == "flux-system deploy-key home settings secrets sops-age deploys deployer charts-login charts"


def test_variables_follow_k3s_until_git_deploys_them_and_stay_out_of_the_journal():
    home, step = Home(), BringAlong(*SETTINGS)
    del home.talos[SETTINGS]
    created = home.change_of(step)
    assert (created.call, "home.arpa" in str(created)) == ("create", False)

    home.talos[SETTINGS] = unflatten(created.after)
    assert home.change_of(step).is_noop
    home.k3s[SETTINGS]["data"]["ZONE"] = "UTC"
    assert not home.change_of(step).is_noop
    home.talos[SETTINGS]["metadata"] |= of_kustomization("settings")
    assert home.change_of(step).is_noop


def test_variables_of_the_operator_are_kept_and_block_if_one_is_missing():
    home = Home()
    home.talos[SETTINGS]["data"] = {"DOMAIN": "talos.arpa"}
    assert (home.change_of(BringAlong(*SETTINGS)).is_noop, home.check("flux-can-take-over").verdict) == (True, "ok")
    home.k3s[SETTINGS]["data"]["ZONE"] = "UTC"
    assert home.check("flux-can-take-over").message == "ConfigMap flux-system/settings on Talos lacks the variables ZONE"


@pytest.mark.parametrize("missing", ["Secret/flux-system/sops-age", "GitRepository/flux-system/home", str(SETTINGS)])
def test_commit_is_refused_while_talos_lacks_what_flux_needs(missing):
    home = Home()
    del home.talos[ObjectKey.parse(missing)]
    result = home.check("flux-can-resume")
    assert (result.verdict, missing.partition("/")[2] in result.message) == ("block", True)


@pytest.mark.parametrize(
    ("spec", "condition", "is_left_out"),
    [({}, "Complete", True), ({}, "Failed", True), ({}, "Suspended", False), ({"ttlSecondsAfterFinished": 60}, "Complete", False)],
)
def test_kustomization_on_talos_leaves_out_a_job_that_k3s_would_never_repeat(spec, condition, is_left_out):
    job = manifest("Job/notes/notes-seed", spec, status={"conditions": [{"type": condition, "status": "True"}]})
    home = Home(beside_notes=[job])
    del home.talos[NOTES]["status"]
    change = home.change_of(ResumeFlux("target", *NOTES))
    targets = [patch["target"] for patch in change.sent_only.get("spec.patches", ())]
    assert targets == [{"group": "batch", "kind": "Job", "name": "notes-seed"}] * is_left_out


@pytest.mark.parametrize(
    ("pattern", "matched"), [("{}", "seed"), ("prod-{}", "prod-seed|seed"), ("prod-{}-v2", "prod-seed-v2|prod-seed|seed-v2|seed")]
)
def test_patch_finds_a_job_that_gets_a_prefix_or_a_suffix_from_git(pattern, matched):
    job = manifest(f"Job/notes/{pattern.format('seed')}", status={"conditions": [{"type": "Complete", "status": "True"}]})
    contents = [job, workload(f"Deployment/notes/{pattern.format('notes')}"), manifest("Namespace//notes")]
    assignment = proposed([kustomization("notes", "./apps/notes", contents), *contents])
    patches = Kustomizations(assignment, ()).by_key[NOTES].differences()["patches"]
    assert [patch["target"]["name"] for patch in patches] == [matched]


@pytest.mark.parametrize(("annotations", "verdict"), [({}, "block"), ({"helm.sh/hook": "post-install"}, "ok")])
def test_finished_job_of_a_helm_release_blocks_unless_it_is_a_hook(annotations, verdict):
    home, labels = Home(), {"helm.toolkit.fluxcd.io/name": "wiki", "helm.toolkit.fluxcd.io/namespace": "wiki"}
    job = manifest("Job/wiki/seed", labels=labels, annotations=annotations, status={"conditions": [{"type": "Complete", "status": "True"}]})
    home.k3s[ObjectKey.of(job)] = job
    context = home.context(replace(INVENTORY, deployed_by=("HelmRelease/wiki/wiki",)))
    assert check_by_id("finished-jobs-do-not-run-again").run(context).verdict == verdict


def test_commit_removes_the_dependencies_also_from_the_copy_of_an_earlier_release():
    assert not INVENTORY.gitops_needs
    change = Home().change_of(ResumeFlux("target", *NOTES))
    assert {**change.after, **change.sent_only} == {"spec.suspend": None, "spec.dependsOn": None}


@pytest.mark.parametrize(
    ("kind", "spec", "of_flux"),
    [
        ("HelmRelease", {}, 300),
        ("HelmRelease", {"timeout": "10m"}, 600),
        ("HelmRelease", {"timeout": "10m", "upgrade": {"timeout": "15m30s"}}, 930),
        ("Kustomization", {"timeout": "10m"}, 0),
        ("Kustomization", {"timeout": "10m", "wait": True}, 600),
    ],
)
def test_commit_waits_longer_than_flux_does(kind, spec, of_flux):
    home = Home()
    home.add_to_talos(manifest(f"{kind}/notes/slow", spec))
    assert ResumeFlux("target", kind, "notes", "slow").seconds_to_verify(home.context(INVENTORY)) == ResumeFlux.timeout + of_flux


def test_release_is_resumed_before_the_kustomization_that_waits_for_it():
    deployers = (str(NOTES), "HelmRelease/notes/notes")
    steps = Flux("target").resume(replace(INVENTORY, deployed_by=deployers, objects=deployers))
    assert [step.object_kind for step in steps if isinstance(step, ResumeFlux)] == ["HelmRelease", "Kustomization"]


def test_rollback_suspends_what_stands_for_a_parent_once_talos_has_it():
    home, (step,) = Home(), Flux("target").pause(replace(INVENTORY, deployed_by=("Kustomization/flux-system/flux-system",), objects=()))
    assert (type(step), home.change_of(step).is_noop) == (SuspendFlux, True)
    home.add_to_talos(kustomization("flux-system-talos", "./"))
    assert home.change_of(step).after == {"spec.suspend": True}


@pytest.mark.parametrize(
    ("generation", "status", "message", "verdict"),
    [
        (2, "False", 'PersistentVolumeClaim "data" is invalid: spec is immutable', "block"),
        (2, "False", "dependency 'flux-system/base' not found", "block"),
        (2, "False", "dependency 'flux-system/base' is not ready", "not-yet"),
        (2, "False", "Source artifact not found, retrying in 30s", "not-yet"),
        (2, "Unknown", "Reconciliation in progress", "not-yet"),
        (1, "False", "an error of an earlier generation", "not-yet"),
        (1, "True", "Applied revision: old", "not-yet"),
    ],
)
def test_error_of_flux_is_shown_at_once_although_it_has_never_succeeded(generation, status, message, verdict):
    found = kustomization("notes", "./apps/notes")
    found["metadata"]["generation"] = 2
    found["status"] = {
        "observedGeneration": -1,
        "conditions": [{"type": "Ready", "status": status, "message": message, "observedGeneration": generation}],
    }
    result = progress_of(Home().context(), found)
    assert (result.verdict, message in result.message) == (verdict, generation == 2)


@pytest.mark.parametrize(("observed", "verdict"), [(1, "not-yet"), (2, "ok")])
def test_success_counts_once_flux_has_also_written_its_inventory(observed, verdict):
    found = kustomization("notes", "./apps/notes")
    found["metadata"]["generation"] = 2
    found["status"] = {"observedGeneration": observed, "conditions": [{"type": "Ready", "status": "True", "observedGeneration": 2}]}
    assert progress_of(Home().context(), found).verdict == verdict


@pytest.mark.parametrize(
    ("holder", "held", "spec", "fix"),
    [
        ("talos-root", str(NOTES), {}, "migrate git"),
        ("talos-root", str(NOTES), {"suspend": True}, "migrate git"),
        ("flux-system", str(NOTES), {}, "take that out of the Talos directory"),
        ("everything", "Deployment/notes/notes", {}, "flux --context home -n flux-system suspend kustomization everything"),
    ],
)
def test_fence_stays_while_git_would_create_the_app_again(holder, held, spec, fix):
    home = Home()
    assert home.check("git-does-not-deploy-the-app").verdict == "ok"
    home.add_to_talos(kustomization(holder, "./talos", [manifest(held)], **spec))
    result = home.check("git-does-not-deploy-the-app")
    assert (result.passes, fix in result.fix) == (False, True)


@pytest.mark.parametrize(("dependency", "verdict"), [("settings", "not-yet"), ("elsewhere", "block")])
def test_dependency_that_the_root_has_created_a_moment_later_is_waited_for(dependency, verdict):
    notes, settings = kustomization("notes", "./apps/notes"), kustomization("settings", "./settings")
    notes["status"]["conditions"] = [{"type": "Ready", "status": "False", "message": f"dependency 'flux-system/{dependency}' not found"}]
    top = kustomization("talos-root", "./talos", [notes, settings, manifest("Kustomization/flux-system/talos-root")])
    assert root.folder_is_applied(Home().context(), ClusterObjects.from_manifests([top, notes, settings])).verdict == verdict


def context_of_takeover(home, *committed):
    context = home.context(None)
    context.plan = replace(context.plan, target=replace(context.plan.target, products={"gitops": "flux"}))
    context.migration.reached = lambda subject, state: state == "committed" and subject in committed
    return context


def test_takeover_waits_while_git_has_an_app_that_is_not_committed():
    home, check = Home(), check_by_id("git-has-the-folder")
    home.add_to_talos(Flux("target").read_folder(context_of_takeover(home)).marker)
    assert check.run(context_of_takeover(home, "app/notes")).verdict == "not-yet"
    assert check.run(context_of_takeover(home, "app/notes", "app/wiki")).verdict == "ok"


@pytest.mark.parametrize(
    "settings",
    [
        lambda version: {"images": [{"name": "notes", "newTag": version}]},
        lambda version: {"postBuild": {"substitute": {"VERSION": version}}},
        lambda version: {"patches": [{"target": {"kind": "Deployment"}, "patch": version}]},
    ],
    ids=["images", "substitute", "patches"],
)
def test_takeover_changes_no_inline_setting_of_a_running_app(settings):
    home, step = Home(**settings("old-version")), root.GiveInlineSettings(*NOTES)
    assert "old-version" in str(step.sent_only(context_of_takeover(home, "app/notes")))
    home.k3s[NOTES]["spec"] |= settings("new-version")
    with pytest.raises(Blocked, match=f"differs between the clusters in {next(iter(settings('')))}") as refusal:
        step.sent_only(context_of_takeover(home, "app/notes"))
    assert "-version" not in refusal.value.what + refusal.value.why


def test_repeated_takeover_creates_nothing_for_an_app_that_was_rolled_back():
    home = Home(images=[{"name": "notes", "newTag": "2"}])
    del home.talos[NOTES]
    assert root.GiveInlineSettings(*NOTES).first_change(Observation(None), context_of_takeover(home)).is_noop


def test_rollback_names_what_only_flux_has_created():
    generated = manifest("ConfigMap/notes/notes-7h2k")
    home = Home(beside_notes=[generated])
    home.talos[ObjectKey.of(generated)] = {"metadata": generated["metadata"]}  # the items of a built-in list have no kind
    home.add_to_talos(manifest("Deployment/notes/notes", annotations={MADE_BY: "pm-1"}))
    result = home.check("git-does-not-deploy-the-app")
    assert (result.verdict, result.message.partition(": ")[2]) == ("warn", "ConfigMap/notes/notes-7h2k")


def test_new_root_applies_no_object_of_flux():
    (patch,) = Home().change_of(root.MakeRoot(*ROOT)).after["spec.patches"]
    assert "$patch: delete" in patch["patch"]
    assert all(re.fullmatch(patch["target"]["group"], f"{group}.toolkit.fluxcd.io") for group in ("kustomize", "helm", "source"))


def test_root_is_released_only_after_the_folder_and_the_claims_were_checked():
    items = TAKEOVER_TASK.forward(Task("git-takes-over", "git-takes-over", platforms=WITH_FLUX), None)["done"]
    assert {"git-has-the-folder", "gitops-keeps-the-claims"} <= {item.name for item in items[: items.index(root.ReleaseRoot(*ROOT))]}


def test_failed_repetition_stops_the_root_too():
    back = TAKEOVER_TASK.back(Task("git-takes-over", "git-takes-over", platforms=WITH_FLUX), None)
    assert root.ReleaseRoot(*ROOT) in [item.step for item in back["done"]]


@pytest.mark.parametrize(("all_at_once", "undos"), [(None, 1), (SimpleNamespace(), 0)])
def test_rollback_stops_the_root_unless_it_has_to_work_without_talos(all_at_once, undos):
    home, step = Home(), root.ReleaseRoot(*ROOT)
    context = home.context()
    context.plan = replace(context.plan, all_at_once=all_at_once)
    assert len(step.rollback(home.change_of(step), context)) == undos


def test_closing_report_names_what_is_suspended_or_in_no_git():
    suspended, by_hand = kustomization("notes", "./apps/notes", suspend=True), kustomization("wiki", "./apps/wiki")
    top = kustomization("talos-root", "./talos", [suspended, manifest("Kustomization/flux-system/talos-root")])
    assert list(root.loose_ends(ClusterObjects.from_manifests([top, suspended, by_hand]))) == [
        ("suspended Kustomization", "notes"),
        ("Kustomization that does not come from Git", "wiki"),
    ]
