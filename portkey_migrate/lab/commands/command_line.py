"""What a command gets from its command line: its options, its files and its cluster."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

import yaml

from portkey_migrate.lab.api.message import Request, Response
from portkey_migrate.lab.api.rights import ADMINISTRATOR
from portkey_migrate.lab.api.serve import handle
from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.objects.kinds import KINDS

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

Object = dict[str, Any]
Result = dict[str, Any]

# ---- arguments ----
# Parses a command line as programs in Go do (`pflag`), and reads the files that it names.

#: An option that can stand without a value.
FLAG = "flag"
VALUE = "value"
#: Long names of options, each with FLAG or VALUE.
Options = Mapping[str, str]
_SECONDS = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0}


class CommandError(Exception):
    """The text on stderr. The exit status is 1."""


def outcome(takes: float, run: Callable[[], Result], error_prefix: str = "") -> Result:
    """The result of a command. `run` returns what differs from a success without output, or raises `CommandError`."""
    try:
        return {"code": 0, "stdout": "", "stderr": "", "takes": takes, **run()}
    except CommandError as error:
        return {"code": 1, "stdout": "", "stderr": f"{error_prefix}{error}\n", "takes": takes}


@dataclass
class Arguments:
    words: list[str]
    options: dict[str, list[str]] = field(default_factory=dict)  # long name without dashes → its values

    def get(self, name: str, default: str = "") -> str:
        """The last value of an option."""
        return self.options[name][-1] if name in self.options else default

    def all(self, name: str) -> list[str]:
        return self.options.get(name, [])

    def on(self, name: str) -> bool:
        return self.get(name) == "true"


def parse(argv: Sequence[str], known: Options, short: Mapping[str, str]) -> Arguments:
    """`short`: letters with their long names. Raises `CommandError` for everything else."""
    out, rest = Arguments([]), list(argv)
    while rest:
        word = rest.pop(0)
        if word == "--":
            out.words += rest
            break
        if word == "-" or not word.startswith("-"):
            out.words.append(word)
            continue
        name, has_value, value = word.removeprefix("--").partition("=")
        if not word.startswith("--"):
            if word[1] not in short:
                raise CommandError(f"unknown shorthand flag: '{word[1]}' in {word}")
            name, value = short[word[1]], word[2:].removeprefix("=")
            has_value = value
        if name not in known:
            raise CommandError(f"unknown flag: --{name}")
        if known[name] == FLAG:
            value = value if has_value else "true"
        elif not has_value:
            if not rest:
                raise CommandError(f"flag needs an argument: {word}")
            value = rest.pop(0)
        out.options.setdefault(name, []).append(value)
    return out


def parse_command(argv: Sequence[str], commands: Mapping[str, Options], common: Options, short: Mapping[str, str]) -> tuple[str, Arguments]:
    """The command of a program, which can have several words, and its arguments. Options may stand before it. `common`: those of all commands."""
    every = {name: kind for known in (*commands.values(), common) for name, kind in known.items()}
    words = parse(argv[1:], every, short).words
    for name, own in commands.items():
        length = len(name.split())
        if words[:length] == name.split():
            return name, Arguments(words[length:], parse(argv[1:], {**common, **own}, short).options)
    raise CommandError(f"the lab does not simulate `{' '.join([argv[0], *words[:2]])}`")


def seconds(text: str) -> float:
    """A duration as Go writes it: 5m, 1h30m, 300s."""
    parts = re.findall(r"([\d.]+)(ms|h|m|s)", text)
    if not parts or "".join(number + unit for number, unit in parts) != text:
        raise CommandError(f'invalid argument "{text}" for "--timeout" flag: time: invalid duration "{text}"')
    return sum(float(number) * _SECONDS[unit] for number, unit in parts)


def read(path: str, stdin: str) -> str:
    """The text of a file on the operator's machine."""
    try:
        return stdin if path in ("-", "/dev/stdin") else Path(path).read_text(encoding="utf-8")
    except OSError as error:
        raise CommandError(f"open {path}: {(error.strerror or '').lower()}") from None


def documents(path: str, stdin: str) -> list[Object]:
    """The YAML documents in such a file."""
    try:
        return [document for document in yaml.safe_load_all(read(path, stdin)) if document]
    except yaml.YAMLError as error:
        raise CommandError(f"error parsing {path}: {str(error).splitlines()[0]}") from None


def table(rows: Sequence[Sequence[str]]) -> str:
    """Columns with three spaces between them, as Go's `tabwriter` aligns them."""
    widths = [max(len(row[n]) for row in rows) for n in range(len(rows[0]))] if rows else []
    lines = ["".join(cell if n == len(row) - 1 else cell.ljust(widths[n] + 3) for n, cell in enumerate(row)) for row in rows]
    return "".join(f"{line}\n" for line in lines)


# ---- access to a cluster ----
# Which cluster a command of an operator talks to, and its requests to the API server.
# The requests have the name of the command as their writer and no session, so that they do not count as changes of `migrate`.


def cluster_of(world: Simulation, kubeconfig: str, context: str) -> str:
    """The cluster behind a context of a file, or of the lab's own kubeconfig."""
    name, issued = context or "source", environment_of(world).contexts
    if not kubeconfig and name not in world.tokens and name not in issued:
        raise CommandError(f'context "{name}" does not exist')
    host = _host_in_file(world, kubeconfig, context) if kubeconfig else issued.get(name, f"{name}.lab")
    cluster = world.hosts.get(host)
    if cluster is None or host in world.refused_hosts:
        raise CommandError(f"The connection to the server {host}:6443 was refused")
    return cluster


def _host_in_file(world: Simulation, kubeconfig: str, context: str) -> str:
    try:
        config = yaml.safe_load(Path(kubeconfig).read_text(encoding="utf-8"))
        name = context or config["current-context"]
        cluster = next(one["context"]["cluster"] for one in config["contexts"] if one["name"] == name)
        server = urlsplit(next(one["cluster"]["server"] for one in config["clusters"] if one["name"] == cluster))
        return environment_of(world).local_addresses.get(server.netloc, str(server.hostname))
    except (OSError, StopIteration, KeyError, TypeError):
        raise CommandError(f'context "{context}" does not exist') from None


def apply_object(world: Simulation, cluster: str, actor: str, obj: Object) -> str:
    """Creates an object or merges it into the existing one, as an administrator. Returns the server's error, if there is one."""
    kind, name, namespace = KINDS[obj["kind"]], obj["metadata"]["name"], obj["metadata"].get("namespace", "")
    root = f"/apis/{kind.api_version}" if kind.group else f"/api/{kind.version}"
    path = f"{root}/namespaces/{namespace}/{kind.resource}" if kind.namespaced else f"{root}/{kind.resource}"
    if world.store.get(cluster, kind.kind, namespace, name) is None:
        method, media, body = "POST", "application/json", {"apiVersion": kind.api_version, **obj}
    else:
        method, media, body = "PATCH", "application/merge-patch+json", {key: obj[key] for key in obj if key != "status"}
        path += f"/{name}"
    token = f"{world.canary}-operator"
    world.tokens[cluster][token] = ADMINISTRATOR
    headers = {"authorization": f"Bearer {token}", "content-type": media}
    reply = handle(world, cluster, Request(method, path, {"fieldManager": actor}, headers, json.dumps(body).encode(), actor))
    del world.tokens[cluster][token]
    assert isinstance(reply, Response)  # noqa: S101 (only a GET with `watch` is answered with something else)
    if reply.status < HTTPStatus.BAD_REQUEST:
        return ""
    return json.loads(reply.body)["message"] if "json" in reply.headers["Content-Type"] else reply.body.decode().strip()
