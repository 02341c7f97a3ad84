"""The certificates that Traefik has ordered reach Talos, and the newer one of two wins."""

import base64
import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from itertools import takewhile
from types import SimpleNamespace

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from portkey_migrate.core.cluster.programs import running_programs
from portkey_migrate.core.errors import SendRefused
from portkey_migrate.core.items import Check, Confirm
from portkey_migrate.core.model import Change, Observation, Task
from portkey_migrate.core.model.answers import CLOSED, WAITS
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import COPY_TRAEFIK_CERTIFICATES, CopiedObjects
from portkey_migrate.core.ports import CommandResult, PortReply
from portkey_migrate.moves import kinds
from portkey_migrate.moves.methods import METHODS
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.systems.local.certificate_details import details_of
from portkey_migrate.traffic.acme import stores
from portkey_migrate.traffic.acme.resolvers import traefiks_among
from portkey_migrate.traffic.acme.task import CERTIFICATES_TASK, CopyCertificates
from tests.support.manifests import manifest, workload
from tests.support.two_clusters import TwoClusters, balanced

NOW = datetime(2026, 6, 1, tzinfo=UTC)
NAME, FILE = "shop.example.org", "/data/acme.json"
STEP = CopyCertificates("Deployment", "edge", "traefik")
TASK = Task(COPY_TRAEFIK_CERTIFICATES, COPY_TRAEFIK_CERTIFICATES)
SIGNER = ec.generate_private_key(ec.SECP256R1())


def certificate(name, days):
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "authority")])
    unsigned = x509.CertificateBuilder(subject, subject, SIGNER.public_key(), 1, NOW - timedelta(days=90), NOW + timedelta(days=days))
    return unsigned.add_extension(x509.SubjectAlternativeName([x509.DNSName(name)]), critical=False).sign(SIGNER, hashes.SHA256())


def resolver(account, days):
    """`days`: for each name, how long its certificate is still valid."""
    entries = []
    for name, left in days.items():
        pem = certificate(name, left).public_bytes(serialization.Encoding.PEM)
        entries.append({"domain": {"main": name}, "certificate": base64.b64encode(pem).decode(), "key": f"key-{account}-{name}", "Store": "default"})
    return {"le": {"Account": {"PrivateKey": account}, "Certificates": entries or None}}


def traefik(resolver_name="le"):
    pods = {"containers": [{"name": "main", "image": "traefik:v3.7.1", "args": [f"--certificatesresolvers.{resolver_name}.acme.storage={FILE}"]}]}
    deployment = workload("Deployment/edge/traefik", pods=pods)
    deployment["spec"]["replicas"] = 1
    owner = {"kind": "ReplicaSet", "name": "traefik-5d", "controller": True}
    pod = manifest("Pod/edge/traefik-5d-x", pods, labels={"app": "traefik", "pod-template-hash": "5d"})
    pod["metadata"]["ownerReferences"] = [owner]
    pod["status"] = {"conditions": [{"type": "Ready", "status": "True"}]}
    return [deployment, pod, balanced("edge", "traefik", "192.0.2.130", ports=[{"port": 443}])]


class Home:
    """Two Traefiks. That of Talos presents what its file had at its last restart."""

    def __init__(self, on_k3s, on_talos, resolver_of_talos="le"):
        self.clusters = TwoClusters(traefik(), traefik(resolver_of_talos))
        for side, system in self.clusters.systems.items():
            system.kubectl = lambda side=side: ("kubectl", "--context", side)
        self.files = {"source": json.dumps(on_k3s), "target": json.dumps(on_talos)}
        self.loaded = on_talos
        self.commands = []
        self.failure = None
        self.reads_its_file = True
        self.is_reachable = True
        self.seconds = 0.0

    def run(self, words, _timeout, stdin=""):
        self.commands.append(words)
        if self.failure is not None:
            return self.failure
        if not stdin:
            return CommandResult(0, f"{self.files[words[2]]}end of the file\n", "")
        self.files["target"] = stdin
        self.loaded = json.loads(stdin) if self.reads_its_file else {}
        return CommandResult(137, "written\n", "")

    def try_port(self, _address, _port, name, *_):
        if not self.is_reachable:
            return PortReply(CLOSED)
        entries = [entry for entry in self.loaded.get("le", {}).get("Certificates") or () if entry["domain"]["main"] == name]
        found = x509.load_pem_x509_certificate(base64.b64decode(entries[0]["certificate"])) if entries else certificate("traefik.default", 1)
        return PortReply(WAITS, "", details_of(found.public_bytes(serialization.Encoding.DER)))

    def context(self):
        ports = SimpleNamespace(run=self.run, transport=self, tasks=SimpleNamespace(run_all=lambda jobs: [job() for _, job in jobs]))
        clock = SimpleNamespace(now=lambda: NOW, monotonic=lambda: self.seconds)
        plan = replace(self.clusters.plan, tasks={TASK.name: TASK})
        return replace(self.clusters.context(), clock=clock, runner=self.run, ports=ports, plan=plan, task=TASK)

    def copy(self):
        change = Change(STEP.ref(self.context()), {stores.IS_CURRENT: False}, {stores.IS_CURRENT: True})
        stores.Stores(self.context).send(change, Observation(None), "1")
        return change

    def check(self, name):
        return check_by_id(name).run(self.context())

    def keys_of_talos(self):
        found = json.loads(self.files["target"])["le"]
        return found["Account"]["PrivateKey"], sorted(entry["key"] for entry in found["Certificates"])


@pytest.mark.parametrize(
    ("container", "file", "expected"),
    [
        ({"args": ["--certificatesResolvers.LE.acme.storage=/a.json", "--certificatesresolvers.le.acme.email=a@b"]}, "", {"le": "/a.json"}),
        ({"args": ["--certificatesresolvers.le.acme.storage", "/a.json"]}, "", {"le": "/a.json"}),
        ({"args": ["--certificatesresolvers.le.acme.tlschallenge"]}, "", {"le": "acme.json"}),
        ({"env": [{"name": "TRAEFIK_CERTIFICATESRESOLVERS_LE_ACME_STORAGE", "value": "/a.json"}]}, "", {"le": "/a.json"}),
        ({}, "certificatesResolvers:\n  le:\n    acme: {storage: /a.json}\n", {"le": "/a.json"}),
        ({}, '[certificatesResolvers.le.acme]\nstorage = "/a.json"\n', {"le": "/a.json"}),
        ({"args": ["--certificatesresolvers.vpn.tailscale=true", "--entrypoints.websecure.http.tls.certresolver=vpn"]}, "", None),
    ],
)
def test_resolvers_are_found_in_each_form_of_the_configuration(container, file, expected):
    container = {"name": "main", "image": "rancher/mirrored-library-traefik:3.6.12", "volumeMounts": [{"name": "settings"}], **container}
    pods = {"containers": [container], "volumes": [{"name": "settings", "configMap": {"name": "settings"}}]}
    found = traefiks_among([(ObjectKey("Deployment", "edge", "traefik"), running_programs(pods, lambda *_: {"traefik.conf": file}))])
    assert [one.files for one in found] == ([expected] if expected else [])


def test_new_traefik_gets_the_account_and_the_valid_certificates_without_a_key_in_a_command():
    home = Home(resolver("k3s", {NAME: 60, "gone.example.org": -1}), resolver("talos", {}))
    assert home.check("traefik-certificates-are-current").fix == "migrate advance task copy-traefik-certificates"
    result = STEP.verify(home.copy(), home.context())
    assert (result.verdict, result.message) == ("ok", "edge/traefik serves 1 certificate from K3s")
    assert home.keys_of_talos() == ("k3s", [f"key-k3s-{NAME}"])
    assert "key-k3s" not in str(home.commands)
    assert home.check("traefik-certificates-are-current").verdict == "ok"


def test_talos_keeps_what_it_has_ordered_and_gets_what_k3s_has_renewed():
    home = Home(resolver("k3s", {NAME: 89, "b.example.org": 20}), resolver("talos", {NAME: 29, "b.example.org": 80, "c.example.org": 70}))
    assert home.check("traefik-certificates-are-current").message.endswith(f"has for {NAME}")
    home.copy()
    assert home.keys_of_talos() == ("talos", [f"key-k3s-{NAME}", "key-talos-b.example.org", "key-talos-c.example.org"])


def test_file_that_traefik_does_not_read_is_no_success():
    home = Home(resolver("k3s", {NAME: 60}), {})
    home.reads_its_file = False
    change = home.copy()
    result = STEP.verify(change, home.context())
    assert (result.verdict, "logs deployment/traefik" in result.fix) == ("not-yet", True)
    assert stores.Stores(home.context).read(change.ref).object == {stores.IS_CURRENT: False}


def test_certificate_that_this_computer_cannot_ask_for_is_not_called_served():
    home = Home(resolver("k3s", {NAME: 60}), {})
    home.is_reachable = False
    change, context = home.copy(), home.context()
    assert STEP.verify(change, context).verdict == "not-yet"
    home.seconds = 60.0
    result = STEP.verify(change, context)
    assert (result.verdict, "was not seen to serve it" in result.message) == ("warn", True)


@pytest.mark.parametrize(
    ("failure", "words"),
    [
        (CommandResult(1, "", 'exec: "sh": executable file not found'), "executable file not found"),
        (CommandResult(0, '{"le": {"Account": {"PrivateKey": "canary', ""), "the output is incomplete"),
        (CommandResult(0, "canary end of the file\n", ""), "not in the format"),
    ],
)
def test_file_that_cannot_be_read_is_refused_without_its_content(failure, words):
    home = Home({}, {})
    home.failure = failure
    result = home.check("traefik-certificates-can-move")
    assert (result.verdict, words in result.message, "canary" in result.message) == ("block", True, False)


def test_resolver_that_talos_lacks_is_refused():
    result = Home(resolver("k3s", {NAME: 60}), {}, resolver_of_talos="other").check("traefik-certificates-can-move")
    assert (result.verdict, result.message) == ("block", "no Traefik on Talos takes over the resolver le of edge/traefik")


def test_refused_write_quotes_the_shell():
    home = Home(resolver("k3s", {NAME: 60}), {})
    read = home.run
    home.run = lambda words, timeout, stdin="": CommandResult(1, "", "sh: Read-only file system\n") if stdin else read(words, timeout)
    with pytest.raises(SendRefused, match="Read-only file system"):
        home.copy()


@pytest.mark.parametrize("method", ["names-lead-to-talos", "move-ingress-address"])
def test_users_are_led_to_talos_only_with_current_certificates(method):
    plan = replace(Home({}, {}).clusters.plan, tasks={TASK.name: TASK})
    items = METHODS[method].forward(kinds.by_name("task").entry(plan, method, method, {}, ""), None)["done"]
    assert Check("traefik-certificates-are-current") in takewhile(lambda item: isinstance(item, Check), items)


@pytest.mark.parametrize(("hosts", "asks"), [((), False), ((f"Host//{NAME}",), True)])
def test_restart_is_announced_if_users_reach_talos(hosts, asks):
    items = CERTIFICATES_TASK.forward(TASK, CopiedObjects(("Deployment/edge/traefik", *hosts)))["done"]
    assert (any(isinstance(item, Confirm) and NAME in item.question for item in items), items[-1]) == (asks, STEP)
