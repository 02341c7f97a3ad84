"""The contract tests, run on a real server with controllers."""

import re
import subprocess
import sys
import threading
from pathlib import Path

from tests.servers.conformance.cluster import Cluster
from tests.servers.conformance.conftest import ENV, Tally


def test_contract_tests_pass_on_the_real_server(cluster_with_controllers: Cluster, tally: Tally, repo: Path, tmp_path: Path) -> None:
    """None of them is skipped."""
    request_file, finished = tmp_path / "forget", threading.Event()

    def restart_on_request() -> None:
        """The contract tests create a file to request a restart, after which the server has no history."""
        while not finished.wait(0.05):
            if request_file.exists():
                cluster_with_controllers.restart_server()
                request_file.unlink()

    helper = threading.Thread(target=restart_on_request)
    helper.start()
    try:
        env = {
            **ENV,
            "KUBECONFIG": str(cluster_with_controllers.kubeconfig),
            "CONTRACT_WEAK_TOKEN": cluster_with_controllers.weak_token,
            "CONTRACT_FORGET": str(request_file),
        }
        result = subprocess.run(
            [sys.executable, "-m", "pytest", "tests/lab/contract", "-q", "-p", "no:cacheprovider"],
            cwd=repo, env=env, capture_output=True, text=True, check=False,
        )  # fmt: skip
    finally:
        finished.set()
        helper.join()
    assert result.returncode == 0, result.stdout[-6000:] + result.stderr[-2000:]
    summary = result.stdout.strip().splitlines()[-1]
    assert "skipped" not in summary, result.stdout[-3000:]
    tally.contract = int(re.search(r"(\d+) passed", summary)[1])  # type: ignore[index]  # no match is a failure
