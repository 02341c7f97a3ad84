"""Rebuilds the earlier version of a file from the blocks that a copy back has kept of it.

This runs on the operator's computer, on files that may be the only ones with that data. So it only reads them, and writes a new file.
"""

import os
import stat
import tempfile
from pathlib import Path
from typing import BinaryIO, NamedTuple

from portkey_migrate.core.errors import Usage
from portkey_migrate.core.syncing import sync_file
from portkey_migrate.core.text import count, shell_line
from portkey_migrate.data.copy.volume_copy import disk, saved_blocks
from portkey_migrate.data.copy.volume_copy.blocks import BLOCK

_HELP = "migrate unpatch --help"
_ZEROS = bytes(BLOCK)


class EarlierFile(NamedTuple):
    """The size in bytes that a file had, and the position of each of its kept blocks, by the number of the block."""

    size: int
    positions: dict[int, int]


def unpatch(file: Path, blocks: Path, destination: Path) -> EarlierFile:
    """Writes `file` with its kept `blocks` to `destination`, which gets its name only when it is complete. Raises `Usage` otherwise."""
    with _open(file, "FILE") as current, _open(blocks, "--blocks") as kept:
        try:
            _refuse_existing(destination)
            earlier = _read_blocks(kept, blocks)
            _refuse_missing_end(file, earlier)
            with tempfile.TemporaryDirectory(prefix=".unpatch-", dir=destination.parent) as folder:
                incomplete = Path(folder, "incomplete")
                _write(incomplete, current, kept, earlier)
                _refuse_existing(destination)  # a large file takes minutes
                incomplete.rename(destination)
        except OSError as error:
            hint = shell_line(["migrate", "unpatch", file, "--blocks", blocks, "--to", "OTHER_PATH"])
            raise Usage(f"--to {destination} was not written", why=error.strerror or str(error), hint=hint) from None
    return earlier


def _open(path: Path, argument: str) -> BinaryIO:
    try:
        if not stat.S_ISREG(path.stat().st_mode):
            raise Usage(f"{argument} {path} is not a regular file", why="the command rebuilds one file at a time", hint=_listing(path))
        return path.open("rb")
    except OSError as error:
        raise Usage(f"{argument} {path} cannot be read", why=error.strerror or str(error), hint=_listing(path.parent)) from None


def _listing(path: Path) -> str:
    return shell_line(["ls", "-la", path])


def _refuse_existing(destination: Path) -> None:
    if os.path.lexists(destination):
        raise Usage(f"--to {destination} exists already", why="it has to name a new file, so that none is replaced", hint=_HELP)


def _read_blocks(kept: BinaryIO, path: Path) -> EarlierFile:
    """The format has no signature. A file counts as kept blocks if it has nothing but records with the right checksums after its header."""
    length, end = os.fstat(kept.fileno()).st_size, saved_blocks.HEADER
    positions = {}
    while record := saved_blocks.read_record(kept.fileno(), end):
        positions[record.number] = end
        end += record.length
    if end == length:
        return EarlierFile(saved_blocks.read_size(kept.fileno()), positions)
    if positions:
        why = f"it is damaged or cut off after byte {end} of {length}; copy it from the volume again"
        raise Usage(f"--blocks {path} is incomplete", why=why, hint=_HELP)
    why = "it is damaged, or not from a directory whose name ends with -blocks; the other kept files are whole, and need only be copied"
    raise Usage(f"--blocks {path} has no kept blocks", why=why, hint=_HELP)


def _refuse_missing_end(file: Path, earlier: EarlierFile) -> None:
    """A copy that shortens a file keeps all blocks of its end."""
    size = file.stat().st_size
    end = range(size // BLOCK, (earlier.size + BLOCK - 1) // BLOCK)
    if size < earlier.size and any(number not in earlier.positions for number in end):
        why = f"it has {count(size, 'byte')}, the earlier file had {earlier.size}, and the blocks lack the rest"
        raise Usage(f"FILE {file} does not fit these blocks", why=why, hint=_HELP)


def _write(path: Path, current: BinaryIO, kept: BinaryIO, earlier: EarlierFile) -> None:
    """Blocks of zeros become holes. `SavedBlocks.put_back` is of no use here, because it needs system calls that only Linux has."""
    with disk.opened(str(path), os.O_WRONLY | os.O_CREAT | os.O_EXCL) as new:
        for number, offset in enumerate(range(0, earlier.size, BLOCK)):
            if number not in earlier.positions:
                data = disk.read(current.fileno(), BLOCK, offset)
            elif record := saved_blocks.read_record(kept.fileno(), earlier.positions[number]):
                data = record.data
            else:
                raise Usage(f"--blocks {kept.name} has changed while it was read", why="a rollback may still be running", hint="migrate status")
            if not _ZEROS.startswith(data):
                disk.write(new, data, offset)
        os.ftruncate(new, earlier.size)
        sync_file(new)
