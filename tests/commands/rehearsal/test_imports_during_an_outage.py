"""All modules are imported before an outage begins, because each import takes tens of milliseconds."""

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.world("subprocess")
#: Runs a move without the modules that tests load beforehand, and writes the names of those that are imported during the outage.
SCRIPT = """
import sys, tempfile
from pathlib import Path
from portkey_migrate.moves.engine.outage_record import OutageRecord
from portkey_migrate.commands.rehearsal import processes
from portkey_migrate.commands.rehearsal.rehearse import rehearse

users_are_away, users_are_served, output = OutageRecord.before_attempt, OutageRecord.end, Path(sys.argv[2])
processes.import_modules = lambda: None

def begin_outage(self, item):
    users_are_away(self, item)
    if self.is_confirmed and not hasattr(sys, "loaded_before"):
        sys.loaded_before = set(sys.modules)

def end_outage(self):
    output.write_text(" ".join(["outage", *sorted(set(sys.modules) - sys.loaded_before)]))
    users_are_served(self)

OutageRecord.before_attempt, OutageRecord.end = begin_outage, end_outage
with tempfile.TemporaryDirectory() as folder:
    document = rehearse("app/vaultwarden", to="protected", home=Path(sys.argv[1]), folder=Path(folder), draws=False)
print(document["verdict"])
"""


def test_no_module_is_imported_during_an_outage(home: Path, tmp_path: Path) -> None:
    output = tmp_path / "modules"
    result = subprocess.run([sys.executable, "-c", SCRIPT, str(home), str(output)], capture_output=True, text=True, check=False)
    assert (result.stdout.strip(), result.returncode) == ("clean", 0), result.stderr
    assert output.read_text().split() == ["outage"]
