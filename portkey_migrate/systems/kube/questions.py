"""Questions to a cluster that are not about one object, for example about a permission or the version. They change nothing."""

from collections.abc import Mapping, Sequence
from http import HTTPStatus
from typing import Any, NotRequired, TypedDict
from urllib.parse import urlsplit

from portkey_migrate.core.cluster.own_pods import OF_A_DRY_RUN, Resources, with_demanded_resources
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import Change, Fields, Ref, value_at
from portkey_migrate.core.model.changes import unflatten
from portkey_migrate.core.ports import Authorization
from portkey_migrate.systems.kube import kubectl_commands
from portkey_migrate.systems.kube.catalog import Kind, silent_service, url
from portkey_migrate.systems.kube.http_client import RequestFailed
from portkey_migrate.systems.kube.listings import (
    DEPENDENT_KINDS,
    LEFT_OUT,
    METADATA,
    ONLY_METADATA,
    InParallel,
    Manifest,
    add_conversions,
    add_mentions,
    list_everything,
    list_metadata,
    one_by_one,
    reduced,
)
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
_OF_OUR_ROLE = ("cannot create resource", "attempting to grant RBAC permissions")
#: Where an API server publishes the keys that verify its tokens, and its issuer.
PUBLIC_KEYS = "/openid/v1/jwks"
_ISSUER = "/.well-known/openid-configuration"
_MAX_BODY = 4096  # characters of a reply through the Pod proxy


class DryRun(TypedDict):
    status: int
    message: str
    spec: Mapping[str, Any]  # of the admitted Pod; empty for a refused one


class Glance(TypedDict):
    status: int  # 0: no answer in time
    nodes: Sequence[Manifest]
    version: str
    date: str


class Connection(TypedDict):
    context: str
    server: str
    verified: bool


class ResolvedConnection(Connection):
    host: str  # of the API server
    addresses: Sequence[str]


class PodReply(TypedDict):
    status: int
    body: str
    error: NotRequired[str]  # if the reply is not the Pod's


class TokenIssuer(TypedDict):
    issuer: str
    keys: frozenset[str]  # their ids, which are digests of the public keys


class AllObjects(TypedDict):
    kinds: Mapping[str, bool]  # whether each kind is namespaced
    objects: Sequence[Manifest]
    unread: Mapping[str, str]  # why a kind was not listed


class NamespaceContents(TypedDict):
    kinds: Sequence[str]
    objects: Sequence[Mapping[str, Any]]  # {kind, resource, metadata}
    forbidden: Sequence[str]  # resources


class KubeQuestions(Reader):
    """The part of `api.Kube` that checks and steps call themselves."""

    def rules(self) -> Sequence[Mapping[str, Any]]:
        """The rules of RBAC that apply to us in all namespaces. See facts/kubernetes#permissions."""
        body = {"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectRulesReview", "spec": {"namespace": _NO_NAMESPACE}}
        reply = self.read_request("POST", url("SelfSubjectRulesReview"), "our permissions", body=body)
        return value_at(reply.json, "status.resourceRules") or [] if reply.ok else []

    def refusal_of_patch(self, ref: Ref, patch: Mapping[str, Any], *, needs_webhooks: bool = False) -> str:
        """Why the server does not take a merge patch in a dry run; "" if it does. An outage is raised.

        `needs_webhooks`: so is a webhook that is down, because the caller has no way on without this patch.
        """
        kind = self.kind(ref.kind)
        path = kind.path(ref.namespace, ref.name) + kind.subresource_for(patch)
        try:
            self.read_request("PATCH", path, str(ref), query={"dryRun": "All"}, body=patch)
        except Unreachable as error:
            if not error.status and (needs_webhooks or not error.fails_alone):
                raise
            return error.why
        return ""

    def refusal_of_fields(self, ref: Ref, fields: Fields) -> str:
        """Why an object would not have these values after a patch, by a dry run. It is "" also if the server does not judge them."""
        path = self.kind(ref.kind).path(ref.namespace, ref.name)
        try:
            reply = self.read_request("PATCH", path, str(ref), query={"dryRun": "All"}, body=unflatten(fields))
        except Unreachable as error:
            if not error.status:
                raise
            return error.why if error.status in (HTTPStatus.BAD_REQUEST, HTTPStatus.UNPROCESSABLE_ENTITY) else ""
        dropped = [field for field, value in fields.items() if reply.ok and value_at(reply.json, field) != value]
        return f"the API server ignores {', '.join(dropped)}" if dropped else ""

    def can_i(
        self, *, verb: str, kind: str, namespace: str = "", subresource: str = "", name: str = "", rules: Sequence[Mapping[str, Any]] = ()
    ) -> Authorization:
        """Whether our role allows a request. This sends no request if one of the `rules` allows it."""
        known = self.catalog.described("Application" if kind == "Operation" else kind)
        if any(_allows(rule, verb, known.group, known.resource, subresource) for rule in rules):
            return {"allowed": True, "reason": "allowed in all namespaces"}
        wanted = {"verb": verb, "group": known.group, "resource": known.resource}
        extra = {"namespace": namespace if known.namespaced else "", "subresource": subresource, "name": name}
        body = {
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": {**wanted, **{key: value for key, value in extra.items() if value}}},
        }
        reply = self.read_request("POST", url("SelfSubjectAccessReview"), f"whether we may {verb} {known.resource}", body=body)
        if not reply.ok:
            raise Unreachable(
                f"the {self.side} cluster did not tell whether we may {verb} {known.resource}", why=f"{reply.status} {reply.message}".strip()
            )
        status = reply.json.get("status") or {}
        return {"allowed": bool(status.get("allowed")), "reason": str(status.get("reason") or reply.message)}

    def dry_run_pod(
        self,
        *,
        namespace: str,
        metadata: Mapping[str, Any] | None = None,
        spec: Mapping[str, Any] | None = None,
        amounts: Resources = OF_A_DRY_RUN,
    ) -> DryRun:
        """Creates a Pod as a dry run. A fence and a missing permission are both 403, but the message differs.

        A `spec` with containers is sent as it is. Any other adds to a Pod of our own, which gets those of `amounts` that the namespace demands.
        """
        is_own = "containers" not in (spec or {})
        sent = {**(_TEST_POD if is_own else {}), **(spec or {})}
        while True:
            pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"generateName": "pm-dry-run-", **(metadata or {})}, "spec": sent}
            reply = self.read_request("POST", url("Pod", namespace), "a dry run of a Pod", query={"dryRun": "All"}, body=pod)
            message = str(value_at(reply.json, "message") or "")  # `reply.message` is cut for display
            if not is_own or not (containers := with_demanded_resources(sent["containers"], message, amounts)):
                return {"status": reply.status, "message": message, "spec": value_at(reply.json, "spec") or {}}
            sent = {**sent, "containers": containers}

    def refusal_of(self, ref: Ref, content: Fields) -> str:
        """Creates an object as a dry run, and returns why the server refuses its content.

        "" also if the object exists, if its namespace does not, or if our role may not create it. A custom resource can be secret, so of its
        faults only the fields are returned.
        """
        kind = self.kind(ref.kind)
        manifest = kubectl_commands.body(Change(ref, None, content), content, kind)
        reply = self.read_request("POST", kind.path(ref.namespace), f"a dry run of {ref.kind} {ref.name}", query={"dryRun": "All"}, body=manifest)
        is_about_us = reply.status == HTTPStatus.FORBIDDEN and any(words in reply.message for words in _OF_OUR_ROLE)
        if reply.ok or is_about_us or reply.status in (HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT):
            return ""
        return ("." in ref.kind and reply.causes) or reply.message

    def version(self) -> Mapping[str, Any]:
        """The version of the server: {gitVersion, …}."""
        reply = self.get("/version", "its version").json
        return dict(reply) if isinstance(reply, dict) else {}

    def token_issuer(self) -> TokenIssuer | None:
        """What a service outside the cluster verifies tokens with. None: the server does not publish it, or not to our role."""
        try:
            settings = self.get(_ISSUER, "the issuer of its tokens")
            keys = self.get(PUBLIC_KEYS, "its public keys", None, "application/jwk-set+json")
        except Unreachable as error:
            if error.status != HTTPStatus.FORBIDDEN:
                raise
            return None
        ids = frozenset(str(key["kid"]) for key in value_at(keys.json, "keys") or ()) if keys.ok else frozenset()
        return {"issuer": str(value_at(settings.json, "issuer")), "keys": ids} if settings.ok and ids else None

    def glance(self, *, timeout: float) -> Glance:
        """The nodes, the version and the time of the server. Each request is sent once."""
        nodes = self.get_unchecked(url("Node"), "its nodes", timeout=timeout)
        version = self.get_unchecked("/version", "its version", timeout=timeout) if nodes.status else nodes
        return {
            "status": nodes.status,
            "nodes": nodes.json.get("items") or [] if nodes.ok else [],
            "version": str(version.json.get("gitVersion") or "") if version.ok else "",
            "date": nodes.date,
        }

    def connection(self) -> Connection:
        """What the kubeconfig says. This sends no request."""
        return {"context": self.context.name, "server": self.access.server, "verified": self.access.verified}

    def addresses(self) -> ResolvedConnection:
        host = urlsplit(self.access.server).hostname or ""
        return {**self.connection(), "host": host, "addresses": self.transport.resolve(host)}

    def problem_at(self, address: str) -> str:
        """Why the API server of this cluster does not answer at another address; "" if it does."""
        path, client = url("Namespace", "", "kube-system"), self.client_at(address)
        try:
            reply = client.call("GET", path, timeout=5.0)
            if not reply.ok:
                return f"it answers {reply.status}"
            own = value_at(self.get(path, "its namespace kube-system").json, "metadata.uid")
            return "" if value_at(reply.json, "metadata.uid") == own else "another cluster answers"
        except RequestFailed as error:
            return error.why
        finally:
            client.close()

    def proxy(self, *, namespace: str, pod: str, port: int | str, path: str, timeout: float = 15.0) -> PodReply:
        """Sends a GET to a Pod through the API server, without ingress, Service and DNS."""
        where = f"{url('Pod', namespace, pod)}:{port}/proxy/{path.lstrip('/')}"
        reply = self.get_once(where, f"Pod {pod}", timeout=timeout)
        if not reply.status:
            self.require_answer()  # else it is not the Pod that is silent
        error = reply.message if reply.status else f"no reply within {timeout:.0f} s"
        answer: PodReply = {"status": reply.status, "body": reply.body[:_MAX_BODY].decode("utf-8", "replace")}
        return {**answer, "error": error} if error else answer

    def silence_of_service(self, namespace: str, name: str, port: int) -> str:
        """Why the API server cannot connect to a Service; "" if it can, also if that then refuses (facts/kubernetes#silent-services)."""
        reply = self.get_once(f"{url('Service', namespace)}/https:{name}:{port}/proxy/", f"Service {name}", timeout=15.0)
        if not reply.status:
            self.require_answer()  # else it is not the Service that is silent
            return "no reply within 15 s"
        causes = ("no endpoints", "dial ", f'"{name}" not found')
        return reply.message if any(cause in reply.message for cause in causes) else ""

    def kubelet_settings(self, node: str) -> Mapping[str, Any] | None:
        """The configuration with which a kubelet runs. None: it does not answer, or our role may not ask it."""
        if not self.can_i(verb="get", kind="Node", subresource="proxy", name=node)["allowed"]:
            return None
        reply = self.get_once(f"{url('Node', '', node)}/proxy/configz", f"the kubelet of {node}", timeout=15.0)
        return value_at(reply.json, "kubeletconfig") if reply.ok else None

    def api_versions(self, kind: str) -> Sequence[str]:
        """The values of `apiVersion` in which a kind is served, the preferred one first. Raises `NotServed` if there is none."""
        return self.kind(kind).api_versions

    def served_apis(self) -> list[str]:
        """All versions of groups and kinds, as a chart of Helm asks for them."""
        apis: set[str] = set()
        for kind in self.catalog.all().kinds.values():
            apis.update(kind.api_versions, (f"{version}/{kind.kind}" for version in kind.api_versions))
        return sorted(apis)

    def kubectl(self) -> Sequence[str]:
        """How a kubectl command for this cluster begins. Steps and checks use `clients.KUBECTL`."""
        return self.context.kubectl

    def all_objects(self, in_parallel: InParallel = one_by_one) -> AllObjects:
        """The objects of the whole cluster. Secrets have only their metadata, and on K3s what their values mention."""
        listing = list_everything(self, without=LEFT_OUT, only_metadata=ONLY_METADATA, keep=reduced, in_parallel=in_parallel)
        if self.side == "source":
            add_mentions(self, listing)
            add_conversions(self, listing)
        return {
            "kinds": {name: kind.namespaced for name, kind in listing.kinds.items()},
            "objects": [manifest for manifests in listing.objects.values() for manifest in manifests],
            "unread": listing.unread,
        }

    def definitions(self) -> Sequence[Mapping[str, Any]]:
        """The metadata of all CRDs. Their schemas can have megabytes."""
        return list_metadata(self, "CustomResourceDefinition")

    def kinds(self) -> dict[str, Kind]:
        """The namespaced kinds that can be created and listed, by resource, such as `deployments.apps`."""
        served = self.catalog.all()
        if served.silent:
            raise silent_service(self.side, self.context.kubectl, min(served.silent.values()))
        by_resource = {f"{kind.resource}.{kind.group}".rstrip("."): kind for kind in served.kinds.values() if kind.namespaced and kind.is_stored}
        return {resource: kind for resource, kind in by_resource.items() if resource not in DEPENDENT_KINDS}

    def contents(self, namespace: str) -> NamespaceContents:
        """The objects that would be deleted with a namespace, of every kind that is served now. Only the first page of each kind is read."""
        known = self.kinds()
        objects, forbidden = [], []
        for resource, kind in known.items():
            try:
                reply = self.get(kind.path(namespace), f"{resource} of {namespace}", {"limit": "500"}, METADATA)
            except Unreachable as error:
                if error.status != HTTPStatus.FORBIDDEN:
                    raise Unreachable(f"{resource} of the {self.side} cannot be listed: {error.why}") from error
                forbidden.append(resource)
                continue
            if not reply.ok:  # discovery has listed it just now
                raise Unreachable(f"{resource} of the {self.side} cannot be listed: {reply.status}")
            objects += [{"kind": kind.kind, "resource": resource, "metadata": item["metadata"]} for item in reply.json.get("items") or []]
        return {"kinds": list(known), "objects": objects, "forbidden": forbidden}


def _allows(rule: Mapping[str, Any], verb: str, group: str, resource: str, subresource: str) -> bool:
    resources = {"*", f"{resource}/{subresource}", f"*/{subresource}"} if subresource else {"*", resource}
    matches = {"*", verb} & {*rule["verbs"]} and {"*", group} & {*(rule.get("apiGroups") or ())} and resources & {*(rule.get("resources") or ())}
    return bool(matches) and not rule.get("resourceNames")
