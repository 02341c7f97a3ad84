"""A rehearsal of the operator's own home leaves out and names what the lab cannot simulate, and does not fail on it."""

import json
from dataclasses import replace

import pytest
import yaml

from portkey_migrate.commands.cli.main import main
from portkey_migrate.commands.rehearsal.rehearse import rehearse
from portkey_migrate.commands.report.rehearsal import Rehearsal
from portkey_migrate.core.errors import Usage
from portkey_migrate.lab.gitops.argocd_sync import contains
from portkey_migrate.planning.k3s.contents import Contents
from tests.homes.conftest import CASES
from tests.homes.remedies import pods_of
from tests.long.moves.test_own_home import own
from tests.support.homes import home as lab_home
from tests.support.homes import home_with_objects
from tests.support.manifests import claim, manifest, workload

pytestmark = pytest.mark.world("fork")


@pytest.fixture
def attic(tmp_path):
    """Writes the plan and the description of the world attic. The function changes that description."""
    own(lab_home("attic"), tmp_path)

    def change_apps(change):
        content = yaml.safe_load((tmp_path / "home.yaml").read_text())
        change(content["apps"])
        (tmp_path / "home.yaml").write_text(json.dumps(content))

    return change_apps


def object_of(app, kind):
    return next(found for found in app["manifests"] if found["kind"] == kind)


def rehearsed(subject, folder):
    return rehearse(subject, home=folder / "plan", home_state=folder, folder=folder / "run")


def screen_of(subject, folder, capsys):
    status = main(["rehearse", *subject.split(), "-C", str(folder / "plan"), "--state", str(folder)])
    return status, " ".join(capsys.readouterr().out.split())


def test_apps_that_do_not_work_before_any_move_are_left_out(attic, tmp_path):
    def change(apps):
        object_of(apps["blog"], "Service")["spec"]["selector"] = {"app": "nothing"}
        object_of(apps["photos"], "PersistentVolumeClaim")["spec"]["storageClassName"] = "unknown"
        apps["photos"]["hosts"] = {}
        apps["notes"]["by-hand"].append(manifest("Gadget/notes/unknown"))

    attic(change)
    document = rehearsed("all", tmp_path)
    assert (document["verdict"], document["reasons"], document["refused"]) == ("clean", [], [])
    assert [(app["name"], app["state"]) for app in document["apps"]] == [("feeds", "reclaimed")]
    assert document["not_simulated"]["app/notes"] == "the lab cannot create its objects"
    assert "even before a move: photos is planned and served by none" in document["not_simulated"]["app/photos"]
    assert Rehearsal(document).blocks(wide=False)[0].text.startswith("The lab has simulated 1 of 4 apps.")
    with pytest.raises(Usage, match="app/blog is not simulated"):
        rehearsed("app/blog", tmp_path)


def test_apps_that_a_check_refuses_in_the_lab_are_named_and_the_others_move(attic, tmp_path, capsys):
    """The copy lacks a remedy for one app. The other one is refused only in its move, by the times of the lab."""

    def change(apps):
        pods = object_of(apps["blog"], "Deployment")["spec"]["template"]["spec"]
        pods["volumes"] = [{"name": "pages", "hostPath": {"path": "/srv/pages"}}]
        pods["containers"][0]["volumeMounts"] = [{"name": "pages", "mountPath": "/pages"}]

    attic(change)
    plan = yaml.safe_load((file := tmp_path / "plan" / "phases" / "apps.yaml").read_text())
    plan["apps"]["photos"]["outage"] = "16s"
    file.write_text(json.dumps(plan))
    document = rehearsed("all", tmp_path)
    assert (document["verdict"], document["reasons"], document["refused"]) == ("clean", [], ["app/blog", "app/photos"])
    assert {app["name"]: app["state"] for app in document["apps"]} == {"notes": "reclaimed", "feeds": "reclaimed"}
    assert "refused in the lab by downtime-fits-the-limit" in document["not_simulated"]["app/photos"]

    status, screen = screen_of("app blog", tmp_path, capsys)
    assert status == 3
    assert "may be outdated" in screen
    assert "migrate init" in screen


def test_object_without_labels_is_in_sync_although_the_server_drops_the_empty_field():
    """Argo CD would otherwise heal it for the whole rehearsal."""
    assert contains({"metadata": {"name": "web"}}, {"metadata": {"name": "web", "labels": {}}})
    assert not contains({"metadata": {"name": "web"}}, {"metadata": {"name": "web", "labels": {"app": "web"}}})


def test_home_without_an_app_for_the_lab_is_skipped(attic, tmp_path, capsys):
    attic(dict.clear)
    status, screen = screen_of("all", tmp_path, capsys)
    assert status == 0
    assert "Nothing was rehearsed" in screen
    assert "the last `migrate init` found no app of this name" in screen
    assert rehearsed("all", tmp_path)["verdict"] == "skipped"


def test_routes_behind_a_login_of_another_namespace_are_rehearsed(tmp_path):
    home = lab_home("attic")
    objects = json.loads(json.dumps(home.source.objects))
    middlewares = [manifest("Middleware/login/login", {"forwardAuth": {"address": "http://login"}}), manifest("Middleware/photos/own", {})]
    objects["Middleware"] = [{**middleware, "apiVersion": "traefik.io/v1alpha1"} for middleware in middlewares]
    (route,) = objects["IngressRoute"][0]["spec"]["routes"]
    route["middlewares"] = [{"name": "login", "namespace": "login"}, {"name": "headers@file"}, {"name": "own"}]
    for ingress in objects["Ingress"]:
        ingress["metadata"].setdefault("annotations", {})["traefik.ingress.kubernetes.io/router.middlewares"] = "login-login@kubernetescrd,crowd@file"
    own(replace(home, source=Contents(objects)), tmp_path)
    photos = yaml.safe_load((tmp_path / "home.yaml").read_text())["apps"]["photos"]
    assert object_of(photos, "IngressRoute")["spec"]["routes"][0]["middlewares"] == [{"name": "own"}]

    document = rehearsed("all", tmp_path)
    assert (document["verdict"], document["reasons"], document["refused"]) == ("clean", [], [])
    assert {app["name"] for app in document["apps"]} == {"notes", "photos", "blog", "feeds"}


def app_with_a_volume(name, image, path, **volume):
    of_the_app, bound = claim(name, "data", capacity={"storage": "1Gi"}, accessModes=["ReadWriteOnce"], **volume)
    of_the_app["spec"] |= {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    bound["metadata"]["annotations"]["pv.kubernetes.io/provisioned-by"] = "a-driver"
    deployment = workload(f"Deployment/{name}/{name}", image=image, claims=["data"], spec={"selector": {"matchLabels": {"app": name}}})
    pods_of(deployment)["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": path}]
    return [manifest(f"Namespace//{name}"), of_the_app, bound, deployment]


def test_shares_of_a_driver_and_databases_of_other_images_are_rehearsed(tmp_path):
    driver = {"driver": "nfs.csi.k8s.io", "volumeAttributes": {"server": "192.0.2.5", "share": "/tank", "subdir": "media"}}
    on_attic = {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["attic"]}]}]}}
    objects = [
        *yaml.safe_load_all((CASES / "three-machines.yaml").read_text()),
        *app_with_a_volume("media", "example.org/media:1", "/data", csi=driver),
        *app_with_a_volume("files", "example.org/files:1", "/all", nfs={"server": "192.0.2.5", "path": "/tank"}),
        *app_with_a_volume("forum", "pgvector/pgvector:pg14", "/var/lib/postgresql/data", local={"path": "/srv/forum"}, nodeAffinity=on_attic),
    ]
    own(home_with_objects(objects), tmp_path)
    document = rehearsed("all", tmp_path)
    assert (document["verdict"], document["refused"], len(document["apps"])) == ("clean", [], 3), document["not_simulated"]
