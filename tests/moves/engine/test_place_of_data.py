"""What the operator is told about writes that may be on Talos only."""

from types import SimpleNamespace

import pytest

from portkey_migrate.apps.workloads.scaling import Scale
from portkey_migrate.core import items
from portkey_migrate.core.model.relays import Relay, RelayPort
from portkey_migrate.journal.rows import NewRow
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.recorded.rollback_rows import place_of_data
from portkey_migrate.moves.rollback.waivers import before_talos_returns
from portkey_migrate.moves.rollback.without_talos import postponed
from portkey_migrate.traffic.relays.steps import OpenTo

STOP, START = Scale("source", "Deployment", "notes", "notes", 0), Scale("target", "Deployment", "notes", "notes", 1)
OPEN = OpenTo("target", Relay("notes", "notes", {"app": "notes"}, {"app": "notes"}, (RelayPort(80),)))


@pytest.mark.parametrize(("attempted", "said"), [(1, "data is on K3s"), (2, "started on Talos"), (3, "switchover was attempted")])
def test_data_may_be_on_talos_from_the_start_of_the_app(attempted, said):
    rows = [SimpleNamespace(item=stored_items.to_data(step), attempt=int(n < attempted)) for n, step in enumerate((STOP, START, OPEN))]
    assert said in place_of_data(rows)


def test_rollback_without_talos_warns_that_users_can_reach_the_app_there():
    (stop,) = items.undo([START])
    rows = [postponed(NewRow(stop.name, stored_items.to_data(stop)))]
    assert "Until then, keep users away from Talos" in before_talos_returns(SimpleNamespace(id="app/notes", name="notes"), rows, None)[-1]
