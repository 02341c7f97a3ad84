"""The test double for Proxmox VE: the lab's, with its rules (docs/facts/proxmox.md), over HTTPS and in real time. Its snapshots keep no data."""

import hashlib
import ssl
import threading
import time
from http.server import BaseHTTPRequestHandler

from portkey_migrate.lab.api.message import Request
from portkey_migrate.lab.latency import Range
from portkey_migrate.lab.machines.machine import Machines
from portkey_migrate.lab.pve.hosts import UsbDevices
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.hardware import create_hypervisors
from tests.e2e.site.cluster import NEW_KEY
from tests.e2e.site.network import COMPUTER, run
from tests.e2e.site.waiting import Repeated

TOKEN = "migrate@pve!portkey=0b7a2f5e-5a55-4c55-8f55-000000000000"
PORT = 8006
#: The name of the system that each VM has on its first disk.
FIRST_SYSTEM = "linux"
SECONDS = dict.fromkeys(("vm-snapshot", "vm-start", "vm-config", "machine-boot", "machine-shutdown"), Range(0.2, 0.6))


class Proxmox:
    def __init__(self, site, folder, vms, *, hosts=None, usb=None, systems=()):
        """`vms`, `hosts` and `usb` are written as in a world of the lab. `systems`: what really starts and stops with a VM (`guests.py`)."""
        self._world = world = Simulation(1, "site", time.time(), SECONDS)
        world.machines = Machines(world, systems)
        world.usb = self.usb = UsbDevices(world, usb or {})
        create_hypervisors(world, {"hosts": hosts}, vms, {})
        world.pve.secret = TOKEN
        self.vms = world.pve.vms
        self.privileges = world.pve.privileges
        for machine in world.machines.machines.values():
            machine.running = machine.disks[machine.boots[0]].system = FIRST_SYSTEM
        self._lock = threading.Lock()
        self._tasks = Repeated(self._catch_up, 0.1)

        run("openssl", "req", "-x509", *NEW_KEY, "-subj", "/CN=pve", "-keyout", "pve.key", "-out", "pve.crt", cwd=folder)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(folder / "pve.crt", folder / "pve.key")
        self.fingerprint = hashlib.sha256(ssl.PEM_cert_to_DER_cert((folder / "pve.crt").read_text())).hexdigest()
        self._server = site.serve(PORT, _handler(self), tls)

    @property
    def settings(self):
        """The value of `proxmox` in the operator's settings. The token is in the variable PROXMOX_TOKEN."""
        return {"url": f"https://{COMPUTER}:{PORT}", "token": "env:PROXMOX_TOKEN", "fingerprint": self.fingerprint}

    def _catch_up(self):
        with self._lock:
            self._world.run_until(time.time())

    def answer(self, request):
        with self._lock:
            return self._world.pve.handle(request)

    def stop(self):
        self._server.shutdown()
        self._server.server_close()
        self._tasks.stop()


def _handler(proxmox):
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            reply = proxmox.answer(Request.of(self.command, self.path, dict(self.headers.items()), body))
            self.send_response(reply.status, reply.reason)
            for name, value in {**reply.headers, "Content-Length": str(len(reply.body))}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(reply.body)

        do_POST = do_PUT = do_DELETE = do_GET  # noqa: N815 - http.server calls these names

        def log_message(self, *_arguments):
            pass

    return Handler
