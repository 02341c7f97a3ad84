"""Settings of the operator that are not in the plan: kubeconfigs, and how to reach Proxmox and Ceph.

    # ~/.config/portkey-migrate/<plan name>.yaml
    source: {kubeconfig: ~/.kube/k3s.yaml, context: k3s}
    target: {kubeconfig: ~/.kube/talos.yaml, context: admin@portkey}
    proxmox: {url: "https://192.168.0.2:8006", token: "cmd:pass show portkey/proxmox", fingerprint: "AB:CD:…"}
    ceph: {rbd: [ssh, shire, rbd], ceph: [ssh, shire, ceph]}
    hosts: {ssh: [ssh, "root@{address}"]}
    talos: {talosctl: [talosctl], backup: /media/usb/portkey}
    notify: {family: "env:FAMILY_NTFY", operator: "file:~/.config/portkey-migrate/mail"}
    alertmanager: {url: "http://192.168.0.5:9093", matchers: ["namespace={namespace}"]}
    passphrase: "cmd:pass show portkey/journal"

`rbd`, `ceph` and `ssh` are lists of words, to which `migrate` adds its arguments. `hosts` says how the machines of K3s are reached as root: through
`ssh`, the default, with `sudo: true` for another user, or through the QEMU guest agent (`hosts: {agent: true}`).
Options override the environment (KUBECONFIG), which overrides the
file if it has the context. The file contains no secrets, only references to them (`env:`, `file:`, `cmd:`).
"""

import os
import re
import shlex
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, Protocol

import yaml

from portkey_migrate.core import yaml_writer
from portkey_migrate.core.errors import MigrateError, NoKubeconfig, Usage
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.ports import RunCommand
from portkey_migrate.core.text import shell_word
from portkey_migrate.systems.local import credential_files
from portkey_migrate.systems.local.credential_files import require_private
lazy from portkey_migrate.systems.helm import texts_in

SIDES = ("source", "target")
_OTHER_KEYS = ("proxmox", "ceph", "hosts", "talos", "exports", "repo", "notify", "alertmanager", "passphrase")
_CLUSTER_KEYS = frozenset({"kubeconfig", "context"})
_PROXMOX_KEYS = frozenset({"url", "token", "fingerprint"})
_SSH = ("ssh", "root@{address}")
_load = partial(yaml.load, Loader=yaml.CSafeLoader)  # ten times as fast as `yaml.safe_load`
_SHORTEST_SECRET = 6  # characters; hiding a shorter text would hide parts of other words
_SECRET_TIMEOUT = 30.0  # seconds; the command may wait until the operator touches a security key


#: A matcher of Alertmanager: label, operator, value.
MATCHER = re.compile(r"([a-zA-Z_][a-zA-Z0-9_]*)(=~|=)(.+)")


@dataclass(frozen=True)
class AlertmanagerSettings:
    url: str  # or a reference to it
    matchers: tuple[str, ...]  # may contain {app} and {namespace}


class CommandLine(Protocol):
    """The options of the command that select clusters."""

    @property
    def source_context(self) -> str: ...

    @property
    def target_context(self) -> str: ...

    @property
    def kubeconfig(self) -> str: ...


@dataclass(frozen=True)
class KubeContext:
    """A context of a kubeconfig. `kubeconfig` can be a list of files, as in KUBECONFIG."""

    kubeconfig: str
    name: str
    needs_option: bool = False  # kubectl finds the kubeconfig only with the option --kubeconfig
    unverified: bool = False  # the operator accepts a server whose identity is not verified by TLS

    @property
    def kubectl(self) -> tuple[str, ...]:
        """How a kubectl command for this cluster begins. It always has the context, because the current one can change."""
        if self.needs_option and os.pathsep in self.kubeconfig:  # the option accepts only one file
            return ("env", f"KUBECONFIG={self.kubeconfig}", "kubectl", "--context", self.name)
        return ("kubectl", *(("--kubeconfig", self.kubeconfig) if self.needs_option else ()), "--context", self.name)


@dataclass(frozen=True)
class ProxmoxSettings:
    """The address and credentials of Proxmox. No message contains the token."""

    url: str
    token: str = field(repr=False)
    fingerprint: str = ""


@dataclass(frozen=True)
class Settings:
    """The settings file, with the values that the command line and the environment override."""

    path: str  # the file, which does not have to exist
    values: Mapping[str, Any] = field(default_factory=dict)  # its content
    names: Mapping[str, str] = field(default_factory=dict)  # side → context, from the command line
    kubeconfig: str = ""  # from the command line or KUBECONFIG; overrides the file
    default_kubeconfig: str = ""  # ~/.kube/config, if it exists
    kubectl_uses: str = ""  # the kubeconfig that kubectl finds without an option
    lab: bool = False  # these are the settings of a lab
    resolved: set[str] = field(default_factory=set, repr=False, compare=False)  # secrets that were read through a reference

    def contexts(self, sides: Iterable[str] = SIDES) -> dict[str, KubeContext]:
        """The contexts of the clusters. Raises `NoKubeconfig` if a file or a context does not exist, before anything is connected or written."""
        return {side: self._context(side) for side in sides}

    @property
    def names_target(self) -> bool:
        """Whether the operator names a context of the target, so that it exists already."""
        return bool(self.names.get("target") or self.values.get("target"))

    @property
    def current_context(self) -> str:
        """The current context of the kubeconfig; "" if it has none. Only for commands that change nothing."""
        path = self.kubeconfig or self.default_kubeconfig
        names = (credential_files.kubeconfig_content(file).get("current-context") for file in credential_files.files_of(path))
        return str(next(filter(None, names), "")) if path and credential_files.context_names(path) else ""

    def remember(self, contexts: Mapping[str, KubeContext], repo: str = "") -> bool:
        """Adds the contexts and the checkout that the settings file does not have, so that later commands find them. Returns whether it did.

        What the operator has written stays as it is. If nothing can be added at its end, the file is not changed.
        """
        path = Path(self.path)
        given = {**{side: {"kubeconfig": context.kubeconfig, "context": context.name} for side, context in contexts.items()}, "repo": repo}
        values = {key: value for key, value in given.items() if value and not self.values.get(key)}
        if self.lab or not values:
            return False
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        text = path.read_text(encoding="utf-8") if path.exists() else ""
        added = ("\n" if text and not text.endswith("\n") else "") + yaml_writer.document(values)
        with suppress(yaml.YAMLError):
            if yaml.safe_load(text + added) == {**(yaml.safe_load(text) or {}), **values}:
                with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600), "w", encoding="utf-8") as file:
                    file.write(added)
                return True
        return False

    def credentials(self, plan: str) -> Path:
        """The folder for the credentials of the cluster that `migrate` creates: beside this file, and never in the plan or in state/."""
        return self._beside(plan)

    @property
    def credentials_backup(self) -> Path | None:
        """A second folder in which the operator keeps a copy of the secrets of the new cluster."""
        values = self.values.get("talos")
        folder = str(values.get("backup") or "") if isinstance(values, Mapping) else ""
        return self.folder(folder) if folder else None

    def folder(self, path: str) -> Path:
        """A folder of the operator, such as `~/etcd-snapshots`. A lab has its own one beside its settings."""
        return self._beside(path.lstrip("~/")) if self.lab else Path(path).expanduser()

    def _beside(self, name: str) -> Path:
        """A file or folder beside the settings. In a lab, all of them are in one folder, which `migrate lab down` removes."""
        folder = Path(self.path).absolute().parent
        return folder / "operator" / name if self.lab else folder / name

    def proxmox(self, run: RunCommand) -> ProxmoxSettings:
        """Raises `Usage` if Proxmox is not configured. Only commands that need it call this."""
        values = self.values.get("proxmox")
        line = 'proxmox: {url: "https://HOST:8006", token: "env:NAME", fingerprint: SHA-256}'
        if not isinstance(values, Mapping) or not values.get("url") or not values.get("token"):
            raise Usage("Proxmox is not configured", fix=Fix(f"add to {self.path}", line), hint=f"$EDITOR {shell_word(self.path)}")
        unknown = sorted(set(values) - _PROXMOX_KEYS)
        if unknown:
            raise self._invalid(f"unknown key proxmox.{unknown[0]}", line)
        token = resolve_secret(str(values["token"]), run, f"{self.path}: proxmox.token")
        self.resolved.add(token)
        return ProxmoxSettings(str(values["url"]), token, str(values.get("fingerprint") or ""))

    def passphrase(self, run: RunCommand, reference: str = "") -> str:
        """The passphrase for copies of the journal, from `reference` or else from the settings. "": neither names one."""
        where = "--passphrase-from" if reference else f"{self.path}: passphrase"
        reference = reference or str(self.values.get("passphrase") or "")
        if not reference:
            return ""
        passphrase = resolve_secret(reference, run, where)
        self.resolved.add(passphrase)
        return passphrase

    @property
    def repo(self) -> str:
        """The operator's Git checkout, for the commands of the plan; "": not set."""
        return str(Path(str(self.values.get("repo") or "")).expanduser()) if self.values.get("repo") else ""

    def shared_kubeconfig(self, contexts: Mapping[str, KubeContext]) -> str:
        """A value for KUBECONFIG that contains the contexts of all clusters.

        Raises `NoKubeconfig` if a name in it means something else than in the kubeconfig of its own cluster, because the first file wins.
        """
        own = {side: credential_files.files_of(context.kubeconfig) for side, context in contexts.items()}
        files = list(dict.fromkeys(file for side in contexts for file in own[side]))
        for side, context in contexts.items():
            if credential_files.entries_of(files, context.name) != credential_files.entries_of(own[side], context.name):
                raise NoKubeconfig(
                    f"the context {context.name} of the {side} has a name, a cluster or a user that is also in the other cluster's kubeconfig",
                    why="commands of the plan get both kubeconfigs, so their names must differ", hint="kubectl config rename-context OLD NEW",
                )  # fmt: skip
        return os.pathsep.join(map(str, files))

    def secret_values(self, run: RunCommand, contexts: Mapping[str, KubeContext]) -> tuple[str, ...]:
        """Secrets that the output of a command could contain, the longest first: behind references in the settings, and in the kubeconfigs."""
        found = set(self.resolved)
        for reference in texts_in(self.values):
            if reference.startswith(("env:", "file:")):  # `cmd:` may ask for a security key; it was read if anything has used it
                with suppress(MigrateError):
                    found.add(resolve_secret(reference, run, self.path))
        for context in contexts.values():
            for file in credential_files.files_of(context.kubeconfig):
                for user in credential_files.kubeconfig_content(file).get("users") or []:
                    found.update(str(value) for key, value in (user.get("user") or {}).items() if key in credential_files.SECRET_KEYS and value)
        return tuple(sorted((one for one in found if len(one) >= _SHORTEST_SECRET), key=len, reverse=True))

    def channels(self) -> dict[str, str]:
        """Channel → a reference to its address, which is a secret: whoever has it can write to the channel, and often read it."""
        values = self.values.get("notify") or {}
        for channel, reference in values.items() if isinstance(values, Mapping) else [("", values)]:
            if not isinstance(reference, str) or not reference.startswith(("env:", "file:", "cmd:")):
                where = f"notify.{channel}" if channel else "notify"
                raise self._invalid(f"{where} is not a reference to a URL", 'notify: {CHANNEL: "env:NAME"}, or file:PATH or cmd:COMMAND')
        return {str(channel): reference for channel, reference in values.items()}

    def alertmanager(self) -> AlertmanagerSettings | None:
        """Where alerts are silenced. None: nowhere."""
        values = self.values.get("alertmanager")
        if not values:
            return None
        line = 'alertmanager: {url: "http://HOST:9093", matchers: ["namespace={namespace}"]}'
        if not isinstance(values, Mapping) or set(values) != {"url", "matchers"} or not isinstance(values["matchers"], list):
            raise self._invalid("alertmanager needs url and matchers", line)
        url, matchers = str(values["url"]), tuple(map(str, values["matchers"]))
        if url.startswith(("http://", "https://")) and "@" in url:
            raise self._invalid("alertmanager.url contains a password", "use env:NAME, file:PATH or cmd:COMMAND")
        invalid = next((matcher for matcher in matchers if not MATCHER.fullmatch(matcher)), None)
        if invalid is not None:
            raise self._invalid(f"{invalid!a} is not a matcher", "use LABEL=VALUE or LABEL=~REGULAR_EXPRESSION")
        if not any("{app}" in matcher or "{namespace}" in matcher for matcher in matchers):
            raise self._invalid("alertmanager.matchers would silence the alerts of every app", line)
        return AlertmanagerSettings(url, matchers)

    def words(self, key: str, program: str) -> tuple[str, ...]:
        """The words with which a program is run. A word can be a number, for example a port for ssh."""
        values = self.values.get(key) or {}
        words = (values.get(program) or [program]) if isinstance(values, Mapping) else None
        if not isinstance(words, list) or not all(isinstance(word, (str, int)) for word in words):
            raise self._invalid(f"{key}.{program} should be a list of words", f"{key}: {{{program}: [ssh, HOST, {program}]}}")
        return tuple(map(str, words))

    def hosts(self) -> tuple[str, ...] | None:
        """The words with which ssh reaches a machine of K3s, and `sudo` as the last one if it is needed. None: through the QEMU guest agent."""
        values = self.values.get("hosts") or {}
        if values == {"agent": True}:
            return None
        words = values.get("ssh", list(_SSH)) if isinstance(values, Mapping) and set(values) <= {"ssh", "sudo"} else None
        line = 'hosts: {ssh: [ssh, "root@{address}"]}, with sudo: true for another user, or hosts: {agent: true}'
        if not isinstance(words, list) or not words or not all(isinstance(word, (str, int)) for word in words):
            raise self._invalid("hosts should say how the K3s nodes are reached", line)
        text = tuple(map(str, words))
        if Path(text[0]).name != "ssh":  # `migrate` adds options of ssh after the first word
            raise self._invalid("hosts.ssh should begin with ssh", line)
        if not any(_names_machine(word) for word in text):
            raise self._invalid("hosts.ssh should contain {address} or {name}, which stand for the node", line)
        sudo = values.get("sudo", False)
        if not isinstance(sudo, bool):
            raise self._invalid("hosts.sudo should be true or false", line)
        at = next((number for number, word in enumerate(text) if Path(word).name == "sudo"), len(text))
        if text[at + 1 :] not in ((), ("-n",), ("--non-interactive",)):
            raise self._invalid("hosts.ssh should have nothing after sudo", line)
        return (*text[:at], "sudo") if sudo or at < len(text) else text

    def _invalid(self, what: str, remedy: str) -> Usage:
        return Usage(f"{self.path}: {what}", why=remedy, hint=f"$EDITOR {shell_word(self.path)}")

    def _context(self, side: str) -> KubeContext:
        own = self.values.get(side, {})
        path = self.kubeconfig or str(own.get("kubeconfig") or "") or self.default_kubeconfig
        name = self.names.get(side) or str(own.get("context") or "")
        if not path:
            raise NoKubeconfig(
                "no kubeconfig found", why=f"KUBECONFIG is not set, and neither ~/.kube/config nor {self.path} exists", hint="export KUBECONFIG=FILE"
            )
        known = credential_files.context_names(path)
        # Many owners export the kubeconfig of K3s in each shell. That says nothing about the other cluster.
        if name and name not in known and own.get("kubeconfig") and path == self.kubectl_uses:
            path = str(own["kubeconfig"])
            known = credential_files.context_names(path)
        contexts = f"contexts in {path}: {', '.join(known) or 'none'}"
        if not name:
            raise NoKubeconfig(f"no context is set for the {side}", why=contexts, hint=f"migrate preflight --{side}-context NAME")
        if name not in known:
            raise NoKubeconfig(f"the context {name} of the {side} does not exist", why=contexts, hint=f"migrate preflight --{side}-context NAME")
        return KubeContext(path, name, needs_option=path != self.kubectl_uses)


def _names_machine(word: str) -> bool:
    """Whether a word contains `{address}` or `{name}`. Raises `Usage` for any other name in braces."""
    rest = word.replace("{address}", "").replace("{name}", "")
    if "{" in rest or "}" in rest:
        raise Usage(f"hosts.ssh: {word!a} contains an unknown name in braces", why="only {address} and {name} are known", hint="migrate preflight")
    return rest != word


def created_context(kubeconfig: Path) -> KubeContext:
    """The context of a kubeconfig that Talos has made. It has exactly one."""
    names = credential_files.context_names(str(kubeconfig))
    if len(names) != 1:
        raise NoKubeconfig(f"{kubeconfig} should have one context", why=f"contexts: {', '.join(names) or 'none'}", hint="kubectl config view")
    return KubeContext(str(kubeconfig), names[0], needs_option=True)


def resolve_secret(reference: str, run: RunCommand, where: str) -> str:
    """The secret behind `env:NAME`, `file:PATH` or `cmd:COMMAND`. A secret instead of a reference is refused. No error contains either."""
    how, _, what = reference.partition(":")
    found = ""
    match how:
        case "env":
            found = os.environ.get(what, "")
        case "file":
            path = Path(what).expanduser()
            require_private(path)
            with suppress(OSError, UnicodeDecodeError):
                found = path.read_text(encoding="utf-8")
        case "cmd":
            ran = run(shlex.split(what), _SECRET_TIMEOUT)
            found = ran.stdout if ran.code == 0 else ""
        case _:
            raise Usage(f"{where} is not a reference to a secret", why="use env:NAME, file:PATH or cmd:COMMAND", hint="migrate preflight")
    if not found.strip():
        raise Usage(f"{where}: {how}:{what} returned no value", hint="migrate preflight")
    return found.strip()


def load_settings(name: str, options: CommandLine, file: Path | None = None, environ: Mapping[str, str] | None = None) -> Settings:
    """The settings for the plan `name`. With `file`, the settings of a lab, the environment is ignored, because it can name real clusters."""
    env = os.environ if environ is None else environ
    home = Path(env.get("HOME", ""))
    names = {"source": options.source_context, "target": options.target_context}
    if file is not None:
        return Settings(str(file), _read(file, home), names, options.kubeconfig, lab=True)
    path = Path(env.get("XDG_CONFIG_HOME") or home / ".config") / "portkey-migrate" / f"{name}.yaml"
    default = home / ".kube" / "config"
    own, found = env.get("KUBECONFIG", ""), str(default) if default.is_file() else ""
    return Settings(str(path), _read(path, home), names, options.kubeconfig or own, found, own or found)


def _read(path: Path, home: Path) -> dict[str, Any]:
    edit = f"$EDITOR {shell_word(path)}"
    try:
        text = path.read_text(encoding="utf-8")
    except FileNotFoundError:
        return {}
    except OSError as error:
        raise NoKubeconfig(f"{path} cannot be read", why=error.strerror or type(error).__name__, hint=f"ls -l {shell_word(path)}") from None
    try:
        values = _load(text) or {}
    except yaml.MarkedYAMLError as error:
        at = f":{error.problem_mark.line + 1}:{error.problem_mark.column + 1}" if error.problem_mark else ""
        # The full error is not shown: it quotes the line, which can contain a secret.
        raise Usage(f"{path}{at}: invalid YAML: {error.problem}", hint=edit) from None
    if not isinstance(values, dict) or not all(isinstance(values.get(side, {}), dict) for side in SIDES):
        raise Usage(f"{path}: source and target should be mappings", hint=edit)
    unknown = sorted(set(values) - {*SIDES, *_OTHER_KEYS})
    unknown += [f"{side}.{key}" for side in SIDES for key in sorted(set(values.get(side, {})) - _CLUSTER_KEYS)]
    if unknown:
        why = f"the keys are source and target (with kubeconfig and context), {', '.join(_OTHER_KEYS)}"
        raise Usage(f"{path}: unknown key {unknown[0]}", why=why, hint=edit)
    for side in SIDES:
        own = str(values.get(side, {}).get("kubeconfig") or "")
        if own.startswith("~/"):
            values[side]["kubeconfig"] = str(home / own[2:])
    return values
