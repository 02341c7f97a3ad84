"""The receiver tries whether it reaches the sender."""

import socket

import pytest

from tests.data.volume_copy.processes import Copy
from tests.data.volume_copy.volumes import write

pytestmark = pytest.mark.world("subprocess", "sleep", "network")


def test_pass_reports_whether_the_way_back_works_and_leaves_no_port_open(tmp_path, monkeypatch):
    monkeypatch.setenv("HOST_IP", "127.0.0.1")
    write(tmp_path / "source" / "data", b"text")
    with Copy(tmp_path / "source", tmp_path / "target", tmp_path) as copy, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        copy.start_sender(f"--port={port}")
        assert "refused" in copy.result("early", return_port=closed.getsockname()[1], patience=0)["no_return"]
        assert copy.result("early", return_port=port)["no_return"] == ""
        assert copy.result("early", no_return="exceeded quota")["no_return"] == "exceeded quota"
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(("127.0.0.1", port))
        assert copy.result("last")["sha256"]
