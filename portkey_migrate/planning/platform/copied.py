"""The copy of the platform as `migrate init` foresees it, and the reasons against an object for which it needs the whole plan."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from portkey_migrate.apps.platform.custom_dns import COREFILE, has_own_dns
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Task, flatten, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind
from portkey_migrate.core.model.tasks import COPY_PLATFORM, COPY_WHAT_ACTS_OUTSIDE
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.network.routes import OF_TRAEFIK, ROUTE_KINDS
from portkey_migrate.inspection.objects.address_requests import requests_of
from portkey_migrate.inspection.objects.object_rules import is_still_to_copy
from portkey_migrate.inspection.platform.components import Component, Terms, Way, components_of, product_names
from portkey_migrate.inspection.platform.fates import CUSTOM_DNS, Fates
from portkey_migrate.planning.home import Home, once_per_home
from portkey_migrate.planning.platform import charts
from portkey_migrate.planning.platform.overrides import traces_of_k3s

_OF_A_CONTROLLER = {"traefik": OF_TRAEFIK, "ingress-nginx": "nginx.ingress.kubernetes.io/"}


@once_per_home
def fates(home: Home) -> Fates:
    """The fates if the owner carries each component."""
    cilium = [Task("install-cilium", "run")] if home.converts_machines else []
    tasks = [*cilium, *charts.planned_tasks(home), Task(COPY_WHAT_ACTS_OUTSIDE, COPY_WHAT_ACTS_OUTSIDE)]
    terms = Terms(tasks, installed_apps=home.installed_apps, on_talos=home.on_talos.cluster, moves_at_once=home.all_at_once)
    terms = replace(terms, left=[*left_by_init(home, terms)])
    first = Fates(home.assignment, terms)
    reasons = {key.as_in_plans: reason for key in first.candidates if (reason := _reason_against(key, first, home))}
    return Fates(home.assignment, replace(terms, not_copied=reasons)) if reasons else first


def left_by_init(home: Home, terms: Terms) -> dict[str, str]:
    """The components that would be useless on Talos, each with the reason."""
    useless = {"nfs-subdir-external-provisioner": "its NFS server is lost when K3s is decommissioned"} if home.nfs_ends_with_k3s else {}
    if home.target is not None and home.addresses("target"):
        useless |= dict.fromkeys(_OF_A_CONTROLLER.keys() - {home.products[1].ingress}, f"Talos has {home.products[1].ingress}")
    found = (one for one in components_of(home.assignment, replace(terms, left=())) if one.way is Way.COPIED and one.products)
    return {one.name: useless[one.products[0].name] for one in found if one.products[0].name in useless}


def components(home: Home) -> list[Component]:
    """The components that `copy-platform` copies."""
    return [component for component in fates(home).components if component.way is Way.COPIED]


def has_product(home: Home, name: str) -> bool:
    return name in product_names(fates(home).components, Way.COPIED)


def missing(home: Home) -> set[ObjectKey]:
    """The objects of `copy-platform` that Talos lacks."""
    return {key for key in fates(home).to_copy if is_still_to_copy(home.on_talos.cluster.get(key))}


def has_task(home: Home) -> bool:
    """Whether the plan has `copy-platform`. A Talos that has everything needs no copy, but a plan keeps the task that it has."""
    is_planned = home.answers is not None and COPY_PLATFORM in home.answers.plan.tasks
    lacking = (key for key in missing(home) if key.kind != "Endpoints")
    return is_planned or any(lacking) or has_own_dns(home.assignment.objects.get(COREFILE))


def planned_tasks(home: Home) -> list[Task]:
    """The tasks that bring the platform, as a plan will have them."""
    copy = [Task(COPY_PLATFORM, COPY_PLATFORM, copies=tuple(map(str, fates(home).to_copy)))] if has_task(home) else []
    return [*charts.planned_tasks(home), *copy]


def arriving(home: Home) -> set[ObjectKey]:
    """The objects of no app that Talos has or gets."""
    found = fates(home)
    return {key for key in home.assignment.keys("unassigned") if found.of(key).way in ("copied", "recreated", "replaced")}


def not_copied(home: Home) -> dict[str, list[str]]:
    """The names of the owner's objects beside the platform that stay on K3s, by the reason."""
    return grouped((reason, key.as_in_plans) for key, reason in fates(home).staying.items() if key not in home.on_talos.cluster)


def about_staying_objects(home: Home) -> Iterator[str]:
    """One sentence for each reason."""
    for reason, names in not_copied(home).items():
        yield f"Left behind, because {reason}: {listed(names, 8)}."


def _reason_against(key: ObjectKey, found: Fates, home: Home) -> str:
    manifest = home.assignment.objects[key]
    selects_disks = key.kind == "StorageClass" and any(value_at(manifest, f"parameters.{name}") for name in ("diskSelector", "nodeSelector"))
    if (selects_disks and not home.longhorn_disks.patches) or (key.kind == "EndpointSlice" and traces_in(key, home)):
        return "they are bound to nodes or disks of K3s"
    if _names_k3s(key, home):
        return "they name an address or a path of K3s"
    return "Talos would serve them without their protection" if _loses_its_annotations(key, found, home) else ""


def traces_in(key: ObjectKey, home: Home) -> list[str]:
    """The addresses and paths of K3s that the copy of an object would have."""
    requests = requests_of(home.assignment.objects[key], moves_at_once=False)
    return sorted(traces_of_k3s({path: value for path, value in flatten(_content(key, home)).items() if path not in requests}, home))


def _names_k3s(key: ObjectKey, home: Home) -> bool:
    """An outdated address in a dashboard, a rule or a NetworkPolicy does less harm than their loss. `doubts` has the workloads."""
    if key == CUSTOM_DNS:
        return "/etc/coredns" in str(_content(key, home)) or bool(traces_in(key, home))
    is_harmless = key.kind in ("ConfigMap", "Secret", "Service", "NetworkPolicy") or group_and_kind(key.kind)[0] == "monitoring.coreos.com"
    return not is_harmless and key not in home.assignment.index.workloads and bool(traces_in(key, home))


def _loses_its_annotations(key: ObjectKey, found: Fates, home: Home) -> bool:
    """Another ingress controller ignores the annotations for a login or an allow list."""
    left = product_names(found.components, Way.LEFT)
    prefixes = tuple(_OF_A_CONTROLLER[name] for name in left if name in _OF_A_CONTROLLER)
    return key.kind in ROUTE_KINDS and any(name.startswith(prefixes) for name in ObjectMeta(home.assignment.objects[key]).annotations)


def _content(key: ObjectKey, home: Home) -> dict[str, Any]:
    return {field: value for field, value in home.assignment.objects[key].items() if field not in ("apiVersion", "metadata", "status")}
