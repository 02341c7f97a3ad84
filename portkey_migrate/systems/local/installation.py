"""The command that adds the optional packages to this installation.

The project is not on PyPI, so the command never asks an index for `portkey-migrate`: anybody can register that name.
"""

import json
import sys
from importlib import metadata
from pathlib import Path
from urllib.parse import unquote, urlsplit

from portkey_migrate.core.text import shell_line

#: Always both, because pipx and uv replace the environment, and with it the extras that it had.
_EXTRAS = "[serve,notify]"


def command_for_extras() -> str:
    """Installs the same checkout or wheel again with the same program. If its place is unknown or gone, the command has a placeholder."""
    environment, wanted = Path(sys.prefix), (_installed_from() or "/path/to/checkout") + _EXTRAS
    if (environment / "pipx_metadata.json").exists():
        return shell_line(["pipx", "install", "--force", wanted])
    if (environment / "uv-receipt.toml").exists():
        return shell_line(["uv", "tool", "install", "--force", wanted])
    return shell_line(["pip", "--python", sys.executable, "install", wanted])


def _installed_from() -> str:
    """The installer records a local folder or file (https://packaging.python.org/en/latest/specifications/direct-url/)."""
    try:
        url = urlsplit(json.loads(metadata.distribution("portkey-migrate").read_text("direct_url.json") or "{}").get("url", ""))
    except metadata.PackageNotFoundError, ValueError:
        return ""
    return unquote(url.path) if url.scheme == "file" and Path(unquote(url.path)).exists() else ""
