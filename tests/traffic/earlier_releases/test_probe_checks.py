"""The checks of a move without relays, which reaches Talos through a probe route."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.core.model import Cluster
from portkey_migrate.core.model.tasks import MOVE_INGRESS_ADDRESS
from portkey_migrate.core.ports import HttpReply
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.traffic.earlier_releases.names import key_path, key_url
from tests.support.earlier_releases import of_the_first_release
from tests.support.speedtest import INVENTORY, KEY, make_object

OK, BAD_GATEWAY = HttpReply(200, {}, b"hello", "cert"), HttpReply(502, {}, b"", "cert")
NO_REPLY = HttpReply(0, {}, b"", error="the connection was cut")
REDIRECT = HttpReply(307, {"location": key_url(KEY)}, b"", "cert")
PROBE = "/.portkey-migrate"


@pytest.fixture
def probed(clusters):
    """Both clusters have the probe, and K3s routes the users of speedtest to Talos."""
    clusters.inventory = of_the_first_release(INVENTORY)
    clusters.target.put(make_object("Ingress", "pm-probe", annotations={"portkey-migrate.io/made-by": KEY}, spec={}))
    clusters.pages |= {f"{PROBE}/": OK, PROBE + key_path(KEY): REDIRECT, key_path(KEY): REDIRECT}
    return clusters


def run(id_, clusters):
    return check_by_id(id_).run(clusters.context())


@pytest.mark.parametrize(
    ("id_", "path", "reply"),
    [
        ("hosts-answer-before-the-move", "/", BAD_GATEWAY),
        ("target-ingress-answers", PROBE + key_path(KEY), HttpReply(503, {}, b"", "cert")),
        ("app-answers-on-target", f"{PROBE}/", BAD_GATEWAY),
        ("app-answers-publicly", key_path(KEY), HttpReply(404, {}, b"", "cert")),
        ("app-answers-publicly", key_path(KEY), HttpReply(307, {"location": key_url("pm-1a2b-9")}, b"", "cert")),
        ("app-answers-publicly", "/", BAD_GATEWAY),
        ("source-answers-publicly", key_path(KEY), REDIRECT),
        ("source-answers-publicly", key_path(KEY), NO_REPLY),
        ("source-answers-publicly", "/", BAD_GATEWAY),
    ],
)
def test_check_fails_on_a_wrong_reply(probed, id_, path, reply):
    if id_ == "source-answers-publicly":
        del probed.pages[key_path(KEY)]
    assert run(id_, probed).verdict == "ok"
    probed.pages[path] = reply
    assert not run(id_, probed).passes


@pytest.mark.parametrize("id_", ["target-ingress-answers", "app-answers-publicly"])
def test_check_fails_without_the_probe(probed, id_):
    del probed.target.objects["Ingress", "speedtest", "pm-probe"]
    assert not run(id_, probed).passes


def test_certificates_have_to_be_equal_if_the_host_has_one(probed):
    probed.target.objects["Secret", "speedtest", "speedtest-tls"]["data"]["tls.crt"] = "hmac:other"
    assert run("target-ingress-answers", probed).verdict == "block"
    probed.inventory = replace(probed.inventory, hosts=(replace(INVENTORY.hosts[0], tls_secret=""),))
    assert run("target-ingress-answers", probed).verdict == "ok"


@pytest.mark.parametrize(("replies", "verdict"), [([NO_REPLY, OK], "ok"), ([NO_REPLY, NO_REPLY], "block")])
def test_one_lost_reply_does_not_mean_that_the_app_is_down(probed, replies, verdict):
    left = iter(replies)
    probed.fetch = lambda *_: next(left)
    assert run("hosts-answer-before-the-move", probed).verdict == verdict


def test_rollback_needs_the_address_of_the_users_also_while_talos_runs(probed):
    """No relay would lead them back."""
    context = probed.context()
    context.plan = SimpleNamespace(
        tasks={"move-address": SimpleNamespace(method=MOVE_INGRESS_ADDRESS)}, source=Cluster("k3s"), target=Cluster("talos")
    )
    assert check_by_id("rollback-is-possible").run(context).passes
    context.migration.reached = lambda subject, state: (subject, state) == ("task/move-address", "done")
    result = check_by_id("rollback-is-possible").run(context)
    assert (result.verdict, result.fix) == ("block", "migrate rollback task move-address")
