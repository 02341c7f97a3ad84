"""A copy back keeps what it replaces, refuses a volume that was not filled by the move, and can be undone while it is unfinished."""

from __future__ import annotations

import pytest

from portkey_migrate.volumes.volume_copy.tree import FILLED, KEPT, WORK
from tests.volume_copy.processes import lines
from tests.volume_copy.volumes import describe, write

pytestmark = pytest.mark.world("subprocess")
OLD = {"same": "same", "changed": "old", "deleted/deep/file": "gone", "becomes-folder": "file", "becomes-file/inside": "inside"}
NEW = {"same": "same", "changed": "newer", "added/file": "added", "becomes-folder/inside": "new", "becomes-file": "new"}


def fill(folder, files):
    for name, text in files.items():
        write(folder / name, text)


def texts(folder):
    return {
        str(path.relative_to(folder)): path.read_text() for path in folder.rglob("*") if path.is_file() and KEPT not in path.relative_to(folder).parts
    }


def without_times_of_the_root(description):
    return {path: entry for path, entry in description.items() if path not in ("", ".") and not path.startswith(KEPT)}


def restore(copy):
    copy.stop_receiver()
    process = copy._start(copy.target, "restore")
    return lines(process)[-1]


def test_replaced_and_deleted_files_are_kept_in_their_first_version(copy):
    fill(copy.target, OLD)
    fill(copy.source, {**NEW, "changed": "in between", "temporary": "comes and goes"})
    copy.send("--compare", "--keep", "move")
    (copy.source / "temporary").unlink()
    fill(copy.source, NEW)

    done = copy.send("--last", "--keep", "move")[-1]

    assert texts(copy.target) == NEW
    assert texts(copy.target / KEPT / "move") == {name: text for name, text in OLD.items() if name != "same"}
    assert done["kept"] == {"folder": f"{KEPT}/move", "files": 4, "bytes": 17}
    assert copy.send("--last", "--keep", "move")[-1]["kept"] == done["kept"]


def test_last_pass_marks_a_volume_unless_it_is_empty(copy):
    copy.send("--last", "--mark", "move")
    assert [*copy.target.iterdir()] == []
    fill(copy.source, NEW)
    copy.send("--last", "--mark", "move")
    assert (copy.target / FILLED).read_text() == "move\n"


@pytest.mark.parametrize(
    ("mark", "expected", "reason"), [("", "move", "is missing"), ("other", "move", "of another move"), ("", "", "most of its data")]
)
def test_other_volume_is_refused_with_the_amount_that_would_go(copy, mark, expected, reason):
    fill(copy.target, {"database": "x" * 1000, "photo": "y" * 200})
    fill(copy.source, {"database": "x" * 100, **({FILLED: mark} if mark else {})})
    before = texts(copy.target)

    error = copy.send("--last", "--keep", "back", "--expect", expected, status=1)[-1]["error"]

    assert reason in error
    assert "1 of 2 files, and 1,100 of 1,200 bytes" in error
    assert restore(copy) == {"phase": "restored", "kept": {}}
    assert texts(copy.target) == before


def test_file_that_changed_since_the_mark_is_compared_by_its_contents(copy):
    fill(copy.target, {"database": "old"})
    (copy.source / FILLED).write_text("move\n")
    fill(copy.source, {"database": "new"})  # with the same size and time
    copy.send("--last", "--expect", "move", "--since-mark")
    assert texts(copy.target) == {"database": "new"}


@pytest.mark.parametrize("changes", [3, 9, 14, 19, 24, 30, 40])
def test_unfinished_copy_is_undone(copy, changes):
    fill(copy.target, OLD)
    fill(copy.source, NEW)
    before = describe(copy.target)
    copy.stop_receiver()
    copy.start_receiver(changes=changes)
    sender = copy.start_sender("--last", "--keep", "back", "--patience", "0")
    lines(sender)
    assert sender.returncode != 0, "the receiver has made fewer changes than this"

    assert restore(copy)["phase"] == "restored"

    assert without_times_of_the_root(describe(copy.target)) == without_times_of_the_root(before)


def test_files_that_had_arrived_stay_after_a_copy_is_undone(copy):
    fill(copy.target, OLD)
    fill(copy.source, NEW)
    copy.send("--keep", "back")
    assert restore(copy)["kept"]["folder"] == f"{KEPT}/back-arrived"
    assert texts(copy.target) == OLD
    assert texts(copy.target / KEPT / "back-arrived") == {name: text for name, text in NEW.items() if name != "same"}


def test_unfinished_copy_that_kept_nothing_cannot_be_undone(copy):
    fill(copy.source, NEW)
    copy.send()
    assert WORK in restore(copy)["error"]


def test_kept_files_are_as_readable_as_they_were(copy):
    """A volume of local-path belongs to root and is open to all, so an app that is not root can walk through it."""
    fill(copy.target, {"private/changed": "old"})
    fill(copy.source, {"private/changed": "newer"})
    copy.target.chmod(0o777)
    (copy.target / "private").chmod(0o750)
    copy.send("--last", "--keep", "move")
    assert [(copy.target / KEPT / path).stat().st_mode & 0o777 for path in ("", "move", "move/private")] == [0o777, 0o777, 0o750]


def test_data_folder_of_mariadb_gets_no_hidden_folder(copy):
    fill(copy.target, {"ibdata1": "old"})
    fill(copy.source, {"ibdata1": "newer"})
    done = copy.send("--last", "--keep", "move")[-1]
    assert sorted(path.name for path in copy.target.iterdir()) == ["ibdata1", "portkey_migrate_kept"]
    assert (copy.target / done["kept"]["folder"] / "ibdata1").read_text() == "old"


def test_copy_that_began_without_keeping_files_is_not_called_undone(copy):
    fill(copy.target, OLD)
    fill(copy.source, NEW)
    copy.send("--compare")
    copy.send("--compare", "--keep", "move")
    assert "has not kept the earlier files" in restore(copy)["error"]
