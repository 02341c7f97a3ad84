"""Talos Linux: the machines of the new cluster, its secrets, its etcd and its kubeconfig.

`Ref.namespace` is the IP address of the machine for all kinds but the files, because a machine that is not installed yet has no name.
Commands go to that address and never to the virtual one, which is gone whenever etcd is (facts/talos#an-address-of-its-own).
"""

import hmac
import json
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TypedDict, cast

from portkey_migrate.core.closed_folders import has_file
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, Conflict, NoReply, SendRefused, UnknownName, Unreachable
from portkey_migrate.core.model import Change, Observation, Plan, Ref
from portkey_migrate.core.model.stored_values import decode
from portkey_migrate.core.ports import TIMED_OUT, Clock, RunCommand, System
from portkey_migrate.systems.k3s.k3s_service import checked_path
from portkey_migrate.systems.talos import existing_volumes, network, signing_key
from portkey_migrate.systems.talos.configuration import Setup
from portkey_migrate.systems.talos.documents import Document, documents_in
from portkey_migrate.systems.talos.private_folder import KeptFile, PrivateFolder
from portkey_migrate.systems.talos.talosctl import SECRETS, WRITE, MachineStatus, Talosctl, error_line

KUBECONFIG = "kubeconfig"
#: The kind of the whole configuration of a machine that is installed.
CONFIGURATION = "Configuration"
#: The value of a change that says where the key is with which new secrets sign tokens.
KEY_OF_K3S = "key-of-k3s"
#: The files of the private folder that are objects of their own.
_FILES = {"Secrets": SECRETS, "Kubeconfig": KUBECONFIG}
#: The objects that are a document in the configuration of a machine, with its kind.
_DOCUMENTS = {network.VIRTUAL_ADDRESS: network.VIP_DOCUMENT, existing_volumes.EXISTING_VOLUME: existing_volumes.KIND}
_EXISTS = {"exists": True}
_SLOW = {"Etcd": 330.0, "EtcdSnapshot": 600.0}  # seconds; `etcd leave` itself tries for five minutes
_POLL_INTERVAL = 2.0
_KILLED = -9
#: Errors after which the command may have had an effect.
_IN_DOUBT = ("code = Unavailable", "code = DeadlineExceeded", "code = Canceled", "EOF")
#: Errors that mean "not now" or "done before": the machine has to be read again.
_AGAIN = ("not available yet", "not in sync yet", "code = AlreadyExists", "member not found")


class KeyFile(TypedDict):
    """The file with which K3s signs the tokens of ServiceAccounts."""

    machine: str
    path: str


def state_of(machine: MachineStatus) -> str:
    """What a machine does, to follow its name in a sentence."""
    if machine.get("foreign"):
        return "has a certificate that was not made from the secrets of `migrate`"
    return "does not answer as a Talos node" if machine["stage"] == "absent" else f"is {machine['stage']}"


class Talos(Talosctl, System):
    """All objects are created by one command of `talosctl`."""

    def __init__(
        self,
        run: RunCommand,
        clock: Clock,
        plan: Plan,
        *,
        talosctl: Sequence[str],
        credentials: Path,
        backup: Path | None,
        snapshots: Path,
        read_on_k3s: Callable[[str, str], str] = lambda _machine, _line: "",
    ) -> None:
        """`backup`: a second folder, in which the operator keeps a copy of the secrets. `snapshots`: the folder for snapshots of etcd.

        `read_on_k3s`: as `Hosts.output`.
        """
        super().__init__(run, talosctl, plan, PrivateFolder(credentials))
        self._backup, self._snapshots, self._clock = backup, snapshots, clock
        self._read_on_k3s = read_on_k3s

    # ---- reads ----

    def read(self, ref: Ref) -> Observation:
        if ref.kind == "Machine":
            machine = self.machine(ref.namespace)
            if machine["stage"] == "absent":
                raise Unreachable(f"{ref.name} ({ref.namespace}) {state_of(machine)}")
            return Observation(machine, str(machine["stage"]), ref.namespace)
        if ref.kind in _FILES:
            uid = self._files.digest(_FILES[ref.kind])
        elif ref.kind == "EtcdSnapshot":
            uid = ref.name if has_file(self._snapshots, ref.name) else ""
        elif ref.kind in _DOCUMENTS:
            named = [(document.get("kind"), document.get("name")) for document in self.running_configuration(ref.namespace)]
            uid = ref.namespace if (_DOCUMENTS[ref.kind], ref.name) in named else ""
        elif ref.kind == "Etcd":
            uid = ref.namespace if self.has_etcd_data(ref.namespace) else ""
        else:
            raise UnknownName(f"Talos has no {ref.kind}")
        return Observation(_EXISTS, uid, uid) if uid else Observation(None)

    def watch(self, kind: str, namespace: str, since: str, timeout: float) -> None:
        """Only waits, because each command of `talosctl` is a process of its own."""
        self._clock.sleep(min(timeout, _POLL_INTERVAL))

    def secrets(self) -> KeptFile:
        return self._files.kept(SECRETS, PrivateFolder(self._backup) if self._backup is not None else None)

    def kubeconfig(self) -> Path:
        return self._files.file(KUBECONFIG)

    def digest_of_files(self, setup: Setup) -> str:
        """Tells whether the owner's patches or configuration have changed. They can hold passwords, so the cluster's secrets are its key."""
        content = [documents_in(file) for file in ([setup.own] if setup.own else setup.patches)]
        key = b"files" + (self._files.file(SECRETS).read_bytes() if self._files.digest(SECRETS) else b"")  # the journal has their plain digest
        return hmac.new(key, json.dumps(content, default=str).encode(), "sha256").hexdigest()

    def gets_the_key(self, file: KeyFile, control_planes: Sequence[Sequence[Document]]) -> bool:
        """Whether control planes with these files of the owner sign with the key of K3s. Secrets that do not exist yet can still get it."""
        key = self._key_of_k3s(file)
        secrets = documents_in(self._files.file(SECRETS))
        return all(signing_key.key_in([*secrets, *own]) in (key, None) for own in control_planes or [[]])

    def _key_of_k3s(self, file: KeyFile) -> str:
        if key := signing_key.first_key(self._read_on_k3s(file["machine"], f"cat {checked_path(file['path'])}")):
            return key
        raise Blocked(f"{file['path']} on {file['machine']} has no RSA or ECDSA key", why="K3s would not start again with it; restore the file")

    # ---- changes ----

    def send(self, change: Change, seen: Observation, token: str) -> str:  # noqa: C901 (one case for each command)
        ref, access = change.ref, self.access
        match ref.kind, change.call:
            case "Secrets", "create":
                return self._create_file(ref, self._new_secrets(change))
            case "Kubeconfig", "create":
                return self._create_file(ref, self._change(ref, ["kubeconfig", "-", "--merge=false", *access(change.sent_only["address"])]))
            case "Kubeconfig", "delete":
                self._files.delete(KUBECONFIG)
                return ""
            case kind, "patch" if kind in ("Machine", CONFIGURATION):
                machine = access(ref.namespace) if kind == CONFIGURATION else ["--insecure", "--nodes", ref.namespace]
                configuration = self.configuration(decode(Setup, change.sent_only["setup"]))
                self._change(ref, ["apply-config", *machine, "--file", "/dev/stdin"], configuration)
            case network.VIRTUAL_ADDRESS, "create":
                self._change(ref, [*network.VIRTUAL_ADDRESS_PATCH, *access(ref.namespace)], self.virtual_address_patch(ref.namespace, ref.name))
                self._clock.sleep(_POLL_INTERVAL)  # Talos replies a moment before its certificates have a new version
            case existing_volumes.EXISTING_VOLUME, "create" | "delete":
                self._change(ref, [*_patch_of_volume(change, self.talos), *access(ref.namespace)])
            case "Etcd", "create":
                self._change(ref, ["bootstrap", *access(ref.namespace)])
            case "Etcd", "delete" if seen.object is not None and "through" in seen.object:
                self._change(ref, ["etcd", "remove-member", seen.object["member"], *access(seen.object["through"])])
            case "Etcd", "delete":
                self._change(ref, ["etcd", "leave", *access(ref.namespace)])
            case "EtcdSnapshot", "create":
                self._snapshots.mkdir(mode=0o700, parents=True, exist_ok=True)
                self._change(ref, ["etcd", "snapshot", str(self._snapshots / ref.name), *access(ref.namespace)])
                return ref.name
            case _:
                raise UnknownName(f"Talos cannot {change.call} a {ref.kind}")
        return ref.namespace

    def manual_commands(self, change: Change) -> Sequence[Sequence[str]]:
        """Only a disk with data is part of the rollback of an app."""
        is_volume = change.ref.kind == existing_volumes.EXISTING_VOLUME
        return [self.command(change.ref.namespace, words) for words in (_patch_of_volume(change, self.talos), ["mounts"])] if is_volume else []

    def _new_secrets(self, change: Change) -> str:
        secrets = self._change(change.ref, ["gen", "secrets", "--talos-version", self.talos, "--output-file", "-"])
        if KEY_OF_K3S not in change.sent_only:
            return secrets
        try:
            return signing_key.with_key(secrets, self._key_of_k3s(change.sent_only[KEY_OF_K3S]))
        except Unreachable as error:
            raise NoReply(f"{change.ref}: {error.what}") from None

    def _create_file(self, ref: Ref, text: str) -> str:
        """Writes the file of this object. Returns its uid."""
        try:
            return self._files.create(_FILES[ref.kind], text)
        except FileExistsError:
            raise Conflict(f"{ref} exists") from None
        except OSError as error:
            raise SendRefused(error.errno or 0, type(error).__name__, f"{self._files.file(_FILES[ref.kind])}: {error.strerror}") from None

    def _change(self, ref: Ref, command: Sequence[str], stdin: str = "") -> str:
        """Runs a command that changes something. Its output can be a secret, so no error contains it."""
        ran = self.run(command, _SLOW.get(ref.kind, WRITE), stdin)
        if ran.code == 0:
            return ran.stdout
        message = error_line(ran)
        if ran.code in (TIMED_OUT, _KILLED) or any(sign in ran.stderr for sign in _IN_DOUBT):
            raise NoReply(f"{ref}: {message}")
        if any(sign in ran.stderr for sign in _AGAIN):
            self._clock.sleep(_POLL_INTERVAL)  # for example, a machine cannot be bootstrapped while it starts
            raise Conflict(f"{ref}: {message}")
        raise SendRefused(ran.code, "talosctl", message)


def _patch_of_volume(change: Change, talos: str) -> list[str]:
    patch = existing_volumes.patch(change.ref.name, talos, mounted=change.after is not None)
    return ["patch", "machineconfig", "--mode", "no-reboot", "--patch", patch]


def talos_of(context: Context) -> Talos:
    return cast("Talos", context.system("talos"))
