"""Neither a scale-down nor the conversion of a machine takes the only copy of a claim's data."""

import json
import re

from portkey_migrate.core.model.versions import PROPOSED_TALOS
from tests.e2e.case import CASES, Case
from tests.e2e.site.waiting import wait_for

CLAIMS = "/api/v1/namespaces/ledger/persistentvolumeclaims"
CLAIM = f"{CLAIMS}/data-ledger-0"


def set_policy(cluster, when_scaled):
    change = {"spec": {"persistentVolumeClaimRetentionPolicy": {"whenScaled": when_scaled}}}
    cluster.patch("/apis/apps/v1/namespaces/ledger/statefulsets/ledger", change)


def replace_claim(cluster, spec):
    cluster.kubectl("delete", "pvc/data-ledger-0", "--namespace=ledger")
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data-ledger-0"}, "spec": spec}
    cluster.kubectl("create", "--namespace=ledger", "--filename=-", stdin=json.dumps(claim))


def test_statefulset_never_loses_its_claim(case):
    case.deploy("ledger.yaml")
    case.init_as_written()
    source, target = case.source, case.target
    assert "statefulsets-keep-their-claims: StatefulSet ledger on K3s" in case.migrate("advance app ledger -y", status=3)

    set_policy(source, "Retain")
    case.migrate("advance app ledger --to protected -y")
    assert case.served_by("http://ledger.home.arpa/") == "cellar"

    spec = source.get(CLAIM)["spec"]
    replace_claim(source, {key: value for key, value in spec.items() if key != "volumeName"})
    refusal = case.migrate("rollback app ledger -y", status=3)
    assert "claims-have-their-volumes: PVC ledger/data-ledger-0 on K3s has no PV" in refusal
    assert f"create the PVC again with `volumeName: {spec['volumeName']}`" in refusal
    assert case.served_by("http://ledger.home.arpa/") == "cellar"

    replace_claim(source, spec)
    source.patch(f"/api/v1/persistentvolumes/{spec['volumeName']}", {"spec": {"claimRef": {"uid": None}}})
    wait_for("the claim to bind", lambda: source.get(CLAIM)["status"]["phase"] == "Bound")

    set_policy(target, "Delete")
    assert "StatefulSet ledger on Talos would delete its PVCs" in case.migrate("rollback app ledger -y", status=3)
    assert "deletionTimestamp" not in target.get(CLAIM)["metadata"]
    set_policy(target, "Retain")
    case.migrate("rollback app ledger -y")
    assert case.served_by("http://ledger.home.arpa/") == "attic"
    assert case.faults() == []


def test_data_without_an_app_stops_the_downtime_before_it_begins(case, tmp_path_factory, installed):
    case.source.kubectl("apply", f"--filename={CASES / 'forgotten.yaml'}", f"--filename={CASES / 'notes.yaml'}")
    for claim in ("forgotten/persistentvolumeclaims/archive", "notes/persistentvolumeclaims/notes"):
        wait_for("a volume", lambda claim=claim: case.source.get(f"/api/v1/namespaces/{claim}")["status"]["phase"] == "Bound")
    alone = Case(tmp_path_factory.mktemp("alone"), installed, case.site, case.source)
    lost = "before its node is converted: PVC forgotten/archive."
    assert lost in alone.migrate("init --source-context attic --strategy all-at-once")
    assert "forgotten: # on Talos, a PVC replaces /var/games/world" in (alone.folder / "phases" / "apps.yaml").read_text()

    plan = alone.folder / "phases" / "migration.yaml"
    answers = {
        "API server": "192.168.1.99",
        "MAC": '"bc:24:11:00:00:01"',
        "installer": f"factory.talos.dev/metal-installer/abc:{PROPOSED_TALOS}",
        "restic": "rest:http://192.168.1.1:8000/a",
    }
    text = re.sub(
        r'\{ decide: "([^"]*)" \}', lambda found: next((answers[word] for word in answers if word in found[1]), "192.168.1.1"), plan.read_text()
    )
    plan.write_text(text)
    refusal = re.compile(r"data-on-machines-is-in-the-plan\b.* attic .*PVC forgotten/archive")
    assert refusal.search(alone.migrate("preflight", status=3))
    begun = alone.migrate("advance task begin-downtime", status=3, answer=lambda question: "y" if question.endswith("[y/N]") else "home")
    assert refusal.search(begun)

    plan.write_text(re.sub(r"(?m)^# (leave-behind:|  )", r"\1", text))
    assert "the plan leaves behind" in alone.migrate("preflight -o wide", status=None)
