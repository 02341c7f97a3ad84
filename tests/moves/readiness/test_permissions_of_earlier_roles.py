"""A move that an earlier release has prepared goes on with the role of that release."""

from types import SimpleNamespace

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Ref
from portkey_migrate.moves.readiness import permissions
from tests.support.inventories import make_inventory


@pytest.mark.parametrize(("recorded", "needed"), [({}, ["patch"]), ({"app/notes": make_inventory("notes")}, [])])
def test_only_a_preparation_needs_to_patch_the_policies_of_stand_ins(recorded, needed):
    call = SimpleNamespace(verb="patch-stand-in", ref=Ref("target", "NetworkPolicy", "", ""))
    context = Context("app/notes", "", None, {}, None, None, migration=SimpleNamespace(recorded=recorded.get, planned_calls=lambda: [call]))
    assert [permission.verb for permission in permissions.needed_for(context, context.migration.planned_calls())] == needed
