"""Random trees with random changes, while the processes are killed and lose their indexes. `SEEDS=300` tries more of them."""

import os
import random
import tempfile
from pathlib import Path

import pytest

from portkey_migrate.data.copy.volume_copy.tree import WORK
from tests.data.volume_copy.processes import SMALL_STEPS, WITHOUT_AMPLE_ROOM, Copy
from tests.data.volume_copy.random_volume import RandomVolume
from tests.data.volume_copy.volumes import checksum, describe, unpacked

pytestmark = pytest.mark.world("subprocess", "sleep")
SEEDS = range(int(os.environ.get("SEEDS", "4")))


def pass_with_mishaps(copy, chance, kind, **options):
    """The receiver is killed before one of its changes, and either side may be replaced."""
    if is_doomed := chance.randrange(2):
        copy.start_receiver(changes=chance.randrange(40))
    copy.ask(kind, **options)
    if (result := copy.wait()) is None:
        if not chance.randrange(3):
            chance.choice((copy.sender.lose_state, copy.sender.kill))()
            copy.start_sender()
        if not chance.randrange(3):
            copy.receiver.lose_state()
        copy.start_receiver()
        result = copy.wait()
    elif is_doomed:
        copy.start_receiver()
    assert "error" not in result, result
    return result


def checksums(folder):
    return {checksum(path) for path in folder.rglob("*") if path.is_file() and not path.is_symlink()}


@pytest.fixture
def store():
    """A folder on another file system."""
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        yield Path(folder)


@pytest.mark.parametrize("seed", SEEDS)
def test_volume_arrives_and_comes_back(tmp_path, store, seed):
    chance = random.Random(seed)  # noqa: S311 - the same in each run
    k3s, talos = RandomVolume(tmp_path / "k3s", seed), RandomVolume(tmp_path / "talos", -seed - 1)
    k3s.change(60)
    (k3s.root / "never-empty").touch()
    copy = Copy(k3s.root, talos.root, tmp_path, at_rest=0.02)
    copy.sender.prelude = copy.receiver.prelude = SMALL_STEPS
    with copy:
        for _ in range(2):
            pass_with_mishaps(copy, chance, "early", allow_empty=True)
            k3s.change(15)
        pass_with_mishaps(copy, chance, "last", mark="move", allow_empty=True)
    assert describe(talos.root) == describe(k3s.root)

    before = checksums(k3s.root)
    talos.change(15)
    back = Copy(talos.root, k3s.root, tmp_path, at_rest=0.02)
    back.store = back.keep_in = store if seed % 3 else None
    with back:
        if seed % 2:
            pass_with_mishaps(back, chance, "early", keep="back", allow_empty=True)
            talos.change(15)
        pass_with_mishaps(back, chance, "last", keep="back", since_mark=not seed % 2, allow_empty=True)
    assert describe(k3s.root) == describe(talos.root)
    assert before <= checksums(k3s.root) | checksums(back.store or unpacked(k3s.root))
    assert not (back.store and [*k3s.root.glob(".portkey-migrate-*")])


@pytest.mark.parametrize("seed", SEEDS)
def test_unfinished_copy_back_is_undone(tmp_path, store, seed):
    """In turns the files are kept whole, as blocks, and on another file system."""
    chance = random.Random(seed)  # noqa: S311 - the same in each run
    k3s, talos = RandomVolume(tmp_path / "k3s", seed), RandomVolume(tmp_path / "talos", -seed - 1)
    k3s.change(80)
    with Copy(k3s.root, talos.root, tmp_path) as copy:
        copy.send("last")
    before = describe(k3s.root)
    back = Copy(talos.root, k3s.root, tmp_path, keep_in=store if seed % 4 >= 2 else None)
    back.receiver.prelude = WITHOUT_AMPLE_ROOM if seed % 2 else ""
    with back:
        for _ in range(2):
            talos.change(20)
            pass_with_mishaps(back, chance, "early", keep="back", allow_empty=True)
        talos.change(10)
        back.start_receiver(changes=chance.randrange(20))
        back.ask("early", keep="back", allow_empty=True)
        back.wait()

        back.restore(changes=chance.randrange(60))
        assert back.restore()["phase"] == "restored"

    assert not (k3s.root / WORK).exists()
    assert {**describe(k3s.root), ".": None} == {**before, ".": None}
