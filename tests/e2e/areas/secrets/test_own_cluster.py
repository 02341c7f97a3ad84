"""Apps that depend on the cluster in which they run: a tunnel on its ingress controller, and a login on its API server."""

import base64
import json
from http.server import BaseHTTPRequestHandler

import pytest

from tests.e2e.judge.users import ask
from tests.e2e.site.network import COMPUTER
from tests.e2e.site.waiting import wait_for

BLOCKED = 3


@pytest.fixture
def answers_behind_the_tunnel(site):
    """The edge of the provider. Each entry is the node of the connector, and the node of the app or the error."""
    answers = []

    class Edge(BaseHTTPRequestHandler):
        def do_POST(self):
            seen = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            answers.extend((self.path[1:], answer) for answer in seen.values())
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps({"page.home.arpa": "http://traefik.kube-system.svc.cluster.local/"}).encode())

        def log_message(self, *_arguments):
            pass

    site.set_address("edge.example.net", COMPUTER)
    with site.serve(7844, Edge) as server:
        yield answers
        server.shutdown()


def test_no_user_behind_a_tunnel_gets_404(case, answers_behind_the_tunnel):
    def wait_for_way(*way):
        begin = len(answers_behind_the_tunnel)
        wait_for(f"a request through {way}", lambda: way in answers_behind_the_tunnel[begin:])

    case.deploy("tunnel-to-traefik.yaml")
    wait_for_way("attic", "attic")
    answers_behind_the_tunnel.clear()
    case.init()
    case.migrate("preflight")
    refusal = case.migrate("advance app cloudflared --to protected -y", status=BLOCKED)
    assert all(words in refusal for words in ("tunnel-reaches-all-routes", "migrate advance app page --to prepared"))
    case.migrate("advance app page --to prepared -y")
    case.migrate("advance app cloudflared --to protected -y")
    wait_for_way("cellar", "attic")
    case.migrate("advance app page --to protected -y")
    wait_for_way("cellar", "cellar")

    refusal = case.migrate("rollback app page --to planned -y", status=BLOCKED)
    assert all(words in refusal for words in ("no-tunnel-needs-the-app", "migrate rollback app cloudflared"))
    wait_for_way("cellar", "attic")
    case.migrate("rollback app cloudflared -y")
    case.migrate("rollback app page --to planned -y")
    wait_for_way("attic", "attic")
    assert [answer for answer in answers_behind_the_tunnel if "404" in answer[1]] == []
    assert case.faults() == []


def test_app_that_has_tokens_reviewed_moves_with_its_callers(case):
    for cluster in case.clusters:
        case.cleanups.callback(cluster.kubectl, "delete", "clusterrolebinding/gate", "--ignore-not-found")
    case.site.set_addresses(["member.home.arpa", "gate.home.arpa"], case.source.machine.address)
    case.deploy("login-by-service-account.yaml", users={"http://member.home.arpa/call": "gate"})
    case.init_as_written()
    assert list(case.planned_apps()) == ["gate"]

    file = case.folder / "phases/apps.yaml"
    together = file.read_text()
    apart = {name: {"method": "stateless", "select": [{"namespace": name}]} for name in ("gate", "member")}
    case.edit("apps.yaml", {"apps": apart})
    refusal = case.migrate("preflight app gate", status=BLOCKED)
    assert all(words in refusal for words in ("tokens-can-be-reviewed", "make gate and member one app"))
    file.write_text(together)

    case.migrate("advance app gate --to protected -y")
    assert ask("GET", "http://member.home.arpa/call").content["called"] == "cellar"
    case.migrate("rollback app gate -y")
    assert ask("GET", "http://member.home.arpa/call").content["called"] == "attic"
    assert case.faults(lag={"http://member.home.arpa/call": 0}) == []  # the last requests before the stop wait for the other workload


def test_credentials_of_k3s_are_named_before_the_move(case):
    """The remedy is followed for the kubeconfig. The token Secret is accepted, and the printed command shows its new value."""
    case.deploy("stored-credentials.yaml")

    def on(cluster, *words):
        return cluster.kubectl("--namespace=board", *words)

    authority = base64.b64encode(on(case.source, "get", "configmap", "kube-root-ca.crt", r"--output=jsonpath={.data.ca\.crt}").encode()).decode()
    token = on(case.source, "create", "token", "viewer", "--duration=8760h").strip()
    kubeconfig = {"clusters": [{"cluster": {"certificate-authority-data": authority}}], "users": [{"user": {"token": token}}]}
    on(case.source, "create", "secret", "generic", "kubeconfig", f"--from-literal=config={json.dumps(kubeconfig)}")
    case.init()
    refusal = case.migrate("advance app board --to protected -y", status=BLOCKED)
    assert all(words in refusal for words in ("no-k3s-credential-is-stored", "kubeconfig contains the CA and a token of K3s"))
    assert ("board/admin, which no Pod mounts" in refusal, token[-40:] in refusal, "kube-root-ca.crt" in refusal) == (True, False, False)

    on(case.source, "delete", "secret", "kubeconfig")
    case.accept_losses(case.migrate("preflight app board", status=BLOCKED))
    case.migrate("advance app board --to prepared -y")
    wait_for("the token of Talos", lambda: "token: " in on(case.target, "describe", "secret", "admin"))
    case.migrate("rollback app board --to planned -y")


def test_login_outside_the_cluster_needs_the_key_of_k3s(case):
    case.deploy("token-for-a-cloud.yaml")
    case.init()
    refusal = case.migrate("advance app uploads --to prepared -y", status=BLOCKED)
    assert all(words in refusal for words in ("talos-signs-like-k3s", "sts.example.org", "Talos signs with another key than K3s"))
    case.accept_losses(refusal)
    case.migrate("advance app uploads --to prepared -y")
    case.migrate("rollback app uploads --to planned -y")
