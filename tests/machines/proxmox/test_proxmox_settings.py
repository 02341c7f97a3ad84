"""The settings of Proxmox, and the reference from which its token is read."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.commands.session.connections import Systems
from portkey_migrate.core.errors import Usage
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.systems.settings import Settings, resolve_secret

TOKEN = "migrate@pve!portkey=canary-1234"


class FakeCommand:
    """A command that prints the token, or fails."""

    def __init__(self, code: int = 0) -> None:
        self.code, self.argv = code, list[Sequence[str]]()

    def __call__(self, argv: Sequence[str], timeout: float, stdin: str = "") -> CommandResult:
        self.argv.append(argv)
        return CommandResult(self.code, f"{TOKEN}\n" if not self.code else "canary-half", "canary-error")


def settings(**values: Any) -> Settings:
    return Settings("/home/p/portkey.yaml", {"proxmox": values} if values else {})


@pytest.mark.parametrize("reference", ["env:PVE_TOKEN", "file:{}/token", "cmd:pass show 'portkey proxmox'"])
def test_token_is_read_from_its_reference(reference: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A command runs without a shell."""
    (tmp_path / "token").write_text(f"{TOKEN}\n")
    (tmp_path / "token").chmod(0o600)
    command = FakeCommand()
    monkeypatch.setenv("PVE_TOKEN", TOKEN)
    assert resolve_secret(reference.format(tmp_path), command, "token") == TOKEN
    assert command.argv in ([], [["pass", "show", "portkey proxmox"]])


@pytest.mark.parametrize("reference", ["env:NOT_SET", "file:/not/there", "cmd:false", TOKEN])
def test_error_about_an_unreadable_token_does_not_contain_it(reference: str) -> None:
    """The same applies to a token that stands in place of a reference."""
    with pytest.raises(Usage) as raised:
        resolve_secret(reference, FakeCommand(1), "portkey.yaml: proxmox.token")
    assert "canary" not in f"{raised.value.what} {raised.value.why} {raised.value.hint}"
    assert "portkey.yaml: proxmox.token" in raised.value.what


def test_proxmox_settings_must_be_complete() -> None:
    """The error contains an example. The token is not printed."""
    complete = settings(url="https://192.168.0.2:8006", token="cmd:pass", fingerprint="AB")
    access = complete.proxmox(FakeCommand())
    assert (access.url, access.token, access.fingerprint) == ("https://192.168.0.2:8006", TOKEN, "AB")
    assert "canary" not in repr(access)
    for incomplete in (settings(), settings(url="https://192.168.0.2:8006"), settings(token="env:X")):
        with pytest.raises(Usage, match="not configured") as raised:
            incomplete.proxmox(FakeCommand())
        assert "proxmox: {url:" in raised.value.why
    with pytest.raises(Usage, match=r"proxmox\.pasword"):
        settings(url="https://192.168.0.2:8006", token="cmd:pass", pasword="x").proxmox(FakeCommand())


def test_system_is_connected_on_first_use() -> None:
    """So a missing setting is no error for a command that does not need it."""
    created: list[str] = []
    systems = Systems()

    def create() -> Any:
        created.append("proxmox")
        return object()

    systems.makers["proxmox"] = create
    assert "source" not in systems
    assert created == []
    assert systems["proxmox"] is systems["proxmox"]
    assert created == ["proxmox"]
    with pytest.raises(KeyError):
        systems["weather"]
