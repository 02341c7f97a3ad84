"""A copy back keeps what it replaces, refuses a volume that was not filled by the move, and can be undone while it is unfinished."""

import json
import os
import shutil
import subprocess
import time

import pytest

from portkey_migrate.data.copy.copy_pods import deletion_of_kept
from portkey_migrate.data.copy.volume_copy.tree import FILLED, KEPT, WORK
from tests.data.volume_copy.processes import Copy
from tests.data.volume_copy.volumes import describe, unpacked, write

pytestmark = pytest.mark.world("subprocess", "sleep")
OLD = {"same": "same", "changed": "old", "deleted/deep/file": "gone", "becomes-folder": "file", "becomes-file/inside": "inside"}
NEW = {"same": "same", "changed": "newer", "added/file": "added", "becomes-folder/inside": "new", "becomes-file": "new"}


def fill(folder, files):
    for name, text in files.items():
        write(folder / name, text)


def texts(folder):
    return {
        str(path.relative_to(folder)): path.read_text() for path in folder.rglob("*") if path.is_file() and KEPT not in str(path.relative_to(folder))
    }


def without_times_of_the_root(description):
    return {path: entry for path, entry in description.items() if path not in ("", ".") and not path.startswith(KEPT)}


def test_replaced_and_deleted_files_are_kept_in_their_first_version(copy):
    fill(copy.target, OLD)
    fill(copy.source, {**NEW, "changed": "in between", "temporary": "comes and goes"})
    copy.send("early", keep="move")
    (copy.source / "temporary").unlink()
    fill(copy.source, NEW)

    done = copy.send("last", keep="move")

    assert texts(copy.target) == NEW
    assert texts(unpacked(copy.target) / "move") == {name: text for name, text in OLD.items() if name != "same"}
    assert done["kept"] == {"folder": f"{KEPT}-move.tar", "files": 4, "bytes": 17}
    assert copy.send("last", keep="move")["kept"] == done["kept"]


def test_last_pass_marks_a_volume_unless_it_is_empty(copy):
    copy.send("last", mark="move")
    assert [*copy.target.iterdir()] == []
    fill(copy.source, NEW)
    copy.send("last", mark="move")
    assert (copy.target / FILLED).read_text().splitlines()[0] == "move"


def test_mark_is_passed_on_without_its_proof(copy):
    """A relocation does that. With the proof, a copy back would skip the files that have changed before the relocation."""
    fill(copy.source, NEW)
    copy.send("last", passes_mark_on=True)
    assert not (copy.target / FILLED).exists()
    (copy.source / FILLED).write_text("move\n1 2\n")
    copy.send("last", passes_mark_on=True)
    assert (copy.target / FILLED).read_text() == "move\n"


@pytest.mark.parametrize(
    ("mark", "expected", "reason"), [("", "move", "is missing"), ("other", "move", "of another move"), ("", "", "most of its data")]
)
def test_other_volume_is_refused_with_the_amount_that_would_go(copy, mark, expected, reason):
    fill(copy.target, {"database": "x" * 1000, "photo": "y" * 200})
    fill(copy.source, {"database": "x" * 100, **({FILLED: mark} if mark else {})})
    before = texts(copy.target)

    error = copy.result("last", keep="back", expect=expected)["error"]

    assert reason in error
    assert "1 of 2 files, and 1,100 of 1,200 bytes" in error
    assert not (copy.target / WORK).exists()
    assert texts(copy.target) == before


def test_deleted_mark_does_not_stop_a_copy_that_only_adds_files(copy):
    """Nor its last pass, although the app has changed a file by then."""
    fill(copy.target, OLD)
    fill(copy.source, {**OLD, "added": "new"})
    copy.send("early", keep="back", expect="move")
    fill(copy.source, {"changed": "newer"})
    copy.send("last", keep="back", expect="move")
    assert texts(copy.target) == texts(copy.source)


@pytest.mark.parametrize(("event", "error"), [("", ""), ("restored from a backup", "is missing"), ("mostly emptied", "most of its data")])
@pytest.mark.usefixtures("recorded_changes")
def test_volume_whose_mark_was_deleted_is_known_by_its_files(copy, tmp_path, event, error):
    talos = copy.target
    fill(copy.source, {"database": "x" * 1000, "photo": "y" * 200, "letter": "z"})
    witnesses = copy.send("last", mark="move")["witnesses"]
    fill(talos, {"database": "x" * 1001})
    for name in (FILLED, "letter", *(["database"] if event == "mostly emptied" else [])):
        (talos / name).unlink()
    if event == "restored from a backup":
        shutil.copytree(talos.rename(tmp_path / "backup"), talos)

    with Copy(talos, copy.source, tmp_path) as back:
        result = back.result("last", keep="back", expect="move", witnesses=witnesses)

    assert error in result.get("error", "")
    assert (copy.source / "letter").exists() == bool(error)


@pytest.fixture
def back(copy, tmp_path):
    """The copy back of a move. All files have the same size and time, and so have the folders `left` and `right`."""
    fill(copy.source, {"left/deep/file": "left", "right/deep/file": "righ", "data/base": "old ", "data/photo": "same"})
    for folder in ("left/deep", "right/deep", "left", "right"):
        os.utime(copy.source / folder, (1, 1))
    for kind in ("early", "last"):
        time.sleep(0.02)  # a file that is written in the tick of the proof would be read again
        copy.send(kind, mark="move")
    with Copy(copy.target, copy.source, tmp_path) as back:
        yield back


@pytest.mark.usefixtures("recorded_changes")
def test_only_files_that_changed_since_the_mark_are_read(back):
    fill(back.source, {"data/base": "new ", "data/added": "x"})
    assert back.send("last", expect="move", since_mark=True)["read_bytes"] == len("new x")
    assert describe(back.target) == describe(back.source)


@pytest.mark.parametrize("side", ["source", "target"])
@pytest.mark.usefixtures("recorded_changes")
def test_folders_that_were_swapped_since_the_mark_are_compared_by_their_contents(back, side):
    root = getattr(back, side)
    for old, new in (("left", "aside"), ("right", "left"), ("aside", "right")):
        (root / old).rename(root / new)
    assert back.send("last", expect="move", since_mark=True)["read_bytes"] == len("leftrigh")
    assert describe(back.target) == describe(back.source)


def test_file_that_changed_on_the_receiver_since_the_mark_is_repaired(back):
    fill(back.target, {"data/photo": "SAME"})
    back.send("last", expect="move", since_mark=True)
    assert describe(back.target) == describe(back.source)


@pytest.mark.parametrize("mark", ["move\n", "move\nno times\n"])
def test_all_files_are_read_if_the_mark_has_no_proof(back, mark):
    """As that of an earlier release."""
    write(back.source / FILLED, mark, mtime=time.time_ns() + 10**12)
    assert back.send("last", expect="move", since_mark=True)["read_bytes"] == len("leftrighold same")


@pytest.mark.parametrize("changes", [1, 9, 19, 30, 40])
def test_unfinished_copy_is_undone(copy, changes):
    fill(copy.target, OLD)
    fill(copy.source, NEW)
    before = describe(copy.target)
    copy.start_receiver(changes=changes)
    copy.ask("last", keep="back")
    assert copy.wait() is None, "the receiver has made fewer changes than this"

    assert copy.restore()["phase"] == "restored"

    assert without_times_of_the_root(describe(copy.target)) == without_times_of_the_root(before)


def test_files_that_had_arrived_stay_after_a_copy_is_undone(copy):
    fill(copy.target, OLD)
    fill(copy.source, NEW)
    copy.send("early", keep="back")
    assert copy.restore()["kept"]["folder"] == f"{KEPT}-back-arrived.tar"
    assert texts(copy.target) == OLD
    assert texts(unpacked(copy.target) / "back-arrived") == {name: text for name, text in NEW.items() if name != "same"}


def test_unfinished_copy_that_kept_nothing_cannot_be_undone(copy):
    fill(copy.source, NEW)
    copy.send("early")
    assert WORK in copy.restore()["error"]


def test_kept_files_are_as_readable_as_they_were(copy):
    fill(copy.target, {"private/changed": "old"})
    fill(copy.source, {"private/changed": "newer"})
    copy.target.chmod(0o777)
    (copy.target / "private").chmod(0o750)
    copy.send("last", keep="move")
    assert [(unpacked(copy.target) / path).stat().st_mode & 0o777 for path in ("move", "move/private")] == [0o777, 0o750]
    assert (copy.target / f"{KEPT}-move.tar").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("killed_in", ["", "os.link", "archive.tarfile.TarFile.close", "archive._write"])
def test_copy_leaves_no_folder_and_copies_no_large_file_to_keep_it(copy, killed_in):
    """The receiver is killed after a call that packs."""
    old = {"ibdata1": "old", "film": "x" * (2 << 20)}
    fill(copy.target, old)
    fill(copy.source, {"ibdata1": "newer"})
    inode = (copy.target / "film").stat().st_ino
    copy.send("early", keep="move")
    if killed_in:
        copy.receiver.prelude = (
            f"import os\nfrom volume_copy import archive\n{killed_in} = lambda *args, call={killed_in}: (call(*args), os.kill(os.getpid(), 9))\n"
        )
        copy.start_receiver()
        copy.ask("last", keep="move")
        assert copy.wait() is None
        copy.receiver.prelude = ""
        copy.start_receiver()
        copy.wait()
    assert copy.send("last", keep="move")["kept"]["files"] == 2
    assert all(path.is_file() for path in copy.target.iterdir())
    assert inode in [path.stat().st_ino for path in copy.target.iterdir()]
    assert texts(unpacked(copy.target) / "move") == old


@pytest.mark.parametrize(
    ("kept", "deleted"),
    [(f"{KEPT}-a.tar", [f"{KEPT}-a.tar", f"{KEPT}-a.7"]), (f"{KEPT}/a", [f"{KEPT}/a/x", f"{KEPT}/a-blocks/x"]), ("link/a", [])],
)
def test_deletion_takes_only_what_one_copy_has_kept(tmp_path, kept, deleted):
    """Earlier releases have kept folders."""
    others = ["data/a", f"{KEPT}-a1.tar", f"{KEPT}/b/x"]
    fill(tmp_path, dict.fromkeys([*deleted, *others], "x"))
    (tmp_path / "link").symlink_to("data")
    status = subprocess.run([word.replace("/volume", str(tmp_path)) for word in deletion_of_kept(kept)], check=False).returncode
    assert ([name for name in (*deleted, *others) if (tmp_path / name).exists()], status) == (others, 0 if deleted else 1)


def test_copy_that_began_without_keeping_files_is_not_called_undone(copy):
    fill(copy.target, OLD)
    fill(copy.source, NEW)
    copy.send("early")
    copy.send("early", keep="move")
    assert "has not kept the earlier files" in copy.restore()["error"]


def test_large_file_is_kept_whole_if_there_is_room(copy):
    old = os.urandom(100_000)
    write(copy.target / "database", old)
    write(copy.source / "database", b"xx" + old[2:], mtime=1)
    assert copy.send("last", keep="move")["sent_bytes"] < 40_000
    assert (unpacked(copy.target) / "move" / "database").read_bytes() == old


@pytest.mark.parametrize("ending", ["undone", "completed"])
def test_unfinished_copy_of_an_earlier_release_is_understood(copy, ending):
    """It has replaced one file of three, of which one has two names."""
    fill(copy.target, {"changed": "old", "z": "two names", "later": "old too"})
    (copy.target / "folder").mkdir()
    os.link(copy.target / "z", copy.target / "folder" / "link")
    before = describe(copy.target)
    entries = []
    for name, kind in ((".", "folder"), ("changed", "file"), ("folder", "folder"), ("later", "file"), ("z", "file")):
        found = (copy.target / name).stat()
        entries.append([name, kind, found.st_mode & 0o7777, found.st_uid, found.st_gid, found.st_mtime_ns, found.st_size * (kind == "file"), "", {}])
    write(copy.target / WORK / "before", json.dumps({"name": "back", "entries": [*entries, ["folder/link", "hardlink", 0, 0, 0, 0, 0, "z", {}]]}))
    for folder in (f"{WORK}/untouched", f"{WORK}/incoming", f"{KEPT}/back"):
        (copy.target / folder).mkdir(parents=True)
    (copy.target / "changed").rename(copy.target / KEPT / "back" / "changed")
    fill(copy.target, {"changed": "in between"})
    fill(copy.source, {"changed": "newest", "later": "new"})

    if ending == "undone":
        copy.send("early", keep="back")
        copy.restore()
        assert describe(copy.target) == before
    else:
        copy.send("last", keep="back")
        assert texts(copy.target / KEPT / "back") == {"changed": "old", "z": "two names", "folder/link": "two names", "later": "old too"}
