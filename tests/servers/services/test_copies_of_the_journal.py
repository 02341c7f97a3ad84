"""The copy of the journal in the repository for exports, with the real restic."""

import subprocess

import pytest

from portkey_migrate.core.errors import NoReply
from portkey_migrate.data.exports.journal_snapshots import JournalSnapshots
from portkey_migrate.systems.kube.journal_secrets import StoredCopy
from portkey_migrate.systems.local.real import RealRun

pytestmark = pytest.mark.world("subprocess", "sleep")


def test_passphrase_alone_finds_the_newest_copy_whatever_the_clocks_say(tmp_path):
    (first_password := tmp_path / "restic-password").write_text("lost with the computer")
    repository, words = str(tmp_path / "exports"), ["restic", "--no-cache"]

    def snapshots(password="of the passphrase"):  # noqa: S107 (of a test)
        return JournalSnapshots(RealRun(), words, repository, password)

    newer, older = (StoredCopy("a" * 32, (0, attempts, 3), b"key", f"copy {attempts}".encode()) for attempts in (10, 9))
    assert snapshots().read() is None
    with pytest.raises(NoReply):
        snapshots().write(newer, first_password)
    subprocess.run([*words, "init", "--repo", repository, "--password-file", first_password], check=True, capture_output=True)
    snapshots().write(newer, first_password)
    snapshots().write(older, first_password)
    first_password.unlink()
    assert (snapshots().read(), snapshots("of another passphrase").read()) == (newer, None)
    assert len(list((tmp_path / "exports" / "keys").iterdir())) == 2
