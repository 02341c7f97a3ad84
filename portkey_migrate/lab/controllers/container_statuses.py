"""What a kubelet reports about the containers of a running Pod. The init containers of the lab take no time.

Reproduces facts/kubernetes#init-containers.
"""

from collections.abc import Callable

from portkey_migrate.lab.objects.store import Object


def container_statuses(spec: Object, image_id: Callable[[str], str], started: str, *, ready: bool = True) -> dict[str, list[Object]]:
    """The lists of containers in the status of a Pod with this spec. `image_id` gives the digest of an image."""
    running = {"ready": ready, "started": True, "state": {"running": {"startedAt": started}}}
    run = {"exitCode": 0, "reason": "Completed", "startedAt": started, "finishedAt": started}
    completed = {"ready": True, "started": False, "state": {"terminated": run}}

    def status_of(container: Object, state: Object) -> Object:
        return {"name": container["name"], "image": container["image"], "imageID": image_id(container["image"]), "restartCount": 0, **state}

    statuses = {"containerStatuses": [status_of(container, running) for container in spec["containers"]]}
    for container in spec.get("initContainers") or ():
        is_sidecar = container.get("restartPolicy") == "Always"
        statuses.setdefault("initContainerStatuses", []).append(status_of(container, running if is_sidecar else completed))
    return statuses
