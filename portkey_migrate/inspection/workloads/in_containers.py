"""Looks into the containers of either cluster: with `kubectl exec`, and at the ConfigMaps and Secrets that they get."""

from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.programs import Entries
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.systems.kube.clients import KUBECTL

_TIMEOUT = 20.0  # seconds


def exec_in(context: Context, side: str, pod: Mapping[str, Any], container: str) -> list[str]:
    """The first words of a command that runs in a container."""
    return KUBECTL.words(context, side, ObjectMeta(pod).namespace, "exec", ObjectMeta(pod).name, "-c", container, "--")


def run_in(context: Context, pod: Mapping[str, Any], container: str, *command: str, side: str = "source") -> CommandResult:
    """Runs a command that only reads. It fails if the image lacks the program, or the role lacks `create pods/exec`."""
    return context.run([*exec_in(context, side, pod, container), *command], _TIMEOUT)


def live_entries(context: Context, side: str, namespace: str) -> Entries:
    """A kind is listed once, and only if a rule asks for a setting that comes from it. A Secret has the HMACs of its values."""

    def entries(kind: str, name: str) -> Mapping[str, str]:
        objects = context.list(side, kind, namespace)
        return next((found.get("data") or {} for found in objects if ObjectMeta(found).name == name), {})

    return entries
