"""The objects of an app belong to their deployer again: on Talos after a move, and on K3s after a rollback."""

import base64
import json

import pytest

from portkey_migrate.core.cluster.names import LAST_APPLIED
from tests.long.moves.owner import K3S, TALOS, owner_of
from tests.long.moves.plans import attic_with_a_copy
from tests.support.manifests import of_release

pytestmark = pytest.mark.world("fork")

GENERATOR = "secret-generator.v1.mittwald.de/"
PASSWORD = "the password of K3s"
FIELDS = {
    ("Deployment", "notes"): {"f:spec": {"f:replicas": {}, "f:template": {"f:spec": {"f:containers": {}}}}},
    ("PersistentVolumeClaim", "notes"): {"f:metadata": {"f:labels": {"f:tier": {}}}},
    ("Secret", "database"): {"f:data": {"f:password": {}}},
}


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def applied(password):
    return json.dumps({"kind": "Secret", "metadata": {"name": "database"}, "stringData": {"password": password}})


def managers(owner, side, kind, name):
    """Without the entry for the annotations of `migrate`."""
    entries = owner.get(side, kind, name)["metadata"].get("managedFields", ())
    own = {entry["manager"]: entry["fieldsV1"] for entry in entries if entry["manager"] == "portkey-migrate"}
    assert all(key.startswith("f:portkey-migrate.io/") for fields in own.values() for key in fields.pop("f:metadata")["f:annotations"])
    return {entry["manager"]: entry["fieldsV1"] for entry in entries if entry["fieldsV1"] and entry["manager"].startswith(("kubectl", "portkey"))}


@pytest.fixture
def owner(tmp_path):
    with owner_of(tmp_path, attic_with_a_copy(tmp_path)) as owner:
        owner.create(K3S, "Secret", "database", type="Opaque", data={"password": encoded(PASSWORD)})
        annotations = {f"{GENERATOR}secure": "yes", "kapp.k14s.io/original": applied(PASSWORD), LAST_APPLIED: applied(PASSWORD)}
        owner.patch(K3S, "Secret", "database", metadata={"annotations": annotations})
        owner.patch(K3S, "PersistentVolumeClaim", "notes", metadata={"labels": {"tier": "data"}})
        owner.change_container(K3S, envFrom=[{"secretRef": {"name": "database"}}])
        for (kind, name), fields in FIELDS.items():
            version = "apps/v1" if kind == "Deployment" else "v1"
            entry = {"manager": "kubectl", "operation": "Apply", "apiVersion": version, "fieldsType": "FieldsV1", "fieldsV1": fields}
            owner.patch(K3S, kind, name, metadata={"managedFields": [entry]})
        owner.operator.wait(90)
        yield owner


def test_copies_have_the_managers_of_k3s_from_the_start_of_the_soak(owner):
    """The move has taken the replicas from kubectl on K3s by then."""
    owner.expect(0, "advance app notes --to protected -y")

    assert {key: managers(owner, TALOS, *key) for key in FIELDS} == {key: {"kubectl": fields} for key, fields in FIELDS.items()}
    assert owner.get(TALOS, "PersistentVolumeClaim", "notes")["metadata"]["labels"]["tier"] == "data"


def test_secret_has_its_annotations_and_the_journal_has_none_of_their_values(owner, tmp_path):
    """Without `secure`, mittwald's generator would replace the password."""
    said = owner.expect(0, "advance app notes --to protected -y")

    original, copy = (owner.get(side, "Secret", "database")["metadata"]["annotations"] for side in (K3S, TALOS))
    assert original.items() <= copy.items()
    files = [file for file in tmp_path.rglob("*") if file.is_file() and "state" in file.parts]
    assert any(file.name == "journal.db" for file in files)
    assert [file.name for file in files if PASSWORD.encode() in file.read_bytes()] == []
    assert PASSWORD not in said


def test_commit_keeps_what_the_owner_has_applied_in_the_soak(owner):
    owner.expect(0, "advance app notes --to protected -y")
    owner.patch(TALOS, "Secret", "database", metadata={"annotations": {LAST_APPLIED: applied("newer"), "kapp.k14s.io/original": None}})
    owner.operator.wait(24 * 3600)

    owner.expect(0, "advance app notes --to committed -y")

    annotations = owner.get(TALOS, "Secret", "database")["metadata"]["annotations"]
    assert annotations[LAST_APPLIED] == applied("newer")
    assert "kapp.k14s.io/original" not in annotations


def test_rollback_gives_k3s_its_managers_back_and_the_manifest_of_a_carried_secret(owner):
    owner.expect(0, "advance app notes --to protected -y")
    owner.patch(TALOS, "Secret", "database", data={"password": encoded("newer")}, metadata={"annotations": {LAST_APPLIED: applied("newer")}})

    owner.expect(0, "rollback app notes -y")

    assert {key: managers(owner, K3S, *key) for key in FIELDS} == {key: {"kubectl": fields} for key, fields in FIELDS.items()}
    secret = owner.get(K3S, "Secret", "database")
    assert secret["data"] == {"password": encoded("newer")}
    assert json.loads(secret["metadata"]["annotations"][LAST_APPLIED]) == json.loads(applied("newer"))


def write_revision(owner, side, number, content):
    name = f"sh.helm.release.v1.notes.v{number}"
    owner.create(side, "Secret", name, type="helm.sh/release.v1", data={"release": encoded(content)})
    owner.patch(side, "Secret", name, metadata={"labels": {"owner": "helm", "name": "notes", "version": str(number)}})
    return name


def test_rollback_passes_a_helm_upgrade_on_talos_and_the_next_preflight_names_its_revision(owner):
    owner.patch(K3S, "Deployment", "notes", metadata=of_release("notes", "notes"))
    first = write_revision(owner, K3S, 1, "deployed")
    owner.expect(0, "advance app notes --to protected -y")
    owner.patch(TALOS, "Secret", first, data={"release": encoded("superseded")}, metadata={"annotations": None})
    second = write_revision(owner, TALOS, 2, "deployed on Talos")

    owner.expect(0, "rollback app notes --to planned -y")

    assert "Helm release notes that K3s lacks: 2" in owner.expect(0, "preflight app notes")
    write_revision(owner, K3S, 2, "deployed on K3s")
    assert f"delete secret {second}" in owner.expect(3, "preflight app notes")
    owner.delete(TALOS, "Secret", second)
    owner.expect(0, "advance app notes --to prepared -y")
