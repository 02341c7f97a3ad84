"""`handle`: answers one request. Checks the user and the permissions, and records refused requests in the ledger.

Reproduces facts/kubernetes#refusals and facts/kubernetes#container-logs.
"""

import json
from typing import Any

from portkey_migrate.lab.api import discovery, message, rights, verbs
from portkey_migrate.lab.api.discovery import review_permissions
from portkey_migrate.lab.api.lists import Watch, list_objects
from portkey_migrate.lab.api.message import (
    ApiBackend,
    Refused,
    Request,
    Response,
    Target,
    bad_request,
    forbidden,
    invalid,
    invalid_value,
    no_such_resource,
    not_allowed,
    not_found,
)
from portkey_migrate.lab.api.updates import refuse_media
from portkey_migrate.lab.api.verbs import Call
from portkey_migrate.lab.calls import MUTATING
from portkey_migrate.lab.objects.kinds import CUSTOM, GROUPS, KINDS, SERVED, Kind
from portkey_migrate.lab.objects.store import Writer

_MUTATING = {"create": verbs.create, "update": verbs.update, "patch": verbs.patch, "delete": verbs.delete}


def handle(world: ApiBackend, cluster: str, request: Request) -> Response | Watch:
    """Answers at the current time. Raises nothing for a client's errors."""
    try:
        user = rights.user_of(request.headers, world.tokens[cluster])
        if user is None:
            raise Refused(401, "Unauthorized", "Unauthorized")  # noqa: TRY301 - one place turns refusals into answers
        target = message.target_of(request.path)
        if target is None:
            return _handle_discovery(world, cluster, request, user)
        return _handle_resource(world, cluster, request, user, target)
    except Refused as no:
        return no.response


def _handle_discovery(world: ApiBackend, cluster: str, request: Request, user: rights.User) -> Response:
    if not rights.may_read_path(user, request.path):
        raise Refused(403, "Forbidden", f'forbidden: User "{user.name}" cannot get path "{request.path}"', {})
    if request.method not in ("GET", "HEAD"):
        raise not_allowed()
    kinds = [kind for kind in KINDS.values() if world.store.serves(cluster, kind.kind)]
    return discovery.aggregated_discovery(request.path, request.headers.get("accept", ""), kinds) or discovery.discovery_response(
        request.path, world.releases[cluster], kinds
    )


def _handle_resource(world: ApiBackend, cluster: str, request: Request, user: rights.User, target: Target) -> Response | Watch:
    verb = message.verb_of(request, target)
    kind = target.kind
    by = Writer(request.actor or user.name, request.session, request.headers.get("x-portkey-step", ""), verb)
    try:
        _check_permission(user, verb, target)
        if kind is not None and not world.store.serves(cluster, kind.kind):
            return discovery.NO_GROUP  # as for a resource that is not defined
        if kind is None:
            custom = SERVED.get((target.group, target.version, target.resource))
            if custom is not None and custom.crd and target.name and target.namespace:
                raise not_found(custom, target.name)  # the server reports the object as missing (measured)
            if target.group in CUSTOM or target.group not in GROUPS:
                return discovery.NO_GROUP  # no Status for a resource that is not defined (measured)
            raise no_such_resource()
        return _run_verb(world, cluster, request, user, target, kind, by)
    except Refused as no:
        if request.method in MUTATING and (kind is None or kind.stored):
            name = kind.kind if kind else target.resource
            world.store.record(
                cluster, name, target.namespace if kind is None or kind.namespaced else "", target.name or _name_in_body(request), by, no.code
            )
        raise


def _name_in_body(request: Request) -> str:
    """The name in the body of a refused POST, for the ledger; "" if it cannot be read."""
    try:
        body = json.loads(request.body)
    except ValueError:
        return ""
    metadata = body.get("metadata") if isinstance(body, dict) else None
    return str(metadata.get("name", "")) if isinstance(metadata, dict) else ""


def _check_permission(user: rights.User, verb: str, target: Target) -> None:
    """RBAC is checked before the kind's existence (measured), so the message does not need the kind."""
    if target.resource in ("selfsubjectaccessreviews", "selfsubjectrulesreviews") and user.is_authenticated:
        return
    access = rights.AccessRequest(verb, target.group, target.resource, target.namespace, target.name, target.subresource)
    if user.is_allowed(access):
        return
    kind = Kind("", target.group, target.version, target.resource)
    raise forbidden(kind, target.name, rights.denial_message(user, access))


def _run_verb(world: ApiBackend, cluster: str, request: Request, user: rights.User, target: Target, kind: Kind, by: Writer) -> Response | Watch:  # noqa: C901 - the server's checks in their order
    verb = by.verb
    if not kind.stored:
        if verb != "create":
            raise not_allowed()
        return review_permissions(kind.kind, user, verbs.body_of(request, kind))
    if kind.namespaced and not target.namespace and verb not in ("list", "watch"):
        raise not_allowed()
    call = verbs.Call(world, cluster, kind, target, request, by)
    if verb == "get":
        special = {"proxy": verbs.proxy, "log": read_log}
        return special.get(target.subresource, verbs.get)(call)
    if verb == "list":
        return list_objects(world.store, cluster, kind, call.namespace, request)
    if verb == "watch":
        return Watch(world.store, cluster, kind, call.namespace, request, world.now)
    if verb == "patch" and kind.crd:
        refuse_media(kind, request.headers.get("content-type", ""))  # the path of a custom resource checks this first (measured)
    if verb not in _MUTATING or (verb in ("update", "patch") and not target.name):
        raise not_allowed()
    if target.subresource in ("proxy", "log") or (target.subresource == "eviction" and verb != "create"):
        raise not_allowed()
    dry = verbs.is_dry(request, f"{verb.capitalize()}Options")
    call = verbs.Call(world, cluster, kind, target, request, by, dry)
    response = _MUTATING[verb](call)
    if dry:
        world.store.record(
            cluster, kind.kind, call.namespace, target.name or _name_in_body(request), by._replace(verb=f"{verb} dry-run"), response.status
        )
    return response


# ---- logs ----
# GET pods/NAME/log: the log of one container, as plain text.
# The API server checks the container's name, and the kubelet whether the container has run. Both refuse with a 400.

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
