"""Questions to a cluster that are not about one object, for example about a permission or the version. They change nothing."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

from portkey_migrate.core.cluster.own_pods import OF_A_DRY_RUN, Resources, with_demanded_resources
from portkey_migrate.core.errors import UnknownName, Unreachable
from portkey_migrate.core.model import value_at
from portkey_migrate.core.text import shell_line
from portkey_migrate.systems.kube.catalog import url
from portkey_migrate.systems.kube.container_log import for_display, log_end, log_records
from portkey_migrate.systems.kube.http_client import RequestFailed
from portkey_migrate.systems.kube.listings import all_objects, contents, kinds

if TYPE_CHECKING:
    from portkey_migrate.systems.kube.reader import Reader

#: A Pod that every Pod security level allows, so that only a fence can refuse it.
_TEST_POD: Mapping[str, Any] = {
    "automountServiceAccountToken": False,
    "securityContext": {"runAsNonRoot": True, "runAsUser": 65535, "seccompProfile": {"type": "RuntimeDefault"}},
    "containers": [
        {
            "name": "tried",
            "image": "registry.k8s.io/pause:3.10",
            "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
        }
    ],
}
_NO_NAMESPACE = "-"  # no namespace can have this name, so no RoleBinding applies
_MAX_BODY = 4096  # characters of a reply through the Pod proxy


def rules(kube: Reader) -> Mapping[str, Any]:
    """The rules of RBAC that apply to us in all namespaces: {rules}. See facts/kubernetes#permissions."""
    body = {"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectRulesReview", "spec": {"namespace": _NO_NAMESPACE}}
    reply = kube.read_request("POST", url("SelfSubjectRulesReview"), "our permissions", body=body)
    return {"rules": value_at(reply.json, "status.resourceRules") or [] if reply.ok else []}


def can_i(
    kube: Reader, *, verb: str, kind: str, namespace: str = "", subresource: str = "", name: str = "", rules: Sequence[Mapping[str, Any]] = ()
) -> Mapping[str, Any]:
    """Whether our role allows a request: {allowed, reason}. This sends no request if one of the `rules` allows it."""
    known = kube.catalog.described("Application" if kind == "Operation" else kind)
    if any(_allows(rule, verb, known.group, known.resource, subresource) for rule in rules):
        return {"allowed": True, "reason": "allowed in all namespaces"}
    wanted = {"verb": verb, "group": known.group, "resource": known.resource}
    extra = {"namespace": namespace if known.namespaced else "", "subresource": subresource, "name": name}
    body = {
        "apiVersion": "authorization.k8s.io/v1",
        "kind": "SelfSubjectAccessReview",
        "spec": {"resourceAttributes": {**wanted, **{key: value for key, value in extra.items() if value}}},
    }
    reply = kube.read_request("POST", url("SelfSubjectAccessReview"), f"whether we may {verb} {known.resource}", body=body)
    if not reply.ok:
        raise Unreachable(
            f"the {kube.side} cluster did not tell whether we may {verb} {known.resource}", why=f"{reply.status} {reply.message}".strip()
        )
    status = reply.json.get("status") or {}
    return {"allowed": bool(status.get("allowed")), "reason": str(status.get("reason") or reply.message)}


def _allows(rule: Mapping[str, Any], verb: str, group: str, resource: str, subresource: str) -> bool:
    resources = {"*", f"{resource}/{subresource}", f"*/{subresource}"} if subresource else {"*", resource}
    matches = {"*", verb} & {*rule["verbs"]} and {"*", group} & {*(rule.get("apiGroups") or ())} and resources & {*(rule.get("resources") or ())}
    return bool(matches) and not rule.get("resourceNames")


def dry_run_pod(
    kube: Reader,
    *,
    namespace: str,
    metadata: Mapping[str, Any] | None = None,
    spec: Mapping[str, Any] | None = None,
    amounts: Resources = OF_A_DRY_RUN,
) -> Mapping[str, Any]:
    """Creates a Pod as a dry run: {status, message, spec}. A fence and a missing permission are both 403, but the message differs.

    A `spec` with containers is sent as it is. Any other adds to a Pod of our own, which gets those of `amounts` that the namespace demands.
    The `spec` of the answer is that of the admitted Pod, and empty for a refused one.
    """
    is_own = "containers" not in (spec or {})
    sent = {**(_TEST_POD if is_own else {}), **(spec or {})}
    while True:
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"generateName": "pm-dry-run-", **(metadata or {})}, "spec": sent}
        reply = kube.read_request("POST", url("Pod", namespace), "a dry run of a Pod", query={"dryRun": "All"}, body=pod)
        message = str(value_at(reply.json, "message") or "")  # `reply.message` is cut for display
        if not is_own or not (containers := with_demanded_resources(sent["containers"], message, amounts)):
            return {"status": reply.status, "message": message, "spec": value_at(reply.json, "spec") or {}}
        sent = {**sent, "containers": containers}


def version(kube: Reader) -> Mapping[str, Any]:
    """The version of the server: {gitVersion, …}."""
    reply = kube.get("/version", "its version").json
    return dict(reply) if isinstance(reply, dict) else {}


def glance(kube: Reader, *, timeout: float) -> Mapping[str, Any]:
    """The nodes, the version and the time of the server: {status, nodes, version, date}. Each request is sent once. Status 0: no answer in time."""
    nodes = kube.get_once(url("Node"), "its nodes", timeout=timeout)
    version = kube.get_once("/version", "its version", timeout=timeout) if nodes.status else nodes
    return {
        "status": nodes.status,
        "nodes": nodes.json.get("items") or [] if nodes.ok else [],
        "version": str(version.json.get("gitVersion") or "") if version.ok else "",
        "date": nodes.date,
    }


def connection(kube: Reader) -> Mapping[str, Any]:
    """{context, server, verified}, from the kubeconfig. This sends no request."""
    return {"context": kube.context.name, "server": kube.access.server, "verified": kube.access.verified}


def addresses(kube: Reader) -> Mapping[str, Any]:
    """What `connection` returns, the `host` of the API server, and the `addresses` to which it resolves."""
    host = urlsplit(kube.access.server).hostname or ""
    return {**connection(kube), "host": host, "addresses": kube.transport.resolve(host)}


def identity_at(kube: Reader, *, address: str) -> Mapping[str, Any]:
    """Whether the API server of this cluster answers at another address: {is_this_cluster, problem}."""
    path, client = url("Namespace", "", "kube-system"), kube.client_at(address)
    try:
        reply = client.call("GET", path, timeout=5.0)
        own = value_at(kube.get(path, "its namespace kube-system").json, "metadata.uid") if reply.ok else None
        problem = f"it answers {reply.status}" if not reply.ok else "" if value_at(reply.json, "metadata.uid") == own else "another cluster answers"
    except RequestFailed as error:
        problem = error.why
    finally:
        client.close()
    return {"is_this_cluster": not problem, "problem": problem}


def proxy(kube: Reader, *, namespace: str, pod: str, port: int | str, path: str, timeout: float = 15.0) -> Mapping[str, Any]:
    """Sends a GET to a Pod through the API server, without ingress, Service and DNS: {status, body}, and `error` if it is not the Pod's reply."""
    where = f"{url('Pod', namespace, pod)}:{port}/proxy/{path.lstrip('/')}"
    reply = kube.get_once(where, f"Pod {pod}", timeout=timeout)
    error = reply.message if reply.status else f"no reply within {timeout:.0f} s"
    return {"status": reply.status, "body": reply.body[:_MAX_BODY].decode("utf-8", "replace"), **({"error": error} if error else {})}


def digest(kube: Reader, *, kind: str, namespace: str, name: str, annotations: Sequence[str]) -> Mapping[str, Any]:
    """{digest, annotations}: stands for the content of an object and for these annotations of it."""
    return {"digest": kube.digest(kind, namespace, name, annotations), "annotations": list(annotations)}


def api_versions(kube: Reader, *, kind: str) -> Mapping[str, Any]:
    """{versions}: the values of `apiVersion` in which a kind is served, the preferred one first. Raises `NotServed` if there is none."""
    return {"versions": kube.kind(kind).api_versions}


def kubectl(kube: Reader) -> Mapping[str, Any]:
    """{begins}: how a kubectl command for this cluster begins."""
    return {"begins": shell_line(kube.context.kubectl)}


_QUESTIONS: Mapping[str, Callable[..., Mapping[str, Any]]] = {
    "addresses": addresses,
    "all-objects": all_objects,
    "api-versions": api_versions,
    "digest": digest,
    "can-i": can_i,
    "rules": rules,
    "connection": connection,
    "dry-run-pod": dry_run_pod,
    "glance": glance,
    "identity-at": identity_at,
    "version": version,
    "proxy": proxy,
    "kinds": kinds,
    "contents": contents,
    "kubectl": kubectl,
    "log-end": log_end,
    "log-records": log_records,
    "for-display": for_display,
}


def ask(kube: Reader, question: str, **values: Any) -> Mapping[str, Any]:
    if question not in _QUESTIONS:
        raise UnknownName(f"unknown question for Kubernetes: {question!r}")
    return _QUESTIONS[question](kube, **values)
