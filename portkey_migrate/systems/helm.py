"""Recognizes the commands of a plan that install a Helm chart, and derives those that download it, render it, and ask for its release."""

import hashlib
import json
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import PurePosixPath
from typing import Any

from portkey_migrate.core.cluster.load_balancer_classes import is_class_of_the_lan
from portkey_migrate.core.model import flatten, unflatten
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import VALUES_OF_K3S, Words

#: The status of a release whose last installation has ended without an error.
DEPLOYED = "deployed"
#: The kind in the key of a Helm release, which is no object.
RELEASE = "release"
_RELEASE_NAME, _RELEASE_NAMESPACE = "meta.helm.sh/release-name", "meta.helm.sh/release-namespace"
#: The path of a value with which a Service asks for an address, or for a pool of addresses.
_ADDRESS_REQUEST = re.compile(r"(?i)(^|[./])(loadBalancerIPs?|externalIPs|clusterIPs?|address-pool|lb-ipam-ips|io/ips)$")

_SHORT = {"-n": "--namespace", "-f": "--values", "-o": "--output", "-l": "--labels"}
# The options that take a value, by what they are for (facts/platform-components#helm).
_OF_REPOSITORY = (
    "--repo",
    "--version",
    "--username",
    "--password",
    "--ca-file",
    "--cert-file",
    "--key-file",
    "--keyring",
    "--registry-config",
    "--repository-config",
    "--repository-cache",
)
_OF_VALUES = ("--values", "--set", "--set-string", "--set-json", "--set-file", "--set-literal")
_OF_CLUSTER = (
    "--namespace",
    "--kube-context",
    "--kubeconfig",
    "--kube-apiserver",
    "--kube-token",
    "--kube-ca-file",
    "--kube-as-user",
    "--kube-as-group",
    "--kube-tls-server-name",
)
_OTHERS = (
    "--timeout",
    "--description",
    "--history-max",
    "--labels",
    "--output",
    "--post-renderer",
    "--post-renderer-args",
    "--server-side",
    "--burst-limit",
    "--qps",
    "--color",
    "--content-cache",
)
_WITH_VALUE = frozenset((*_OF_REPOSITORY, *_OF_VALUES, *_OF_CLUSTER, *_OTHERS))
_DOWNLOAD = (*_OF_REPOSITORY, "--devel", "--verify", "--plain-http", "--pass-credentials", "--insecure-skip-tls-verify")
_RENDER = (*_OF_VALUES, "--namespace", "--dependency-update", "--skip-schema-validation")
#: Some charts refuse to render a ServiceMonitor or a Certificate for a cluster without its API, and Talos may not exist yet.
USUAL_APIS = (
    "monitoring.coreos.com/v1",
    "monitoring.coreos.com/v1/ServiceMonitor",
    "monitoring.coreos.com/v1/PodMonitor",
    "monitoring.coreos.com/v1/PrometheusRule",
    "cert-manager.io/v1",
    "gateway.networking.k8s.io/v1",
    "snapshot.storage.k8s.io/v1",
)
#: The options that a HelmRelease or an Application can state too, or that leave no trace in the release.
_PLAIN = (
    *_OF_VALUES,
    "--repo",
    "--version",
    "--namespace",
    "--kube-context",
    "--install",
    "--create-namespace",
    "--take-ownership",
    "--wait",
    "--timeout",
)
_OWN_FOLDER = ("{repo}", "{plan}", "/", ".")


@dataclass(frozen=True)
class Installation:
    """A command `helm upgrade` or `helm install`. Its words can contain placeholders."""

    program: str
    verb: str
    release: str
    chart: str
    options: tuple[Words, ...]  # each option with its value, as it was written

    @property
    def words(self) -> Words:
        return (self.program, self.verb, self.release, self.chart, *(word for option in self.options for word in option))

    @property
    def key(self) -> ObjectKey:
        """Where Helm stores the release."""
        return ObjectKey(RELEASE, self._last("--namespace") or "default", self.release)

    @property
    def repository_and_chart(self) -> tuple[str, str]:
        """The address of its repository, and the name that the chart has there."""
        address, _, name = self.chart.rpartition("/")
        return self._last("--repo") or address, name

    @property
    def is_plain(self) -> bool:
        """Whether it only installs a chart with some values, from a repository that needs no login."""
        is_public = re.fullmatch(r"(https?|oci)://[^@?]+", self.repository_and_chart[0]) and not self.chart.endswith(".tgz")
        return bool(is_public) and all(_name(option) in _PLAIN for option in self.options)

    @property
    def has_repository(self) -> bool:
        """False: the chart is a folder or an archive of the operator."""
        return bool(self._options(["--repo"])) or ("/" in self.chart and not self.chart.startswith(_OWN_FOLDER))

    @property
    def version(self) -> str:
        """The version that the command asks for; "": the newest."""
        return self._last("--version")

    @property
    def archive(self) -> str:
        """The name of the downloaded file. It changes with the repository and with the version."""
        origin = json.dumps([self.chart, *self._options(["--repo", "--version", "--devel"])])
        name = re.sub(r"[^\w.+-]", "_", "-".join(filter(None, (PurePosixPath(self.chart).name, self.version))))
        return f"{name}-{hashlib.sha256(origin.encode()).hexdigest()[:12]}.tgz"

    @property
    def origin(self) -> ObjectKey | None:
        """Where K3s has the values to which the command refers with `--values k3s:KIND/NAMESPACE/NAME`."""
        return next((ObjectKey.parse(found[1]) for word in self._options(["--values"]) if (found := VALUES_OF_K3S.fullmatch(word))), None)

    @property
    def overrides(self) -> dict[str, Any]:
        """The values that `--set-json` gives, by path. The key `overrides` of a task becomes such options."""
        found = {}
        for path, _, text in (word.partition("=") for word in self._options(["--set-json"])):
            with suppress(ValueError):
                found[path] = json.loads(text)
        return found

    @property
    def other_layers(self) -> int:
        """The number of options that give values beyond `origin` and a merge patch of `overrides`."""
        return sum(_name(option) in _OF_VALUES for option in self.options) - 1 - sum("[" not in path for path in self.overrides)

    @property
    def settings(self) -> list[Words]:
        """The options that set single values."""
        return [option for option in self.options if _name(option) in _OF_VALUES and _name(option) != "--values"]

    @property
    def takes_ownership(self) -> bool:
        return ("--take-ownership",) in self.options

    def without(self, options: Collection[Words]) -> Installation:
        return replace(self, options=tuple(option for option in self.options if option not in options))

    def with_files(self, files: Iterable[str]) -> Installation:
        """The same installation with other files of values."""
        others = (option for option in self.options if _name(option) != "--values")
        return replace(self, options=(*others, *(("--values", file) for file in files)))

    def pull(self, folder: str) -> Words:
        return (self.program, "pull", self.chart, *self._options(_DOWNLOAD), "--destination", folder)

    def template(self, chart: str, kubernetes: str, apis: Iterable[str] = USUAL_APIS) -> Words:
        """Renders `chart` with the values of the installation, without a cluster. `kubernetes`: its version, or ""."""
        capabilities = ("--api-versions", ",".join(apis), *(("--kube-version", kubernetes) if kubernetes else ()))
        options = (word.replace("{target}", "target") for word in self._options(_RENDER))  # that context may not exist yet
        definitions = () if ("--skip-crds",) in self.options else ("--include-crds",)
        return (self.program, "template", self.release, chart, *options, *capabilities, *definitions)

    def from_archive(self, path: str) -> Words:
        """The same installation without a request to the repository."""
        options = (word for option in self.options if _name(option) not in _DOWNLOAD for word in option)
        return (self.program, self.verb, self.release, path, *options)

    def again(self, version: str, file: str) -> Words:
        """The same installation in a form that can be repeated, with all its values from one file. `version`: "" keeps that of the command."""
        replaced = ("--install", "--version", *_OF_VALUES)
        options = (word for option in self.options if _name(option) not in replaced for word in option)
        pinned = ("--version", version or self.version) if self.has_repository and (version or self.version) else ()
        return (self.program, "upgrade", "--install", self.release, self.chart, *pinned, *options, "--values", file)

    def history(self) -> Words:
        """Prints the newest revision of the release. `helm status` would also print its values, which can be secret."""
        return (self.program, "history", self.release, "--max", "1", "--output", "json", *self._options(_OF_CLUSTER))

    def values_of(self, name: str) -> list[str]:
        """The values of an option. Each is the next word, or it follows its option as in `--namespace=a` and `-na`."""
        return [option[-1] if option[1:] else re.sub(r"^(--[^=]*|-.)=?", "", option[0]) for option in self.options if _name(option) == name]

    def _last(self, name: str) -> str:
        return "".join(self.values_of(name)[-1:])

    def _options(self, names: Collection[str]) -> Words:
        return tuple(word for option in self.options if _name(option) in names for word in option)


def installation(command: Sequence[str]) -> Installation | None:
    """None: the command installs no chart, or runs Helm through another program."""
    if not command or PurePosixPath(command[0]).name != "helm":
        return None
    arguments, options, rest = list[str](), list[Words](), iter(command[1:])
    for word in rest:
        if not word.startswith("-"):
            arguments.append(word)
        else:
            options.append((word, next(rest, "")) if _SHORT.get(word, word) in _WITH_VALUE else (word,))
    match arguments:
        case [("upgrade" | "install") as verb, release, chart] if all(_name(option) != "--dry-run" for option in options):
            return Installation(command[0], verb, release, chart, tuple(options))
    return None


def installations(commands: Iterable[Sequence[str]]) -> list[Installation]:
    return [found for command in commands if (found := installation(command)) is not None]


def annotations_for(namespace: str, release: str) -> dict[str, str]:
    """The annotations of the objects of a release."""
    return {_RELEASE_NAMESPACE: namespace, _RELEASE_NAME: release}


def release_in(annotations: Mapping[str, str]) -> ObjectKey | None:
    """The release that the annotations of an object name."""
    return ObjectKey(RELEASE, annotations.get(_RELEASE_NAMESPACE, ""), annotations[_RELEASE_NAME]) if _RELEASE_NAME in annotations else None


def with_values(command: Sequence[str], values: Mapping[str, Any]) -> tuple[Words, str]:
    """A command that refers to these values of K3s, as Helm understands it, and its standard input.

    A value that is overridden with null is taken out here: Helm would also remove the default of the chart, or render the null.
    """
    fields, words = flatten(values), list[str]()
    for word in command:
        if words[-1:] == ["--set-json"] and word.removesuffix("=null") in fields:
            del fields[word.removesuffix("=null")], words[-1]
        else:
            words.append("-" if VALUES_OF_K3S.fullmatch(word) else word)
    return tuple(words), json.dumps(unflatten(fields), ensure_ascii=False, default=str)


def address_requests(values: Mapping[str, Any]) -> list[str]:
    """The paths of the values that would make both clusters announce one address."""
    requests = [path for path, value in flatten(values).items() if value and value != "None" and _ADDRESS_REQUEST.search(path)]
    return requests + [path for path, name in load_balancer_classes(values).items() if is_class_of_the_lan(name)]


def load_balancer_classes(values: Mapping[str, Any]) -> dict[str, str]:
    """The classes that values give to Services, by path."""
    return {path: str(value) for path, value in flatten(values).items() if value and path.rpartition(".")[2] == "loadBalancerClass"}


def merged(first: Mapping[str, Any], second: Mapping[str, Any]) -> dict[str, Any]:
    """Two layers of values, of which the second wins."""
    nested = {key: merged(first[key], value) for key, value in second.items() if isinstance(value, Mapping) and isinstance(first.get(key), Mapping)}
    return {**first, **second, **nested}


def texts_in(value: Any) -> Iterator[str]:
    """All strings among nested values."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, (list, Mapping)):
        for inner in value.values() if isinstance(value, Mapping) else value:
            yield from texts_in(inner)


def status_in_history(lines: Iterable[str]) -> str:
    """The status in the output of `Installation.history`, which can also contain warnings. "": there is none."""
    for line in lines:
        with suppress(ValueError, LookupError, TypeError):
            return str(json.loads(line)[-1]["status"])
    return ""


def _name(option: Words) -> str:
    word = option[0]
    return word.partition("=")[0] if word.startswith("--") else _SHORT.get(word[:2], word)
