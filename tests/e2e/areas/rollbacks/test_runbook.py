"""A copied app returns to K3s with only the commands of its rollback runbook, while its users write."""

import time

import pytest

from tests.e2e.operating import PLAN_NAME
from tests.e2e.runbook import blocks_of, follow_runbook, paste
from tests.e2e.shared_home import in_home
from tests.e2e.site.waiting import wait_for


def roll_back_by_hand(case, app):
    began = time.time()
    follow_runbook(case, app)
    wait_for("the app on K3s", lambda: case.served_by(f"http://{app}.home.arpa/") == "attic")
    case.excused_outages.append((began, time.time()))


def block_with(case, app, words):
    return next(block for block in blocks_of(case, app)[1:] if words in block)


@pytest.fixture
def notes_on_talos(case):
    case.deploy("notes.yaml")
    case.init()
    case.migrate("advance app notes --to protected -y")
    case.judge.wait_for_requests()


@pytest.mark.usefixtures("notes_on_talos")
def test_copied_app_returns_by_hand_and_nothing_copies_over_its_new_writes(case):
    roll_back_by_hand(case, "notes")

    assert case.faults() == []
    assert paste(case, block_with(case, "notes", " copy-back ")) == 1
    # Not through `case.migrate`, whose judge compares the status: the journal cannot know of this rollback yet.
    assert [case.start(f"{verb} app notes -y").wait() for verb in ("rollback", "advance")] == [3, 3]
    assert "changed outside" not in case.migrate(f"rollback app notes --without-copy --confirm {PLAN_NAME}")
    assert case.reports.apps()["notes"]["state"] == "prepared"
    assert case.faults() == []

    follow_runbook(case, "notes")  # now it removes what was prepared
    for cluster in (case.source, case.target):
        assert "Active" not in cluster.kubectl("get", "namespace", "pm-entrance", "--ignore-not-found")
    assert case.served_by("http://notes.home.arpa/") == "attic"
    assert list(case.judge.faulty_writes()) == []


@pytest.mark.ends_home
@in_home("copies", "late-writer.yaml")
def test_runbook_waits_for_the_last_write_and_refuses_harmful_steps(case):
    def set_retention(policy):
        change = f'{{"spec":{{"persistentVolumeClaimRetentionPolicy":{{"whenScaled":"{policy}"}}}}}}'
        case.target.kubectl("--namespace=late", "patch", "statefulset/late", "--patch", change)

    case.migrate("advance app late --to protected -y")
    assert paste(case, blocks_of(case, "late")[0]) == 0
    assert paste(case, "export WAIT=1" + block_with(case, "late", " copy-back ")) == 1
    assert paste(case, block_with(case, "late", "--replicas=1")) == 1
    set_retention("Delete")
    assert paste(case, block_with(case, "late", "--replicas=0")) == 1
    set_retention("Retain")

    roll_back_by_hand(case, "late")

    assert (case.source.volume_folder("late", "data-late-0") / "last").read_text() == "cellar\n"
    assert case.faults() == []
