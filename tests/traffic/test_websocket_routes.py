"""A route that serves only WebSockets is asked with a handshake."""

import pytest

from portkey_migrate.traffic.answers.checks import differences_since_the_move
from tests.traffic.test_answers import BAD_GATEWAY, FORWARD, home, pod_fails

__all__ = ["home"]


def only_websockets(plain_status, subprotocol=""):
    def session(connection):
        request = connection.recv(65536).decode()
        wanted = ("Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Key: ", "Sec-WebSocket-Version: 13", subprotocol)
        status = 101 if all(text in request for text in wanted) else plain_status
        connection.sendall(f"HTTP/1.1 {status} X\r\nContent-Length: 0\r\n\r\n".encode())
        connection.recv(1)

    return session


@pytest.mark.parametrize(("plain_status", "subprotocol"), [(502, "mqtt"), (502, ""), (426, ""), (404, "")])
def test_route_is_healthy_while_it_accepts_the_handshake(home, plain_status, subprotocol):
    home.both(session=only_websockets(plain_status, subprotocol))
    for cluster in (home.clusters.source, home.clusters.target):
        pod_fails(cluster, "error trying to reach service: EOF")
    assert home.record().verdict == "ok"
    assert {home.check(id_).verdict for id_ in (*FORWARD, "source-answers-publicly")} == {"ok"}
    assert home.check("source-answers").passes
    assert differences_since_the_move(home.context()).verdict == "ok"

    home.both(session=None, reply=BAD_GATEWAY)
    for result in (*map(home.check, FORWARD), differences_since_the_move(home.context())):
        assert result.verdict == "not-yet"
        assert "before 101 (WebSocket), now 502" in result.message


def test_websocket_does_not_excuse_an_error_of_the_app(home):
    home.both(session=only_websockets(500))
    assert home.record().verdict == "block"


def test_route_that_refuses_the_handshake_too_can_be_left_out(home):
    home.both(session=only_websockets(502, "xmpp"))
    result = home.record()
    assert result.verdict == "block"
    assert "`http: null`" in result.fix
