"""`migrate unpatch` and its earlier spelling rebuild a file from kept blocks, in a folder without a plan or a journal."""

import errno
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from portkey_migrate.data.copy.volume_copy import disk
from portkey_migrate.data.copy.volume_copy.blocks import BLOCK
from portkey_migrate.data.copy.volume_copy.saved_blocks import SavedBlocks
from tests.data.volume_copy.processes import WITHOUT_AMPLE_ROOM, Copy
from tests.data.volume_copy.volumes import change, write
from tests.support.lab_operator import REPO

EARLIER = b"a" * BLOCK + bytes(BLOCK) + b"b" * 62 * BLOCK + b"the end"
LATER = {
    "changed": b"x" * 2 * BLOCK + EARLIER[2 * BLOCK :],
    "longer": EARLIER + b"x" * BLOCK,
    "shorter": EARLIER[: 50 * BLOCK + 9],
}
UNPATCH = ("unpatch", "app.db", "--blocks", "blocks", "--to", "new.db")


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    """The current folder has `app.db`, and `blocks` with the two blocks that were replaced in it."""
    file = write(tmp_path / "files" / "app.db", EARLIER)
    monkeypatch.chdir(file.parent)
    with disk.opened("app.db") as opened:
        SavedBlocks(b"./blocks", len(EARLIER)).save(opened, [(0, 2 * BLOCK)])
    file.write_bytes(LATER["changed"])
    return file.parent


def contents(folder):
    return {str(path.relative_to(folder)): path.is_file() and path.read_bytes() for path in folder.rglob("*")}


@pytest.mark.world("subprocess", "sleep")
def test_files_that_a_copy_back_has_changed_are_rebuilt(migrate, tmp_path):
    k3s, talos = tmp_path / "k3s", tmp_path / "talos"
    for name, content in LATER.items():
        write(k3s / name, EARLIER, mtime=1)
        write(talos / name, content, mtime=2)
    back = Copy(talos, k3s, tmp_path)
    back.receiver.prelude = WITHOUT_AMPLE_ROOM
    with back:
        back.send("last", keep="back")
    commands = "\n".join(re.findall(r"(?m)^    (.* /tmp/kept.*)", (REPO / "docs/trouble/rollback.md").read_text()))
    subprocess.run(["sh", "-ec", commands.replace("MOVE", "back").replace("/tmp/kept", "../unpacked")], cwd=k3s, check=True)  # noqa: S108 (it is replaced)
    kept = tmp_path / "unpacked" / ".portkey-migrate-kept" / "back-blocks"

    for name, content in LATER.items():
        assert migrate("unpatch", str(k3s / name), "--blocks", str(kept / name), "--to", name).status == 0
        assert Path(name).read_bytes() == EARLIER
        assert (k3s / name).read_bytes() == content


@pytest.mark.world("subprocess")
def test_both_commands_of_earlier_manuals_work_on_the_folder_of_an_earlier_release(migrate, folder, tmp_path):
    blocks, copy = ".portkey-migrate-kept/MOVE-blocks/app.db", Path(shutil.copy("app.db", tmp_path))
    os.renames("blocks", blocks)
    assert migrate("unpatch", "app.db", "--blocks", blocks, "--to", "new.db").status == 0
    subprocess.run([sys.executable, "-m", "portkey_migrate.volumes.volume_copy", "--folder", folder, "unpatch", blocks, copy], check=True)
    assert Path("new.db").read_bytes() == copy.read_bytes() == EARLIER


def test_only_a_private_new_file_is_written(migrate, folder):
    before = contents(folder)
    result = migrate(*UNPATCH)
    assert result.out.startswith(f"Wrote new.db: {len(EARLIER)} bytes, with 2 kept blocks.\nCheck it")
    assert contents(folder) == {**before, "new.db": EARLIER}
    assert Path("new.db").stat().st_mode & 0o777 == 0o600


def test_file_that_has_only_got_new_blocks_is_cut_to_its_earlier_size(migrate):
    Path("blocks").unlink()
    with disk.opened("app.db") as opened:
        SavedBlocks(b"./blocks", BLOCK).save(opened, [])
    assert json.loads(migrate(*UNPATCH, "-o", "json").out)["exit"] == 0
    assert Path("new.db").read_bytes() == b"x" * BLOCK


def assert_refused(migrate, arguments, message):
    before = contents(Path.cwd())
    result = migrate(*arguments)
    assert (result.status, result.out) == (2, "")
    assert message in result.err
    assert "Nothing was changed." in result.err
    assert contents(Path.cwd()) == before


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("gone --blocks blocks --to new.db", "FILE gone cannot be read"),
        ("app.db --blocks gone --to new.db", "--blocks gone cannot be read"),
        ("app.db --blocks . --to new.db", "--blocks . is not a regular file"),
        ("blocks --blocks app.db --to new.db", "--blocks app.db has no kept blocks"),
        ("app.db --blocks blocks --to app.db", "--to app.db exists already"),
        ("app.db --blocks blocks --to gone/new.db", "--to gone/new.db was not written"),
        ("app.db --blocks blocks", "missing option '--to'"),
    ],
)
def test_wrong_path_is_named_and_changes_nothing(migrate, arguments, message):
    assert_refused(migrate, ["unpatch", *arguments.split()], message)


@pytest.mark.parametrize(
    ("name", "size", "message"),
    [("blocks", 0, "has no kept blocks"), ("blocks", BLOCK + 25, "is incomplete"), ("app.db", len(EARLIER) - 1, "does not fit these blocks")],
)
def test_file_that_is_cut_off_is_refused(migrate, name, size, message):
    os.truncate(name, size)
    assert_refused(migrate, UNPATCH, message)


@pytest.mark.parametrize(("offset", "message"), [(0, "does not fit these blocks"), (100, "has no kept blocks"), (BLOCK + 21, "is incomplete")])
def test_damaged_blocks_are_refused(migrate, offset, message):
    change(Path("blocks"), offset, b"\xff")
    assert_refused(migrate, UNPATCH, message)


def test_full_disk_leaves_no_half_written_file(migrate, monkeypatch):
    def fail(_file):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "fsync", fail)
    assert_refused(migrate, UNPATCH, "No space left on device")


@pytest.mark.world("subprocess")
def test_earlier_spelling_writes_the_blocks_into_a_copy(folder, tmp_path):
    """The manual of earlier releases names this module, so its name has to stay when the copier moves."""
    copy = Path(shutil.copy("app.db", tmp_path / "copy.db"))
    command = [sys.executable, "-m", "portkey_migrate.volumes.volume_copy", "--folder", folder, "--key", "key", "--state", tmp_path, "unpatch"]

    failed = subprocess.run([*command, "gone", copy], cwd=tmp_path, capture_output=True, check=False)
    assert failed.returncode == 1
    assert "'gone'" in json.loads(failed.stdout)["error"]

    subprocess.run([*command, "blocks", copy], cwd=tmp_path, check=True)
    assert copy.read_bytes() == EARLIER
