"""The kubectl command with which the operator changes one object, as lines of a remedy."""

from typing import Any

from portkey_migrate.core import yaml_writer
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Ref
from portkey_migrate.core.text import shell_line
from portkey_migrate.systems.kube.clients import KUBECTL


def kubectl_lines(context: Context, side: str, *parts: list[str]) -> list[Fix]:
    """One command, with a line for each part of its arguments."""
    *first, last = [KUBECTL.line(context, side, ""), *(f"  {shell_line(part)}" for part in parts)]
    return [*(Fix(to_copy=f"{line} \\") for line in first), Fix(to_copy=last)]


def patch_command(context: Context, ref: Ref, **operation: Any) -> list[Fix]:
    """`operation`: of a JSON patch. kubectl also reads it as YAML, which is shorter."""
    target = ["-n", ref.namespace, "patch", ref.kind.lower(), ref.name, "--type=json", "-p"]
    *first, last = kubectl_lines(context, ref.system, target, [yaml_writer.value([operation])])
    before, found, value = last.to_copy.partition(" value: ")
    return [*first, Fix(to_copy=before), Fix(to_copy=f"    {found}{value}")] if found else [*first, last]
