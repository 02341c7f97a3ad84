"""A generated Secret and the ID in a `status` arrive. The tests act as the operator of a kind that `migrate` does not know."""

import base64

import pytest

from portkey_migrate.lab.initial_objects import INITIAL_WRITER
from portkey_migrate.lab.objects import kinds
from portkey_migrate.lab.platform.components import definition_of
from portkey_migrate.lab.worlds import catalog
from tests.long.moves.owner import K3S, TALOS, Owner, owner_of
from tests.support.homes import answer

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")

KIND = kinds.Kind("Keyring", "lock.example.org", "v1", "keyrings", ("status",), crd=True)
OF_THE_PLATFORM = "keys"
KEY = {"key": base64.b64encode(b"generated-on-k3s").decode()}
OTHER_KEY = {"key": base64.b64encode(b"generated-on-talos").decode()}
STATUS = {"id": "given-on-k3s"}


def reference_to(resource):
    return {"apiVersion": resource["apiVersion"], "kind": resource["kind"], "name": "vault", "uid": resource["metadata"]["uid"]}


@pytest.fixture
def owner(request, tmp_path, monkeypatch):
    world, app, options = getattr(request, "param", ("attic", "notes", ""))
    make = catalog.make

    def with_operator(*arguments):
        simulation = make(*arguments)
        for side in (K3S,) if options else (K3S, TALOS):
            simulation.store.create(side, "CustomResourceDefinition", definition_of("Keyring"), INITIAL_WRITER)
        simulation.store.create(K3S, "Namespace", {"metadata": {"name": OF_THE_PLATFORM}, "status": {"phase": "Active"}}, INITIAL_WRITER)
        for namespace in (app, OF_THE_PLATFORM):
            resource = {"metadata": {"name": "vault", "namespace": namespace}, "spec": {}, "status": STATUS | {"ready": True}}
            resource = simulation.store.create(K3S, "Keyring", resource, INITIAL_WRITER)
            metadata = {"name": "vault", "namespace": namespace, "ownerReferences": [reference_to(resource)]}
            simulation.store.create(K3S, "Secret", {"metadata": metadata, "type": "Opaque", "data": KEY}, INITIAL_WRITER)
        return simulation

    monkeypatch.setattr(catalog, "make", with_operator)
    monkeypatch.setitem(kinds.KINDS, KIND.kind, KIND)
    monkeypatch.setitem(kinds.SERVED, (KIND.group, KIND.version, KIND.resource), KIND)
    monkeypatch.setitem(kinds.GROUPS, KIND.group, KIND.version)
    (home := tmp_path / "home").mkdir()
    with owner_of(tmp_path, home, world, app) as owner:
        owner.expect(0, f"init {options}")
        answer(home)
        yield owner


def on_talos(owner):
    resource = owner.get(TALOS, "Keyring", "vault")
    secret = owner.get(TALOS, "Secret", "vault")
    assert secret["metadata"]["ownerReferences"] == [reference_to(resource)]
    return resource["status"], secret["data"]


def act_as_the_operator(owner):
    owner.patch(TALOS, "Keyring", "vault", status={"id": "given-on-talos"})
    owner.patch(TALOS, "Secret", "vault", data=OTHER_KEY)


def test_state_replaces_that_of_a_faster_operator_and_arrives_again_after_a_rollback(owner):
    prepare = "advance app notes --to prepared -y --confirm home"
    owner.operator.kill(*prepare.split(), when=lambda: owner.get(TALOS, "Keyring", "vault"))
    act_as_the_operator(owner)
    owner.expect(0, "advance app notes --to protected -y --confirm home")
    assert on_talos(owner) == (STATUS, KEY)

    owner.patch(TALOS, "Keyring", "vault", metadata={"finalizers": ["example.org/deletes-outside"]})
    owner.expect(0, "rollback app notes -y")
    owner.operator.kill("rollback", "app", "notes", "--to", "planned", "-y", when=lambda: is_deleted(owner))
    assert "status" not in owner.get(TALOS, "Keyring", "vault")
    owner.patch(TALOS, "Keyring", "vault", metadata={"finalizers": None})
    owner.expect(0, "rollback app notes --to planned -y")

    owner.expect(0, "advance app notes --to protected -y --confirm home")
    assert on_talos(owner) == (STATUS, KEY)
    assert owner.operator.leaks("given-on-k3s") == owner.operator.leaks("generated-on-k3s") == []


def is_deleted(owner):
    return "deletionTimestamp" in owner.get(TALOS, "Keyring", "vault")["metadata"]


def test_owner_is_asked_before_the_app_stops_if_the_operator_insists_on_its_own_values(owner):
    owner.expect(0, "advance app notes --to prepared -y --confirm home")
    act_as_the_operator(owner)
    said = owner.expect(3, "advance app notes --to protected -y")
    assert "Keyring/notes/vault has another status.id on Talos" in said
    assert "Secret/notes/vault is written by an operator, and has other values on Talos: key" in said
    assert owner.get(K3S, "Deployment", "notes")["spec"]["replicas"] == 1
    lines = "".join(f"\n- app/notes:operator-state:{kind}/notes/vault" for kind in ("Keyring", "Secret"))
    owner.operator.change_plan("accept-losses:", f"accept-losses:{lines}\n#", "migration.yaml")
    owner.expect(0, "advance app notes --to protected -y")


@pytest.mark.parametrize("owner", [("solo", "notes", "--strategy all-at-once")], indirect=True)
def test_state_comes_from_the_export_in_an_all_at_once_migration(owner):
    owner.operator.change_plan("192.168.0.99", "192.168.1.99", "migration.yaml")
    for _ in range(20):
        if owner.operator.states().get("app/notes") in ("protected", "committed"):
            break
        owner.expect(0, "advance --once -y --confirm home")
    assert on_talos(owner) == (STATUS, KEY)
    assert on_talos(Owner(owner.operator, OF_THE_PLATFORM)) == (STATUS, KEY)


def test_killed_copy_of_the_platform_replaces_the_state_of_a_faster_operator(owner):
    platform = Owner(owner.operator, OF_THE_PLATFORM)
    copy = "advance task copy-platform -y --confirm home"
    owner.operator.kill(*copy.split(), when=lambda: platform.get(TALOS, "Keyring", "vault"))
    act_as_the_operator(platform)
    owner.expect(0, copy)
    assert on_talos(platform) == (STATUS, KEY)


def test_copy_that_is_in_use_keeps_its_state_when_a_failed_repetition_is_taken_up(owner):
    platform = Owner(owner.operator, OF_THE_PLATFORM)
    copy = "advance task copy-platform -y --confirm home"
    owner.expect(0, copy)
    act_as_the_operator(platform)
    platform.patch(K3S, "Keyring", "vault", spec={"size": 2})
    owner.operator.kill(*copy.split(), when=lambda: platform.get(TALOS, "Keyring", "vault").get("spec"))
    owner.expect(0, "rollback task copy-platform -y")
    owner.expect(0, copy)
    assert on_talos(platform) == ({"id": "given-on-talos"}, OTHER_KEY)


def test_resource_in_the_copies_of_a_task_gets_its_state(owner):
    task = f"{{task: copy-keys, copies: [Secret/{OF_THE_PLATFORM}/vault, Keyring.{KIND.group}/{OF_THE_PLATFORM}/vault]}}"
    (owner.operator.home / "phases" / "9-keys.yaml").write_text(f"goal: Talos has the keys\ndo: [{task}]\n")
    owner.expect(0, "advance task copy-keys -y --confirm home")
    assert on_talos(Owner(owner.operator, OF_THE_PLATFORM)) == (STATUS, KEY)
