"""Reads and writes the files in state/ without following links.

A cloned repository or an archive may contain a state/ folder with links, FIFOs or devices. Writing through a link could change any file of the
user, for example a shell startup file. So only regular files that belong to this user are read or written.
"""

import fcntl
import os
import re
import stat
from collections.abc import Iterator
from collections.abc import Set as AbstractSet
from contextlib import contextmanager
from pathlib import Path

from portkey_migrate.core.errors import UnsafeFile
from portkey_migrate.core.syncing import replace_file, sync_folder

#: How the names of the files in state/ begin.
_OWN_FILES = (
    "journal.db",
    "hmac.key",
    "lock",
    "leases",
    "log.jsonl",
    "undo",
    "runs",
    "charts",
    "lab",
    "guard",
    "seen",
    "home",
    "closing",
    "k3s-objects",
    ".gitignore",
)
_IGNORED_IN_A_SHARED_FOLDER = b"/.gitignore\n/journal.db*\n/hmac.key*\n/lock\n/leases\n/log.jsonl\n/undo/\n/runs/\n/k3s-objects*\n"


def refuse_linked_folder(folder: Path) -> None:
    """Raises `UnsafeFile` if the folder, or a parent up to the one that contains phases/, is a symbolic link."""
    parents = folder.absolute().parents
    home = max((n for n, parent in enumerate(parents) if (parent / "phases").is_dir()), default=0)
    for path in (folder, *parents[:home]):
        if path.is_symlink():
            raise UnsafeFile(f"{path} is a symbolic link", why="links in a repository are not followed; --state names another directory")


def is_there(path: Path) -> bool:
    """Whether the file exists. Raises `UnsafeFile` if it is not a regular file of this user. It does not open the file."""
    try:
        _refuse(path, path.lstat())
    except FileNotFoundError:
        return False
    return True


def opened(path: Path, flags: int) -> int:
    """Opens the file and returns its descriptor. A new file gets the mode 0600."""
    is_there(path)  # before opening it, because opening a device can have side effects
    fd = os.open(path, flags | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC, 0o600)
    try:
        _refuse(path, os.fstat(fd))
    except BaseException:
        os.close(fd)
        raise
    return fd


@contextmanager
def locked(path: Path) -> Iterator[int | None]:
    """The descriptor of a lock file. None: somebody else has the lock. It lasts until each process that has inherited it has ended."""
    fd = opened(path, os.O_RDWR | os.O_CREAT)
    try:
        try:
            fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            yield None
        else:
            yield fd
    finally:
        os.close(fd)


def read(path: Path) -> bytes:
    """The content of the file. Raises `FileNotFoundError` if it does not exist."""
    with os.fdopen(opened(path, os.O_RDONLY), "rb") as file:
        return file.read()


def make_folder(folder: Path) -> None:
    """Creates a folder that only its owner can access, and syncs its name. Makes an existing one private if it has no other files."""
    if folder.is_symlink():
        raise UnsafeFile(f"{folder} is a symbolic link", why="links in a repository are not followed")
    if not folder.is_dir():
        if not folder.parent.is_dir():
            make_folder(folder.parent)  # not with `parents=True`, because each new name has to be synced
        folder.mkdir(mode=0o700, exist_ok=True)  # apps that begin together create it at the same time
        sync_folder(folder.parent)
    elif all(file.name.startswith(_OWN_FILES) for file in folder.iterdir()):  # `--state /tmp` must not lock others out
        folder.chmod(0o700)


def ignore_in_git(state: Path) -> None:
    """Writes a `.gitignore`, so that `git add` beside the plan takes no journal and no key. One of the operator is kept."""
    if not os.path.lexists(state / ".gitignore"):
        is_shared = any(not file.name.startswith(_OWN_FILES) for file in state.iterdir())  # `--state .` must not hide the plan
        replace_file(state / ".gitignore", _IGNORED_IN_A_SHARED_FOLDER if is_shared else b"*\n")


def _refuse(path: Path, status: os.stat_result) -> None:
    if stat.S_ISLNK(status.st_mode):
        why = "it is a symbolic link"
    elif not stat.S_ISREG(status.st_mode):
        why = "it is not a regular file"
    elif status.st_nlink > 1:
        why = f"it is a hard link: the same file has {status.st_nlink} names. To use it, replace it with a copy"
    elif status.st_uid != os.geteuid():
        why = f"it belongs to user {status.st_uid}, but this command runs as user {os.geteuid()}"
    else:
        return
    raise UnsafeFile(f"{path} is not used", why=why)


# ---- state/leases ----
# It has the uids of the clusters in which this folder has written a Lease. The end of a migration deletes the Leases, so it is all that tells an
# older folder or a backup file that it must not act. The copies in the clusters end together with the Leases, and do without it.

LEASES_FILE = "leases"


def load_leased_clusters(state: Path) -> frozenset[str]:
    return frozenset(read(state / LEASES_FILE).decode(errors="replace").split() if is_there(state / LEASES_FILE) else ())


def save_leased_clusters(state: Path, uids: AbstractSet[str]) -> None:
    if uids != load_leased_clusters(state):
        replace_file(state / LEASES_FILE, "".join(f"{uid}\n" for uid in sorted(uids)).encode())


# ---- state/undo/, with one rollback runbook for each subject ----


def page_of(state: Path, subject: str) -> Path:
    """For example state/undo/app-speedtest.md. Characters that could lead out of the folder become underscores."""
    return state / "undo" / (re.sub(r"[^A-Za-z0-9._-]", "_", subject.replace("/", "-", 1)) + ".md")
