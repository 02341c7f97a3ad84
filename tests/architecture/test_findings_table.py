"""Only the table of findings says what blocks which plan."""

import re
from pathlib import Path

import portkey_migrate
from portkey_migrate.core.model.findings import FINDINGS

PACKAGE = Path(portkey_migrate.__file__).parent
TABLE = "core/model/findings.py"


def sources():
    return {str(path.relative_to(PACKAGE)): path.read_text() for path in PACKAGE.rglob("*.py")}


def test_only_the_plan_the_table_and_init_know_editions():
    allowed = ("core/model/plan.py", "core/plan/", TABLE, "planning/files/files.py")
    assert [name for name, text in sources().items() if "edition" in text.lower() and not name.startswith(allowed)] == []


def test_each_finding_has_a_row_and_each_row_is_used():
    code = "".join(text for name, text in sources().items() if name != TABLE and not name.startswith("lab/"))
    before_name = r'report\((?:self\._)?context, |Finding\((?:f"(?:app|node)/[^"]+"|[\w.]*(?:subject|phase|id)), |\.knows\(|LOSS = '
    assert set(re.findall(rf'(?:{before_name})"([a-z0-9-]+)"', code)) - {"loss"} == set(FINDINGS)
