"""Repeats at the end which objects beside the platform have stayed on K3s. The plan names them, because K3s can be gone."""

from __future__ import annotations

from collections.abc import Iterator

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.network.route_addresses import readable


def left_behind(context: Context) -> Iterator[str]:
    """One sentence for each reason. The plans of earlier releases have theirs in `doubts`."""
    plan = context.plan
    given_up = plan.leave_behind.get("objects", ())
    staying = ((reason, name) for name, reason in plan.not_copied.items() if name not in given_up and not _is_on_talos(name, context))
    yield from (f"Left behind, because {reason}: {listed(names, len(names))}" for reason, names in grouped(staying).items())
    yield from (doubt.removesuffix(".") for doubt in plan.doubts if doubt.startswith("Left behind, so on Talos"))


def _is_on_talos(name: str, context: Context) -> bool:
    kind, _, rest = name.partition("/")
    namespace, _, last = rest.rpartition("/")
    manifests = readable(context, "target", kind) if context.has_target else None
    return ObjectKey(kind, namespace, last) in map(ObjectKey.of, manifests or ())
