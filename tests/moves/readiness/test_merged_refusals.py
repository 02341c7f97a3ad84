"""`preflight` shows a remedy once, and no warning takes the place of a refusal."""

from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from portkey_migrate.core.model.results import block, warn
from portkey_migrate.journal.rows import CheckRecord
from portkey_migrate.moves.readiness.plan_preflight import _Preflight

CHECK = "drained-pods-come-back"
NOW = datetime(2026, 1, 10, tzinfo=UTC)


@pytest.mark.parametrize(("earlier", "subjects"), [(warn, ["K3s", "node/porch"]), (block, ["K3s"])])
def test_only_a_refusal_with_the_same_remedy_stands_for_that_of_a_node(earlier, subjects):
    shown = CheckRecord("K3s", CHECK, earlier("a Pod on cellar", "delete it"), NOW)
    of_node = CheckRecord("node/porch", CHECK, block("a Pod on porch", "delete it"), NOW)
    context = SimpleNamespace(plan=SimpleNamespace(moves_at_once=False))
    preflight = _Preflight(None, context, [shown], [(SimpleNamespace(is_due=True), of_node)])
    assert [record.subject for record in preflight.merged()] == subjects
