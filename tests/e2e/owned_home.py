"""A home with one app for each deployer. Each app is compared with a twin, which gets the same revisions and which `migrate` never touches."""

import json
from contextlib import ExitStack

import yaml

from tests.e2e.case import CASES, OwnClusters
from tests.e2e.deployers import Revision
from tests.e2e.site import argocd, flux, platforms

KINDS = "configmaps,secrets,persistentvolumeclaims,deployments,services,ingresses"
#: The starts of the labels and annotations that say nothing about the owner's manifest.
NOT_COMPARED = ("portkey-migrate.io/", "deployment.kubernetes.io/revision", "pv.kubernetes.io/", "volume.kubernetes.io/", "volume.beta.")
#: Each object gets its own.
ALLOCATED = ("clusterIP", "clusterIPs", "volumeName")


def objects_of(cluster, app, names_as=None):
    """The objects of an app by kind and name. `names_as`: another app, whose name they get wherever they have that of their own."""
    text = cluster.kubectl("get", KINDS, f"--namespace={app}", "--output=json", "--show-managed-fields")
    found = json.loads(text.replace(app, names_as or app))["items"]
    return {f"{item['kind']}/{item['metadata']['name']}": item for item in found if item["metadata"]["name"] in _names(names_as or app)}


def _names(app):
    return {app, "settings", "login", "data"}


def _leaves(value, path=()):
    if isinstance(value, dict):
        for key, item in value.items():
            yield from _leaves(item, (*path, key)) if item != {} else [((*path, key), item)]
    elif isinstance(value, list) and value and all(isinstance(item, dict) and "name" in item for item in value):
        yield from _leaves({item["name"]: item for item in value}, path)
    else:
        yield path, value


def content_of(manifest):
    """The values of an object by their paths."""
    metadata = {part: manifest["metadata"].get(part, {}) for part in ("labels", "annotations")}
    values = _leaves({**manifest, "metadata": metadata, "status": {}})
    return {" ".join(path): value for path, value in values if value != {} and path[-1] not in ALLOCATED and not path[-1].startswith(NOT_COMPARED)}


def managed_fields(manifest, is_wanted):
    """The paths of the single values that some managers have."""
    entries = (entry for entry in manifest["metadata"].get("managedFields", ()) if is_wanted(entry["manager"]))
    return {" ".join(path) for entry in entries for path, _ in _leaves(entry["fieldsV1"]) if path[-1] != "."}


def differences(name, moved, twin):
    """A line for each value that differs, and for each field of the owner that `migrate` manages."""
    ours, theirs = content_of(moved), content_of(twin)
    for path in sorted(ours.keys() | theirs.keys()):
        if ours.get(path) != theirs.get(path):
            yield f"{name}: {path} is {ours.get(path)!r}, and {theirs.get(path)!r} in the twin"
    of_the_owner = managed_fields(twin, lambda manager: manager.startswith(("kubectl", "helm", "kustomize", "argocd")))
    if taken := sorted(of_the_owner & managed_fields(moved, lambda manager: manager == "portkey-migrate")):
        yield f"{name}: portkey-migrate manages {len(taken)} of the owner's fields, such as {taken[-1]}"


class OwnedHome(OwnClusters):
    """Its apps are committed on Talos. Its deployers need at most one GitOps engine."""

    def __init__(self, folder, installed, site, stack, deployers):
        engines = {deployer.engine for deployer in deployers} - {""}
        super().__init__(folder, installed, site, stack, ("coredns", "traefik", "local-path"))
        self.deployers = deployers
        self._twins = set()
        for cluster in self.clusters if engines else ():
            platforms.install(cluster, engines)
        if "flux" in engines:
            self._start_flux()
        if "argocd" in engines:
            self._start_argo_cd()
        for deployer in deployers:
            assert self.install(deployer, self.source, deployer.app) == []
        apps = [deployer.app for deployer in deployers]
        self.source.wait_for_workloads(*apps)
        self.addresses_of_ingresses(apps)
        self.init(**{app: {"soak": "0s"} for app in apps})
        self._move_side_by_side(apps)

    def _start_flux(self):
        self.git = flux.Git(self.site, self.clusters, {})
        self.stack.callback(self.git.stop)
        for cluster in self.clusters:
            cluster.kubectl("apply", "--filename=-", stdin=flux.GIT_REPOSITORY)

    def _start_argo_cd(self):
        self.repository = argocd.Repository(self.site, self.home / "repositories")
        self.stack.callback(self.repository.stop)
        [login] = (found for found in yaml.safe_load_all((CASES / "argocd-home/bootstrap.yaml").read_text()) if found["kind"] == "Secret")
        self.source.kubectl("apply", "--filename=-", stdin=json.dumps(login))
        for cluster in self.clusters:
            cluster.wait_for_workloads("argocd")

    def _move_side_by_side(self, apps):
        """The first phase with an app gets all of them, and the plan ends with it."""
        phases = sorted(self.folder.glob("phases/[0-9]*.yaml"))
        first = next(file for file in phases if '"app":' in json.dumps(yaml.safe_load(file.read_text())["do"]))
        for file in phases[phases.index(first) + 1 :]:
            file.unlink()
        self.edit(first.name, {"do": [[{"app": app} for app in apps]]})
        self.edit("apps.yaml", {"defaults": {"at-once": {"prepare": len(apps), "cutover": len(apps)}}})
        for _ in range(15):
            # The progress of another app can follow a question, which `do` would then not see.
            assert "✖ PKM-" not in self.do("advance -y", status=None)
            if {app["state"] for app in self.json("status")["apps"]} == {"committed"}:
                return
        raise AssertionError("`migrate advance` does not commit all apps")

    def install(self, deployer, cluster, app):
        return deployer.install(self, cluster, Revision(app, 1, deployer.has_volume))

    def upgrade(self, deployer, cluster, number):
        """Gives the app a revision. Returns what its deployer complains of."""
        return deployer.upgrade(self, cluster, Revision(deployer.app, number, deployer.has_volume))

    def differences_from_twin(self, deployer, cluster, number):
        """Gives the twin on a cluster a revision, and compares the app with it."""
        twin = f"{deployer.app}-of-{cluster.name}"
        if twin not in self._twins:
            self._twins.add(twin)
            assert self.install(deployer, cluster, twin) == []
        assert deployer.upgrade(self, cluster, Revision(twin, number, deployer.has_volume)) == []
        moved, twins = objects_of(cluster, deployer.app), objects_of(cluster, twin, names_as=deployer.app)
        assert moved.keys() == twins.keys()
        assert content_of(twins["ConfigMap/settings"])["data greeting"] == f"revision {number}"
        assert not [path for manifest in twins.values() for path in content_of(manifest) if f"until-{number}" in path]
        return [line for name in moved for line in differences(name, moved[name], twins[name])]


class Homes:
    """The one home that runs now. A plan has one GitOps engine, so Argo CD has a home of its own."""

    def __init__(self, tmp_path_factory, installed, site, deployers):
        """`deployers`: those of the selected tests."""
        self._new_folder, self._installed, self._site, self._deployers = tmp_path_factory.mktemp, installed, site, deployers
        self._stack = ExitStack()
        self._begun = []
        self._home = None

    def of(self, wanted):
        if wanted not in self._begun:
            self.close()
            self._begun = [deployer for deployer in self._deployers if is_of_argo_cd(deployer) == is_of_argo_cd(wanted)]
            self._home = OwnedHome(self._new_folder("owned"), self._installed, self._site, self._stack, self._begun)
        assert self._home is not None, "the apps have not moved: see the first test of this home"
        return self._home

    def close(self):
        self._home = None
        self._stack.close()


def is_of_argo_cd(deployer):
    return deployer.engine == "argocd"


def selected_deployers(request):
    """Those of the tests of a file that this run has."""
    tests = (item for item in request.session.items if item.path == request.path and hasattr(item, "callspec"))
    return list(dict.fromkeys(item.callspec.params["deployer"] for item in tests))
