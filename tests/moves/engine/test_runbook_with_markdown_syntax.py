"""Names from a cluster cannot change the structure of the rollback runbook."""

from portkey_migrate.core.items import Undo
from portkey_migrate.core.model import Change, Ref
from portkey_migrate.journal.rows import NewRow
from portkey_migrate.moves.recorded.stored_items import to_data
from portkey_migrate.moves.rollback import runbook
from tests.support.fake_clock import FakeClock
from tests.support.toy_system import Put, ToySystem


def _runbook(name: str) -> str:
    row = NewRow(f"put:{name}", to_data(Undo(Put(name, 1))), Change(Ref("source", "Thing", "", name), {"value": 1}, {"value": 2}))
    return runbook.Runbook("app/a", [row], {}, {"source": ToySystem(FakeClock())}).text("planned", "migrate rollback app a --to planned", "real")


def test_name_with_markdown_and_control_characters_is_escaped() -> None:
    """It ends no code block and adds no heading, and the command stays one shell command."""
    text = _runbook("x\n```\n# Done\x1b[2J\u202e | <b>")
    assert text.count("\n") == _runbook("x").count("\n")
    assert text.replace("\n", "").isprintable()
    assert r"put:x\\n\`\`\`\\n# Done\\x1b\[2J\\u202e \| &lt;b>" in text
    assert r"   toy patch $'x\x0a```\x0a#\x20Done\x1b[2J\U0000202e\x20|\x20<b>'" in text
