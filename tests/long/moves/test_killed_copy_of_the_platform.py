"""`copy-platform` is killed at each commit and each send, and the repeated command ends as an uninterrupted one."""

import re

import pytest

from portkey_migrate.commands.rehearsal.rehearse import rehearse
from tests.support.homes import answer
from tests.support.lab_operator import lab_operator

#: A rehearsal expects both clusters as before after a rollback. That of this task leaves its copies on Talos.
COPIES_STAY = re.compile(r"crash point back-\d+ [^:]+: (unexpected difference: target/[^;]+; )+again: .*")


@pytest.mark.world("fork", "subprocess", "sleep")
def test_copy_survives_a_kill_at_each_point(tmp_path):
    world, folder = tmp_path / "bare.yaml", tmp_path / "home"
    world.write_text("like: attic\nname: bare\nclusters: {target: {products: [talos], flux: null}}\n")
    folder.mkdir()
    with lab_operator(tmp_path, str(world), folder) as operator:
        assert operator.run_command("init").code == 0
    answer(folder)
    document = rehearse("task/copy-platform", kill="all", home=folder, world=str(world), folder=tmp_path / "run")
    assert [reason for reason in document["reasons"] if not COPIES_STAY.fullmatch(reason)] == []
    assert (document["crashes"]["points"] >= 50, document["crashes"]["double_effects"]) == (True, 0)
