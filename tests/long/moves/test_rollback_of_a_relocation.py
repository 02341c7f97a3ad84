"""The rollback of a relocation leaves no app down, and neither it nor `finish` deletes the last copy of a volume."""

import json
import random
import shlex
import shutil

import pytest

from portkey_migrate.lab import copies
from portkey_migrate.lab.controllers.kubelet import Kubelets
from portkey_migrate.lab.storage.folders import place
from tests.long.moves.owner import K3S, TALOS
from tests.long.moves.test_relocation_in_the_lab import (
    ADVANCE,
    NEW,
    OLD,
    PLAN,
    REFUSED,
    ROLLBACK,
    assert_runs_with_all_writes,
    delete_node,
    happen,
    home_with_two_volumes,
    is_app_on,
    kill_at,
    move_tag,
    save,
    switch_off,
)

pytestmark = [pytest.mark.world("fork", "subprocess", "sleep"), pytest.mark.timeout(1800)]

CLAIM, VOLUME = "PersistentVolumeClaim", "PersistentVolume"
NEW_CLAIM = {
    "accessModes": ["ReadWriteOnce"],
    "storageClassName": "local-path",
    "volumeMode": "Filesystem",
    "resources": {"requests": {"storage": "1Gi"}},
}
TYPED = "-y --confirm two-volumes"
PARKED = 7


@pytest.fixture
def owner(tmp_path):
    with home_with_two_volumes(tmp_path) as owner:
        yield owner


def directory_of(owner, claim, side=K3S):
    """As NODE:PATH."""
    return place(owner._request("get", side, VOLUME, "", owner.get(side, CLAIM, claim)["spec"]["volumeName"]))


def directories(owner):
    return set(copies.load(save(owner.operator, "now")).folders.items)


def state(owner):
    return owner.operator.states()["task/on-k3s"]


# ---- what the owner does after a relocation ----


def change_mounts(owner, side, change):
    pod = owner.pod(side)
    change(pod["containers"][0]["volumeMounts"], pod["volumes"])
    owner.change_pod(side, containers=pod["containers"], volumes=pod["volumes"])


def add_claim(owner):
    """An upgrade of a chart can do that."""

    def mount(mounts, volumes):
        mounts.append({"name": "cache", "mountPath": "/cache"})
        volumes.append({"name": "cache", "persistentVolumeClaim": {"claimName": "cache"}})

    owner.create(K3S, CLAIM, "cache", spec=NEW_CLAIM)
    change_mounts(owner, K3S, mount)


def create_second_claim_again(owner, side=K3S):
    """A restore from a backup does that, and so does a new installation."""
    owner.patch(side, "Deployment", "notes", spec={"replicas": 0})
    owner.operator.wait(60)
    owner.delete(side, CLAIM, "notes-second")
    owner.operator.wait(60)
    owner.create(side, CLAIM, "notes-second", spec=NEW_CLAIM)
    owner.patch(side, "Deployment", "notes", spec={"replicas": 1})


def give_second_claim_up(owner):
    def unmount(mounts, volumes):
        (volume,) = [volume for volume in volumes if volume.get("persistentVolumeClaim", {}).get("claimName") == "notes-second"]
        volumes.remove(volume)
        mounts[:] = [mount for mount in mounts if mount["name"] != volume["name"]]

    change_mounts(owner, K3S, unmount)
    owner.delete(K3S, CLAIM, "notes-second")


def publish_new_build(owner):
    happen(owner, move_tag, owner.pod(K3S)["containers"][0]["image"])


def cordon_old_machine(owner):
    owner.patch(K3S, "Node", OLD, spec={"unschedulable": True})


def lose_new_machine(owner):
    happen(owner, switch_off, NEW)


# ---- an owner who types only what is printed ----


def follow(owner, line):
    """Runs a printed line of kubectl. False: it is none that changes something."""
    words = shlex.split(line[line.index("kubectl") :]) if "kubectl" in line else []
    verbs = [n for n, word in enumerate(words) if word in ("delete", "uncordon", "set")]
    match words[verbs[0] :] if verbs else []:
        case ["delete", "node", node]:
            happen(owner, delete_node, node)
        case ["uncordon", node]:
            owner.patch(K3S, "Node", node, spec={"unschedulable": None})
        case ["set", "image", "deployment/notes", setting]:
            owner.change_container(K3S, image=setting.partition("=")[2])
        case ["delete", "pvc", claim, *_]:
            owner.delete(K3S, CLAIM, claim)
            owner.operator.wait(90)
            owner.create(K3S, CLAIM, claim, spec=NEW_CLAIM)  # "and deploy the app again"
        case _:
            return False
    owner.operator.wait(120)
    return True


def roll_back_as_told(owner):
    """Returns the commands. The advice for a check comes before the command that repeats it."""
    typed = []
    command = ROLLBACK
    while len(typed) < 8:
        typed.append(command)
        result = owner.operator.run_command(*command.split(), *TYPED.split(), "-o", "json")
        if result.code == 0:
            return typed
        fixes = result.error.get("fix", [])
        typed += [line for line in fixes if follow(owner, line)]
        offers = [line for line in (*fixes, *result.error["next"]) if "migrate rollback" in line]
        command = offers[0].partition("migrate ")[2].partition(" (")[0]
    raise AssertionError(f"these commands have not ended the rollback: {typed}\n{json.dumps(result.error, indent=1)}")


@pytest.mark.parametrize("seed", range(16))
def test_printed_commands_end_a_rollback_whatever_the_owner_has_done(owner, seed):
    chance = random.Random(seed)  # noqa: S311 (repeatable by its seed)
    old_files = {directory_of(owner, claim) for claim in ("notes", "notes-second")}
    owner.expect(0, f"{ADVANCE} -y")
    newest_files = directory_of(owner, "notes")
    if chance.random() < 0.3:
        kill_at(owner, "before ", times=chance.randrange(1, 14), command=ROLLBACK)
    deeds = chance.sample([add_claim, publish_new_build, cordon_old_machine, chance.choice([create_second_claim_again, give_second_claim_up])], 2)
    deeds += [lose_new_machine] if chance.random() < 0.5 else []
    for deed in deeds:
        deed(owner)
        owner.operator.wait(120)
    lost_before = owner.seen_by_users()["lost_writes"]

    typed = roll_back_as_told(owner)

    story = f"{[deed.__name__ for deed in deeds]}: {typed}"
    seen = owner.seen_by_users()
    assert (state(owner), seen["serves"], seen["double_writer_seconds"]) == ("todo", "source", 0), story
    assert directory_of(owner, "notes").startswith(f"{OLD}:"), story
    assert old_files <= directories(owner), story
    if directory_of(owner, "notes") in old_files:
        assert newest_files in directories(owner), story
    else:
        assert seen["lost_writes"] == lost_before, story


# ---- single cases ----


def test_rollback_copies_into_new_directories_and_names_the_old_ones(owner):
    old = directory_of(owner, "notes")
    owner.expect(0, f"{ADVANCE} -y")
    new = directory_of(owner, "notes")
    said = owner.expect(0, f"{ROLLBACK} -y")
    assert_runs_with_all_writes(owner, OLD)
    assert directory_of(owner, "notes") != old
    assert f"The directory {old.partition(':')[2]} on node {OLD} stays" in said
    assert (old in directories(owner), new in directories(owner)) == (True, False)

    owner.expect(0, f"{ADVANCE} -y")
    assert_runs_with_all_writes(owner, NEW)


def test_claim_that_was_added_on_the_new_machine_goes_along(owner):
    owner.expect(0, f"{ADVANCE} -y")
    add_claim(owner)
    owner.operator.wait(90)
    older_than_the_claim = owner.seen_by_users()["lost_writes"]  # the lab looks for each write in each volume
    owner.expect(0, f"{ROLLBACK} -y")
    assert directory_of(owner, "cache").startswith(f"{OLD}:")
    seen = owner.seen_by_users()
    assert (seen["serves"], seen["lost_writes"]) == ("source", older_than_the_claim)


def test_volumes_of_two_machines_return_each_to_its_own(tmp_path):
    plan = shutil.copytree(PLAN, tmp_path / "plan")
    world = plan / "world.yaml"
    world.write_text(
        world.read_text().replace("      porch:", '      hall: {ip: 192.168.1.12, cpu: "4", memory: 16000Mi, agent: true}\n      porch:')
    )
    (plan / "phases" / "apps.yaml").write_text("apps:\n  notes: {method: copy, outage: 5m, members: [notes, index]}\n")
    with home_with_two_volumes(tmp_path, plan) as owner:
        owner.create(K3S, CLAIM, "index", spec=NEW_CLAIM)
        owner.add_user_of_claim(K3S, "Deployment", "index")
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "index", "readOnly": True}}]
        for selector in ({"kubernetes.io/hostname": "hall"}, None):
            owner.patch(K3S, "Deployment", "index", spec={"template": {"spec": {"volumes": volumes, "nodeSelector": selector}}})
            owner.operator.wait(120)
        for command, machines in ((ADVANCE, [NEW, NEW]), (ROLLBACK, [OLD, "hall"])):
            owner.expect(0, f"{command} -y")
            assert [directory_of(owner, claim).partition(":")[0] for claim in ("notes", "index")] == machines


def test_claim_that_was_created_again_refuses_the_rollback_and_gets_its_old_files_on_request(owner):
    old = directory_of(owner, "notes-second")
    owner.expect(0, f"{ADVANCE} -y")
    create_second_claim_again(owner)
    owner.operator.wait(90)
    present = directory_of(owner, "notes-second")

    refusal = owner.expect(REFUSED, f"{ROLLBACK} -y")
    assert f"{old.partition(':')[2]} on node {OLD}" in refusal
    assert owner.seen_by_users()["serves"] == "source"

    owner.expect(0, f"{ROLLBACK} --without-copy {TYPED}")
    assert directory_of(owner, "notes-second") == old
    assert present in directories(owner)


def test_option_for_all_subjects_loses_no_writes_that_can_be_copied_back(owner):
    owner.expect(0, f"{ADVANCE} -y")
    owner.expect(0, f"rollback all --without-copy {TYPED}")
    assert_runs_with_all_writes(owner, OLD)


@pytest.mark.parametrize(("point", "times"), [("before PATCH namespaces/notes", 2), ("after DELETE pods/notes-", 1)], ids=["runs", "is down"])
def test_begun_rollback_ends_after_the_new_machine_is_lost(owner, point, times):
    old = directory_of(owner, "notes")
    owner.expect(0, f"{ADVANCE} -y")
    kill_at(owner, point, times, ROLLBACK)
    lose_new_machine(owner)
    owner.operator.wait(90)
    assert "porch has the newest files, and is not Ready" in owner.migrate(f"{ROLLBACK} --dry-run")[1]
    roll_back_as_told(owner)
    assert (owner.seen_by_users()["serves"], directory_of(owner, "notes")) == ("source", old)


def test_rollback_that_fails_before_the_start_is_given_up_by_itself(owner):
    owner.expect(0, f"{ADVANCE} -y")
    down = owner.seen_by_users()["outage_seconds"]
    publish_new_build(owner)
    said = owner.expect(REFUSED, f"{ROLLBACK} -y")
    assert "attic has a different image digest" in said
    assert "The rollback was given up" in said
    assert (state(owner), owner.seen_by_users()["outage_seconds"]) == ("done", down)
    assert "its rollback was abandoned" in owner.expect(0, "status task on-k3s")
    assert_runs_with_all_writes(owner, NEW)


def test_app_that_does_not_start_on_its_old_machine_holds_up_nothing_and_can_go_forward_again(tmp_path, monkeypatch):
    broken = tmp_path / "broken"
    monkeypatch.setattr(Kubelets, "_failure", lambda _, __, pod: "never-ready" if broken.exists() and is_app_on(pod, OLD) else "")
    plan = shutil.copytree(PLAN, tmp_path / "plan")
    with (plan / "phases" / "1-apps.yaml").open("a") as phase:
        phase.write("  - {task: other, ask: 'Is it done?'}\n")
    with home_with_two_volumes(tmp_path, plan) as owner:
        owner.expect(0, f"{ADVANCE} -y")
        broken.touch()
        said = owner.expect(PARKED, f"{ROLLBACK} -y")
        assert "migrate advance task on-k3s (gives the rollback up)" in said
        owner.expect(0, "advance task other")
        assert "has to wait" in owner.expect(REFUSED, "advance app notes -y")

        owner.expect(0, f"{ADVANCE} -y")
        seen = owner.seen_by_users()
        assert (state(owner), seen["serves"], seen["lost_writes"]) == ("done", "source", 0)
        assert directory_of(owner, "notes").startswith(f"{NEW}:")


def test_no_volume_is_created_for_a_claim_that_was_deleted_in_the_downtime(owner):
    """The provisioner would delete its directory."""
    kill_at(owner, "after DELETE persistentvolumes/", times=2)
    before = directories(owner)
    owner.delete(K3S, CLAIM, "notes-second")
    owner.operator.wait(60)
    assert "claims-keep-their-volumes" in owner.migrate(f"{ADVANCE} -y")[1]
    assert {name for name in before if name.startswith(f"{OLD}:")} <= directories(owner)


# ---- finish ----


@pytest.fixture
def on_talos(tmp_path):
    """The owner of an app that is committed, and whose plan has one relocation left."""
    plan = shutil.copytree(PLAN, tmp_path / "plan")
    rows = "[{app: notes}, {task: on-talos, volumes: {app: notes, to: cellar, cluster: talos}}, {task: names-lead-to-talos}]"
    (plan / "phases" / "1-apps.yaml").write_text(f"goal: x\ndo: {rows}\n")
    with home_with_two_volumes(tmp_path, plan) as owner:
        owner.expect(0, "advance app notes --to protected -y")
        owner.operator.wait(3700)  # the soak
        owner.expect(0, "advance app notes --to committed -y")
        yield owner


def finish(owner):
    owner.expect(0, "advance -y")
    said = owner.expect(0, "finish --dry-run -o wide")
    owner.expect(0, f"finish {TYPED}")
    return said


def use_old_files_by_hand(owner, volume):
    """A `pathPattern` does the same for each new claim of that name."""
    spec = {field: value for field, value in volume["spec"].items() if field != "claimRef"}
    owner._request("create", TALOS, VOLUME, {"apiVersion": "v1", "kind": VOLUME, "metadata": {"name": "old-files"}, "spec": spec})
    owner.create(TALOS, CLAIM, "old-files", spec=NEW_CLAIM | {"volumeName": "old-files"})


@pytest.mark.parametrize(
    ("deed", "reason"),
    [(use_old_files_by_hand, "PV old-files uses it"), (lambda owner, _: create_second_claim_again(owner, TALOS), "may be the last copy")],
    ids=["in use", "last copy"],
)
def test_finish_keeps_and_names_an_old_directory_that_is_needed(on_talos, deed, reason):
    owner = on_talos
    volume = owner._request("get", TALOS, VOLUME, "", owner.get(TALOS, CLAIM, "notes-second")["spec"]["volumeName"])
    outdated = directory_of(owner, "notes", TALOS)
    owner.expect(0, "advance task on-talos -y")
    deed(owner, volume)
    owner.operator.wait(90)
    said = finish(owner)
    assert reason in said.partition("Warning: A directory stays")[2]
    assert ("patch pv" in said) == ("last copy" in reason)
    assert (place(volume) in directories(owner), outdated in directories(owner)) == (True, False)


def test_finish_removes_the_directories_that_a_rollback_has_kept(on_talos):
    owner = on_talos
    for command in ("advance", "rollback", "advance"):
        owner.expect(0, f"{command} task on-talos -y")
    finish(owner)
    on_talos_nodes = {name for name in directories(owner) if not name.startswith((f"{OLD}:", f"{NEW}:"))}
    assert on_talos_nodes == {directory_of(owner, claim, TALOS) for claim in ("notes", "notes-second")}
