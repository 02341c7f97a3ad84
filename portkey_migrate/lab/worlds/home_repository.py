"""The Git repository of a home with Flux or Argo CD: a folder for each app, and one for each cluster of Flux that lists its Kustomizations.

Reproduces facts/flux#suspending and facts/simplifications#flux.
"""

from collections.abc import Iterable

from portkey_migrate.lab.app_facts import Facts
from portkey_migrate.lab.environment import Git
from portkey_migrate.lab.gitops.argocd_sync import NAMESPACE as ARGOCD
from portkey_migrate.lab.gitops.flux import NAMESPACE
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.worlds.home_manifests import manifests

BRANCH = "main"
FROM_GIT = ("argocd", "flux", "helm-release")  # values of `deployed`


def repository(facts: Facts) -> Git:
    """`flux` of a cluster says which `apps` its folder lists, and whether they are suspended there."""
    folders = {f"apps/{app}": _folder(app, values) for app, values in facts["apps"].items() if values.get("deployed") in FROM_GIT}
    for cluster in facts["clusters"].values():
        if flux := cluster.get("flux"):
            folders[flux["path"]] = [kustomization(app, f"./apps/{app}", suspend=flux.get("suspend", False)) for app in flux["apps"]]
    return Git({BRANCH: folders})


def _folder(app: str, values: Facts) -> list[Object]:
    if values["deployed"] != "helm-release":
        return manifests(app, values)
    chart = {"chart": app, "version": "0.1.0", "sourceRef": {"kind": "HelmRepository", "name": app}}
    release = {"interval": "30m", "chart": {"spec": chart}, "values": {"replicaCount": values.get("replicas", 1)}}
    namespace = values.get("namespaces", [app])[0]
    return [
        *([] if "manifests" in values else [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": app}}]),
        _object("HelmRepository", app, {"interval": "1h", "url": f"https://charts.home.arpa/{app}"}, namespace),
        _object("HelmRelease", app, release, namespace),
    ]


def kustomization(name: str, path: str, *, suspend: bool = False) -> Object:
    source = {"kind": "GitRepository", "name": NAMESPACE}
    spec = {"interval": "10m0s", "path": path, "prune": True, "sourceRef": source, **({"suspend": True} if suspend else {})}
    return _object("Kustomization", name, spec)


def application(name: str, namespace: str, *, automated: bool) -> Object:
    """An Application of Argo CD. Without `automated`, nothing is synced before somebody asks for it."""
    spec = {
        "project": "default",
        "source": {"repoURL": "https://git.home.arpa/me/home.git", "targetRevision": BRANCH, "path": f"apps/{name}"},
        "destination": {"server": "https://kubernetes.default.svc", "namespace": namespace},
        "syncPolicy": {"syncOptions": ["CreateNamespace=true"], **({"automated": {"prune": True, "selfHeal": True}} if automated else {})},
    }
    return _object("Application", name, spec, ARGOCD)


def bootstrap(path: str) -> Iterable[Object]:
    """What `flux bootstrap` leaves in the cluster, apart from its programs."""
    yield _object("GitRepository", NAMESPACE, {"interval": "1m0s", "url": "https://git.home.arpa/me/home.git", "ref": {"branch": BRANCH}})
    yield kustomization(NAMESPACE, f"./{path}")


def _object(kind: str, name: str, spec: Object, namespace: str = NAMESPACE) -> Object:
    return {"apiVersion": KINDS[kind].api_version, "kind": kind, "metadata": {"name": name, "namespace": namespace}, "spec": spec}
