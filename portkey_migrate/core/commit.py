"""Finds the commit that this package is made from. Every command imports this module, so it reads Git's files and starts no process.

A checkout is read at each start, because `git pull` changes its code without a new installation. A wheel, a source distribution and an archive
of Git have the commit in `commit.txt` (`hatch_build.py`, `.gitattributes`).
"""

from pathlib import Path

_LENGTHS = (40, 64)  # of SHA-1 and SHA-256


def installed_commit(package: str | Path = Path(__file__).parents[1]) -> str:
    """The commit's hash, or "" if it is unknown. `package`: the folder of this package."""
    for find in (_written_commit, _checked_out_commit):
        try:
            commit = find(Path(package))
        except OSError, ValueError:
            continue
        if len(commit) in _LENGTHS and not commit.strip("0123456789abcdef"):
            return commit
    return ""


def _written_commit(package: Path) -> str:
    return _read(package / "commit.txt")


def _checked_out_commit(package: Path) -> str:
    """Follows https://git-scm.com/docs/gitrepository-layout."""
    git = shared = package.parent / ".git"
    if git.is_file():  # a worktree or a submodule
        git = shared = package.parent / _read(git).removeprefix("gitdir: ")
    if (git / "commondir").exists():
        shared = git / _read(git / "commondir")
    head = _read(git / "HEAD")
    branch = head.removeprefix("ref: ")
    if branch == head:
        return head
    if (shared / branch).exists():
        return _read(shared / branch)
    return next((line.partition(" ")[0] for line in _read(shared / "packed-refs").splitlines() if line.endswith(f" {branch}")), "")


def _read(path: Path) -> str:
    return path.read_text(encoding="utf-8").strip()
