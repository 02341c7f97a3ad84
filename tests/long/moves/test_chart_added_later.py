"""A chart that the plan gets after `download-charts` is downloaded and compared with K3s before a machine is converted."""

import shutil

import pytest
import yaml

from portkey_migrate.journal.read import history
from tests.releases.outcomes import run
from tests.support.lab_operator import REPO, lab_operator

pytestmark = pytest.mark.world("fork")


def test_advance_repeats_the_download_before_it_converts_a_machine(tmp_path):
    home = shutil.copytree(REPO / "tests/releases/9ab15901/node", tmp_path / "plan")
    file = home / "phases/1-first-machine.yaml"
    phase = yaml.safe_load(file.read_text())
    with_chart = [{"task": "download-charts"}, *phase["do"]]
    file.write_text(yaml.safe_dump({**phase, "do": [item for item in with_chart if "run" not in item]}))
    with lab_operator(tmp_path, "portkey-start", home) as operator:
        run(operator, "advance", "task", "download-charts")
        file.write_text(yaml.safe_dump({**phase, "do": with_chart}))

        run(operator, "advance")

        rows = [(entry.subject, row.name) for entry in history(operator.state) if entry.move for row in entry.move.rows]
    first_of_machine = next(n for n, (subject, _) in enumerate(rows) if subject == "node/metal2")
    assert {"chart:install-cilium", "releases-are-as-on-k3s"} <= {name for _, name in rows[:first_of_machine]}
