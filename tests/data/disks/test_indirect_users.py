"""The command that finds what reaches a data disk by another path, in a real shell."""

import shutil
import subprocess

import pytest

from portkey_migrate.core.errors import Unreachable
from portkey_migrate.data.disks.indirect_users import command, users


def found(folders, mount):
    output = subprocess.run(["/bin/sh", "-c", command(folders)], capture_output=True, check=True, text=True).stdout
    return [*users(output, folders, str(mount))]


@pytest.mark.world("subprocess")
def test_folder_behind_a_link_is_on_the_disk(tmp_path):
    (tmp_path / "my films").symlink_to(tmp_path / "disk")
    folders = [str(tmp_path / name) for name in ("disk2", "my films/new", "missing")]
    assert found(folders, tmp_path / "disk") == [folders[1]]
    assert found([], tmp_path / "disk") == []


@pytest.mark.world("subprocess")
def test_branch_of_a_running_mergerfs_is_on_the_disk(tmp_path):
    """A shell with that name stands for mergerfs."""
    program = shutil.copy("/bin/sh", tmp_path / "mergerfs")
    arguments = [program, "-c", "read line", f"/srv/cache:{tmp_path}/disk*/media=RW", f"{tmp_path}/pool"]
    with subprocess.Popen(arguments, stdin=subprocess.PIPE):
        assert found([], tmp_path / "disk1") == [f"the mergerfs branch {tmp_path}/disk*/media"]
        assert found([], tmp_path / "other") == []


def test_output_that_is_cut_off_is_not_understood():
    with pytest.raises(Unreachable):
        [*users("/srv\n", ["/srv"], "/mnt/disk")]
