"""With a store, nothing that a copy keeps is left in the volume. Here both are mounts of one disk, as with local-path."""

import os
import shutil

import pytest

from portkey_migrate.data.copy.volume_copy.tree import KEPT
from tests.data.volume_copy.processes import Copy
from tests.data.volume_copy.test_copy_back import NEW, OLD, fill, texts
from tests.data.volume_copy.volumes import checksum, describe, mounted, unpacked, write

pytestmark = [pytest.mark.world("subprocess", "sleep"), pytest.mark.skipif(os.geteuid() != 0, reason="only root can mount a folder")]
REPLACED = {name: text for name, text in OLD.items() if name != "same"}
MIB = 1 << 20


@pytest.fixture
def back(tmp_path):
    with mounted(tmp_path / "disk", 16) as disk:
        fill(disk / "k3s", OLD)
        fill(tmp_path / "talos", NEW)
        with Copy(tmp_path / "talos", disk / "k3s", tmp_path).with_store(disk / "store") as back:
            yield back


def ours(volume):
    return [path.name for path in volume.rglob(".portkey-migrate-*")]


def dies_after(copy, call):
    """The next process of the receiver is killed after this call."""
    modules = "import os\nfrom volume_copy import archive, disk, kept, restore, unfinished"
    copy.receiver.prelude = f"{modules}\n{call} = lambda *args, call={call}: (call(*args), os.kill(os.getpid(), 9))\n"


def last_pass(copy, killed_after):
    if killed_after:
        dies_after(copy, killed_after)
        copy.start_receiver()
        copy.ask("last", keep="back")
        assert copy.wait() is None
        copy.receiver.prelude = ""
    copy.start_receiver()
    return copy.wait() if killed_after else copy.send("last", keep="back")


@pytest.mark.parametrize("killed_after", ["", "disk.sync_volume", "kept.copy_together", "unfinished.clear"])
def test_replaced_files_are_only_in_the_store(back, killed_after):
    done = last_pass(back, killed_after)
    (folder,) = filter(texts, back.store.iterdir())
    assert (texts(back.target), ours(back.target)) == (NEW, [])
    assert texts(folder) == REPLACED
    assert (done["kept"], done["store_is_empty"]) == ({"folder": str(back.store), "files": 4, "bytes": 17}, False)


@pytest.mark.parametrize("earlier", [{}, {"earlier-rollback/file": "old"}])
def test_store_is_called_empty_only_if_no_copy_has_kept_anything(back, earlier):
    shutil.rmtree(back.source / "becomes-folder")
    (back.source / "becomes-file").unlink()
    fill(back.source, OLD)
    fill(back.store, earlier)
    assert back.send("last", keep="back")["store_is_empty"] == (not earlier)


@pytest.mark.parametrize("killed_after", ["", "kept.SavedBlocks.shorten", "kept.move"])
def test_deleted_file_is_kept_although_the_disk_has_no_room_for_it_twice(back, killed_after):
    film = checksum(write(back.target / "a-film", os.urandom(11 * MIB)))
    last_pass(back, killed_after)
    assert [checksum(path) for path in back.store.glob("*/a-film")] == [film]
    assert ours(back.target) == []


@pytest.mark.parametrize("killed_after", ["", "kept.SavedBlocks.shorten", "restore.move"])
def test_full_disk_gets_its_deleted_file_back(back, killed_after):
    write(back.target / "film", os.urandom(11 * MIB))
    before = describe(back.target)
    back.send("early", keep="back")
    if killed_after:
        dies_after(back, killed_after)
        assert back.restore().get("phase") != "restored"
        back.receiver.prelude = ""
    back.restore()
    assert (describe(back.target), ours(back.target)) == (before, [])
    assert [path.read_text() for path in back.store.glob("*-arrived/changed")] == ["newer"]


def test_arrived_file_without_room_in_the_store_stays_and_is_named(back):
    film = checksum(write(back.source / "film", os.urandom(9 * MIB)))
    back.send("early", keep="back")
    assert back.restore()["exposed_on_receiver"] == [f"{KEPT}-back-arrived.tar"]
    assert texts(back.target) == OLD
    assert film in map(checksum, back.target.glob(f"{KEPT}-*"))


@pytest.mark.parametrize("killed_after", ["", "archive.move"])
def test_copy_that_began_in_the_volume_hands_its_archive_to_the_store(back, killed_after):
    """As one that an earlier release has begun."""
    write(back.target / "film", "x" * 2 * MIB)
    back.keep_in = None
    back.start_receiver()
    back.send("early", keep="back")
    back.keep_in = back.store
    last_pass(back, killed_after)
    assert ours(back.target) == []
    assert texts(unpacked(back.store) / "back") == {**REPLACED, "film": "x" * 2 * MIB}


@pytest.mark.parametrize("place", ["volume", "named claim"])
def test_copy_that_has_changed_its_place_is_undone_from_both(back, tmp_path, place):
    before = describe(back.target)
    back.send("early", keep="back")
    (tmp_path / "spare").mkdir()
    back.keep_in = tmp_path / "spare" if place == "named claim" else None
    back.start_receiver()
    fill(back.source, {"same": "no longer"})
    back.send("early", keep="back")
    assert not [*back.store.glob("*/same")]
    back.restore()
    assert describe(back.target) == before


def test_copy_whose_store_was_emptied_can_still_be_completed(back):
    back.send("early", keep="back")
    shutil.rmtree(*back.store.iterdir())
    assert back.result("last", keep="back")["reason"] == "kept-is-missing"
    back.send("last", keep="back", discard=True)
    assert (texts(back.target), ours(back.target)) == (NEW, [])


def test_archives_of_earlier_copies_are_named_and_stay(back):
    fill(back.target, {f"{KEPT}-pm-1a2b-4.tar": "old", f"{KEPT}-pm-1a2b-4.7": "large"})
    fill(back.source, {f"{KEPT}/pm-1a2b-2-blocks/file": "older"})
    for kind in ("early", "last"):
        done = back.send(kind, keep="back")
        assert (done["exposed_on_sender"], done["exposed_on_receiver"]) == ([f"{KEPT}/pm-1a2b-2"], [f"{KEPT}-pm-1a2b-4.tar"])
