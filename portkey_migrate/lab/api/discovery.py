"""What the API server says about itself, and about the permissions of its user.

Reproduces facts/kubernetes#discovery, facts/kubernetes#telling-clusters-apart, facts/simplifications#kubernetes-api and facts/kubernetes#permissions.
"""

import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from portkey_migrate.lab.api.message import Response, bad_request, invalid, json_response, no_such_resource, required_value
from portkey_migrate.lab.api.rights import AccessRequest, User
from portkey_migrate.lab.objects.kinds import CUSTOM, Kind
from portkey_migrate.lab.objects.store import Object

# ---- discovery ----
# /version, health and discovery, both in one document for clients that accept it and in many.

_VERBS = ["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"]
#: The media type for all kinds of /api or /apis in one document (kubernetes.io, "API discovery").
_AGGREGATED = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
NO_GROUP = Response(404, {"Content-Type": "text/plain; charset=utf-8"}, b"404 page not found\n")


def discovery_response(path: str, release: str, kinds: Sequence[Kind]) -> Response:  # noqa: C901, PLR0911 - one line a path
    """The answer for a path without a resource. For an unknown group it is plain text, for other unknown paths a Status (measured)."""
    groups = {kind.group: kind.version for kind in kinds}
    path = path.rstrip("/") or "/"
    if path in ("/healthz", "/livez", "/readyz"):
        return Response(200, {"Content-Type": "text/plain; charset=utf-8"}, b"ok")
    if path == "/version":
        return json_response(200, _version(release))
    if path == "/api":
        return json_response(200, {"kind": "APIVersions", "versions": ["v1"], "serverAddressByClientCIDRs": []})
    if path == "/apis":
        return json_response(200, {"kind": "APIGroupList", "apiVersion": "v1", "groups": [_group(*one) for one in groups.items() if one[0]]})
    parts = path.strip("/").split("/")
    if path == "/api/v1":
        return json_response(200, _resources("", "v1", kinds))
    if parts[0] == "apis" and parts[1] in groups:
        if len(parts) == 2:  # noqa: PLR2004 - /apis/GROUP
            return json_response(200, {"kind": "APIGroup", "apiVersion": "v1", **_group(parts[1], groups[parts[1]])})
        if groups[parts[1]] == parts[2] and len(parts) == 3:  # noqa: PLR2004 - /apis/GROUP/VERSION
            return json_response(200, _resources(parts[1], parts[2], kinds))
        if parts[1] not in CUSTOM:
            raise no_such_resource()
    if path.startswith(("/apis/", "/openapi")):
        return NO_GROUP
    raise no_such_resource()


def _version(release: str) -> dict[str, Any]:
    match = re.match(r"v(\d+)\.(\d+)", release)
    major, minor = match.groups() if match else ("1", "")
    return {
        "major": major, "minor": minor, "gitVersion": release, "gitCommit": "", "gitTreeState": "clean", "buildDate": "2026-01-01T00:00:00Z", "goVersion": "go1.25",  # noqa: E501 - one text or table row, as it is read
        "compiler": "gc", "platform": "linux/amd64",
    }  # fmt: skip


def _group(group: str, version: str) -> dict[str, Any]:
    one = {"groupVersion": f"{group}/{version}", "version": version}
    return {"name": group, "versions": [one], "preferredVersion": one}


def _resources(group: str, version: str, kinds: Sequence[Kind]) -> dict[str, Any]:
    out: list[dict[str, Any]] = []
    for kind in kinds:
        if (kind.group, kind.version) == (group, version):
            out.append(_resource(kind))
            out += [_subresource(kind, name) for name in kind.subresources]
    return {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": f"{group}/{version}" if group else version, "resources": out}


def aggregated_discovery(path: str, accept: str, kinds: Sequence[Kind]) -> Response | None:
    """All kinds of /api or /apis in one document, if the client accepts it."""
    if path.rstrip("/") not in ("/api", "/apis") or _AGGREGATED not in accept.replace(" ", "").split(","):
        return None
    items = []
    for group, served in {kind.group: kind.version for kind in kinds if bool(kind.group) == path.startswith("/apis")}.items():
        resources = [_discovery_entry(kind) for kind in kinds if kind.group == group]
        version = {"version": served, "resources": resources, "freshness": "Current"}
        items.append({"metadata": {"name": group} if group else {}, "versions": [version]})
    response = json_response(200, {"kind": "APIGroupDiscoveryList", "apiVersion": "apidiscovery.k8s.io/v2", "metadata": {}, "items": items})
    return replace(response, headers={**response.headers, "Content-Type": _AGGREGATED})


def _discovery_entry(kind: Kind) -> dict[str, Any]:
    """The entry of a kind in that document."""
    resource = _resource(kind)
    subresources = [(name, _subresource(kind, name)) for name in kind.subresources]
    entries = [{"subresource": name, "responseKind": _response_kind(kind, data), "verbs": data["verbs"]} for name, data in subresources]
    return {
        "resource": kind.resource,
        "responseKind": _response_kind(kind, resource),
        "scope": "Namespaced" if kind.namespaced else "Cluster",
        "singularResource": kind.singular,
        "verbs": resource["verbs"],
        **{key: resource[key] for key in ("shortNames", "categories") if key in resource},
        **({"subresources": entries} if entries else {}),
    }


def _response_kind(kind: Kind, resource: dict[str, Any]) -> dict[str, str]:
    """The kind in an answer: complete for custom resources; built-in kinds omit fields that are equal in the group (measured)."""
    default = (kind.group, kind.version) if kind.crd else ("", "")
    return {"group": resource.get("group", default[0]), "version": resource.get("version", default[1]), "kind": resource["kind"]}


def _resource(kind: Kind) -> dict[str, Any]:
    one: dict[str, Any] = {"name": kind.resource, "singularName": kind.singular, "namespaced": kind.namespaced, "kind": kind.kind}
    one["verbs"] = _VERBS if kind.stored else ["create"]
    if kind.short:
        one["shortNames"] = list(kind.short)
    if kind.kind in ("Pod", "Service", "Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job", "CronJob"):
        one["categories"] = ["all"]
    return one


#: What differs from `status`.
_SUBRESOURCES: dict[str, Object] = {
    "scale": {"group": "autoscaling", "version": "v1", "kind": "Scale"},
    "eviction": {"group": "policy", "version": "v1", "kind": "Eviction", "verbs": ["create"]},
    "proxy": {"kind": "PodProxyOptions", "verbs": ["create", "delete", "get", "patch", "update"]},
    "log": {"verbs": ["get"]},
    "finalize": {"verbs": ["update"]},
}


def _subresource(kind: Kind, name: str) -> dict[str, Any]:
    names = {"name": f"{kind.resource}/{name}", "singularName": "", "namespaced": kind.namespaced, "kind": kind.kind}
    return {**names, "verbs": ["get", "patch", "update"], **_SUBRESOURCES.get(name, {})}


# ---- reviews of permissions ----
# SelfSubjectAccessReview and SelfSubjectRulesReview: a POST that returns the user's permissions and stores nothing.


def review_permissions(kind: str, user: User, body: Object) -> Response:
    review = _rules(user, body) if kind == "SelfSubjectRulesReview" else _access(user, body)
    return json_response(201, {"kind": kind, "apiVersion": "authorization.k8s.io/v1", "metadata": {}, **review})


def _access(user: User, body: Object) -> Object:
    spec = body.get("spec") or {}
    attributes = spec.get("resourceAttributes")
    if not attributes:
        raise invalid("SelfSubjectAccessReview", "authorization.k8s.io", "", [required_value("spec.resourceAttributes")])
    request = AccessRequest(*(attributes.get(key, "") for key in ("verb", "group", "resource", "namespace", "name", "subresource")))
    status = {"allowed": True, "reason": f'RBAC: allowed by the role of "{user.name}"'} if user.is_allowed(request) else {"allowed": False}
    return {"spec": spec, "status": status}


def _rules(user: User, body: Object) -> Object:
    namespace = (body.get("spec") or {}).get("namespace", "")
    if not namespace:
        raise bad_request("no namespace on request")
    rules = []
    for rule in user.rules:
        if "*" in rule.namespaces or namespace in rule.namespaces:
            one: dict[str, Any] = {"verbs": list(rule.verbs), "apiGroups": list(rule.groups), "resources": list(rule.resources)}
            if rule.names:
                one["resourceNames"] = list(rule.names)
            rules.append(one)
    return {"spec": {}, "status": {"resourceRules": rules, "nonResourceRules": [], "incomplete": False}}
