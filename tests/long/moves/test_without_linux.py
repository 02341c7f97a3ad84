"""The commands work in a Python without the calls that only Linux has. This is no test on a Mac."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.lab_operator import REPO

pytestmark = pytest.mark.world("subprocess")
SCRIPTS = {
    "lab": (
        """exports=$(migrate lab up); eval "$exports"; trap 'migrate lab down' EXIT
        migrate advance app speedtest -y --confirm portkey; migrate guard; migrate status app speedtest""",
        "prepared",
    ),
    "killed rehearsal": ("migrate rehearse app speedtest --to prepared --kill 5 -o json", '"verdict": "clean"'),
    "unpatch": ("echo text > file; migrate unpatch file --blocks file --to new || test $? = 2", "has no kept blocks"),
}


@pytest.mark.parametrize(("script", "words"), SCRIPTS.values(), ids=SCRIPTS)
def test_command_needs_no_call_of_linux(tmp_path, script, words):
    for folder in ("phases", "talos"):
        (tmp_path / folder).symlink_to(REPO / folder)
    environment = os.environ | {"PYTHONPATH": f"{REPO}/tests/support/like_macos:{REPO}", "PATH": str(Path(sys.executable).parent)}
    result = subprocess.run(["/bin/sh", "-ec", script], cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert (result.returncode, words in result.stdout + result.stderr) == (0, True), result.stdout + result.stderr
