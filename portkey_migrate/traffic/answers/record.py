"""The record of how an app answers on K3s, and its comparison with the answers now. All requests of one comparison are sent in parallel."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from enum import IntEnum
from functools import cached_property, partial
from http import HTTPStatus
from typing import NamedTuple
from urllib.parse import urlsplit

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.findings import accepts
from portkey_migrate.core.hints import FileEdit, Fix, LookAtPod
from portkey_migrate.core.model import CLUSTERS, AppInventory, Ref, Side, value_at
from portkey_migrate.core.model.answers import CLIENT_CERTIFICATE, CLOSED, GREETS, WAITS, Answer, RecordedAnswers
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.results import CheckResult, Details
from portkey_migrate.core.model.tasks import COPY_TRAEFIK_CERTIFICATES
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.network.network_policies import applies_to, restricts_callers
from portkey_migrate.inspection.network.route_addresses import TRAEFIK
from portkey_migrate.inspection.nodes.k3s_servers import is_server
from portkey_migrate.inspection.platform.provided import task_for_method
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.traffic.answers import asking
from portkey_migrate.traffic.answers.asking import (
    Place,
    Pod,
    PodAnswer,
    address_of,
    container_port,
    is_external,
    places_of,
    plain_http_beside,
    ready_pods_behind,
    service_at,
)
from portkey_migrate.traffic.answers.other_computers import is_silent, may_be_switched_off

# ---- differences between two answers, and their likely remedies ----

#: Ingress controllers use different statuses for the same redirect.
_SAME_REDIRECT = {308: 301, 307: 302, 303: 302}
_CONNECTIONS = {CLOSED: "no connection", GREETS: "a connection with a greeting", WAITS: "a connection without a greeting"}
_TRY_LATER = "try it when that computer is on"
_ADMIT_TALOS = (
    "let the computer behind it admit the Talos nodes, in its firewall and as proxies. "
    "Its Service also needs the same endpoints, or the same name in DNS, on both clusters"
)


class Severity(IntEnum):
    """What a difference means for users, the worst last."""

    NOTICE = 1  # they are served as before, or it cannot be known from here
    CHANGED = 2  # the app answers, but otherwise
    CERTIFICATE = 3  # their browsers refuse the certificate
    DOWN = 4  # they do not reach the app
    EXPOSED = 5  # a client that was kept out reaches the app


@dataclass(frozen=True)
class WorstDifference(Details):
    severity: str  # the name of its `Severity`


def severity_of(result: CheckResult) -> Severity:
    """What the result of a comparison means for users."""
    if worst := WorstDifference.of(result):
        return Severity[worst.severity]
    return Severity.NOTICE if result.passes else Severity.DOWN


class Difference(NamedTuple):
    severity: Severity
    what: str  # the place and the cluster
    before: str
    now: str
    remedy: str | Fix
    statuses: tuple[int, int] = (0, 0)  # of HTTP, before and now; 0: there is none
    host_on_talos: str = ""  # as the route has it
    place: str = ""  # for a line of `accept-losses`

    def lost_login(self, subject: str) -> Finding:
        return Finding(subject, "login", self.place)

    @property
    def text(self) -> str:
        return f"{self.what}: before {self.before}, now {self.now}"


def describe(answer: Answer) -> str:
    """`302 to https://login.example.org/`, for a message."""
    if answer.login == CLIENT_CERTIFICATE:
        return "a request for a client certificate"
    if answer.is_websocket:
        return f"{answer.status} (WebSocket)"
    if not answer.status:
        return _CONNECTIONS.get(answer.connection, "no answer") + (f" ({answer.error})" if answer.error else "")
    details = f" to {answer.redirect}" if answer.redirect else f" ({answer.login} login)" if answer.login else ""
    return f"{answer.status}{details}{' (no route matches)' if answer.is_default_page else ''}"


def differences(context: Context, place: Place, side: str, before: Answer | None, now: Answer, *, has_https: bool = False) -> Iterator[Difference]:
    """`before` is None if nothing is recorded, and then a 2xx is expected. `has_https`: another place checks the name with TLS."""
    what = f"{place.label} on {CLUSTERS[side]}"
    if before is None:
        if place.path and not now.is_success:
            yield Difference(Severity.DOWN, what, "2xx", describe(now), _look_at_pods(context, place, side))
        return
    found = _of_http(context, place, side, before, now, has_https=has_https) if place.path else _of_port(context, place, side, before, now)
    if found is not None:
        host = place.host.name if place.host is not None and side == "target" else ""
        yield Difference(found[0], what, describe(before), describe(now), found[1], (before.status, now.status), host, place.name)
    if (found is None or found[0] < Severity.DOWN) and before.certificate_fits and now.certificate_until:
        yield from _of_certificate(context, place, side, what, before, now)


def difference_of_service(
    context: Context, place: Place, side: str, before: Answer | None, now: PodAnswer, *, may_be_kept_out: bool
) -> Difference | None:
    """`may_be_kept_out`: a NetworkPolicy can be why the API server has got no answer."""
    status = before.service_status if before is not None else 0
    if now.status == status if status else HTTPStatus.OK <= now.status < HTTPStatus.MULTIPLE_CHOICES:
        return None
    what = f"Service {place.host.service if place.host is not None else ''} on {CLUSTERS[side]}, behind {place.label}"
    if may_be_kept_out:
        text = f"{now.text}, probably because a NetworkPolicy keeps out the API server"
        return Difference(Severity.NOTICE, what, str(status or "2xx"), text, "log in yourself to see whether the app works")
    works = bool(status) and 0 < now.status < HTTPStatus.INTERNAL_SERVER_ERROR
    severity = Severity.CHANGED if works else Severity.DOWN
    return Difference(severity, what, str(status or "2xx"), now.text, _look_at_pods(context, place, side), (status, now.status))


def _of_http(context: Context, place: Place, side: str, before: Answer, now: Answer, *, has_https: bool) -> tuple[Severity, str | Fix] | None:
    cluster = CLUSTERS[side]
    if now.is_failure:
        controller = f"check that the ingress controller of {cluster} runs and serves port {place.port}, and that this computer reaches it"
        controller += ". If other hosts answer there, a NetworkPolicy of the app may keep that controller out"
        return Severity.DOWN, _look_at_pods(context, place, side) if now.status else controller
    if now.is_default_page and not before.is_default_page:
        reasons = "its IngressClass or Gateway is missing, or a Middleware that it names"
        return Severity.DOWN, f"{cluster} does not serve {_route(place)}. Often {reasons}; the log of the ingress controller says which"
    if _is_alike(before, now):
        return None
    if has_https and now.redirect == place.url.replace("http:", "https:", 1):
        return Severity.NOTICE, "clients that use plain HTTP have to follow the redirect"
    return _of_another_answer(context, place, side, before, now)


def _of_another_answer(context: Context, place: Place, side: str, before: Answer, now: Answer) -> tuple[Severity, str | Fix]:
    middlewares = f"compare the Middlewares and annotations of {_route(place)}, and the options of the ingress controller, on both clusters"
    if now.redirect == place.url != before.redirect:
        return Severity.DOWN, f"the URL redirects to itself: {middlewares}"
    if keeps_out(place, before) and (now.is_success or _is_redirect_of_the_app(place, before, now)):
        return Severity.EXPOSED, f"{CLUSTERS[side]} admits a client that was kept out: {middlewares}"
    if now.status == HTTPStatus.FORBIDDEN:
        policy = f"set `externalTrafficPolicy: Local` in the Service of the ingress controller of {CLUSTERS[side]}"
        return Severity.DOWN, f"an allow list may see a node instead of the client: {policy}. Cilium's L2 then needs its Pod on each node"
    is_of_the_route = now.redirect or now.refuses or before.redirect or before.refuses
    return Severity.CHANGED, middlewares if is_of_the_route else _look_at_pods(context, place, side)


def keeps_out(place: Place, answer: Answer | None) -> bool:
    """Whether a client does not get to the app. A redirect to another host is taken for its login."""
    if answer is None:
        return False
    leads_elsewhere = bool(answer.redirect) and urlsplit(answer.redirect).hostname != urlsplit(place.url).hostname
    return answer.refuses or answer.is_default_page or leads_elsewhere or answer.connection == CLOSED


def _is_redirect_of_the_app(place: Place, before: Answer, now: Answer) -> bool:
    """Many apps answer `/` with a redirect to their first page. On K3s, only the Pod behind the route has given that status."""
    return urlsplit(now.redirect)[:2] == urlsplit(place.url)[:2] and now.status == before.service_status != before.status


def _is_alike(before: Answer, now: Answer) -> bool:
    same_target = now.redirect.startswith(before.redirect[:-1]) if before.redirect.endswith("*") else now.redirect == before.redirect
    statuses = {_SAME_REDIRECT.get(answer.status, answer.status) for answer in (before, now)}
    return same_target and len(statuses) == 1 and before.login == now.login


def _of_port(context: Context, place: Place, side: str, before: Answer, now: Answer) -> tuple[Severity, str | Fix] | None:
    if before.connection == CLOSED:
        remedy = f"{CLUSTERS[side]} admits a client that was kept out: compare the firewalls, and the allow lists of the Service or the route"
        return None if now.connection == CLOSED else (Severity.EXPOSED, remedy)
    # A server that greets late was recorded as one that waits.
    return None if now.connection in (before.connection, GREETS) else (Severity.DOWN, _look_at_pods(context, place, side))


def _of_certificate(context: Context, place: Place, side: str, what: str, before: Answer, now: Answer) -> Iterator[Difference]:
    is_worse = (
        before.certificate_is_current and not now.certificate_is_current
    ) or now.certificate_is_self_signed > before.certificate_is_self_signed
    if is_worse or not now.certificate_fits:
        yield Difference(Severity.CERTIFICATE, what, _certificate(before), _certificate(now), _for_a_certificate(context, place, side))
    elif now.certificate_issuer != before.certificate_issuer:
        yield Difference(Severity.NOTICE, what, _certificate(before), _certificate(now), "clients have to trust the new issuer")


def _for_a_certificate(context: Context, place: Place, side: str) -> str | Fix:
    advice = f"give {CLUSTERS[side]} a valid certificate"
    if place.host is not None and place.host.tls_secret:
        return f"{advice}: Secret {place.host.namespace}/{place.host.tls_secret}"
    advice += ": the default certificate of the ingress controller, or that of the Gateway"
    if not context.uses("source", TRAEFIK):
        return advice
    if side == "source":
        return f"{advice}. If a Traefik resolver has renewed it on Talos, copy its file back, as in docs/guides/dns-and-addresses.md"
    if task := task_for_method([*context.plan.tasks.values()], COPY_TRAEFIK_CERTIFICATES):
        return Fix(f"{advice}. If a Traefik resolver orders it", f"migrate advance task {task}")
    return FileEdit(f"{advice}. If a Traefik resolver orders it, add before the app's row in its phase", f"- task: {COPY_TRAEFIK_CERTIFICATES}")


def _certificate(answer: Answer) -> str:
    origin = "self-signed" if answer.certificate_is_self_signed else f"by {answer.certificate_issuer or 'an issuer without a name'}"
    validity = f"valid until {answer.certificate_until}" if answer.certificate_is_current else f"not valid today, expiry {answer.certificate_until}"
    return f"a certificate for {listed(answer.certificate_names) or 'no name'} ({origin}, {validity})"


def _route(place: Place) -> str:
    return f"{place.host.kind.partition('.')[0]} {place.host.namespace}/{place.host.ingress}" if place.host is not None else place.label


def _look_at_pods(context: Context, place: Place, side: str) -> Fix:
    if place.host is not None and place.host.is_external:
        return Fix(_ADMIT_TALOS)
    owner = place.host or place.open_port
    namespace = owner.service_ref(side).namespace if owner is not None else ""
    return LookAtPod(
        "look at the Pods of the app, at any relay of it on either cluster, and at their logs", KUBECTL.line(context, side, namespace, "get", "pods")
    )


# ---- the record and its requests ----

RECORDING_CHECK = "hosts-answer-before-the-move"
Record = Mapping[str, Answer]  # by `Place.key`


class Request(NamedTuple):
    """One request of a comparison. `send` reads no list, so that it can run in a thread."""

    name: str
    label: str  # what is asked, for a message
    send: Callable[[], list[Difference]]
    is_optional: bool = False  # as in `Place`


class Recorded(NamedTuple):
    """What K3s has answered at one place."""

    place: Place
    answer: Answer
    pod: PodAnswer | None  # None: no Pod was asked

    @property
    def has_failed(self) -> bool:
        """Whether the app has failed. Another computer may be switched off."""
        return self.is_unanswered and not (self.place.host is not None and self.place.host.is_external)

    @property
    def is_unanswered(self) -> bool:
        return bool(self.place.path) and self.answer.is_failure


def read_answers(context: Context, inventory: AppInventory, side: Side = "source") -> tuple[list[Recorded], list[Place]]:
    """The answers of a cluster now, and the places for which it has no address."""
    addresses = {place: address_of(context, inventory, place, side) for place in places_of(inventory)}
    places = [place for place, address in addresses.items() if address]
    pods = {place: pod for place in places if (pod := pod_to_ask(context, inventory, place, side, own=True)) is not None}
    answers = context.in_parallel([partial(asking.ask_for_the_record, context, place, addresses[place]) for place in places])
    pod_answers = dict(zip(pods, context.in_parallel([pod_request(context, place, side, pod) for place, pod in pods.items()]), strict=True))
    own, recorded = own_pods(context, inventory, side), []
    for place, answer in zip(places, answers, strict=True):
        if place.is_optional and answer.is_failure:
            continue
        of_pod = pod_answers.get(place)
        status = of_pod.status if of_pod is not None and not Answer(of_pod.status).is_failure else 0
        recorded.append(Recorded(place, replace(answer, service_status=status, service_is_own=place in pods and _name(pods[place]) in own), of_pod))
    return recorded, [place for place, address in addresses.items() if not address]


def read_plain_http(context: Context, inventory: AppInventory, recorded: Sequence[Recorded]) -> Record:
    """What port 80 answers beside the places with TLS, if it is open."""
    places = plain_http_beside([entry.place for entry in recorded])
    asks = [partial(asking.ask_for_the_record, context, place, address_of(context, inventory, place, "source")) for place in places]
    return {place.key: answer for place, answer in zip(places, context.in_parallel(asks), strict=True) if not answer.is_failure}


class _Records(dict[str, Record | None]):
    """The records that this command has made or read, by subject."""


class _SettledAnswers(dict[str, list[Difference]]):
    """While a check waits: the name of a request → the differences in its last reply."""


def keep(context: Context, record: Record) -> None:
    """Shows a new record to the next entry checks. The journal gets it only after the last of them."""
    context.state(_Records)[context.subject] = record


def record_of(context: Context, subject: str) -> Record | None:
    """The newest record of an app. None: it has none, like the move of an earlier release that began only after a 2xx."""
    records = context.state(_Records)
    if subject not in records:
        inventory = context.inventory if subject == context.subject else context.migration.recorded(subject)
        is_adopted = isinstance(inventory, AppInventory) and inventory.adoption is not None
        result = context.migration.passed_entry_check(subject, "talos-serves-the-app" if is_adopted else RECORDING_CHECK)
        stored = RecordedAnswers.of(result)
        records[subject] = stored.by_place() if stored else None
    return records[subject]


def own_pods(context: Context, inventory: AppInventory, side: Side) -> set[tuple[str, str]]:
    """The namespace and name of each Pod of the app. Its relays are not among them."""
    return {_name(pod) for member in inventory.members for pod in context.pods(member.ref(side))}


def pod_to_ask(context: Context, inventory: AppInventory, place: Place, side: Side, *, own: bool) -> Pod | None:
    """A ready Pod behind the Service of a place. If it has Pods of the app and relays, `own` says which."""
    if place.backend is None:
        return None
    names = own_pods(context, inventory, side)
    return min(ready_pods_behind(context, replace(place.backend[0], system=side)), key=lambda pod: (_name(pod) in names) != own, default=None)


def pod_request(context: Context, place: Place, side: Side, pod: Pod) -> Callable[[], PodAnswer]:
    assert place.backend is not None  # noqa: S101 (`pod_to_ask` has found the Pod)
    service, port = place.backend
    number = container_port(service_at(context, replace(service, system=side)), pod, port)
    return partial(asking.ask_pod, context, Ref(side, "Pod", *_name(pod)), number, place.path)


def has_policies(context: Context, side: Side, namespace: str) -> bool:
    return bool(context.list(side, "NetworkPolicy", namespace))


def _may_be_kept_out(context: Context, side: Side, pod: Pod, answer: PodAnswer) -> bool:
    """Whether a NetworkPolicy can explain a failed request. Most plugins drop it, and K3s rejects it (facts/k3s#network-policies).

    An app that does not listen yet refuses it too, and has to be waited for. So a refusal is excused only where K3s can have caused it.
    """
    namespace, _ = _name(pod)
    if answer.timed_out:
        return has_policies(context, side, namespace)
    if side != "source" or not answer.is_refused:
        return False
    policies = context.list(side, "NetworkPolicy", namespace)
    if not any(restricts_callers(policy) and applies_to(policy, ObjectMeta(pod).labels) for policy in policies):
        return False
    servers = {ObjectMeta(node).name for node in context.list(side, "Node") if is_server(node)}
    return servers != {value_at(pod, "spec.nodeName")}  # a Pod always admits its own node


def _name(pod: Pod) -> tuple[str, str]:
    return str(value_at(pod, "metadata.namespace") or ""), ObjectMeta(pod).name


@dataclass
class Comparison:
    """Compares the answers of one app with its record."""

    context: Context
    inventory: AppInventory
    subject: str
    #: Users may be waiting. So no port is watched for a while, and none is asked that did not answer before, because that can take the timeout.
    in_downtime: bool = False
    addresses_as_now: bool = False
    timeout: float = asking.TIMEOUT
    with_accepted: bool = False  # an exposure that the plan accepts is a difference too

    @cached_property
    def record(self) -> Record | None:
        return record_of(self.context, self.subject)

    @cached_property
    def places(self) -> list[Place]:
        """Those that can be compared."""
        return [place for place in places_of(self.inventory) if (place.path if self.record is None else place.key in self.record)]

    @cached_property
    def plain_http(self) -> list[Place]:
        return [place for place in plain_http_beside(self.places) if place.key in (self.record or ())]

    def before(self, place: Place) -> Answer | None:
        return None if self.record is None else self.record[place.key]

    def address(self, place: Place, side: Side) -> str:
        return address_of(self.context, self.inventory, place, side, as_now=self.addresses_as_now)

    def at_addresses(self, side: Side, places: Iterable[Place], *, serves: bool = True) -> list[Request]:
        """The requests of users to one cluster. `serves`: the app runs there, so it has the addresses that move with the app."""
        requests = []
        for place in places:
            before, moves = self.before(place), place.open_port is not None and place.open_port.moves and not place.is_node_port
            if (moves and not serves) or (self.in_downtime and before is not None and before.connection == CLOSED):
                continue
            if address := self.address(place, side):
                requests.append(self.at_address(place, side, address))
            elif (place.host is not None and not accepts(self.context.plan, Finding(self.subject, "routes", place.host.ingress))) or moves:
                # Another Service need not get an address on Talos: its clients go on using K3s.
                remedy = f"give its {'load balancer' if moves else 'ingress controller or Gateway'} on {CLUSTERS[side]} an IP address"
                # While K3s runs, users can go on reaching a host there. A controller on the nodes' own network publishes no address.
                severity = Severity.NOTICE if self.inventory.moves_alone and not moves else Severity.DOWN
                missing = Difference(severity, f"{place.label} on {CLUSTERS[side]}", "an answer", "no IP address to probe", remedy)
                requests.append(Request(f"{side} {place.key}", place.label, partial(list, [missing])))
        return requests

    def at_address(self, place: Place, side: Side, address: str) -> Request:
        before = self.before(place)
        listen = self.timeout if before is not None and before.connection == GREETS else 0.0 if self.in_downtime else asking.LISTEN
        has_https = any(other.path and other.url == place.url.replace("http:", "https:", 1) != place.url for other in self.places)
        if before is not None and is_external(place, self.inventory):
            return self._to_another_computer(place, side, address, before, has_https=has_https)

        def send() -> list[Difference]:
            now = asking.ask(self.context, place, address, listen, self.timeout, headers=before.request_headers if before is not None else None)
            is_unused = before is not None and (before.connection, now.connection) == (CLOSED, WAITS) and self._waits_in_vain(place, address)
            return [] if is_unused else list(differences(self.context, place, side, before, now, has_https=has_https))

        return Request(f"{side} {place.key}", place.label, send, place.is_optional)

    def _to_another_computer(self, place: Place, side: Side, address: str, before: Answer, *, has_https: bool) -> Request:
        """Such a computer goes off and on whatever a move does. So if its answer differs from the record, the one through K3s decides."""
        of_k3s = ""
        if side == "target" and self.inventory.moves_alone and "source" in self.context.sides:
            with suppress(Unreachable):
                of_k3s = address_of(self.context, self.inventory, place, "source")
        # In a downtime, an open port is not watched for a greeting that it has not given before.
        listen = 0.0 if self.in_downtime and before.connection == WAITS else asking.LISTEN
        ask = partial(asking.ask, self.context, place, listen=listen, timeout=self.timeout, headers=before.request_headers)

        def send() -> list[Difference]:
            now = ask(address)
            found = list(differences(self.context, place, side, before, now, has_https=has_https))
            if not found:
                return []
            on_k3s = ask(of_k3s) if of_k3s not in ("", address) else None
            if on_k3s is not None and not is_silent(on_k3s) and (is_silent(now) or is_silent(before)):
                found = list(differences(self.context, place, side, on_k3s, now, has_https=has_https))
                return [difference._replace(remedy=_ADMIT_TALOS) for difference in found] if may_be_switched_off(now, on_k3s) else found
            if may_be_switched_off(now, now if side == "source" else on_k3s or before):
                notice = found[0]._replace(severity=Severity.NOTICE, now=f"{found[0].now} (its computer may be switched off)", remedy=_TRY_LATER)
                return [] if is_silent(before) else [notice]
            is_on_again = bool(place.path) and is_silent(before) and not is_silent(now) and not now.is_default_page
            return [] if is_on_again else found

        return Request(f"{side} {place.key}", f"{place.label} (it had no answer)" if is_silent(before) else place.label, send, place.is_optional)

    def _waits_in_vain(self, place: Place, address: str) -> bool:
        """Whether it is only a relay that holds the connection, for a port on which the app does not listen. It then ends at the limit."""
        clock, limit = self.context.clock, self.context.plan.connection_wait if self.inventory.relays else 0.0
        end = clock.monotonic() + limit
        return bool(limit) and asking.ask(self.context, place, address, 1.2 * limit + self.timeout).connection == CLOSED and clock.monotonic() >= end

    @cached_property
    def hidden(self) -> list[Place]:
        """One place for each Service that no 2xx has come from. A login, a redirect or a 404 can answer also while the app is dead."""
        planned = (place for place in self.places if not place.is_optional)
        shown = {place.backend for place in planned if (before := self.before(place)) is None or before.is_success}
        return [place for place in self.backends if place.backend not in shown]

    @cached_property
    def backends(self) -> list[Place]:
        """One place for each Service that HTTP requests go to."""
        return list({place.backend: place for place in reversed(self.places) if place.backend is not None}.values())

    def at_services(self, side: Side, places: Iterable[Place], *, own: bool) -> list[Request]:
        """The requests through the API server of one cluster. `own`: to a Pod of the app, and not to a relay."""
        requests = []
        for place in places:
            before = self.before(place)
            if before is None or before.service_status:
                pod = pod_to_ask(self.context, self.inventory, place, side, own=own)
                ask = pod_request(self.context, place, side, pod) if pod is not None else partial(PodAnswer, 0, "it has no ready Pod")
                label = f"Service {place.backend[0].name}" if place.backend is not None else place.label
                requests.append(Request(f"{side} Service of {place.key}", label, partial(self._compare_service, place, side, pod, ask)))
        return requests

    def _compare_service(self, place: Place, side: Side, pod: Pod | None, ask: Callable[[], PodAnswer]) -> list[Difference]:
        now = ask()
        may_be_kept_out = pod is not None and _may_be_kept_out(self.context, side, pod, now)
        difference = difference_of_service(self.context, place, side, self.before(place), now, may_be_kept_out=may_be_kept_out)
        return [] if difference is None else [difference]

    def waited(self, name: str) -> float:
        """Seconds since the check of this name has first had to wait."""
        return self.context.seconds_since(f"wait of {name}:{self.subject}")

    def _is_accepted(self, difference: Difference) -> bool:
        return difference.severity is Severity.EXPOSED and accepts(self.context.plan, difference.lost_login(self.subject))

    def send(self, name: str, requests: Sequence[Request], waits_for: Collection[Severity]) -> list[Difference]:
        """The differences, the worst first.

        While a check of this `name` waits, only the requests are repeated that it waits for. Twenty refused logins a second can get a client banned.
        An optional one is repeated once the others have settled.
        """
        found = self.context.state(_SettledAnswers, name, self.subject)
        self.context.forget(_SettledAnswers, name, self.subject)

        def is_awaited(request: Request) -> bool:
            return request.name not in found or any(difference.severity in waits_for for difference in found[request.name])

        def ask(these: Sequence[Request]) -> None:
            replies = self.context.in_parallel([request.send for request in these])
            for request, reply in zip(these, replies, strict=True):
                found[request.name] = [difference for difference in reply if self.with_accepted or not self._is_accepted(difference)]

        awaited = [*filter(is_awaited, requests)]
        later = [request for request in awaited if request.is_optional and request.name in found]
        first = [request for request in awaited if request not in later]
        ask(first)
        if not any(map(is_awaited, first)):
            ask(later)
        if any(map(is_awaited, requests)):
            self.context.state(_SettledAnswers, name, self.subject).update(found)
        return sorted((difference for request in requests for difference in found[request.name]), key=lambda difference: -difference.severity)
