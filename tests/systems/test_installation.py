"""The command for the optional packages fits the installation, and never names a package of an index."""

import json
import sys
from importlib import metadata
from types import SimpleNamespace

import pytest

from portkey_migrate.systems.local.installation import command_for_extras


def installed_from(url, monkeypatch):
    record = SimpleNamespace(read_text=lambda _name: json.dumps({"url": url}) if url else None)
    monkeypatch.setattr(metadata, "distribution", lambda _name: record)


@pytest.mark.parametrize(
    ("marker", "program"),
    [
        ("pipx_metadata.json", "pipx install --force"),
        ("uv-receipt.toml", "uv tool install --force"),
        ("pyvenv.cfg", "pip --python /env/python install"),
    ],
)
def test_same_program_installs_the_same_checkout(marker, program, tmp_path, monkeypatch):
    checkout = tmp_path / "my checkout"
    checkout.mkdir()
    (tmp_path / marker).touch()
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    monkeypatch.setattr(sys, "executable", "/env/python")
    installed_from(checkout.as_uri(), monkeypatch)
    assert command_for_extras() == f"{program} '{checkout}[serve,notify]'"


@pytest.mark.parametrize("url", ["", "file:///no/such/checkout", "https://example.invalid/portkey-migrate.git"])
def test_unknown_checkout_is_a_path_to_fill_in(url, monkeypatch):
    installed_from(url, monkeypatch)
    assert command_for_extras().endswith(" '/path/to/checkout[serve,notify]'")
