"""Talos' folder for Argo CD: a root Application, and the Applications, ApplicationSets and AppProjects of what has moved."""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from pathlib import PurePosixPath

from portkey_migrate.apps.gitops.argocd import application_sets, skipping
from portkey_migrate.apps.gitops.argocd.applications import (
    IGNORED_PAUSE,
    IN_CLUSTER,
    RESPECT_IGNORED,
    applications_of_apps,
    division_of,
    generator_of,
    generators_in,
    ignoring_addresses,
    in_git,
    is_automated,
    names_a_cluster,
    sources_of,
    with_policy,
)
from portkey_migrate.apps.gitops.argocd.inline import LOGIN, can_be_written, last_applied, metadata_for_file, spec_for_file
from portkey_migrate.apps.gitops.folder import ROOT, FolderRequest, Location, TalosFolder, advice_on_inline_settings
from portkey_migrate.apps.gitops.staying import CHILDREN, Division, divide
from portkey_migrate.apps.platform.carried import installation_of
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Fields, unflatten, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.plan.secrets import looks_secret
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object, short_kind
from portkey_migrate.inspection.platform.shared_deployers import resource_name
from portkey_migrate.systems.helm import Installation, address_requests
from portkey_migrate.systems.kube.helm_values import UNREADABLE, chart_source, overridden_spec, overridden_values, with_last_source

KINDS = ("Application", "ApplicationSet", "AppProject")
#: The values with which the chart of a GitOps engine deploys apps.
DEPLOYS_APPS = re.compile(r"(.*\.)?(extraObjects|additionalApplications)|argocd-apps\.application(set)?s")
#: A Git generator passes over a folder whose name begins with a dot.
_FOLDERS = ("talos-apps", ".talos-apps")


def build(request: FolderRequest) -> TalosFolder | None:
    return _Folder(request).build()


class _Folder:
    """Each object is written as Talos has it, or else as it will get it from K3s."""

    def __init__(self, request: FolderRequest) -> None:
        self._request = request
        self._namespace = request.names.argocd_namespace
        assignment = request.assignment
        keys = sorted(assignment.index.of_kind(*KINDS))
        self._of_k3s = {key: with_policy(assignment.objects[key], request.policies.get(str(key))) for key in keys}
        self._generated = dict(self._of_k3s)  # as an ApplicationSet would make them
        for key, manifest in self._generated.items():
            self._of_k3s[key] = {**manifest, "spec": {**manifest.get("spec", {}), **ignoring_addresses(manifest, request.fates)}}
        self._of_talos = {key: manifest for key, manifest in request.on_talos.items() if key.kind in KINDS and key.name != ROOT}
        self._known = {(key.kind, key.name): manifest for key, manifest in (*self._of_k3s.items(), *self._of_talos.items())}
        self._apps = applications_of_apps(assignment, request.installed)
        self._parents = {key: found for key, found in self._of_k3s.items() if in_git(found, "Application") or in_git(found, "ApplicationSet")}
        self._notes = defaultdict[str, list[str]](list)
        self._left_out: dict[ObjectKey, str] = {}
        self._skipped: dict[ObjectKey, Mapping[ObjectKey, str]] = {}  # the objects that an Application skips, each with the reason
        self._releases = dict(self._find_releases())
        deploying = [self._known[key.kind, key.name] for key in (*self._apps, *self._releases)]
        self._repository = _repository(deploying, [*self._parents.values()]) or _repository([*self._of_k3s.values()], [])
        self._url = self._repository["repoURL"] if self._repository else ""
        for key in [*self._skipped]:
            if reason := self._obstacle_to_skipping(key):
                del self._releases[key], self._skipped[key]
                self._leave_out(key, reason)
        self._plain = request.checkout.values(self._url).including(map(unflatten, self._releases.values()))
        self._lacks_settings = False

    def build(self) -> TalosFolder | None:
        request = self._request
        if not (self._apps or self._releases or any(key.name == ROOT for key in request.on_talos)):
            return None
        moved = [*self._releases, *(key for key, names in self._apps.items() if names.isdisjoint(request.waiting))]
        sets = list(self._application_sets({key.name for key in moved})) if self._repository else []
        adopted = {name for manifest in sets for name in application_sets.to_adopt(manifest)}
        wanted = {("AppProject", value_at(manifest, "spec.template.spec.project")) for manifest in sets}
        for key in moved:
            wanted.add(("AppProject", value_at(self._known[key.kind, key.name], "spec.project")))
            if generator := self._own_generator_of(key):
                wanted.add(("ApplicationSet", generator))
            elif key.name not in adopted:
                wanted.add((key.kind, key.name))
        wanted.discard(("AppProject", "default"))
        for key, skipped in self._skipped.items():
            wanted -= {(other.kind, other.name) for other in _objects_of(self._of_k3s[key]) if other not in skipped}
        arriving = {*moved, *(key for key in self._of_k3s if (key.kind, key.name) in wanted)}
        arriving.update(key for key in self._of_k3s if key._replace(namespace=self._namespace) in map(ObjectKey.of, sets))
        for manifest in self._of_talos.values():
            wanted -= {(entry["kind"], entry["name"]) for entry in in_git(manifest)}
        taken = {name for kind, name in wanted if kind == "Application"} | adopted | _names_of_the_owner(request.on_talos)
        location = _locate(request.names.git_folder, self._url, [*self._of_k3s.values(), *self._of_talos.values()])
        stubs = dict(self._stubs(location))
        objects = [*self._files(wanted), *sets, *_new_releases(request, taken)]
        return TalosFolder(
            location,
            _root(self._namespace, {**(self._repository or {}), "path": location.path}),
            objects,
            dict(self._notes),
            tuple(self._releases),
            [key._replace(namespace=self._namespace) for key in moved if key.name in adopted],
            has_root=self._repository is not None,
            advice=advice_on_inline_settings(request.checkout, self._url) if self._lacks_settings else (),
            counterparts={key: key._replace(namespace=self._namespace) for key in arriving},
            left_out=dict.fromkeys(self._apps, "its app is not committed") | self._left_out,
            stubs=stubs,
        )

    def _stubs(self, location: Location) -> Iterator[tuple[str, list[Object]]]:
        """Also gives each of these Applications the source that has its stubs."""
        for key, skipped in self._skipped.items():
            path = skipping.folder_of(key.name, location)
            known = self._known[key.kind, key.name]
            own = {**known["spec"], "sources": sources_of(known)}
            self._known[key.kind, key.name] = {**known, "spec": with_last_source(own, {**(self._repository or {}), "path": path})}
            for reason in dict.fromkeys(reason for other, reason in skipped.items() if other.kind not in KINDS):
                self._notes[f"Application that skips {reason}"].append(key.name)
            yield path, skipping.stubs(self._of_k3s[key], skipped)

    def _obstacle_to_skipping(self, key: ObjectKey) -> str:
        """Why an Application cannot skip objects, with the remedy; "" if it can."""
        project = value_at(self._of_k3s[key], "spec.project")
        if self._repository is None:
            names = listed([f"{short_kind(other)} {other.name}" for other in self._skipped[key]])
            return f"it also deploys {names}, and no Application names a Git repository. Create it on Talos with values that leave these out"
        if not skipping.allows(self._known.get(("AppProject", project)), self._url):
            return f"it has to read {self._url} to skip some objects. Add that to `sourceRepos` of AppProject {project} on both clusters"
        return ""

    def _leave_out(self, key: ObjectKey, reason: str) -> None:
        """Talos' root succeeds a parent that has nothing but Applications, so that needs no note."""
        self._left_out[key] = reason
        has_successor = key in self._parents and all(entry["kind"] in (*KINDS, "Namespace") for entry in in_git(self._of_k3s[key]))
        if self._copy_of(key) is None and (installation_of(key, self._request.tasks) or not has_successor):
            self._notes[f"Application of K3s that Talos does not get, because {reason}"].append(key.name)

    def _copy_of(self, key: ObjectKey) -> Object | None:
        return self._of_talos.get(key._replace(namespace=self._namespace))

    def _own_generator_of(self, key: ObjectKey) -> str:
        """The ApplicationSet that the owner has written for Talos, and that generates an Application there."""
        copy = self._copy_of(key)
        name = generator_of(copy) if copy else ""
        return "" if application_sets.is_from_k3s(self._copy_of(ObjectKey("ApplicationSet", "", name))) else name

    def _find_releases(self) -> Iterator[tuple[ObjectKey, Fields]]:
        """The Applications that take over what the plan has installed or copied, each with its overrides."""
        for key, manifest in self._of_k3s.items():
            if key.kind != "Application" or key in self._apps:
                continue
            request = self._request
            found, copy = installation_of(key, request.tasks), self._copy_of(key)
            if found:
                skipped, reason = _division_of_chart(key, found, request)
            else:
                skipped, reason = division_of(manifest, request.assignment, request.tasks, request.fates, request.waiting)
            is_complete = copy is not None and names_a_cluster(copy)
            if skipped and is_complete and not skipping.has_stubs(copy):
                reason = reason or "Talos has its own"
            if reason:
                self._leave_out(key, reason)
                continue
            if skipped or skipping.has_stubs(copy):  # Argo CD needs the directory also if it has no stub left
                self._skipped[key] = {**skipped, **self._own_project(manifest)}
            overrides = found.overrides if found else {}
            planned = {"metadata": {}, "spec": overridden_spec(manifest, overrides)}
            self._known[key.kind, key.name] = copy if copy and is_complete else planned
            yield key, overrides

    @staticmethod
    def _own_project(application: Object) -> dict[ObjectKey, str]:
        """After a rebuild, an Application could not sync the AppProject that it needs itself. So the root has that."""
        name = value_at(application, "spec.project")
        return {key: "its own AppProject" for key in _objects_of(application) if key.kind == "AppProject" and key.name == name != "default"}

    def _application_sets(self, moved: Collection[str]) -> Iterator[Object]:
        for key, manifest in self._of_k3s.items():
            if key.kind != "ApplicationSet":
                continue
            generated = {other: found for other, found in self._of_k3s.items() if generator_of(found) == key.name}
            copy = self._copy_of(key)
            if (copy is not None and not application_sets.is_from_k3s(copy)) or any(map(self._own_generator_of, generated)):
                continue  # the owner has replaced it
            applications = list(generated.values())
            reason = application_sets.obstacle(
                manifest, applications, is_of_this_cluster=not generated.keys().isdisjoint([*self._apps, *self._releases])
            )
            if self._request.assignment.places[key].assignment == "left-behind":
                reason = "it is left behind"
            if not reason and not can_be_written(manifest, self._plain):
                reason = "its inline settings can be secret"
                self._lacks_settings = True
            if reason:
                self._left_out[key] = reason
                self._notes[f"ApplicationSet of K3s that Talos does not get, because {reason}"].append(key.name)
                continue
            adopted = [other.name for other in generated if self._stays_generated(other, moved)]
            written = _manifest(key.kind, self._namespace, key.name, application_sets.for_talos(manifest, applications, adopted))
            yield {**written, "metadata": {**written["metadata"], "annotations": {application_sets.ADOPTS: " ".join(adopted)}}}

    def _stays_generated(self, key: ObjectKey, moved: Collection[str]) -> bool:
        """Whether its ApplicationSet would start nothing on Talos, and change nothing that runs there."""
        if key in self._skipped:  # the template lacks the source with its stubs
            return False
        copy = self._copy_of(key)
        owner = self._copy_of(ObjectKey("ApplicationSet", "", generator_of(copy))) if copy else None
        is_generated = copy is not None and owner is not None and not application_sets.leaves_out(owner, copy)
        if key.name in moved:
            return is_generated or _what_it_deploys(self._generated[key]) == _what_it_deploys(self._known[key.kind, key.name])
        is_new = key not in self._apps and installation_of(key, self._request.tasks) is None  # a new folder, which both clusters have found
        return is_generated and is_new and is_automated(copy)

    def _files(self, wanted: Collection[tuple[str, str]]) -> Iterator[Object]:
        originals = {(key.kind, key.name): manifest for key, manifest in self._of_k3s.items()}
        for kind, name in sorted(self._known.keys() & wanted):
            spec, inline = spec_for_file(kind, self._known[kind, name], self._plain)
            self._lacks_settings = self._lacks_settings or bool(inline) or spec is None
            if spec is None:
                self._notes["inline settings can be secret, so add your own file"].append(f"{kind} {name}")
                continue
            if inline:
                self._notes["settings that are only in the cluster, until you add them to these files"].append(f"{name} ({', '.join(inline)})")
            written = _manifest(kind, self._namespace, name, spec)
            yield {**written, "metadata": {**written["metadata"], **metadata_for_file(originals.get((kind, name), {}), self._plain)}}


def _what_it_deploys(application: Object) -> list[object]:
    return [value_at(application, f"spec.{field}") for field in ("project", "source", "sources", "destination.namespace", "ignoreDifferences")]


def _objects_of(application: Object) -> list[ObjectKey]:
    return [ObjectKey.parse(resource_name(entry)) for entry in in_git(application) if not entry.get("hook")]


def _new_releases(request: FolderRequest, taken: Collection[str]) -> Iterator[Object]:
    """An Application for each chart that only the plan had. `taken`: the names of other Applications.

    None syncs automatically: Argo CD renders a chart without the cluster, so a sync replaces the passwords and certificates that it has generated.
    """
    for key, release in request.releases.items():
        origin, is_unique = release.installation.origin, sum(other.name == key.name for other in request.releases) == 1
        if not is_unique or key.name in taken or (origin is not None and origin.kind == "Application"):
            continue
        if applied := request.on_talos.get(ObjectKey("Application", request.names.argocd_namespace, key.name)):
            # This is what the root has applied from Git, without the parameters that somebody has set in the cluster.
            edited = last_applied(applied).get("spec")
            yield from [_manifest(*ObjectKey.of(applied), edited)] if edited and not looks_secret(edited) else ()
        elif release.can_follow_git:
            url, chart = release.installation.repository_and_chart
            source = {
                "repoURL": url.removeprefix("oci://"),
                "chart": chart,
                "targetRevision": release.version,
                "helm": {"valuesObject": release.values},
            }
            spec = {"project": "default", "source": source, "destination": {"server": IN_CLUSTER, "namespace": key.namespace}}
            yield _manifest("Application", request.names.argocd_namespace, key.name, spec | {"syncPolicy": {"syncOptions": ["ServerSideApply=true"]}})


def _names_of_the_owner(on_talos: ClusterObjects) -> set[str]:
    """The Applications on Talos that do not come from this folder."""
    applications = {manifest["metadata"]["name"]: manifest for manifest in on_talos.list("Application")}
    return applications.keys() - {entry["name"] for entry in value_at(applications.get(ROOT), "status.resources") or ()}


def _division_of_chart(key: ObjectKey, installation: Installation, request: FolderRequest) -> Division:
    """What Talos gets of an Application whose chart a task installs. What else it deploys is copied, or has to be skipped."""
    fates = request.fates
    if not _deploys_more(key, installation, request):
        return Division({}, _obstacle(key, installation, request))
    assignment = request.assignment
    deployed = _objects_of(assignment.objects[key])
    of_chart = {other for other in deployed if fates and other in assignment.objects and fates.origins.comes_with_a_chart(other)}
    # Only the overrides keep Rook's charts from changing the pools of both clusters.
    if fates is None or of_chart.isdisjoint(assignment.index.workloads) or any(other.kind.endswith(".ceph.rook.io") for other in deployed):
        return Division({}, "it deploys more than the plan installs")
    others = [other for other in deployed if other not in of_chart or other.kind in CHILDREN or assignment.places[other].assignment == "left-behind"]
    return Division(divide(fates, others, request.waiting).left_out, _obstacle(key, installation, request))


def _deploys_more(key: ObjectKey, installation: Installation, request: FolderRequest) -> bool:
    """Whether an Application has more than the chart that the plan has installed."""
    assignment = request.assignment
    are_taken_out = any(value is None and DEPLOYS_APPS.fullmatch(path) for path, value in installation.overrides.items())
    deployers = set(assignment.index.of_kind("Application", "ApplicationSet"))
    running = {name for name, app in assignment.apps.items() if app.workloads and name not in request.installed}
    of_running_apps = (other for other in assignment.keys("app") if assignment.places[other].apps[0] in running)
    others = {*assignment.keys("left-behind"), *of_running_apps, *deployers} - (deployers if are_taken_out else set())
    deploying = [source for source in sources_of(assignment.objects[key]) if source.get("chart") or source.get("path")]
    return len(deploying) > 1 or key in map(assignment.deployers.source_of, others)


def _obstacle(key: ObjectKey, installation: Installation, request: FolderRequest) -> str:
    """Why Talos must not get an Application of the platform. "": it has its chart as the plan has installed it."""
    assignment = request.assignment
    application, options = assignment.objects[key], chart_source(assignment.objects[key]).get("helm") or {}
    if any(key in app.deployed_by for name, app in assignment.apps.items() if name in request.waiting):
        return "its app is not committed"
    if installation.other_layers != len(options.get("valueFiles") or ()) or installation.release != (options.get("releaseName") or key.name):
        return "its task differs from it in more than whole values"
    try:
        requests = address_requests(overridden_values(application, dict.fromkeys(installation.overrides)))
    except UNREADABLE:
        return "its values cannot be read"
    return "it asks for an address of K3s" if requests else ""


def _manifest(kind: str, namespace: str, name: str, spec: Object) -> Object:
    """It has no finalizer, so its deletion deletes no app (facts/argo-cd#cascading-deletion)."""
    return {"apiVersion": "argoproj.io/v1alpha1", "kind": kind, "metadata": {"name": name, "namespace": namespace}, "spec": spec}


def _root(namespace: str, source: Object) -> Object:
    policy = {"automated": {"selfHeal": True}, "syncOptions": [RESPECT_IGNORED]}
    spec = {"project": "default", "source": source, "destination": {"server": IN_CLUSTER, "namespace": namespace}, "syncPolicy": policy}
    return _manifest("Application", namespace, ROOT, {**spec, "ignoreDifferences": [IGNORED_PAUSE]})


def _repository(applications: Sequence[Object], parents: Sequence[Object]) -> dict[str, str] | None:
    """The repository that has the Applications of K3s, or else most apps, at the revision that most apps follow."""
    of_apps, of_parents = (
        Counter(
            (LOGIN.sub("", source["repoURL"]), source.get("targetRevision") or "HEAD")
            for application in group
            for source in sources_of(application)
            if not source.get("chart") and not source.get("repoURL", "oci:").startswith("oci:")
        )
        for group in (applications, parents)
    )
    own = {url for url, _ in of_parents or of_apps}
    ranked = (*of_apps.most_common(), *of_parents.most_common())
    return next(({"repoURL": url, "targetRevision": revision} for (url, revision), _ in ranked if url in own), None)


def _locate(chosen: str, url: str, deployers: Sequence[Object]) -> Location:
    """Argo CD does not stop at a kustomization.yaml when it searches folders, so the files cannot be hidden from it."""
    what = ""
    for top in map(PurePosixPath, [chosen] if chosen else _FOLDERS):
        finder = next((ObjectKey.of(deployer) for deployer in deployers if any(_finds(deployer, url, top))), None)
        if finder is None:
            return Location(str(top))
        what = f"{finder.kind} {finder.name} would deploy the Talos directory {top} in Git"
    raise Blocked(
        what, fix=Fix("exclude it there, or name another directory in phases/migration.yaml", "target: {git-folder: PATH}"), hint="migrate git"
    )


def _finds(deployer: Object, url: str, top: PurePosixPath) -> Iterator[bool]:
    """For each place that an Application or a Git generator reads: whether it can include files of a folder."""
    generators = (settings for kind, settings in generators_in(value_at(deployer, "spec.generators") or ()) if kind == "git")
    for source in (*sources_of(deployer), *generators):
        if PurePosixPath(source.get("repoURL", "")).stem != PurePosixPath(url).stem:  # one repository has several addresses
            continue
        if "path" in source:
            searches = value_at(source, "directory.recurse") and f"{top.name}/*" not in (value_at(source, "directory.exclude") or "")
            yield PurePosixPath(source["path"]).is_relative_to(top) or bool(searches and top.is_relative_to(source["path"]))
        files = (f"{top}/{name}.yaml" for name in ("kustomization", "application/argocd/app"))
        yield any(fnmatchcase(file, entry["path"]) for file in files for entry in source.get("files") or ())
        matching = [
            entry for entry in source.get("directories") or () if all(map(fnmatchcase, top.parts, PurePosixPath(entry["path"]).parts, strict=False))
        ]
        yield bool(matching) and not top.name.startswith(".") and {"path": str(top), "exclude": True} not in matching
