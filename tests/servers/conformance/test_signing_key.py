"""An API server with the key and the flags that the real talosctl puts into a configuration issues tokens that the public key of K3s verifies."""

import base64
import json
import subprocess
from contextlib import closing
from dataclasses import replace

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from portkey_migrate.core.model import Change, Observation
from portkey_migrate.core.model.versions import PROPOSED_TALOS
from portkey_migrate.machines.talos.steps import MakeSecrets
from portkey_migrate.systems.k3s.token_signer import signer_of
from portkey_migrate.systems.kube.api import Kube
from portkey_migrate.systems.local.real import RealClock, RealRun, RealTransport
from portkey_migrate.systems.settings import KubeContext
from portkey_migrate.systems.talos import signing_key
from portkey_migrate.systems.talos.api import KEY_OF_K3S, Talos
from portkey_migrate.systems.talos.configuration import Setup
from portkey_migrate.systems.talos.documents import documents
from tests.e2e.programs import find
from tests.machines.talos.conftest import Home
from tests.servers.conformance.cluster import Cluster
from tests.support.tokens import CLOUD, ISSUER, private_key


@pytest.fixture
def servers(supervisor, programs):
    started = Cluster.start_all(supervisor, programs, ["signer-k3s", "signer-talos"], controllers=False)
    yield started
    for server in started:
        server.stop()


def configuration_of_talos(folder, keys_of_k3s):
    """The section `cluster` of a control plane. A worker has to accept the same patch."""
    (folder / "issuer.yaml").write_text(json.dumps(signing_key.patch(signer_of({}).flags)))
    home = Home(folder)
    plan = replace(home.plan, target=replace(home.plan.target, facts={**home.plan.target.facts, "talos": PROPOSED_TALOS}))
    talos = Talos(
        RealRun(), RealClock(), plan, talosctl=[str(find("talosctl"))], credentials=folder / "private", backup=None, snapshots=folder,
        read_on_k3s=lambda _machine, _line: keys_of_k3s,
    )  # fmt: skip
    source = {KEY_OF_K3S: {"machine": "attic@192.0.2.1", "path": "/service.key"}}
    talos.send(Change(MakeSecrets().ref(home.context()), None, {}, source), Observation(None), "1")
    setup = Setup.of(plan.nodes["metal2"], plan, address="192.168.0.12/24", mac="bc:24:11:00:00:02", disk="/dev/sda")
    setup = replace(setup, installer="", patches=(str(folder / "issuer.yaml"),))
    assert [talos.refusal_of(replace(setup, role=role)) for role in ("controlplane", "worker")] == ["", ""]
    return documents(talos.configuration(setup))[0]["cluster"]


def kubectl(server, *words):
    return subprocess.run([find("kubectl"), f"--kubeconfig={server.kubeconfig}", *words], capture_output=True, text=True, check=False)


def published(server):
    with closing(Kube("target", KubeContext(str(server.kubeconfig), server.name), RealTransport(), RealClock())) as kube:
        return kube.token_issuer()


def decoded(part):
    return base64.urlsafe_b64decode(part + "=" * (-len(part) % 4))


def test_token_of_talos_is_verified_by_the_public_key_of_k3s(servers, tmp_path):
    """K3s has rotated its key, so its file has two."""
    k3s, talos = servers
    current, earlier = (private_key(rsa.generate_private_key(65537, 2048)) for _ in range(2))
    k3s.sign_with(current + earlier, signer_of({}).flags)
    assert not published(talos)["keys"] <= published(k3s)["keys"]

    cluster = configuration_of_talos(tmp_path, current + earlier)
    talos.sign_with(base64.b64decode(cluster["serviceAccount"]["key"]).decode(), cluster["apiServer"]["extraArgs"])
    assert (published(talos)["issuer"], published(talos)["keys"] < published(k3s)["keys"]) == (ISSUER, True)

    tokens = {}
    for server in servers:
        kubectl(server, "create", "serviceaccount", "uploads")
        tokens[server] = kubectl(server, "create", "token", "uploads").stdout.strip()
    header, claims, signature = kubectl(talos, "create", "token", "uploads", f"--audience={CLOUD}").stdout.strip().split(".")
    keys = json.loads(kubectl(k3s, "get", "--raw", "/openid/v1/jwks").stdout)["keys"]
    (key,) = (key for key in keys if key["kid"] == json.loads(decoded(header))["kid"])
    public = rsa.RSAPublicNumbers(int.from_bytes(decoded(key["e"])), int.from_bytes(decoded(key["n"]))).public_key()
    public.verify(decoded(signature), f"{header}.{claims}".encode(), padding.PKCS1v15(), hashes.SHA256())
    assert [json.loads(decoded(claims))[name] for name in ("iss", "sub")] == [ISSUER, "system:serviceaccount:default:uploads"]

    # A stored token names the UID of its ServiceAccount, so the same key does not let it in.
    accepted = [kubectl(talos, f"--token={tokens[server]}", "auth", "whoami").returncode == 0 for server in servers]
    assert accepted == [False, True]
