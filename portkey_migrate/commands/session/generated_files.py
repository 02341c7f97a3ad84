"""Writes files that their owner may edit afterwards.

The first line of each has a checksum of its path and of what was written. So an edit shows on any computer, and without the journal.
"""

import hashlib
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from portkey_migrate.core.syncing import READABLE, replace_file

#: What is new for an edited file goes into a second one, whose name ends with this.
PROPOSAL = ".new"


class Written(NamedTuple):
    changed: list[str]
    removed: list[str]
    outdated: list[str]  # edited files that have a proposal beside them

    def notes(self, folder: str) -> list[str]:
        return [f"{folder}/{path} has your edits, so it was kept. Merge {path}{PROPOSAL} into it, including the first line" for path in self.outdated]


def write_unless_edited(folder: Path, texts: Mapping[str, str]) -> Written:
    """Writes each text to its path below the folder, and removes the unedited files that are no longer wanted. Raises `OSError`."""
    behind_links = (folder / f"{path}{ending}" for path in texts for ending in ("", PROPOSAL))  # `rglob` enters no linked folder
    files = (file for file in {*folder.rglob("*"), *behind_links} if file.is_file() or file.is_symlink())
    present = {file.relative_to(folder).as_posix(): _read(file) for file in files}
    edited = {path for path, text in present.items() if text != _stamped(path, text.partition("\n")[2])}
    outdated = [path for path in texts if path in edited and _checksum(path, texts[path]) not in present[path]]
    wanted = {f"{path}{PROPOSAL}" if path in outdated else path: _stamped(path, text) for path, text in texts.items()}
    changed = [path for path, text in wanted.items() if path not in edited and present.get(path) != text]
    for path in changed:
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        replace_file(folder / path, wanted[path].encode(), READABLE)
    removed = sorted(present.keys() - edited - wanted.keys())
    for path in removed:
        (folder / path).unlink()
    return Written(changed, removed, outdated)


def _read(file: Path) -> str:
    """Other line ends and a byte order mark are no edit. A link is one."""
    return "" if file.is_symlink() else file.read_text(encoding="utf-8-sig", errors="replace")


def _checksum(path: str, text: str) -> str:
    return hashlib.sha256(f"{path.removesuffix(PROPOSAL)}\n{text}".encode(errors="replace")).hexdigest()[:8]


def _stamped(path: str, text: str) -> str:
    line = f"Written by `migrate` ({_checksum(path, text)}). If you edit it, your version stays."
    return f"<!-- {line} -->\n{text}" if path.removesuffix(PROPOSAL).endswith(".md") else f"# {line}\n{text}"
