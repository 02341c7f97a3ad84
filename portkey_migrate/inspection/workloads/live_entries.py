"""The ConfigMaps and Secrets for a `Program` of either cluster, for the checks that do not read all objects of K3s."""

from __future__ import annotations

from collections.abc import Mapping
from http import HTTPStatus

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.programs import Entries
from portkey_migrate.core.errors import Unreachable


def live_entries(context: Context, side: str, namespace: str) -> Entries:
    """A kind is listed once, and only if a rule asks for a setting that comes from it. A Secret has the HMACs of its values."""

    def entries(kind: str, name: str) -> Mapping[str, str]:
        try:
            objects = context.list(side, kind, namespace)
        except Unreachable as error:
            if error.status != HTTPStatus.FORBIDDEN:  # the role of an earlier release may lack this list
                raise
            return {}
        return next((found.get("data") or {} for found in objects if found["metadata"]["name"] == name), {})

    return entries
