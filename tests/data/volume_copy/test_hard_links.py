"""A copy back keeps no file whose content stays in the volume under another name, and keeps a file with several names once."""

import os
import subprocess
from itertools import count

import pytest

from portkey_migrate.data.copy.volume_copy.blocks import BLOCK
from tests.data.volume_copy.processes import WITHOUT_AMPLE_ROOM, Copy
from tests.data.volume_copy.volumes import describe, unpacked, write

pytestmark = [pytest.mark.world("subprocess", "sleep"), pytest.mark.usefixtures("recorded_changes")]
FILM = b"film" * BLOCK
NAMES = ".portkey-migrate-other-names"
#: Up to 0.3.0, each name of a file was kept.
AS_EARLIER_RELEASES = """
from volume_copy.kept import Kept
def take(kept, path, *_, take=Kept.take):
    kept.by_inode = False
    take(kept, path)
    kept.by_inode = True
Kept.take = take
"""


@pytest.fixture(params=["store", "volume"])
def back(tmp_path, request):
    """Both volumes have one film as downloads/a and library/a."""
    if request.param == "store" and os.geteuid() != 0:
        pytest.skip("only root can mount a folder")
    for side in ("k3s", "talos"):
        film = write(tmp_path / side / "downloads/a", FILM)
        write(tmp_path / side / "library/notes", "notes")
        os.link(film, tmp_path / side / "library/a")
    copy = Copy(tmp_path / "talos", tmp_path / "k3s", tmp_path)
    with copy.with_store(tmp_path / "store") if request.param == "store" else copy:
        yield copy


def on_talos(back, script):
    subprocess.run(["sh", "-ec", script], cwd=back.source, check=True)


def kept_by(back):
    """By the path in the folder of the rollback."""
    top = back.store or unpacked(back.target)
    return {"/".join(path.relative_to(top).parts[1:]): path.read_bytes() for path in top.rglob("*") if path.is_file()}


def contents(volume):
    return {**describe(volume), ".": None}


@pytest.mark.parametrize(
    "scripts",
    [
        ["mv library/a library/a-2020"],
        ["mv downloads/a downloads/b"],
        ["mv downloads seeding; mv library films"],
        ["rm downloads/a"],
        ["rm library/a"],
        ["ln library/a a-first", "rm downloads/a", "rm library/a"],
        ["mv downloads/a downloads/b; ln library/a library/c", "rm library/c"],
    ],
    ids="; then ".join,
)
def test_film_that_stays_under_any_name_is_not_kept(back, scripts):
    for script in scripts:
        on_talos(back, script)
        back.send("early", keep="back")
    assert "kept" not in back.send("last", keep="back")
    assert describe(back.target) == describe(back.source)


@pytest.mark.parametrize(
    "scripts",
    [["rm downloads/a library/a"], ["rm library/a", "rm downloads/a"], ["rm downloads/a", "echo new >library/a"], ["echo more >>library/a"]],
    ids="; then ".join,
)
def test_film_that_goes_is_kept_once_with_its_other_names(back, scripts):
    for script in scripts:
        on_talos(back, script)
        back.send("early", keep="back")
    back.send("last", keep="back")
    assert kept_by(back) == {"downloads/a": FILM, NAMES: b"library/a -> downloads/a\n"}


def test_of_a_film_that_is_renamed_over_a_file_only_that_file_is_kept(back):
    on_talos(back, "rm downloads/a; mv library/a library/notes")
    assert back.send("last", keep="back")["sent_bytes"] < len(FILM)
    assert kept_by(back) == {"library/notes": b"notes"}


def test_film_gets_its_saved_blocks_back_when_its_last_name_goes(back):
    back.receiver.prelude = WITHOUT_AMPLE_ROOM
    back.start_receiver()
    on_talos(back, "echo new | dd of=library/a conv=notrunc status=none")
    back.send("early", keep="back")
    on_talos(back, "rm downloads/a library/a")
    back.send("last", keep="back")
    assert kept_by(back)["downloads/a"] == FILM


@pytest.mark.parametrize("back", ["store"], indirect=True)
@pytest.mark.parametrize("script", ["mv downloads/a downloads/b", "rm downloads/a library/a"])
def test_copy_is_undone_after_a_kill_at_each_change(back, script):
    before = contents(back.target)
    on_talos(back, script)
    for changes in count():
        back.start_receiver(changes=changes)
        back.ask("early", keep="back")
        has_ended = back.wait() is not None
        back.sender.kill()
        back.restore(changes=changes % 8)
        assert back.restore()["phase"] == "restored"
        assert contents(back.target) == before, changes
        if has_ended:
            break
        back.write_request("")
        back.start_sender()


@pytest.mark.parametrize("ending", ["restore", "last pass"])
def test_copy_that_has_kept_each_name_can_be_ended(back, ending):
    before = contents(back.target)
    back.receiver.prelude = AS_EARLIER_RELEASES
    back.start_receiver()
    on_talos(back, "mv library/a library/b")
    back.send("early", keep="back")
    back.receiver.prelude = ""
    if ending == "restore":
        back.restore()
        assert contents(back.target) == before
    else:
        back.start_receiver()
        on_talos(back, "rm downloads/a library/b")
        back.send("last", keep="back")
        assert kept_by(back) == {"downloads/a": FILM, "library/a": FILM}
