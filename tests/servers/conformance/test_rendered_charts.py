"""`download-charts` compares each release with K3s, and its installation keeps the passwords. Helm 3 and 4 run against two API servers."""

import base64
import json
import re

import yaml

from tests.e2e.releases import stopped_chart
from tests.e2e.site.platforms import definitions
from tests.servers.conformance.test_install_tasks import DOWNLOAD, owner  # noqa: F401 (a fixture)
from tests.support.manifests import manifest, of_release

# ruff: noqa: F811 (each test names that fixture)

PASSWORDS = """\
{{ $old := lookup "v1" "Secret" .Release.Namespace "looked-up" }}
apiVersion: v1
kind: Secret
metadata: {name: looked-up}
data: {password: {{ if $old }}{{ $old.data.password }}{{ else }}{{ randAlphaNum 12 | b64enc }}{{ end }} }
---
apiVersion: v1
kind: Secret
metadata: {name: always-new}
stringData: {password: {{ randAlphaNum 12 | quote }}, address: {{ .Values.address | quote }} }
---
apiVersion: v1
kind: Secret
metadata: {name: webhook}
stringData: {ca: {{ (genCA "webhook" 1).Cert | quote }} }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: reader}
spec:
  selector: {matchLabels: {app: reader}}
  template:
    metadata: {labels: {app: reader}}
    spec: {containers: [{name: main, image: "traefik:3", args: ["--to={{ .Values.address }}"], envFrom: [{secretRef: {name: always-new}}]}]}
"""
OWN_KINDS = """\
{apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: ui}}
---
{apiVersion: traefik.io/v1alpha1, kind: Middleware, metadata: {name: login}}
"""
POOLS = yaml.safe_load("""
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: ipaddresspools.metallb.io}
spec:
  group: metallb.io
  scope: Namespaced
  names: {kind: IPAddressPool, plural: ipaddresspools}
  versions: [{name: v1beta1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
""")


def publish_and_install(owner, tmp_path, templates, values=None):
    chart = stopped_chart(tmp_path, "traefik", "traefik:3")
    (chart / "templates/more.yaml").write_text(templates)
    archive = owner.publish(chart, "1.2.3")
    owner.run(f"helm install door {archive} --kube-context=source -n edge --create-namespace --values=-", values or {})
    return archive


def installation(owner):
    """It waits for no Pod."""
    return owner.helm_task("door", "edge", "1.2.3") | {"done": ["kubectl", "--context", "{target}", "--namespace=edge", "get", "deployment/door"]}


def data(owner, side, name):
    stored = json.loads(owner.run(f"kubectl --context={side} -n edge get secret/{name} --output=json"))["data"]
    return {key: base64.b64decode(value).decode() for key, value in stored.items()}


def test_generated_passwords_keep_the_values_of_k3s_and_helm_can_change_their_secrets(owner, tmp_path):
    archive = publish_and_install(owner, tmp_path, PASSWORDS, {"address": "old.example"})
    owner.init()
    screen = owner.advance(DOWNLOAD, installation(owner) | {"overrides": {"address": "new.example"}})
    assert "1 release is as on K3s" in screen
    assert data(owner, "target", "looked-up") == data(owner, "source", "looked-up")
    assert data(owner, "target", "always-new") == data(owner, "source", "always-new") | {"address": "new.example"}
    assert data(owner, "target", "webhook") != data(owner, "source", "webhook")
    assert "restartedAt" in owner.run("kubectl --context=target -n edge get statefulset/reader --output=json")
    passwords = [data(owner, "source", name)["password"] for name in ("looked-up", "always-new")]
    written = "".join(file.read_text(errors="replace") for file in owner.folder.rglob("*") if file.is_file())
    assert [password for password in passwords if password in written + screen] == []

    owner.run(f"helm upgrade door {archive} --kube-context=target -n edge --set=address=later.example")
    assert data(owner, "target", "always-new")["address"] == "later.example"


def test_change_by_hand_is_a_known_loss_that_names_only_its_field(owner, tmp_path):
    publish_and_install(owner, tmp_path, PASSWORDS, {"address": "old.example"})
    owner.run("kubectl --context=source -n edge patch secret/always-new --patch-file=/dev/stdin", {"stringData": {"address": "hunter2"}})
    owner.run("kubectl --context=source -n edge set env statefulset/reader TOKEN=hunter2")
    owner.run("kubectl --context=source -n edge delete secret/looked-up")
    owner.init()
    plan = (DOWNLOAD, installation(owner))
    refusal = owner.advance(*plan, status=3)
    for words in ("Secret/always-new (data.address)", "StatefulSet/reader (containers[main].env[TOKEN])", "Secret/looked-up (only on Talos)"):
        assert words in refusal
    assert "hunter2" not in refusal
    assert "next migrate advance" in refusal
    assert owner.accept_losses(refusal) == ["task/install-traefik:release-differs"]
    owner.advance(*plan)


def test_pool_of_addresses_beside_a_chart_is_no_loss(owner, tmp_path):
    """Talos gets its own pool."""
    publish_and_install(owner, tmp_path, "")
    owner.clusters[0].define((POOLS,))
    pool = manifest("IPAddressPool.metallb.io/edge/home", **of_release("edge", "door")) | {"apiVersion": "metallb.io/v1beta1"}
    owner.run("kubectl --context=source apply --filename=-", pool)
    owner.init()
    assert "1 release is as on K3s" in owner.advance(DOWNLOAD, installation(owner))


def test_kinds_of_a_chart_are_defined_before_it_and_a_plan_without_that_gets_the_lines(owner, tmp_path):
    """The chart has a kind of another product, and one whose definition is its own template."""
    owner.clusters[0].define(tuple(definitions("cert-manager")))
    own = next(found for found in definitions("traefik") if found["spec"]["names"]["kind"] == "Middleware")
    templates = json.dumps(own) + "\n---\n{{ if .Values.objects }}\n" + OWN_KINDS + "{{ end }}"
    archive = publish_and_install(owner, tmp_path, templates)
    owner.run("kubectl --context=source wait --for=condition=Established crd/middlewares.traefik.io")
    owner.run(f"helm upgrade door {archive} --kube-context=source -n edge --set=objects=true")
    owner.init()
    download, install = DOWNLOAD, installation(owner)
    refusal = owner.advance(download, install, status=3)
    assert "no earlier task defines Certificate and Middleware" in refusal
    copies = [f"CustomResourceDefinition/{name}" for name in ("certificates.cert-manager.io", "middlewares.traefik.io")]
    assert re.findall(r"CustomResourceDefinition/\S+", refusal) == copies
    define = {"task": "copy-definitions", "copies": copies}

    owner.run("kubectl --context=source annotate crd/middlewares.traefik.io meta.helm.sh/release-name-")
    assert "add to its `run`: --take-ownership" in owner.advance(download, define, install, status=3)
    owner.advance(download, define, install | {"run": [*install["run"], "--take-ownership"]})

    own["spec"]["versions"][0]["subresources"] = {"status": {}}
    (tmp_path / "traefik/templates/more.yaml").write_text(yaml.safe_dump(own))
    owner.run(f"helm upgrade door {tmp_path / 'traefik'} --kube-context=target -n edge")
