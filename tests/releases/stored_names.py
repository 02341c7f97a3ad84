"""Lists the names that a version writes into its journal. It is imported with the code of a release, and with today's."""

import typing
from contextlib import suppress
from dataclasses import MISSING, fields, is_dataclass, make_dataclass

from portkey_migrate.apps.gitops import platforms
from portkey_migrate.core.model import AppInventory, NodeInventory
from portkey_migrate.core.model.inventory import CopiedObjects  # every release since d6c8758a has it there
from portkey_migrate.moves import kinds, methods, registry
from portkey_migrate.systems.talos.configuration import Setup


def stored_names():
    """By what is stored, such as `step scale`: its fields or states."""
    return {
        **{what: sorted(field.name for field in fields(record)) for what, record in records().items()},
        **{f"check {id_}": [] for id_ in registry.CHECKS},
        **{f"product {name}": [] for products in platforms.PRODUCTS.values() for name in products},
        **{f"method {name}": list(kinds.lifecycle(method.kind, name).states) for name, method in methods.METHODS.items()},
        "kind phase": list(kinds.lifecycle("phase", "").states),
    }


def earlier_names():
    """What today's code reads under another name: checks, methods with their strategy, and the storage of a cluster as the ways of its volumes."""
    from portkey_migrate.core.earlier_releases import checks as earlier
    from portkey_migrate.core.model.tasks import ALL_AT_ONCE
    from portkey_migrate.moves.earlier_releases.inventories import DROPPED
    from portkey_migrate.moves.earlier_releases.steps import DROPPED_ARGUMENTS

    storage = {f"product {name}": [] for name in ("ceph-rbd", "local-path", "longhorn", "nfs")}
    at_once = {f"method {name}-at-once": methods.method_for(name, ALL_AT_ONCE) for name in methods.METHODS}
    strategy = {what: list(kinds.lifecycle(method.kind, method.name, ALL_AT_ONCE).states) for what, method in at_once.items()}
    todays = stored_names()
    dropped = {f"inventory {name}": [*todays[f"inventory {name}"], field] for name, field in DROPPED.items()}
    dropped |= {f"step {kind}": [*todays[f"step {kind}"], argument] for kind, argument in DROPPED_ARGUMENTS.items()}
    return storage | strategy | dropped | {f"check {id_}": [] for id_ in (*earlier.RENAMED_CHECKS, *earlier.CONDITIONS_OF_THE_ENGINE)}


def records():
    """The dataclasses that are built from stored JSON."""
    of_apps = next(iter(AppInventory.__subclasses__()), AppInventory)  # `InventoryWithCalls` has the fields of all releases
    inventories = {part.__name__: part for inventory in (of_apps, NodeInventory, CopiedObjects) for part in _parts(inventory)}
    inventories["AppInventory"] = inventories.pop(of_apps.__name__)
    return {
        **{f"step {kind}": step for kind, step in registry.STEPS.items() if _is_of_the_product(step)},
        **{f"inventory {name}": part for name, part in inventories.items()},
        **{f"change {part.__name__}": part for record in _records_in_changes() for part in _parts(record)},
    }


def _is_of_the_product(step):
    """Other tests of the same process define steps of their own."""
    return step.__module__.startswith("portkey_migrate.")


def _records_in_changes():
    """What a step stores with its change, so that a later attempt sends the same."""
    yield Setup
    with suppress(ImportError):  # early releases lack it
        from portkey_migrate.systems.k3s.k3s_service import K3sService

        yield make_dataclass("K3sService", [(name, object, K3sService._field_defaults.get(name, MISSING)) for name in K3sService._fields])


def _parts(annotation):
    if is_dataclass(annotation):
        yield annotation
    for inner in typing.get_type_hints(annotation).values() if is_dataclass(annotation) else typing.get_args(annotation):
        yield from _parts(inner)


def breaks(released, todays, todays_records):
    """Why today's code could not read what a release has stored."""
    gone = [f"{what} is gone" for what in released if what not in todays]
    gone += [f"{what} has lost {name}" for what, names in released.items() if what in todays for name in names if name not in todays[what]]
    without_default = [
        f"{what} has no default for the new field {field.name}"
        for what, record in todays_records.items()
        for field in fields(record)
        if what in released and field.name not in released[what] and field.default is MISSING and field.default_factory is MISSING
    ]
    return gone + without_default
