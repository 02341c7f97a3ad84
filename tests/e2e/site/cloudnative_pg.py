"""The real operator of CloudNativePG on both clusters, from the manifest of its release."""

import json
from contextlib import contextmanager

import yaml

from tests.e2e import programs
from tests.e2e.site.waiting import wait_for

NAMESPACE = "cnpg-system"
TRIAL = "{apiVersion: postgresql.cnpg.io/v1, kind: Cluster, metadata: {name: trial, namespace: default}, spec: {instances: 1, storage: {size: 1Gi}}}"


def release_manifest():
    text = programs.find("cloudnative-pg").with_name("release.yaml").read_text()
    objects = [found for found in yaml.load_all(text, yaml.CSafeLoader) if found]
    for deployment in (found for found in objects if found["kind"] == "Deployment"):
        container = deployment["spec"]["template"]["spec"]["containers"][0]
        container["args"].remove("--leader-elect")  # on a busy computer it would lose the election, and end
        container["startupProbe"] |= {"periodSeconds": 1, "failureThreshold": 120}
        del container["livenessProbe"]
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})


def has_webhooks(cluster):
    try:
        return cluster.kubectl("apply", "--dry-run=server", "--filename=-", stdin=TRIAL)
    except ChildProcessError:
        return False


@contextmanager
def cloudnative_pg(clusters):
    manifest = release_manifest()
    for cluster in clusters:
        cluster.kubectl("apply", "--server-side", "--filename=-", stdin=manifest)
    try:
        for cluster in clusters:
            cluster.wait_for_workloads(NAMESPACE)
            wait_for("the webhooks of CloudNativePG", lambda cluster=cluster: has_webhooks(cluster))
        yield
    finally:
        for cluster in clusters:
            cluster.kubectl("delete", "--wait=false", "--filename=-", stdin=manifest)
        for cluster in clusters:
            cluster.request("DELETE", f"/api/v1/namespaces/{NAMESPACE}/pods", {"gracePeriodSeconds": 0})
        for cluster in clusters:
            wait_for("the end of CloudNativePG", lambda cluster=cluster: cluster.get(f"/api/v1/namespaces/{NAMESPACE}") is None)
