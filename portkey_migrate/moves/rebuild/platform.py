"""Turns the commands with which the plan has installed the platform into ones that need neither `migrate` nor K3s."""

import re
import shlex
from collections.abc import Iterable, Mapping, Sequence
from pathlib import PurePosixPath

from portkey_migrate.apps.platform.installed import InstalledRelease, commands_for_talos, documents_in, is_kubectl_apply
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import IN_THE_PLAN, Words
from portkey_migrate.core.plan.secrets import is_secret_key, looks_secret
from portkey_migrate.core.yaml_writer import document
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.moves.rebuild.contents import ADDRESS_KINDS, Contents
from portkey_migrate.systems import helm

ADDRESSES = "addresses.yaml"
#: The variables of the page, by the placeholders that they stand for.
_VARIABLES = {"{target}": '"$CONTEXT"', "{repo}": '"$REPOSITORY"', "{plan}": '"$PLAN"', "{saved}": '"$SAVED"'}
_PLACEHOLDER = re.compile(f"({'|'.join(map(re.escape, _VARIABLES))})")
_APPLY_ADDRESSES = ("kubectl", "--context", "{target}", "apply", "--server-side", "--filename", ADDRESSES)
_WIDTH = 76


class Platform:
    """The commands, in the order of the plan. A release that the owner's files in Git describe is left to GitOps, unless GitOps needs it."""

    def __init__(self, tasks: Sequence[Task], releases: Mapping[ObjectKey, InstalledRelease], contents: Contents, home: str, engine: str) -> None:
        """`engine`: the namespace of the GitOps engine."""
        self._releases, self._contents, self._home, self._engine = releases, contents, home, engine
        self._addresses = list(contents.addresses())
        self.commands: list[Words] = []
        self.files: dict[str, str] = {ADDRESSES: text_of(self._addresses)} if self._addresses else {}
        self.values_to_save: dict[ObjectKey, InstalledRelease] = {}
        self.other_tasks: dict[str, None] = {}  # their commands cannot be repeated, or not be shown
        for task, words in commands_for_talos(tasks):
            if (installation := helm.installation(words)) is not None:
                self._add_release(task, installation)
            elif is_kubectl_apply(words):
                self._add_manifests(task, words)
            elif not {"wait", "get", "status", "--replicas=0"}.intersection(words):
                self.other_tasks[task.name] = None
        if self._addresses and _APPLY_ADDRESSES not in self.commands:
            self.commands.append(_APPLY_ADDRESSES)

    def installs(self, key: ObjectKey) -> bool:
        """Whether a release or a workload comes from the plan. Manifests from the internet are known only by their address."""
        return key in self._releases or any(key.name in re.split("[/?]", word) for words in self.commands for word in words if "://" in word)

    def _add_release(self, task: Task, installation: helm.Installation) -> None:
        key, release = installation.key, self._releases[installation.key]
        is_needed_first = key.namespace == self._engine or key.name == "cilium"
        if not is_needed_first and any(map(self._contents.comes_from_git, (key, release.installation.origin))):
            return
        if installation.chart != release.installation.chart:  # such as an operator, before the chart that has its custom resources too
            self._add(task, installation.words)
            return
        file = values_file(key)
        if release.values is None:
            self.values_to_save[key] = release
            file = f"{{saved}}/{file}"
        else:
            self.files[file] = document(release.values)
        self._add(task, release.installation.again(release.version, file))  # its last form, at its first place

    def _add_manifests(self, task: Task, words: Words) -> None:
        """Namespaces and addresses are written as Talos has them now. Any other file beside the plan is copied, unless it looks secret."""
        named = {word: documents for word in words if (documents := documents_in(word, self._home))}
        keys = {ObjectKey.of(manifest) for documents in named.values() for manifest in documents if "name" in manifest.get("metadata", ())}
        written = {"Namespace", *ADDRESS_KINDS}.difference(self._contents.cluster.unread)
        if keys and all(key.kind in written for key in keys):
            if self._addresses and any(key.kind in ADDRESS_KINDS for key in keys):
                self._add(task, _APPLY_ADDRESSES)
            return
        copies = {word: f"manifests/{task.name}/{PurePosixPath(word).name}" for word, documents in named.items() if not looks_secret(documents)}
        self.files |= {file: text_of(named[word]) for word, file in copies.items()}
        self._add(task, tuple(word.partition(IN_THE_PLAN)[0] + copies[word] if word in copies else word for word in words))

    def _add(self, task: Task, words: Words) -> None:
        needs_k3s = any("{source}" in word or word.startswith("k3s:") for word in words)
        if (
            needs_k3s
            or looks_secret(list(words))
            or any(is_secret_key(word.partition("=")[0]) for word in words if word.startswith("-") or "=" in word)
        ):
            self.other_tasks[task.name] = None
        elif words not in self.commands:
            self.commands.append(words)


def values_file(release: ObjectKey) -> str:
    return f"values/{release.namespace}.{release.name}.yaml"


def text_of(manifests: Iterable[Object]) -> str:
    return "---\n".join(map(document, manifests))


def for_the_shell(words: Words) -> str:
    """A command with the variables of the page, in lines that break before an option."""
    parts = [""]
    for word in words:
        quoted = "".join(_VARIABLES.get(piece) or shlex.quote(piece) for piece in _PLACEHOLDER.split(word) if piece) or "''"
        parts[-1:] = [parts[-1], quoted] if word.startswith("--") else [f"{parts[-1]} {quoted}".lstrip()]
    lines = parts[:1]
    for part in parts[1:]:
        lines[-1:] = [f"{lines[-1]} {part}"] if len(lines[-1]) + len(part) < _WIDTH else [lines[-1], part]
    return " \\\n  ".join(lines)
