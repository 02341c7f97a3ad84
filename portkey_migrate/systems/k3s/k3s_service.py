"""Reads how a machine runs K3s: its systemd unit, and the options that `migrate` depends on (facts/k3s#options-of-the-service).

Units, environment files and configuration files can contain the token of the cluster. No error quotes them.
"""

import re
import shlex
from collections.abc import Callable, Mapping, Sequence
from pathlib import PurePosixPath
from typing import Any, NamedTuple

import yaml

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.text import is_plain, listed
from portkey_migrate.systems.output import not_understood, parsing

DATA_DIR, CONFIG_FILE = "/var/lib/rancher/k3s", "/etc/rancher/k3s/config.yaml"
#: The name of the files that `migrate` adds to a folder of drop-ins. K3s and systemd read them in the order of their names, and the last one wins.
DROP_IN = "zz-portkey-migrate"
_KUBELET_FILES_OF_K3S = ("00-k3s-defaults.conf", "10-cli-config.conf")
_PATH = re.compile(r"/[A-Za-z0-9._/-]+")
_URL = re.compile(r"https://[\w.:\[\]-]+/?", re.ASCII)
_COMMAND_LINE = re.compile(r"argv\[\]=(.*) ; ignore_errors=")
_VARIABLE = re.compile(r"\$(\w+)|\$\{(\w+)\}")

#: Returns the output of a line that changes nothing on the machine.
Read = Callable[[str], str]
#: The values of each property of a unit. `EnvironmentFiles` has one for each file.
Properties = Mapping[str, Sequence[str]]


class K3sService(NamedTuple):
    unit: str = "k3s.service"
    program: str = "k3s"
    data_dir: str = DATA_DIR
    config_file: str = CONFIG_FILE
    server_argument: str = ""  # the value of `--server` in `ExecStart`, which wins over every configuration file
    #: Where `server` is set so that `migrate` cannot replace it; "": nowhere.
    fixed_server: str = ""
    port: int = 6443  # of its API, and so of the other servers
    registries_file: str = "/etc/rancher/k3s/registries.yaml"
    resolver_file: str = ""  # what Pods get in place of the machine's resolv.conf


def read_service(read: Read, machine: str, role: str) -> K3sService:
    """The service that runs `k3s server` or `k3s agent`, also if it is stopped and disabled. Raises `Blocked` unless there is exactly one."""
    names = [line.split()[0] for line in read("systemctl list-unit-files --no-legend 'k3s*.service' || true").splitlines() if line.strip()]
    units = show_units(read, [name for name in names if is_plain(name)], ("Id", "ActiveState", "ExecStart", "Environment", "EnvironmentFiles"))
    found = {}
    for name, properties in units.items():
        environment = _environment(read, properties)
        written = "".join(_COMMAND_LINE.findall("".join(properties.get("ExecStart", ())[-1:])))
        words = _expanded(written, environment).split()
        program = next((word for word in words if PurePosixPath(word).name == "k3s"), "")
        if program and next((word for word in words if word in ("server", "agent")), "") == role:
            found[name] = (program, written, words, environment)
    if not found:
        raise Blocked(
            f"no systemd unit of {machine} with a name like k3s*.service runs `k3s {role}`",
            why="`migrate` stops and starts K3s through systemd; give its unit such a name",
        )
    if len(found) > 1:
        raise Blocked(f"{listed(sorted(found))} of {machine} each run `k3s {role}`", why="delete the file of the unit that is not in use")
    ((unit, (program, written, words, environment)),) = found.items()
    config_file = checked_path(environment.get("K3S_CONFIG_FILE") or _argument(words, "--config", "-c") or CONFIG_FILE)
    configured = _configuration(read, machine, config_file)
    data_dir = _argument(words, "--data-dir", "-d") or configured.get("data-dir", ("", ""))[0] or environment.get("K3S_DATA_DIR") or DATA_DIR
    server, server_file = _argument(words, "--server", "-s"), configured.get("server", ("", ""))[1]
    port = _argument(words, "--https-listen-port") or configured.get("https-listen-port", ("", ""))[0]
    fixed = ""
    if server and (server not in written or not _URL.fullmatch(server)):
        server, fixed = "", f"an environment variable in ExecStart of {unit}"
    elif not server and server_file > f"{config_file}.d/{DROP_IN}.yaml":
        fixed = server_file
    service = K3sService(unit, program if program == "k3s" else checked_path(program), checked_path(data_dir).rstrip("/"), config_file, server, fixed)
    if registries := _argument(words, "--private-registry") or configured.get("private-registry", ("", ""))[0]:
        service = service._replace(registries_file=registries)
    if resolver_file := _resolver_file(words, configured, environment):
        service = service._replace(resolver_file=resolver_file)
    return service._replace(port=int(port)) if port.isdecimal() else service


def _resolver_file(words: Sequence[str], configured: Mapping[str, tuple[str, str]], environment: Mapping[str, str]) -> str:
    """The option `resolv-conf` of K3s, or of its kubelet."""
    arguments = " ".join([configured.get("kubelet-arg", ("", ""))[0], *words])
    named: list[str] = re.findall(rf"resolv-conf[= ]({_PATH.pattern})", arguments)
    return named[-1] if named else configured.get("resolv-conf", ("", ""))[0] or environment.get("K3S_RESOLV_CONF", "")


def show_units(read: Read, names: Sequence[str], properties: Sequence[str]) -> dict[str, Properties]:
    """Properties of systemd units, by their `Id`."""
    units: dict[str, Properties] = {}
    text = read(f"systemctl show {' '.join(names)} --property={','.join(properties)}") if names else ""
    blocks = [block for block in text.split("\n\n") if block.strip()]
    for block in blocks:
        values = grouped(line.partition("=")[::2] for line in block.splitlines())
        with parsing(listed(names), "systemctl", None):
            units[values["Id"][0]] = values
    if len(blocks) != len(names):  # systemd also describes a unit that it does not have
        raise not_understood(listed(names), "systemctl", None)
    return units


def checked_path(path: str) -> str:
    """A path of the machine that is used in commands."""
    if not _PATH.fullmatch(path):
        raise Blocked(
            f"the path {path[:80]!a} cannot be used in a command",
            why="it has to be absolute, and only letters, digits, dots, dashes, underscores and slashes are allowed",
        )
    return path


def _files(read: Read, patterns: Sequence[str]) -> dict[str, str]:
    """The text of each of these files that exists, in their order."""
    lines = read(f"grep -sH '' {' '.join(patterns)} || true").splitlines() if patterns else ()
    return {path: "\n".join([*texts, ""]) for path, texts in grouped(line.partition(":")[::2] for line in lines).items()}


def _environment(read: Read, properties: Properties) -> dict[str, str]:
    """The variables of a unit. Those of its files win over those of `Environment=`."""
    assignments = shlex.split(" ".join(properties.get("Environment", ())))
    paths = [checked_path(value.rpartition(" (")[0]) for value in properties.get("EnvironmentFiles", ()) if value]
    for text in _files(read, paths).values():
        assignments += text.splitlines()
    return {name.strip(): value.strip().strip("'\"") for name, _, value in (assignment.partition("=") for assignment in assignments)}


def _expanded(command_line: str, environment: Mapping[str, str]) -> str:
    return _VARIABLE.sub(lambda variable: environment.get(variable[1] or variable[2], ""), command_line)


def _argument(words: Sequence[str], *flags: str) -> str:
    """The last value of a flag, written as `FLAG VALUE` or `FLAG=VALUE`; "" without one."""
    value = ""
    for word, following in zip(words, [*words[1:], ""], strict=True):
        flag, equals, attached = word.partition("=")
        if flag in flags:
            value = attached if equals else following
    return value.strip("'\"")


def _configuration(read: Read, machine: str, config_file: str) -> dict[str, tuple[str, str]]:
    """The last value of each key in K3s' configuration file and its drop-ins, and the file that has it."""
    files = read_mappings(read, machine, config_file, f"{config_file}.d/*")
    return {str(key): (str(value or ""), path) for path, document in files.items() for key, value in document.items()}


def read_kubelet_settings(read: Read, machine: str, data_dir: str) -> list[str]:
    """The keys in the owner's drop-ins for the kubelet. K3s writes its defaults there too, and copies of the files that its flags name."""
    files = _files(read, [f"{checked_path(data_dir)}/agent/etc/kubelet.conf.d/*.conf"])
    own = {path: text for path, text in files.items() if PurePosixPath(path).name not in _KUBELET_FILES_OF_K3S}
    return sorted({str(key) for settings in _mappings(own, machine).values() for key in settings} - {"apiVersion", "kind"})


def read_mappings(read: Read, machine: str, file: str, *drop_ins: str) -> dict[str, Mapping[str, Any]]:
    """The content of each of these YAML files that exists, in the order of their paths."""
    files = _files(read, (checked_path(file), *drop_ins))
    return _mappings({path: text for path, text in files.items() if path == file or path.lower().endswith((".yaml", ".yml"))}, machine)


def _mappings(files: Mapping[str, str], machine: str) -> dict[str, Mapping[str, Any]]:
    values = {}
    for path, text in sorted(files.items()):
        try:
            document = yaml.safe_load(text) or {}
        except yaml.YAMLError:
            document = None
        if not isinstance(document, Mapping):
            raise Blocked(f"{path} of {machine} is not a YAML mapping", why="K3s would not start again with it; correct the file")
        values[path] = document
    return values
