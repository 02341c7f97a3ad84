"""What a K3s machine has and Talos needs too, through a real sshd, shell and sudo."""

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Cluster, MachineSettings, Node, Observation, Plan, Volume
from portkey_migrate.machines.talos.disks import _used_bytes
from portkey_migrate.moves import registry
from portkey_migrate.systems.k3s import hardware
from portkey_migrate.systems.local.real import RealClock, RealRun
from tests.e2e.areas.machines.test_k3s_host import connect, name_of

REGISTRIES = """\
# of the house
mirrors:
  docker.io: {endpoint: ["https://anna:kept-secret@cache.example:5000/v2"]}
  unused.example: {endpoint: ["http://unused.example"]}
  "*":
configs:
  "cache.example:5000": {tls: {insecure_skip_verify: true}}
  own.example:
    auth: {username: anna, password: kept-secret}
"""
PATCH = """\
{kind: RegistryMirrorConfig, name: "*", endpoints: [{url: "https://cache.example:5000"}]}
---
{kind: RegistryTLSConfig, name: "cache.example:5000", insecureSkipVerify: true}
---
machine: {registries: {config: {own.example: {auth: {username: anna, password: kept-secret}}}}}
"""


class K3s:
    """The API of a cluster with one node and one Pod."""

    def __init__(self, machine):
        metadata = {"name": machine.name, "labels": {"node-role.kubernetes.io/control-plane": "true"}}
        node = {"metadata": metadata, "status": {"addresses": [{"type": "InternalIP", "address": machine.address}]}}
        pod = {"metadata": {"name": "blog"}, "spec": {"containers": [{"image": "nginx"}, {"image": "own.example/blog:1"}]}}
        self.objects = {"Node": [node], "Pod": [pod]}

    def read(self, ref):
        return Observation(self.objects.get(ref.kind, [None])[0])

    def list(self, kind, _namespace=""):
        return self.objects.get(kind, []), ""


@pytest.fixture(params=[("root",), ("admin", "sudo")], ids=" with ".join)
def context(request, k3s_host, tmp_path):
    node = Node(k3s_host.machine.name, 0, "controlplane", machine=MachineSettings(patches=("patch.yaml",)))
    plan = Plan("home", "UTC", Cluster("k3s"), Cluster("talos"), {node.name: node}, {}, {}, (), {}, "", str(tmp_path))
    systems = {"source": K3s(k3s_host.machine), "hosts": connect(k3s_host, tmp_path, *request.param)}
    return Context("K3s", "", RealClock(), systems, None, RealRun(), migration=NothingBegun(), plan=plan)


def write(host, path, text):
    """As an editor of Windows saves it, and only for root."""
    file = host.path(path)
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text, encoding="utf-8-sig", newline="\r\n")
    file.chmod(0o600)


def test_registries(context, k3s_host, tmp_path):
    check = registry.check_by_id("talos-gets-the-registries").run
    assert check(context).verdict == "ok"
    write(k3s_host, "/etc/rancher/k3s/registries.yaml", REGISTRIES)
    result = check(context)
    needed = ["RegistryMirrorConfig named docker.io", "RegistryTLSConfig named cache.example:5000", "RegistryAuthConfig named own.example"]
    assert (result.verdict, [part.partition(" needs a ")[2] for part in result.message.split("; ")]) == ("block", needed)
    assert "kept-secret" not in repr(result)
    (tmp_path / "patch.yaml").write_text(PATCH)
    assert check(context).verdict == "ok"


def test_broken_registries_in_another_place_are_not_quoted(context, k3s_host):
    write(k3s_host, "/etc/rancher/k3s/config.yaml", "private-registry: /etc/mirrors\n")
    write(k3s_host, "/etc/mirrors", "password: 'kept-secret")
    with pytest.raises(Blocked, match="/etc/mirrors") as error:
        registry.check_by_id("talos-gets-the-registries").run(context)
    assert "kept-secret" not in f"{error.value} {error.value.why} {error.value.__context__}"


def test_time_servers_are_read_from_each_program(context, k3s_host):
    assert hardware.read(context, name_of(k3s_host)).time_servers == ()
    write(k3s_host, "/etc/systemd/timesyncd.conf.d/own.conf", "[Time]\n#NTP=old.example\nNTP = a.example b.example\n")
    write(k3s_host, "/etc/chrony/chrony.conf", "pool pool.example iburst\nntsdumpdir /var/lib/chrony\n server a.example # again\n")
    write(k3s_host, "/etc/ntp.conf", "server 127.127.1.0\nserver -4 c.example")
    write(k3s_host, "/run/NetworkManager/devices/2", "dhcp4.requested_ntp_servers=1\ndhcp4.ntp_servers=192.168.1.1\n")
    assert hardware.read(context, name_of(k3s_host)).time_servers == ("a.example", "b.example", "c.example", "192.168.1.1", "pool.example")


def test_processor_is_read(context, k3s_host):
    context.node = context.plan.nodes[k3s_host.machine.name]
    assert "is amd64" in registry.check_by_id("machine-firmware-fits").run(context).message


def test_folder_is_measured(context, k3s_host):
    volume = Volume("blog", "blog", "blog", "1Ki", "", folder="/var/anna's files", node=k3s_host.machine.name)
    assert _used_bytes(context, volume) is None
    write(k3s_host, f"{volume.folder}/text", "x" * 2**20)
    assert _used_bytes(context, volume) == pytest.approx(2**20, rel=0.1)
