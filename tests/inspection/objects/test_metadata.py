"""The labels and annotations that a copy gets."""

import pytest

from portkey_migrate.core.model import split_path
from portkey_migrate.inspection.objects.metadata import Until, carried_metadata, late_metadata
from portkey_migrate.inspection.objects.object_rules import cleaned, comparable, digest_of

INSTANCE = "app.kubernetes.io/instance"
PRUNE = "kustomize.toolkit.fluxcd.io/prune"


def names(fields):
    return [split_path(path)[-1] for path in fields]


def manifest(kind, managers=(), **metadata):
    return {"kind": kind, "metadata": {"managedFields": list(managers), **metadata}}


@pytest.mark.parametrize(
    ("key", "value", "is_carried"),
    [
        ("example.org/anything", "1", True),
        ("argocd.argoproj.io/sync-options", "Prune=false", True),
        ("argocd.argoproj.io/secret-type", "repository", True),
        ("argocd.argoproj.io/secret-type", "cluster", False),
        ("argocd.argoproj.io/instance", "notes", False),
        ("kustomize.toolkit.fluxcd.io/name", "notes", False),
        (PRUNE, "disabled", True),
    ],
)
def test_copy_gets_the_settings_of_an_engine_but_not_its_tracking(key, value, is_carried):
    assert names(carried_metadata(manifest("Secret", labels={key: value}))) == [key] * is_carried


def test_labels_of_flux_follow_only_at_the_commit():
    original = manifest("Service", labels={"kustomize.toolkit.fluxcd.io/name": "notes", "tier": "web"})
    assert names(late_metadata(original, Until.SOAK)) == []
    assert names(late_metadata(original, Until.SOAK, Until.COMMIT)) == ["kustomize.toolkit.fluxcd.io/name"]


@pytest.mark.parametrize(("manager", "carried"), [("argocd-controller", []), ("helm", [INSTANCE])])
def test_namespace_gets_no_label_by_which_argo_cd_could_prune_it(manager, carried):
    assert names(carried_metadata(manifest("Namespace", [{"manager": manager}], labels={INSTANCE: "root"}))) == carried


@pytest.mark.parametrize(("manager", "carried"), [("portkey-migrate", []), ("kustomize-controller", [PRUNE])])
def test_claim_keeps_only_the_protection_that_its_owner_has_set(manager, carried):
    managers = [{"manager": manager, "fieldsV1": {"f:metadata": {"f:annotations": {f"f:{PRUNE}": {}}}}}]
    assert names(carried_metadata(manifest("PersistentVolumeClaim", managers, annotations={PRUNE: "disabled"}))) == carried


def test_digest_of_an_object_is_that_which_earlier_releases_have_recorded():
    ingress = manifest("Ingress", labels={PRUNE: "disabled", "tier": "web"}, annotations={"argocd.argoproj.io/sync-wave": "2"})
    assert digest_of(comparable("Ingress", cleaned("Ingress", ingress))) == digest_of({"metadata.labels.tier": "web"})


def test_service_keeps_a_label_in_the_domain_of_its_load_balancer_but_not_its_request_for_an_address():
    service = manifest("Service", labels={"lbipam.cilium.io/pool": "dmz"}, annotations={"lbipam.cilium.io/ips": "192.0.2.1"})
    assert names(carried_metadata(service)) == ["lbipam.cilium.io/pool"]
    assert comparable("Service", cleaned("Service", service)) == {}
