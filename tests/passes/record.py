"""Reads and writes `tests/e2e/passes.json`, which has a text of `ID:SECONDS` for each suite and tree. An id is the hash of a test's name."""

import fcntl
import hashlib
import json
import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

REPOSITORY = Path(__file__).parents[2]
FILE = REPOSITORY / "tests" / "e2e" / "passes.json"
PACKAGE = "portkey_migrate"


class Pass(NamedTuple):
    tree: str
    seconds: int


def id_of(name):
    return hashlib.sha256(name.encode()).hexdigest()[:8]


def _parsed(trees):
    passes = {}
    for tree, text in trees.items():
        for entry in text.split():
            id_, _, seconds = entry.partition(":")
            passes[id_] = Pass(tree, int(seconds))
    return passes


def read(suite, file=FILE):
    """The last pass of each test, by its id."""
    with file.open() as stream:
        fcntl.flock(stream, fcntl.LOCK_SH)
        return _parsed(json.load(stream).get(suite, {}))


def write(suite, name, last, file=FILE):
    """`last`: None for a test that has failed. Several runs can write at the same time."""
    with file.open("r+") as stream:
        fcntl.flock(stream, fcntl.LOCK_EX)
        suites = json.load(stream)
        trees = {}
        for id_, found in sorted((_parsed(suites.get(suite, {})) | {id_of(name): last}).items()):
            if found is not None:
                trees.setdefault(found.tree, []).append(f"{id_}:{found.seconds}")
        suites[suite] = {tree: " ".join(entries) for tree, entries in trees.items()}
        stream.seek(0)
        stream.write(f"{json.dumps(suites, indent=2, sort_keys=True)}\n")
        stream.truncate()


def _git(repository, *words):
    return subprocess.run(["git", *words], cwd=repository, capture_output=True, text=True, check=True).stdout.splitlines()


def present_tree(repository=REPOSITORY):
    """The tree of the package; "" outside of Git, or while the package has changes that are not committed."""
    try:
        return "" if _git(repository, "status", "--porcelain", PACKAGE) else _git(repository, "rev-parse", f"HEAD:{PACKAGE}")[0][:12]
    except OSError, subprocess.CalledProcessError:
        return ""


def trees_since(commit, repository=REPOSITORY):
    """Each tree that the package has had from that commit on, with the first commit that has it."""
    try:
        later = _git(repository, "log", "--reverse", "--format=%h", f"{commit}..HEAD", "--", PACKAGE)
        commits = [*_git(repository, "rev-parse", "--short", f"{commit}^{{commit}}"), *later]
        trees = _git(repository, "rev-parse", *(f"{one}:{PACKAGE}" for one in commits))
    except OSError, subprocess.CalledProcessError:
        sys.exit(f"Git does not know the commit {commit}, so nothing has run. Name a commit of this branch, such as HEAD.")
    return {tree[:12]: one for one, tree in reversed([*zip(commits, trees, strict=True)])}


@dataclass(frozen=True)
class Run:
    """One run of a suite. A sample shortens the tests and must not depend on the record, so it neither reads nor writes it."""

    suite: str
    tree: str  # "": nothing is recorded
    passed: frozenset[str]  # the ids that it skips
    file: Path = FILE

    @classmethod
    def of(cls, suite, repository=REPOSITORY, file=FILE):
        if os.environ.get("SAMPLE"):
            return cls(suite, "", frozenset(), file)
        tree = present_tree(repository)
        since = os.environ.get("SKIP_PASSED", "")
        # HEAD stands for the present code, which is no longer that of HEAD once it is edited.
        trees = {tree} if since == "HEAD" else trees_since(since, repository) if since else ()
        return cls(suite, tree, frozenset(id_ for id_, last in read(suite, file).items() if last.tree in trees), file)

    def skips(self, name):
        return id_of(name) in self.passed

    def record(self, name, seconds, *, has_passed):
        if self.tree:
            write(self.suite, name, Pass(self.tree, round(seconds)) if has_passed else None, self.file)

    def summary(self, skipped):
        """What the record has done to this run, or ""."""
        notes = [f"{skipped} that have passed before were skipped."] if skipped else []
        if not self.tree and not os.environ.get("SAMPLE"):
            notes.append("No pass was recorded, because the package differs from each commit.")
        return " ".join(notes)
