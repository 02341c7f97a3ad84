"""What surrounds a volume's change of node, with real kubelets: backups, images, and what the owner does afterwards."""

import pytest

from tests.e2e.case import PLAN_NAME
from tests.e2e.relocating import folders_on, printed_kubectl, with_relocations
from tests.e2e.site import volsync
from tests.e2e.site.waiting import wait_for

BLOCKED = 3


def saved_ids(case, app):
    return set(case.source.kubectl("exec", f"--namespace={app}", f"deployment/{app}", "--", "cat", "/data/ids").split())


@pytest.fixture
def own_classes(case):
    """A StorageClass outlives the namespaces of a test."""
    yield
    case.source.kubectl("delete", "storageclass", "local-by-name", "local-host-path", "--ignore-not-found")


def test_backups_go_on_after_the_change_and_after_its_rollback(machine, case, backups):
    source = f"{volsync.API}/namespaces/budget/replicationsources/budget"
    case.deploy("backup-cache-stays.yaml")
    backups.wait_for_backup(source)
    with with_relocations(case, machine, "budget"):
        for verb in ("advance", "rollback"):
            case.migrate(f"{verb} task budget-to-shed -y")
            last = case.source.get(source)["status"]["lastSyncTime"]
            case.source.patch(source, {"spec": {"trigger": {"manual": verb}}})
            backups.wait_for_backup(source, after=last)
            wait_for("the end of the mover", lambda: "volsync" not in case.source.kubectl("get", "pods", "--namespace=budget"))
        assert case.faults() == []


def test_app_keeps_its_build_in_both_directions(machine, case):
    url = "http://wifi.home.arpa/"
    case.deploy("tag-has-moved-on.yaml")
    case.site.registry.move_tag("wifi", "5.13", PATCH="2")
    case.site.registry.move_tag("wifi-tools", "5", PATCH="2")
    with with_relocations(case, machine, "wifi"):
        refusal = case.migrate("advance task wifi-to-shed -y", status=BLOCKED)
        assert [setting.partition("=")[0] for setting in printed_kubectl(case, "set") if "@sha256:" in setting] == ["convert", "web"]
        assert (case.served_by(url), case.downtimes()) == ("attic", [])

        case.accept_losses(refusal)
        case.migrate("advance task wifi-to-shed -y")
        refusal = case.migrate("rollback task wifi-to-shed -y", status=BLOCKED)
        assert "attic has a different image digest" in refusal
        pinning = printed_kubectl(case, "set")
        assert (case.served_by(url), case.faults()) == ("shed", [])

        case.stop_users()
        written = saved_ids(case, "wifi")
        case.source.kubectl(*pinning)
        case.source.kubectl("rollout", "status", "--namespace=wifi", "deployment/wifi")
        case.migrate("rollback task wifi-to-shed -y")
        assert (case.served_by(url), saved_ids(case, "wifi")) == ("attic", written)


@pytest.mark.usefixtures("own_classes")
def test_old_files_outlive_a_pvc_that_was_created_again(machine, case):
    attic = case.source.machine
    case.deploy("claim-deleted-after-the-change.yaml", "notes.yaml")
    written = saved_ids(case, "pantry")
    assert written
    (old_folder,) = [name for name in folders_on(attic) if "_pantry_" in name]
    with with_relocations(case, machine, "pantry", "notes"):
        case.stop_users()
        case.kill_in_downtime("advance task notes-to-shed -y", after_step="copy-last")
        case.source.kubectl("delete", "--namespace=notes", "deployment/notes", "pvc/notes")
        assert "claims-keep-their-volumes" in case.migrate("advance task notes-to-shed -y", status=None)

        case.migrate("advance task pantry-to-shed -y")
        case.source.kubectl("delete", "--namespace=pantry", "deployment/pantry", "pvc/pantry")
        wait_for("the provisioner to delete the new directory", lambda: not [name for name in folders_on(machine) if "pantry" in name])
        case.apply("claim-deleted-after-the-change.yaml")
        case.source.wait_for_workloads("pantry")

        refusal = case.migrate("rollback task pantry-to-shed -y", status=BLOCKED)
        assert "volumes-can-return" in refusal
        assert f"{old_folder} on node attic" in refusal
        case.migrate(f"rollback task pantry-to-shed --without-copy --confirm {PLAN_NAME}")
        assert case.served_by("http://pantry.home.arpa/") == "attic"
        assert written <= saved_ids(case, "pantry")


@pytest.mark.usefixtures("own_classes")
def test_directory_that_is_named_after_its_pvc_stays_on_its_node(machine, case):
    case.deploy("folder-named-after-claim.yaml")
    with with_relocations(case, machine, "diary"):
        refusal = case.migrate("advance task diary-to-shed -y", status=BLOCKED)
        assert "/diary/diary on node attic" in refusal
        assert (case.downtimes(), case.faults()) == ([], [])

        case.source.kubectl("drain", "attic", "--pod-selector=app=diary")
        case.stop_users()
        try:
            case.accept_losses(refusal)
            case.migrate("advance task diary-to-shed -y", status=BLOCKED)
        finally:
            case.source.kubectl("uncordon", "attic")
        assert printed_kubectl(case, "uncordon")[-2:] == ["uncordon", "attic"]
        case.source.wait_for_workloads("diary")
        case.migrate("preflight task diary-to-shed")


@pytest.mark.usefixtures("own_classes")
def test_app_returns_to_its_old_files_after_the_loss_of_its_new_node(machine, case):
    case.deploy("claim-deleted-after-the-change.yaml")
    written = saved_ids(case, "pantry")
    assert written
    with with_relocations(case, machine, "pantry") as node:
        case.migrate("advance task pantry-to-shed -y")
        case.stop_users()
        node.stop()
        case.source.kubectl("wait", "--for=condition=Ready=Unknown", "node/shed", "--timeout=180s")

        case.migrate("rollback task pantry-to-shed -y", status=BLOCKED)
        case.source.kubectl(*printed_kubectl(case, "delete"))
        questions = []
        said = case.migrate("rollback task pantry-to-shed --without-copy", answer=lambda question: questions.append(question) or PLAN_NAME)
        assert "What it has written on shed is lost" in said
        assert questions[-1].endswith("to confirm:")
        assert case.served_by("http://pantry.home.arpa/") == "attic"
        assert written <= saved_ids(case, "pantry")
