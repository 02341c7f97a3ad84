"""The work of the indexes grows no faster than the number of files. It is counted, because processor time depends on the machine's load."""

import pytest

from benchmarks.volume_copy import names_in_one_folder
from tests.data.volume_copy.processes import TRUST_NEW_FILES, Copy

pytestmark = pytest.mark.world("subprocess", "sleep")

#: Appends a byte to a file for each 1,000 instructions of SQLite. Small folders take the ways of large ones.
COUNTING = """
import sqlite3
from volume_copy import index
index._BATCH = index._SORTED_IN_MEMORY = 100
index._PAGE = 20
counter = open({file!r}, "ab", buffering=0)
def connect(file, connect=sqlite3.connect):
    database = connect(file)
    database.set_progress_handler(lambda: not counter.write(b"."), 1000)
    return database
sqlite3.connect = connect
"""


def instructions(folder, names):
    (folder / "source").mkdir(parents=True)
    names_in_one_folder(folder / "source", names)
    copy = Copy(folder / "source", folder / "copy", folder, at_rest=TRUST_NEW_FILES)
    copy.sender.prelude = copy.receiver.prelude = COUNTING.format(file=str(folder / "count"))
    with copy:
        copy.send("early")
        copy.send("last")
    return (folder / "count").stat().st_size


def test_ten_times_the_names_take_at_most_eleven_times_the_instructions(tmp_path):
    few = instructions(tmp_path / "few", 500)
    assert 9 * few < instructions(tmp_path / "many", 5000) <= 11 * few
