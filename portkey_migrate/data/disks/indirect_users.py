"""Asks a K3s node what reaches a data disk by another path: through a symbolic link, or as a branch of mergerfs.

Neither keeps the disk busy, so it could be unmounted, and their writes would then go to the disk of the system.
"""

from collections.abc import Iterator, Sequence
from fnmatch import fnmatch
from pathlib import PurePosixPath
from shlex import join

from portkey_migrate.systems.output import not_understood


def command(folders: Sequence[str]) -> str:
    """Prints a line for each folder with its path without links, and then each argument of each mergerfs process."""
    return rf"""for folder in {join(folders)}; do realpath -m -- "$folder" || echo; done
for name in $(grep -lsx mergerfs /proc/[0-9]*/comm); do tr '\0' '\n' < "${{name%comm}}cmdline"; done; echo end"""


def users(output: str, folders: Sequence[str], mount: str) -> Iterator[str]:
    """Those of the folders that lead to the disk, and each branch of mergerfs on it. `output`: that of `command`."""
    lines = output.splitlines()
    if len(lines) <= len(folders) or lines[-1] != "end":
        raise not_understood("the users of a disk", "realpath", output)
    yield from (folder for folder, path in zip(folders, lines, strict=False) if path and PurePosixPath(path).is_relative_to(mount))
    depth = len(PurePosixPath(mount).parts)
    for branch in (branch.partition("=")[0] for argument in lines[len(folders) :] for branch in argument.split(":")):
        if fnmatch(mount, str(PurePosixPath(*PurePosixPath(branch).parts[:depth]))) and branch.startswith("/"):
            yield f"the mergerfs branch {branch}"
