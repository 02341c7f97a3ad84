"""The steps that give an app on Talos the digests and the field managers that it has on K3s."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.apps.earlier_releases.give_to_helm import GiveToHelm
from portkey_migrate.apps.workloads.images import PinImages, PinImagesAgain
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import App, Member, Observation
from portkey_migrate.core.model.inventory import BY_POLICY, BY_QUOTA
from portkey_migrate.moves.recipes import stop_and_start
from tests.support.inventories import make_image, make_inventory
from tests.support.journals import EMPTY_PLAN

CONTAINERS = [{"name": "job", "image": "busybox:1.35"}]
GIVE = GiveToHelm("Deployment", "shop", "shop")
OF_HELM = {"manager": "helm", "operation": "Apply"}


def cluster(manifest, pods=()):
    return SimpleNamespace(read=lambda _: Observation(manifest), list=lambda kind, _: (pods if kind == "Pod" else (), ""))


def context_of(source, target):
    return Context("app/shop", "pm", None, {"source": source, "target": target}, None, None, plan=EMPTY_PLAN, migration=NothingBegun())


def managed_by(*entries):
    return {"apiVersion": "apps/v1", "metadata": {"managedFields": list(entries)}}


@pytest.mark.parametrize("fence", [BY_POLICY, BY_QUOTA])
def test_fence_of_talos_is_closed_before_a_workload_arrives(fence):
    inventory = make_inventory("shop", make_image("shop", "image"))
    inventory = replace(inventory, objects=("Deployment/shop/shop",), own_name="shop", fences={"source": BY_POLICY, "target": fence})
    names = [item.name for item in stop_and_start.forward(App("shop", "handover", (), 60.0, 0.0), inventory)["prepared"]]
    assert names.index("fence-on:target/shop") < names.index("object:target/Deployment/shop/shop")


def test_cron_job_that_first_ran_after_the_preparation_gets_its_digest_before_the_question():
    inventory = make_inventory("shop", make_image("shop", "image"))
    inventory = replace(inventory, members=(*inventory.members, Member("CronJob", "send", 0, "shop")), objects=("CronJob/shop/send",))
    items = stop_and_start.forward(App("shop", "handover", (), 60.0, 0.0), inventory)["quiesced"]
    step, names = PinImages("CronJob", "shop", "send"), [item.name for item in items]
    assert names.index(step.name) < names.index("images-are-equal") < names.index("confirm")
    assert "images-are-equal" in names[names.index("confirm") :]

    cron_job = {"spec": {"jobTemplate": {"spec": {"template": {"spec": {"containers": CONTAINERS}}}}}}
    pod = {
        "metadata": {"name": "send-1-a", "ownerReferences": [{"kind": "Job", "name": "send-1"}]},
        "spec": {"containers": CONTAINERS},
        "status": {"phase": "Succeeded", "containerStatuses": [{"name": "job", "imageID": "busybox@sha256:1"}]},
    }
    wanted = step.desired(Observation(cron_job), context_of(cluster(cron_job, [pod]), cluster(cron_job)))
    assert list(wanted.values()) == [[{"name": "job", "image": "busybox:1.35@sha256:1"}]]


def test_workload_whose_owner_has_applied_its_tag_is_pinned_again(monkeypatch):
    inventory = make_inventory("shop", make_image("shop", "image"))
    inventory = replace(inventory, members=(Member("Deployment", "shop", 1, "shop"),), objects=("Deployment/shop/shop",))
    step = PinImagesAgain("Deployment", "shop", "shop")
    assert step in stop_and_start.forward(App("shop", "handover", (), 60.0, 0.0), inventory)["quiesced"]

    monkeypatch.setattr("portkey_migrate.apps.workloads.images.running_digests", lambda *_: {"job": "sha256:1"})
    deployment = {"spec": {"template": {"spec": {"containers": CONTAINERS}}}}
    context = context_of(cluster(deployment), cluster(deployment))
    assert [containers[0]["image"] for containers in step.desired(Observation(deployment), context).values()] == ["busybox:1.35@sha256:1"]
    assert [verb for verb, _ in step.possible_calls(context)] == ["get", "annotate"]


def test_helm_takes_the_place_of_migrate_among_the_managers():
    target = cluster(managed_by({"manager": "portkey-migrate"}, {"manager": "kube-controller-manager"}))
    sent = GIVE.sent_only(context_of(cluster(managed_by(OF_HELM, {"manager": "k3s"})), target))
    assert sent == {"metadata.managedFields": [OF_HELM, {"manager": "kube-controller-manager"}]}


def test_list_of_managers_is_never_empty():
    (entries,) = GIVE.sent_only(context_of(cluster(None), cluster(managed_by({"manager": "portkey-migrate"})))).values()
    assert [entry["manager"] for entry in entries] == ["helm"]
