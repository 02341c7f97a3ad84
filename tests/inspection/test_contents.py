"""`migrate init` removes secrets from what it reads of a cluster, and recognizes the apps."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

import pytest

from portkey_migrate.inspection.components import component_of
from portkey_migrate.inspection.contents import KINDS, Contents, called_services, cleaned, read
from portkey_migrate.inspection.home import Home, changes, summary, warnings
from portkey_migrate.inspection.methods import propose
from portkey_migrate.inspection.products import Products
from portkey_migrate.lab import worlds
from portkey_migrate.plan.secrets import HIDDEN
from tests.inspection.conftest import Cluster, home

HomeOf = Callable[[str], Home]
SERVICES = {"wiki": {"wiki", "database"}, "mail": {"smtp"}}


def test_texts_that_can_contain_secrets_are_reduced_to_the_services_that_they_name() -> None:
    environment = {"PASSWORD": "hunter2hunter2", "URL": "postgres://wiki:hunter2@database:5432/wiki", "MAIL": "smtp.mail.svc.cluster.local:25"}
    container = {
        "name": "wiki", "image": "wiki:1", "env": [{"name": name, "value": value} for name, value in environment.items()],
        "args": ["--token=hunter2hunter2"], "livenessProbe": {"exec": {"command": ["check", "hunter2"]}},
        "readinessProbe": {"httpGet": {"path": "/", "httpHeaders": [{"name": "Authorization", "value": "hunter2"}]}},
    }  # fmt: skip
    annotations = {"kubectl.kubernetes.io/last-applied-configuration": json.dumps(container)}
    metadata = {"name": "wiki", "namespace": "wiki", "annotations": annotations}
    kept: Any = cleaned("Deployment", {"metadata": metadata, "spec": {"template": {"spec": {"containers": [container]}}}}, SERVICES)
    assert "hunter2" not in json.dumps(kept)
    values = {one["name"]: one["value"] for one in kept["spec"]["template"]["spec"]["containers"][0]["env"]}
    assert values == {"PASSWORD": "", "URL": "database.wiki.svc:5432", "MAIL": "smtp.mail.svc:25"}
    settings = cleaned("ConfigMap", {"metadata": metadata, "data": {"a": "password: hunter2", "b": "http://smtp.mail/"}}, SERVICES)
    assert settings["data"] == {"calls": "smtp.mail.svc"}


def test_places_of_volumes_are_kept_even_if_they_look_like_secrets() -> None:
    """Without them, two apps with different folders would seem to write to the same one."""
    place = {"server": "192.168.0.2", "path": "/volume1/K3s/default-notes-pvc-0b5ad4d2-3a1c-4c4e-9d7c-1f2e3a4b5c6d"}
    for kind, spec in (("PersistentVolume", {"nfs": place}), ("Deployment", {"template": {"spec": {"volumes": [{"name": "notes", "nfs": place}]}}})):
        kept: Any = cleaned(kind, {"metadata": {"name": "notes"}, "spec": spec}, SERVICES)
        assert kept["spec"] == spec


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("http://wiki", "wiki.wiki.svc"),
        ("database", "database.wiki.svc"),
        ("the database of the wiki", ""),
        ("smtp", ""),
        ("database.example.com:5432", ""),
        ("smtp.mail", "smtp.mail.svc"),
    ],
)
def test_service_in_a_setting_is_recognized_by_its_name(text: str, found: str) -> None:
    assert called_services(text, "wiki", SERVICES) == found


@pytest.mark.parametrize("world", ["attic", "portkey-apps"])
def test_clusters_are_read_with_one_call_for_each_kind_and_without_secrets(world: str) -> None:
    simulated = worlds.make(world, 1)
    cluster: Any = Cluster(simulated, "source")
    contents = read(cluster)
    assert cluster.calls == len(KINDS) <= 24  # docs/plan.md promises 25 calls, with the one for the list of kinds
    assert str(simulated.canary) not in json.dumps(contents.objects)


def test_products_and_methods_of_a_home_with_the_parts_of_k3s(home_of: HomeOf) -> None:
    attic = home_of("attic")
    assert attic.products == (Products("flux", "traefik", "local-path"),) * 2
    assert {app.name: attic.proposals[app.name].method for app in attic.apps} == {
        "blog": "stateless", "feeds": "stateless", "notes": "copy", "photos": "copy",
    }  # fmt: skip
    assert {app.name: app.calls for app in attic.apps if app.calls} == {"feeds": ("notes",)}


def test_data_is_copied_if_talos_has_other_storage(home_of: HomeOf) -> None:
    rack = home_of("rack")
    wiki = next(app for app in rack.apps if app.name == "wiki")
    assert propose(wiki, rack.products[0], rack.products[1]).method == "shared"
    assert propose(wiki, rack.products[0], Products("none", "traefik", "local-path")).method == "copy"


def test_warnings_name_the_risks_for_the_data(home_of: HomeOf) -> None:
    backup, disk, policy = warnings(home_of("attic"))
    assert "No backup was found for the data of notes, photos" in backup
    assert "notes, photos is only on the disk of attic" in disk
    assert "notes, photos is deleted when its volume claim is deleted" in policy


def test_claims_that_no_workload_uses_are_named() -> None:
    attic = home("attic")
    objects = {**attic.source.objects, "Deployment": [one for one in attic.source.all("Deployment") if one["metadata"]["name"] != "notes"]}
    found = list(warnings(Home("attic", "UTC", Contents(objects))))
    assert any("no workload that `migrate` knows uses them: notes/notes" in one for one in found)


def test_changes_since_the_plan_was_written() -> None:
    before = summary(home("attic"))
    objects = home("attic").source.objects
    without_blog = {kind: [one for one in objects[kind] if one["metadata"].get("namespace") != "blog"] for kind in objects}
    now = summary(Home("attic", "UTC", Contents(without_blog)))
    now["apps"]["notes"]["volumes"]["notes/notes"] = "9Gi on local-path"
    assert list(changes(before, now)) == ["app blog is gone", "notes: volume notes/notes was 1Gi on local-path, and is 9Gi on local-path"]
    assert next(iter(changes(now, before))) == "new app blog"


def workload(*images: str) -> dict[str, Any]:
    containers = [{"name": str(n), "image": image} for n, image in enumerate(images)]
    return {"metadata": {"name": "any", "namespace": "any"}, "spec": {"template": {"spec": {"containers": containers}}}}


def test_component_is_recognized_behind_its_sidecars() -> None:
    storage = "registry.k8s.io/sig-storage"
    assert (
        component_of(workload(f"{storage}/csi-provisioner:v5.3.0", f"{storage}/livenessprobe:v2.16.0", f"{storage}/nfsplugin:v4.11.0"))
        == "csi-driver-nfs"
    )
    assert component_of(workload("ghcr.io/home/wiki:1", "docker.io/library/traefik:v3.5")) == ""


def test_inline_settings_of_an_application_are_not_kept() -> None:
    helm = {"releaseName": "wiki", "valueFiles": ["home.yaml"], "valuesObject": {"password": "hunter2"}, "values": "", "newField": "hunter2"}
    spec = {
        "sources": [{"repoURL": "https://git.example/home.git", "path": "wiki", "helm": helm}, {"repoURL": "https://git.example/a.git", "ref": "a"}]
    }
    kept: Any = cleaned("Application", {"metadata": {"name": "wiki"}, "spec": spec}, {})
    assert "hunter2" not in json.dumps(kept)
    assert kept["spec"]["sources"][0]["helm"] == {
        "releaseName": "wiki", "valueFiles": ["home.yaml"], "valuesObject": HIDDEN, "newField": HIDDEN,
    }  # fmt: skip
    assert kept["spec"]["sources"][1]["ref"] == "a"


@pytest.mark.parametrize(
    ("url", "kept"),
    [
        ("https://github.com/JohnDoe92/homelab-kubernetes-cluster", "https://github.com/JohnDoe92/homelab-kubernetes-cluster"),
        ("https://john:hunter2@git.example/home.git", "https://git.example/home.git"),
    ],
)
def test_address_of_a_repository_is_kept_without_its_password(url: str, kept: str) -> None:
    application: Any = cleaned("Application", {"metadata": {"name": "wiki"}, "spec": {"source": {"repoURL": url}}}, {})
    assert application["spec"]["source"]["repoURL"] == kept
