"""An object of a chart is compared with the one that a cluster has stored."""

from functools import partial

import pytest

from portkey_migrate.apps.platform.charts.fields import differing_fields, name_of
from portkey_migrate.core.errors import Blocked
from portkey_migrate.systems.kube.secret import masked
from portkey_migrate.systems.rendered_charts import objects_in
from tests.support.manifests import manifest


def deployment(*others, replicas=1, **container):
    return manifest("Deployment/a/b", {"replicas": replicas, "template": {"spec": {"containers": [{"name": "main", **container}, *others]}}})


def differences(rendered, stored):
    return sorted(map(name_of, differing_fields(rendered, stored)))


@pytest.mark.parametrize(
    ("rendered", "stored"),
    [
        (deployment(), deployment(replicas=3, imagePullPolicy="IfNotPresent")),
        (deployment(resources={"limits": {"cpu": "1000m", "memory": 1024}}), deployment(resources={"limits": {"cpu": "1", "memory": "1Ki"}})),
        (deployment(env=[{"name": "A", "value": ""}], args=None, ports=[]), deployment(env=[{"name": "A"}, {"name": "STAKATER_X", "value": "1"}])),
        (deployment(unknownField=True), deployment()),
        (deployment(image="docker.io/rancher/mirrored-library-traefik:3.7"), deployment(image="rancher/mirrored-library-traefik:3.7")),
        (deployment(image="traefik:3.7"), deployment(image="docker.io/library/traefik:3.7")),
        (manifest("Certificate/a/b", {"duration": "90m"}), manifest("Certificate/a/b", {"duration": "1h30m0s"})),
        (manifest("ClusterRole//a", aggregationRule={"a": 1}), manifest("ClusterRole//a", aggregationRule={"a": 1}, rules=[{"verbs": ["get"]}])),
    ],
)
def test_what_a_cluster_adds_or_rewrites_is_no_difference(rendered, stored):
    assert differences(rendered, stored) == []


@pytest.mark.parametrize(
    ("rendered", "stored", "name"),
    [
        (deployment(image="docker.io/traefik:3.7"), deployment(image="ghcr.io/traefik:3.7"), "containers[main].image"),
        (deployment(image="docker.io/traefik:3.7"), deployment(image="traefik:3.6"), "containers[main].image"),
        (deployment(args=["--port=1"]), deployment(args=["--token=hunter2", "--port=1"]), "containers[main].args[--token]"),
        (deployment(args=["--password", "a"]), deployment(args=["--password", "hunter2"]), "containers[main].args[--password]"),
        (deployment(args=["-phunter1"]), deployment(args=["-phunter2"]), "containers[main].args[0]"),
        (deployment(env=[{"name": "A", "value": "1"}]), deployment(env=[{"name": "A", "value": "hunter2"}]), "containers[main].env[A].value"),
        (deployment(), deployment({"name": "plugin", "args": ["--serve"]}), "containers[plugin]"),
        (manifest("ConfigMap/a/b"), manifest("ConfigMap/a/b", data={"status": "hunter2"}), "data.status"),
        (manifest("Ingress/a/b"), manifest("Ingress/a/b", annotations={"nginx.ingress.kubernetes.io/auth-url": "x"}), "auth-url"),
    ],
)
def test_difference_is_named_without_its_value(rendered, stored, name):
    (found,) = differences(rendered, stored)
    assert found.endswith(name)
    assert "hunter" not in found


def test_output_of_helm_is_read_as_the_api_server_would_store_it():
    output = """\
Saving 1 charts
---
# Source: own/charts/base/crds/all.yaml
{kind: CustomResourceDefinition, metadata: {name: a}, spec: {enum: [=]}}
---
{kind: CustomResourceDefinition, metadata: {name: b}}
---
# Source: own/templates/crds/all.yaml
kind: List
items:
  - {kind: Secret, metadata: {name: c}, stringData: {since: 2026-01-01, key: "-----BEGIN KEY"}}
"""
    *definitions, secret = objects_in(output, lambda found: {**found, "data": sorted(found["data"])})
    assert [found.is_of_the_folder for found in (*definitions, secret)] == [True, True, False]
    assert (secret.manifest["data"], secret.has_certificate) == (["key", "since"], True)


def test_secret_whose_template_leaves_its_annotations_empty_is_masked():
    output = "---\nkind: Secret\nmetadata:\n  name: login\n  annotations:\n  labels:\nstringData: {password: hunter2}\n"
    (secret,) = objects_in(output, partial(masked, b"a key"))
    assert secret.manifest["metadata"] == {"name": "login"}
    assert secret.manifest["data"]["password"].startswith("hmac:")


def test_output_that_cannot_be_read_is_not_quoted():
    with pytest.raises(Blocked) as refusal:
        objects_in("---\n# Source: own/templates/a.yaml\npassword: {hunter2", dict)
    assert refusal.value.what == "what Helm has rendered from own/templates/a.yaml cannot be read"
