"""Who gets each field in `migrate doctor --repair`. `tests/servers/conformance/test_repair.py` has the same on a real API server."""

import json
from copy import deepcopy

import pytest

from portkey_migrate.apps.earlier_releases.field_owners import ManagedObject, text_of
from portkey_migrate.core.cluster.managed_fields import paths_in

MADE_BY = {"portkey-migrate.io/made-by": "pm-1234-1"}
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
DEFAULTS = ("imagePullPolicy", "revisionHistoryLimit")
WEB = "spec.template.spec.containers[web]"


def fields_of(value):
    if isinstance(value, dict):
        return {f"f:{key}": fields_of(inner) for key, inner in value.items()}
    if isinstance(value, list):
        return {"k:" + json.dumps({"name": item["name"]}, separators=(",", ":")): {".": {}, **fields_of(item)} for item in value}
    return {}


def entry(manager, operation, content):
    return {"manager": manager, "operation": operation, "apiVersion": "v1", "fieldsType": "FieldsV1", "fieldsV1": fields_of(content)}


def deployment(*variables, **of_container):
    container = {"name": "web", "image": "web:1", **({"env": [{"name": name, "value": "on"} for name in variables]} if variables else {})}
    return {"spec": {"template": {"spec": {"containers": [container | of_container]}}}}


def copy_of(content, *entries, **annotations):
    """As 0.4.0 has created it. `entries`: of those who have written to it since."""
    own = {**content, "metadata": {"annotations": MADE_BY | content.get("metadata", {}).get("annotations", {})}}
    managers = [entry("portkey-migrate", "Update", own), *entries]
    return {**own, "metadata": {"annotations": own["metadata"]["annotations"] | annotations, "managedFields": managers}}


def applied_on_the_client(content, manifest, manager="kubectl-client-side-apply"):
    return copy_of(content, entry(manager, "Update", {"metadata": {"annotations": {LAST_APPLIED: ""}}}), **{LAST_APPLIED: json.dumps(manifest)})


def repair(kind, manifest):
    def dry_run(patch):
        result = place = deepcopy(manifest)
        *front, last = (int(part) if part.isdigit() else part.replace("~1", "/") for part in patch[-1]["path"].split("/")[1:])
        for part in front:
            place = place[part]
        if last not in DEFAULTS:
            del place[last]
        return None if manifest.get("immutable") else result

    return ManagedObject(kind, manifest).repair(dry_run)


def names(found):
    return [leftover.name for leftover in found.leftovers]


def managed_by(manager, found):
    [fields] = (one["fieldsV1"] for one in found.managers if one["manager"] == manager)
    return set(map(text_of, paths_in(fields)))


@pytest.mark.parametrize("deployer", ["kubectl", "kustomize-controller", "argocd-controller", "helm-controller"])
def test_migrate_keeps_only_its_mark_and_the_removed_variable(deployer):
    applied = entry(deployer, "Apply", deployment("TZ"))

    found = repair("Deployment", copy_of(deployment("TZ", "SIGNUPS", imagePullPolicy="IfNotPresent"), applied))

    variable = f"{WEB}.env[SIGNUPS]"
    assert names(found) == [variable]
    assert managed_by("portkey-migrate", found) == {
        "metadata.annotations.portkey-migrate.io/made-by",
        variable,
        f"{variable}.name",
        f"{variable}.value",
    }
    assert found.managers[1] == applied


def test_repetition_changes_nothing_and_finds_the_same_settings():
    manifest = copy_of(deployment("TZ", "SIGNUPS"), entry("kubectl", "Apply", deployment("TZ")))
    assert ManagedObject("Deployment", manifest).is_whole_copy
    first = repair("Deployment", manifest)
    manifest["metadata"]["managedFields"] = first.managers

    second = repair("Deployment", manifest)

    assert (second.managers, second.leftovers) == (None, first.leftovers)
    assert not ManagedObject("Deployment", manifest).is_whole_copy


def test_each_variable_of_a_removed_list_is_named_with_the_last_one_first():
    variables = [f"V{number}" for number in range(12)]

    found = repair("Deployment", copy_of(deployment(*variables), entry("kubectl", "Apply", deployment())))

    assert names(found) == [f"{WEB}.env[{name}]" for name in reversed(variables)]


def test_client_side_apply_gets_the_fields_of_its_last_manifest():
    found = repair("Deployment", applied_on_the_client(deployment("TZ", "SIGNUPS"), deployment("TZ")))

    assert names(found) == [f"{WEB}.env[SIGNUPS]"]
    assert {f"{WEB}.image", f"{WEB}.env[TZ].value"} <= managed_by("kubectl-client-side-apply", found)
    assert f"{WEB}.env[SIGNUPS]" not in managed_by("kubectl-client-side-apply", found)


def test_key_that_was_applied_as_string_data_is_not_listed():
    content, manifest = {"data": {"kept": "MQ==", "removed": "MQ=="}}, {"stringData": {"kept": "1"}}

    assert names(repair("Secret", applied_on_the_client(content, manifest))) == ["data.removed"]
    assert names(repair("Secret", copy_of(content, entry("kubectl", "Apply", manifest)))) == ["data.removed"]


@pytest.mark.parametrize(
    "manifest",
    [
        copy_of({"data": {"tls.key": "MQ=="}}),
        copy_of({"data": {"tls.key": "MQ=="}}, entry("cert-manager-certificates-issuing", "Apply", {"metadata": {"labels": {"a": "b"}}})),
        applied_on_the_client({"data": {"tls.key": "MQ=="}}, {"data": {}}, manager="portkey-migrate"),
    ],
    ids=["not applied", "applied by a controller", "applied by a task"],
)
def test_object_without_a_deployer_stays_as_it_is(manifest):
    found = repair("Secret", manifest)

    assert (found.managers, found.leftovers) == (None, [])


@pytest.mark.parametrize(
    ("kind", "content"),
    [
        ("CronJob", {"spec": {"timeZone": "Europe/Berlin"}}),
        ("PersistentVolumeClaim", {"spec": {"volumeName": "pv"}}),
        ("Service", {"metadata": {"annotations": {"lbipam.cilium.io/ips": "192.168.1.53"}}}),
        ("Kustomization", {"spec": {"postBuild": {"substitute": {"TOKEN": "1"}}}}),
    ],
)
def test_what_a_move_sets_on_purpose_is_not_listed_and_keeps_its_manager(kind, content):
    applied = {"other": "1"}

    found = repair(kind, copy_of(content | applied, entry("kustomize-controller", "Apply", applied)))

    assert found.leftovers == []
    assert managed_by("portkey-migrate", found) >= {text_of(path) for path in paths_in(fields_of(content))}
    assert "other" not in managed_by("portkey-migrate", found)


def test_fields_that_a_rollback_has_restored_on_k3s_lose_their_manager_and_are_not_listed():
    restored = {"spec": {"type": "LoadBalancer", "selector": "app"}}
    applied = entry("helm", "Apply", {"spec": {"sessionAffinity": "None"}})

    found = repair("Service", {**restored, "metadata": {"managedFields": [applied, entry("portkey-migrate", "Update", restored)]}})

    assert (found.managers, found.leftovers) == ([applied], [])


def test_helm_3_has_no_leftovers_because_it_compares_with_its_release():
    helm = entry("helm", "Update", {"data": {"a": "1"}})

    found = repair("ConfigMap", copy_of({"data": {"b": "1"}}, helm, **{"meta.helm.sh/release-name": "notes"}))

    assert (managed_by("portkey-migrate", found), found.leftovers) == ({"metadata.annotations.portkey-migrate.io/made-by"}, [])


def test_setting_that_the_server_does_not_delete_gets_no_patch():
    applied = {"data": {"a": "1"}, "immutable": True}

    found = repair("ConfigMap", copy_of({**applied, "data": {"a": "1", "b": "1"}}, entry("kubectl", "Apply", applied)))

    assert [(leftover.name, leftover.deletion) for leftover in found.leftovers] == [("data.b", [])]


@pytest.mark.parametrize(("has_upgraded", "listed"), [(False, []), (True, ["data.removed"])])
def test_keys_of_a_secret_of_helm_4_have_no_manager_and_are_listed_only_after_an_upgrade(has_upgraded, listed):
    marks = {"portkey-migrate.io/given-to-helm": "pm-1234-1"}
    label = {"metadata": {"labels": {"app.kubernetes.io/managed-by": "Helm"}}}
    helm = entry("helm", "Apply", {**label, "data": {"kept": ""}} if has_upgraded else label)
    managers = [helm, entry("portkey-migrate", "Update", {"metadata": {"annotations": marks}})]
    metadata = {"annotations": {**MADE_BY, **marks, "meta.helm.sh/release-name": "notes"}, "managedFields": managers}

    found = repair("Secret", {"metadata": metadata, "data": {"kept": "MQ==", "removed": "MQ=="}})

    assert (found.managers, names(found)) == (None, listed)
