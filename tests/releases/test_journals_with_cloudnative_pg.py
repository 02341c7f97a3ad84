"""A journal with CloudNativePG opens, and its steps are restored. No lab can continue it (`record_cloudnative_pg.py`)."""

from contextlib import closing

import pytest

from portkey_migrate.core import items
from portkey_migrate.data.cloudnative_pg.replication import OfCluster
from portkey_migrate.journal import formats
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves.recorded import stored_items, stored_recipes
from portkey_migrate.systems.local.real import RealClock, RealIds
from tests.releases import replay
from tests.releases.reading import check_reading, is_part_of
from tests.releases.stories import CLOUDNATIVE_PG, POINTS_OF_CLOUDNATIVE_PG

SUBJECT = "app/orders"
POINTS = [
    replay.Point(folder.parent.name, CLOUDNATIVE_PG, name)
    for folder in sorted(replay.HERE.glob(f"*/{CLOUDNATIVE_PG}"))
    for name in POINTS_OF_CLOUDNATIVE_PG.values()
]
REPLICATION_BACK = ["follow", "stop-writes", "end-instances", "promote"]
#: K3s has every transaction until Talos admits clients.
STEPS_OF_A_ROLLBACK = {"prepared": [], "downtime": [], "promoted": ["end-instances"], "protected": REPLICATION_BACK, "committed": REPLICATION_BACK}

pytestmark = pytest.mark.parametrize("point", POINTS, ids=str)


def test_journal_is_read_completely_and_not_changed(point, tmp_path, monkeypatch, capsys):
    check_reading(point, tmp_path, monkeypatch, capsys)


def test_restored_steps_have_their_arguments_and_know_which_side_has_the_data(point, tmp_path, monkeypatch):
    state = replay.unpack(point, tmp_path, monkeypatch)
    with closing(Journal.open(state, world="lab:1", clock=RealClock(), ids=RealIds())) as journal:
        rows = [row for transition in journal.transitions(SUBJECT) for row in journal.rows(transition.id)]
        recipe = stored_recipes.decode(journal.rollback_recipe(SUBJECT))
    for stored in (*(row.item for row in rows), *(formats.converted("item", item) for part in recipe.back.values() for item in part)):
        if "step" in stored:
            assert is_part_of(stored["step"], items.step_of(stored_items.from_data(stored)).data())
    changes = {row.name: row.change for row in rows if row.change}
    needed = [step.kind for step in recipe.items["prepared"] if isinstance(step, OfCluster) and step.rolls_back(changes)]
    assert needed == STEPS_OF_A_ROLLBACK[point.name]
