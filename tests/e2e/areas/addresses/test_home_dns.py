"""The DNS server of the home, and other UDP, at the address of a node of K3s. Talos gives addresses from a pool."""

import json
import re
import socket
import subprocess
import time
from contextlib import ExitStack, contextmanager

import dns.message
import pytest
import yaml

from tests.e2e.case import CASES
from tests.e2e.judge import announced_downtimes
from tests.e2e.operating import PLAN_NAME
from tests.e2e.shared_home import in_home
from tests.e2e.site import load_balancers, platforms
from tests.e2e.site.network import run
from tests.e2e.site.waiting import Repeated, wait_for

K3S = "192.168.1.10"
QUERY = dns.message.make_query("registry.home.arpa", "A").to_wire()
#: Seconds for which a client waits for a reply. A node drops a datagram or passes it on at once, so only a busy computer needs more than one.
PATIENCE = 10.0


class Client:
    """Sends five datagrams a second, each from a new port."""

    def __init__(self, machine, address, port=53):
        self.machine = machine
        self.server = (address, port)
        self.answered = []  # when each was sent
        self.failed = []
        self._open = {}
        self._sender = Repeated(self._send, 0.2)

    def _send(self):
        connection = self.machine.call(socket.socket, type=socket.SOCK_DGRAM)
        connection.setblocking(False)  # noqa: FBT003 (it takes no keyword)
        connection.connect(self.server)  # so a reply from another address does not count
        connection.send(QUERY)
        self._open[connection] = time.time()
        self._collect()

    def _collect(self):
        for connection, sent in list(self._open.items()):
            try:
                connection.recv(4096)
                self.answered.append(sent)
            except OSError as error:
                if isinstance(error, BlockingIOError) and time.time() < sent + PATIENCE:
                    continue
                self.failed.append(sent)
            connection.close()
            del self._open[connection]

    def stop(self):
        self._sender.stop()
        wait_for("the last replies", lambda: self._collect() or not self._open)

    def failures_outside(self, downtimes):
        self.stop()
        print(f"== {self.server}: {len(self.answered)} answered, {len(self.failed)} failed; downtimes {downtimes}")  # noqa: T201 - pytest shows it
        assert self.answered
        return [sent for sent in self.failed if not any(start <= sent <= end for start, end in downtimes)]


def pool_on_talos(case):
    case.cleanups.enter_context(load_balancers.running({case.target: ("192.168.1.64/29", "192.168.1.64")}))


@pytest.fixture
def stack(case):
    """It ends before the case does."""
    with ExitStack() as stack:
        yield stack


def start_client(stack, machine, address, port=53):
    client = Client(machine, address, port)
    stack.callback(client.stop)
    return client


def use_name_server(case, stack, address):
    """The operator's computer and all nodes read this file."""
    file = case.site.computer.folder / "resolv.conf"
    stack.callback(file.write_text, file.read_text())
    file.write_text(f"nameserver {address}\n")
    wait_for("the DNS server", lambda: socket.gethostbyname("registry.home.arpa"))


@contextmanager
def firewall(case, chain):
    """The machine of K3s drops UDP for node ports: with PREROUTING for its own, and with POSTROUTING for those of Talos."""
    iptables = (*case.source.machine.enter, "iptables", "--wait", "-t", "mangle")
    address = K3S if chain == "PREROUTING" else case.target.machine.address
    rule = (chain, "-d", address, "-p", "udp", "--dport", "30000:32767", "-j", "DROP")
    run(*iptables, "--insert", *rule)
    try:
        yield
    finally:
        run(*iptables, "--delete", *rule)


def service(cluster, name):
    return cluster.get("/api/v1/namespaces/{}/services/{}".format(*name.split("/")))


def shared_address(case, *services):
    (address,) = {tuple(platforms.addresses_of(service(case.target, name))) for name in services}
    return address[0]


def agree(question):
    return PLAN_NAME if question.endswith("to confirm:") else "y"


def refuse_a_name_for_the_api_server(case):
    """Ends with the lines of the refusal in the kubeconfig."""
    case.site.set_address("kubernetes.default.svc", K3S)
    file = case.home / "kubeconfig"
    configuration = yaml.safe_load(case.source.kubeconfig.read_text().replace(K3S, "kubernetes.default.svc"))
    file.write_text(yaml.safe_dump(configuration))
    file.chmod(0o600)
    case.environment["KUBECONFIG"] = f"{file}:{case.target.kubeconfig}"
    case.settings.write_text(case.settings.read_text().replace(str(case.source.kubeconfig), str(file)))
    refusal = case.migrate("advance app dnsmasq -y", status=3)
    assert "move-works-without-the-app" in refusal
    configuration["clusters"][0]["cluster"] |= dict(re.findall(r" (server|tls-server-name): (\S+)", refusal))
    file.write_text(yaml.safe_dump(configuration))


def test_dns_of_the_home_fails_only_within_its_downtimes(case, stack, guest):
    pool_on_talos(case)
    services = ("dnsmasq/dns-tcp", "dnsmasq/dns-udp")
    case.source.kubectl("apply", f"--filename={CASES / 'apps' / 'dnsmasq.yaml'}")
    case.source.wait_for_workloads("dnsmasq")
    case.site.set_address("example.com", "192.168.1.1")
    use_name_server(case, stack, K3S)
    own_ports = service(case.source, services[1])["spec"]["ports"]
    clients = [start_client(stack, machine, K3S) for machine in (guest, case.source.machine, case.target.machine)]
    case.init(trials=True)
    refuse_a_name_for_the_api_server(case)
    assert case.accept_losses(case.migrate("advance app dnsmasq -y", status=3)) == ["app/dnsmasq:client-address"]
    case.use_printed_roles()

    case.migrate("advance app dnsmasq --to prepared -y")
    on_talos = shared_address(case, *services)
    clients.append(start_client(stack, guest, on_talos))
    assert on_talos in case.migrate("advance app dnsmasq --to committed -y")
    assert "out of date" not in case.migrate("guard")
    output = case.migrate("rollback app dnsmasq", answer=agree)
    assert "cannot resolve names during the downtime" in output
    assert "turned away" not in output
    spec = service(case.source, services[1])["spec"]
    assert spec["ports"] == own_ports
    assert spec["externalTrafficPolicy"] == "Local"
    case.migrate("advance app dnsmasq --to committed -y")
    assert shared_address(case, *services) == on_talos
    downtimes = announced_downtimes(case.json("history"))["dnsmasq"]
    assert [client.failures_outside(downtimes) for client in clients] == [[]] * len(clients)

    by_its_tag = {"name": "dnsmasq", "image": "registry.home.arpa:5000/dnsmasq:latest", "imagePullPolicy": "IfNotPresent"}
    change = {"spec": {"strategy": {"type": "Recreate", "rollingUpdate": None}, "template": {"spec": {"containers": [by_its_tag]}}}}
    case.target.kubectl("patch", "deployment/dnsmasq", "--namespace=dnsmasq", f"--patch={json.dumps(change)}")
    case.target.kubectl("rollout", "status", "deployment/dnsmasq", "--namespace=dnsmasq", "--timeout=200s")

    case.source.kubectl("delete", "endpointslice/dns-udp-pm-udp", "--namespace=dnsmasq")
    assert f"{K3S} answers no DNS query" in case.migrate("guard", status=None)
    case.migrate("refresh -y")
    case.migrate("guard")

    assert f"hand out {on_talos} as the DNS server" in case.migrate("finish", status=3, answer=agree)
    use_name_server(case, stack, on_talos)
    case.migrate("finish", answer=agree)
    wait_for("the end of all that is temporary", lambda: case.target.objects_of_migrate() == ["ClusterRole /portkey-migrate"])
    assert service(case.target, services[1])["spec"]["ports"] == own_ports
    assert socket.gethostbyname("registry.home.arpa")


def guard_with_a_silent_resolver(case):
    began = time.time()
    with firewall(case, "POSTROUTING"), case.start("guard", stdout=subprocess.PIPE) as guard:
        title = guard.stdout.readline()
        silence = time.time() - began
        text = " ".join(guard.stdout.read().split())
    print(f"== first line after {silence:.0f} of {time.time() - began:.0f} s: {title}{text}")  # noqa: T201 - pytest shows it
    assert guard.returncode == 9
    assert title == "DNS names no longer resolve since the move of adfree.\n"
    assert f"{K3S} answers no DNS query" in text
    case.migrate("guard")


def test_dns_server_with_a_web_page_is_not_the_first_app_and_guard_notices_a_lost_name(case, stack, guest):
    pool_on_talos(case)
    case.deploy("dns-server-of-the-house.yaml", "notes.yaml")
    case.stop_users()  # they would miss their names in the downtime
    use_name_server(case, stack, K3S)
    client = start_client(stack, guest, K3S)
    case.init()
    phases = "".join(file.read_text() for file in sorted((case.folder / "phases").glob("[0-9]*")))
    assert re.search(r"app: (\w+)", phases)[1] == "notes"
    with firewall(case, "PREROUTING"):
        assert "dns-is-recorded" in case.migrate("advance app adfree --to committed -y", status=3)
    with firewall(case, "POSTROUTING"):
        assert "dns-server-answers" in case.migrate("advance app adfree --to committed -y", status=6)
    assert case.served_by("http://adfree.home.arpa/") == "attic"
    case.migrate("advance app adfree --to committed -y")
    assert case.served_by("http://adfree.home.arpa/") == "cellar"

    assert client.failures_outside(announced_downtimes(case.json("history"))["adfree"]) == []
    guard_with_a_silent_resolver(case)
    client = start_client(stack, guest, K3S)

    hosts = case.site.computer.folder / "hosts"
    hosts.write_text(hosts.read_text().replace("notes.home.arpa", "gone.home.arpa"))
    wait_for("the end of the name", lambda: case.served_by("http://notes.home.arpa/") is None)
    assert "no longer returns an IP address for notes.home.arpa" in case.migrate("guard", status=None)
    case.site.set_address("notes.home.arpa", K3S)

    case.migrate("rollback app adfree -y")
    assert case.served_by("http://adfree.home.arpa/") == "attic"
    assert client.failures_outside(announced_downtimes(case.json("history"))["adfree"]) == []


@pytest.mark.begins_home
@in_home("pool", pool_on_talos, "dns-server-with-two-services.yaml", "udp-without-data.yaml")
def test_services_share_an_address_and_a_client_with_one_port_follows_as_a_vpn_does(case, stack, guest):
    """At its end, no app of the home may forward UDP."""
    ports = {"filter": 53, "lobby": 7777}
    case.accept_losses("- app/filter:unchecked-dns")  # it answers with the name of its node
    for app in ports:
        case.migrate(f"advance app {app} --to prepared -y")
    on_talos = shared_address(case, "filter/filter-tcp", "filter/filter-udp", "lobby/lobby")
    for app, port in ports.items():
        clients = [start_client(stack, guest, address, port) for address in (K3S, on_talos)]
        tunnels = [stack.enter_context(guest.call(socket.socket, type=socket.SOCK_DGRAM)) for _ in clients]
        for tunnel, client in zip(tunnels, clients, strict=True):
            tunnel.settimeout(1)
            tunnel.connect(client.server)
        replies = {}
        for tunnel in tunnels:
            stack.callback(Repeated(lambda one=tunnel, to=replies: one.send(b"?") and to.update({one: one.recv(99)}), 0.2).stop)
        for command, node in ((f"advance app {app} --to committed", b"cellar"), (f"rollback app {app}", b"attic")):
            case.migrate(f"{command} -y")
            wait_for(f"both tunnels to reach {node}", lambda node=node, got=replies: list(got.values()) == [node, node], 25)
        downtimes = announced_downtimes(case.json("history"))[app]
        assert [client.failures_outside(downtimes) for client in clients] == [[], []]
    assert case.faults() == []
    for app in ports:
        case.migrate(f"rollback app {app} --to planned -y")
    for cluster in case.clusters:
        assert not re.findall(r"\S*(?:pm-udp|pm-forwarded)\S*", cluster.kubectl("get", "services,endpointslices", "-A", "--output=yaml"))
    wait_for("the end of the namespaces", lambda: "Terminating" not in case.target.kubectl("get", "namespaces"))


def app_without_node_ports(case):
    manifest = (CASES / "udp-without-data.yaml").read_text().replace("lobby", "arena").replace("7777", "7778").replace("7780", "7781")
    namespace, deployment, arena = yaml.safe_load_all(manifest)
    deployment["spec"]["template"]["spec"]["containers"][0]["ports"] = [{"containerPort": 8080, "hostPort": 7790}]
    arena["spec"]["allocateLoadBalancerNodePorts"] = False
    case.source.kubectl("apply", "--filename=-", stdin=yaml.safe_dump_all([namespace, deployment, arena]))


@in_home("pool", pool_on_talos, app_without_node_ports, users=False, decisions={"arena": {"method": "singleton"}})
def test_what_cannot_be_forwarded_blocks_until_the_plan_accepts_it(case):
    assert set(case.blocking_checks("app arena")) == {"app-needs-no-host-port", "app-needs-no-udp-relay"}
    assert sorted(case.accept_losses(case.last_output)) == ["app/arena:host-ports", "app/arena:udp-clients"]
    for command in ("advance app arena --to protected", "rollback app arena"):
        assert f"K3s no longer answers UDP at {K3S}:7778" in case.migrate(command, answer=agree)
