"""Finds what has changed in an app on K3s since it was prepared, and is not on Talos.

Talos would start the app without such a change, so a check reports it.
"""

from collections.abc import Iterator, Mapping
from copy import deepcopy
from typing import Any

from portkey_migrate.apps.copies.copying import CopyObject
from portkey_migrate.apps.copies.rollouts import with_one_writer
from portkey_migrate.apps.objects.arrival import version_of
from portkey_migrate.apps.objects.operator_state import lost_state
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import BUILT_IN, REPLICAS, containers_of, pod_spec, workload_kind
from portkey_migrate.core.hints import Fix, back_to_planned
from portkey_migrate.core.model import AppInventory, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, skip, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.reading import read_assignment, require_all_kinds
from portkey_migrate.inspection.network.route_addresses import object_if_served
from portkey_migrate.inspection.nodes.placement import quantity
from portkey_migrate.inspection.objects.object_rules import cleaned, comparable, rule_of
from portkey_migrate.inspection.objects.writers import Values, values_of

#: It is not enough that Talos has these too: the move would not copy the data, or not stop the Pods on K3s.
_NEED_STEPS = ("PersistentVolumeClaim", *BUILT_IN)
_SIZE = "spec.resources.requests.storage"


def changes_since_prepared(context: Context) -> list[str]:
    """One sentence for each object that was added, changed, scaled or deleted. It names no values except replicas and sizes."""
    inventory = context.inventory
    if inventory is None or context.app is None:
        return []
    require_all_kinds(context)
    assignment = read_assignment(context, context.app)
    assigned, known = assignment.apps[context.app.name], {*inventory.owned, *inventory.shared, *inventory.objects}
    # All at once, the objects that are known by now are copied later, as K3s has them at its end.
    has_copies = inventory.moves_alone and context.has_target
    added = [key for key in (*assigned.owned, *assigned.shared) if str(key) not in known and _would_move(key)]
    changes = [f"{key} was added" for key in added if not has_copies or key.kind in _NEED_STEPS or _lacks(context, key)]
    for key, version in ((ObjectKey.parse(name), version) for name, version in inventory.versions):
        manifest = assignment.objects.get(key)
        if manifest is None:
            changes += [f"{key} was deleted"] if not has_copies or object_if_served(context, key.ref("target")) is not None else []
        elif has_copies and version not in _versions(key, manifest, inventory) and not _is_same_on_target(context, key):
            changes.append(f"{key} was changed")
    changes += _enlarged_claims(context, inventory, assignment.objects) if has_copies else ()
    return [*changes, *scaled(inventory, assignment.objects)]


def _enlarged_claims(context: Context, inventory: AppInventory, objects: Mapping[ObjectKey, Mapping[str, Any]]) -> Iterator[str]:
    """A copy has the size that its PVC had at the preparation, unless the plan gives it another one."""
    for volume in inventory.copied:
        key = ObjectKey("PersistentVolumeClaim", volume.namespace, volume.claim)
        size = value_at(objects.get(key), _SIZE)
        if volume.size and not volume.target_size and quantity(size) > quantity(volume.size):
            size_of_copy = value_at(context.get(key.ref("target")).object, _SIZE)
            if quantity(size) > quantity(size_of_copy):
                yield f"{key} was enlarged from {volume.size} to {size}"


def _versions(key: ObjectKey, manifest: Mapping[str, Any], inventory: AppInventory) -> Iterator[str]:
    """The version of an object, and that without the digests that a rollback has left in it. `images-are-equal` compares those."""
    yield version_of(key, manifest, inventory)
    tags = next((member.tagged_images for member in inventory.members if member.ref("") == key.ref("")), ())
    if tags:
        unpinned = deepcopy(manifest)
        containers: list[Any] = [*containers_of(pod_spec(key.kind, unpinned))]
        for container in containers:
            if (tag := container["image"].partition("@")[0]) in tags:
                container["image"] = tag
        yield version_of(key, unpinned, inventory)


def _would_move(key: ObjectKey) -> bool:
    return rule_of(key.kind).is_copied or key.kind == "PersistentVolumeClaim"


def _lacks(context: Context, key: ObjectKey) -> bool:
    """Whether Talos lacks an object. It has a ServiceAccount `default` in any case, but not what was added to it."""
    is_default = (key.kind, key.name) == ("ServiceAccount", "default")
    return not _is_same_on_target(context, key) if is_default else object_if_served(context, key.ref("target")) is None


def _is_same_on_target(context: Context, key: ObjectKey) -> bool:
    original, copy = context.get(key.ref("source")).object, object_if_served(context, key.ref("target"))
    if original is None or copy is None:
        return False
    if key.kind == "Secret":
        return original.get("data") == copy.get("data") or values_of(original, context) is Values.RENEWED
    as_it_is = cleaned(key.kind, original)
    as_applied_to_the_copy = with_one_writer(as_it_is, original, context)
    forms = (as_it_is, as_applied_to_the_copy, CopyObject(*key).content(context))
    return comparable(key.kind, cleaned(key.kind, copy)) in (comparable(key.kind, form) for form in forms)


def scaled(inventory: AppInventory, objects: Mapping[ObjectKey, Mapping[str, Any]]) -> Iterator[str]:
    """Talos starts the recorded number of replicas. An autoscaler corrects it there, and `source-is-serving` reports a change from or to 0."""
    autoscaled = {
        (value_at(manifest, "spec.scaleTargetRef.kind"), key.namespace, value_at(manifest, "spec.scaleTargetRef.name"))
        for key, manifest in objects.items()
        if key.kind == "HorizontalPodAutoscaler"
    }
    for member in inventory.members:
        key = ObjectKey(member.kind, member.namespace, member.name)
        replicas = value_at(objects.get(key), REPLICAS) if workload_kind(member.kind).has_replicas and key not in autoscaled else None
        if replicas and member.replicas and replicas != member.replicas:
            yield f"{key} was scaled from {member.replicas} to {replicas}"


@check(real_case="test_arrival.py::test_apps_arrive_as_they_ran", when="between", needs_target=False, sources="facts/kubernetes#copied-objects")
def objects_are_as_prepared(context: Context) -> CheckResult:
    """No object of the app was added, changed or deleted on K3s since it was prepared, unless Talos has the same change."""
    inventory = inventory_of(context)
    if not inventory.versions:
        return skip("the app is installed separately on Talos" if inventory.installed else "the preparation has not recorded the object versions")
    changes = changes_since_prepared(context)
    values: Marks = {"value": len(changes), "threshold": 0, "cluster": "both"}
    if changes:
        again = Fix("change it back, or prepare it again", back_to_planned(context.subject))
        return block(f"on K3s, since the app was prepared: {listed(changes)}", again, **values)
    return worst_of([*lost_state(context)], ok(f"{len(inventory.versions)} objects are as they were prepared", **values))
