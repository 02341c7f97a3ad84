"""A real Ceph outside both clusters, with one monitor and one OSD in memory, and a stand-in for ceph-csi."""

import json
import uuid

from portkey_migrate.systems.ceph import capabilities
from tests.e2e.site.csi_driver import CsiDriver
from tests.e2e.site.network import COMPUTER, SYSTEM_PATH, run

POOL, DRIVER, STORAGE_CLASS = "kubernetes", "rbd.csi.ceph.com", "ceph-block"
CONFIGURATION = """\
[global]
fsid = {fsid}
mon_host = v2:{address}:3300
keyring = {folder}/keyring
run_dir = {folder}
crash_dir = {folder}
admin_socket =
log_file =
mon_cluster_log_to_file = false
mon_data = {folder}/mon
mon_data_avail_crit = 0
paxos_propose_interval = 0.05
osd_data = {folder}/osd
osd_objectstore = memstore
memstore_device_bytes = 8G
osd_pool_default_size = 1
osd_crush_chooseleaf_type = 0
# Without exclusive-lock, as in ceph-csi's example, nothing in Ceph stops a second writer.
rbd_default_features = layering
[osd]
public_addr = {address}
"""
#: `client.migrate` has only what `migrate roles` asks for.
CAPABILITIES = {
    "mon.": {"mon": "allow *"},
    "osd.0": {"mon": "allow profile osd", "osd": "allow *"},
    "client.admin": {"mon": "allow *", "osd": "allow *"},
    "client.migrate": capabilities([POOL], removes_entries=True),
}


class Ceph:
    def __init__(self, site, folder):
        self._computer, self.fsid, file, osd = site.computer, str(uuid.uuid4()), folder / "ceph.conf", uuid.uuid4()
        self.environment = {"CEPH_CONF": str(file), "PATH": SYSTEM_PATH}
        self.settings = {program: [program, "--conf", str(file), "--id", "migrate"] for program in ("rbd", "ceph")}
        (folder / "osd").mkdir(parents=True)
        file.write_text(CONFIGURATION.format(fsid=self.fsid, address=COMPUTER, folder=folder))
        self.run("ceph-authtool", "--create-keyring", folder / "keyring")
        for name, allowed in CAPABILITIES.items():
            options = [word for capability in allowed.items() for word in ("--cap", *capability)]
            self.run("ceph-authtool", folder / "keyring", "--gen-key", "--name", name, *options)
        self.run("monmaptool", "--create", "--fsid", self.fsid, "--addv", "a", f"[v2:{COMPUTER}:3300]", folder / "monmap")
        self.run("ceph-mon", "--mkfs", "--id", "a", "--monmap", folder / "monmap")
        self._computer.start("ceph-mon", ["ceph-mon", "-d", "--id", "a"], self.environment)
        self.run("ceph", "osd", "new", osd, 0)
        self.run("ceph-osd", "--mkfs", "--id", 0, "--osd-uuid", osd)
        self._computer.start("ceph-osd", ["ceph-osd", "-d", "--id", 0], self.environment)
        self.run("ceph", "osd", "pool", "create", POOL, 1)
        self.run("rbd", "pool", "init", POOL)

    def run(self, *command):
        return run(*command, env=self.environment, timeout=240)

    def rbd(self, *arguments):
        return json.loads(self.run("rbd", f"--pool={POOL}", *arguments, "--format=json"))

    def stop(self):
        for name in ("ceph-osd", "ceph-mon"):
            self._computer.stop(name)


class CephCsi(CsiDriver):
    """The volumes of one cluster in Ceph."""

    name = DRIVER

    def __init__(self, ceph, cluster):
        super().__init__(cluster, STORAGE_CLASS, {"clusterID": ceph.fsid, "pool": POOL, "imageFeatures": "layering"})
        self._ceph, self._folder = ceph, cluster.folder / "rbd"
        self._folder.mkdir(exist_ok=True)
        (self._folder / "second-writers").write_text("")
        self._start("rbd", self._folder, ceph.environment)

    def second_writers(self):
        """A line for each time that this cluster has opened an image which another client had open."""
        return (self._folder / "second-writers").read_text().splitlines()

    def _create(self, claim, size):
        image = f"csi-vol-{claim['uid']}"
        if image not in self._ceph.rbd("list"):
            self._ceph.run("rbd", "create", f"{POOL}/{image}", "--size", size.removesuffix("i"))
        return {"volumeHandle": f"{POOL}/{image}", "volumeAttributes": {**self._parameters, "imageName": image}}

    def _attach(self, attachments):
        for attachment in attachments:
            if not attachment["status"]["attached"]:
                self._set_status(attachment, attached=True)

    def _delete(self, handle):
        self._ceph.run("rbd", "trash", "move", handle)
