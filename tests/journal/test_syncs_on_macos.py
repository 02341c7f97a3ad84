"""On macOS, each sync also empties the cache of the drive."""

import errno
import os
import stat
from contextlib import closing
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from portkey_migrate.core import syncing
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.journal import file

F_FULLFSYNC = 51


@pytest.fixture
def fcntl(monkeypatch):
    call = Mock()
    monkeypatch.setattr(syncing, "sys", SimpleNamespace(platform="darwin"))
    monkeypatch.setattr(syncing, "fcntl", SimpleNamespace(fcntl=call, F_FULLFSYNC=F_FULLFSYNC))
    return call


def test_journal_asks_sqlite_for_full_syncs(open_journal, state):
    open_journal().close()
    with closing(file.connect(state / file.NAME)) as db:
        assert db.execute("PRAGMA fullfsync").fetchone() == (1,)


def test_file_and_its_name_reach_the_drive(fcntl, tmp_path):
    calls = []
    fcntl.side_effect = lambda descriptor, command: calls.append((stat.S_IFMT(os.fstat(descriptor).st_mode), command))
    replace_file(tmp_path / "leases", b"uid")
    assert calls == [(stat.S_IFREG, F_FULLFSYNC), (stat.S_IFDIR, F_FULLFSYNC)]


def test_failed_sync_is_an_error_unless_the_filesystem_lacks_it(fcntl, tmp_path):
    fcntl.side_effect = [OSError(errno.ENOTSUP, "not supported"), OSError(errno.EIO, "the drive has failed")]
    syncing.sync_folder(tmp_path)
    with pytest.raises(OSError, match="the drive has failed"):
        syncing.sync_folder(tmp_path)
