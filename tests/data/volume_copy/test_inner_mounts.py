"""A copy back to a folder of K3s that contains a mount. On Talos, all was one file system."""

import os
import shutil

import pytest

from tests.data.volume_copy.processes import Copy
from tests.data.volume_copy.volumes import write

pytestmark = [pytest.mark.world("subprocess", "sleep"), pytest.mark.skipif(os.geteuid() != 0, reason="only root can mount a folder")]
FILM = bytes(range(256)) * 12_000


@pytest.fixture
def back(tmp_path):
    talos = tmp_path / "talos"
    k3s = tmp_path / "k3s"
    (talos / "films").mkdir(parents=True)
    write(talos / "download", FILM)
    shutil.copytree(talos, k3s)
    copy = Copy(talos, k3s, tmp_path)
    copy.receiver.prefix = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" "$0" && exec "$@"', str(k3s / "films")]
    with copy:
        yield copy


def test_file_that_was_moved_into_the_mount_returns(back):
    (back.source / "download").rename(back.source / "films/film")
    back.send("last", keep="back")
    assert (back.target / "films/film").read_bytes() == FILM
    assert not (back.target / "download").exists()


def test_hard_link_into_the_mount_has_a_remedy_that_works(back):
    link = back.source / "films/film"
    link.hardlink_to(back.source / "download")
    assert "'films/film', which the receiver has on another mount" in back.result("early", keep="back")["error"]
    link.unlink()
    write(link, FILM)
    back.send("last", keep="back")
    assert (back.target / "films/film").read_bytes() == FILM
