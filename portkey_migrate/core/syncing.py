"""Makes files and their names on the operator's computer survive a power failure."""

import errno
import fcntl
import os
import sys
from pathlib import Path


def sync_file(descriptor: int) -> None:
    """Returns when the drive has stored the file. On macOS, `fsync` leaves it in the drive's cache (facts/libraries#syncs-on-macos)."""
    os.fsync(descriptor)  # noqa: TID251 (the one place that calls it)
    if sys.platform == "darwin":
        try:
            fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
        except OSError as error:
            if error.errno not in (errno.ENOTSUP, errno.ENOTTY, errno.EINVAL):  # a share for dumps or snapshots may offer only `fsync`
                raise


def sync_folder(folder: Path) -> None:
    """Returns when the drive has stored the new and removed names of the folder."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        sync_file(descriptor)
    finally:
        os.close(descriptor)
