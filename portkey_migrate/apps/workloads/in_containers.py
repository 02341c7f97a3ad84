"""Runs a command that only reads in a container of an app on K3s."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.systems.kube import kube_of

_TIMEOUT = 20.0  # seconds


def run_in(context: Context, pod: Mapping[str, Any], container: str, *command: str) -> CommandResult:
    """It fails if the image lacks the program, or the role `create pods/exec`."""
    place = ["-n", pod["metadata"]["namespace"], pod["metadata"]["name"], "-c", container]
    return context.run([*shlex.split(kube_of(context, "source").kubectl()), "exec", *place, "--", *command], _TIMEOUT)
