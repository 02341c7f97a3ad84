"""This version and release fefa409d exclude each other. The code of the release comes from the history of the repository."""

import subprocess
import sys
from datetime import UTC, datetime

import pytest

from portkey_migrate.core.errors import Locked
from portkey_migrate.journal import lock
from tests.support.lab_operator import REPO

pytestmark = pytest.mark.world("subprocess")
ANNA = lock.Holder("anna", "ws-12", 4411, datetime(2026, 11, 24, tzinfo=UTC))
BOB = """
from datetime import UTC, datetime
from pathlib import Path
from portkey_migrate.journal import lock
assert "release.zip" in lock.__file__
try:
    with lock.held(Path.cwd(), lock.Holder("bob", "ws-3", 7, datetime.now(UTC))):
        input("held\\n")
except lock.Locked as error:
    print("locked by", error.data["who"])
"""


def start_release(state):
    archive, parts = state / "release.zip", [f"portkey_migrate/{part}" for part in ("__init__.py", "core", "journal")]
    if subprocess.run(["git", "archive", "--output", archive, "fefa409d", *parts], cwd=REPO, check=False).returncode:
        pytest.skip("this checkout does not have the commit fefa409d")
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    return subprocess.Popen([sys.executable, "-c", BOB], cwd=state, env={"PYTHONPATH": str(archive)}, text=True, **pipes)


def test_release_is_refused_while_this_version_has_the_lock(tmp_path):
    with lock.held(tmp_path, ANNA), start_release(tmp_path) as release:
        assert release.communicate("\n")[0] == "locked by anna\n"


def test_this_version_is_refused_until_the_release_has_ended(tmp_path):
    with start_release(tmp_path) as release:
        assert release.stdout.readline() == "held\n"
        assert lock.is_held(tmp_path)
        with pytest.raises(Locked) as refusal, lock.held(tmp_path, ANNA):
            pass
        assert refusal.value.holder.who == "bob"
        release.communicate("\n")
    assert not lock.is_held(tmp_path)
