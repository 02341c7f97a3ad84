"""What a command gets from its command line: its options, its files and its cluster."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import durationpy
import yaml

from portkey_migrate.lab.api.message import Request, Response
from portkey_migrate.lab.api.rights import ADMINISTRATOR
from portkey_migrate.lab.api.serve import handle
from portkey_migrate.lab.objects.kinds import KINDS, Kind
from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.world import Simulation

# ---- arguments ----
# Parses a command line as programs in Go do (`pflag`), and reads the files that it names.

#: An option that can stand without a value.
FLAG = "flag"
VALUE = "value"


class UsageError(Exception):
    """The message of the real parser."""


@dataclass
class Arguments:
    words: list[str]
    options: dict[str, list[str]] = field(default_factory=dict)  # long name without dashes → its values

    def get(self, name: str, default: str = "") -> str:
        """The last value of an option."""
        return self.options[name][-1] if name in self.options else default

    def all(self, name: str) -> list[str]:
        return self.options.get(name, [])

    def on(self, name: str, *, default: bool = False) -> bool:
        value = self.get(name, "true" if default else "false")
        if value not in ("true", "false"):
            raise UsageError(f'invalid argument "{value}" for "--{name}" flag: strconv.ParseBool: parsing "{value}": invalid syntax')
        return value == "true"


def parse(argv: Sequence[str], known: Mapping[str, str], short: Mapping[str, str]) -> Arguments:
    """`known`: long names with FLAG or VALUE. `short`: letters with their long names. Raises `UsageError` for everything else."""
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
                raise UsageError(f"unknown shorthand flag: '{word[1]}' in {word}")
            name, value = short[word[1]], word[2:].removeprefix("=")
            has_value = value
        if name not in known:
            raise UsageError(f"unknown flag: --{name}")
        if known[name] == FLAG:
            value = value if has_value else "true"
        elif not has_value:
            if not rest:
                raise UsageError(f"flag needs an argument: {word}")
            value = rest.pop(0)
        out.options.setdefault(name, []).append(value)
    return out


def seconds(text: str) -> float:
    """A duration as Go writes it: 5m, 1h30m, 300s."""
    try:
        return float(durationpy.from_str(text).total_seconds())
    except durationpy.DurationError:
        raise UsageError(f'invalid argument "{text}" for "--timeout" flag: time: invalid duration "{text}"') from None


def read(path: str, stdin: str) -> str:
    """The text of a file on the operator's machine. Raises `OSError`."""
    return stdin if path in ("-", "/dev/stdin") else Path(path).read_text(encoding="utf-8")


def table(rows: Sequence[Sequence[str]]) -> str:
    """Columns with three spaces between them, as Go's `tabwriter` aligns them."""
    widths = [max(len(row[n]) for row in rows) for n in range(len(rows[0]))] if rows else []
    lines = ["".join(cell if n == len(row) - 1 else cell.ljust(widths[n] + 3) for n, cell in enumerate(row)) for row in rows]
    return "".join(f"{line}\n" for line in lines)


# ---- access to a cluster ----
# Which cluster a command of an operator talks to, and its requests to the API server.
# The requests have the name of the command as their writer and no session, so that they do not count as changes of `migrate`.


class NoContextError(Exception):
    """The kubeconfig has no such context."""


class UnreachableError(Exception):
    """Nothing answers at the address."""


def cluster_of(world: Simulation, kubeconfig: str, context: str) -> str:
    """The cluster behind a context of a file, or of the lab's own kubeconfig. Raises `NoContextError` and `UnreachableError`."""
    name, issued = context or "source", world.environment.contexts
    if not kubeconfig and name not in world.tokens and name not in issued:
        raise NoContextError(name)
    host = _host_in_file(world, kubeconfig, context) if kubeconfig else issued.get(name, f"{name}.lab")
    cluster = world.hosts.get(host)
    if cluster is None or host in world.refused_hosts:
        raise UnreachableError(f"{host}:6443")
    return cluster


def _host_in_file(world: Simulation, kubeconfig: str, context: str) -> str:
    try:
        config = yaml.safe_load(Path(kubeconfig).read_text(encoding="utf-8"))
        name = context or config["current-context"]
        cluster = next(one["context"]["cluster"] for one in config["contexts"] if one["name"] == name)
        server = urlsplit(next(one["cluster"]["server"] for one in config["clusters"] if one["name"] == cluster))
        return world.environment.local_addresses.get(server.netloc, str(server.hostname))
    except OSError, StopIteration, KeyError, TypeError:
        raise NoContextError(context) from None


@dataclass(frozen=True)
class Api:
    """The API server of one cluster, for the operator who runs a command."""

    world: Simulation
    cluster: str
    actor: str

    def request(self, method: str, path: str, body: Object, media: str = "application/json") -> Response:
        token = f"{self.world.canary}-operator"
        self.world.tokens[self.cluster].setdefault(token, ADMINISTRATOR)
        headers = {"authorization": f"Bearer {token}", "content-type": media}
        reply = handle(self.world, self.cluster, Request(method, path, {"fieldManager": self.actor}, headers, json.dumps(body).encode(), self.actor))
        del self.world.tokens[self.cluster][token]
        assert isinstance(reply, Response)  # noqa: S101 (only a GET with `watch` is answered with something else)
        return reply

    def apply(self, obj: Object) -> tuple[str, str]:
        """Creates an object or merges it into the existing one. Returns what happened, or the server's error."""
        kind, metadata = KINDS[obj["kind"]], obj["metadata"]
        path = path_of(kind, metadata.get("namespace", ""))
        live = self.world.store.get(self.cluster, kind.kind, metadata.get("namespace", ""), metadata["name"])
        if live is None:
            reply = self.request("POST", path, {"apiVersion": kind.api_version, **obj})
            return ("created", "") if reply.status < 300 else ("", error_of(reply))  # noqa: PLR2004 (HTTP success)
        reply = self.request("PATCH", f"{path}/{metadata['name']}", {key: obj[key] for key in obj if key != "status"}, "application/merge-patch+json")
        if reply.status >= 300:  # noqa: PLR2004 (HTTP success)
            return "", error_of(reply)
        return ("unchanged" if json.loads(reply.body)["metadata"]["resourceVersion"] == live["metadata"]["resourceVersion"] else "configured"), ""


def path_of(kind: Kind, namespace: str) -> str:
    root = f"/apis/{kind.group}/{kind.version}" if kind.group else f"/api/{kind.version}"
    return f"{root}/namespaces/{namespace}/{kind.resource}" if kind.namespaced else f"{root}/{kind.resource}"


def error_of(reply: Response) -> str:
    """`(NotFound): namespaces "x" not found`, as clients print a Status."""
    try:
        status: Mapping[str, Any] = json.loads(reply.body)
    except ValueError:
        return "(NotFound): the server could not find the requested resource"
    return f"({status.get('reason', 'Unknown')}): {status['message']}"
