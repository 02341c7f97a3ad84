"""How `migrate` asks the running processes for passes."""

import signal
import socket
import time

import pytest

from portkey_migrate.data.copy.volume_copy import program_files
from portkey_migrate.data.copy.volume_copy.errors import CopyError
from portkey_migrate.data.copy.volume_copy.request import Request
from tests.data.volume_copy.volumes import write

pytestmark = pytest.mark.world("subprocess", "sleep")


@pytest.fixture
def closed_port():
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield reserved.getsockname()[1]


def test_program_fits_into_a_config_map():
    assert sum(len(text.encode()) for text in program_files().values()) < 1 << 20


def test_pass_that_has_ended_is_not_made_again(copy):
    write(copy.source / "file", "copied")
    done = copy.send("last", id="last")
    write(copy.target / "file", "written by the app")

    copy.start_sender()
    assert copy.send("last", id="last", patience=1) == done
    copy.sender.lose_state()
    copy.start_sender()
    assert copy.send("last", id="last")["sha256"] == done["sha256"]

    assert (copy.target / "file").read_text() == "written by the app"


def test_sealed_receiver_ends_and_makes_no_other_pass(copy):
    write(copy.source / "file", "copied")
    copy.send("last", seal=True)
    assert copy.receiver.process.wait() == 0
    write(copy.target / "file", "written by the app")
    copy.start_receiver()
    assert copy.result("last")["reason"] == "sealed"
    assert (copy.target / "file").read_text() == "written by the app"


def test_new_request_cancels_a_pass_that_waits(copy, closed_port):
    copy.ask("early", port=closed_port)
    while not any("Trying again" in line.get("warning", "") for line in copy.sender.new_lines()):
        time.sleep(0.01)
    copy.send("early")


def test_pass_without_a_connection_fails_and_the_sender_stays(copy, closed_port):
    assert copy.result("early", port=closed_port, patience=0)["reason"] == "no-connection"
    copy.send("early")


def test_sender_ends_when_it_is_idle_after_a_pass(copy):
    copy.start_sender("--idle", "0")
    copy.send("early")
    assert copy.sender.process.wait() == 0


def test_terminated_pod_ends_at_once(copy):
    """The first process of a container gets only the signals that it handles."""
    copy.receiver.process.terminate()
    assert copy.receiver.process.wait() == 128 + signal.SIGTERM


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("last", "is not a JSON object"),
        ('{"id": "1", "pass": "final", "to": "node"}', "has no valid pass, to"),
        ('{"id": "1", "pass": "last", "to": "node:1", "discard": "no", "kep": "x"}', "has no valid discard, kep"),
        ('{"id": "1", "pass": "last", "to": "node:1", "keep": "../x"}', "has no valid keep"),
    ],
)
def test_wrong_request_is_named(text, error):
    with pytest.raises(CopyError, match=error):
        Request.parse(text.encode())


def test_sender_reports_a_wrong_request_and_stays(copy):
    assert copy.result("final")["error"] == "The request has no valid pass"
    copy.send("early")
