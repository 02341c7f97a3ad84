"""What the portkey cluster has of its platform on K3s, for a plan that copies it.

The controllers of these components act on K3s without them, but on Talos only with a copy or an installation.
"""

from collections.abc import Iterator

from portkey_migrate.lab.app_facts import Facts
from portkey_migrate.lab.gitops.argocd_sync import NAMESPACE as ARGOCD
from portkey_migrate.lab.initial_objects import as_rendered, create_missing, make, workload_spec
from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.platform.components import CHART, COMPONENTS, Release, definition_of, manifests
from portkey_migrate.lab.world import Simulation

REPOSITORY = "https://git.lab/portkey/cluster.git"
_K3S = "source"


def add_to_git(world: Simulation, facts: Facts) -> None:
    """Gives each revision the rendered folders of `platform-in-git`."""
    for folder in facts["clusters"][_K3S].get("platform-in-git", ()):
        for folders in world.environment.git.revisions.values():
            folders[folder] = [*_rendered(world, folder.rpartition("/")[2], facts["charts"][folder])]


def create(world: Simulation, facts: Facts) -> None:
    """`platform` has one workload for each chart, and `platform-in-git` the folders of `charts` that Argo CD deploys."""
    k3s = facts["clusters"][_K3S]
    for chart, program in k3s["platform"].items():
        _create_program(world, chart, program)
    for folder in k3s.get("platform-in-git", ()):
        _deploy_folder(world, folder, facts["charts"][folder], k3s["argocd"])


def _create_program(world: Simulation, chart: str, program: Facts) -> None:
    kind = "DaemonSet" if "daemonset" in program else "Deployment"
    namespace, name = program[kind.lower()].split("/")
    world.environment.add_image(program["image"])
    create_missing(world, _K3S, {"kind": "Namespace", "metadata": {"name": namespace}})
    _define_kinds(world, chart)
    labels = {"app.kubernetes.io/name": name, **program.get("labels", {})}
    replicas = {"replicas": 1} if kind == "Deployment" else {}
    spec = workload_spec(labels, {"containers": [{"name": name, "image": program["image"]}]}, **replicas)
    metadata = {"name": name, "namespace": namespace, "labels": {CHART: f"{chart}-1.0.0", **program.get("labels", {})}}
    make(world, _K3S, {"kind": kind, "metadata": metadata, "spec": spec})


def _define_kinds(world: Simulation, chart: str) -> None:
    for kind in COMPONENTS[chart].defines + COMPONENTS[chart].watches:
        create_missing(world, _K3S, definition_of(kind))


def _deploy_folder(world: Simulation, folder: str, chart: Facts, argocd: Facts) -> None:
    name = folder.rpartition("/")[2]
    for dependency in chart["dependencies"]:
        _define_kinds(world, dependency)
    spec = {
        "project": "default",
        "source": {"repoURL": REPOSITORY, "targetRevision": argocd["revision"], "path": folder},
        "destination": {"server": "https://kubernetes.default.svc", "namespace": name},
        "syncPolicy": {"automated": dict(argocd["automated"]), "syncOptions": ["ServerSideApply=true", "CreateNamespace=true"]},
    }
    create_missing(world, _K3S, {"kind": "Application", "metadata": {"name": name, "namespace": ARGOCD}, "spec": spec})


def _rendered(world: Simulation, name: str, chart: Facts) -> Iterator[Object]:
    for dependency, version in chart["dependencies"].items():
        yield from manifests(world, COMPONENTS[dependency], Release(name, name, dependency, version, chart.get("values", {}).get(dependency, {})))
    for template in chart.get("templates", {}).values():
        yield as_rendered(template, {}, name)
