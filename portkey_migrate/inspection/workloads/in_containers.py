"""Builds and runs `kubectl exec`, for the checks that look into the containers of an app."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.systems.kube.clients import KUBECTL

_TIMEOUT = 20.0  # seconds


def exec_in(context: Context, side: str, pod: Mapping[str, Any], container: str) -> list[str]:
    """The first words of a command that runs in a container."""
    return KUBECTL.words(context, side, pod["metadata"]["namespace"], "exec", pod["metadata"]["name"], "-c", container, "--")


def run_in(context: Context, pod: Mapping[str, Any], container: str, *command: str, side: str = "source") -> CommandResult:
    """Runs a command that only reads. It fails if the image lacks the program, or the role lacks `create pods/exec`."""
    return context.run([*exec_in(context, side, pod, container), *command], _TIMEOUT)
