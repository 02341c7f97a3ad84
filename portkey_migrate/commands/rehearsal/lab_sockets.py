"""The temporary folder of a lab in the background: `migrate lab up` creates and records it, `migrate lab down` removes it.

The record is next to the lab's journal, so it may come from a cloned repository. A second record is therefore in the home folder of the user. A
removal also checks the folder itself, deletes only files with the names that a lab uses, and removes the folder only if it is empty then.
"""

import json
import os
import shutil
import socket
import stat
import tempfile
from contextlib import suppress
from pathlib import Path

from portkey_migrate.core.errors import Usage
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.core.text import shell_word
from portkey_migrate.journal import state_files, trust

_RECORD = "lab.json"
_PREFIX = "pm-lab-"
_TOOL, _CONTROL = "lab.sock", "control.sock"
_SETTINGS = ("kubeconfig", "settings.yaml", "proxmox-token")
_OPERATOR = "operator"  # a folder with the operator's files in the lab: credentials of the new cluster, snapshots, charts


def make(state: Path) -> str:
    """Creates the folder and records it. Returns the path of the socket for `migrate`, which the lab creates."""
    # Not in the journal's folder: the path of a Unix socket has at most 107 bytes, and 103 on macOS.
    path = str(Path(tempfile.mkdtemp(prefix=_PREFIX)) / _TOOL)
    own = _own_record(Path(path).parent)
    state_files.make_folder(own.parent)
    own.touch(mode=0o600)
    replace_file(state / _RECORD, json.dumps({"socket": path}).encode())
    return path


def _own_record(folder: Path) -> Path:
    return trust.own_folder() / "labs" / folder.name


def control_of(path: str) -> str:
    """The path of the socket for control requests."""
    return str(Path(path).with_name(_CONTROL))


def recorded_socket(state: Path) -> str:
    """The socket of the lab that uses this journal; "" if no lab was started, or it was stopped."""
    try:
        path = json.loads(state_files.read(state / _RECORD))["socket"]
    except OSError, ValueError, LookupError, TypeError:
        return ""
    return path if isinstance(path, str) and Path(path).is_absolute() else ""


def record_time(state: Path, now: float) -> None:
    """`migrate status` does not ask the lab, and the journal does not show that time has passed. `cli/journal_status.py` reads it."""
    if path := recorded_socket(state):
        replace_file(state / _RECORD, json.dumps({"socket": path, "now": now}).encode())


def exports_for(state: Path) -> str:
    """The line with which another terminal uses the lab of that journal; "" if it does not run."""
    path = recorded_socket(state)
    return f"export PORTKEY_MIGRATE_LAB={shell_word(path)} PORTKEY_MIGRATE_STATE={shell_word(state)}" if path and is_running(path) else ""


def is_running(path: str) -> bool:
    """Whether a lab is running there."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as connection:
        try:
            connection.connect(control_of(path))
        except OSError, ValueError:  # ValueError: not a possible path
            return False
        return True


def refuse_running(state: Path) -> None:
    """Raises `Usage` if a lab still uses that journal. The hint repeats the variables, because the shell that started it may be closed."""
    if exports := exports_for(state):
        raise Usage(
            f"a lab is already running in {state}",
            why="`migrate lab up` started it with this world and seed",
            hint=(exports, "migrate lab down"),
        )


def check(path: str) -> None:
    """Raises `Usage` if `make` did not create the folder of these sockets. A missing folder is no error."""
    folder = Path(path).parent
    reason = _reason_not_created_here(folder)
    if reason:
        raise Usage(f"{folder} was not created by `migrate lab up`, so it is not removed", why=reason, hint=f"ls -la {shell_word(folder)}")


def remove(state: Path) -> None:
    """Removes the lab's files, their folder and the record. Missing files are no error."""
    path = recorded_socket(state)
    check(path)
    for name in (_TOOL, _CONTROL, *_SETTINGS):
        Path(path).with_name(name).unlink(missing_ok=True)
    with suppress(FileNotFoundError):
        shutil.rmtree(Path(path).with_name(_OPERATOR))
    with suppress(FileNotFoundError):
        Path(path).parent.rmdir()
    _own_record(Path(path).parent).unlink(missing_ok=True)
    (state / _RECORD).unlink()


def _reason_not_created_here(folder: Path) -> str:
    """Why `make` cannot have created this folder; "" if it can, or if the folder is missing."""
    temporary = Path(tempfile.gettempdir()).resolve()
    if not folder.name.startswith(_PREFIX) or folder.resolve() != temporary / folder.name:
        return f"it is not {temporary / _PREFIX}…; if TMPDIR was a different directory when `migrate lab up` ran, set it to that again"
    try:
        status = folder.lstat()
    except FileNotFoundError:
        return ""
    if not _own_record(folder).exists():
        return "it is not recorded as one of this user's lab directories"
    if not stat.S_ISDIR(status.st_mode) or status.st_uid != os.geteuid() or stat.S_IMODE(status.st_mode) != stat.S_IRWXU:
        return "it is not a directory that only you can read"
    sockets = {file.name for file in folder.iterdir() if file.is_socket()} & {_TOOL, _CONTROL}
    files = {file.name for file in folder.iterdir() if stat.S_ISREG(file.lstat().st_mode)} & {*_SETTINGS}
    folders = {file.name for file in folder.iterdir() if stat.S_ISDIR(file.lstat().st_mode)} & {_OPERATOR}
    others = sorted({file.name for file in folder.iterdir()} - sockets - files - folders)
    return f"it holds {others[0]!a}" if others else ""
