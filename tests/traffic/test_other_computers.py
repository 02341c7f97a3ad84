"""A route to another computer is compared by HTTP, and that computer may be switched off at any time."""

from dataclasses import replace

import pytest

from portkey_migrate.core.model.tasks import ALL_AT_ONCE
from tests.support.accepting import accepting
from tests.support.speedtest import HOST
from tests.traffic.home_on_loopback import LOGIN, NO_ROUTE, Home

ON = (200, {}, b"hello")
OFF = (502, {}, b"")
NO_ENDPOINT = (503, {}, b"")


@pytest.fixture
def home(clusters):
    new = Home(clusters)
    new.serve({"service": "", "is_external": True})
    yield new
    new.stop()


@pytest.mark.parametrize(
    ("before", "on_k3s", "on_talos", "verdict", "words"),
    [
        (ON, ON, ON, "ok", "the same answers"),
        (ON, ON, NO_ROUTE, "not-yet", "does not serve Ingress"),
        (ON, ON, OFF, "not-yet", "admit the Talos nodes"),
        (ON, OFF, OFF, "warn", "may be switched off"),
        (ON, OFF, NO_ENDPOINT, "not-yet", "the same endpoints"),
        (OFF, OFF, OFF, "ok", "(it had no answer)"),
        (OFF, OFF, NO_ROUTE, "not-yet", "does not serve Ingress"),
        (OFF, ON, ON, "ok", "(it had no answer)"),
        (OFF, ON, OFF, "not-yet", "admit the Talos nodes"),
        (OFF, LOGIN, ON, "block", "admits a client that was kept out"),
    ],
)
def test_answer_through_k3s_shows_whether_talos_is_at_fault(home, before, on_k3s, on_talos, verdict, words):
    home.both(reply=before)
    assert home.record().verdict == ("warn" if before == OFF else "ok")
    assert ("may be switched off" in home.recorded.message) == (before == OFF)
    home.k3s.reply = on_k3s
    home.talos.reply = on_talos
    result = home.check("app-answers-publicly")
    assert result.verdict == verdict
    assert words in f"{result.message} {result.fix}"
    assert home.check("source-answers-publicly").passes


@pytest.mark.parametrize(("now", "verdict"), [(OFF, "warn"), (NO_ENDPOINT, "not-yet"), (NO_ROUTE, "not-yet")])
def test_without_k3s_only_a_fault_of_the_route_is_waited_for(home, now, verdict):
    home.clusters.inventory = replace(home.clusters.inventory, strategy=ALL_AT_ONCE)
    home.record()
    home.talos.reply = now
    assert home.check("app-answers-on-new-address").verdict == verdict


def test_route_that_the_plan_gives_up_is_not_waited_for(home):
    home.serve({"served_by": "IngressClass//haproxy", "source_address": "127.0.0.1"})
    home.clusters.inventory = replace(home.clusters.inventory, strategy=ALL_AT_ONCE)
    home.record()
    assert home.check("app-answers-on-new-address").verdict == "not-yet"
    plan = accepting(home.context().plan, "app/speedtest:routes")
    assert home.check("app-answers-on-new-address", plan=plan).passes


def test_port_is_not_called_a_url(home):
    home.serve({"path": ""})
    home.record()
    assert home.check("target-ingress-answers").message == f"the same answers as before the move: port {home.port} of {HOST}"
