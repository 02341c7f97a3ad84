"""A case whose own machines become real Talos machines, with an operator who does to them what `migrate` asks."""

import os
import re
import shutil
from copy import deepcopy
from unittest import mock

from portkey_migrate.core.model.versions import PROPOSED_TALOS
from portkey_migrate.journal.writer import Journal
from portkey_migrate.systems.local.real import RealClock, RealIds
from tests.e2e import programs
from tests.e2e.case import Case
from tests.e2e.operating import PLAN_NAME
from tests.e2e.site import charts, hardware
from tests.e2e.site.cluster import COMPONENTS, K3S, Cluster
from tests.e2e.site.k3s_host import K3sHost
from tests.e2e.site.talos_cluster import TalosCluster
from tests.e2e.site.talos_machine import PATCH, TalosMachine
from tests.e2e.site.talos_root import VERSION
from tests.e2e.site.waiting import wait_for

VIP, K3S_ADDRESS = "192.168.1.99", "192.168.1.100"


class Home(Case):
    def __init__(self, folder, installed, site, server, disks, timezone="Etc/UTC", board="", components=COMPONENTS):
        """Starts K3s on the machine `server`. `hosts` and `talos` have the two systems of each machine, by its name."""
        source = Cluster(server, K3S, components)
        source.timezone = timezone
        self.hosts, self.talos, self.questions = {}, {}, []
        self._add(K3sHost(server, disks, source, board=board))
        super().__init__(folder, installed, site, source)
        self.target = TalosCluster(VIP, folder / "talos-cluster", [*self.talos.values()])
        self.clusters.append(self.target)
        self._charts = None
        self.images = {}  # by board: the schematic of the image that `migrate` has named
        self.environment["PATH"] = f"{self.talos[server.name].talosctl.parent}:{self.environment['PATH']}"
        self.edit(self.settings, {"hosts": {"ssh": self.hosts[server.name].ssh("admin"), "sudo": True}})

    def _add(self, host):
        self.hosts[host.machine.name] = host
        self.talos[host.machine.name] = TalosMachine(host.machine, [])
        host.start()

    def add_agent(self, machine, disks, board=""):
        self._add(K3sHost(machine, disks, self.source.add_node(machine), unit="k3s-agent.service", arguments="agent", board=board))
        self.target.nodes.append(self.talos[machine.name])
        wait_for(f"the node {machine.name}", lambda: self.source.kubectl("wait", "--for=condition=Ready", f"node/{machine.name}"))

    def write_plan(self, options="", *, apps_as_written=False, returns_volumes=False, own_charts=None):
        """Runs `migrate init`, and decides what it leaves open about the new cluster. Without `apps_as_written`, the soak takes a second.

        `own_charts`: the template of each chart that K3s has from the test, by its name.
        """
        self.migrate(f"init --source-context {self.source.name} {options}")
        shutil.copy(PATCH, self.folder / "talos")
        settings = self.folder / "phases" / "migration.yaml"
        settings.write_text(settings.read_text().replace(PROPOSED_TALOS, VERSION))
        machines = {"patches": [f"talos/{PATCH.name}"]}
        target = {"vip": VIP, "takes-over-vip": K3S_ADDRESS, "kubernetes": f"v{programs.KUBERNETES}", "machines": machines}
        self.edit("migration.yaml", {"target": target, "return-volumes": returns_volumes})
        if apps_as_written:
            self.keep_apps_as_written()
        else:
            self.edit("apps.yaml", {"defaults": {"soak": "1s", "outage": "10m"}})
        self._charts = charts.serve(self.site, self.folder.parent / "charts", charts.use_in_plan(self.folder), **(own_charts or {}))

    def stop_charts(self):
        if self._charts is not None:
            self._charts.shutdown()
            self._charts.server_close()

    def do(self, command, status=0):
        """Runs `migrate COMMAND` on a terminal, does what it asks, and agrees."""
        return self.migrate(command, status=status, answer=self.answer)

    def answer(self, question):
        self.questions.append(question)
        self.images.update(re.findall(rf"write Talos for (\S+) to .*? https://factory.talos.dev/image/(\w+)/{VERSION}/metal-arm64.raw.xz", question))
        if asked := re.search(r"Switch (\S+) off\..* Is it off\?", question):
            self.hosts[asked[1]].stop()
        elif asked := re.search(r"with K3s out of (\S+), and keep it", question):
            self.start_new_card(asked[1])
        elif asked := re.search(r"Boot (\S+) from the Talos ISO", question):
            self.talos[asked[1]].disks = hardware.behind_boot_stick(deepcopy(self.hosts[asked[1]].disks))
            self.talos[asked[1]].start_from_iso()
        elif asked := re.search(r"Switch (\S+) off\b.* K3s (disk|back)", question):
            self._start_k3s_disk(self.hosts[asked[1]], self.talos[asked[1]])
        elif "Do all host names point to" in question:
            self._change_dns(question)
        return PLAN_NAME if question.endswith("to confirm:") else "y"

    def start_new_card(self, name):
        self.talos[name].stop()
        self.talos[name].disks = deepcopy(self.hosts[name].disks)
        self.talos[name].write_card(hardware.empty_card(), self.images[name])
        self.talos[name].switch_on()

    @staticmethod
    def _start_k3s_disk(host, talos):
        talos.stop()
        host.stop()
        for disk in host.disks:
            if talos.system_disk is not None and disk.serial == talos.system_disk.serial:
                assert not disk.has_k3s, f"`migrate` asks to start {host.machine.name} from a disk that it has erased"
                disk.format, disk.partitions = "gpt", hardware.talos_partitions(disk)
        host.start()

    def question_with(self, words):
        [question] = (question for question in self.questions if words in question)
        return question

    def _change_dns(self, instructions):
        for name, address in re.findall(r"(\S+) from [\d.]+ to (\d+(?:\.\d+){3})", instructions):
            self.site.set_address(name, address)

    def let_soaks_pass(self):
        """Stands for two days of waiting: in the journal, each soak that has begun gets an end in the past."""
        as_operator = mock.patch.dict(os.environ, XDG_STATE_HOME=str(self.home / ".local/state"))  # it has the key of the journal's seal
        with as_operator, Journal.open(self.folder / "state", world="real", clock=RealClock(), ids=RealIds()) as journal:
            for subject in journal.subjects():
                if subject.soak_until:
                    journal.set_state(subject.id, subject.state, subject.gate, soak_until=subject.since)

    def phases_are_closed(self):
        return {phase["state"] for phase in self.json("status")["phases"]} == {"closed"}

    def close(self):
        self.stop_users()
        self.stop_charts()
        self.target.stop()
        for host in self.hosts.values():
            host.stop()
