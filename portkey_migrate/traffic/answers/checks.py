"""Checks of what users get. The answers of K3s are recorded before a move, and all later answers are compared with them."""

from collections.abc import Collection, Iterator, Sequence
from http import HTTPStatus

from portkey_migrate.apps.workloads.running_app import pods_are_ready
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Ref, Side, value_at
from portkey_migrate.core.model.answers import Asked, RecordedAnswers
from portkey_migrate.core.model.results import CheckResult, Marks, block, not_yet, ok, skip, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.nodes.waiting import WAITS, before_the_drain
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.traffic.answers import record as answers_record
from portkey_migrate.traffic.answers.asking import Place, ready_pods_behind
from portkey_migrate.traffic.answers.closed_routes import is_closed
from portkey_migrate.traffic.answers.exposure import refusal_of_exposure, routes_at
from portkey_migrate.traffic.answers.named_networks import explain_refusal
from portkey_migrate.traffic.answers.record import Comparison, Difference, Recorded, Request, Severity, WorstDifference, describe
from portkey_migrate.traffic.dns import look_up

#: On the way forward, every difference is waited for.
ANY_DIFFERENCE = (Severity.CHANGED, Severity.CERTIFICATE, Severity.DOWN, Severity.EXPOSED)
#: A rollback has to end. The app returns with what it has written on Talos, so it may answer otherwise than before.
NOT_SERVED = (Severity.DOWN,)
#: After a move, an upgrade can change the answers in other ways.
NOT_SERVED_OR_EXPOSED = (Severity.DOWN, Severity.EXPOSED)
_SHOWN = 3
#: Seconds between two requests. The short pause is for a downtime, in which the addresses of both clusters follow at different times.
_SHORTEST_PAUSE, _PAUSE = 0.025, 0.5
#: Seconds within which an ingress controller has followed a change. A longer wait is a fault, for which the short pause would only add load.
_USUAL_WAIT = 10.0
#: For the first seconds after a start, a request can still be sent to the relay, where it waits for the switchover. So it is given up early.
_RELAY_IS_LISTED, _SHORT_TIMEOUT = 4.5, 0.25


@check(scenario="host-not-answering", reads=("source",), sources="facts/kubernetes#requests-through-the-api-server", settled_by=("time",))
def hosts_answer_before_the_move(context: Context) -> CheckResult:
    """Records how each host, path and port answers on K3s. None fails, and behind a login or a redirect the app's Service answers too."""
    if earlier := before_the_drain(context):
        answers_record.keep(context, earlier.by_place())
        return ok("the answers recorded before the drain are used", cluster="source", details=RecordedAnswers(earlier.answers))
    inventory = inventory_of(context)
    recorded, without_address = answers_record.read_answers(context, inventory)
    planned = [entry for entry in recorded if not entry.place.is_optional]
    shown = {entry.place.backend for entry in planned if entry.answer.is_success}
    hidden = [entry for entry in planned if entry.place.backend is not None and entry.place.backend not in shown and not entry.answer.is_failure]
    failing = [f"{entry.place.label} on K3s: {describe(entry.answer)}" for entry in recorded if entry.has_failed]
    failing += [_behind(entry) for entry in hidden if _is_dead(context, entry)]
    values: Marks = {"value": len(failing), "threshold": 0, "cluster": "source"}
    if failing:
        looks = [Fix("repair the app on K3s first", KUBECTL.line(context, "source", namespace, "get", "pods")) for namespace in inventory.namespaces]
        other_path = "if only this path fails, name one that works with `http:` in phases/apps.yaml"
        may_speak_otherwise = any(entry.answer.status == HTTPStatus.BAD_GATEWAY for entry in recorded)
        no_path = ["if the app works but answers no GET, set `http: null` there"] if may_speak_otherwise else []
        return block(_joined(failing), [*looks, other_path, *no_path], **values)
    record = {**{entry.place.key: entry.answer for entry in recorded}, **answers_record.read_plain_http(context, inventory, recorded)}
    answers_record.keep(context, record)
    values["details"] = RecordedAnswers({key: answer.stored() for key, answer in record.items()})
    doubts = [*_doubts(hidden), *(f"{place.label} cannot be compared: its IP address on K3s is unknown" for place in without_address)]
    if silent := [f"{entry.place.label} on K3s: {describe(entry.answer)}" for entry in recorded if entry.is_unanswered]:
        is_off = f"{_joined(silent)}. The computer behind it may be switched off"
        return warn(_joined([is_off, *doubts]), "the route moves anyway: try it when that computer is on", **values)
    if doubts:
        return warn(_joined(doubts), "try these yourself after the move; `http:` in phases/apps.yaml names a path that shows more", **values)
    return ok(_joined([f"{entry.place.label}: {describe(entry.answer)}" for entry in recorded]) or "the app has no route and no open port", **values)


def _is_dead(context: Context, entry: Recorded) -> bool:
    """A Pod that cannot be asked may work: it can speak only TLS, or a NetworkPolicy can keep out the API server."""
    if entry.pod is None or entry.place.backend is None:
        return False
    is_refused = entry.pod.is_refused and not answers_record.has_policies(context, "source", entry.place.backend[0].namespace)
    return is_refused or entry.pod.status >= HTTPStatus.INTERNAL_SERVER_ERROR


def _behind(entry: Recorded) -> str:
    return f"{entry.place.label} on K3s: {describe(entry.answer)}, but the Service behind it: {entry.pod.text if entry.pod else 'no ready Pod'}"


def _doubts(hidden: Sequence[Recorded]) -> Iterator[str]:
    for entry in {entry.place.backend: entry for entry in reversed(hidden)}.values():
        if not entry.answer.service_status:
            yield f"{_behind(entry)}. So a dead app would not be noticed"
        elif entry.answer.status == HTTPStatus.NOT_FOUND:
            yield f"{entry.place.label} answers 404 on K3s, which says little about the app"


@check(scenario="target-ingress-down", timeout=30.0, sources="facts/kubernetes#requests-through-the-api-server")
def target_ingress_answers(context: Context) -> CheckResult:
    """The routes and ports on Talos answer as those on K3s did. Until the switchover they forward to the app on K3s, through its relay."""
    if before_the_drain(context):
        return skip(WAITS)
    comparison = Comparison(context, inventory_of(context), context.subject, addresses_as_now=True)
    requests = [*comparison.at_addresses("target", comparison.places, serves=False), *comparison.at_services("target", comparison.hidden, own=False)]
    result = compare(comparison, "target-ingress-answers", requests, ANY_DIFFERENCE, "target")
    if not result.passes or not comparison.plain_http:
        return result
    # Whether port 80 redirects, serves or refuses a host with TLS is a default of each product, so two products may differ in it.
    is_same_product = len({products.get("ingress") for products in comparison.inventory.platforms.values()}) <= 1
    requests = comparison.at_addresses("target", comparison.plain_http)
    has_login = any(answer.refuses for answer in (comparison.record or {}).values())
    between_products = (Severity.EXPOSED,) if has_login else ()
    plain = compare(comparison, "plain HTTP", requests, ANY_DIFFERENCE if is_same_product else between_products, "target")
    return result if plain.passes and (plain.verdict != "warn" or result.verdict == "warn") else plain


@check(
    confirms="answers:target", scenario="target-app-broken", when="moving", timeout=120.0, sources="facts/kubernetes#requests-through-the-api-server"
)
def app_answers_on_target(context: Context) -> CheckResult:
    """The app on Talos answers as it did on K3s, before K3s forwards its users to it."""
    comparison = Comparison(context, inventory_of(context), context.subject, in_downtime=True)
    if comparison.inventory.relays and (waited := comparison.waited("app-answers-on-target")) < _RELAY_IS_LISTED:
        comparison.timeout = max(_SHORT_TIMEOUT, waited / 2)
    # While the app still runs on K3s, a relay may be what answers through the routes of Talos.
    places = comparison.backends if _runs_on_k3s(comparison) else comparison.hidden
    requests = [*comparison.at_addresses("target", comparison.places, serves=False), *comparison.at_services("target", places, own=True)]
    return compare(comparison, "app-answers-on-target", requests, ANY_DIFFERENCE, "target")


@check(confirms="serves:target", scenario="route-not-taken", when="moving", sources="facts/kubernetes#endpoints")
def app_answers_publicly(context: Context) -> CheckResult:
    """After the switchover, the app answers as recorded at the IP addresses of both clusters."""
    comparison = Comparison(context, inventory_of(context), context.subject, in_downtime=True)
    if not any(place.path for place in comparison.places) and not (ready := pods_are_ready(context, "target")).passes:
        return ready
    return compare(comparison, "app-answers-publicly", _after_a_move(comparison, comparison.places), ANY_DIFFERENCE, "target")


@check(
    confirms="serves:target",
    scenario="target-ingress-down",
    when="moving",
    reads=("target",),
    timeout=900.0,
    sources="facts/kubernetes#endpoints",
)
def app_answers_on_new_address(context: Context) -> CheckResult:
    """After an all-at-once migration, the app answers as recorded at the Talos IP addresses."""
    comparison = Comparison(context, inventory_of(context), context.subject, in_downtime=True, addresses_as_now=True)
    if not any(place.path for place in comparison.places) and not (ready := pods_are_ready(context, "target")).passes:
        return ready
    return compare(comparison, "app-answers-on-new-address", _after_a_move(comparison, ()), ANY_DIFFERENCE, "target")


def differences_since_the_move(context: Context, *, also_on_k3s: bool = True) -> CheckResult:
    """For `migrate guard`. The value `severity` is the worst one. K3s is asked only for names that can still lead to it."""
    also_on_k3s = also_on_k3s and "source" in context.sides
    comparison = Comparison(context, inventory_of(context), context.subject, addresses_as_now=True)
    on_k3s: list[Place] = []
    if comparison.inventory.moves_alone and also_on_k3s:
        moved = {name.name for name in look_up(context, [comparison.inventory]) if name.leads_only_to("target")}
        on_k3s = [place for place in comparison.places if place.host is None or place.host.name not in moved]
    if comparison.inventory.adoption is not None:  # K3s relays only the routes that it still had
        on_k3s = [place for place in on_k3s if place.host is not None and place.host.source_address]
    return compare(comparison, "guard", _after_a_move(comparison, on_k3s), NOT_SERVED_OR_EXPOSED, "target")


def _after_a_move(comparison: Comparison, on_k3s: Sequence[Place]) -> list[Request]:
    """The relay on K3s is asked too if an answer there does not show that it works: behind a login, and while the app still runs on K3s."""
    through_relay = comparison.backends if on_k3s and _runs_on_k3s(comparison) else comparison.hidden
    return [
        *comparison.at_addresses("source", on_k3s, serves=False),
        *comparison.at_addresses("target", comparison.places),
        *comparison.at_services("target", comparison.hidden, own=True),
        *comparison.at_services("source", [place for place in through_relay if place in on_k3s], own=False),
    ]


def _runs_on_k3s(comparison: Comparison) -> bool:
    return bool(answers_record.own_pods(comparison.context, comparison.inventory, "source"))


@check(
    confirms="answers:source",
    scenario="source-pod-broken",
    when="moving",
    reads=("source",),
    sources="facts/kubernetes#requests-through-the-api-server, facts/kubernetes#endpoints",
)
def source_answers(context: Context) -> CheckResult:
    """Each Service of the app's routes has a ready endpoint on K3s, and a Pod of the app answers there through the API server.

    An ingress controller that loads a route before its endpoint exists answers 503 until its next sync (ingress-nginx: 3.3 s later).
    """
    if before_the_drain(context):
        return skip(WAITS)
    comparison = Comparison(context, inventory_of(context), context.subject, in_downtime=True)
    places = [place for place in comparison.backends if (before := comparison.before(place)) is None or before.service_is_own]
    own = answers_record.own_pods(context, comparison.inventory, "source") if places else set()
    for service in (place.backend[0] for place in places if place.backend is not None):
        if own.isdisjoint((service.namespace, ObjectMeta(pod).name) for pod in ready_pods_behind(context, service)):
            pods = Ref("source", "Pod", service.namespace, "")
            return not_yet(f"Service {service.name} selects no ready Pod of the app", watch=pods, waits_for="Pods to be ready", cluster="source")
        if not _has_ready_endpoint(context, service):
            slices = Ref("source", "EndpointSlice", service.namespace, "")
            return not_yet(f"Service {service.name} has no ready endpoint yet", watch=slices, waits_for="a ready endpoint", cluster="source")
    return compare(comparison, "source-answers", comparison.at_services("source", places, own=True), NOT_SERVED, "source")


def _has_ready_endpoint(context: Context, service: Ref) -> bool:
    """An endpoint that `migrate` has added, which is on the other cluster, does not count."""
    beside = (found for found in context.list("source", "EndpointSlice", service.namespace) if not value_at(found, MADE_BY_FIELD))
    slices = [found for found in beside if ObjectMeta(found).labels.get("kubernetes.io/service-name") == service.name]
    return any((end.get("conditions") or {}).get("ready", True) for endpoint_slice in slices for end in endpoint_slice.get("endpoints") or ())


@check(confirms="serves:source", scenario="route-not-given-back", when="moving", reads=("source",), sources="facts/kubernetes#endpoints")
def source_answers_publicly(context: Context) -> CheckResult:
    """After a rollback, the app answers at the K3s IP addresses, and at the Talos IP address for each DNS name that points there."""
    if before_the_drain(context):
        return warn(WAITS)
    comparison = Comparison(context, inventory_of(context), context.subject, in_downtime=True)
    if not any(place.path for place in comparison.places) and not (ready := pods_are_ready(context, "source")).passes:
        return ready
    requests = [*comparison.at_addresses("source", comparison.places), *comparison.at_services("source", comparison.hidden, own=True)]
    result = compare(comparison, "source-answers-publicly", requests, NOT_SERVED, "source")
    return _also_through_talos(comparison, result) if result.passes and comparison.inventory.moves_alone else result


def _also_through_talos(comparison: Comparison, on_k3s: CheckResult) -> CheckResult:
    """Talos is not asked for other names, because a fault of Talos can be the reason for the rollback."""
    context = comparison.context
    names = {name.name: name for name in look_up(context, [comparison.inventory], as_recorded=True) if name.leads_to("target")}
    places = [place for place in comparison.places if place.host is not None and place.host.name in names]
    if not places:
        return on_k3s
    try:
        hidden = [place for place in comparison.hidden if place in places]
        requests = [*comparison.at_addresses("target", places, serves=False), *comparison.at_services("target", hidden, own=False)]
        result = compare(comparison, "source-answers-through-talos", requests, NOT_SERVED, "source")
    except Unreachable as error:
        result = not_yet(error.what, waits_for="Talos to answer", retry_after=_PAUSE)
    if result.passes:
        return result if result.verdict == "warn" else on_k3s
    changes = dict.fromkeys(name.remedy("source") for name in names.values())
    return result.changed(fix=["K3s serves the app, but its users are sent to Talos", *changes, "then run the command again"])


def compare(comparison: Comparison, name: str, requests: Sequence[Request], waits_for: Collection[Severity], side: Side) -> CheckResult:
    """Sends the requests. A difference of another severity than `waits_for` is a warning. `side`: where the app is expected to answer."""
    if not requests:
        return skip("the app has no host and no port that can be probed")
    found = comparison.send(name, requests, waits_for)
    first = next((place for place in comparison.places if place.path), comparison.places[0])
    before = comparison.before(first)
    values: Marks = {"value": "2xx" if before is None else before.status or before.connection, "cluster": side}
    if first.host is None:
        values["details"] = Asked(without_route=True)
    elif side == "target" and not comparison.inventory.moves_alone:
        values["details"] = Asked(comparison.address(first, "target"), first.path, direct=True)
    else:
        values["details"] = Asked(comparison.inventory.address_of(first.host, "source"), first.path)
    if not found:
        asked = listed(list(dict.fromkeys(request.label for request in requests)), _SHOWN)
        return ok(f"the same answers as before the move: {asked}", **values)
    awaited = [difference for difference in found if difference.severity in waits_for]
    result = _reported(awaited or found, values).having(details=WorstDifference(found[0].severity.name))
    if not awaited:
        return result
    if refusal := _lasting_refusal(comparison, name, awaited, result, side):
        return refusal
    is_urgent = comparison.in_downtime and comparison.waited(name) < _USUAL_WAIT
    pause: Marks = {"retry_after": _SHORTEST_PAUSE if is_urgent else _PAUSE}
    return result.changed(verdict="not-yet", waits_for="the same answers as before").having(**pause).normal_for(_USUAL_WAIT)


def _lasting_refusal(comparison: Comparison, name: str, found: Sequence[Difference], result: CheckResult, side: Side) -> CheckResult | None:
    """None if the differences can end by themselves."""
    # Nothing that is still loading admits a client, and the app is open for as long as the check waits.
    if refusal := refusal_of_exposure(comparison.context, found):
        return refusal.changed(message=result.message).having(details=Asked.of(result), cluster=side)
    if side == "target" and not comparison.in_downtime and (closed := _closed_routes(comparison, found)):
        why = f"`migrate` has closed {listed(closed)} on Talos, because it admitted a client that K3s keeps out"
        fix = "compare its Middlewares and annotations on both clusters. After your repair, `migrate advance` of its app opens it"
        return result.changed(verdict="block", message=why, fix=fix)
    if side == "target" and comparison.in_downtime and (cause := _distrusted_proxy(comparison, name, found[0])):
        return result.changed(verdict="block", message=f"{result.message}. {cause}")
    return None


def _closed_routes(comparison: Comparison, found: Sequence[Difference]) -> list[str]:
    unserved = {one.host_on_talos for one in found if one.statuses[1] == HTTPStatus.NOT_FOUND}
    refs = (key.ref("target") for key in routes_at(comparison.inventory, unserved))
    closed = (ref for ref in refs if is_closed(ref, comparison.context.get(ref).object or {}))
    return [f"{ref.kind.partition('.')[0]} {ref.namespace}/{ref.name}" for ref in closed]


def _distrusted_proxy(comparison: Comparison, name: str, difference: Difference) -> str:
    """The likely cause of a refusal that has lasted longer than an ingress controller needs to follow a change."""
    (before, now), context = difference.statuses, comparison.context
    is_refusal = comparison.inventory.members and before and now in (HTTPStatus.BAD_REQUEST, HTTPStatus.FORBIDDEN)
    if not is_refusal or "source" not in context.sides or comparison.waited(f"{name} {now}") < _USUAL_WAIT:
        return ""
    return explain_refusal(before, now, context)


def _reported(found: Sequence[Difference], values: Marks) -> CheckResult:
    remedies = dict.fromkeys(difference.remedy for difference in found[:_SHOWN])
    return warn(_joined([difference.text for difference in found]), remedies, **values).having(value=found[0].now, threshold=found[0].before)


def _joined(sentences: Sequence[str]) -> str:
    return "; ".join(sentences[:_SHOWN]) + (f"; and {len(sentences) - _SHOWN} more" if len(sentences) > _SHOWN else "")
