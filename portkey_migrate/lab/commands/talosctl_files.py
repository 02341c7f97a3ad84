"""The part of `talosctl` that works on the operator's files and needs no machine.

Reproduces facts/talos#output-of-talosctl and facts/talos#machine-configuration.
"""

import base64

import yaml

from portkey_migrate.lab.calls import Result
from portkey_migrate.lab.commands import command_line as options
from portkey_migrate.lab.commands.command_line import Arguments
from portkey_migrate.lab.initial_objects import pem
from portkey_migrate.lab.machines import talos_config
from portkey_migrate.lab.machines.talos_config import CONTROL_PLANE, WORKER, Config, ConfigError
from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.world import Simulation

_TALOSCONFIG = "talosconfig"


class TalosError(Exception):
    """The text on stderr. The exit status is 1."""


def rpc_error(code: str, description: str) -> str:
    return f"rpc error: code = {code} desc = {description}"


def to_stdout(path: str, text: str) -> Result:
    """The output of a command that is told where to write. `migrate` writes its files itself, and always passes `-`."""
    if path != "-":
        raise TalosError("the lab writes only to stdout: not built yet")
    return {"stdout": text}


class FileCommands:
    """One run of `talosctl`. A method for each command returns what differs from a success without output."""

    def __init__(self, world: Simulation, arguments: Arguments, stdin: str) -> None:
        self.world, self.arguments, self.stdin = world, arguments, stdin
        self.talos = world.talos

    def _read(self, path: str) -> str:
        try:
            return options.read(path, self.stdin)
        except OSError as error:
            raise TalosError(f"open {path}: {(error.strerror or '').lower()}") from None

    # ---- `gen secrets`, `gen config` and `validate` ----

    def gen_secrets_(self) -> Result:
        return to_stdout(self.arguments.get("output-file"), yaml.safe_dump(self._secrets("secrets"), sort_keys=False))

    def _secrets(self, command: str) -> Object:
        """A bundle with random values. All of them contain the canary, so that a search for one word finds any leak.

        Those of `gen secrets` do not depend on how often a configuration was only validated.
        """
        number = self.world.rng(f"talosctl gen {command}").getrandbits(64)

        def text(name: str) -> str:
            return base64.b64encode(f"{self.world.canary}-{name}-{number:016x}".encode()).decode()

        def authority(name: str) -> Object:
            return {"crt": base64.b64encode(pem(f"{name} {number}").encode()).decode(), "key": text(f"{name}-key")}

        names = ("etcd", "k8s", "k8saggregator")
        certs = {**{name: authority(name) for name in names}, "k8sserviceaccount": {"key": text("service-account")}, "os": authority("os")}
        return {
            "cluster": {"id": text("cluster-id"), "secret": text("cluster-secret")},
            "secrets": {"bootstraptoken": text("bootstrap-token"), "secretboxencryptionsecret": text("secretbox")},
            "trustdinfo": {"token": text("trustd")},
            "certs": certs,
        }

    def gen_config_(self) -> Result:
        if len(self.arguments.words) != 2:  # noqa: PLR2004 (NAME ENDPOINT)
            raise TalosError(f"accepts 2 arg(s), received {len(self.arguments.words)}")
        name, endpoint = self.arguments.words
        if not endpoint.startswith("https://"):
            raise TalosError(f'no scheme and port specified for the cluster endpoint URL\ntry: "https://{endpoint}:6443"')
        kind = self.arguments.get("output-types")
        if kind not in (CONTROL_PLANE, WORKER, _TALOSCONFIG):
            raise TalosError(f'1 error occurred:\n\t* invalid output type: "{kind}"\n\n')
        secrets = yaml.safe_load(self._read(self.arguments.get("with-secrets"))) if self.arguments.get("with-secrets") else self._secrets("config")
        text = self._talosconfig(name, secrets) if kind == _TALOSCONFIG else self._machine_config(name, endpoint, secrets, kind)
        return to_stdout(self.arguments.get("output"), text)

    def _machine_config(self, name: str, endpoint: str, secrets: Object, kind: str) -> str:
        install = {
            "disk": self.arguments.get("install-disk", "/dev/sda"),
            "image": self.arguments.get("install-image", "ghcr.io/siderolabs/installer:v1.12.3"),
        }
        documents = talos_config.generate(name, endpoint, secrets, kind, self.arguments.get("kubernetes-version", "1.35.0"), install)
        own = "config-patch-control-plane" if kind == CONTROL_PLANE else "config-patch-worker"
        for patch in (*self.arguments.all("config-patch"), *self.arguments.all(own)):
            text = self._read(patch[1:]) if patch.startswith("@") else patch
            try:
                documents = talos_config.patched(documents, talos_config.parse(text))
            except ConfigError as error:
                raise TalosError(f"error parsing config JSON patch: {error}") from None
        return talos_config.dump(documents)

    def _talosconfig(self, name: str, secrets: Object) -> str:
        authority = secrets["certs"]["os"]
        context = {"endpoints": [], "ca": authority["crt"], "crt": authority["crt"], "key": authority["key"]}
        return yaml.safe_dump({"context": name, "contexts": {name: context}}, sort_keys=False)

    def validate_(self) -> Result:
        if self.arguments.get("mode") not in ("metal", "cloud", "container"):
            raise TalosError(
                'required flag(s) "mode" not set' if not self.arguments.get("mode") else f"unknown runtime mode: {self.arguments.get('mode')!r}"
            )
        file = self.arguments.get("config")
        try:
            Config(talos_config.parse(self._read(file))).validate()
        except ConfigError as error:
            raise TalosError(str(error)) from None
        return {"stdout": f"{file} is valid for {self.arguments.get('mode')} mode\n"}
