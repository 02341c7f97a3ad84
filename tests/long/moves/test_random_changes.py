"""Whatever the owner changes between the commands, no write and no setting is lost unless it was named before a typed confirmation."""

import pytest

from tests.long.moves.random_changes import CONFIG_MAP, IMAGE, PROMPT, SECRET, tell

pytestmark = pytest.mark.world("fork")
ENDS = ("rollback app notes", "rollback app notes --to planned", "finish")


@pytest.mark.parametrize("seed", range(24))
def test_nothing_is_lost_without_being_named(tmp_path, seed):
    story, lost = tell(tmp_path, seed, ENDS[seed % len(ENDS)])
    assert lost == [], "\n".join([*story.log, story.named])


@pytest.mark.parametrize("end", ENDS)
def test_run_without_changes_asks_nothing_new(tmp_path, end):
    story, lost = tell(tmp_path, 1, end, with_changes=False)
    assert lost == []
    assert story.owner.operator.results[-1].err.count(PROMPT) == (end == "finish")
    assert not [name for name in (SECRET, CONFIG_MAP, IMAGE) if name in story.named]
