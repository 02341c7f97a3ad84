"""A relay can use one source port for a user's connection to the entrance, and for a check of the detour."""

import socket
import ssl
from contextlib import ExitStack

import pytest

from portkey_migrate.traffic.relays.haproxy import ENTRANCE_PORT
from tests.e2e.shared_home import in_home
from tests.e2e.site.waiting import wait_for

SERVICES = "/api/v1/namespaces/pm-entrance/services"
PAIRS = 30  # both connections of a pair reach the same one of the two Pods in half of the cases


def survives_a_check(address, entrance_port, detour_port):
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname = False
    tls.verify_mode = ssl.CERT_NONE
    with ExitStack() as stack:

        def connect(source_port, port):
            connection = stack.enter_context(socket.socket())
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            connection.settimeout(60)
            connection.bind(("", source_port))
            connection.connect((address, port))
            return connection

        of_user = connect(0, entrance_port)
        connect(of_user.getsockname()[1], detour_port).close()
        try:
            tls.wrap_socket(of_user).close()
        except OSError:
            return False
    return True


def all_survive(cluster):
    ports = [cluster.get(f"{SERVICES}/{name}")["spec"]["ports"][0]["nodePort"] for name in ("pm-entrance", "pm-entrance-detour")]
    return all(survives_a_check(cluster.machine.address, *ports) for _ in range(PAIRS))


@in_home("answers", "blog.yaml", users=False)
def test_check_of_the_detour_resets_no_connection_and_refresh_corrects_an_earlier_one(case):
    if not case.target.has_cilium:
        pytest.skip("kube-proxy gives the second connection another source")
    case.migrate("advance app blog --to prepared -y")
    assert all_survive(case.target)

    as_in_earlier_releases = f'[{{"op": "replace", "path": "/spec/ports/0/targetPort", "value": {ENTRANCE_PORT}}}]'
    case.target.kubectl("patch", "--namespace=pm-entrance", "service/pm-entrance-detour", "--type=json", f"--patch={as_in_earlier_releases}")
    wait_for("a connection that is reset", lambda: not all_survive(case.target))
    assert "migrate refresh" in case.migrate("preflight app blog")
    case.migrate("refresh -y")
    wait_for("the corrected detour", lambda: all_survive(case.target))
    assert "migrate refresh" not in case.migrate("preflight app blog")
