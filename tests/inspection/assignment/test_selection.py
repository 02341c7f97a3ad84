"""The plan says which workloads an app has, and what is left behind."""

import copy

import pytest

from portkey_migrate.core.cluster.names import MADE_BY
from portkey_migrate.core.model import Selector
from portkey_migrate.core.model.changes import ObjectKey
from tests.support.manifests import assigned, claim, ingress, manifest, place_of, website, workload, workloads_by_app

MEDIA = [
    *website("media", "films", claims=["films"], secrets=["token"]),
    *claim("media", "films"),
    manifest("Secret/media/token"),
    *website("media", "books"),
    workload("CronJob/media/archive"),
    workload("DaemonSet/media/radio"),
]
FILMS = {"select": (Selector("media", {"app": "films"}),)}


def test_app_without_select_has_the_namespace_of_its_name_but_no_daemon_set():
    assignment = assigned(MEDIA, {"media": {}})
    assert workloads_by_app(assignment) == {"media": ["books", "films", "archive"]}
    assert list(map(str, assignment.unaccounted())) == ["DaemonSet/media/radio"]


@pytest.mark.parametrize(
    ("gitops", "deployer"),
    [
        ("argocd", manifest("Application/argocd/cinema", {"destination": {"namespace": "media"}})),
        ("flux", manifest("Kustomization/flux-system/cinema", status={"inventory": {"entries": [{"id": "media_films_apps_Deployment"}]}})),
    ],
)
def test_app_without_select_has_the_namespace_to_which_gitops_deploys_it(gitops, deployer):
    assert workloads_by_app(assigned([*MEDIA, deployer], {"cinema": {}}, gitops=gitops)) == {"cinema": ["books", "films", "archive"]}


def test_members_are_found_with_the_name_of_the_app_as_prefix_and_keep_their_order():
    database = manifest("MariaDB/shop/shop-db")
    manifests = [database, workload("StatefulSet/shop/shop-db", owner=database), workload("Deployment/shop/web"), workload("Deployment/shop/old")]
    app = assigned(manifests, {"shop": {"members": ("db", "web")}}).apps["shop"]
    assert list(map(str, app.workloads)) == ["MariaDB/shop/shop-db", "Deployment/shop/web"]


def test_select_takes_workloads_from_an_app_that_has_the_whole_namespace():
    assignment = assigned(MEDIA, {"media": {}, "films": FILMS, "radio": {"select": (Selector("media", names=("DaemonSet/radio",)),)}})
    assert workloads_by_app(assignment) == {"media": ["books", "archive"], "films": ["films"], "radio": ["radio"]}
    assert (place_of(assignment, "Ingress/media/films"), assignment.unaccounted()) == (("app", "films"), [])


def test_select_gives_an_app_a_claim_that_no_pod_mounts():
    selector = Selector("media", names=("films", "PersistentVolumeClaim/trailers"))
    app = assigned([*MEDIA, *claim("media", "trailers")], {"films": {"select": (selector,)}}).apps["films"]
    assert [key.name for key in app.claims] == ["films", "trailers"]


@pytest.mark.parametrize(
    ("apps", "problem"),
    [
        ({"films": {}}, "namespace films has no workload, but media has films"),
        ({"films": {"select": (Selector("media", names=("flims",)),)}}, "namespace media has no workload named flims"),
        ({"films": {"select": (Selector("media", {"app": "x"}),)}}, "namespace media has no workload with the labels app=x"),
        ({"films": {"select": (Selector("media", names=("Secret/token",)),)}}, "`select` names no workload"),
        ({"films": FILMS, "cinema": FILMS}, "Deployment media/films also belongs to cinema"),
    ],
)
def test_entry_that_does_not_fit_the_cluster_is_a_problem_of_that_app_alone(apps, problem):
    assignment = assigned(MEDIA, {**apps, "books": {"select": (Selector("media", names=("books",)),)}})
    assert ([found.what for found in assignment.apps["films"].problems], assignment.apps["books"].problems) == ([problem], ())


def test_workload_that_is_left_behind_takes_its_route_along_but_not_its_data():
    assignment = assigned(
        MEDIA, {"media": {"objects_left_behind": ("daemonset/media/radio",)}}, leave_behind={"objects": ("Deployment/media/films",)}
    )
    assert [key.kind for key in assignment.keys("left-behind")] == ["DaemonSet", "Deployment", "Ingress", "Secret", "Service"]
    assert list(map(str, assignment.unaccounted())) == ["PersistentVolumeClaim/media/films"]


def test_claim_that_the_plan_gives_up_still_moves_with_an_app_that_mounts_it():
    assignment = assigned([*MEDIA, *claim("media", "old")], {"films": FILMS}, leave_behind={"claims": ("media/films", "media/old")})
    assert [place_of(assignment, f"PersistentVolumeClaim/media/{name}") for name in ("films", "old")] == [("app", "films"), ("left-behind",)]


def test_objects_of_an_app_stay_the_same_while_it_and_its_neighbour_move():
    apps = {"films": FILMS, "books": {"select": (Selector("media", names=("books",)),)}}
    before = assigned([*MEDIA, ingress("media", "front", "films")], apps)
    ours = {"annotations": {MADE_BY: "pm-0a1b-1"}}
    moving = [found for found in copy.deepcopy(MEDIA) if found["kind"] != "Ingress"]
    moving[0]["spec"]["replicas"] = 0
    moving += [ingress("media", name, "pm-proxy") for name in ("films", "books", "front")]
    moving += [manifest("Service/media/pm-proxy", **ours), ingress("media", "pm-probe", "films", **ours)]
    moving += [workload("Pod/media/pm-copy", claims=["films"], **ours), manifest("ResourceQuota/media/pm-fence", **ours)]
    assert assigned(moving, apps, {"films": before.apps["films"].owned}).apps == before.apps
    without_a_journal = assigned(moving, apps)
    assert set(before.apps["films"].owned) - set(without_a_journal.apps["films"].owned) == {ObjectKey("Ingress", "media", "front")}
    assert without_a_journal.unaccounted() == before.unaccounted()


def test_volume_of_a_claim_that_migrate_has_created_is_not_unassigned():
    claim = {**manifest("PersistentVolumeClaim/media/pm-trial", annotations={MADE_BY: "pm-0a1b-1"}), "spec": {"volumeName": "of-trial"}}
    assignment = assigned([claim, manifest("PersistentVolume//of-trial"), manifest("PersistentVolume//released")], {})
    assert [place_of(assignment, f"PersistentVolume//{name}") for name in ("of-trial", "released")] == [("platform",), ("unassigned",)]
