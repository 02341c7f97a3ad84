"""The kind of computer on which `migrate` runs."""

import platform

_ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}


def this_computer() -> tuple[str, str]:
    """The system and the architecture, as the names of downloads have them."""
    return platform.system().lower(), _ARCHITECTURES.get(platform.machine(), platform.machine())
