"""A stand-in for the API of Proxmox VE over HTTPS, with what snapshots of VMs need. Its answers follow docs/facts/proxmox.md."""

import hashlib
import json
import ssl
import time
from http.server import BaseHTTPRequestHandler
from urllib.parse import parse_qsl, urlsplit

from tests.e2e.site.cluster import NEW_KEY
from tests.e2e.site.network import COMPUTER, run

HOST = "pve"
TOKEN = "migrate@pve!test=0b7a2f5e-5a55-4c55-8f55-000000000000"
PORT = 8006


class Proxmox:
    def __init__(self, site, folder, vms):
        """`vms`: the name of each VM by its id."""
        self.vms, self.snapshots = vms, {vm: {} for vm in vms}
        run("openssl", "req", "-x509", *NEW_KEY, "-subj", f"/CN={HOST}", "-keyout", "pve.key", "-out", "pve.crt", cwd=folder)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(folder / "pve.crt", folder / "pve.key")
        self.fingerprint = hashlib.sha256(ssl.PEM_cert_to_DER_cert((folder / "pve.crt").read_text())).hexdigest()
        self._server = site.serve(PORT, _handler(self), tls)

    @property
    def settings(self):
        """The value of `proxmox` in the operator's settings. The token is in the variable PROXMOX_TOKEN."""
        return {"url": f"https://{COMPUTER}:{PORT}", "token": "env:PROXMOX_TOKEN", "fingerprint": self.fingerprint}

    def answer(self, method, path, values):
        """The `data` of the reply; None for a call that the stand-in does not have. Each task has ended when its id is returned."""
        match method, path:
            case "GET", ["version"]:
                return {"version": "9.1.3", "release": "9.1"}
            case "GET", ["access", "permissions"]:
                return {values.get("path", "/vms"): {"VM.Audit": 1, "VM.Snapshot": 1}}
            case "GET", ["cluster", "resources"]:
                return [{"type": "qemu", "vmid": vm, "name": name, "node": HOST, "status": "running"} for vm, name in self.vms.items()]
            case "GET", ["nodes", _, "tasks", task, "status"]:
                return {"upid": task, "status": "stopped", "exitstatus": "OK"}
            case _, ["nodes", _, "qemu", vm, *rest] if int(vm) in self.vms:
                return self._answer_for_vm(method, int(vm), rest, values)
        return None

    def _answer_for_vm(self, method, vm, path, values):
        match method, path:
            case "GET", ["config"]:
                return {"name": self.vms[vm], "scsi0": f"local-lvm:vm-{vm}-disk-0,size=32G", "digest": "0" * 40}
            case "GET", ["feature"]:
                return {"hasFeature": 1, "nodes": [HOST]}
            case "GET", ["snapshot"]:
                return [*self.snapshots[vm].values(), {"name": "current", "description": "You are here!", "running": 1}]
            case "POST", ["snapshot"]:
                name = values["snapname"]
                self.snapshots[vm][name] = {"name": name, "description": values.get("description", "") + "\n", "snaptime": int(time.time())}
                return _task("qmsnapshot", vm)
            case "DELETE", ["snapshot", name] if self.snapshots[vm].pop(name, None):
                return _task("qmdelsnapshot", vm)
        return None

    def stop(self):
        self._server.shutdown()
        self._server.server_close()


def _task(kind, vm):
    return f"UPID:{HOST}:00000001:00000001:{int(time.time()):08X}:{kind}:{vm}:{TOKEN.partition('=')[0]}:"


def _handler(proxmox):
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            url, body = urlsplit(self.path), self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
            status, data = 401, None
            if self.headers.get("Authorization") == f"PVEAPIToken={TOKEN}":
                data = proxmox.answer(self.command, url.path.split("/")[3:], dict(parse_qsl(f"{url.query}&{body}")))
                status = 501 if data is None else 200
            content = json.dumps({"data": data}).encode()
            self.send_response(status)
            self.send_header("Content-Length", str(len(content)))
            self.end_headers()
            self.wfile.write(content)

        do_POST = do_DELETE = do_GET  # noqa: N815 - http.server calls these names

        def log_message(self, *_arguments):
            pass

    return Handler
