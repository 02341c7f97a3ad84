"""The paths of the probe on the source. Its route leads to the app without the app's allow list, so nobody may be able to guess them."""

from __future__ import annotations

import hashlib
import re

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, PROBE, PROBE_PATH, key_path, of_app
from portkey_migrate.core.model import Host, Ref, value_at

#: Earlier releases have recorded it without the random part.
_PREFIX = re.compile(rf"{re.escape(PROBE_PATH)}(-[0-9a-f]+)?")


def on_target(context: Context, namespace: str) -> Ref:
    """The app's probe Ingress. The objects of the source's probe have the same name."""
    return Ref("target", "Ingress", namespace, of_app(PROBE, context.inventory.own_name if context.inventory is not None else ""))


def new_prefix(context: Context, namespace: str) -> str:
    """The prefix for an object of the source's probe. Its random part comes from the UID of the target's probe, which exists by then."""
    uid = context.get(on_target(context, namespace)).uid
    return _recorded_prefix(context, namespace) or f"{PROBE_PATH}-{hashlib.sha256(uid.encode()).hexdigest()[:32]}"


def prefix(context: Context, namespace: str) -> str:
    """What the source's probe removes from a path before it forwards the request to the target."""
    return _recorded_prefix(context, namespace) or PROBE_PATH


def forwarded_paths(context: Context, host: Host) -> list[str]:
    """All that the probe has to reach on the target: the redirect of its probe, and the path that shows whether the app works."""
    key = value_at(context.get(on_target(context, host.namespace)).object, MADE_BY_FIELD) or context.key
    return [key_path(str(key)), *([host.path.partition("?")[0]] if host.path else [])]


def _recorded_prefix(context: Context, namespace: str) -> str:
    for change in context.changes.values():
        is_probe = (change.ref.system, change.ref.namespace, change.ref.name) == ("source", namespace, on_target(context, namespace).name)
        if is_probe and (found := _PREFIX.search(str(change.after))):
            return found[0]
    return ""
