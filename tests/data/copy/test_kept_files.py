"""The claim for kept files: when a copy has one, what happens without it, and what the operator is told."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.commands.report.status.app_facts import exposed_files
from portkey_migrate.commands.session.finish import _exposed_files
from portkey_migrate.core.cluster.names import MADE_BY
from portkey_migrate.core.errors import SendRefused
from portkey_migrate.core.model import Observation, Ref
from portkey_migrate.core.model.kept_files import FinishedPass
from portkey_migrate.core.model.results import ok
from portkey_migrate.data.copy.checks import copy_back_can_connect, copy_back_can_keep_files
from portkey_migrate.data.copy.copies import HELPERS, Pass
from portkey_migrate.data.copy.kept_place import NO_STORE
from portkey_migrate.data.copy.steps import CopyVolume
from portkey_migrate.data.copy.store import CLAIM
from portkey_migrate.journal.rows import NewRow
from portkey_migrate.moves.finish.discovery import kept_files, stores
from portkey_migrate.moves.recorded.copies_back import begun_without_claim, cannot_keep, exposures, lacking_stores, without_copies
from portkey_migrate.moves.recorded.stored_items import from_data, to_data
from tests.data.copy.test_copies import BACK, DONE, FORWARD, TIMED, Home
from tests.support.accepting import accepting
from tests.support.cluster_with_pods import APP, KEY

EARLY = CopyVolume(APP, APP, "target", "again")
STORE = Ref("source", CLAIM, APP, "pm-kept-notes")
ARCHIVE = ".portkey-migrate-kept-pm-1a2b-2.tar"


@pytest.fixture
def home():
    home = Home()
    home.clusters["source"].put(CLAIM, APP, spec={"volumeName": "own", "resources": {"requests": {"storage": "3Gi"}}})
    put_volume(home.clusters["source"], "own", "/srv/notes")
    return home


def put_volume(k3s, name, folder, **spec):
    k3s.objects[Ref("source", "PersistentVolume", "", name)] = (
        {"spec": {"claimRef": {"name": name}, "hostPath": {"path": folder}, **spec}},
        "1",
        name,
    )


def put_store(k3s, folder="/srv/notes-kept"):
    k3s.put(CLAIM, STORE.name, metadata={"annotations": {MADE_BY: KEY}}, spec={"volumeName": "store"})
    put_volume(k3s, "store", folder)


def options(home):
    arguments = home.pod("source")["spec"]["containers"][0]["args"]
    return " ".join(arguments[arguments.index("receive") + 1 :])


def with_full_quota(k3s):
    k3s.refusal = lambda change: SendRefused(403, "Forbidden", "exceeded quota: claims") if change.ref.kind == CLAIM else None


def with_silent_provisioner(k3s):
    run = k3s.run
    k3s.run = lambda: None if STORE in k3s.objects else run()


#: By what the operator is told.
OBSTACLES = {
    "exceeded quota": with_full_quota,
    "has not created it": lambda k3s: k3s.put(CLAIM, STORE.name, spec={"volumeName": "theirs"}),
    "lies in /srv/notes/": lambda k3s: put_store(k3s, "/srv/notes/volumes/store"),
    "neither the StorageClass": lambda k3s: k3s.put("StorageClass", "local-path", provisioner="kubernetes.io/no-provisioner"),
    "certain to create": lambda k3s: put_volume(k3s, "theirs", "/mnt", claimRef=None, storageClassName="local-path"),
}


@pytest.mark.parametrize(("mebibytes", "refused", "size"), [(1, "none", "1Gi"), (900, "none", "2Gi"), (2900, "none", "3Gi"), (1, "1Gi", "3Gi")])
def test_store_is_sized_by_the_bytes_of_the_move(home, mebibytes, refused, size):
    k3s = home.clusters["source"]
    too_small = SendRefused(403, "Forbidden", "minimum storage usage per PersistentVolumeClaim is 3Gi")
    k3s.refusal = lambda change: too_small if change.ref.kind == CLAIM and refused in str(change.after) else None
    change = home.start(FORWARD)
    home.answer(**{**DONE, "bytes": mebibytes << 20})
    home.results[FORWARD.name] = home.verify(FORWARD, change)
    home.start(EARLY)
    assert k3s.read(STORE).object["spec"]["resources"] == {"requests": {"storage": size}}


@pytest.mark.parametrize("is_down", [False, True])
def test_full_store_stops_a_copy_back(home, is_down):
    home.migration.is_down = lambda: is_down
    put_store(home.clusters["source"])
    change = home.start(EARLY)
    home.answer("target", error="The other place has 5 bytes free", reason="no-room-to-keep")
    result = home.verify(EARLY, change)
    assert (result.verdict, result.send_again, "5 bytes free" in result.message) == ("block", False, True)
    assert cannot_keep(SimpleNamespace(result=result))


def test_slow_pull_does_not_cost_the_store(home):
    k3s = home.clusters["source"]
    with_silent_provisioner(k3s)
    change = home.attempt(BACK)
    k3s.put("Event", "pull", type="Normal", reason="Pulling", involvedObject={"uid": k3s.read(Pass.of(change.ref).writer).uid})
    home.verify(BACK, change)
    home.clock.sleep(900)
    result = home.verify(BACK, change)
    assert (result.verdict, result.send_again) == ("not-yet", False)
    assert result.message.endswith("on K3s pulls its image")


def test_repaired_store_is_mounted_again_for_the_copy_that_has_used_it(home):
    put_store(home.clusters["source"], "/srv/notes/store")
    change = home.start(replace(BACK, keeps_in_volume=True))
    home.answer("target", error="It is not mounted", reason="kept-is-missing")
    put_store(home.clusters["source"])
    assert BACK.observe(change.ref, home.context(), attempted=True).object is None
    home.start(BACK)
    assert options(home) == "--store /store --keep-in /store"


def test_store_with_files_of_an_unfinished_copy_is_not_deleted_when_it_no_longer_mounts(home):
    k3s = home.clusters["source"]
    put_store(k3s)
    home.start(EARLY)
    home.pod("source")["status"]["phase"] = "Failed"
    with_silent_provisioner(k3s)
    change = home.attempt(BACK)
    home.verify(BACK, change)
    home.clock.sleep(100)
    assert home.verify(BACK, change).values["reason"] == NO_STORE
    home.attempt(replace(BACK, keeps_in_volume=True))
    assert options(home) == ""
    assert STORE in k3s.objects


def test_receiver_that_follows_one_which_has_run_proves_nothing(home):
    k3s = home.clusters["source"]
    with_silent_provisioner(k3s)
    change = home.attempt(BACK)
    assert BACK.has_written_nothing(home.context())
    home.migration.sent_rows = lambda: [SimpleNamespace(change=change)]
    del k3s.objects[Pass.of(change.ref).writer]
    home.attempt(BACK)
    assert not BACK.has_written_nothing(home.context())


def test_copy_back_of_files_that_were_not_measured_gets_a_claim_as_large_as_that_of_the_app(home):
    home.start(EARLY)
    change = home.start(BACK)
    assert home.clusters["source"].read(STORE).object["spec"]["resources"] == {"requests": {"storage": "3Gi"}}
    assert options(home) == "--store /store --keep-in /store"
    home.answer("target", **DONE, kept={"folder": "/store", "files": 2, "bytes": 0})
    result = home.verify(BACK, change)
    assert result.leftover_text.endswith("is kept in PVC notes/pm-kept-notes on K3s (2 files, 0 B in all)")
    assert result.fix == "kubectl --context source -n notes delete pvc pm-kept-notes"


@pytest.mark.parametrize("why", OBSTACLES)
def test_known_lack_of_a_store_refuses_a_rollback_and_the_move(home, why):
    home.results[f"copy-again:source/{APP}"] = ok(details=FinishedPass(no_return=""))
    change = home.start(TIMED)
    home.answer(**DONE)
    home.results[TIMED.name] = home.verify(TIMED, change)
    checks = (copy_back_can_keep_files, copy_back_can_connect)
    assert [check(home.context()).verdict for check in checks] == ["ok", "ok"]

    OBSTACLES[why](home.clusters["source"])
    rows = [NewRow(EARLY.name, to_data(EARLY))]
    assert (exposures(rows, home.context()), why in lacking_stores(rows, home.context())[APP]) == ({}, True)
    assert lacking_stores([NewRow(EARLY.name, to_data(replace(EARLY, keeps_in_volume=True)))], home.context()) == {}

    for check in checks:
        result = check(home.context())
        assert (result.verdict, why in result.message, "- app/notes:copy-back:notes/notes" in result.fix) == ("block", True, True)
    home.plan = accepting(home.plan, "app/notes:copy-back:notes/notes")
    assert why in copy_back_can_connect(home.context()).for_the_question


def test_named_claim_that_the_app_mounts_is_no_protection(home):
    home.app = replace(home.app, keep_replaced_in=APP)
    assert "which `keep-replaced-in` names" in BACK.kept_files(home.context()).why_exposed()


@pytest.mark.parametrize(("why", "cause"), [*OBSTACLES.items(), ("with PVC pm-kept-notes, Pod notes/pm-copy-", with_silent_provisioner)])
@pytest.mark.parametrize("step", [EARLY, BACK], ids=["while the app runs", "in the downtime"])
def test_copy_back_without_a_claim_is_refused_and_never_keeps_files_in_the_volume(home, why, cause, step):
    cause(home.clusters["source"])
    with pytest.raises(SendRefused, match=why) as refusal:
        home.start(step)
    assert (refusal.value.reason, home.helpers("target")) == (NO_STORE, [])


@pytest.mark.parametrize(("waiver", "mounts", "needs_none"), [({}, True, False), ({}, False, True), ({"keeps_in_volume": True}, True, True)])
def test_undoing_a_copy_back_needs_a_claim_only_if_that_copy_had_one(home, waiver, mounts, needs_none):
    if not mounts:
        with_silent_provisioner(home.clusters["source"])
    begun = replace(BACK, **waiver)
    (home.start if mounts else home.attempt)(begun)
    earlier = [SimpleNamespace(item=to_data(begun), attempt=1, done_at=None)]
    rows = without_copies([NewRow(BACK.name, to_data(BACK))], earlier, (), begun_without_claim(earlier, home.context()))
    (restore,) = (from_data(row.item) for row in rows if row.name.startswith("copy-restore"))
    assert restore.keeps_in_volume == needs_none


def test_receiver_without_a_store_is_replaced(home):
    """As one that an earlier release has started."""
    home.start(replace(EARLY, keeps_in_volume=True))
    home.start(BACK)
    assert options(home) == "--store /store --keep-in /store"


@pytest.mark.parametrize("waiver", ["keeps_in_volume", "overwrites"])
def test_copy_with_a_waiver_still_finds_what_is_in_the_store(home, waiver):
    put_store(home.clusters["source"])
    home.start(EARLY)
    home.pod("source")["status"]["phase"] = "Failed"
    home.start(replace(EARLY, **{waiver: True}))
    assert options(home) == "--store /store"


@pytest.mark.parametrize("waiver", ["keeps_in_volume", "overwrites"])
def test_copy_with_a_waiver_does_not_wait_for_the_store_of_an_earlier_rollback(home, waiver):
    put_store(home.clusters["source"])
    home.start(replace(EARLY, **{waiver: True}))
    assert options(home) == ""


@pytest.mark.parametrize(("phase", "is_empty", "stays"), [("Succeeded", True, False), ("Succeeded", False, True), ("Running", True, True)])
def test_store_is_deleted_only_if_its_writer_has_left_it_empty(home, phase, is_empty, stays):
    k3s = home.clusters["source"]
    put_store(k3s)
    home.start(BACK)
    home.pod("source")["status"]["phase"] = phase
    k3s.log = [json.dumps({"store_is_empty": is_empty})]
    home.copies.send(Pass(APP, APP, "target", "last").removal(HELPERS), Observation(None), "3.2#1")
    assert (STORE in k3s.objects) == stays


@pytest.mark.parametrize(("line", "stays"), [({"phase": "restored", "store_is_empty": True}, False), ({"phase": "scan"}, True)])
def test_empty_store_is_deleted_after_a_restore_whose_pod_still_counts_as_running(home, line, stays):
    k3s = home.clusters["source"]
    put_store(k3s)
    restore = Pass(APP, APP, "source", "restore")
    home.start(CopyVolume(APP, APP, "source", "restore"))
    k3s.objects[restore.pod("source")][0]["status"]["phase"] = "Running"
    k3s.log = [json.dumps(line)]
    home.copies.send(restore.removal(HELPERS), Observation(None), "3.2#1")
    assert (STORE in k3s.objects) == stays


def test_finish_finds_the_store_on_its_own_cluster_while_it_exists(home):
    rows = [SimpleNamespace(item=to_data(BACK), change=home.start(BACK), result=ok(leftover="/store"))]
    context = home.context()
    context.migration = SimpleNamespace(sent_rows=lambda: rows)
    assert (stores(context, "source"), stores(context, "target"), kept_files(context)) == ([STORE], [], [])
    del home.clusters["source"].objects[STORE]
    assert stores(context.refresh(), "source") == []


def test_archive_of_an_earlier_release_is_named_until_a_copy_finds_it_gone(home):
    rows = [SimpleNamespace(item=to_data(BACK), result=ok(leftover=ARCHIVE))]
    snapshot = SimpleNamespace(finish=None, past={"app/notes": SimpleNamespace(rows=rows)})
    context = home.context()
    context.migration = SimpleNamespace(sent_rows=lambda: rows)
    change = home.start(TIMED)
    home.answer(**DONE, exposed_on_sender=[ARCHIVE], exposed_on_receiver=[])
    said = [*exposed_files(snapshot), home.verify(TIMED, change).message, *_exposed_files([], context)]
    assert [".portkey-migrate-kept-pm-1a2b-2.* in PVC notes/notes on K3s" in text for text in said] == [True] * 3

    change = home.start(FORWARD)
    home.answer(**DONE, exposed_on_sender=[], exposed_on_receiver=[])
    rows.append(SimpleNamespace(item=to_data(FORWARD), result=home.verify(FORWARD, change)))
    assert [*exposed_files(snapshot), *_exposed_files([], context), *kept_files(context)] == []
