"""Finds the workloads that the plan selects for an app: by `select`, or else by the app's name, and in the order of `members`."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

from portkey_migrate.core.cluster.names import ARGOCD, FLUX
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import App, Selector, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.deployers import kustomization_contents
from portkey_migrate.inspection.assignment.external import ExternalServices
from portkey_migrate.inspection.assignment.objects import CONTROLLERS, LabelIndex, ObjectIndex, ObjectMeta, is_common_namespace, short_kind
from portkey_migrate.inspection.assignment.platform_parts import ROLES

#: The kinds that an app has without `select` and `members`. Plans rely on exactly these.
_BY_DEFAULT = ("Deployment", "StatefulSet", "CronJob")
_OPERATED_BY_DEFAULT = ("Alertmanager", "AutoscalingRunnerSet", "MariaDB")
_LIST_THEM = "list the app's workloads as members in phases/apps.yaml"
_SEE_INVENTORY = "correct `select` in phases/apps.yaml; `migrate inventory` lists all workloads"


class Problem(NamedTuple):
    """Why an app of the plan cannot be moved as it is written there."""

    what: str
    fix: str | Fix = ""
    is_not_found: bool = False  # the plan names something that K3s does not have


@dataclass
class Selection:
    """What the plan selects for one app."""

    workloads: list[ObjectKey] = field(default_factory=list)  # in start order
    named: set[ObjectKey] = field(default_factory=set)  # objects of any kind that it selects by name or label, and not with their namespace
    problems: list[Problem] = field(default_factory=list)


def selectors_by_name(keys: Collection[ObjectKey]) -> tuple[Selector, ...]:
    """The `select` that names these objects, each with its kind."""
    names = grouped((key.namespace, f"{key.kind}/{key.name}") for key in sorted(keys))
    return tuple(Selector(namespace, names=tuple(found)) for namespace, found in names.items())


class Selecting:
    """Applies the entries of a plan to a cluster. `gitops`: the product on K3s, as the plan names it."""

    def __init__(self, index: ObjectIndex, platform: Mapping[ObjectKey, str], gitops: str) -> None:
        self._index, self._platform, self._gitops = index, platform, gitops
        self._labels = LabelIndex((key, ObjectMeta(index.objects[key]).labels) for key in index.workloads)
        self._applications = {key.name: index.objects[key] for key in index.of_kind("Application")}
        self._by_name = grouped((key.name, key) for key in dict.fromkeys([*index.of_kind(*CONTROLLERS[:4], "Kustomization"), *index.workloads]))

    def select(self, app: App) -> Selection:
        selection = Selection()
        if app.select:
            self._by_selectors(app, selection)
            namespaces = list(dict.fromkeys(selector.namespace for selector in app.select))
        else:
            namespaces = self.namespaces_of(app)
            if not app.members:
                self._whole_namespaces(app, namespaces, selection)
        members = [key for name in app.members for key in self._member(name, app, namespaces, selection.problems)]
        selection.named.update(members)
        others = sorted(selection.workloads, key=lambda key: (key.kind == "CronJob", key.name != app.name, key.name))
        selection.workloads = list(dict.fromkeys([*members, *others]))
        return selection

    def selectors_for(self, name: str, workloads: Collection[ObjectKey]) -> tuple[Selector, ...]:
        """The shortest `select` with which an app of this name has exactly these workloads."""
        if set(self.select(App(name, "", (), 0, 0)).workloads) == set(workloads):
            return ()
        selectors = []
        for namespace in sorted({key.namespace for key in workloads}):
            own = [key for key in workloads if key.namespace == namespace]
            is_alone = all((key in own) != (key in self._platform) for key in self._index.workloads_in[namespace])
            names = tuple(key.name if self._named(Selector(namespace), key.name, []) == [key] else f"{key.kind}/{key.name}" for key in own)
            # Other apps will come to a namespace that every cluster has.
            selectors.append(Selector(namespace, names=() if is_alone and not is_common_namespace(namespace) else names))
        return tuple(selectors)

    def namespaces_of(self, app: App) -> list[str]:
        """The namespaces of an app without `select`: those to which GitOps deploys what has its name, or else the one with its name."""
        objects = self._index.objects
        if self._gitops == ARGOCD:
            for names in ((app.name,), app.members):
                applications = {name: self._applications.get(name) for name in names}
                if any(applications.values()):
                    return list(dict.fromkeys(value_at(found, "spec.destination.namespace") or name for name, found in applications.items()))
        if self._gitops == FLUX:
            kustomizations = [objects[key] for key in self._by_name.get(app.name, ()) if key.kind == "Kustomization"]
            contents = (entry for kustomization in kustomizations for entry in kustomization_contents(kustomization))
            deployed = dict.fromkeys(namespace for kind, namespace, _ in contents if kind.partition(".")[0] in (*_BY_DEFAULT, "HelmRelease"))
            return list(deployed or [app.name])
        return [app.name]

    def _by_selectors(self, app: App, selection: Selection) -> None:
        for selector in app.select:
            found = [key for name in selector.names for key in self._named(selector, name, selection.problems)]
            if selector.labels:
                wanted = {"matchLabels": selector.labels}
                found += sorted(self._labels.select(selector.namespace, wanted) | self._index.pod_labels.select(selector.namespace, wanted))
            selection.named.update(found)
            if not selector.labels and not selector.names:
                present = self._index.workloads_in.get(selector.namespace, ())
                # The plan can be older than the rights or the webhook that make the only workloads of its namespace look like components.
                found = [key for key in present if key not in self._platform] or [key for key in present if self._platform[key] in ROLES]
            if not found and not selector.names:
                labels = ",".join(f"{label}={value}" for label, value in selector.labels.items())
                what = f"namespace {selector.namespace} has no workload{f' with the labels {labels}' if labels else ''}"
                selection.problems.append(Problem(what, _SEE_INVENTORY, is_not_found=True))
            selection.workloads += [key for key in found if key in self._index.workloads]
        if not selection.workloads and not selection.problems and not app.members and not self._needs_no_workload(selection.named):
            selection.problems.append(Problem("`select` names no workload", _SEE_INVENTORY, is_not_found=True))

    def _needs_no_workload(self, keys: Collection[ObjectKey]) -> bool:
        return any(map(self._external.needs_no_workload, keys))

    @cached_property
    def _external(self) -> ExternalServices:
        return ExternalServices(self._index)

    def _named(self, selector: Selector, text: str, problems: list[Problem]) -> list[ObjectKey]:
        kind, _, name = text.rpartition("/")
        if kind:
            found = [key] if (key := self._index.find(kind, selector.namespace, name)) else []
        else:
            found = [key for key in self._by_name.get(name, ()) if key.namespace == selector.namespace and key.kind != "Kustomization"]
        if not found:
            problems.append(Problem(f"namespace {selector.namespace} has no {kind or 'workload'} named {name}", _SEE_INVENTORY, is_not_found=True))
        return [self._workload_of(key) if key.kind in CONTROLLERS else key for key in found]

    def _whole_namespaces(self, app: App, namespaces: Sequence[str], selection: Selection) -> None:
        present = [key for namespace in namespaces for key in self._index.workloads_in.get(namespace, ())]
        built_in = [key for key in present if key.kind in _BY_DEFAULT and not self._index.objects[key]["metadata"].get("ownerReferences")]
        selection.workloads = built_in or [key for key in present if key.kind in _OPERATED_BY_DEFAULT]
        if not selection.workloads:
            missing, elsewhere = f"namespace {' and '.join(namespaces)} has no workload", self._namespaces_with(app.name)
            if elsewhere and elsewhere != list(namespaces):
                fix = FileEdit(to_copy=f"phases/apps.yaml: select: [{{namespace: {elsewhere[0]}, names: [{app.name}]}}]")
                selection.problems.append(Problem(f"{missing}, but {', '.join(elsewhere)} has {app.name}", fix))
            else:
                selection.problems.append(Problem(missing, _LIST_THEM, is_not_found=True))

    def _member(self, name: str, app: App, namespaces: Sequence[str], problems: list[Problem]) -> Iterator[ObjectKey]:
        """The workload that `members` calls `name`. A chart with several workloads begins their names with that of the app."""
        for wanted in (name, f"{app.name}-{name}"):
            found = [key for key in self._by_name.get(wanted, ()) if key.namespace in namespaces and key.kind in _BY_DEFAULT]
            if len(found) > 1:
                places = " and a ".join(f"{key.kind} in {key.namespace}" for key in found)
                problems.append(Problem(f"there is a {places} named {wanted}, which is not supported"))
            if found:
                yield self._workload_of(found[0])
                return
        present = (key for namespace in namespaces for key in self._index.workloads_in.get(namespace, ()) if key.kind not in _BY_DEFAULT)
        others = [key for key in present if name in (key.name, short_kind(key).lower())]
        others = [key for key in others if key.kind in _OPERATED_BY_DEFAULT] or others
        missing = f"namespace {' and '.join(namespaces)} has no workload named {name}"
        if len(others) == 1:
            yield others[0]
        elif elsewhere := self._namespaces_with(name):
            problems.append(
                Problem(f"{missing}, but {', '.join(elsewhere)} has one", f"add that namespace to `select` of {app.name} in phases/apps.yaml")
            )
        else:
            problems.append(Problem(missing, _LIST_THEM, is_not_found=True))

    def _workload_of(self, key: ObjectKey) -> ObjectKey:
        top = self._index.top(key)
        return top if top in self._index.workloads else key

    def _namespaces_with(self, name: str) -> list[str]:
        return sorted({key.namespace for key in self._by_name.get(name, ()) if key.kind in ("Deployment", "StatefulSet")})
