"""A small portkey: K3s on two VMs of Proxmox VE, with the apps of `cases/portkey` from Argo CD, volumes on Ceph, and backups of VolSync."""

import re

from tests.e2e.case import CASES
from tests.e2e.home import Home
from tests.e2e.site import argocd, guests, volsync
from tests.e2e.site.ceph import STORAGE_CLASS, Ceph, CephCsi
from tests.e2e.site.csi_driver import STORAGE
from tests.e2e.site.network import COMPUTER
from tests.e2e.site.proxmox import TOKEN, Proxmox
from tests.e2e.site.waiting import Repeated, wait_for

REPOSITORY = CASES / "portkey"
APPS = ("speedtest", "vaultwarden", "zigbee2mqtt")
BACKUP = f"{volsync.API}/namespaces/vaultwarden/replicationsources/vaultwarden"
STICK = "zigbee"
#: The server metal0 has the stick.
VMS = {
    106: {"name": "metal0", "host": "mirkwood", "config": {"usb0": "host=10c4:ea60"}},
    107: {"name": "metal1", "host": "rohan"},
}
ADDRESSES = {"metal0": "192.168.1.11", "metal1": "192.168.1.12"}
SPARE_HOST = "rivendell"
USB = {STICK: {"id": "10c4:ea60", "host": "mirkwood", "mapped": ["mirkwood", "rohan"]}}


class PortkeyHome(Home):
    """`migrate` reaches the machines only through Proxmox."""

    def __init__(self, folder, installed, site, stack):
        self.stack = stack
        self.ceph = Ceph(site, folder / "ceph")
        stack.callback(self.ceph.stop)
        self.repository = argocd.Repository(site, folder / "repositories")
        stack.callback(self.repository.stop)
        site.computer.start("backups", ["rclone", "serve", "restic", "--config=", f"--addr={COMPUTER}:8001", folder / "backups"])
        stack.callback(site.computer.stop, "backups")
        machines = {name: site.add_machine(name, address) for name, address in ADDRESSES.items()}
        stack.callback(self._remove_machines)
        super().__init__(folder, installed, site, machines["metal0"], [guests.system_disk()], components=("coredns", "traefik", "argocd"))
        stack.callback(self.close)

        self.drivers = []
        self.backups = self._start_controllers(self.source)
        self._deploy_from_git()
        self.add_agent(machines["metal1"], [guests.system_disk()])
        self._start_proxmox(folder, machines)
        self.settings.unlink()
        self.edit(self.settings, {"proxmox": self.proxmox.settings, "hosts": {"agent": True}, "ceph": self.ceph.settings})
        stack.callback(Repeated(self._follow_the_platform_of_talos, 1).stop)

    def _remove_machines(self):
        for talos in self.talos.values():
            talos.machine.remove()

    def _start_controllers(self, cluster):
        """The test doubles for ceph-csi and VolSync. Returns the latter."""
        self.drivers.append(CephCsi(self.ceph, cluster))
        self.stack.callback(self.drivers[-1].stop)
        backups = volsync.VolSync(cluster)
        self.stack.callback(backups.stop)
        return backups

    def _follow_the_platform_of_talos(self):
        """The test doubles work on Talos only once the plan has brought their workloads and the StorageClass there."""
        needed = (
            "/apis/apps/v1/namespaces/ceph-csi/daemonsets/csi-rbdplugin",
            "/apis/apps/v1/namespaces/volsync/deployments/volsync",
            f"{STORAGE}/storageclasses/{STORAGE_CLASS}",
        )
        if len(self.drivers) == 1 and self.target.runs and all(map(self.target.get, needed)):
            self._start_controllers(self.target)

    def _deploy_from_git(self):
        is_default = {"storageclass.kubernetes.io/is-default-class": "true"}
        self.source.patch(f"{STORAGE}/storageclasses/{STORAGE_CLASS}", {"metadata": {"annotations": is_default}})
        self.source.wait_for_workloads("argocd")
        self.repository.commit(REPOSITORY)
        self.source.kubectl("apply", f"--filename={REPOSITORY / 'bootstrap'}")
        wait_for("the apps on K3s", lambda: argocd.synced(self.source) >= {"ceph-csi", "volsync", *APPS})
        self.source.wait_for_workloads(*APPS)
        self.backups.wait_for_backup(BACKUP)
        self.own_namespaces = APPS

    def _start_proxmox(self, folder, machines):
        running = guests.Guests(self.site, self.hosts, self.talos, self._add_talos)
        self.stack.callback(running.close)
        vms = {number: {**vm, "mac": machines[vm["name"]].mac} for number, vm in VMS.items()}
        self.proxmox = Proxmox(self.site, folder, vms, hosts={SPARE_HOST: {}}, usb=USB, systems=running.systems)
        self.stack.callback(self.proxmox.stop)
        self.environment["PROXMOX_TOKEN"] = TOKEN

    def _add_talos(self, talos):
        self.talos[talos.machine.name] = talos
        self.target.nodes.append(talos)

    def answer(self, question):
        """The owner also carries the stick to the host that a question names, and gives Talos its own backups."""
        if asked := re.search(r"Plug the USB device .*?(\w+) for metal[01]\b", question):
            self.proxmox.usb.plug(STICK, asked[1])
        elif "another RESTIC_REPOSITORY: vaultwarden?" in question:
            self.back_up_elsewhere()
        return super().answer(question)

    def back_up_elsewhere(self):
        """Only Talos follows the branch with the other repository."""
        self.repository.git("switch", "--create", "talos")
        file = self.repository.folder / "apps/vaultwarden/backup.yaml"
        file.write_text(file.read_text().replace(":8001/vaultwarden/", ":8001/talos-vaultwarden/"))
        self.repository.commit()
        self.repository.git("switch", "main")
        self.target.patch(f"{argocd.API}/applications/vaultwarden", {"spec": {"source": {"targetRevision": "talos"}}})

    def commit(self, files=None):
        """Commits, and waits until Argo CD has read the commit in each cluster that runs it."""
        self.repository.commit(files)
        for cluster in self.clusters:
            if cluster.runs and cluster.get(f"{argocd.API}/applications"):
                argocd.refresh(cluster)

    def faults(self, lag=None):
        return [*super().faults(lag), *(f"two writers: {line}" for driver in self.drivers for line in driver.second_writers())]
