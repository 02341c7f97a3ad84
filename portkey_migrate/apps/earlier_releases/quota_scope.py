"""Gives a namespace fence the scope that the quotas of today have from the start."""

from collections.abc import Mapping
from contextlib import suppress
from itertools import count

from portkey_migrate.core.cluster.names import FENCE, FENCE_OFF, FENCE_ON, WITHOUT_HELPER_PODS
from portkey_migrate.core.errors import Conflict
from portkey_migrate.core.model import Change, Ref, matches, value_at
from portkey_migrate.core.ports import System

_POD_LIMIT = "spec.hard.pods"


def scope_earlier_fence(systems: Mapping[str, System], pod: Ref, token: str) -> None:
    """Lets helper Pods pass the quota of an earlier release. That release raised the limit for each one, and may have been killed then."""
    quota, system = Ref(pod.system, "ResourceQuota", pod.namespace, FENCE), systems[pod.system]
    wanted = {**WITHOUT_HELPER_PODS, _POD_LIMIT: FENCE_ON}
    for attempt in count():
        seen = system.read(quota)
        if value_at(seen.object, _POD_LIMIT) in (None, FENCE_OFF) or matches(seen.object, wanted):
            return
        with suppress(Conflict):  # its controller has updated the status meanwhile
            system.send(Change(quota, seen.fields(list(wanted)), wanted), seen, f"{token}.{attempt}")
