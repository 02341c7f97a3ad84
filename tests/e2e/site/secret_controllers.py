"""The real Sealed Secrets, cert-manager and External Secrets: their charts, without the webhooks, and what an owner does with them."""

import base64
import json
import shutil
from datetime import UTC, datetime
from email.utils import format_datetime

import yaml

from tests.e2e import programs
from tests.e2e.site.network import run
from tests.e2e.site.waiting import wait_for

VERSIONS = {"cert-manager": "v1.21.3", "external-secrets": "0.16.1", "sealed-secrets": "2.19.3"}
_PROGRAMS = {"cert-manager": "cert-manager-controller", "external-secrets": "external-secrets", "sealed-secrets": "sealed-secrets-controller"}
#: The templates for the programs that are not built.
_LEFT_OUT = ("*webhook*", "cainjector-*", "startupapicheck-*", "cert-controller-*", "NOTES.txt", "tests", "Chart.lock")
_KEYS = "/api/v1/namespaces/sealed-secrets/secrets?labelSelector=sealedsecrets.bitnami.com/sealed-secrets-key"


def write_chart(name, folder):
    """The modules lack what a release adds: the version of cert-manager, and the definitions of External Secrets."""
    release = programs.find(_PROGRAMS[name]).parent
    shutil.copytree(release / "chart", folder, ignore=shutil.ignore_patterns(*_LEFT_OUT), copy_function=shutil.copyfile, dirs_exist_ok=True)
    chart = yaml.safe_load((folder / "Chart.yaml").read_text()) | {"version": VERSIONS[name], "dependencies": []}
    if name == "cert-manager":
        chart["appVersion"] = VERSIONS[name]
        values = folder / "values.yaml"  # the `main` of the tests has no server for the probe
        values.write_text(values.read_text().replace("\nlivenessProbe:\n  enabled: true", "\nlivenessProbe:\n  enabled: false"))
    if name == "external-secrets":
        shutil.copytree(release / "crds", folder / "crds", ignore=shutil.ignore_patterns("kustomization.yaml"), dirs_exist_ok=True)
    (folder / "Chart.yaml").write_text(yaml.safe_dump(chart))


def secret_of(cluster, name):
    """`name`: NAMESPACE/NAME."""
    return cluster.get("/api/v1/namespaces/{}/secrets/{}".format(*name.split("/")))


def value_of(cluster, name, key="password"):
    secret = secret_of(cluster, name)
    return base64.b64decode(secret["data"][key]).decode() if secret and key in secret.get("data", {}) else None


def sealing_keys(cluster):
    """The oldest comes first."""
    return sorted(cluster.get(_KEYS)["items"], key=lambda key: key["metadata"]["creationTimestamp"])


def renew_sealing_key(cluster):
    """Does what the controller does after 30 days."""
    before = len(sealing_keys(cluster))
    deployment = ("--namespace=sealed-secrets", "deployment/sealed-secrets")
    cluster.kubectl("set", "env", *deployment, f"SEALED_SECRETS_KEY_CUTOFF_TIME={format_datetime(datetime.now(UTC))}")
    wait_for("a new sealing key", lambda: len(sealing_keys(cluster)) > before)
    cluster.kubectl("rollout", "status", *deployment)
    return sealing_keys(cluster)[-1]


def sealed(key, name, password, folder):
    """The manifest that kubeseal writes with the certificate of a key."""
    namespace, _, name = name.partition("/")
    certificate = folder / "sealing.crt"
    certificate.write_bytes(base64.b64decode(key["data"]["tls.crt"]))
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": namespace}, "stringData": {"password": password}}
    return run(programs.find("kubeseal"), f"--cert={certificate}", "--format=yaml", input=json.dumps(secret))


def renew_certificate(cluster, name):
    """Does what `cmctl renew` does, for a Certificate that has the name of its Secret."""
    path = "/apis/cert-manager.io/v1/namespaces/{}/certificates/{}".format(*name.split("/"))
    before = value_of(cluster, name, "tls.crt")
    conditions = wait_for(f"Certificate {name}", lambda: cluster.get(path).get("status", {}).get("conditions"))
    cluster.patch(f"{path}/status", {"status": {"conditions": [*conditions, {"type": "Issuing", "status": "True", "reason": "ManuallyTriggered"}]}})
    wait_for(f"the renewal of {name}", lambda: value_of(cluster, name, "tls.crt") != before)
    wait_for("its end", lambda: all(condition["type"] != "Issuing" for condition in cluster.get(path)["status"]["conditions"]))
