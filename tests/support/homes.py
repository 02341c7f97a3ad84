"""The homes of the lab, as `migrate init` reads them, and the plans that it writes for them."""

import re
from collections.abc import Callable
from dataclasses import replace
from functools import cache
from pathlib import Path

import yaml

from portkey_migrate.apps.gitops import platforms
from portkey_migrate.commands.session.plan_files import names
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Plan
from portkey_migrate.core.model.versions import PROPOSED_TALOS
from portkey_migrate.core.plan import loader
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.world import Simulation
from portkey_migrate.moves import methods
from portkey_migrate.moves.inventory import read_inventory
from portkey_migrate.planning.files.files import files
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.contents import Contents
from tests.support.fake_cluster import FakeCluster
from tests.support.lab_worlds import new_world

#: Answers to what only the owner of a home knows, by a word of the question.
ANSWERS = {
    "API server": "192.168.0.99", "installer": f"factory.talos.dev/installer/abc:{PROPOSED_TALOS}", "router": "192.168.0.1",
    "DNS server": "192.168.0.1", "ISO": f"local:iso/talos-{PROPOSED_TALOS}-nocloud-amd64.iso",
    "new disks": "local-lvm", "mapping": "zigbee", "overlay": "rpi_generic", "MAC address": "bc:24:11:ad:b2:f3", "restic repository": "rest:http://192.168.0.5:8000/home",
}  # fmt: skip


def contents_of(world: Simulation, side: str) -> Contents:
    """The objects of a cluster of the lab, without a connection."""
    served = (kind for kind in KINDS if world.store.serves(side, kind))
    return Contents.of(ClusterObjects.from_manifests(found for kind in served for found in world.store.list(side, kind)))


def clusters_of(world: Simulation) -> tuple[Contents, Contents | None]:
    source, target = (contents_of(world, side) for side in ("source", "target"))
    return source, target if target.all("Node") else None


@cache
def home(world: str) -> Home:
    source, target = clusters_of(new_world(world, 1))
    return Home(world, "Europe/Berlin", source, target)


def home_with_objects(on_k3s, on_talos=()) -> Home:
    source, target = (Contents.of(ClusterObjects.from_manifests(objects)) for objects in (on_k3s, on_talos))
    return Home("home", "UTC", source, target if on_talos else None)


def answer(folder: Path) -> None:
    """Replace each `decide:` with the first choice, or with a suitable value, and change nothing else."""
    for file in (folder / "phases").glob("*.yaml"):
        text = re.sub(r"\{ decide: \[(\[.*?\]|[^],]+).*?\] \}", r"\1", file.read_text())
        text = re.sub(r'leave-behind: \{ decide: "(\[[^]]*\])[^"]*" \}', r"leave-behind: \1", text)
        file.write_text(re.sub(r'\{ decide: "([^"]*)" \}', lambda found: next(ANSWERS[word] for word in ANSWERS if word in found[1]), text))


def load(folder: Path) -> Plan:
    """Load a plan as a version does that has all products."""
    known = names()
    products = {role: tuple({*found, "flux", "none", "traefik", "local-path", "longhorn"}) for role, found in known.products.items()}
    return loader.load(folder, replace(known, products=products))


HomeOf = Callable[[str], Home]


def write(home: Home, folder: Path) -> Path:
    for path, text in files(home).items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_text(text)
    return folder


def planning_case(*names):
    """The objects in these files of tests/planning/orders."""
    folder = Path(__file__).parents[1] / "planning" / "orders"
    return [found for name in names for found in yaml.safe_load_all((folder / f"{name}.yaml").read_text())]


def context_of(home, plan, name, **systems):
    """The context of an app before Talos exists, with its inventory."""
    app, k3s = plan.apps[name], FakeCluster(found for _, found in home.source.cluster.items())
    context = Context(f"app/{name}", "", None, {"source": k3s, **systems}, None, None, migration=NothingBegun(), app=app, plan=plan)
    return replace(
        context, products=platforms.names(plan.platforms), inventory=read_inventory(app, context, methods.METHODS[app.method].guarantee.data)
    )
