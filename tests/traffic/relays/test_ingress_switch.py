"""An app stops early only if each Pod of Traefik was seen at its relay, after one change of the Service."""

from dataclasses import replace

import pytest

from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import Ref
from portkey_migrate.core.ports import HttpReply
from portkey_migrate.moves.subjects.waiting import repeat_until_final
from portkey_migrate.traffic.recipe import Traffic
from portkey_migrate.traffic.relays import haproxy
from portkey_migrate.traffic.relays.ingress_switch import AwaitTraefik
from portkey_migrate.traffic.relays.selections import SelectOnlyApp, SelectOnlyRelays
from tests.support.fake_clock import FakeClock
from tests.support.manifests import ingress, manifest, service, website
from tests.support.two_clusters import TwoClusters, controller

TRAEFIKS = ("10.42.0.5", "10.42.1.5")
ONLY_APP, ONLY_RELAYS = (step("source", "wiki", "wiki") for step in (SelectOnlyApp, SelectOnlyRelays))
WHOLE_PAUSE = 2.5


def pod(place, labels, address="10.42.0.9"):
    return manifest(f"Pod/{place}", {}, labels=labels, status={"podIP": address})


def home(*objects, revisions=("abc",)):
    clusters = TwoClusters([*website("wiki", "wiki"), *controller("traefik", "192.0.2.10"), *objects], controller("traefik", "192.0.2.20"))
    context = replace(clusters.context(clusters.inventory()), clock=FakeClock())
    clusters.systems["source"].put(
        pod("wiki/relay", {"portkey-migrate.io/relay": "wiki"}),
        *(pod(f"wiki/wiki-{revision}", {"app": "wiki", "pod-template-hash": revision}) for revision in revisions),
        *(pod(f"kube-system/traefik-{address}", {"app": "traefik"}, address) for address in TRAEFIKS),
    )
    return context


def selector(context):
    return context.get(Ref("source", "Service", "wiki", "wiki")).object["spec"]["selector"]


def send(change, context):
    changed = {path.removeprefix("spec.selector.").replace("\\", ""): value for path, value in change.after.items()}
    context.systems["source"].put(service("wiki", "wiki", selector={key: value for key, value in (selector(context) | changed).items() if value}))


def run(step, context):
    change = step.first_change(context.get(step.ref(context)), context)
    context.changes = {**context.changes, step.name: change}
    send(change, context)
    return change


def pauses(context):
    return [step for step in Traffic(context.inventory).stop("source", []) if isinstance(step, AwaitTraefik)]


def seconds_until_stop(context, has_connected=lambda _address: True, status=0):
    """`status`: what Traefik answers. 0: the request waits."""
    context.fetcher = lambda *_: HttpReply(status, {}, b"")
    context.systems["source"].proxy = lambda path, **_: {"status": haproxy.HAS_CALLED if has_connected(path.rpartition("/")[2]) else 200}
    run(ONLY_APP, context)
    change, (pause,) = run(ONLY_RELAYS, context), pauses(context)
    assert repeat_until_final(context, lambda: pause.verify(change, context), 60).passes
    return pytest.approx(context.clock.at, abs=0.06)


def test_the_app_stops_when_kube_proxy_has_had_its_second():
    assert seconds_until_stop(home()) == 1.0


@pytest.mark.parametrize(("follows_after", "expected"), [(1.2, 1.7), (2.2, WHOLE_PAUSE), (99, WHOLE_PAUSE)])
def test_the_last_pod_of_traefik_decides(follows_after, expected):
    context = home()
    assert seconds_until_stop(context, lambda address: address == TRAEFIKS[0] or context.clock.at >= follows_after) == expected


def test_a_connection_from_traefik_shows_nothing_while_requests_are_answered():
    assert seconds_until_stop(home(), status=200) == WHOLE_PAUSE


def test_a_connection_from_traefik_shows_nothing_if_the_service_had_both_app_and_relay():
    assert seconds_until_stop(home(revisions=("old", "new"))) == WHOLE_PAUSE


def test_a_relay_that_cannot_be_asked_costs_only_the_whole_pause():
    def fail(_address):
        raise Unreachable("the source cluster does not answer")

    assert seconds_until_stop(home(), fail) == WHOLE_PAUSE


def test_routes_to_two_services_keep_the_whole_pause():
    assert pauses(home(service("wiki", "admin", selector={"app": "wiki"}), ingress("wiki", "admin"))) == []


def test_the_label_of_the_revision_ends_with_the_switch_and_does_not_return():
    context = home()
    only_app = run(ONLY_APP, context)
    assert selector(context) == {"app": "wiki", "pod-template-hash": "abc"}
    only_relays = run(ONLY_RELAYS, context)
    assert selector(context) == {"app": "wiki", "portkey-migrate.io/relay-state": "active"}
    assert only_app.is_taken_back_by(only_relays), "a resumed move would take that for a rollback by hand"
    assert not only_relays.is_taken_back_by(only_app)
    send(*ONLY_RELAYS.rollback(only_relays, context), context)
    assert selector(context) == {"app": "wiki"}
