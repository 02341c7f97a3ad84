"""What the commands of the plan have installed on Talos, and how much of that may be written into Git."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import reduce
from pathlib import Path, PurePosixPath
from typing import Any, NamedTuple

from portkey_migrate.apps.platform.temporary_values import zero_replicas
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, Unreachable
from portkey_migrate.core.model import Task, flatten, unflatten
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import IN_THE_PLAN, Words
from portkey_migrate.core.plan.secrets import looks_secret
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.workloads.pod_security import ENFORCE
from portkey_migrate.systems import helm
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.helm_values import ChartValues, documents_in_file, read_values


class InstalledRelease(NamedTuple):
    """A Helm release of Talos, with the last command that the plan has for it."""

    installation: helm.Installation
    version: str  # of the chart that runs; "": Talos does not show the release
    values: Mapping[str, Any] | None  # None: they stay out of Git, because the plan does not state all of them, or they look secret
    stops_pods: bool = False  # it still has the 0 replicas with which the plan has installed it for an app. The page of a rebuild says so

    @property
    def can_follow_git(self) -> bool:
        """Whether its repository, chart, version and values describe all that runs."""
        return bool(self.version) and self.values is not None and self.installation.is_plain and not zero_replicas(self.installation)


def commands_for_talos(tasks: Iterable[Task]) -> Iterator[tuple[Task, Words]]:
    return ((task, words) for task in tasks for words in task.commands.run if any("{target}" in word for word in words))


def installed_releases(tasks: Iterable[Task], context: Context) -> dict[ObjectKey, InstalledRelease]:
    """The releases that these tasks have installed, as Talos runs them now."""
    last = {found.key: found for found in helm.installations(words for _, words in commands_for_talos(tasks))}
    return {key: release_of(found, _running(key, context), context.plan.home) for key, found in last.items()}


def release_of(installation: helm.Installation, running: ChartValues | None, home: str) -> InstalledRelease:
    """Any value that the plan does not state can be a secret: it comes from K3s, or the owner has set it since."""
    if running is None:
        return InstalledRelease(installation, "", None)
    layers = (layer for file in installation.values_of("--values") for layer in documents_in(file, home))
    stated = flatten(reduce(helm.merged, (*layers, unflatten(installation.overrides)), dict[str, Any]()))
    fields = {path: value for path, value in flatten(running.values).items() if value != 0 or path not in zero_replicas(installation)}
    is_stated = all(value == {} or (path, value) in stated.items() for path, value in fields.items())
    values = unflatten(fields) if is_stated and not looks_secret(running.values) else None
    return InstalledRelease(installation, running.version, values, stops_pods=fields != flatten(running.values))


def _running(release: ObjectKey, context: Context) -> ChartValues | None:
    try:
        return read_values(kube_of(context, "target"), release)
    except Blocked:
        return None
    except Unreachable as error:
        if not error.status:
            raise
        return None


# ---- the files that commands name ----


def is_kubectl_apply(words: Words) -> bool:
    return PurePosixPath(words[0]).name == "kubectl" and "apply" in words


def documents_in(word: str, home: str) -> list[Object]:
    """The content of the YAML file beside the plan that a word of a command names. Any other word has none."""
    _, is_in_the_plan, path = word.partition(IN_THE_PLAN)
    return documents_in_file(Path(home, path)) if is_in_the_plan else []


def applied_documents(tasks: Iterable[Task], home: str) -> Iterator[Object]:
    """The objects in the files beside the plan that these tasks apply to Talos."""
    for _, words in commands_for_talos(tasks):
        for word in words if is_kubectl_apply(words) else ():
            yield from documents_in(word, home)


def planned_profiles(tasks: Sequence[Task], home: str) -> dict[str, str]:
    """The profile of Pod Security that these tasks give to each namespace."""
    return profiles_of(document for document in applied_documents(tasks, home) if document.get("kind") == "Namespace")


def profiles_of(namespaces: Iterable[Object | None]) -> dict[str, str]:
    """The profile of Pod Security of each of these namespaces that has one."""
    return {
        ObjectMeta(namespace).name: ObjectMeta(namespace).labels[ENFORCE]
        for namespace in namespaces
        if namespace and ENFORCE in ObjectMeta(namespace).labels
    }
