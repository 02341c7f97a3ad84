"""GET pods/NAME/log: the log of one container, as plain text.

The API server checks the container's name, and the kubelet whether the container has run. Both refuse with a 400.

Reproduces facts/kubernetes#container-logs.
"""

from __future__ import annotations

from typing import Any

from portkey_migrate.lab.api.message import Refused, Response, bad_request, invalid, invalid_value
from portkey_migrate.lab.api.verbs import Call

_TRUE = ("true", "1", "")  # a parameter without a value means true
_REASONS = {"ErrImagePull": "image can't be pulled", "ImagePullBackOff": "trying and failing to pull image"}


def read_log(call: Call) -> Response:
    pod, name = call.existing(), call.target.name
    spec, status = pod["spec"], pod.get("status") or {}
    containers = [one["name"] for one in [*(spec.get("initContainers") or ()), *(spec.get("containers") or ())]]
    container = call.request.query.get("container", "")
    lines, limit = _number(call, "tailLines", 0), _number(call, "limitBytes", 1)
    if not container and len(spec.get("containers") or ()) != 1:
        raise bad_request(f"a container name must be specified for pod {name}, choose one of: [{' '.join(containers)}]")
    container = container or spec["containers"][0]["name"]
    if container not in containers:
        raise bad_request(f"container {container} is not valid for pod {name}")
    if not spec.get("nodeName"):
        return Response(200, {"Content-Type": "text/plain"})
    if not call.world.kubelet_answers(call.cluster, spec["nodeName"]):
        raise Refused(500, "InternalError", f"Get the log of {name} from {spec['nodeName']}: dial tcp: i/o timeout")
    statuses = [*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())]
    previous = _reads_previous(
        name, container, next((one for one in statuses if one["name"] == container), None), wanted=call.request.query.get("previous", "0") in _TRUE
    )
    text = call.world.container_log(call.cluster, call.namespace, name, container, previous=previous)
    kept = text.splitlines(keepends=True)
    body = "".join(kept if lines is None else kept[len(kept) - min(lines, len(kept)) :]).encode()
    return Response(200, {"Content-Type": "text/plain"}, body[: limit if limit is not None else len(body)])


def _number(call: Call, option: str, least: int) -> int | None:
    text = call.request.query.get(option)
    if text is None:
        return None
    try:
        number = int(text)
    except ValueError:
        raise bad_request(f'strconv.ParseInt: parsing "{text}": invalid syntax') from None
    if number < least:
        raise invalid(
            "PodLogOptions", "", call.target.name, [invalid_value(option, number, f"must be greater than {'or equal to ' if not least else ''}0")]
        )
    return number


def _reads_previous(pod: str, container: str, status: dict[str, Any] | None, *, wanted: bool) -> bool:
    """Whether the log is that of the container before the last restart. Raises a 400 if the one that is asked for has not run."""
    if status is None:
        raise bad_request(f'container "{container}" in pod "{pod}" is not available')
    state, ended = status.get("state") or {}, (status.get("lastState") or {}).get("terminated")
    if wanted:
        if not ended:
            raise bad_request(f'previous terminated container "{container}" in pod "{pod}" not found')
        return True
    if "running" in state or "terminated" in state:
        return False
    if ended:
        return True  # it waits for its next start, and the last one is the newest
    reason = (state.get("waiting") or {}).get("reason", "")
    raise bad_request(f'container "{container}" in pod "{pod}" is waiting to start: {_REASONS.get(reason, reason)}')
