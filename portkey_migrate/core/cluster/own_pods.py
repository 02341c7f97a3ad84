"""The images of the Pods that `migrate` runs. `helper-images` in phases/migration.yaml replaces them, for example with those of a mirror."""

from __future__ import annotations

from portkey_migrate.core.cluster.context import Context

COPY, EXPORT, STORAGE_TEST = "copy", "export", "storage-test"
DEFAULT_IMAGES = {
    COPY: "docker.io/library/python:3.13-slim",
    EXPORT: "docker.io/restic/restic:0.18.1",
    STORAGE_TEST: "docker.io/library/busybox:1.37.0",
}


def helper_image(context: Context, purpose: str) -> str:
    replaced = context.plan.helper_images if context.plan is not None else {}
    return replaced.get(purpose, DEFAULT_IMAGES[purpose])
