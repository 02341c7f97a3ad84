"""The record of how an app answers on K3s, and its comparison with the answers now. All requests of one comparison are sent in parallel."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from typing import NamedTuple

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import CLUSTERS, AppInventory, Ref, Side, value_at
from portkey_migrate.core.model.answers import CLOSED, GREETS, Answer
from portkey_migrate.core.model.results import RECORDED_ANSWERS
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.traffic.answers import apps_answer_requests
from portkey_migrate.traffic.answers.apps_answer_differences import Difference, Severity, difference_of_service, differences
from portkey_migrate.traffic.answers.apps_answer_requests import PodAnswer
from portkey_migrate.traffic.answers.asking import Place, Pod, address_of, container_port, places_of, plain_http_beside, ready_pods_behind, service_at

RECORDING_CHECK = "hosts-answer-before-the-move"
Record = Mapping[str, Answer]  # by `Place.key`


class Request(NamedTuple):
    """One request of a comparison. `send` reads no list, so that it can run in a thread."""

    name: str
    label: str  # what is asked, for a message
    send: Callable[[], list[Difference]]


class Recorded(NamedTuple):
    """What K3s has answered at one place."""

    place: Place
    answer: Answer
    pod: PodAnswer | None  # None: no Pod was asked


def read_answers(context: Context, inventory: AppInventory, side: Side = "source") -> tuple[list[Recorded], list[Place]]:
    """The answers of a cluster now, and the places for which it has no address."""
    addresses = {place: address_of(context, inventory, place, side) for place in places_of(inventory)}
    places = [place for place, address in addresses.items() if address]
    pods = {place: pod for place in places if (pod := pod_to_ask(context, inventory, place, side, own=True)) is not None}
    answers = context.in_parallel([partial(apps_answer_requests.ask_for_the_record, context, place, addresses[place]) for place in places])
    pod_answers = dict(zip(pods, context.in_parallel([pod_request(context, place, side, pod) for place, pod in pods.items()]), strict=True))
    own, recorded = own_pods(context, inventory, side), []
    for place, answer in zip(places, answers, strict=True):
        of_pod = pod_answers.get(place)
        status = of_pod.status if of_pod is not None and not Answer(of_pod.status).is_failure else 0
        recorded.append(Recorded(place, replace(answer, service_status=status, service_is_own=place in pods and _name(pods[place]) in own), of_pod))
    return recorded, [place for place, address in addresses.items() if not address]


def read_plain_http(context: Context, inventory: AppInventory, recorded: Sequence[Recorded]) -> Record:
    """What port 80 answers beside the places with TLS, if it is open."""
    places = plain_http_beside([entry.place for entry in recorded])
    asks = [partial(apps_answer_requests.ask_for_the_record, context, place, address_of(context, inventory, place, "source")) for place in places]
    return {place.key: answer for place, answer in zip(places, context.in_parallel(asks), strict=True) if not answer.is_failure}


def keep(context: Context, record: Record) -> None:
    """Shows a new record to the next entry checks. The journal gets it only after the last of them."""
    context.observations[f"{RECORDED_ANSWERS}:{context.subject}"] = record


def record_of(context: Context, subject: str) -> Record | None:
    """The newest record of an app. None: an earlier release began its move."""
    name = f"{RECORDED_ANSWERS}:{subject}"
    if name not in context.observations:
        inventory = context.inventory if subject == context.subject else context.recorded(subject)
        is_adopted = isinstance(inventory, AppInventory) and inventory.adoption is not None
        result = context.passed_entry_check(subject, "talos-serves-the-app" if is_adopted else RECORDING_CHECK)
        stored = result.values.get(RECORDED_ANSWERS) if result is not None else None
        context.observations[name] = None if stored is None else {key: Answer.restored(answer) for key, answer in stored.items()}
    record: Record | None = context.observations[name]
    return record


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
    return partial(apps_answer_requests.ask_pod, context, Ref(side, "Pod", *_name(pod)), number, place.path)


def has_policies(context: Context, side: Side, namespace: str) -> bool:
    return bool(context.list(side, "NetworkPolicy", namespace))


def _name(pod: Pod) -> tuple[str, str]:
    return str(value_at(pod, "metadata.namespace") or ""), pod["metadata"]["name"]


@dataclass
class Comparison:
    """Compares the answers of one app with its record."""

    context: Context
    inventory: AppInventory
    subject: str
    #: Users may be waiting. So no port is watched for a while, and none is asked that did not answer before, because that can take the timeout.
    in_downtime: bool = False
    addresses_as_now: bool = False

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
            elif place.host is not None or moves:  # another Service need not get an address on Talos: its clients go on using K3s
                remedy = f"give its {'load balancer' if moves else 'ingress controller or Gateway'} on {CLUSTERS[side]} an address"
                # While K3s runs, users can go on reaching a host there. A controller on the nodes' own network publishes no address.
                severity = Severity.NOTICE if self.inventory.strategy == ROLLING and not moves else Severity.DOWN
                missing = Difference(severity, f"{place.label} on {CLUSTERS[side]}", "an answer", "no address to ask", remedy)
                requests.append(Request(f"{side} {place.key}", place.label, partial(list, [missing])))
        return requests

    def at_address(self, place: Place, side: Side, address: str) -> Request:
        before = self.before(place)
        listen = (
            apps_answer_requests.TIMEOUT
            if before is not None and before.connection == GREETS
            else 0.0
            if self.in_downtime
            else apps_answer_requests.LISTEN
        )
        has_https = any(other.path and other.url == place.url.replace("http:", "https:", 1) != place.url for other in self.places)

        def send() -> list[Difference]:
            return list(differences(place, side, before, apps_answer_requests.ask(self.context, place, address, listen), has_https=has_https))

        return Request(f"{side} {place.key}", place.label, send)

    @cached_property
    def hidden(self) -> list[Place]:
        """One place for each Service that no 2xx has come from. A login, a redirect or a 404 can answer also while the app is dead."""
        shown = {place.backend for place in self.places if (before := self.before(place)) is None or before.is_success}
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
                requests.append(Request(f"{side} Service of {place.key}", label, partial(self._compare_service, place, side, ask)))
        return requests

    def _compare_service(self, place: Place, side: Side, ask: Callable[[], PodAnswer]) -> list[Difference]:
        now = ask()
        may_be_dropped = now.timed_out and place.backend is not None and has_policies(self.context, side, place.backend[0].namespace)
        difference = difference_of_service(place, side, self.before(place), now, has_policies=may_be_dropped)
        return [] if difference is None else [difference]

    def waited(self, name: str) -> float:
        """Seconds since the check of this name has first had to wait."""
        now = self.context.clock.monotonic()
        return now - float(self.context.observations.setdefault(f"wait of {name}:{self.subject}", now))

    def send(self, name: str, requests: Sequence[Request], waits_for: Collection[Severity]) -> list[Difference]:
        """The differences, the worst first.

        While a check of this `name` waits, only the requests are repeated that it waits for. Twenty refused logins a second can get a client banned.
        """
        memory = f"settled answers of {name}:{self.subject}"
        settled: dict[str, list[Difference]] = self.context.observations.pop(memory, {})
        unsettled = [request for request in requests if request.name not in settled]
        replies = self.context.in_parallel([request.send for request in unsettled])
        found = settled | {request.name: reply for request, reply in zip(unsettled, replies, strict=True)}
        settled = {key: results for key, results in found.items() if not any(difference.severity in waits_for for difference in results)}
        if len(settled) < len(found):
            self.context.observations[memory] = settled
        return sorted((difference for results in found.values() for difference in results), key=lambda difference: -difference.severity)
