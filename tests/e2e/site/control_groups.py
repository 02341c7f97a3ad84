"""Control groups of version 2 that belong to one node."""

import tempfile
from pathlib import Path

from tests.e2e.site.network import run
from tests.e2e.site.waiting import wait_for


def root():
    """That of the computer."""
    return Path(run("findmnt", "--types=cgroup2", "--first-only", "--noheadings", "--output=TARGET").strip())


def create():
    group = Path(tempfile.mkdtemp(prefix="portkey-migrate-", dir=root()))
    group.chmod(0o755)
    return group


def remove(group):
    """Ends all processes of a group first. The programs that are attached to it end with it."""
    (group / "cgroup.kill").write_text("1")
    wait_for(f"the end of the processes in {group}", lambda: "populated 0" in (group / "cgroup.events").read_text())
    run("find", group, "-type", "d", "-delete")
