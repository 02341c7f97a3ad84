"""Requests and limits for the Pods of `migrate`, in a namespace that demands them (facts/kubernetes#quotas-for-cpu-and-memory).

Elsewhere these Pods state none: a limit would slow a copy down, and a LimitRange could refuse any value.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

Resources = Mapping[str, Mapping[str, str]]

#: For a Pod that copies or exports a volume.
OF_A_HELPER: Resources = {"requests": {"cpu": "10m", "memory": "64Mi"}, "limits": {"cpu": "500m", "memory": "512Mi"}}
#: For a Pod that is never started.
OF_A_DRY_RUN: Resources = {"requests": {"cpu": "1m", "memory": "1Mi"}, "limits": {"cpu": "1m", "memory": "1Mi"}}
#: A ResourceQuota refuses every Pod until its controller has counted what is used.
QUOTA_IS_NEW = "status unknown for quota"
_OF_A_QUOTA = re.compile(r"(?:must specify |[;,] ?)(?:limits\.|requests\.)?(cpu|memory)\b")
_OF_A_LIMIT_RANGE = re.compile(r"(cpu|memory) usage per \w+ is \S+\s+No (?:limit|request) is specified")


def with_demanded_resources(containers: Sequence[Mapping[str, Any]], refusal: str, amounts: Resources) -> list[dict[str, Any]] | None:
    """The containers with the requests and limits whose absence a refusal names. None: it names none that they lack."""
    demanded = {*_OF_A_QUOTA.findall(refusal.partition("failed quota: ")[2]), *_OF_A_LIMIT_RANGE.findall(refusal)}
    completed = [{**container, "resources": _completed(container.get("resources") or {}, demanded, amounts)} for container in containers]
    return completed if demanded and completed != list(containers) else None


def _completed(stated: Resources, demanded: set[str], amounts: Resources) -> Resources:
    return {part: {**{name: values[name] for name in sorted(demanded)}, **stated.get(part, {})} for part, values in amounts.items()}
