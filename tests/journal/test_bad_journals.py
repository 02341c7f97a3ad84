"""Files that are not a usable journal are refused with an error and an exit status for each case. Nothing is written."""

import sqlite3
import stat
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import pytest

from portkey_migrate.core.errors import JournalUnusable, JournalUnwritable, MigrateError, NewerSchema, NotAJournal, OtherEnvironment, Unreachable
from portkey_migrate.journal import file, state_files
from portkey_migrate.journal.read import load
from portkey_migrate.journal.rows import Transition
from portkey_migrate.journal.writer import Journal
from tests.support.fake_clock import ticking_clock
from tests.support.journals import CHANGE, FixedIds

Open = Callable[..., Journal]
Begin = Callable[..., Transition]


def not_a_database(path: Path) -> None:
    path.write_text("kind: Deployment\n" * 100)


def empty_file(path: Path) -> None:
    path.touch()


def folder(path: Path) -> None:
    path.mkdir()


def database_of_another_program(path: Path) -> None:
    db = sqlite3.connect(path)
    db.execute("PRAGMA journal_mode = WAL")
    db.execute("CREATE TABLE bookmarks (url)")
    db.commit()
    db.close()


def journal_edited_with(statement: str) -> Callable[[Path], None]:
    def edit(path: Path) -> None:
        Journal.open(path.parent, world="real", clock=ticking_clock(), ids=FixedIds()).close()
        db = sqlite3.connect(path)
        db.execute(statement)
        db.commit()
        db.close()

    return edit


def journal_of_the_lab(path: Path) -> None:
    Journal.open(path.parent, world="lab:7", clock=ticking_clock(), ids=FixedIds()).close()


def journal_with_mode(bits: int) -> Callable[[Path], None]:
    def change(path: Path) -> None:
        Journal.open(path.parent, world="real", clock=ticking_clock(), ids=FixedIds()).close()
        path.chmod(bits)

    return change


UNUSABLE: dict[str, tuple[Callable[[Path], None], type[MigrateError], int]] = {
    "not a database": (not_a_database, NotAJournal, 8),
    "0 bytes": (empty_file, NotAJournal, 8),
    "folder": (folder, NotAJournal, 8),
    "database of another program": (database_of_another_program, NotAJournal, 8),
    "another application_id": (journal_edited_with("PRAGMA application_id = 1"), NotAJournal, 8),
    "newer schema": (journal_edited_with("PRAGMA user_version = 99"), NewerSchema, 8),
    "no schema": (journal_edited_with("PRAGMA user_version = 0"), NotAJournal, 8),
    "journal of the lab": (journal_of_the_lab, OtherEnvironment, 8),
    "mode 0000": (journal_with_mode(0o000), JournalUnwritable, 10),
    "mode 0400": (journal_with_mode(0o400), JournalUnwritable, 10),
}


def files_in(folder: Path) -> dict[str, tuple[int, bytes]]:
    return {str(path): (path.stat().st_mode, path.read_bytes() if path.is_file() else b"") for path in sorted(folder.rglob("*"))}


@pytest.mark.parametrize("name", UNUSABLE)
def test_unusable_file_is_refused_and_not_changed(name: str, state: Path, open_journal: Open) -> None:
    """No other file is created beside it."""
    create_file, error, exit_status = UNUSABLE[name]
    state.mkdir(mode=0o700)
    create_file(state / "journal.db")
    (state / "lock").unlink(missing_ok=True)
    before = files_in(state)
    with pytest.raises(error) as raised:
        open_journal()
    assert (exit_status, True, True) == (raised.value.exit, bool(raised.value.what), bool(raised.value.why))
    assert before == files_in(state)


@pytest.mark.parametrize("name", [name for name in UNUSABLE if name not in ("journal of the lab", "mode 0400")])
def test_reader_refuses_an_unusable_file(name: str, state: Path) -> None:
    """It accepts a journal of the lab and one that is read-only."""
    create_file, error, _ = UNUSABLE[name]
    state.mkdir(mode=0o700)
    create_file(state / "journal.db")
    before = files_in(state)
    with pytest.raises(error):
        load(state)
    assert before == files_in(state)


def test_error_about_a_newer_journal_names_its_version(state: Path, open_journal: Open) -> None:
    """The operator has to use that version of `migrate`."""
    state.mkdir(mode=0o700)
    journal_edited_with("PRAGMA user_version = 9")(state / "journal.db")
    with pytest.raises(NewerSchema, match=r"has format 9, and this version reads formats \d to 3") as raised:
        open_journal()
    assert "portkey-migrate 0." in raised.value.why


def test_read_only_folder_is_refused(state: Path, open_journal: Open) -> None:
    """Also if the tests run as root, which could write to it."""
    state.mkdir(mode=0o555)
    with pytest.raises(JournalUnwritable, match="cannot be written"):
        open_journal()
    assert list(state.iterdir()) == []
    assert stat.S_IMODE(state.stat().st_mode) == 0o555


def test_file_in_place_of_the_folder_is_refused(state: Path, open_journal: Open) -> None:
    state.write_text("not a directory")
    with pytest.raises(JournalUnwritable):
        open_journal()


def test_damaged_page_is_detected(state: Path, open_journal: Open) -> None:
    """SQLite's `quick_check` finds it when the journal is opened."""
    open_journal().close()
    data = bytearray((state / "journal.db").read_bytes())
    data[2 * 4096 : 3 * 4096] = b"\xff" * 4096
    (state / "journal.db").write_bytes(data)
    with pytest.raises(JournalUnusable, match="damaged"):
        open_journal()


def test_full_disk_ends_all_writes_and_keeps_committed_rows(journal: Journal, begin: Begin, state: Path) -> None:
    """After a failed write, the process cannot know what is on the disk."""
    move = begin(journal)
    db = journal._commits.db
    db.execute(f"PRAGMA max_page_count = {db.execute('PRAGMA page_count').fetchone()[0]}")
    with pytest.raises(JournalUnwritable, match="cannot be written") as raised:
        journal.begin(
            "app/b", leaves="planned", reaches="prepared", direction="forward", method="x", rows=(), plan_hash="", found={"big": "x" * 100_000}
        )
    assert (raised.value.exit, raised.value.why) == (10, "database or disk is full")
    with pytest.raises(JournalUnwritable):
        journal.attempt(journal.rows(move.id)[0], CHANGE, (), "1")
    journal.close()
    snapshot = load(state)
    assert snapshot is not None
    assert [move.id] == [open_move.transition.id for open_move in snapshot.open]


@pytest.mark.parametrize(
    ("path", "kind"),
    [("/home/anna/state", "ext4"), ("/mnt/nas/state", "nfs4"), ("/mnt/nas2/state", "ext4"), ("/mnt/nas/local disk/state", "xfs")],
)
def test_filesystem_is_that_of_the_nearest_mount(monkeypatch, path, kind):
    """A folder whose name only begins like a mount point is not inside it."""
    mount(monkeypatch, ("/", "ext4"), ("/mnt/nas", "autofs"), ("/mnt/nas", "nfs4"), ("/mnt/nas/local disk", "xfs"))
    assert kind == file.filesystem(Path(path))


def mount(monkeypatch, *mounts):
    monkeypatch.setattr("psutil.disk_partitions", lambda **_: [SimpleNamespace(mountpoint=point, fstype=kind) for point, kind in mounts])


def test_filesystem_without_a_disk_is_found():
    """A network filesystem has none either."""
    assert file.filesystem(Path("/proc/self")) == "proc"


@pytest.mark.parametrize("kind", ["cifs", "smbfs", "afpfs"])
def test_network_filesystem_is_refused(monkeypatch, open_journal, kind):
    """A lock there does not exclude other machines."""
    mount(monkeypatch, ("/", kind))
    with pytest.raises(Unreachable, match="network filesystem"):
        open_journal()


def test_only_the_owner_has_access_to_the_files(journal: Journal, begin: Begin, state: Path) -> None:
    """The umask does not matter."""
    begin(journal)
    journal.write_runbook("app/a", "# Rollback\n")
    modes = {path.name: stat.S_IMODE(path.stat().st_mode) for path in state.rglob("*")}
    assert stat.S_IMODE(state.stat().st_mode) == 0o700
    assert {"journal.db", "journal.db-wal", "journal.db-shm", "lock", "hmac.key", "undo", "app-a.md", ".gitignore"} == set(modes)
    assert {0o600, 0o700} == set(modes.values())
    assert modes["undo"] == 0o700


def test_opening_a_journal_removes_the_access_of_other_users(state: Path, open_journal: Open) -> None:
    """In a cloned repository, `state/` has the mode 0755."""
    open_journal().close()
    state.chmod(0o755)
    (state / "journal.db").chmod(0o644)
    open_journal().close()
    assert (stat.S_IMODE(state.stat().st_mode), stat.S_IMODE((state / "journal.db").stat().st_mode)) == (0o700, 0o600)


def test_key_belongs_to_one_journal(journal: Journal, open_journal: Open, state: Path) -> None:
    """It is the same in each run and is not stored in the journal. Another key is refused."""
    key = journal.secret_key()
    journal.close()
    reopened = open_journal()
    assert key == reopened.secret_key()
    assert key.hex().encode() not in (state / "journal.db").read_bytes()
    (state / "hmac.key").write_text("00" * 32)
    with pytest.raises(JournalUnusable, match="is not the key"):
        reopened.secret_key()


def test_key_that_others_can_read_is_refused(journal: Journal, state: Path) -> None:
    (state / "hmac.key").chmod(0o644)
    with pytest.raises(JournalUnusable, match="other users of this machine can read") as caught:
        journal.secret_key()
    assert caught.value.hint == f"chmod 600 {state / 'hmac.key'}"


def test_folder_that_others_use_keeps_its_mode(state: Path, open_journal: Open) -> None:
    """For example with `--state /tmp`."""
    state.mkdir(mode=0o755)
    (state / "theirs").touch()
    open_journal()
    assert state.stat().st_mode & 0o777 == 0o755


def test_interrupted_creation_of_a_journal_is_repeated(state: Path, open_journal: Open) -> None:
    """A journal gets its name only when it is complete."""
    state.mkdir(mode=0o700)
    (state / "journal.db.new").write_bytes(b"incomplete")
    (state / "hmac.key").write_text("invalid")
    assert len(open_journal().secret_key()) == 32
    assert not (state / "journal.db.new").exists()


def test_rollback_runbook_is_replaced(journal: Journal, state: Path) -> None:
    """The name of a subject cannot lead out of the folder."""
    journal.write_runbook("app/a", "one\n")
    journal.write_runbook("app/a", "two\n")
    assert (state / "undo" / "app-a.md").read_text().startswith("two\n")
    assert state_files.page_of(state, "app/../../x").parent == state / "undo"
