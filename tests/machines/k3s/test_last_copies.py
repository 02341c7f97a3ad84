"""Talos protects the data of an app before its old volume is erased."""

from dataclasses import replace
from datetime import datetime
from types import SimpleNamespace

import pytest

from portkey_migrate.core.model.hardware import Disk, Hardware
from portkey_migrate.core.model.results import ok
from portkey_migrate.data.backup_tools.check import backup_is_fresh
from portkey_migrate.machines.k3s.last_copies import longhorn_volumes_are_redundant, other_copies_still_exist, talos_has_the_backups
from portkey_migrate.machines.talos.steps import ApplyConfig, ReplaceK3s
from tests.machines.k3s.three_servers import MACHINE, NODE, server
from tests.support.accepting import accepting
from tests.support.backups import longhorn_job, longhorn_target, longhorn_volume, with_longhorn, with_velero
from tests.support.copied_claims import context_of
from tests.support.longhorn import LATER, VOLUME, replica
from tests.support.manifests import manifest, plan

OLD, TODAY = "2026-12-01T03:00:00Z", "2026-12-10T03:00:00Z"
PC = replace(NODE, vm=0)
ERASED = Hardware((Disk("/dev/sda", 1, has_k3s=True), Disk("/dev/sdb", 1)), erased=("/dev/sda",))
ON_METAL2 = {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["metal2"]}]}]}}


def old_volume(name="old", claim="data"):
    spec = {"local": {"path": "/data"}, "nodeAffinity": ON_METAL2, "claimRef": {"namespace": "notes", "name": claim}}
    return manifest(f"PersistentVolume//{name}", spec, status={"phase": "Bound"})


def with_volsync(time):
    spec = {"sourcePVC": "data", "trigger": {"schedule": "0 3 * * *"}}
    return [manifest("ReplicationSource/notes/notes", spec, status={"lastSyncTime": time})]


def at_noon(on_k3s, on_talos=()):
    context = context_of(on_k3s, on_talos)
    context.clock = SimpleNamespace(now=lambda: datetime.fromisoformat("2026-12-10T12:00:00Z"))
    context.inventory = replace(context.inventory, backups=())
    return context


def recorded_with(tool):
    """The result of `backup-is-fresh` in the move."""
    context = at_noon(tool(TODAY))
    context.inventory = replace(context.inventory, backups=("notes/notes",) if tool is with_volsync else ())
    return backup_is_fresh.run(context)


def before_erasure(on_talos=(), *, recorded=None, on_k3s=(), node=PC, hardware=ERASED, lines=(), rows=()):
    """`node` None: before `migrate finish`."""
    context = at_noon([*map(server, ("metal1", "metal2")), old_volume(), *on_k3s], on_talos)
    inventory, context.inventory = context.inventory, None
    context.migration = SimpleNamespace(
        reached=lambda *_: True, recorded=lambda _: inventory, passed_entry_check=lambda *_: recorded, sent_rows=lambda _: rows
    )
    context.node, context.machine = node, replace(MACHINE, hardware=hardware) if node else None
    context.plan = accepting(plan({"notes": {}}), *lines)
    return context


@pytest.mark.parametrize("node", [PC, None], ids=["conversion", "finish"])
@pytest.mark.parametrize("tool", [with_volsync, with_longhorn, with_velero])
def test_app_that_had_a_backup_needs_a_current_one_on_talos(tool, node):
    def checked(*on_talos, **options):
        return talos_has_the_backups.run(before_erasure(on_talos, recorded=recorded_with(tool), node=node, **options))

    refusal, line = checked(), "app/notes:backup-on-talos:notes/data"
    assert (refusal.verdict, line in refusal.fix) == ("block", True)
    assert checked(*tool(OLD)).verdict == "block"
    assert checked(lines=[line]).verdict == "warn"
    passed = checked(*tool(TODAY))
    assert (passed.verdict, passed.for_the_question) == ("ok", "")


def test_remedy_makes_the_backup_on_talos():
    fix = talos_has_the_backups.run(before_erasure(with_longhorn(OLD), recorded=recorded_with(with_longhorn))).fix
    assert "create job nightly-now-1 --from=cronjob/nightly" in fix


def test_backup_that_an_earlier_release_has_not_recorded_is_found_on_k3s():
    on_k3s = with_velero(OLD)
    assert talos_has_the_backups.run(before_erasure(recorded=ok(), on_k3s=on_k3s)).verdict == "block"


def test_app_that_never_had_a_backup_is_named_in_the_question():
    result = talos_has_the_backups.run(before_erasure())
    assert result.verdict == "ok"
    assert "Without the disk of metal2, the data of notes exists only on Talos" in result.for_the_question


@pytest.mark.parametrize(
    "kept",
    [{"node": NODE}, {"hardware": replace(ERASED, erased=("/dev/sdb",))}, {"node": replace(PC, name="metal1")}],
    ids=["VM", "second disk", "other node"],
)
def test_conversion_that_keeps_the_old_volume_needs_no_backup(kept):
    assert talos_has_the_backups.run(before_erasure(recorded=recorded_with(with_velero), **kept)).verdict == "skip"


@pytest.mark.parametrize(("sender", "is_named"), [("target", True), ("source", False)])
def test_question_names_the_kept_files_of_the_node(sender, is_named):
    step = {"kind": "copy", "args": {"namespace": "notes", "claim": "data", "sender": sender, "copy": "last"}}
    row = SimpleNamespace(item={"do": "step", "step": step}, result=ok(kept="/kept", store="pm-kept-data"))
    result = talos_has_the_backups.run(before_erasure(on_k3s=[old_volume("kept", "pm-kept-data")], rows=[row]))
    assert ("kept in PVC notes/pm-kept-data on K3s are erased with metal2" in result.for_the_question) == is_named


@pytest.mark.parametrize(
    ("wanted", "nodes", "others", "verdict"),
    [
        (2, 2, [], "block"),
        (2, 2, [replica("metal1")], "ok"),
        (2, 2, [found for found in with_longhorn(TODAY) if found["kind"] != "Volume"], "warn"),
        (1, 2, [], "warn"),
        (2, 1, [], "warn"),
    ],
    ids=["last replica", "two replicas", "backup", "one is wanted", "one node"],
)
def test_last_replica_on_talos_blocks_if_longhorn_can_build_another(wanted, nodes, others, verdict):
    volume = longhorn_volume() | {"spec": {"numberOfReplicas": wanted}}
    on_talos = [*map(server, ("metal0", "metal1")[:nodes]), VOLUME, volume, longhorn_job(), replica("metal0"), *others]
    assert longhorn_volumes_are_redundant.run(before_erasure(on_talos)).verdict == verdict


def after_a_pause(on_k3s, on_talos=(), **options):
    """The Node of metal2 is deleted, and its disk is erased next."""
    context = before_erasure(on_talos, on_k3s=on_k3s, **options)
    listing = context.list
    context.list = lambda side, kind, *rest: [
        found for found in listing(side, kind, *rest) if (kind, found["metadata"]["name"]) != ("Node", "metal2")
    ]
    return context


@pytest.mark.parametrize(("other", "node", "verdict"), [({}, PC, "ok"), ({"failedAt": LATER}, PC, "block"), ({"failedAt": LATER}, NODE, "skip")])
def test_disk_is_not_erased_if_the_other_replica_has_failed_meanwhile(other, node, verdict):
    context = after_a_pause([VOLUME, replica("metal2"), replica("metal1", **other)], node=node)
    context.migration.reached = lambda subject, _: not subject.startswith("app/")
    context.subject = "node/metal2"
    result = other_copies_still_exist.run(context)
    assert (result.verdict, bool(result.owner_can_mend)) == (verdict, verdict == "block")
    assert all("other-copies-still-exist" in step.required_checks for step in (ApplyConfig, ReplaceK3s))


@pytest.mark.parametrize(("time", "verdict"), [(TODAY, "ok"), (OLD, "block")])
def test_disk_is_not_erased_if_the_backup_on_talos_has_stopped_meanwhile(time, verdict):
    context = after_a_pause([], with_velero(time), recorded=recorded_with(with_velero))
    assert other_copies_still_exist.run(context).verdict == verdict


@pytest.mark.parametrize(("host", "verdict"), [("metal2", "block"), ("metal1", "ok"), ("nas", "ok")])
def test_backup_on_a_node_that_the_plan_converts_does_not_replace_the_old_volume(host, verdict):
    context = before_erasure([*with_longhorn(TODAY), longhorn_target(f"nfs://{host}:/saved")], recorded=recorded_with(with_longhorn))
    context.plan = replace(context.plan, nodes={PC.name: PC})
    result = talos_has_the_backups.run(context)
    assert (result.verdict, "stored on the K3s node metal2" in result.message) == (verdict, verdict == "block")
