"""What a rollback does if Talos has pulled a newer build of a tag."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.apps.workloads.local_starts import starts_need_no_registry
from portkey_migrate.apps.workloads.newer_builds import (
    PullTag,
    forecast,
    is_unprotected,
    newer_builds,
    older_builds_of_operators,
    pulls_of_tags,
    what_stays,
)
from portkey_migrate.core.cluster.local_images import local_template, own_template, replacements
from portkey_migrate.core.model import Change, Member, Volume
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import ok, warn
from portkey_migrate.core.model.ways import REMOUNT
from tests.support.accepting import accepting
from tests.support.fake_clock import FakeClock
from tests.support.inventories import inventory_with
from tests.support.manifests import manifest, workload
from tests.support.two_clusters import TwoClusters

KEY = ObjectKey("StatefulSet", "wiki", "wiki")
TAG = "wiki:2"
OLD = "sha256:01d"
NEW = "sha256:2e3"
FLUX = ("Kustomization/flux-system/apps",)


def pods_with(image, policy="IfNotPresent"):
    return {"containers": [{"name": "main", "image": image, "imagePullPolicy": policy}]}


def node(name, *images):
    return manifest(f"Node//{name}", status={"conditions": [{"type": "Ready", "status": "True"}], "images": [{"names": images}]})


def moved(on_k3s=TAG, in_pod=TAG, runs=NEW, policy="IfNotPresent", deployed_by=(), others=(), side="target"):
    owner = workload(str(KEY), pods=pods_with(on_k3s, policy))
    nodes = [node("ran-it"), node("has-it", f"docker.io/library/{TAG}"), node("lacks-it")]
    clusters = TwoClusters([owner, *nodes, *others], [])
    status = {"containerStatuses": [{"name": "main", "imageID": f"wiki@{runs}"}]}
    clusters.systems[side].put(manifest("Pod/wiki/wiki-0", pods_with(in_pod), owner=owner, status=status))
    volumes = (Volume("wiki", "data", "pvc-1", "1Gi", "", way=REMOUNT),)
    inventory = inventory_with(Member(KEY.kind, "wiki", 1, "wiki", tagged_images=(TAG,)), volumes=volumes, deployed_by=deployed_by)
    results = {"starts-need-no-registry": ok(digests={str(KEY): {TAG: OLD}}, nodes_with_images={str(KEY): ["ran-it"]})}
    return replace(clusters.context(inventory), identity=clusters.systems, results=results, migration=SimpleNamespace(reached=lambda *_: True))


@pytest.mark.parametrize(
    "facts",
    [{"runs": OLD}, {"policy": "Always"}, {"on_k3s": "wiki:3", "in_pod": "wiki:3"}, {"on_k3s": f"{TAG}@sha256:3"}],
    ids=["same-build", "always-pulls", "new-tag-on-both", "digest-of-the-owner"],
)
def test_template_returns_unchanged_if_a_restart_cannot_go_back(facts):
    assert newer_builds(moved(**facts), "target") == []


@pytest.mark.parametrize("image", [TAG, f"{TAG}@{OLD}"], ids=["first-rollback", "second-rollback"])
def test_workload_keeps_the_newer_digest(image):
    (build,) = newer_builds(moved(image), "target")
    own = {"metadata": {}, "spec": pods_with(image)}
    local = local_template(own, [*replacements(own["spec"], {TAG: NEW}, ["ran-it"], [build.image])], "pm-0000-1")
    assert own_template(local)["spec"] == pods_with(f"{TAG}@{NEW}")


def test_newer_build_of_an_init_container_keeps_its_digest():
    context = moved()
    pods = {"initContainers": pods_with(TAG)["containers"], "containers": [{"name": "web", "image": "web:1"}]}
    owner = workload(str(KEY), pods=pods)
    context.systems["source"].put(owner)
    status = {"initContainerStatuses": [{"name": "main", "imageID": f"wiki@{NEW}"}]}
    context.systems["target"].put(manifest("Pod/wiki/wiki-0", pods, owner=owner, status=status))
    (build,) = newer_builds(context, "target")
    local = local_template({"metadata": {}, "spec": pods}, [*replacements(pods, {TAG: NEW}, [], [build.image])], "pm-0000-1")
    assert own_template(local)["spec"]["initContainers"][0]["image"] == f"{TAG}@{NEW}"


@pytest.mark.parametrize(
    ("compared", "is_newer"), [(TAG, False), (f"sha256:db, {TAG}", False), (OLD, True)], ids=["off", "off-beside-a-running-one", "ran"]
)
def test_build_is_newer_only_if_the_one_of_k3s_is_known(compared, is_newer):
    """For a workload without a Pod, `images-are-equal` has compared the tags."""
    context = moved()
    context.results = {"images-are-equal": ok(value=compared), "starts-need-no-registry": ok(digests={str(KEY): {}})}
    assert bool(newer_builds(context, "target")) == is_newer


def test_each_node_with_the_older_build_pulls_the_tag():
    context = moved(deployed_by=FLUX)
    steps = pulls_of_tags(context, newer_builds(context, "target"))
    assert [step.node for step in steps if isinstance(step, PullTag)] == ["has-it", "ran-it"]


@pytest.mark.parametrize(("deployed_by", "words"), [((), "It keeps that digest"), (FLUX, f"commit `image: {TAG}@{NEW}`")])
def test_tag_of_another_app_is_not_pulled(deployed_by, words):
    context = moved(deployed_by=deployed_by, others=[manifest("Pod/club/wiki", pods_with(f"docker.io/{TAG}"))])
    (build,) = newer_builds(context, "target")
    assert pulls_of_tags(context, [build]) == []
    assert is_unprotected(context, build) == bool(deployed_by)
    assert words in forecast(context, build)


@pytest.mark.parametrize(
    ("pulls", "warns"), [([ok], False), ([ok, warn], True), ([], True)], ids=["pulled", "one-pull-has-failed", "begun-by-an-earlier-release"]
)
def test_end_of_a_rollback_warns_unless_each_node_has_pulled_the_tag(pulls, warns):
    context = moved(in_pod=f"{TAG}@{NEW}", side="source")
    context.results |= {f"pull-{n}": result("", pulled_tag=TAG) for n, result in enumerate(pulls)}
    assert (f"set on K3s `image: {TAG}@{NEW}`" if warns else "has pulled that tag again") in what_stays(context, KEY)


@pytest.mark.parametrize(("deployed_by", "is_ready", "verdict"), [(FLUX, True, "block"), (FLUX, False, "warn"), ((), True, "warn")])
def test_failed_pull_stops_a_rollback_while_talos_serves_unless_the_digest_stays(deployed_by, is_ready, verdict):
    context = replace(moved(deployed_by=deployed_by), clock=FakeClock(), rolling_back=True)
    context.migration.is_down = lambda: False
    context.systems["target"].objects["Pod", "wiki", "wiki-0"]["status"]["conditions"] = [{"type": "Ready", "status": str(is_ready)}]
    step = PullTag("source", "again", *KEY, 0, TAG, "ran-it")
    ref = step.ref(context)
    failed = {"name": "main", "state": {"waiting": {"reason": "ImagePullBackOff", "message": "too many requests"}}}
    spec = {"nodeName": "ran-it", "containers": [{"name": "main", "command": ["/pull_only"]}]}
    pod = manifest(f"Pod/wiki/{ref.name}", spec, status={"containerStatuses": [failed]})
    pod["metadata"]["uid"] = "1"
    context.systems["source"].put(pod)
    change = Change(ref, None, {})
    assert step.verify(change, context).verdict == "not-yet"
    context.clock.sleep(30)
    result = step.verify(change, context)
    assert result.verdict == verdict
    if verdict == "block":
        assert f"commit `image: {TAG}@{NEW}`" in result.fix
        assert step.verify(change, replace(context, plan=accepting(context.plan, result.fixes[-1].to_copy))).verdict == "warn"


@pytest.mark.parametrize(
    ("runs", "policy", "on_k3s", "warns"),
    [(NEW, "IfNotPresent", TAG, True), (OLD, "IfNotPresent", TAG, False), (NEW, "Always", TAG, False), (NEW, "IfNotPresent", f"{TAG}@{NEW}", False)],
    ids=["newer", "same-build", "always-pulls", "after-the-remedy"],
)
def test_rollback_names_the_newer_build_that_an_operator_runs_on_talos(runs, policy, on_k3s, warns):
    context = moved()
    context.inventory = replace(context.inventory, members=(Member("Wiki.example.org", "wiki", 1, "wiki"),))
    for side, build in (("source", OLD), ("target", runs)):
        owner = manifest("Wiki.example.org/wiki/wiki", {"image": on_k3s if side == "source" else TAG})
        status = {"containerStatuses": [{"name": "main", "imageID": f"wiki@{build}"}]}
        context.systems[side].put(owner)
        context.systems[side].put(manifest("Pod/wiki/wiki-0", pods_with(TAG, policy), owner=owner, status=status))
    context.results = {"starts-need-no-registry": starts_need_no_registry(context)}
    assert [f"`{TAG}@{NEW}`" in text for text in older_builds_of_operators(context)] == [True] * warns
