"""The record of what `migrate init` has written."""

import json
import shutil

import pytest

from portkey_migrate.commands.session import plan_folder
from portkey_migrate.planning.answers import Choices


def test_stored_proposal_is_read_and_written_the_same(repo, tmp_path):
    stored = repo / "tests/releases/proposal_format_1/proposal.json"
    shutil.copy(stored, tmp_path)
    proposal = plan_folder.load_proposal(tmp_path)
    assert proposal.choices == Choices(["writing"], ["blog"], ["pc2"], ["node/pc3", "app/writing"])
    plan_folder.save_proposal(tmp_path, proposal)
    assert json.loads((tmp_path / "proposal.json").read_text()) == json.loads(stored.read_text())


@pytest.mark.parametrize("text", ["", "[]", '{"files": {"talos/../../.bashrc": "", "/etc/hosts": ""}, "choices": {}}'])
def test_damaged_proposal_names_no_file(tmp_path, text):
    (tmp_path / "proposal.json").write_text(text)
    assert plan_folder.load_proposal(tmp_path).files == {}
