"""Output whose reader has ended, such as `head`, `tee` after Ctrl-C, or a closed terminal. A move must not stop in its downtime because of that."""

import errno
import os
import stat
import sys
from typing import TextIO


def write_to_stderr(text: str) -> None:
    """Writes at once. If nobody reads any more, this text and all later ones are dropped."""
    try:
        sys.stderr.write(text)
        sys.stderr.flush()
    except OSError:  # also a terminal that was closed
        discard(sys.stderr)


def write_to_stdout(text: str) -> None:
    """A terminal that was closed does not change the exit status. A file that cannot be written does."""
    try:
        sys.stdout.write(text)
    except OSError as error:
        if error.errno != errno.EIO or not stat.S_ISCHR(os.fstat(sys.stdout.fileno()).st_mode):
            raise
        discard(sys.stdout)


def discard(stream: TextIO) -> None:
    """Without this, Python reports another error while it closes the stream, and exits with 120."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())
