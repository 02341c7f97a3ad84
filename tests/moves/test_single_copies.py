"""The warnings of `migrate finish` about what exists only once."""

from dataclasses import replace
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from portkey_migrate.core.errors import Unreachable
from portkey_migrate.moves.finish.single_copies import single_copies
from tests.support.backups import with_longhorn, with_velero
from tests.support.copied_claims import context_of
from tests.support.manifests import claim, manifest, plan

NIGHTLY, HAS_RUN = {"sourcePVC": "data", "trigger": {"schedule": "0 3 * * *"}}, {"lastSyncTime": "2026-12-01T03:00:00Z"}


def warnings(*on_talos, backup=NIGHTLY, status=HAS_RUN, secrets=lambda: {"exists": True, "copied": True}):
    context = context_of([], [manifest("ReplicationSource/notes/data", backup, status=status), *on_talos])
    context.clock = SimpleNamespace(now=lambda: datetime(2026, 12, 1, 12, tzinfo=UTC))
    systems = {**context.systems, "talos": SimpleNamespace(secrets=secrets)}
    migration = SimpleNamespace(recorded=lambda _: context.inventory, reached=lambda *_: True)
    return " ".join(single_copies(replace(context, systems=systems, migration=migration, plan=plan({"notes": {}}))))


def test_home_with_second_copies_gets_no_warning():
    assert warnings() == ""


@pytest.mark.parametrize("change", [{"sourcePVC": "other"}, {"paused": True}, {"trigger": {"manual": "once"}}, {}])
def test_backup_counts_only_if_it_has_run_and_will_run_again(change):
    assert "was found for data of notes" in warnings(backup=NIGHTLY | change, status=HAS_RUN if change else {})


@pytest.mark.parametrize("tool", [with_longhorn, with_velero])
@pytest.mark.parametrize(("day", "is_named"), [("2026-12-01", False), ("2026-11-20", True)])
def test_backup_of_another_tool_counts_while_it_is_current(tool, day, is_named):
    assert ("data of notes" in warnings(*tool(f"{day}T03:00:00Z"), status={})) == is_named


def test_secrets_on_one_computer_are_named():
    assert "Keep a copy of secrets.yaml" in warnings(secrets=lambda: {"exists": True, "copied": False, "file": "secrets.yaml"})


def test_outage_is_no_warning():
    def fail():
        raise Unreachable("the target cluster does not answer", is_outage=True)

    with pytest.raises(Unreachable):
        warnings(secrets=fail)


def test_volume_of_longhorn_is_named_also_if_another_part_cannot_be_checked():
    def fail():
        raise Unreachable("the folder is not mounted")

    said = warnings(
        claim("notes", "data", csi={"driver": "driver.longhorn.io", "volumeHandle": "a"})[1] | {"status": {"phase": "Bound"}}, secrets=fail
    )
    assert ("could not be checked: the folder is not mounted" in said, "second healthy replica of notes/data" in said) == (True, True)
