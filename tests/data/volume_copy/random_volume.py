"""A volume that an app changes at random, in every way that a copy has to follow."""

from __future__ import annotations

import contextlib
import mmap
import os
import random
import shutil
from pathlib import Path

from portkey_migrate.data.copy.volume_copy.blocks import BLOCK
from tests.data.volume_copy.volumes import DEFAULT_ACL, change

_NAMES = ("a", "b", "c", "a.b", "a b", "grün", "line\nbreak", os.fsdecode(b"\xff\x01"))
_SIZES = (0, 1, 100, 100, 5000, BLOCK - 1, BLOCK, BLOCK + 1, 3 * BLOCK, 5 * BLOCK + 77, 40 * BLOCK + 5)
_TIMES = (10**18, 10**18, 1_700_000_000_123_456_789)  # few, so that files with other contents have the same size and time


class RandomVolume:
    def __init__(self, root: Path, seed: int) -> None:
        self.root, self._random = root, random.Random(seed)  # noqa: S311 - the same volumes in each run
        root.mkdir(exist_ok=True)

    def change(self, count: int) -> None:
        makers = (self._make_file, self._make_file, self._make_file, self._make_sparse_file, self._make_folder, self._make_special, self._make_link)
        writers = (self._write, self._write, self._write_and_hide_it, self._write_through_memory, self._resize)
        others = (self._rename, self._rename, self._rename_and_leave_symlink, self._delete, self._set_metadata, self._set_attribute)
        for _ in range(count):
            with contextlib.suppress(IndexError):  # there is nothing of the kind that it needs
                self._random.choice((*makers, *writers, *others))()

    def _entries(self) -> list[Path]:
        found = (Path(parent, name) for parent, folders, files in os.walk(self.root) for name in folders + files)
        return sorted(path for path in found if not path.relative_to(self.root).parts[0].startswith((".portkey", "lost+found")))

    def _folders(self) -> list[Path]:
        return [self.root, *(path for path in self._entries() if not path.is_symlink() and path.is_dir())]

    def _file(self, smallest: int = 0) -> Path:
        return self._random.choice([path for path in self._entries() if not path.is_symlink() and path.is_file() and path.stat().st_size >= smallest])

    def _free_name(self, spared: Path | None = None) -> Path:
        """Whatever had it is deleted, unless `spared` is in it or around it."""
        names = [folder / name for folder in self._folders() for name in _NAMES]
        path = self._random.choice([path for path in names if not spared or not (path.is_relative_to(spared) or spared.is_relative_to(path))])
        _remove(path)
        return path

    def _make_file(self) -> None:
        path = self._free_name()
        path.write_bytes(self._random.randbytes(self._random.choice(_SIZES)))
        os.utime(path, ns=(self._random.choice(_TIMES),) * 2)

    def _make_sparse_file(self) -> None:
        path, size = self._free_name(), self._random.choice(_SIZES[4:])
        path.touch()
        os.truncate(path, size)
        change(path, self._random.randrange(size), b"data")

    def _make_folder(self) -> None:
        self._free_name().mkdir()

    def _make_special(self) -> None:
        if self._random.randrange(3):
            self._free_name().symlink_to(self._random.choice(_NAMES))
        else:
            os.mkfifo(self._free_name())

    def _make_link(self) -> None:
        old = self._random.choice([path for path in self._entries() if path.is_symlink() or not path.is_dir()])
        os.link(old, self._free_name(old), follow_symlinks=False)

    def _write(self) -> None:
        path = self._file()
        length = self._random.choice((1, 5000, 2 * BLOCK))
        change(path, self._random.randrange(path.stat().st_size + 1), self._random.choice((bytes(length), self._random.randbytes(length))))

    def _write_and_hide_it(self) -> None:
        path = self._file(1)
        before = path.stat()
        change(path, self._random.randrange(before.st_size), self._random.randbytes(1))
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))

    def _write_through_memory(self) -> None:
        with self._file(1).open("r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
            memory[self._random.randrange(len(memory))] ^= 1

    def _resize(self) -> None:
        os.truncate(self._file(), self._random.choice(_SIZES))

    def _rename(self) -> tuple[Path, Path]:
        old = self._random.choice(self._entries())
        return old, old.rename(self._free_name(old))

    def _rename_and_leave_symlink(self) -> None:
        old, new = self._rename()
        old.symlink_to(os.path.relpath(new, old.parent))

    def _delete(self) -> None:
        _remove(self._random.choice(self._entries()))

    def _set_metadata(self) -> None:
        path = self._random.choice([self.root, *self._entries()])
        if os.geteuid() == 0:
            os.chown(path, self._random.choice((0, 999)), self._random.choice((0, 1000)), follow_symlinks=False)
        if not path.is_symlink():
            path.chmod(self._random.choice((0o700, 0o755, 0o2770, 0o4711)))

    def _set_attribute(self) -> None:
        if self._random.randrange(2):
            os.setxattr(self._random.choice(self._folders()), "system.posix_acl_default", DEFAULT_ACL)
        elif "user.tag" in os.listxattr(path := self._file()):
            os.removexattr(path, "user.tag")
        else:
            os.setxattr(path, "user.tag", self._random.randbytes(5))


def _remove(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)
