"""The repairs of CHANGELOG.md, read from that page, on a Talos that is as release 0.3.0 has left it."""

import json
import re

from tests.e2e import programs
from tests.e2e.releases import helm
from tests.e2e.site.network import run
from tests.e2e.site.secret_controllers import sealed, sealing_keys, secret_of, value_of, write_chart
from tests.e2e.site.waiting import wait_for

PAGE = programs.REPOSITORY / "CHANGELOG.md"
GENERATED = """\
apiVersion: generators.external-secrets.io/v1alpha1
kind: Password
metadata: {name: key, namespace: safe}
spec: {length: 16, symbols: 0, noUpper: false, allowRepeat: true}
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata: {name: key, namespace: safe}
spec:
  refreshInterval: "0"
  dataFrom: [{sourceRef: {generatorRef: {apiVersion: generators.external-secrets.io/v1alpha1, kind: Password, name: key}}}]
"""
MONITORING = """\
{{ range $name, $values := .Values }}
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ $name }}}
spec:
  replicas: {{ (get $values (print $name "Spec")).replicas }}
  selector: {matchLabels: {app: {{ $name }}}}
  template:
    metadata: {labels: {app: {{ $name }}}}
    spec: {nodeSelector: {runs: nowhere}, containers: [{name: main, image: web}]}
---
{{ end }}
"""


def blocks_of(case, heading, **blanks):
    """The commands below a heading, as the owner of this case would type them."""
    section = PAGE.read_text().split(f"### {heading}\n")[1].split("\n##")[0]
    for blank, value in {"K3S": case.source.name, "TALOS": case.target.name, **blanks}.items():
        section = re.sub(rf"\b{blank}\b", value, section)
    return re.findall(r"(?s)```sh\n(.*?)```", section)


def paste(case, block):
    return run("bash", "-e", "-o", "pipefail", "-c", block, env=case.environment, cwd=case.folder)


def install_on_talos(case, name, folder):
    write_chart(name, folder)
    helm(case.target, "install", name, folder, f"--namespace={name}", "--create-namespace", "--wait")
    case.cleanups.callback(case.target.kubectl, "delete", f"--filename={folder / 'crds'}", "--ignore-not-found")
    case.cleanups.callback(helm, case.target, "uninstall", name, f"--namespace={name}")


def create_on_k3s(case, secret):
    metadata = {key: secret["metadata"][key] for key in ("name", "namespace", "labels", "annotations") if key in secret["metadata"]}
    case.source.kubectl("create", "namespace", metadata["namespace"])
    case.source.kubectl("create", "--filename=-", stdin=json.dumps({**secret, "apiVersion": "v1", "kind": "Secret", "metadata": metadata}))


def test_sealed_secret_gets_its_controller_and_its_key(case, tmp_path):
    talos = case.target
    install_on_talos(case, "sealed-secrets", tmp_path / "chart")
    [key] = wait_for("a sealing key", lambda: sealing_keys(talos))
    create_on_k3s(case, key)
    talos.kubectl("delete", "--namespace=sealed-secrets", f"secret/{key['metadata']['name']}")
    talos.kubectl("delete", "--namespace=sealed-secrets", "pods", "--all")
    talos.kubectl("create", "namespace", "diary")
    talos.kubectl("create", "--namespace=diary", "secret", "generic", "diary", "--from-literal=password=old")
    talos.kubectl("create", "--filename=-", stdin=sealed(key, "diary/diary", "new", tmp_path))
    take_over, copy_keys = blocks_of(case, "Secrets without their controller", NAMESPACE="diary", NAME="diary", CONTROLLER="sealed-secrets")
    show, _, restart = take_over.splitlines()
    wait_for("the failure", lambda: "False" in paste(case, show))

    paste(case, take_over)
    talos.kubectl("rollout", "status", "--namespace=sealed-secrets", "deployment/sealed-secrets")
    assert value_of(talos, "diary/diary") == "old"
    paste(case, copy_keys + restart)

    wait_for("the sealed value", lambda: value_of(talos, "diary/diary") == "new")
    wait_for("the status", lambda: "True" in paste(case, show))


def test_generated_password_of_k3s_returns_and_stays(case, tmp_path):
    talos = case.target
    install_on_talos(case, "external-secrets", tmp_path / "chart")
    talos.kubectl("create", "namespace", "safe")
    talos.kubectl("create", "--filename=-", stdin=GENERATED)
    old = wait_for("a generated password", lambda: value_of(talos, "safe/key"))
    create_on_k3s(case, secret_of(talos, "safe/key"))
    talos.kubectl("delete", "--namespace=safe", "secret/key")
    wait_for("another password", lambda: value_of(talos, "safe/key") not in (None, old))
    case.environment |= {"RESTIC_REPOSITORY": str(tmp_path / "exports"), "RESTIC_PASSWORD": "for this test"}
    (case.folder / "export").write_text(json.dumps({"/api/v1/secrets": case.source.get("/api/v1/secrets")["items"]}))
    paste(case, "restic init && restic backup --host k3s --stdin --stdin-filename objects.json < export")
    from_k3s, from_export, compare, put_back = blocks_of(case, "Replaced passwords", NAMESPACE="safe", NAME="key")

    assert paste(case, from_k3s + compare).strip() == "false"
    assert paste(case, from_export + compare).strip() == "false"
    paste(case, put_back)

    talos.kubectl("delete", "--namespace=external-secrets", "pods", "--all")
    talos.kubectl("create", "--filename=-", stdin=GENERATED.replace("name: key", "name: later"))
    wait_for("the restarted controller", lambda: value_of(talos, "safe/later"))
    assert value_of(talos, "safe/key") == old
    assert paste(case, from_k3s + compare).strip() == "true"


def test_later_upgrade_leaves_the_monitoring_running(case, tmp_path):
    talos = case.target
    (tmp_path / "templates").mkdir()
    (tmp_path / "Chart.yaml").write_text("apiVersion: v2\nname: kube-prometheus-stack\nversion: 1.0.0\n")
    (tmp_path / "templates/all.yaml").write_text(MONITORING)
    names = ("alertmanager", "prometheus")
    helm(talos, "install", "kps", tmp_path, "--namespace=monitoring", "--create-namespace", *(f"--set={n}.{n}Spec.replicas=0" for n in names))
    for name in names:
        talos.kubectl("patch", "--namespace=monitoring", f"deployment/{name}", "--field-manager=portkey-migrate", '--patch={"spec":{"replicas":1}}')
    [repair] = blocks_of(case, "Releases with 0 replicas", NAMESPACE="monitoring", RELEASE="kps", CHART=str(tmp_path))

    assert "replicas: 0" in paste(case, repair)

    helm(talos, "upgrade", "kps", tmp_path, "--namespace=monitoring")
    assert [found["spec"]["replicas"] for found in talos.get("/apis/apps/v1/namespaces/monitoring/deployments")["items"]] == [1, 1]
