"""What `ReturnFields` sends, and what keeps it from sending."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.apps.objects.ownership import ReturnFields
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Observation
from portkey_migrate.systems.kube.ownership import COPY_ANNOTATIONS, NEXT_PATCH
from tests.support.inventories import make_inventory
from tests.support.journals import EMPTY_PLAN

STEP = ReturnFields("target", "Secret", "shop", "login")
OURS = {"manager": "portkey-migrate", "operation": "Update", "fieldsV1": {"f:data": {"f:password": {}}}}
OF_HELM = {**OURS, "manager": "helm", "apiVersion": "v1"}
OF_FLUX = {"kustomize.toolkit.fluxcd.io/name": "shop", "kustomize.toolkit.fluxcd.io/namespace": "flux-system"}


def secret(**metadata):
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"password": ""}}


def copy(**annotations):
    return secret(annotations={MADE_BY: "pm", **annotations}, managedFields=[OURS])


def cluster(manifest, *, refusal=""):
    return SimpleNamespace(
        read=lambda _: Observation(manifest),
        api_versions=lambda _: ["v1"],
        refusal_of_patch=lambda *_, **__: refusal,
    )


def context_of(source, target, objects=()):
    inventory = replace(make_inventory("shop"), objects=objects)
    systems = {"source": source, "target": target}
    return Context("app/shop", "pm", None, systems, None, None, plan=EMPTY_PLAN, migration=NothingBegun(), inventory=inventory)


def observe(step, context):
    return step.observe(step.ref(context), context, attempted=False)


def test_patch_that_would_be_refused_is_only_a_warning():
    context = context_of(cluster(secret()), cluster(copy(), refusal="password hunter2"))
    change = STEP.first_change(observe(STEP, context), context)
    result = STEP.verify(change, context)
    assert (change.is_noop, result.verdict) == (True, "warn")
    assert "refuses a patch" in result.message
    assert "hunter2" not in f"{change} {result}"


def silent(*_):
    raise Unreachable("the cluster does not answer")


def test_migrate_keeps_the_fields_until_k3s_says_whose_they_are():
    context = context_of(SimpleNamespace(read=silent), cluster(copy()))
    with pytest.raises(Unreachable):
        observe(STEP, context)
    context.systems["source"] = cluster(secret(managedFields=[OF_HELM]))
    assert observe(STEP, context).object[NEXT_PATCH]["metadata.managedFields"] == [OF_HELM]


def test_fields_get_no_manager_after_k3s_has_ended():
    context = context_of(SimpleNamespace(read=silent, has_ended=True), cluster(copy()))
    assert [*observe(STEP, context).object[NEXT_PATCH]["metadata.managedFields"]] == [{}]


def test_fields_get_the_managers_that_the_export_of_k3s_has():
    export = SimpleNamespace(**vars(cluster(secret(managedFields=[OF_HELM]))), has_ended=True, is_export=True)
    assert observe(STEP, context_of(export, cluster(copy()))).object[NEXT_PATCH]["metadata.managedFields"] == [OF_HELM]


def test_attempt_without_an_effect_is_repeated_for_a_copy_without_managers():
    context = context_of(cluster(secret(managedFields=[OF_HELM])), cluster(secret(annotations={MADE_BY: "pm"})))
    assert STEP.observe(STEP.ref(context), context, attempted=True).object[NEXT_PATCH]["metadata.managedFields"] == [OF_HELM]


def test_object_that_talos_has_from_elsewhere_stays_as_it_is():
    context = context_of(cluster(secret(annotations={"kubectl.kubernetes.io/last-applied-configuration": ""})), cluster(secret()))
    assert STEP.first_change(observe(STEP, context), context).is_noop


@pytest.mark.parametrize(
    ("at_commit", "kustomization", "annotations", "gets_them"),
    [
        (True, "shop", {}, True),
        (False, "shop", {}, False),
        (True, "other", {}, False),
        (True, "shop", {"kustomize.toolkit.fluxcd.io/reconcile": "disabled"}, False),
    ],
)
def test_commit_gives_the_labels_of_flux_to_what_flux_will_apply(at_commit, kustomization, annotations, gets_them):
    context = context_of(cluster(secret(labels=OF_FLUX)), cluster(copy(**annotations)), (f"Kustomization/flux-system/{kustomization}",))
    patch = observe(replace(STEP, at_commit=at_commit), context).object[NEXT_PATCH]
    assert any(path.startswith("metadata.labels.") for path in patch) == gets_them


def test_copy_of_an_earlier_release_gets_the_annotation_that_keeps_its_password():
    secure = "secret-generator.v1.mittwald.de/secure"
    context = context_of(cluster(secret(annotations={secure: "yes", "removed": "on Talos"})), cluster(copy()))
    assert observe(STEP, context).object[NEXT_PATCH][COPY_ANNOTATIONS] == [secure]
