"""Homes with several machines, described by a few numbers."""

from dataclasses import dataclass

from portkey_migrate.commands.report.obstacles import sentence
from portkey_migrate.inspection.assignment.assignment import assign
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.moves.order.needs import Needs
from portkey_migrate.moves.order.proof import follow
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.contents import Contents
from portkey_migrate.planning.order.obstacles import obstacles_of
from tests.support.homes import answer, load, write
from tests.support.manifests import claim, manifest, of_kustomization, website

HOSTNAME, GPU = "kubernetes.io/hostname", "home.example/gpu"


@dataclass(frozen=True)
class Machine:
    name: str
    is_server: bool = False
    memory: float = 8  # GiB
    cpu: float = 4
    disk: float = 200  # GiB
    has_gpu: bool = False
    is_tainted: bool = False
    is_cordoned: bool = False

    def manifests(self):
        labels = {HOSTNAME: self.name} | dict.fromkeys([GPU] * self.has_gpu + ["node-role.kubernetes.io/control-plane"] * self.is_server, "true")
        status = {
            "allocatable": {"cpu": str(self.cpu), "memory": f"{self.memory}Gi", "pods": "110", "ephemeral-storage": f"{self.disk}Gi"},
            "capacity": {"ephemeral-storage": f"{self.disk}Gi"},
            "addresses": [{"type": "InternalIP", "address": "192.168.1.10"}],
            "conditions": [{"type": "Ready", "status": "True"}],
        }
        taints = [{"key": "CriticalAddonsOnly", "effect": "NoSchedule"}] * self.is_tainted
        return [manifest(f"Node//{self.name}", {"taints": taints, "unschedulable": self.is_cordoned}, labels=labels, status=status)]


@dataclass(frozen=True)
class App:
    name: str
    memory: float = 0.125  # GiB, of each Pod
    replicas: int = 1
    cpu: float = 0
    data_on: str = ""
    size: float = 1  # GiB
    needs_gpu: bool = False
    kustomization: str = ""
    pods: dict | None = None

    def manifests(self):
        pods = {"nodeSelector": {GPU: "true"} if self.needs_gpu else {}, **(self.pods or {})}
        deployer = of_kustomization(self.kustomization) if self.kustomization else {}
        found = website(self.name, self.name, claims=["data"] * bool(self.data_on), pods=pods, spec={"replicas": self.replicas}, **deployer)
        template = found[0]["spec"]["template"]["spec"]
        template["containers"][0]["resources"] = {"requests": {"memory": f"{self.memory}Gi", "cpu": str(self.cpu)}}
        if self.data_on:
            only = {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [self.data_on]}]}]}}
            found += claim(self.name, "data", local={"path": "/data"}, nodeAffinity=only, capacity={"storage": f"{self.size}Gi"})
            found.append(manifest(f"Pod/{self.name}/{self.name}", {**template, "nodeName": self.data_on}, owner=found[0], labels={"app": self.name}))
        return found


class Planned:
    """A home, and the plan of `migrate init` with the first answer to each question."""

    def __init__(self, folder, *parts, all_at_once=False):
        self.objects = ClusterObjects.from_manifests(found for part in parts for found in ([part] if isinstance(part, dict) else part.manifests()))
        self.home = Home("home", "UTC", Contents.of(self.objects), all_at_once=all_at_once)
        self.written = (write(self.home, folder) / "phases" / "migration.yaml").read_text()
        self.obstacles = " ".join(sentence(*obstacle) for obstacle in obstacles_of(self.home.order, "kubectl"))
        answer(folder)
        self.folder, self.plan = folder, load(folder)

    def rewrite(self, rows):
        """Replaces all phases with one."""
        for file in self.folder.glob("phases/[0-9]*"):
            file.unlink()
        (self.folder / "phases" / "1-all.yaml").write_text(f"goal: Talos runs\ndo: {rows}\n")
        self.plan = load(self.folder)
        return self

    def proof(self, **known):
        return follow(Needs(assign(self.objects, self.plan), self.plan, **known), lambda *_: False)

    @property
    def rows(self):
        return [[(*item.subject.split("/"), item.to) for item in row] for phase in self.plan.phases for row in phase.items]

    @property
    def order(self):
        """The machines and the apps, as they begin."""
        return [*dict.fromkeys(name for row in self.rows for kind, name, _ in row if kind != "task")]

    @property
    def soaks(self):
        return sum(row[0][2] == "committed" for row in self.rows)

    @property
    def control_planes(self):
        return [name for name, node in self.plan.nodes.items() if node.becomes == "controlplane"]

    @property
    def lines_to_paste(self):
        return "\n".join("\n".join(fix.to_copy for fix in obstacle.fixes) for obstacle in obstacles_of(self.home.order, "kubectl"))
