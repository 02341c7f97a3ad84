"""Vault, whose users store secrets. Its owner has three unseal keys, of which two are needed."""

import contextlib
import json
import os
import pty
import subprocess

from tests.e2e import programs
from tests.e2e.apps.client import Client
from tests.e2e.site import images
from tests.e2e.site.waiting import wait_for


def image(name):
    layer = images.Layer(programs.app_folder(name))
    layer.copy(layer.root / "usr/local/bin/vault")
    layer.add_user("vault", 100)
    return images.manifest([images.busybox(), layer.store()], Entrypoint=["vault"], Cmd=["server", "-dev"])


class Users(Client):
    host = "vault.home.arpa"
    pause = 1

    def before_ready(self):
        in_pod = "kubectl --context attic -n vault exec -it vault-0 -- vault"
        wait_for("Vault to listen", lambda: "Sealed" in self.run_on_terminal(f"{in_pod} status"), 900)
        arguments = ("vault", "operator", "init", "-key-shares=3", "-key-threshold=2", "-format=json")
        secrets = json.loads(self.case.source.kubectl("exec", "--namespace=vault", "vault-0", "--", *arguments))
        self.keys = secrets["unseal_keys_b64"][:2]
        self.session.headers["X-Vault-Token"] = secrets["root_token"]
        self.unseal(f"{in_pod} operator unseal")

    def unseal(self, command):
        """Runs a command with each key. As a person would, it tries again if Vault does not listen yet."""
        for key in self.keys:
            wait_for(f"`{command}` to take a key", lambda key=key: "Sealed" in self.run_on_terminal(command, key))

    def run_on_terminal(self, command, key=""):
        terminal, device = pty.openpty()
        output = ""
        with subprocess.Popen(["sh", "-c", command], env=self.case.environment, stdin=device, stdout=device, stderr=device, start_new_session=True):
            os.close(device)
            with contextlib.suppress(OSError):  # reading fails when the command has ended
                while text := os.read(terminal, 65536).decode():
                    output += text
                    if output.endswith("(will be hidden): "):
                        os.write(terminal, f"{key}\r".encode())
        os.close(terminal)
        return output

    def set_up(self):
        self.ask("POST", "/v1/sys/mounts/home", json={"type": "kv"})

    def write(self, key):
        self.ask("POST", f"/v1/home/{key}", json={"value": key})
        return [key]

    def stored(self):
        return self.ask("GET", "/v1/home?list=true").json()["data"]["keys"]

    def fails_at_any_restart(self, error):
        """Its Service publishes Pods that are not ready."""
        return "Vault is sealed" in error
