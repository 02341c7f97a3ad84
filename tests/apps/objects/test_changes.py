"""What has changed on K3s since an app was prepared."""

from copy import deepcopy
from dataclasses import replace

import pytest

from portkey_migrate.apps.objects.arrival import with_arrival
from portkey_migrate.apps.objects.changes import changes_since_prepared
from portkey_migrate.apps.secrets.discovery import required_secrets
from portkey_migrate.apps.workloads.members import read_workloads
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import App, Member, Observation, Volume
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import ALL_AT_ONCE
from portkey_migrate.inspection.assignment.reading import read_assignment
from tests.support.fake_cluster import all_objects
from tests.support.inventories import inventory_with
from tests.support.journals import EMPTY_PLAN

APP = App("shop", "copy", (), 60.0, 0.0)


def named(kind, name, **content):
    return {"kind": kind, "metadata": {"name": name, "namespace": "shop", "uid": name, "resourceVersion": "1"}, **content}


class Cluster:
    def __init__(self):
        pods = {"containers": [{"name": "web", "image": "web:1"}], "volumes": [{"name": "key", "secret": {"secretName": "key"}}]}
        self.objects = {
            "shop": named("Deployment", "shop", spec={"replicas": 1, "template": {"metadata": {"labels": {"app": "shop"}}, "spec": pods}}),
            "settings": named("ConfigMap", "settings", data={"says": "old", "port": "80"}),
            "key": named("Secret", "key", data={"key": "hmac:1"}),
            "default": named("ServiceAccount", "default"),
        }

    def all_objects(self, in_parallel):
        return all_objects(deepcopy(list(self.objects.values())))

    def read(self, ref):
        return Observation(self.objects.get(ref.name))

    def list(self, _kind, _namespace):
        return (), ""


def context_of(source, target):
    return Context("app/shop", "pm", None, {"source": source, "target": target}, None, None, APP, plan=EMPTY_PLAN, migration=NothingBegun())


def changes_after(change, **recorded):
    source, target = Cluster(), Cluster()
    context = context_of(source, target)
    owned = tuple(map(str, read_assignment(context, APP).apps["shop"].owned))
    inventory = inventory_with(Member("Deployment", "shop", 1, "shop"), owned=owned)
    context.inventory = replace(with_arrival(inventory, read_assignment(context, APP).objects), **recorded)
    change(source.objects, target.objects)
    return changes_since_prepared(context.refresh())


def new_image(source, _target):
    source["shop"]["spec"]["template"]["spec"]["containers"][0]["image"] = "web:2"


def new_secret_value(source, _target):
    source["key"]["data"]["key"], source["key"]["metadata"]["resourceVersion"] = "hmac:2", "2"


def new_object(source, _target):
    source["later"] = named("ConfigMap", "later")


def autoscaled(source, target):
    for cluster in (source, target):
        cluster["auto"] = named("HorizontalPodAutoscaler", "auto", spec={"scaleTargetRef": {"kind": "Deployment", "name": "shop"}})
    source["shop"]["spec"]["replicas"] = 3


def restarted(source, _target):
    source["shop"]["metadata"]["annotations"] = {"notes.example/seen": "today"}
    source["shop"]["spec"]["template"]["metadata"]["annotations"] = {"kubectl.kubernetes.io/restartedAt": "today"}


@pytest.mark.parametrize(
    ("change", "found"),
    [
        (new_image, "Deployment/shop/shop was changed"),
        (new_secret_value, "Secret/shop/key was changed"),
        (new_object, "ConfigMap/shop/later was added"),
        (lambda source, _: source["settings"]["data"].pop("port"), "ConfigMap/shop/settings was changed"),
        (lambda source, _: source.pop("settings"), "ConfigMap/shop/settings was deleted"),
        (lambda source, _: source["shop"]["spec"].update(replicas=3), "Deployment/shop/shop was scaled from 1 to 3"),
        (lambda source, _: source["default"].update(imagePullSecrets=[{"name": "key"}]), "ServiceAccount/shop/default was added"),
    ],
)
def test_change_on_k3s_alone_is_found(change, found):
    assert changes_after(change) == [found]


@pytest.mark.parametrize("change", [new_image, new_secret_value, new_object])
def test_change_on_both_clusters_passes(change):
    assert changes_after(lambda source, target: (change(source, None), change(target, None))) == []


@pytest.mark.parametrize("change", [autoscaled, restarted, lambda source, target: new_image(target, source)])
def test_autoscaler_restart_and_change_on_talos_alone_pass(change):
    assert changes_after(change) == []


def test_all_at_once_only_a_new_object_would_stay_behind():
    changes = changes_after(lambda *clusters: (new_image(*clusters), new_object(*clusters)), strategy=ALL_AT_ONCE)
    assert changes == ["ConfigMap/shop/later was added"]


def test_default_account_belongs_to_the_app_once_its_owner_has_added_to_it():
    source, account = Cluster(), ObjectKey("ServiceAccount", "shop", "default")
    assert account not in read_assignment(context_of(source, None), APP).apps["shop"].owned
    source.objects["default"]["automountServiceAccountToken"] = False
    assert account in read_assignment(context_of(source, None), APP).apps["shop"].owned


def test_token_of_an_account_is_not_copied_with_its_value():
    source = Cluster()
    source.objects["key"]["metadata"]["annotations"] = {"kubernetes.io/service-account.name": "default"}
    assignment = read_assignment(context_of(source, None), APP)
    assert list(required_secrets(read_workloads(APP, assignment)[0], assignment)) == []
    assert ObjectKey("Secret", "shop", "key") in assignment.apps["shop"].owned


@pytest.mark.parametrize("kind", ["PersistentVolumeClaim", "Deployment"])
def test_new_claim_or_workload_is_found_although_talos_has_it_too(kind):
    def add(*clusters):
        for objects in clusters:
            objects["more"] = named(kind, "more", spec=deepcopy(objects["shop"]["spec"]) if kind == "Deployment" else {})
            if kind == "PersistentVolumeClaim":
                objects["shop"]["spec"]["template"]["spec"]["volumes"].append({"name": "more", "persistentVolumeClaim": {"claimName": "more"}})

    assert changes_after(add) == [f"{kind}/shop/more was added"]


@pytest.mark.parametrize(("on_k3s", "on_talos", "is_found"), [("2Gi", "1Gi", True), ("2Gi", "2Gi", False), ("1024Mi", "1Gi", False)])
def test_enlarged_claim_is_found_unless_its_copy_is_as_large(on_k3s, on_talos, is_found):
    def resize(source, target):
        for cluster, size in ((source, on_k3s), (target, on_talos)):
            cluster["data"] = named("PersistentVolumeClaim", "data", spec={"resources": {"requests": {"storage": size}}})

    volumes = (Volume("shop", "data", "pvc-1", "1Gi", "", way="copy"),)
    found = changes_after(resize, volumes=volumes, shared=("PersistentVolumeClaim/shop/data",))
    assert found == ["PersistentVolumeClaim/shop/data was enlarged from 1Gi to 2Gi"] * is_found
