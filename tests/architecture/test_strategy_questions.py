"""Steps and checks ask a named question about the strategy, such as `context.can_ask_talos`, and do not compare it themselves."""

import re
from collections import Counter
from pathlib import Path

PACKAGE = Path(__file__).parents[2] / "portkey_migrate"
COMPARISON = re.compile(r"\.all_at_once is\b|[!=]= (ROLLING|ALL_AT_ONCE)\b")
#: These define the questions, read the settings of an all-at-once migration, or have only the strategy that the journal has stored.
MOST = {"commands": 7, "core": 6, "data": 1, "journal": 3, "moves": 7, "traffic": 1}


def test_no_package_compares_the_strategy_more_often():
    found = Counter()
    for file in PACKAGE.rglob("*.py"):
        found[file.relative_to(PACKAGE).parts[0]] += len(COMPARISON.findall(file.read_text()))
    assert +found == MOST, "Use a question of `Plan`, `App`, `AppInventory` or `Context`. If a comparison has gone, lower its number."
