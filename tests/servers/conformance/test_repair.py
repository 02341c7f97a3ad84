"""`migrate doctor --repair` on a real API server, with the real kubectl. The objects are created as 0.4.0 creates its copies.

`tests/e2e/areas/gitops/test_repaired_owners.py` has apps that this release has moved itself.
"""

import json
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from tests.e2e.operating import Operator
from tests.e2e.programs import conda_folder
from tests.servers.conformance.cluster import Cluster
from tests.servers.conformance.test_install_tasks import NODES

SECRET_VALUE = "canary-of-the-secret"
MANIFESTS = f"""\
apiVersion: apps/v1
kind: Deployment
metadata: {{name: vault}}
spec:
  selector: {{matchLabels: {{app: vault}}}}
  revisionHistoryLimit: 3  # removed
  template:
    metadata: {{labels: {{app: vault}}}}
    spec:
      containers:
      - name: web
        image: vault:1
        ports: [{{containerPort: 80}}]
        env:
        - {{name: FIRST, value: {SECRET_VALUE}}}  # removed
        - {{name: LATER, value: "on"}}  # later
        - {{name: SIGNUPS, value: "on"}}  # removed
        - {{name: NODE, valueFrom: {{fieldRef: {{fieldPath: spec.nodeName}}}}}}
      - {{name: sidecar, image: "sidecar:1"}}  # removed
---
apiVersion: v1
kind: Service
metadata: {{name: vault}}
spec:
  type: NodePort
  ports:
  - {{name: web, port: 80}}
  - {{name: admin, port: 81}}  # removed
---
apiVersion: v1
kind: Secret
metadata: {{name: vault}}
stringData:
  kept: {SECRET_VALUE}
  token: {SECRET_VALUE}  # removed
---
apiVersion: batch/v1
kind: CronJob
metadata: {{name: vault}}
spec:
  schedule: "0 3 * * *"
  timeZone: Europe/Berlin  # by the move
  jobTemplate: {{spec: {{template: {{spec: {{restartPolicy: Never, containers: [{{name: job, image: "job:1"}}]}}}}}}}}
"""
REMOVED = [
    "Deployment/default/vault spec.revisionHistoryLimit",
    "Deployment/default/vault spec.template.spec.containers[sidecar]",
    "Deployment/default/vault spec.template.spec.containers[web].env[FIRST]",
    "Deployment/default/vault spec.template.spec.containers[web].env[SIGNUPS]",
    "Secret/default/vault data.token",
    "Service/default/vault spec.ports[81/TCP]",
]


def without(*comments):
    return "\n".join(line for line in MANIFESTS.splitlines() if not line.endswith(comments))


class Owner(Operator):
    def kubectl(self, command, stdin=None, side="target"):
        words = ["kubectl", f"--context={side}", *command.split()]
        return subprocess.run(words, input=stdin, env=self.environment, stdout=subprocess.PIPE, text=True, check=True).stdout

    def objects(self, options=""):
        return json.loads(self.kubectl(f"get deployment/vault service/vault secret/vault cronjob/vault --output=json {options}"))["items"]

    def contents(self):
        return [{**found, "metadata": {**found["metadata"], "resourceVersion": ""}} for found in self.objects()]

    def variables(self):
        return [variable["name"] for variable in self.objects()[0]["spec"]["template"]["spec"]["containers"][0]["env"]]

    def still_in_effect(self):
        return {f"{one['kind']}/default/{one['name']} {one['field']}": one["delete"] for one in self.json("doctor --repair")["stillInEffect"]}

    def warnings_of_doctor(self):
        return [finding["fix"] for finding in self.json("doctor")["findings"] if finding["topic"] == "moved apps"]


@pytest.fixture(scope="module")
def planned(supervisor, programs, tmp_path_factory):
    """K3s has ended."""
    clusters = Cluster.start_all(supervisor, programs, [f"{side}-of-the-repair" for side in NODES], controllers=False)
    owner = Owner(tmp_path_factory.mktemp("repair"), f"{Path(sys.executable).parent}:{conda_folder() / 'bin'}", clusters)
    for cluster, (side, info) in zip(clusters, NODES.items(), strict=True):
        owner.kubectl(f"config rename-context {cluster.name} {side}", side=cluster.name)
        node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": side}, "status": {"nodeInfo": info}}
        owner.kubectl("create --validate=false --filename=-", json.dumps(node), side)
    owner.migrate("init --source-context source --target-context target")
    clusters[0].stop()
    yield owner
    clusters[1].stop()


@pytest.fixture
def owner(planned):
    copies = list(yaml.safe_load_all(MANIFESTS))
    for copy in copies:
        copy["metadata"]["annotations"] = {"portkey-migrate.io/made-by": "pm-1234-1"}
    copies[2]["data"] = json.loads(planned.kubectl("create --dry-run=server --output=json --filename=-", json.dumps(copies[2])))["data"]
    del copies[2]["stringData"]
    planned.kubectl("create --field-manager=portkey-migrate --filename=-", yaml.safe_dump_all(copies))
    yield planned
    planned.kubectl("delete --filename=-", MANIFESTS)


#: Also without `migrate`, a `fieldRef` conflicts when an owner changes from one kind of apply to the other.
FORCED = "--server-side --force-conflicts"


@pytest.mark.parametrize(("first", "later"), [("", ""), ("", FORCED), (FORCED, "--server-side")])
def test_removed_settings_are_listed_and_later_removals_take_effect(owner, first, later):
    owner.kubectl(f"apply {first} --filename=-", without("# removed", "# by the move"))
    before = owner.contents()
    assert owner.warnings_of_doctor() == ["migrate doctor --repair"]

    output = owner.migrate("doctor --repair -y")

    assert "Repaired 4 objects" in output
    assert SECRET_VALUE not in output
    assert before[2]["data"]["token"] not in output
    assert owner.contents() == before
    assert owner.warnings_of_doctor() == []
    repaired = owner.objects("--show-managed-fields")
    assert "needs a repair" in owner.migrate("doctor --repair -y")
    assert owner.objects("--show-managed-fields") == repaired

    commands = owner.still_in_effect()
    assert sorted(commands) == REMOVED
    subprocess.run(["bash", "-e", "-c", "\n".join(commands.values())], env=owner.environment, check=True)
    assert owner.variables() == ["LATER", "NODE"]
    assert owner.still_in_effect() == {}

    owner.kubectl(f"apply {later} --filename=-", without("# removed", "# by the move", "# later").replace("vault:1", "vault:2"))
    assert owner.variables() == ["NODE"]
    assert owner.objects()[3]["spec"]["timeZone"] == "Europe/Berlin"


def test_setting_that_no_manifest_has_outlasts_the_next_apply(owner):
    """The owner can have set it by hand on K3s."""
    owner.kubectl("apply --server-side --force-conflicts --filename=-", without("# removed"))
    owner.migrate("doctor --repair -y")

    owner.kubectl("apply --server-side --filename=-", without("# removed").replace("vault:1", "vault:2"))

    assert sorted(owner.variables()) == ["FIRST", "LATER", "NODE", "SIGNUPS"]


def test_printed_command_does_not_delete_the_item_that_has_taken_its_place(owner):
    owner.kubectl("apply --filename=-", without("# removed"))
    command = owner.still_in_effect()[REMOVED[-1]]
    ports = [{"name": f"port-{port['port']}", "port": port["port"] + 10} for port in owner.objects()[1]["spec"]["ports"]]
    owner.kubectl("patch service/vault --type=merge --patch-file=/dev/stdin", json.dumps({"spec": {"ports": ports}}))

    assert subprocess.run(["bash", "-c", command], env=owner.environment, check=False).returncode == 1

    assert len(owner.objects()[1]["spec"]["ports"]) == 2


def test_objects_that_nothing_has_applied_are_named_and_stay_as_they_are(owner):
    before = owner.objects("--show-managed-fields")

    output = owner.migrate("doctor --repair -y")

    assert "Nothing has applied 4 objects since the move" in output
    assert owner.objects("--show-managed-fields") == before
    assert owner.warnings_of_doctor() == ["migrate doctor --repair"]


def test_nothing_changes_without_a_yes(owner):
    owner.kubectl("apply --filename=-", MANIFESTS)
    before = owner.objects("--show-managed-fields")

    assert "CronJob vault, Deployment vault" in owner.migrate("doctor --repair", status=2)
    assert "nothing was changed" in owner.migrate("doctor --repair", status=3, answer=lambda _: "n")

    assert owner.objects("--show-managed-fields") == before


def test_role_that_may_not_patch_is_refused(owner):
    owner.kubectl("apply --filename=-", MANIFESTS)
    owner.kubectl("create clusterrole reader --verb=get,list --resource=*.*")
    owner.kubectl("create clusterrolebinding reader --clusterrole=reader --serviceaccount=default:weak")
    talos = owner.clusters[1]
    weak = owner.home / "weak"
    weak.touch(0o600)
    weak.write_text(owner.kubectl("config view --raw --minify").replace(talos.admin_token, talos.weak_token))

    assert "the repair may not patch" in owner.migrate(f"doctor --repair -y --kubeconfig {weak}", status=3)
