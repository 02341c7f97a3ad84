"""A directory that the operator may not enter is refused, and is never taken for an empty one."""

import errno
import os
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace

import pytest

from portkey_migrate.core.closed_folders import has_file
from portkey_migrate.core.errors import JournalUnwritable, Usage
from portkey_migrate.core.model import Ref
from portkey_migrate.data.databases.servers import Databases
from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.journal.writer import Journal
from portkey_migrate.systems.k3s.snapshot_copies import SnapshotCopies
from portkey_migrate.systems.talos.api import Talos
from portkey_migrate.systems.talos.private_folder import PrivateFolder

NOBODY = 65534
IS_ROOT = os.geteuid() == 0
OPERATOR = NOBODY if IS_ROOT else os.geteuid()


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """The path is relative, because pytest's own directories are closed to other users."""
    tmp_path.chmod(0o755)
    monkeypatch.chdir(tmp_path)
    Path("private").mkdir()
    Path("private/secrets.yaml").touch(0o600)
    return Path("private")


@contextmanager
def closed(folder, owner=OPERATOR):
    """Root may enter each directory, so it becomes another user."""
    me = os.geteuid()
    os.chown(folder, owner, -1)
    folder.chmod(0o600)
    os.seteuid(OPERATOR)
    try:
        yield
    finally:
        os.seteuid(me)
        folder.chmod(0o700)


def read_dump(folder):
    return Databases(None, None, folder, None).read(Ref("databases", "Dump", "shop", "shop.sql"))


def read_snapshot_of_talos(folder):
    plan = SimpleNamespace(target=SimpleNamespace(facts={}))
    talos = Talos(None, None, plan, talosctl=(), credentials=Path("credentials"), backup=None, snapshots=folder)
    return talos.read(Ref("talos", "EtcdSnapshot", "", "etcd.db"))


@pytest.mark.parametrize(
    ("look", "error"),
    [
        pytest.param(ReadOnlyJournal, JournalUnwritable, id="status"),
        pytest.param(lambda state: Journal.exists(state, "real"), JournalUnwritable, id="journal"),
        pytest.param(lambda folder: PrivateFolder(folder).digest("secrets.yaml"), Usage, id="credentials"),
        pytest.param(lambda folder: list(SnapshotCopies(folder)), Usage, id="snapshots"),
        pytest.param(read_snapshot_of_talos, Usage, id="snapshots-of-talos"),
        pytest.param(read_dump, Usage, id="dumps"),
    ],
)
def test_closed_directory_is_not_taken_for_an_empty_one(folder, look, error):
    with closed(folder), pytest.raises(error, match=f"private cannot be read by user {OPERATOR}") as refusal:
        look(folder)

    assert refusal.value.why == f"private belongs to user {OPERATOR} and has the mode 0600"
    assert str(refusal.value.hint) == "chmod 700 private"


@pytest.mark.skipif(not IS_ROOT, reason="only root can give a directory to another user")
def test_directory_that_sudo_has_created_can_be_taken_over(folder):
    with closed(folder, owner=0), pytest.raises(Usage) as refusal:
        has_file(folder, "secrets.yaml")

    assert str(refusal.value.hint) == f"sudo chown -R {NOBODY} private (if it should be yours)"


def test_directory_above_is_named_but_not_taken_over(folder):
    """It can be the home of another user."""
    with closed(folder), pytest.raises(Usage) as refusal:
        has_file(folder / "state", "journal.db")

    assert refusal.value.hint == "ls -ld private"


def test_failing_disk_is_not_taken_for_a_missing_journal(folder, monkeypatch):
    def failing(real):
        def call(path, **options):
            if Path(path).is_relative_to(folder):
                raise OSError(errno.EIO, "Input/output error")
            return real(path, **options)

        return call

    monkeypatch.setattr(os, "stat", failing(os.stat))
    monkeypatch.setattr(os, "lstat", failing(os.lstat))

    with pytest.raises(JournalUnwritable, match="private cannot be read") as refusal:
        ReadOnlyJournal(folder)

    assert refusal.value.why == "Input/output error"


def test_missing_file_and_missing_directory_are_no_error(folder):
    assert has_file(folder, "secrets.yaml")
    assert not has_file(folder, "talosconfig")
    assert not has_file(folder / "nothing", "secrets.yaml")
    assert not has_file(folder / "secrets.yaml", "below-a-file")
