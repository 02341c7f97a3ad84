"""Implements `ports.System` for one cluster.

Reads are repeated after a connection error, a 401, a 429 or a 5xx, and writes never are. A write that fails raises one of three errors: the object
has changed (`Conflict`), the server has refused the write (`SendRefused`), or it has to be tried again and may have taken effect (`NoReply`).
"""

import math
import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from http import HTTPStatus
from typing import Any, NoReturn

from portkey_migrate.core.cluster.managed_fields import MANAGERS
from portkey_migrate.core.errors import Conflict, NoReply, NotServed, SendRefused, TurnedAway, UnknownFields, Unreachable
from portkey_migrate.core.model import CLUSTERS, Change, Observation, Ref, unflatten, value_at
from portkey_migrate.core.model.kind_names import is_kubernetes_group
from portkey_migrate.core.ports import Clock, Transport
from portkey_migrate.core.text import shell_line
from portkey_migrate.systems.kube import (
    claim_users,
    drain,
    helm_values,
    kubectl_commands,
    operation,
    ownership,
    relay,
    secret,
    template,
    volume_place,
)
from portkey_migrate.systems.kube.catalog import NOT_LISTED, Catalog, Kind, ServedKinds, discover, kind_of, not_served_text, url
from portkey_migrate.systems.kube.container_log import ContainerLogs
from portkey_migrate.systems.kube.http_client import ApiReply, Body, HttpClient, RequestFailed
from portkey_migrate.systems.kube.questions import KubeQuestions
from portkey_migrate.systems.settings import KubeContext
lazy from portkey_migrate.systems.kube import certificates

READ, WRITE = 15.0, 60.0  # seconds without data; with a frozen etcd, the server replies with a 504 after 60
_RETRY_DELAYS = (0.01, 1.2)  # seconds before a read is repeated; a single error must not lengthen a downtime
PATIENCE = 10.0  # seconds for which a read waits for a cluster that has answered before: a restart of its API server, or a new etcd leader
_PROBE_TIMEOUT = 5.0
_PAGE_SIZE = "500"
_GRACE = 5.0  # seconds that the server has to end a watch after its timeout
_POLL_INTERVAL = 0.5  # seconds between two reads if a watch cannot be opened
#: For each kind of our own: the kind of Kubernetes that it is made from.
_WATCHED = {
    "Operation": "Application",
    volume_place.KIND: "PersistentVolume",
    **dict.fromkeys(("Drain", relay.KIND, template.KIND, claim_users.KIND), "Pod"),
}
_READERS: Mapping[str, Callable[[Kube, Ref], Observation]] = {
    relay.KIND: relay.read,
    template.KIND: template.read,
    claim_users.KIND: claim_users.read,
    volume_place.KIND: volume_place.read,
    ownership.KIND: ownership.read,
}


class Kube(KubeQuestions, ContainerLogs):
    """The API of one cluster. It is thread-safe: each thread has its own connections."""

    def __init__(
        self, side: str, context: KubeContext, transport: Transport, clock: Clock, *, hmac_key: bytes = b"", peers: Mapping[str, Kube] | None = None
    ) -> None:
        """`peers`: both clusters, by side. `send` reads the values of a Secret from one of them to copy it to the other."""
        self.side, self.context, self._clock, self._key = side, context, clock, hmac_key
        self._peers = peers if peers is not None else {}
        self._client = HttpClient(context.kubeconfig, context.name, transport, clock, unverified=context.unverified)
        self.access, self.transport = self._client.access, transport
        self.catalog = Catalog(side, context.kubectl, self._discover)
        self._sent: set[str] = set()
        self._lock = threading.Lock()
        self._read_versions = threading.local()
        self._watch_failed = False
        self._is_up: bool | None = None  # None: it has not answered in this command. False: it was waited for in vain
        self._refused: dict[str, int] = {}  # Pod → how often its eviction was refused

    def identity(self) -> tuple[str, str]:
        """The UID of the namespace kube-system, and the SHA-256 of the CA in the kubeconfig ("" if there is none)."""
        uid = self.read(Ref(self.side, "Namespace", "", "kube-system")).uid
        if not uid:
            raise Unreachable(f"the {self.side} has no namespace kube-system", why=f"context {self.context.name}")
        return uid, self.access.ca_sha256

    def client_at(self, address: str) -> HttpClient:
        """A client for another address of this API server. The caller closes it."""
        return self._client.at(address)

    # ---- reads ----

    def kind(self, name: str) -> Kind:
        """A kind as this cluster serves it. Raises `NotServed` if it does not."""
        kind = self.catalog.find(name)
        if kind is None:
            raise self._not_served(name)
        return kind

    def read(self, ref: Ref) -> Observation:
        if ref.kind == "Drain":
            return drain.read(self, ref.name, self._clock.now())
        if ref.kind in _READERS:
            return _READERS[ref.kind](self, ref)
        kind = "Application" if ref.kind == "Operation" else ref.kind
        thing = self.raw(kind, ref.namespace, ref.name)
        versions = self._read_versions.__dict__.setdefault("by_object", {})  # for `_version_for_watch`
        version = str(value_at(thing, "metadata.resourceVersion") or "")
        if versions.setdefault((kind, ref.namespace, ref.name), version) != version:
            versions[kind, ref.namespace, ref.name] = None  # it changed between two reads, so the next watch returns at once
        if thing is None:
            return Observation(None)
        meta = thing["metadata"]
        shown = operation.read(thing) if ref.kind == "Operation" else self._shown(kind, thing)
        return Observation(shown, str(meta.get("resourceVersion", "")), str(meta.get("uid", "")), "deletionTimestamp" in meta)

    def raw(self, kind: str, namespace: str, name: str) -> Mapping[str, Any] | None:
        """One object as the server returns it, including the values of a Secret. Only for this package."""
        reply = self._get_kind(kind, namespace, name, f"{kind} {name}")
        return reply.json if reply.ok else None

    def list(self, kind: str, namespace: str = "", fields: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        """`fields`: a field selector, such as `spec.nodeName=metal2`."""
        items: list[Mapping[str, Any]] = []
        version, more = "", ""
        selector = ",".join(part for part in (fields, NOT_LISTED.get(kind, "")) if part)
        while True:
            query = {"limit": _PAGE_SIZE, **({"fieldSelector": selector} if selector else {}), **({"continue": more} if more else {})}
            page = self._get_kind(kind, namespace, "", f"{kind}s of {namespace or 'the cluster'}", query).json
            items += [self._shown(kind, one) for one in page.get("items") or []]
            version = str(value_at(page, "metadata.resourceVersion") or "")
            more = str(value_at(page, "metadata.continue") or "")
            if not more:
                return items, version

    def watch(self, kind: str, namespace: str, since: str, timeout: float) -> None:
        kind = _WATCHED.get(kind, kind)
        if not since:
            try:
                since = self._version_for_watch(kind, namespace)
            except NotServed:
                self._clock.sleep(min(timeout, _POLL_INTERVAL))  # the next read reports it
            if not since:
                return
        # The server accepts only whole seconds. Our own timeout ends shorter watches, and those of a server that does not respond.
        seconds = max(1, math.ceil(timeout))
        query = {"watch": "1", "resourceVersion": since, "timeoutSeconds": str(seconds)}
        follows_failure, self._watch_failed = self._watch_failed, False
        try:
            for event in self._client.lines(self.kind(kind).path(namespace), query, timeout if timeout < seconds else seconds + _GRACE):
                if event.get("type") != "BOOKMARK":
                    return  # a change, or a 410 because the version is too old; in both cases the caller reads again
        except (RequestFailed, NotServed) as error:
            if not (isinstance(error, RequestFailed) and error.timed_out):
                # The next read reports the error. The delay avoids a busy loop, but a single error must not lengthen a downtime.
                self._watch_failed = True
                self._clock.sleep(min(timeout, _POLL_INTERVAL if follows_failure else _RETRY_DELAYS[0]))

    def digest(self, kind: str, namespace: str, name: str, annotations: Sequence[str]) -> str:
        """Stands for the content of an object in a change that copies it."""
        return secret.resource_digest(self._key, self.raw(kind, namespace, name), annotations)

    def mac(self, text: str) -> str:
        """Stands for a text that can be secret."""
        return secret.mac(self._key, text)

    def masked(self, manifest: Mapping[str, Any]) -> Mapping[str, Any]:
        """A Secret from elsewhere, with the HMACs that it would have if it were read here."""
        return secret.masked(self._key, manifest)

    def get(self, path: str, what: str, query: Mapping[str, str] | None = None, accept: str = "application/json") -> ApiReply:
        """Sends a GET. Repeats it after connection and server errors. Returns a 2xx or a 404, and raises `Unreachable` for any other status."""
        return self.read_request("GET", path, what, query=query, accept=accept)

    def read_request(
        self,
        method: str,
        path: str,
        what: str,
        *,
        query: Mapping[str, str] | None = None,
        body: Body | None = None,
        accept: str = "application/json",
    ) -> ApiReply:
        """Like `get`, also for a POST that changes nothing, such as a dry run. A POST also returns a refusal, but never a passing error."""
        last = ""
        status = 0
        timeouts = 0
        answers_others = False
        for attempt in range(len(_RETRY_DELAYS) + 2):
            pause = 0.0
            try:
                reply = self._client.call(method, path, query=query, body=body, headers={"Accept": accept}, timeout=READ)
            except RequestFailed as error:
                last = error.why
                status = 0
                timeouts = timeouts + error.timed_out
                if timeouts > 1:
                    break  # one reply can get lost, but after two timeouts a third attempt would only take more time
            else:
                last = _status_line(reply)
                status = reply.status
                pause = reply.retry_after
                if not reply.is_passing_error:
                    self._is_up = True
                    if reply.ok or status == HTTPStatus.NOT_FOUND or method == "POST":
                        return reply
                    raise Unreachable(f"the {self.side} cluster refused the request for {what}", why=last, status=status)
            if attempt < len(_RETRY_DELAYS):
                self._clock.sleep(max(_RETRY_DELAYS[attempt], pause))
            elif answers_others or not (answers_others := self._outwait_outage()):
                break
        if answers_others and status not in (0, HTTPStatus.UNAUTHORIZED):
            raise Unreachable(f"the {self.side} cluster cannot serve the request for {what}", why=last, fails_alone=True)
        raise self._failure(what, last, status)

    def get_once(self, path: str, what: str, query: Mapping[str, str] | None = None, timeout: float = READ) -> ApiReply:
        """Sends a GET whose reply comes from a Pod or a kubelet. Returns any status of theirs. A timeout is status 0.

        The API server reports their failures like its own. So after one, it has to answer another request, and the GET is sent once more.
        """
        with suppress(Unreachable):
            if not _is_passing_error_of_the_api(reply := self.get_unchecked(path, what, query, timeout)):
                return reply
        self.require_answer()
        reply = self.get_unchecked(path, what, query, timeout)
        if reply.is_turned_away and _is_passing_error_of_the_api(reply):
            raise self._failure(what, _status_line(reply), reply.status)
        return reply

    def get_unchecked(self, path: str, what: str, query: Mapping[str, str] | None = None, timeout: float = READ) -> ApiReply:
        """Sends exactly one GET, and returns any status. A timeout is status 0."""
        try:
            return self._client.call("GET", path, query=query, timeout=timeout)
        except RequestFailed as error:
            if error.timed_out:
                return ApiReply(0, error.why.encode())
            raise self._failure(what, error.why, 0) from None

    @property
    def has_answered(self) -> bool:
        """Whether it has answered in this command, so that its silence is an outage."""
        return self._is_up is not None

    def require_answer(self) -> None:
        """Raises `Unreachable` unless the cluster answers a request that needs its datastore, and no webhook."""
        self.get(_probe(), "its namespace kube-system")

    def _outwait_outage(self) -> bool:
        """Whether the cluster answers in time. One that was given up is not waited for again until it has answered."""
        if not self._is_up:
            return False
        deadline = self._clock.monotonic() + PATIENCE
        while self._clock.monotonic() < deadline:
            with suppress(RequestFailed):
                if not self._client.call("GET", _probe(), timeout=_PROBE_TIMEOUT).is_passing_error:
                    return True
            self._clock.sleep(_POLL_INTERVAL)
        self._is_up = False
        return False

    def _failure(self, what: str, why: str, status: int) -> Unreachable:
        """Credentials that have never worked are refused. A later 401 can pass, and says nothing about the role."""
        is_outage = self.has_answered
        if status == HTTPStatus.UNAUTHORIZED:
            problem = f"the {self.side} cluster refused the request for {what}"
            return Unreachable(problem, why=why, status=0 if is_outage else status, is_outage=is_outage)
        hint = shell_line([*self.context.kubectl, "version"])
        return Unreachable(f"the {self.side} cluster does not answer", why=f"{what}: {why}", hint=hint, is_outage=is_outage)

    # ---- changes ----

    def call_once(self, method: str, path: str, body: Mapping[str, Any] | None, timeout: float) -> ApiReply:
        """Sends a request that no step records, about an object of `migrate` itself. Returns any status, or raises `RequestFailed`."""
        return self._client.call(method, path, body=body, timeout=timeout)

    def send(self, change: Change, seen: Observation, token: str) -> str:
        with self._lock:
            if token in self._sent:
                raise RuntimeError(f"{token} was sent before; each attempt is one call")
            self._sent.add(token)
        ref, headers = change.ref, {"X-Portkey-Step": token}
        if ref.kind in ("Drain", *_READERS):
            self._send_next_part(change, seen, token)
            return ""
        kind = self.kind("Application" if ref.kind == "Operation" else ref.kind)
        path = kind.path(ref.namespace, ref.name)
        match change.call:
            case "create":
                return self._create(change, kind, headers)
            case "patch":
                if ownership.IS_PATCHED in (change.after or ()):
                    change = Change(ref, {}, value_at(seen.object, ownership.NEXT_PATCH))
                fields = {} if ref.kind == "Operation" else self._fields(change)
                patch = operation.patch(change, seen.object or {}) if ref.kind == "Operation" else unflatten(fields)
                patch["metadata"] = {**patch.get("metadata", {}), "resourceVersion": seen.version}
                subresource = "/scale" if kubectl_commands.is_scale(ref.kind, fields) else kind.subresource_for(fields)
                self._write(ref, "PATCH", path + subresource, patch, headers)
            case "delete":
                options = {"apiVersion": "v1", "kind": "DeleteOptions", "preconditions": {"uid": seen.uid}, "propagationPolicy": "Background"}
                self._write(ref, "DELETE", path, options, headers)
        return ""

    def _send_next_part(self, change: Change, seen: Observation, token: str) -> None:
        """Of an object of our own, which is made from objects of Kubernetes."""
        ref, headers = change.ref, {"X-Portkey-Step": token}
        if ref.kind == "Drain":
            pod, method, path, body = drain.request(change, seen, self._refused)
            self._refused[pod] = self._refused.get(pod, 0) + 1  # also if it is accepted: then the Pod is not in the next observation
            self._write(ref, method, path, body, headers)
        elif ref.kind == relay.KIND:
            patched, name, body = relay.request(change, seen, token)
            self._write(ref, "PATCH", self.kind(patched).path(ref.namespace, name), body, headers)
        elif ref.kind == template.KIND:
            self._send_template(change, seen, headers)
        elif ref.kind == ownership.KIND:
            self._send_ownership(ownership.object_of(ref), seen, token)
        elif ref.kind == claim_users.KIND:
            pod, body = claim_users.next_deletion(ref, seen)
            self._write(ref, "DELETE", self.kind("Pod").path(ref.namespace, pod), body, headers)
        else:
            self._send_volume_place(change, seen, token)

    def _create(self, change: Change, kind: Kind, headers: Mapping[str, str]) -> str:
        """Returns the UID. If a delayed duplicate has created a Service, the server objects to its node port, and not to its name."""
        ref = change.ref
        body = kubectl_commands.body(change, self._fields(change), kind)
        try:
            made = self._write(ref, "POST", kind.path(ref.namespace, api_version=body["apiVersion"]), body, headers)
        except SendRefused as refusal:
            if (
                ref.kind == "Service"
                and refusal.status == HTTPStatus.UNPROCESSABLE_ENTITY
                and self.raw(ref.kind, ref.namespace, ref.name) is not None
            ):
                raise Conflict(f"POST {ref}: it exists already") from None
            raise
        return str(value_at(made.json, "metadata.uid") or "")

    def _send_template(self, change: Change, seen: Observation, headers: Mapping[str, str]) -> None:
        ref = change.ref
        try:
            request = template.request(change, seen)
        except Conflict:
            self._clock.sleep(template.FOR_A_CONTROLLER)
            raise
        self._write(ref, request.method, self.kind(request.kind).path(ref.namespace, request.name), request.body, headers)

    def _send_volume_place(self, change: Change, seen: Observation, token: str) -> None:
        request = volume_place.request(change, seen)
        path = self.kind("PersistentVolume").path("", "" if request.method == "POST" else change.ref.name)
        self._write(change.ref, request.method, path, request.body, _headers_of_part(token, request.part))

    def _send_ownership(self, owned: Ref, seen: Observation, token: str) -> None:
        fields = self._fields(Change(owned, {}, value_at(seen.object, ownership.NEXT_PATCH)))
        body = unflatten({**fields, "metadata.resourceVersion": seen.version})
        headers = _headers_of_part(token, "managers" if MANAGERS in fields else "marks")
        self._write(owned, "PATCH", self.kind(owned.kind).path(owned.namespace, owned.name), body, headers)

    def manual_commands(self, change: Change) -> kubectl_commands.Commands:
        if change.ref.kind == "Drain":
            return drain.commands(change, self.context.kubectl)
        if change.ref.kind == relay.KIND:
            return relay.commands(change, self.context.kubectl)
        kubectl = {side: kube.context.kubectl for side, kube in {**self._peers, self.side: self}.items()}
        return kubectl_commands.commands_for(change, kubectl, self.catalog.remembered(change.ref.kind))

    def close(self) -> None:
        """Closes the connections of this thread."""
        self._client.close()

    # ---- helpers ----

    def _discover(self, group: str | None) -> ServedKinds:
        return discover(self, group)

    def _get_kind(self, name: str, namespace: str, object_name: str, what: str, query: Mapping[str, str] | None = None) -> ApiReply:
        """Reads one object or a list. A 404 is returned only for a missing object: in a missing namespace, a list is empty."""
        tried = ""
        while (path := self.kind(name).path(namespace, object_name)) != tried:
            reply = self.get(path, what, query)
            if reply.ok or (object_name and reply.names_an_object):
                return reply
            self.catalog.forget(name)
            tried = path
        raise self._not_served(name)

    def _write(self, ref: Ref, method: str, path: str, body: Mapping[str, Any], headers: Mapping[str, str]) -> ApiReply:
        try:
            reply = self._client.call(method, path, body=body, headers=headers, timeout=WRITE)
        except RequestFailed as error:
            raise NoReply(f"{method} {ref}: {error.why}") from None
        if reply.is_turned_away and not (ref.kind == "Drain" and reply.status == HTTPStatus.TOO_MANY_REQUESTS):
            self._clock.sleep(reply.retry_after or _POLL_INTERVAL)
            raise TurnedAway(f"{method} {ref}: {reply.status} {reply.reason}")
        if not reply.ok and reply.unknown_fields:
            raise UnknownFields(reply.status, reply.reason, reply.message, self._how_to_learn_fields(ref))
        if not reply.ok:
            _raise_error(method, ref, reply)
        return reply

    def _how_to_learn_fields(self, ref: Ref) -> str:
        kind = self.catalog.remembered(ref.kind)
        here = CLUSTERS[self.side]
        there = next(name for name in CLUSTERS.values() if name != here)
        older = "Kubernetes" if is_kubernetes_group(kind.group) else f"the CRD {kind.resource}.{kind.group}"
        return f"give {here} the version of {older} that {there} has. Or, if the object works without the field, remove it on {there}"

    def _fields(self, change: Change) -> dict[str, Any]:
        """The fields to send. The HMACs of a Secret and the digest of an unknown custom resource are replaced with the values."""
        fields = {**change.sent_only, **(change.after or {})}
        copy_of = str(fields.pop("copy-of", ""))
        suffixes = fields.pop("copy-with-suffix", {})
        not_applied = fields.pop(ownership.NOT_APPLIED, ())
        if annotations := fields.pop(ownership.COPY_ANNOTATIONS, ()):
            fields = {**ownership.copied_annotations(self._original(change.ref.kind, copy_of), annotations, not_applied), **fields}
        if recorded := fields.pop("copy-content", None):
            original = self._original(change.ref.kind, copy_of)
            content = secret.filled_resource(self._key, recorded, original, f"{change.ref.kind} {copy_of}")
            if change.call == "patch" and ownership.has_last_applied(original):
                content |= ownership.with_applied_content(self.raw(change.ref.kind, change.ref.namespace, change.ref.name), original)
            if "overrides" in recorded:
                spec = helm_values.overridden_spec(content, recorded["overrides"])
                content["spec"] = helm_values.with_last_source(spec, recorded.get("last-source"))
            return content | fields
        if change.ref.kind != "Secret":
            return fields
        if "new-authority" in fields or "certificate" in fields:
            return self._with_new_key(fields)
        wanted = {path: value for path, value in fields.items() if path == "data" or path.startswith("data.")}
        plain = {path: value for path, value in fields.items() if path not in wanted}
        data = {key: value for key, value in unflatten(wanted).get("data", {}).items() if value is not None}
        if data or suffixes:
            original = self._original("Secret", copy_of or f"{self.side}/{change.ref.namespace}/{change.ref.name}")
            plain["data"] = secret.filled(self._key, data, original, copy_of) | secret.with_suffixes(suffixes, original, copy_of)
        return plain

    def _original(self, kind: str, copy_of: str) -> Mapping[str, Any] | None:
        side, namespace, name = copy_of.split("/", 2)
        return {**self._peers, self.side: self}[side].raw(kind, namespace, name)

    def _with_new_key(self, fields: dict[str, Any]) -> dict[str, Any]:
        """The fields of a Secret of `traffic/relays/objects.py`."""
        if fields.pop("new-authority", False):
            return {**fields, "data": certificates.new_authority()}
        wanted, plain = fields.pop("certificate"), fields.pop("plain-data")
        side, namespace, name = wanted["authority"].split("/")
        authority = {**self._peers, self.side: self}[side].raw("Secret", namespace, name)
        return {**fields, "data": plain | certificates.issued(authority, wanted["subject"], f"{namespace}/{name} on the {side}")}

    def _not_served(self, name: str) -> NotServed | Unreachable:
        """`NotServed`, or `Unreachable` for a kind that every cluster has: then the server is broken, or is not Kubernetes."""
        kind = kind_of(name)
        if kind.versions:
            what = f"the {self.side} has no API for {kind.argument} ({kind.api_version})"
            return Unreachable(what, hint=shell_line([*self.context.kubectl, "version"]))
        what, why = not_served_text(self.side, name)
        return NotServed(what, why=why, side=self.side, kind=name)

    def _shown(self, kind: str, thing: Mapping[str, Any]) -> Mapping[str, Any]:
        """An object for other packages. It names its kind, also if it comes from a list or an export (facts/kubernetes#lists)."""
        served = self.kind(kind)
        whole = {"apiVersion": served.api_version, "kind": served.kind, **thing}
        return secret.masked(self._key, whole) if kind == "Secret" else whole

    def _version_for_watch(self, kind: str, namespace: str) -> str:
        """The version from which to watch objects that were read one by one. "": one of them has changed since, which a watch would miss."""
        versions = self._read_versions.__dict__.setdefault("by_object", {})
        read = {key: version for key, version in versions.items() if key[0] == kind and namespace in ("", key[1])}
        things, version = self.list(kind, namespace)
        now = {
            (kind, one["metadata"].get("namespace", ""), one["metadata"]["name"]): str(one["metadata"].get("resourceVersion", "")) for one in things
        }
        for key in read:
            versions.pop(key)
        return version if all(now.get(key, "") == version_then for key, version_then in read.items()) else ""


def _probe() -> str:
    return url("Namespace", "", "kube-system")


def _is_passing_error_of_the_api(reply: ApiReply) -> bool:
    """The reply of a Pod is no Status."""
    return reply.is_passing_error and bool(reply.message)


def _status_line(reply: ApiReply) -> str:
    """The message of a server error can quote the object, unless it is about a webhook that is down."""
    is_shown = reply.message and (reply.status < HTTPStatus.INTERNAL_SERVER_ERROR or "failed calling webhook" in reply.message)
    return f"{reply.status} {reply.reason}".strip() + (f": {reply.message}" if is_shown else "")


def _headers_of_part(token: str, part: str) -> dict[str, str]:
    """For one of several requests that a step sends to the same object."""
    step, _, attempt = token.partition("#")
    return {"X-Portkey-Step": f"{step}:{part}#{attempt}"}


def _raise_error(method: str, ref: Ref, reply: ApiReply) -> NoReturn:
    # The message about a refused Secret, or about an invalid custom resource, can contain its values.
    is_hidden = ref.kind == "Secret" or ("." in ref.kind and reply.status in (HTTPStatus.BAD_REQUEST, HTTPStatus.UNPROCESSABLE_ENTITY))
    message = reply.causes if is_hidden else reply.message
    drained = ref.kind == "Drain" and reply.status in (
        HTTPStatus.NOT_FOUND,
        HTTPStatus.TOO_MANY_REQUESTS,
    )  # the Pod is gone, or its budget forbids the eviction now
    if drained or reply.status == HTTPStatus.CONFLICT or (reply.status == HTTPStatus.NOT_FOUND and method != "POST"):
        raise Conflict(f"{method} {ref}: {reply.status} {reply.reason}")
    if reply.status >= HTTPStatus.INTERNAL_SERVER_ERROR:
        raise NoReply(f"{method} {ref}: {_status_line(reply)}")
    raise SendRefused(reply.status, reply.reason, message)
