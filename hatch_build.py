"""Writes the commit into wheels and source distributions, for `migrate --version`."""

import runpy
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class CommitHook(BuildHookInterface):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        self._folder = tempfile.TemporaryDirectory()
        if version == "editable":
            return  # it reads the checkout at each start
        package, written = Path(self.root, "portkey_migrate"), Path(self._folder.name, "commit.txt")
        written.write_text(runpy.run_path(str(package / "core" / "commit.py"))["installed_commit"](str(package)) + "\n")
        build_data["force_include"][str(written)] = "portkey_migrate/commit.txt"

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self._folder.cleanup()
