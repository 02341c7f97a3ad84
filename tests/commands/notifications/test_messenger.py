"""Messages go through another process, which can never delay the one that sends them."""

import os
import signal
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.systems.message_sender import ALERTMANAGER
from portkey_migrate.systems.messenger import Messenger

pytestmark = pytest.mark.world("subprocess")


@pytest.fixture(autouse=True)
def time_to_start(monkeypatch):
    """On a busy machine, the process needs longer for its imports than a command waits for it."""
    monkeypatch.setattr("portkey_migrate.systems.messenger._STARTUP", 300.0)


def test_messages_arrive_once_and_in_order(server: Any) -> None:
    messenger = Messenger({"family": (f"ntfy://{server.address}/family", "settings")})
    for number in range(5):
        messenger.send("family", title=f"message {number}", text="text")
    assert messenger.close() == []
    assert server.titles == [f"message {number}" for number in range(5)]
    assert "github" not in str(server.messages)  # a picture that each recipient would load from there


def test_address_behind_a_reference(server: Any, tmp_path: Path) -> None:
    file = tmp_path / "address"
    file.write_text(f"ntfy://{server.address}/family\n")
    file.chmod(0o600)
    messenger = Messenger({"family": (f"file:{file}", "settings"), "missing": ("env:NOT_SET", "settings: notify.missing")})
    messenger.send("missing", title="lost", text="text")
    messenger.send("family", title="sent", text="text")
    (unsent,) = messenger.close()
    assert (unsent.to, unsent.why) == ("missing", "settings: notify.missing: env:NOT_SET returned no value")
    assert server.titles == ["sent"]


def test_refused_message_is_reported_without_the_address(server: Any) -> None:
    server.status = 403
    messenger = Messenger({"family": (f"ntfy://tk_secrettoken@{server.address}/family", "settings")})
    messenger.send("family", title="message", text="text")
    (unsent,) = messenger.close()
    assert unsent.why == "the service refused the message or did not answer"


def test_process_that_reads_nothing_blocks_nobody(server: Any) -> None:
    """The messages are larger than the buffer of a pipe. If `send` waited, this test would never end."""
    messenger = Messenger({"family": (f"ntfy://{server.address}/family", "settings")})
    os.kill(messenger._process.pid, signal.SIGSTOP)
    try:
        for _ in range(100):
            messenger.send("family", title="message", text="x" * 3000)
        assert messenger.failed() == []
    finally:
        os.kill(messenger._process.pid, signal.SIGCONT)
    assert messenger.close() == []
    assert len(server.messages) == 100


def test_killed_process_is_reported(server: Any) -> None:
    messenger = Messenger({"family": (f"ntfy://{server.address}/family", "settings")})
    os.kill(messenger._process.pid, signal.SIGKILL)
    messenger._process.wait()
    messenger.send("family", title="message", text="text")
    (unsent,) = messenger.close()
    assert unsent.to == "family"


def test_withdrawn_message_is_not_sent(server: Any) -> None:
    messenger = Messenger({"operator": (f"ntfy://{server.address}/operator", "settings")})
    messenger.cancel(messenger.send("operator", title="a question", text="text", after=3600))
    messenger.send("operator", title="another message", text="text")
    assert messenger.close() == []
    assert server.titles == ["another message"]


def test_silence_is_extended_and_not_repeated(server: Any) -> None:
    messenger = Messenger({ALERTMANAGER: (f"http://{server.address}", "settings")})
    matchers = [{"name": "namespace", "value": "vaultwarden", "isRegex": False, "isEqual": True}]
    for seconds in (60, 120):
        messenger.send(ALERTMANAGER, app="vaultwarden", matchers=matchers, seconds=seconds)
    assert messenger.close() == []
    first, second = server.silences
    assert first["matchers"] == matchers
    assert (first.get("id"), second["id"]) == (None, "silence-1")
    assert first["endsAt"] < second["endsAt"]
