"""Types the commands that change nothing, such as `init` and `preflight`, in a home that is loaded from manifests.

The clusters are those of `loaded_cluster.py`. Over ssh, the machines answer as PCs of the lab. Each host name and each port answers.
"""

import io
import json
import os
import re
from contextlib import redirect_stderr, redirect_stdout
from functools import cached_property
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from portkey_migrate.commands.cli.main import main
from portkey_migrate.commands.session import connections
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.core.model.answers import WAITS
from portkey_migrate.core.model.versions import PROPOSED_TALOS
from portkey_migrate.core.ports import CommandResult, HttpReply, PortReply
from portkey_migrate.lab.commands.catalog import COMMANDS
from portkey_migrate.lab.machines.machine import ssh_target
from portkey_migrate.lab.worlds import catalog
from portkey_migrate.lab.worlds.builder import build_world
from portkey_migrate.systems.kube.http_client import HttpClient
from tests.support.fake_clock import FakeClock
from tests.support.homes import answer
from tests.support.loaded_cluster import LoadedCluster
from tests.support.manifests import manifest

TALOS = "192.0.2.50"
_ANSWERS = {"vip": "192.0.2.99", "gateway": "192.0.2.1", "nameserver": "192.0.2.1"}


class Printed(NamedTuple):
    code: int
    out: str
    err: str

    @property
    def text(self):
        """All output as one line."""
        return " ".join(f"{self.out} {self.err}".split())


class _Network:
    def resolve(self, host):
        return [host] if host[0].isdigit() else []

    def fetch(self, *_):
        return HttpReply(200, {}, b"a page")

    def try_port(self, *_):
        return PortReply(WAITS)

    def get(self, *_):
        return HttpReply(0, {}, b"", error="this home has no internet")


def fresh_talos():
    """The objects of a Talos on which nothing is installed."""
    room = {"cpu": "8", "memory": "32Gi", "pods": "110"}
    status = {
        "addresses": [{"type": "InternalIP", "address": TALOS}],
        "allocatable": room,
        "capacity": room,
        "conditions": [{"type": "Ready", "status": "True"}],
        "nodeInfo": {"architecture": "amd64", "kubeletVersion": "v1.34.3", "osImage": f"Talos ({PROPOSED_TALOS})"},
    }
    return [manifest("Node//shed", labels={"kubernetes.io/hostname": "shed", "kubernetes.io/arch": "amd64"}, status=status)]


class LoadedHome:
    def __init__(self, folder, monkeypatch, on_k3s, on_talos=()):
        self.folder = folder / "home"
        self.folder.mkdir()
        self.k3s = LoadedCluster("k3s", on_k3s)
        self.talos = LoadedCluster("talos", on_talos) if on_talos else None
        self.network = _Network()
        #: Gets the name of a machine and a line for its shell. Returns its output, a `CommandResult`, or None for the answer of the lab.
        self.ssh = lambda _machine, _line: None
        (folder / "kubeconfig").write_text(_kubeconfig({"k3s": _address(self.k3s.all("Node")[0]), "talos": TALOS}))
        (folder / "kubeconfig").chmod(0o600)
        monkeypatch.setenv("KUBECONFIG", str(folder / "kubeconfig"))
        monkeypatch.chdir(self.folder)
        monkeypatch.setattr(HttpClient, "call", lambda client, *request, **parts: self._call(client.host, *request, **parts))
        monkeypatch.setattr(connections, "RealRun", lambda: self._run)
        monkeypatch.setattr(connections, "RealClock", FakeClock)
        monkeypatch.setattr(connections, "RealTransport", lambda: self.network)
        monkeypatch.setattr(connections, "RealHomeNetwork", lambda: None)

    def migrate(self, *words):
        with redirect_stdout(io.StringIO()) as out, redirect_stderr(io.StringIO()) as err:
            code = main(words)
        crash = Path(os.environ["XDG_STATE_HOME"], "portkey-migrate", "unexpected.log")
        assert not crash.exists(), crash.read_text()
        return Printed(code, out.getvalue(), err.getvalue())

    def init(self, *options, all_at_once=False, decides=True):
        """Writes the plan, and returns the first screen as one line."""
        printed = self.migrate(
            "init", *options, *(["--strategy", "all-at-once"] if all_at_once else []), *(["--target-context", "talos"] if self.talos else [])
        )
        assert printed.code == 0, printed.text
        if decides:
            self.decide()
        return printed.text

    def decide(self, **answers):
        """Answers each `decide:`: by its key, else with the first choice or a value that fits."""
        for file in self.folder.glob("phases/*.yaml"):
            text = file.read_text()
            for key, value in (_ANSWERS | answers).items():
                text = re.sub(rf"\b{key}: \{{ decide: .*?[]\"] \}}", f"{key}: {value}", text)
            for name, machine in self.world.machines.machines.items():
                text = re.sub(rf"(?m)(^  {name}:(?:.*\n   )*?.*mac: )\{{ decide: .*?\" \}}", rf'\1"{machine.mac}"', text)
            file.write_text(text)
        answer(self.folder)

    @property
    def plan(self):
        return load_plan(self.folder)

    @property
    def order(self):
        """The subjects of the plan, such as `task/install-cilium`, each time that it advances them."""
        subjects = []
        for phase in self.plan.phases:
            for row in phase.items:
                subjects += [item.subject for item in row]
        return subjects

    def read(self, path):
        return (self.folder / path).read_text()

    def edit(self, path, old, new):
        assert old in self.read(path)
        (self.folder / path).write_text(self.read(path).replace(old, new))

    def preflight(self, *subject):
        """The checks, as `-o json` lists them."""
        printed = self.migrate("preflight", *subject, "-o", "json")
        assert '"checks"' in printed.out, printed.text
        return json.loads(printed.out)["checks"]

    def findings(self, *subject):
        """The verdict of each check of `preflight` that does not pass, by subject and id."""
        return {(check["subject"], check["check"]): check["verdict"] for check in self.preflight(*subject) if check["verdict"] not in ("ok", "skip")}

    @cached_property
    def world(self):
        """The lab whose machines answer over ssh."""
        facts = catalog.facts("solo")
        nodes = {node["metadata"]["name"]: _in_the_lab(node) for node in self.k3s.all("Node")}
        clusters = {**facts["clusters"], "source": {**facts["clusters"]["source"], "nodes": nodes}}
        world = build_world({**facts, "clusters": clusters, "apps": {}}, 1)
        world.talos.version = PROPOSED_TALOS
        return world

    def _call(self, server, method, path, *, query=None, body=None, headers=None, **_):
        cluster = self.talos if urlsplit(server).hostname == TALOS else self.k3s
        return cluster.call(method, path, query or {}, body or {}, headers or {})

    def _run(self, argv, _timeout, stdin="", *_):
        if "list_files" in argv:  # no container has written a file
            return CommandResult(0, "listed\n", "")
        if argv[0] == "ssh":
            destination, line = ssh_target(argv)
            own = self.ssh(self.world.machines.at(destination.rpartition("@")[2]).name, line)
            if own is not None:
                return CommandResult(0, own, "") if isinstance(own, str) else own
        result = COMMANDS[argv[0]][0](self.world, argv, stdin)
        return CommandResult(result["code"], result["stdout"], result["stderr"])


def _address(node):
    return node["status"]["addresses"][0]["address"]


def _in_the_lab(node):
    return {"ip": _address(node), "cpu": "4", "memory": "8192Mi", "agent": "node-role.kubernetes.io/control-plane" not in node["metadata"]["labels"]}


def _kubeconfig(addresses):
    content = {
        "current-context": "k3s",
        "contexts": [{"name": name, "context": {"cluster": name, "user": "owner"}} for name in addresses],
        "clusters": [{"name": name, "cluster": {"server": f"https://{address}:6443"}} for name, address in addresses.items()],
        "users": [{"name": "owner", "user": {"token": "a-token"}}],
    }
    return json.dumps(content)
