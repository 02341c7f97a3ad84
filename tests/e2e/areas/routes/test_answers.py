"""An app has to answer on Talos as it did on K3s, and its name is followed through DNS."""

import re
from http.server import BaseHTTPRequestHandler

import pytest

from tests.e2e.judge.users import ask
from tests.e2e.shared_home import Renamed, in_home
from tests.e2e.site.waiting import wait_for

DESK, BLOG = "http://anna:secret@desk.home.arpa/", "http://blog.home.arpa/"
DIARY = "https://diary.home.arpa/"
INGRESS = "/apis/networking.k8s.io/v1/namespaces/desk/ingresses/desk"


@pytest.fixture
def database(site):
    """What `/call` of the app needs. While it does not work, that path answers 500, and the Pod stays ready."""

    class Database(BaseHTTPRequestHandler):
        works = True

        def do_GET(self):
            self.send_response(200 if self.works else 500)
            self.end_headers()
            self.wfile.write(b'{"node": "computer"}')

        def log_message(self, *_arguments):
            pass

    server = site.serve(8471, Database)
    yield Database
    server.shutdown()
    server.server_close()


def set_middleware_on_talos(case, name, status):
    value = name and f"desk-{name}@kubernetescrd"
    case.target.patch(INGRESS, {"metadata": {"annotations": {"traefik.ingress.kubernetes.io/router.middlewares": value}}})
    wait_for("Traefik to load the route", lambda: status_on_talos(case) == status)


def status_on_talos(case):
    return ask("GET", "http://desk.home.arpa/", at=case.target.machine.address).status


@pytest.mark.ends_home
@in_home("answers", "desk.yaml", users={DESK: "desk"}, settings={"desk": {"http": "/call"}})
def test_app_behind_a_login_moves_only_if_it_answers_alike(case, database):
    database.works = False
    said = case.migrate("advance app desk --to prepared -y", status=3)
    assert re.search(r"hosts-answer-before-the-move: .*http://desk.home.arpa/call .*\b401\b.*\b500\b", said)
    database.works = True
    case.migrate("advance app desk --to prepared -y")

    set_middleware_on_talos(case, None, 200)
    said = case.migrate("advance app desk -y", status=3)
    assert re.search(r"target-ingress-answers: .*http://desk.home.arpa/call .*\b401\b.*\b200\b", said)
    assert "Ingress desk/desk is closed on Talos" in said
    for command in ("preflight app desk", "advance app desk -y"):  # without a repair
        wait_for("the route to close", lambda: status_on_talos(case) == 404)
        assert "closed" in case.migrate(command, status=3)
    case.migrate("status")
    set_middleware_on_talos(case, "missing", 404)
    said = case.migrate("advance app desk -y", status=3)
    assert "before 401 (Basic login), now 404 (no route matches)" in said
    assert "a Middleware that it names" in said
    assert (case.served_by(DESK), "is down" in said) == ("attic", False)

    set_middleware_on_talos(case, "login", 404)  # it is closed
    case.migrate("advance app desk --to protected -y")
    assert status_on_talos(case) == 401
    assert "closed" not in str(case.target.get(INGRESS)["metadata"]["annotations"])
    assert case.served_by(DESK) == "cellar"
    case.migrate("guard")

    set_middleware_on_talos(case, None, 200)
    assert "migrate advance app desk --to protected" in case.migrate("guard", status=9)
    assert "routes-keep-their-logins" in case.migrate("advance app desk --to protected", status=3)
    set_middleware_on_talos(case, "login", 404)  # it is closed
    case.migrate("advance app desk --to protected")
    assert status_on_talos(case) == 401

    database.works = False
    assert ask("GET", "http://desk.home.arpa/call").status == 401
    said = case.migrate("guard", status=9)
    assert "desk does not work after its move" in said
    assert "behind http://desk.home.arpa/call: before 200, now 500" in said
    assert case.faults() == []


def name_a_missing_certificate(case):
    tls = [{"hosts": ["diary.home.arpa"], "secretName": "never-made"}]
    case.source.patch("/apis/networking.k8s.io/v1/namespaces/diary/ingresses/diary", {"spec": {"tls": tls}})


@in_home("answers", Renamed("blog", "diary"), name_a_missing_certificate, users={DIARY: "diary"})
def test_route_whose_secret_does_not_exist_moves_with_the_default_certificate(case):
    case.migrate("advance app diary --to protected -y")
    assert case.served_by(DIARY) == "cellar"
    case.migrate("rollback app diary --to planned -y")
    assert (case.served_by(DIARY), case.faults()) == ("attic", [])


@pytest.mark.begins_home
@in_home("answers", "blog.yaml")
def test_names_are_followed_through_a_move_and_a_rollback(case):
    """The task looks at the names of all apps that have begun to move."""
    k3s, talos = (cluster.machine.address for cluster in case.clusters)
    said = case.migrate("advance app blog --to protected -y")
    assert "names-lead-to-the-app" in said
    assert f"change these DNS records: blog.home.arpa from {k3s} to {talos}" in said

    # The operator says yes, and has changed nothing.
    said = case.migrate("advance task names-lead-to-talos", status=3, answer=lambda _: "y")
    assert re.search(rf"no-name-ends-with-k3s: .*blog.home.arpa \({k3s}\)", said)

    def change_dns(question):
        assert f"Change these DNS records: blog.home.arpa from {k3s} to {talos}" in question
        case.site.set_address("blog.home.arpa", talos)
        return "y"

    case.migrate("advance task names-lead-to-talos", answer=change_dns)

    said = case.migrate("rollback app blog -y")
    assert f"change these DNS records: blog.home.arpa from {talos} to {k3s}" in said
    assert case.served_by(BLOG) == "attic"
    assert "no-name-needs-talos" in case.migrate("rollback app blog --to planned -y", status=3)
    case.site.set_address("blog.home.arpa", k3s)
    case.migrate("rollback app blog --to planned -y")
    assert case.faults() == []


@pytest.mark.ends_home
@in_home("answers", Renamed("blog", "journal"), users=False)
def test_commit_is_refused_while_a_name_has_no_address(case):
    case.site.set_address("journal.home.arpa", case.source.machine.address)
    case.migrate("advance app journal --to protected -y")
    hosts = case.site.computer.folder / "hosts"
    hosts.write_text(hosts.read_text().replace("journal.home.arpa", "gone.home.arpa"))
    wait_for("the end of the name", lambda: case.served_by("http://journal.home.arpa/") is None)
    said = case.migrate("advance app journal -y", status=3)
    assert "app-has-its-addresses: journal.home.arpa had an IP address before the move" in said
    case.site.set_address("journal.home.arpa", case.source.machine.address)
    case.migrate("advance app journal -y")
