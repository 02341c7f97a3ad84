"""What keeps K3s from ending after the platform was copied."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.apps.copies.platform_records import Record, Records
from portkey_migrate.apps.platform.copy import checks
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import CopiedObjects
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.moves.checks import last_comparison as comparison
from tests.support.manifests import manifest
from tests.support.two_clusters import TwoClusters

ROLE = ObjectKey("ClusterRole", "", "edge")


class CopiedBefore(NothingBegun):
    def __init__(self, *keys):
        self.keys = keys

    def ever_recorded(self, subject):
        return [CopiedObjects(tuple(map(str, self.keys)))]


@pytest.fixture(autouse=True)
def last_phase(monkeypatch):
    for module in (checks, comparison):
        monkeypatch.setattr(module, "subject_of_the_platform", lambda _: "phase/end")


@pytest.mark.parametrize(("had", "verdicts"), [((ROLE,), []), ((), ["block"])])
def test_new_object_of_a_kind_that_talos_does_not_list_blocks(had, verdicts):
    fates = SimpleNamespace(to_copy={ROLE}, assignment=SimpleNamespace(objects={ROLE: manifest(str(ROLE))}))
    context = replace(TwoClusters([], []).context(), migration=CopiedBefore(*had))
    results = comparison._not_compared(fates, ClusterObjects.from_manifests([], {"ClusterRole": "forbidden"}), context)
    assert [result.verdict for result in results] == verdicts


@pytest.mark.parametrize(("name", "verdict"), [("Ingress/edge/admin", "block"), ("RoleBinding/edge/admin", "block"), ("ConfigMap/edge/old", "warn")])
def test_copy_of_a_deleted_object_blocks_if_it_grants_access(monkeypatch, name, verdict):
    monkeypatch.setattr(checks, "is_platform_copied", lambda _: True)
    monkeypatch.setattr(checks, "read_records", lambda _: Records({ObjectKey.parse(name): Record("", "", "")}, (), ()))
    [result] = checks.changes_since_the_copy(TwoClusters([], [manifest(name)]).context())
    assert result.verdict == verdict
