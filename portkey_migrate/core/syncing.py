"""Makes files and their names on the operator's computer survive a power failure."""

import errno
import fcntl
import os
import sys
from pathlib import Path

#: The mode of a file without secrets, before the umask.
READABLE = 0o666


def sync_file(descriptor: int) -> None:
    """Returns when the drive has stored the file. On macOS, `fsync` leaves it in the drive's cache (facts/libraries#syncs-on-macos)."""
    os.fsync(descriptor)  # noqa: TID251 (the one place that calls it)
    if sys.platform == "darwin":
        try:
            fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
        except OSError as error:
            if error.errno not in (errno.ENOTSUP, errno.ENOTTY, errno.EINVAL):  # a share for dumps or snapshots may offer only `fsync`
                raise


def replace_file(path: Path, data: bytes, mode: int = 0o600) -> None:
    """Replaces a file atomically: readers find the old or the new content, also after a crash. It follows no link."""
    new = path.with_name(f"{path.name}.unfinished")
    new.unlink(missing_ok=True)  # a killed writer has left it, or it is a link in a cloned repository
    with os.fdopen(os.open(new, os.O_CREAT | os.O_EXCL | os.O_WRONLY | os.O_CLOEXEC, mode), "wb") as file:
        file.write(data)
        file.flush()
        sync_file(file.fileno())
    new.replace(path)
    sync_folder(path.parent)


def sync_folder(folder: Path) -> None:
    """Returns when the drive has stored the new and removed names of the folder."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        sync_file(descriptor)
    finally:
        os.close(descriptor)
