"""The images, requests and limits of the Pods that `migrate` runs.

A Pod that does work has requests, so that it is not the first one to be evicted. It gets limits only if its namespace demands them, because a limit
would slow a copy down (facts/kubernetes#quotas-for-cpu-and-memory).
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any

from portkey_migrate.core.cluster.context import Context

# ---- images ----
# `helper-images` in phases/migration.yaml replaces them, for example with those of a mirror.

COPY_IMAGE, EXPORT_IMAGE, STORAGE_TEST = "copy", "export", "storage-test"
DEFAULT_IMAGES = {
    COPY_IMAGE: "docker.io/library/python:3.13-slim",
    EXPORT_IMAGE: "docker.io/restic/restic:0.18.1",
    STORAGE_TEST: "docker.io/library/busybox:1.37.0",
}


def helper_image(context: Context, purpose: str) -> str:
    return context.plan.helper_images.get(purpose, DEFAULT_IMAGES[purpose])


# ---- requests and limits ----

Resources = Mapping[str, Mapping[str, str]]

#: For a Pod that copies or exports a volume.
OF_A_HELPER: Resources = {"requests": {"cpu": "10m", "memory": "64Mi"}, "limits": {"cpu": "500m", "memory": "512Mi"}}
#: For a Pod that is never started.
OF_A_DRY_RUN: Resources = {"requests": {"cpu": "1m", "memory": "1Mi"}, "limits": {"cpu": "1m", "memory": "1Mi"}}
#: A ResourceQuota refuses every Pod until its controller has counted what is used.
QUOTA_IS_NEW = "status unknown for quota"
_OF_A_QUOTA = re.compile(r"(?:must specify |[;,] ?)(?:limits\.|requests\.)?(cpu|memory)\b")
_OF_A_LIMIT_RANGE = re.compile(r"(cpu|memory) usage per \w+ is \S+\s+No (?:limit|request) is specified")
_OUT_OF_RANGE = re.compile(r"usage per \w+ is \S+ but |limit to request ratio per |must be less than or equal to \w+ limit")


def with_requests(containers: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """The containers with the requests of a helper, unless they state their own."""
    return [{"resources": {"requests": dict(OF_A_HELPER["requests"])}, **container} for container in containers]


def without_refused_resources(containers: Sequence[Mapping[str, Any]], refusal: str) -> list[dict[str, Any]] | None:
    """The containers without requests and limits, if a LimitRange has refused them: then its defaults apply. None: that is not the reason."""
    return [{**container, "resources": {}} for container in containers] if _OUT_OF_RANGE.search(refusal) else None


def with_demanded_resources(containers: Sequence[Mapping[str, Any]], refusal: str, amounts: Resources) -> list[dict[str, Any]] | None:
    """The containers with the requests and limits whose absence a refusal names. None: it names none that they lack."""
    demanded = {*_OF_A_QUOTA.findall(refusal.partition("failed quota: ")[2]), *_OF_A_LIMIT_RANGE.findall(refusal)}
    completed = [{**container, "resources": _completed(container.get("resources") or {}, demanded, amounts)} for container in containers]
    return completed if demanded and completed != list(containers) else None


def _completed(stated: Resources, demanded: set[str], amounts: Resources) -> Resources:
    return {part: {**{name: values[name] for name in sorted(demanded)}, **stated.get(part, {})} for part, values in amounts.items()}
