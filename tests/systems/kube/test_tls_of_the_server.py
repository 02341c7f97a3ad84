"""Verification of the API server: through a proxy, with another name, and after a redirect."""

import base64
import json
import socket
import socketserver
import threading
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from portkey_migrate.systems.kube.http_client import HttpClient, RequestFailed
from portkey_migrate.systems.local.real import RealTransport
from tests.support.fake_clock import FakeClock
from tests.systems.api_servers import PEM, RENEWED, Server, common_name, embedded_credentials


def wire(server: Server, folder: Path, **cluster: Any) -> HttpClient:
    """A client with a certificate and a token. `cluster` changes the cluster's entry in the kubeconfig."""
    path = server.kubeconfig(folder, embedded_credentials(PEM) | {"token": "canary"})
    text = json.loads(path.read_text(encoding="utf-8"))
    text["clusters"][0]["cluster"] |= cluster
    path.write_text(json.dumps(text), encoding="utf-8")
    return HttpClient(str(path), "k3s", RealTransport(), FakeClock())


class Proxy(socketserver.ThreadingTCPServer):
    """Opens a tunnel to `target_port` for each request, and records the bytes that it can read."""

    daemon_threads = True
    target_port: int = 0
    recorded: bytes = b""


class Tunnel(socketserver.BaseRequestHandler):
    server: Proxy

    def handle(self) -> None:
        header = b""
        while not header.endswith(b"\r\n\r\n"):
            header += self.request.recv(1)
        self.server.recorded += header
        with socket.create_connection(("127.0.0.1", self.server.target_port)) as upstream:
            self.request.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            threading.Thread(target=self.copy, args=(upstream, self.request), daemon=True).start()
            self.copy(self.request, upstream)

    def copy(self, sender: socket.socket, receiver: socket.socket) -> None:
        try:
            while data := sender.recv(65536):
                self.server.recorded += data
                receiver.sendall(data)
        except OSError:
            """The other side closed the connection."""


@pytest.fixture
def proxy(server: Server) -> Iterator[Proxy]:
    """A proxy in front of the API server."""
    with Proxy(("127.0.0.1", 0), Tunnel) as new_proxy:
        new_proxy.target_port = server.port
        threading.Thread(target=new_proxy.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
        yield new_proxy
        new_proxy.shutdown()


def test_proxy_sees_no_credentials(server: Server, proxy: Proxy, tmp_path: Path) -> None:
    """The TLS connection is between the client and the cluster."""
    client = wire(server, tmp_path, **{"proxy-url": f"http://127.0.0.1:{proxy.server_address[1]}"})
    assert client.call("GET", "/", timeout=5).json == [common_name(PEM)]
    assert proxy.recorded.startswith(b"CONNECT 127.0.0.1")
    assert b"canary" not in proxy.recorded
    client.close()


def test_proxy_that_replies_itself_gets_no_credentials(server: Server, proxy: Proxy, tmp_path: Path) -> None:
    """The CA of the cluster did not sign its certificate."""
    other = base64.b64encode(RENEWED.read_bytes()).decode()
    client = wire(server, tmp_path, **{"proxy-url": f"http://127.0.0.1:{proxy.server_address[1]}", "certificate-authority-data": other})
    with pytest.raises(RequestFailed, match="CERTIFICATE_VERIFY_FAILED"):
        client.call("GET", "/", timeout=5)
    assert server.tokens == []
    client.close()


@pytest.mark.parametrize(("name", "matches"), [("speedtest.example.org", True), ("other.example.org", False)])
def test_certificate_must_match_the_server_name_in_the_kubeconfig(server: Server, tmp_path: Path, name: str, matches: bool) -> None:  # noqa: FBT001 - parametrised
    """`tls-server-name` is needed if the certificate does not contain the address."""
    client = wire(server, tmp_path, **{"tls-server-name": name})
    if matches:
        assert client.call("GET", "/", timeout=5).ok
    else:
        with pytest.raises(RequestFailed, match="CERTIFICATE_VERIFY_FAILED"):
            client.call("GET", "/", timeout=5)
        assert server.tokens == []
    client.close()


def plain_certificate(name, key, authority_key, extension):
    """A certificate in PEM with one extension, so without key identifiers and key usages."""
    builder = x509.CertificateBuilder(
        issuer_name=x509.Name.from_rfc4514_string("CN=authority"),
        subject_name=x509.Name.from_rfc4514_string(f"CN={name}"),
        public_key=key.public_key(),
        serial_number=x509.random_serial_number(),
        not_valid_before=datetime(2020, 1, 1, tzinfo=UTC),
        not_valid_after=datetime(2120, 1, 1, tzinfo=UTC),
    )
    return builder.add_extension(extension, critical=True).sign(authority_key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)


def test_authority_without_key_identifier_and_key_usage_is_accepted_as_by_kubectl(server, tmp_path):
    authority_key = ec.generate_private_key(ec.SECP256R1())
    key = ec.generate_private_key(ec.SECP256R1())
    authority = plain_certificate("authority", authority_key, authority_key, x509.BasicConstraints(ca=True, path_length=None))
    certificate = plain_certificate("k3s", key, authority_key, x509.SubjectAlternativeName([x509.DNSName("kubernetes")]))
    private = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    (tmp_path / "server.pem").write_bytes(certificate + private)
    server.tls.load_cert_chain(tmp_path / "server.pem")

    client = wire(server, tmp_path, **{"tls-server-name": "kubernetes", "certificate-authority-data": base64.b64encode(authority).decode()})

    assert client.call("GET", "/", timeout=5).ok
    client.close()


def test_redirect_by_the_api_server_is_not_followed(server: Server, tmp_path: Path) -> None:
    server.status = 307
    client = wire(server, tmp_path)
    assert client.call("GET", "/", timeout=5).status == 307
    assert server.tokens == ["Bearer canary"]
    client.close()
