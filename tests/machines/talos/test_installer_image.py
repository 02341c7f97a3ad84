"""`installer-image-exists` against a registry on loopback, with real TLS."""

import json
import ssl
import threading
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
import trustme

from portkey_migrate.moves import registry
from portkey_migrate.systems.local.real import RealTransport
from portkey_migrate.systems.registry import Image, Registry, parse


class Handler(BaseHTTPRequestHandler):
    """It has `installer:v1`, for which it redirects to its storage. Anybody gets a token, except for the repository `private`."""

    def do_GET(self):
        status, headers, body = self.answer(self.headers.get("Authorization"))
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def answer(self, token):
        if not self.server.is_registry:
            return 404, {}, {}
        if self.path.startswith("/token?"):
            return (200, {}, {"token": "anybody"}) if self.path.endswith("scope=repository%3Ainstaller%3Apull&service=test") else (403, {}, {})
        if self.path == "/storage":
            return 400 if token or "image.index" not in self.headers["Accept"] else 200, {}, {}
        if token != "Bearer anybody":
            return 401, {"WWW-Authenticate": f'Bearer realm="https://{self.headers["Host"]}/token",service="test"'}, {}
        answers = {"v1": (307, {"Location": "/storage"}, {}), "busy": (429, {}, {}), "plain": (307, {"Location": "http://127.0.0.1:1/"}, {})}
        return answers.get(self.path.removeprefix("/v2/installer/manifests/"), (404, {}, {}))

    def log_message(self, *_):
        pass


@pytest.fixture
def server(tmp_path, monkeypatch):
    authority = trustme.CA()
    authority.cert_pem.write_to_path(tmp_path / "ca.pem")
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.pem"))
    monkeypatch.setenv("no_proxy", "*")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    authority.issue_cert("localhost", "127.0.0.1").configure_cert(tls)
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket, server.is_registry = tls.wrap_socket(server.socket, server_side=True), True
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


def result(home, server, image, patch=None):
    home.systems["registry"] = Registry(RealTransport())
    context, file = home.context("metal2"), home.folder / "patch.yaml"
    file.write_text(json.dumps(patch or {}))
    machine = replace(context.node.machine, installer=f"127.0.0.1:{server.server_port}/{image}", patches=(str(file),))
    context.node = replace(context.node, machine=machine)
    return registry.check_by_id("installer-image-exists").run(context)


@pytest.mark.parametrize(
    ("image", "verdict", "words"),
    [
        ("installer:v1", "ok", "has the installer"),
        ("installer:v2", "block", "does not have the installer"),
        ("installer/ID:v1", "block", "is not an image"),
        ("installer:busy", "block", "answers 429"),
        ("installer:plain", "warn", "unknown url type: http"),
        ("private:v1", "block", "answers 401"),
    ],
)
def test_only_an_answer_of_the_registry_blocks(home, server, image, verdict, words):
    found = result(home, server, image)
    assert (found.verdict, words in found.message) == (verdict, True), found


def test_404_of_another_server_only_warns(home, server):
    server.is_registry = False
    assert result(home, server, "installer:v1").verdict == "warn"


def test_registry_that_cannot_be_verified_only_warns(home, server, monkeypatch):
    monkeypatch.delenv("SSL_CERT_FILE")
    found = result(home, server, "installer:v2")
    assert (found.verdict, "CERTIFICATE_VERIFY_FAILED" in found.message) == ("warn", True), found


def test_patches_can_name_another_image_or_a_mirror(home, server):
    other = {"machine": {"install": {"image": f"127.0.0.1:{server.server_port}/installer:v1"}}}
    assert result(home, server, "installer:v2", other).verdict == "ok"
    assert result(home, server, "installer:v2", {"kind": "RegistryMirrorConfig", "name": "*"}).verdict == "warn"


def test_only_settings_for_its_own_registry_excuse_a_missing_installer(home, server):
    assert result(home, server, "installer:v2", {"kind": "RegistryMirrorConfig", "name": "docker.io"}).verdict == "block"
    assert result(home, server, "private:v1", {"kind": "RegistryAuthConfig", "name": "ghcr.io"}).verdict == "block"
    assert result(home, server, "private:v1", {"kind": "RegistryAuthConfig", "name": f"127.0.0.1:{server.server_port}"}).verdict == "warn"


@pytest.mark.parametrize(
    ("name", "image"),
    [
        ("ghcr.io/siderolabs/installer:v1.12.3", Image("ghcr.io", "siderolabs/installer", "v1.12.3")),
        ("nas:5000/installer:v1@sha256:ab", Image("nas:5000", "installer", "sha256:ab")),
        ("me/installer", Image("registry-1.docker.io", "me/installer", "latest")),
        ("https://ghcr.io/installer", None),
    ],
)
def test_name_of_an_image_is_read(name, image):
    assert parse(name) == image
