"""Records the stored names of the working tree that no record has: `.venv/bin/python -m tests.releases.record_names`.

Each run writes a file of its own into `added_names/`, so two branches do not conflict, and no earlier record is weakened.
"""

import hashlib
import json
import sys
from pathlib import Path

from tests.releases.stored_names import stored_names

HERE = Path(__file__).parent
CHANGELOG = HERE.parents[1] / "CHANGELOG.md"
COMMAND = ".venv/bin/python -m tests.releases.record_names"


def record_files(folder=HERE):
    return sorted([*folder.glob("*/names.json"), *folder.glob("added_names/*.json")])


def new_checks():
    """The ids of the checks that no record has."""
    return {what.removeprefix("check ") for what in unrecorded(stored_names()) if what.startswith("check ")}


def due_names(changelog):
    """The names that need a record. A check has no stored field, so its id needs one only in a release, whose changelog has nothing unreleased."""
    is_release = "\n## Unreleased\n" not in changelog
    return {what: names for what, names in stored_names().items() if is_release or not what.startswith("check ")}


def unrecorded(todays, folder=HERE):
    """The entries whose name is in no record, or that have such a field or state."""
    recorded = {}
    for path in record_files(folder):
        for what, names in json.loads(path.read_text()).items():
            recorded.setdefault(what, set()).update(names)
    return {what: names for what, names in todays.items() if what not in recorded or not recorded[what].issuperset(names)}


def record_additions(todays, folder=HERE):
    """Returns the new file, or None if nothing was missing."""
    if not (added := unrecorded(todays, folder)):
        return None
    text = json.dumps(added, indent=1, sort_keys=True) + "\n"
    path = folder / "added_names" / f"{hashlib.sha256(text.encode()).hexdigest()[:8]}.json"
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)
    return path


if __name__ == "__main__":
    written = record_additions(due_names(CHANGELOG.read_text()))
    sys.stdout.write(f"Commit {written} with the change.\n" if written else "Every stored name is recorded.\n")
