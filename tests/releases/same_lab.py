"""Makes the lab of a release and today's lab agree on what a journal contains. It is imported with the code of either."""

import hashlib
import runpy
import uuid
from collections import Counter
from functools import partial
from pathlib import Path

from portkey_migrate.journal import trust
from portkey_migrate.lab.latency import RANGES
from portkey_migrate.lab.objects.store import Store
from portkey_migrate.lab.scenarios.changes import commit_change
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds import catalog

SEED = 1
#: In a recorded request, these stand for the folder of the lab's socket and for the folder with the plan, the journal and the operator's home.
LAB, WORK = "{{lab}}", "{{work}}"


def seal_journals_of_labs(set_attribute=setattr):
    """The journal of a lab gets a seal like a real one, so that the fixtures show whether an upgraded journal is still trusted."""
    set_attribute(trust, "needs_seal", lambda _world: True)


def make_world(world, plan):
    """Builds a world in which the uid of an object follows from its name, so that other objects in a later lab do not change it.

    Only for the lab's own process, because it changes the class `Store`.
    """
    create, created = Store.create, Counter()

    def create_with_uid(store, cluster, kind, obj, by, *, uid="", dry=False, **options):
        place = (cluster, kind, obj["metadata"].get("namespace", ""), obj["metadata"]["name"])
        digest = hashlib.sha256(f"{'/'.join(place)} {created[place]}".encode()).digest()
        new = create(store, cluster, kind, obj, by, uid=uid or str(uuid.UUID(bytes=digest[:16], version=4)), dry=dry, **options)
        created[place] += not dry
        return new

    Store.create = create_with_uid
    return catalog.make(str(plan / world) if world.endswith(".yaml") else world, SEED)


def give_addresses(world, own_addresses):
    """Commits to Git, for both clusters, that the Service of each of these apps is a load balancer."""
    for app, address in own_addresses:
        for side in ("source", "target"):
            commit_change(world, side, app, partial(_with_address, address))


def _with_address(address, manifest):
    if manifest["kind"] != "Service":
        return manifest
    metadata = {**manifest["metadata"], "annotations": {"lbipam.cilium.io/ips": address}}
    return {**manifest, "metadata": metadata, "spec": {**manifest["spec"], "type": "LoadBalancer"}}


def lose_first_configuration(world):
    """Only for the lab's own process, because it changes the class of `world.talos`."""
    talos = type(world.talos)
    finish = talos.finish_installation

    def finish_installation(_talos, running, _config):
        talos.finish_installation = finish
        running.stage = "maintenance"
        running.config = None

    talos.finish_installation = finish_installation


def break_objects(never_up):
    """Only for the lab's own process. While a release is recorded, the package `tests` is that of the release."""
    if never_up:
        runpy.run_path(str(Path(__file__).parents[1] / "support/never_up.py"))["install"](setattr, *never_up)


def fix_durations(end):
    """Everything takes the time at one end of its range, `low` or `high`.

    A release is recorded at the slow end and replayed at the fast end, so what it has waited for is complete before its next request.
    """
    Simulation.latency = lambda _world, name, _purpose="": getattr(RANGES[name], end)
