"""The answers of K3s are recorded, and later answers are compared with them. The requests go to real servers on loopback."""

import itertools
import threading
from dataclasses import replace
from types import SimpleNamespace

import pytest
import trustme

from portkey_migrate.commands.session import guard
from portkey_migrate.core.model import App, OpenPort
from portkey_migrate.core.model.answers import CLOSED, WAITS, Answer
from portkey_migrate.core.model.inventory import TCP
from portkey_migrate.core.model.relays import Relay
from portkey_migrate.core.model.results import ok
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.systems.local.http_get import fetch
from portkey_migrate.traffic.addresses import ingress_address
from portkey_migrate.traffic.answers import asking, at_commit
from portkey_migrate.traffic.answers.checks import ANY_DIFFERENCE, compare, differences_since_the_move, hosts_answer_before_the_move
from portkey_migrate.traffic.answers.record import Comparison
from tests.support.speedtest import HOST, make_object, node, pod
from tests.traffic.home_on_loopback import ADDRESSES, LOGIN, NO_ROUTE, Home, redirect, tls

OK, BAD_GATEWAY, FORBIDDEN = (200, {}, b"hello"), (502, {}, b""), (403, {}, b"")
FORWARD = ("target-ingress-answers", "app-answers-on-target", "app-answers-publicly")
REFUSED = "error trying to reach service: dial tcp 10.0.0.9:8080: connect: connection refused"
IN_TUNNEL = "error trying to reach service: proxy error from 127.0.0.1:6443 while dialing 10.42.1.9:8080, code 502: 502 Bad Gateway"


@pytest.fixture
def home(clusters):
    new = Home(clusters)
    yield new
    new.stop()


def pod_fails(cluster, error, status=503):
    """As the API server replies if the request does not reach the Pod."""
    cluster.proxy = lambda **_: {"status": status, "error": error}


@pytest.mark.parametrize("reply", [OK, LOGIN, FORBIDDEN, redirect("/login"), redirect("https://sso.example.org/?rd=x")])
def test_login_and_redirect_are_healthy_if_they_were_before(home, reply):
    home.both(reply=reply)
    assert home.record().verdict == "ok"
    assert {home.check(id_).verdict for id_ in (*FORWARD, "source-answers", "source-answers-publicly")} == {"ok"}


@pytest.mark.parametrize(
    ("before", "now", "verdict", "message", "remedy"),
    [
        (OK, BAD_GATEWAY, "not-yet", "before 200, now 502", "kubectl --context talos -n speedtest get pods"),
        (LOGIN, NO_ROUTE, "not-yet", "before 401 (Basic login), now 404 (no route matches)", "a Middleware that it names"),
        ((404, {}, b'{"error": "no such page"}'), NO_ROUTE, "not-yet", "before 404, now 404 (no route matches)", "Ingress speedtest/speedtest"),
        (OK, FORBIDDEN, "not-yet", "before 200, now 403", "externalTrafficPolicy: Local"),
        (OK, LOGIN, "not-yet", "before 200, now 401 (Basic login)", "compare the Middlewares"),
        (OK, redirect("/"), "not-yet", "before 200, now 302 to http://", "redirects to itself"),
        (redirect("/login"), redirect("/setup"), "not-yet", "/setup", "compare the Middlewares"),
        (LOGIN, (401, {"WWW-Authenticate": "Bearer"}, b""), "not-yet", "now 401 (Bearer login)", "compare the Middlewares"),
        (LOGIN, OK, "block", "before 401 (Basic login), now 200", "admits a client that was kept out"),
        (FORBIDDEN, OK, "block", "before 403, now 200", "admits a client that was kept out"),
        (redirect("https://sso.example.org/"), OK, "block", "now 200", "admits a client that was kept out"),
    ],
)
def test_difference_on_talos_is_reported_with_its_remedy(home, before, now, verdict, message, remedy):
    home.k3s.reply, home.talos.reply = before, now
    assert home.record().passes
    for id_ in FORWARD:
        result = home.check(id_)
        assert result.verdict == verdict
        assert result.message.startswith(f"http://{HOST}:{home.port}/ on Talos: ")
        assert message in result.message
        assert remedy in result.fix
        assert "null" not in result.fix


@pytest.mark.parametrize(("of_the_pod", "verdict"), [(302, "block"), (200, "not-yet")])
def test_redirect_of_the_app_in_place_of_a_login_is_an_exposure(home, of_the_pod, verdict):
    home.clusters.source.proxy = home.clusters.target.proxy = lambda **_: {"status": of_the_pod}
    home.k3s.reply, home.talos.reply = LOGIN, redirect("/web/")
    home.record()
    result = home.check("target-ingress-answers")
    assert (result.verdict, "open_routes" in result.values) == (verdict, verdict == "block")


@pytest.mark.parametrize("id_", ["app-works-before-the-commit", "app-works-with-gitops", "routes-keep-their-logins"])
def test_commit_names_the_route_that_has_lost_its_login(home, monkeypatch, id_):
    monkeypatch.setattr(at_commit, "rollout_of", lambda *_: ok())
    home.k3s.reply = LOGIN
    home.record()
    result = home.check(id_)
    assert (result.verdict, result.values["open_routes"]) == ("block", ["Ingress/speedtest/speedtest"])
    assert f"- app/speedtest:login:http://{HOST}:{home.port}/" in result.fix


def test_app_that_fails_before_its_move_is_not_recorded(home):
    home.both(reply=(503, {}, b""))
    result = home.record()
    assert (result.verdict, result.message) == ("block", f"http://{HOST}:{home.port}/ on K3s: 503")
    assert "answers" not in result.values
    assert "null" not in result.fix


def test_one_failed_request_does_not_refuse_the_app(home):
    replies = iter([BAD_GATEWAY, OK])
    home.k3s.reply = lambda *_: next(replies)
    assert home.record().verdict == "ok"


def test_entry_checks_of_one_transition_share_the_new_record(home):
    home.both(reply=LOGIN)
    context = home.context()
    assert [check_by_id(id_).run(context).verdict for id_ in ("hosts-answer-before-the-move", "target-ingress-answers")] == ["ok", "ok"]


def test_secrets_in_a_query_are_neither_recorded_nor_compared(home):
    numbers = itertools.count()
    home.serve({"path": "/health?token=hunter2"})
    home.both(reply=lambda *_: redirect(f"https://user:hunter2@sso.example.org:443/login;jsessionid=hunter2?state=hunter2{next(numbers)}"))
    result = home.record()
    assert "302 to https://sso.example.org/login" in result.message
    assert "hunter2" not in repr(result)
    assert home.check("app-answers-publicly").verdict == "ok"
    assert home.talos.requests == [(HOST, "/health?token=hunter2")]


def test_random_part_of_a_redirect_is_not_compared(home):
    numbers = itertools.count(100)
    home.both(reply=lambda *_: redirect(f"/interaction/{next(numbers) * 3}"))
    home.record()
    assert home.check("target-ingress-answers").verdict == "ok"
    home.talos.reply = redirect("/setup/1")
    assert home.check("target-ingress-answers").verdict == "not-yet"


def test_controllers_may_use_different_statuses_for_one_redirect(home):
    home.k3s.reply, home.talos.reply = redirect("/app/", 301), redirect("/app/", 308)
    home.record()
    assert home.check("target-ingress-answers").verdict == "ok"


def test_each_path_wildcard_and_route_without_a_host_is_asked(home):
    home.serve({}, {"path": "/api", "route_path": "/api"}, {"name": "*.example.org"}, {"name": "*"})
    home.record()
    home.talos.reply = lambda _host, path: NO_ROUTE if path == "/api" else OK
    result = home.check("target-ingress-answers")
    assert result.message == f"http://{HOST}:{home.port}/api on Talos: before 200, now 404 (no route matches)"
    assert set(home.talos.requests) == {(HOST, "/"), (HOST, "/api"), ("portkey-migrate.example.org", "/"), ("portkey-migrate.invalid", "/")}


def test_all_requests_of_a_downtime_are_sent_together(home):
    """No server answers before all requests to both clusters have arrived."""
    home.serve(*({"path": f"/{n}"} for n in range(6)))
    home.record()
    arrived = threading.Barrier(12, timeout=60)
    home.both(reply=lambda *_: (arrived.wait(), OK)[1])
    assert home.check("app-answers-publicly").verdict == "ok"


def test_waiting_check_repeats_only_the_request_that_differs(home):
    home.both(reply=LOGIN)
    home.record()
    home.k3s.requests.clear()
    home.talos.reply, context = NO_ROUTE, home.context()
    assert [check_by_id("app-answers-publicly").run(context.refresh()).verdict for _ in range(3)] == ["not-yet"] * 3
    home.talos.reply = LOGIN
    assert check_by_id("app-answers-publicly").run(context.refresh()).verdict == "ok"
    assert (len(home.k3s.requests), len(home.talos.requests)) == (1, 4)


def test_stream_without_an_end_is_an_answer(home):
    def stream(connection):
        connection.recv(4096)
        connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Type: multipart/x-mixed-replace\r\n\r\n--frame")
        connection.recv(1)

    home.k3s.session = stream
    assert home.record().message.endswith(": 200")


# ---- behind a login ----


@pytest.mark.parametrize("id_", [*FORWARD, "guard"])
def test_dead_app_behind_a_login_is_noticed(home, id_):
    home.both(reply=LOGIN)
    home.record()
    pod_fails(home.clusters.target, REFUSED)
    result = differences_since_the_move(home.context()) if id_ == "guard" else home.check(id_)
    assert result.verdict == "not-yet"
    assert result.message == f"Service speedtest on Talos, behind http://{HOST}:{home.port}/: before 200, now no answer ({REFUSED})"


def test_public_start_page_does_not_stand_for_the_path_of_the_plan_behind_a_login(home):
    home.serve({"path": "/status", "own_path": "/"})
    home.both(reply=lambda _host, path: OK if path == "/" else LOGIN)
    home.record()
    home.clusters.target.proxied = 500
    assert "/status: before 200, now 500" in home.check("app-answers-publicly").message
    home.clusters.source.proxied = 500
    assert home.record().verdict == "block"


def test_dead_relay_of_k3s_behind_a_login_is_noticed(home):
    home.both(reply=LOGIN)
    home.record()
    home.clusters.source.put(pod("speedtest-1", ready=False))
    assert "Service speedtest on K3s" in home.check("app-answers-publicly").message


@pytest.mark.parametrize(
    ("error", "has_policy", "verdict"), [("", False, "block"), (REFUSED, False, "block"), (REFUSED, True, "warn"), ("EOF", False, "warn")]
)
def test_app_behind_a_login_has_to_work_before_its_move(home, error, has_policy, verdict):
    """A Pod that the API server cannot ask may still work."""
    home.both(reply=LOGIN)
    home.clusters.source.proxied = 500
    if error:
        pod_fails(home.clusters.source, error)
    if has_policy:
        home.clusters.source.put(make_object("NetworkPolicy", "only-traefik"))
    result = home.record()
    assert result.verdict == verdict
    assert "401 (Basic login), but the Service behind it" in result.message


@pytest.mark.parametrize(("has_policy", "verdict"), [(True, "warn"), (False, "not-yet")])
def test_policy_that_drops_the_request_of_the_api_server_is_a_warning(home, has_policy, verdict):
    home.both(reply=LOGIN)
    home.record()
    pod_fails(home.clusters.target, "no reply within 5 s", status=0)
    if has_policy:
        home.clusters.target.put(make_object("NetworkPolicy", "only-traefik"))
    assert home.check("target-ingress-answers").verdict == verdict


@pytest.mark.parametrize("error", [REFUSED, IN_TUNNEL])
@pytest.mark.parametrize(
    ("policy", "runs_on", "verdict"),
    [
        ({}, "agent", "warn"),
        ({}, "server", "not-yet"),
        ({"policyTypes": ["Egress"]}, "agent", "not-yet"),
        ({"podSelector": {"matchLabels": {"app": "other"}}}, "agent", "not-yet"),
    ],
)
def test_refusal_is_excused_only_if_a_policy_of_k3s_can_cause_it(home, error, policy, runs_on, verdict):
    home.record()
    server = node("server")
    server["metadata"]["labels"] = {"node-role.kubernetes.io/control-plane": "true"}
    restarted = pod("speedtest-1")
    restarted["spec"]["nodeName"] = runs_on
    for changed in (server, restarted, make_object("NetworkPolicy", "only-traefik", spec=policy)):
        home.clusters.source.put(changed)
    pod_fails(home.clusters.source, error)
    assert home.check("source-answers").verdict == verdict


def test_dead_app_behind_a_login_is_noticed_through_the_tunnel_of_k3s(home):
    home.both(reply=LOGIN)
    pod_fails(home.clusters.source, IN_TUNNEL)
    assert hosts_answer_before_the_move.run(home.context()).verdict == "block"


def test_pod_is_expected_to_answer_as_it_did(home):
    """Behind `stripPrefix`, it does not know the path of the route."""
    home.clusters.source.proxied = 404
    home.record()
    assert home.check("source-answers").verdict == "ok"
    home.clusters.source.proxied = 500
    assert home.check("source-answers").verdict == "not-yet"


def test_app_that_runs_twice_is_asked_itself_on_talos(home):
    """The routes of Talos can still lead to K3s, through the relay."""
    home.record()
    home.clusters.target.proxied = 500
    assert "Service speedtest on Talos" in home.check("app-answers-on-target").message


# ---- certificates ----


@pytest.mark.parametrize(
    ("names", "settings", "verdict", "now"),
    [
        (("*.example.org",), {}, "ok", ""),
        (("traefik.default",), {}, "not-yet", "now a certificate for traefik.default (by Home, valid until 2030-01-01)"),
        (("*.org",), {}, "not-yet", "now a certificate for *.org"),
        ((HOST,), {"until": 2025}, "not-yet", "not valid today, expiry 2025-01-01"),
        ((HOST,), {"authority": trustme.CA(organization_name="Staging")}, "warn", "(by Staging,"),
    ],
)
def test_certificate_of_talos_has_to_be_as_good_as_that_of_k3s(home, names, settings, verdict, now):
    home.serve({"tls_secret": "speedtest-tls"})
    home.k3s.tls, home.talos.tls = tls(HOST), tls(*names, **settings)
    home.record()
    result = home.check("target-ingress-answers")
    assert result.verdict == verdict
    assert now in result.message
    assert ("Secret speedtest/speedtest-tls" in result.fix) == (verdict == "not-yet")


def test_default_certificates_of_two_controllers_may_differ(home):
    home.serve({"https": True})
    home.k3s.tls, home.talos.tls = tls("a1.traefik.default"), tls("b2.traefik.default")
    home.record()
    assert home.check("target-ingress-answers").verdict == "ok"


def test_demand_for_a_client_certificate_is_a_login(home):
    home.serve({"https": True})
    home.both(tls=tls(HOST, wants_client_certificate=True))
    assert home.record().message.endswith("a request for a client certificate")
    assert home.check("target-ingress-answers").verdict == "ok"
    home.talos.tls = tls(HOST)
    assert home.check("target-ingress-answers").verdict == "block"


def test_path_of_the_route_is_compared_beside_that_of_the_plan_if_it_works_on_k3s(home):
    home.serve({"path": "/healthz", "own_path": "/"})
    home.talos.reply = lambda _host, path: OK if path == "/healthz" else BAD_GATEWAY
    assert home.record().verdict == "ok"
    assert "before 200, now 502" in home.check("app-answers-on-target").message

    home.k3s.reply = home.talos.reply
    assert (home.record().verdict, home.check("app-answers-on-target").verdict) == ("ok", "ok")


def test_host_without_http_gets_no_request_and_keeps_its_certificate(home):
    assert [App("a", "copy", (), 0, 0, http=http).path_of(HOST) for http in (None, {"speedtest": None}, {"other": None})] == ["", "", "/"]
    home.serve({"https": True, "path": ""})
    home.k3s.tls, home.talos.tls = tls(HOST), tls("traefik.default")
    home.record()
    assert "now a certificate for traefik.default" in home.check("target-ingress-answers").message
    assert home.k3s.requests + home.talos.requests == []


@pytest.mark.parametrize(("on_talos", "verdict"), [("traefik", "not-yet"), ("ingress-nginx", "warn")])
def test_redirect_from_port_80_is_compared_before_the_move(home, on_talos, verdict):
    home.serve({"https": True, "listener_port": 0})
    home.clusters.inventory = replace(home.clusters.inventory, platforms={"source": {"ingress": "traefik"}, "target": {"ingress": on_talos}})
    home.both(tls=tls(HOST))
    plain = Home(replace(home.clusters))
    plain.k3s.reply = redirect(f"https://{HOST}/", 301)
    home.fetch = lambda address, host, path, timeout, port, *headers: fetch(
        f"{address}:{home.port if port == 443 else plain.port}", host, path, timeout, port, *headers
    )
    try:
        home.record()
        result = home.check("target-ingress-answers")
    finally:
        plain.stop()
    assert (result.verdict, result.message) == (verdict, f"http://{HOST}/ on Talos: before 301 to https://{HOST}/, now 200")


# ---- ports ----

SESSIONS = {"greets": lambda connection: connection.sendall(b"SSH-2.0\r\n"), "waits": lambda connection: connection.recv(1), "closes": lambda _: None}


@pytest.mark.parametrize("through", ["route", "node port"])
@pytest.mark.parametrize(
    ("before", "now", "verdict"),
    [
        ("greets", "greets", "ok"),
        ("waits", "waits", "ok"),
        ("closes", "closes", "ok"),
        ("greets", "closes", "not-yet"),
        ("closes", "greets", "block"),
    ],
)
def test_tcp_port_has_to_accept_connections_as_before(home, monkeypatch, through, before, now, verdict):
    """A relay accepts every connection, and closes it if the app does not."""
    monkeypatch.setattr(asking, "LISTEN", 0.01 if before == "waits" else 60.0)
    home.serve({"protocol": TCP, "path": ""})
    if through == "node port":
        home.clusters.inventory = replace(home.clusters.inventory, hosts=(), open_ports=(OpenPort("speedtest", "speedtest", TCP, 22, home.port),))
        for side, address in ADDRESSES.items():
            home.clusters.cluster(side).put({**node("a"), "status": {"addresses": [{"type": "InternalIP", "address": address}]}})
    home.k3s.session, home.talos.session = SESSIONS[before], SESSIONS[now]
    assert home.record().verdict == "ok"
    assert home.check("target-ingress-answers").verdict == verdict


def behind_a_relay(home):
    home.record()
    home.clusters.inventory = replace(home.clusters.inventory, relays=(Relay("speedtest", "speedtest", {}, {}, ()),))
    return home.context()


@pytest.mark.parametrize(("held_for", "verdict"), [(30.2, "ok"), (10, "block"), (600, "block")])
def test_closed_port_may_wait_only_as_long_as_a_relay_holds_it(home, monkeypatch, held_for, verdict):
    def ask(context, _place, _address, listen, _timeout=None, **_):
        context.clock.at += min(listen, held_for)
        return Answer(connection=CLOSED if listen > held_for else WAITS)

    monkeypatch.setattr(asking, "ask", lambda *_: Answer(connection=CLOSED))
    home.serve({"protocol": TCP, "path": ""})
    context = behind_a_relay(home)
    context.plan = SimpleNamespace(connection_wait=30.0, accepted=lambda *_: (), has_accept_losses=False)
    monkeypatch.setattr(asking, "ask", ask)
    comparison = Comparison(context, context.inventory, context.subject)
    assert compare(comparison, "port", comparison.at_addresses("target", comparison.places), ANY_DIFFERENCE, "target").verdict == verdict


def test_request_that_may_wait_at_the_relay_is_given_up_early_only_at_first(home, monkeypatch):
    context, timeouts = behind_a_relay(home), []
    monkeypatch.setattr(asking, "ask", lambda *arguments, **_: timeouts.append(arguments[-1]) or Answer(error="timed out"))
    for _ in range(4):
        assert check_by_id("app-answers-on-target").run(context.refresh()).verdict == "not-yet"
        context.clock.at += 2
    assert timeouts == pytest.approx([0.25, 1, 2, asking.TIMEOUT])


def test_address_that_moves_is_asked_on_the_cluster_that_serves_the_app(home):
    service = make_object("Service", "ssh", spec={}, status={"loadBalancer": {"ingress": [{"ip": ADDRESSES["source"]}]}})
    open_port = OpenPort("speedtest", "ssh", TCP, home.port, addresses=(ADDRESSES["source"],), moves=True)
    home.clusters.inventory = replace(home.clusters.inventory, hosts=(), open_ports=(open_port,))
    home.clusters.source.put(service)
    home.k3s.session = SESSIONS["greets"]
    home.record()
    assert home.check("target-ingress-answers").verdict == "skip"
    assert "on Talos: before an answer, now no IP address to probe" in home.check("app-answers-publicly").message
    home.clusters.target.put(home.clusters.source.objects.pop(("Service", "speedtest", "ssh")))
    assert home.check("app-answers-publicly").verdict == "ok"


# ---- rollback and guard ----


def test_rollback_ends_although_the_app_answers_otherwise(home):
    home.k3s.reply = redirect("/setup")
    home.record()
    home.k3s.reply = OK
    assert home.check("source-answers-publicly").verdict == "warn"
    home.k3s.reply = BAD_GATEWAY
    assert home.check("source-answers-publicly").verdict == "not-yet"


def test_rollback_needs_talos_only_for_a_name_that_leads_there(home):
    home.record()
    home.talos.reply = BAD_GATEWAY
    home.dns[HOST] = (ADDRESSES["source"],)
    assert home.check("source-answers-publicly").verdict == "ok"
    home.dns[HOST] = (ADDRESSES["target"],)
    result = home.check("source-answers-publicly")
    assert (result.verdict, f"{HOST} from 127.0.0.2 to 127.0.0.1" in result.fix) == ("not-yet", True)
    home.talos.reply = OK
    assert home.check("source-answers-publicly").verdict == "ok"


@pytest.mark.parametrize(("reply", "verdict"), [(LOGIN, "ok"), (NO_ROUTE, "not-yet"), (BAD_GATEWAY, "not-yet")])
def test_address_of_the_ingress_serves_each_app_after_it_has_moved(home, monkeypatch, reply, verdict):
    """A broker behind an Ingress gets no request."""
    monkeypatch.setattr(ingress_address.ReleaseAddress, "moving_address", lambda *_: ADDRESSES["source"])
    home.serve({}, {"name": "mqtt.example.org", "path": ""})
    home.k3s.reply = LOGIN
    home.record()
    home.k3s.reply = reply
    settings = {"plan": SimpleNamespace(apps=["speedtest"]), "has_begun": True}
    assert home.check("apps-answer-at-the-ingress-address", **settings).verdict == verdict
    assert set(home.k3s.requests) == {(HOST, "/")}


@pytest.mark.parametrize(
    ("reply", "title", "is_wrong"),
    [
        (OK, "speedtest admits clients that it kept out before its move", True),
        (redirect("/login"), "speedtest answers differently than before its move", False),
    ],
)
def test_guard_tells_a_lost_login_from_a_changed_one(home, reply, title, is_wrong):
    home.both(reply=LOGIN)
    home.record()
    subject = SimpleNamespace(id="app/speedtest", name="speedtest")
    assert list(guard._answers(subject, home.context())) == []
    home.talos.reply = reply
    (finding,) = guard._answers(subject, home.context())
    assert (finding.message.title, finding.is_wrong) == (title, is_wrong)
    assert "on Talos: before 401 (Basic login), now" in finding.message.text


def test_guard_asks_k3s_until_the_name_leads_to_talos(home):
    home.record()
    home.k3s.reply = BAD_GATEWAY
    assert differences_since_the_move(home.context()).values["severity"] == "DOWN"
    home.dns[HOST] = (ADDRESSES["target"],)
    assert differences_since_the_move(home.context()).verdict == "ok"
