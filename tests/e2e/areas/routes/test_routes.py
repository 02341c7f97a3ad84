"""Users reach two apps by every sort of route exactly as before, at both clusters, on the way to Talos and back."""

import base64
import random
import socket
import zlib

import pytest
import yaml

from tests.e2e.journey import Journey, Stage, commands
from tests.e2e.judge.outsiders import Outsider
from tests.e2e.judge.users import PATIENCE, ask
from tests.e2e.site import traefik
from tests.e2e.site.network import COMPUTER

APPS = ("locked", "portal")
NAMES = [f"{name}.home.arpa" for name in (*APPS, "allow", "family", "gateway", "login", "secure", "stream", "strip", "anna.tenants")]
USERS = {
    "http://portal.home.arpa/": "portal",
    "http://portal.home.arpa/api": "portal",
    "http://gateway.home.arpa/": "portal",
    "http://me:secret@locked.home.arpa/app": "locked",
    "http://me:secret@locked.home.arpa:30080/": "locked",
}
SHARED_LOGIN = ("/api/v1/namespaces/kube-system/secrets/family", "/apis/traefik.io/v1alpha1/namespaces/kube-system/middlewares/family")


def deploy(case):
    case.site.set_addresses(NAMES, case.source.machine.address)
    case.deploy("portal.yaml", "locked.yaml", users=USERS)


def prepare(case):
    case.init()
    return commands(*(f"advance app {app} --to prepared" for app in APPS))(case)


def change_names_and_roll_back(case):
    case.site.set_addresses(NAMES, case.target.machine.address)
    return commands(*(f"rollback app {app}" for app in APPS))(case)


def change_names_back_and_end(case):
    case.site.set_addresses(NAMES, case.source.machine.address)
    return commands(*(f"rollback app {app} --to planned" for app in APPS))(case)


ON_K3S, ON_TALOS = dict.fromkeys(APPS, "attic"), dict.fromkeys(APPS, "cellar")
STAGES = [
    Stage("before", deploy, ON_K3S),
    Stage("prepared", prepare, ON_K3S, APPS),
    Stage("protected", commands(*(f"advance app {app} --to protected" for app in APPS)), ON_TALOS, APPS),
    Stage("committed", commands(*(f"advance app {app} --to committed" for app in APPS)), ON_TALOS, APPS),
    Stage("rolled-back", change_names_and_roll_back, ON_K3S, APPS),
    Stage("planned", change_names_back_and_end, ON_K3S),
]


@pytest.fixture(scope="module")
def journey(open_case, clusters):
    with traefik.gateway_api(clusters), traefik.client_addresses(clusters), open_case() as case:
        yield Journey(case, STAGES)
        for cluster in clusters:
            for path in SHARED_LOGIN:
                cluster.request("DELETE", path)


@pytest.fixture(scope="module")
def outsider(journey, guest):
    """The guest, who is not on the allow list and claims to be, and who has no password."""
    claims = {"X-Forwarded-For": COMPUTER, "X-Real-Ip": COMPUTER}
    urls = [f"http://{name}.home.arpa/" for name in ("allow", "login", "family")]

    def attempt():
        addresses = [cluster.machine.address for cluster in journey.case.clusters]
        answers = [ask("GET", url, at=address, headers=claims) for url in urls for address in addresses]
        return [answer for answer in answers if answer.node]

    outsider = Outsider(lambda: guest.call(attempt))
    yield outsider
    outsider.stop()


@pytest.fixture(scope="module", params=STAGES, ids=str)
def stage(journey, outsider, request):
    return journey.go_to(request.param)


@pytest.fixture
def answers(journey, stage):
    """Asks at each cluster that has the app's routes, and returns the status and the content that all of them give."""

    def ask_all(url, app="portal"):
        first, *others = [(answer.status, answer.content) for answer in (ask("GET", url, at=at) for at in journey.addresses(stage, app))]
        for _status, content in (first, *others):
            content.get("headers", {}).pop("X-Forwarded-Server", None)  # the name of Traefik's Pod
        assert all(other == first for other in others), f"K3s answers {first}, and Talos {others}"
        return first

    return ask_all


def page(stage, path, says="pages"):
    return 200, {"node": stage.nodes["portal"], "path": path, "says": says}


def test_paths_of_one_host_lead_to_their_own_services(stage, answers):
    assert answers("http://portal.home.arpa/") == page(stage, "/")
    assert answers("http://portal.home.arpa/api/items") == page(stage, "/api/items", says="api")


def test_wildcard_host_answers_for_any_name(stage, answers):
    assert answers("http://anna.tenants.home.arpa/") == answers("http://ben.tenants.home.arpa/") == page(stage, "/")


def test_prefix_is_stripped_once(stage, answers):
    assert answers("http://strip.home.arpa/app/app/x") == page(stage, "/app/x")
    assert answers("http://strip.home.arpa/x")[0] == 404


def test_redirect_to_https_with_the_default_certificate_ends_at_the_app(stage, answers):
    assert answers("http://secure.home.arpa/x") == (302, {"text": "Found", "location": "https://secure.home.arpa/x"})
    assert answers("https://secure.home.arpa/x") == page(stage, "/x")


@pytest.mark.parametrize(("host", "app_sees_password"), [("login.home.arpa", False), ("family.home.arpa", True)])
def test_login_is_asked_for_once(stage, answers, host, app_sees_password):
    """The first Middleware removes the password from the request. The second one is in another namespace."""
    assert answers(f"http://{host}/")[0] == answers(f"http://me:wrong@{host}/")[0] == 401
    assert answers(f"http://me:secret@{host}/") == page(stage, "/")
    assert ("Authorization" in answers(f"http://me:secret@{host}/headers")[1]["headers"]) == app_sees_password


def test_http_route_reaches_a_service_in_another_namespace(stage, answers):
    assert answers("http://gateway.home.arpa/") == page(stage, "/")


def test_tcp_route_reaches_its_service(stage, answers):
    assert answers("https://stream.home.arpa/") == page(stage, "/", says="api")


@pytest.mark.parametrize("url", ["http://allow.home.arpa", "http://gateway.home.arpa", "https://secure.home.arpa"])
def test_app_sees_the_address_and_the_scheme_of_its_client(answers, url):
    scheme, _, host = url.partition("://")
    headers = answers(f"{url}/headers")[1]["headers"]
    assert [headers[name] for name in ("X-Forwarded-For", "X-Real-Ip", "X-Forwarded-Proto", "Host")] == [COMPUTER, COMPUTER, scheme, host]


@pytest.mark.parametrize("place", ["locked.home.arpa/app", "locked.home.arpa:30080/app"])
def test_app_with_its_own_login_answers_below_its_path_and_at_its_node_port(stage, answers, place):
    node = stage.nodes["locked"]
    assert answers(f"http://{place}", "locked") == (401, {"node": node})
    assert answers(f"http://me:secret@{place}", "locked") == (200, {"node": node, "path": "/app", "says": None})


def test_websocket_carries_messages_both_ways(journey, stage):
    key = base64.b64encode(b"sixteen bytes...").decode()
    headers = f"Host: portal.home.arpa\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {key}"
    for address in journey.addresses(stage, "portal"):
        with socket.create_connection((address, 80), PATIENCE) as connection, connection.makefile("rb") as incoming:
            connection.sendall(f"GET /socket HTTP/1.1\r\n{headers}\r\n\r\n".encode())
            assert incoming.readline().split()[1] == b"101"
            while incoming.readline().strip():
                pass
            for message in (b"first", b"second"):
                connection.sendall(bytes([0x81, 0x80 | len(message), 0, 0, 0, 0]) + message)  # text, with a mask of zeros
                assert incoming.read(incoming.read(2)[1]) == message + f" on {stage.nodes['portal']}".encode()


@pytest.mark.stages("protected", "rolled-back")
def test_upload_of_one_gibibyte_arrives_equal_from_the_other_cluster(stage):
    """At these stages the name leads to the cluster on which the app does not run."""
    filling, checksum = random.Random(1).randbytes((1 << 20) - 4), 0  # noqa: S311 - the same content in each run

    def mebibytes():
        nonlocal checksum
        for number in range(1024):
            chunk = number.to_bytes(4) + filling
            checksum = zlib.crc32(chunk, checksum)
            yield chunk

    answer = ask("PUT", "http://portal.home.arpa/film", headers={"Content-Length": str(1 << 30)}, body=mebibytes())
    assert (answer.status, answer.content) == (200, {"node": stage.nodes["portal"], "size": 1 << 30, "crc32": checksum})


def test_client_outside_the_allow_list_is_refused_on_every_path(journey, stage, guest):
    paths = ("/", "/healthz", "/admin", "/.portkey-migrate/", "/.portkey-migrate/admin")
    for address in journey.addresses(stage, "portal"):
        assert {guest.call(ask, "GET", f"http://allow.home.arpa{path}", at=address).status for path in paths} == {403}
        assert guest.call(ask, "GET", "http://portal.home.arpa/", at=address).status == 200


@pytest.mark.usefixtures("stage")
def test_outsider_was_admitted_at_no_time(outsider):
    assert outsider.admissions() == []


@pytest.mark.usefixtures("stage")
def test_users_lost_no_write_and_no_request_outside_a_downtime(journey):
    assert journey.case.faults() == []


@pytest.mark.stages("prepared")
@pytest.mark.usefixtures("stage")
def test_plan_of_init_has_both_apps_and_turns_no_check_off(journey):
    apps = yaml.safe_load((journey.case.folder / "phases" / "apps.yaml").read_text())["apps"]
    assert sorted(apps) == list(APPS)
    for settings in apps.values():
        paths = settings.get("http", "/")
        assert all(paths.values()) if isinstance(paths, dict) else paths


@pytest.mark.stages("committed")
@pytest.mark.usefixtures("stage")
def test_guard_takes_logins_and_redirects_for_healthy(journey):
    journey.case.migrate("guard", status=0)


@pytest.mark.stages("rolled-back")
def test_rollback_names_the_records_that_lead_to_talos(journey, stage):
    source, target = (cluster.machine.address for cluster in journey.case.clusters)
    for name in ("locked.home.arpa", "allow.home.arpa"):
        assert f"{name} from {target} to {source}" in journey.printed[stage.name]
