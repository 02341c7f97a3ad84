"""The copied components in Talos' directory, for both engines. tests/servers/conformance/test_patches_for_flux.py applies the patches."""

import json
from dataclasses import replace

import pytest
import yaml

from portkey_migrate.apps.gitops.argocd.copies import TakeOverRelease
from portkey_migrate.apps.gitops.argocd.folder import build
from portkey_migrate.apps.gitops.flux.folder import FluxFolder
from portkey_migrate.apps.gitops.flux.on_talos import is_our_patch
from portkey_migrate.apps.gitops.folder import FolderRequest
from portkey_migrate.core.model import Observation, Task
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.core.model.tasks import COPY_PLATFORM, Commands
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.inspection.network.route_addresses import GATEWAY
from portkey_migrate.inspection.platform.components import Terms
from portkey_migrate.inspection.platform.fates import Fates
from tests.apps.gitops import test_application_sets as sets
from tests.apps.gitops import test_argocd_folder as argocd
from tests.apps.gitops import test_argocd_takeover as takeover
from tests.apps.gitops import test_flux_folder as flux
from tests.support.flux_homes import flux_home, kustomization, release
from tests.support.manifests import ingress, manifest, proposed, service, website, workload
from tests.systems.api_servers import api, reply

__all__ = ["api"]

ADDRESS = "192.0.2.80"
METALLB = "metallb.io/loadBalancerIPs"
TRAEFIK = workload("Deployment/edge/edge", image="traefik:3")
KURED = workload("DaemonSet/edge/kured", image="ghcr.io/kubereboot/kured:1")
GATEWAY_WITH_ADDRESS = manifest(f"{GATEWAY}/edge/door", {"gatewayClassName": "traefik", "addresses": [{"value": ADDRESS}]})


def asking(namespace="edge", name="edge", labels=None):
    """A Service that asks for the address of K3s in two ways."""
    spec = service(namespace, name, type="LoadBalancer", loadBalancerIP=ADDRESS)["spec"]
    return manifest(f"Service/{namespace}/{name}", spec, labels=labels, annotations={METALLB: ADDRESS, "note": "stays"})


def request_for(home, waiting=(), **terms):
    assignment = proposed(home)
    fates = Fates(assignment, Terms(**terms))
    tasks = [Task(COPY_PLATFORM, COPY_PLATFORM, copies=tuple(map(str, fates.to_copy)))]
    return FolderRequest(assignment, ClusterObjects.from_manifests(()), PlatformNames(), waiting=waiting, tasks=tasks, fates=fates)


# ---- Argo CD ----


def deploying(name, *objects, **spec):
    """An Application with these objects."""
    application = argocd.application(name)
    application["spec"] |= spec
    keys = map(ObjectKey.of, objects)
    application["status"]["resources"] = [
        dict(zip(("group", "kind", "namespace", "name"), (*group_and_kind(key.kind), key.namespace, key.name), strict=True)) for key in keys
    ]
    return [application, *objects]


def argocd_folder(*of_k3s, **request):
    home = [*website("wiki", "wiki"), manifest("AppProject/argocd/home", {"sourceRepos": [argocd.URL]}), argocd.application("wiki"), *of_k3s]
    return build(request_for(home, **request))


def skipped(folder):
    """The objects that each Application skips."""
    return {path.rpartition("/")[2]: [f"{stub['kind']} {stub['metadata']['name']}" for stub in stubs] for path, stubs in folder.stubs.items()}


def test_application_of_a_copied_component_is_written_unchanged():
    home = deploying("edge", TRAEFIK, service("edge", "edge"), manifest("ClusterRole//edge"))
    folder = argocd_folder(*home)
    written = argocd.specs(folder)["Application edge"]
    assert (set(written), written["source"], folder.notes) == (set(home[0]["spec"]), home[0]["spec"]["source"], {})


def test_application_with_only_routes_is_written():
    folder = argocd_folder(TRAEFIK, service("edge", "edge"), *deploying("routes", ingress("edge", "dashboard", "edge")))
    assert ("Application routes" in argocd.specs(folder), folder.notes) == (True, {})


def test_application_with_the_route_of_an_app_waits_for_that_app():
    home = deploying("routes", ingress("wiki", "second", "wiki"), TRAEFIK)
    assert ("Application routes" in argocd.specs(argocd_folder(*home)), skipped(argocd_folder(*home))) == (True, {})
    assert skipped(argocd_folder(*home, waiting={"wiki"})) == {"routes": ["Ingress second"]}


@pytest.mark.parametrize(
    ("home", "terms", "reason"),
    [
        (deploying("edge", TRAEFIK), {"left": ["traefik"]}, "the plan leaves traefik"),
        (deploying("edge", KURED), {}, "`migrate` does not copy kured"),
        (deploying("edge", TRAEFIK), {"on_talos": ClusterObjects.from_manifests([TRAEFIK])}, "Talos has its own traefik"),
        (deploying("edge", manifest("ConfigMap/edge/deleted"))[:-1], {}, "K3s has none of its objects"),
        ([*deploying("edge", KURED), *deploying("twin", KURED)], {}, "Application twin deploys the same objects"),
        (deploying("edge"), {}, "it deploys nothing on K3s"),
    ],
)
def test_application_that_talos_does_not_get_is_named_with_the_reason(home, terms, reason):
    folder = argocd_folder(*home, **terms)
    assert "Application edge" not in argocd.specs(folder)
    assert [names for note, names in folder.notes.items() if note.endswith(reason)] == [["edge"]], folder.notes


@pytest.mark.parametrize(
    ("home", "expected", "note"),
    [
        (deploying("edge", TRAEFIK, argocd.application("wiki")), "Application wiki", None),
        (deploying("edge", TRAEFIK, KURED), "DaemonSet kured", "objects that stay on K3s, as `migrate` does not copy kured"),
        (deploying("edge", TRAEFIK, manifest("ConfigMap/edge/deleted"))[:-1], "ConfigMap deleted", "ConfigMap deleted, which K3s lacks"),
    ],
)
def test_application_goes_to_talos_without_the_objects_that_stay(home, expected, note):
    folder = argocd_folder(*home)
    own, added = argocd.specs(folder)["Application edge"]["sources"]
    assert (own, skipped(folder)) == (home[0]["spec"]["source"], {"edge": [expected]})
    assert f"{added['path']}/objects.yaml" in folder.files()
    assert folder.notes == ({f"Application that skips {note}": ["edge"]} if note else {})


def test_application_with_an_installed_chart_and_a_directory_skips_only_what_stays():
    chart = {"repoURL": "https://charts.longhorn.io", "chart": "longhorn", "targetRevision": "1.10.0"}
    manager = workload(
        "DaemonSet/longhorn-system/longhorn-manager", image="longhornio/longhorn-manager:v1.10.0", labels={"helm.sh/chart": "longhorn-1"}
    )
    job = manifest("RecurringJob.longhorn.io/longhorn-system/trim", {"task": "filesystem-trim"})
    home = deploying("disks", manager, job, KURED, project="default", source=None, sources=[chart, {"repoURL": argocd.URL, "path": "disks"}])
    install = ("helm", "install", "disks", "longhorn", "--repo", chart["repoURL"], "--values", "k3s:Application/argocd/disks")
    task = Task("install-longhorn", "run", commands=Commands((install,)))
    request = request_for([*website("wiki", "wiki"), argocd.application("wiki"), *home], tasks=[task])
    folder = build(replace(request, tasks=[*request.tasks, task]))
    assert (skipped(folder), len(argocd.specs(folder)["Application disks"]["sources"])) == ({"disks": ["DaemonSet kured"]}, 3)


def test_application_set_does_not_generate_an_application_that_skips_objects():
    owner = sets.generator()
    application, *objects = deploying("edge", TRAEFIK, KURED)
    application["metadata"] = sets.generated(owner, "edge")["metadata"]
    folder = argocd_folder(owner, application, *objects)
    assert (sets.left_out(folder)[2], len(argocd.specs(folder)["Application edge"]["sources"])) == (["edge"], 2)


def test_parent_keeps_its_projects_except_the_one_that_it_needs_itself():
    projects = [manifest(f"AppProject/argocd/{name}", {"sourceRepos": ["*"]}) for name in ("home", "platform")]
    folder = argocd_folder(*deploying("root", TRAEFIK, argocd.application("wiki"), *projects, project="platform"))
    assert skipped(folder) == {"root": ["Application wiki", "AppProject platform"]}
    assert set(argocd.specs(folder)) == {"Application root", "Application wiki", "AppProject platform"}


def test_directory_stays_the_same_once_talos_has_the_parent():
    home = [*website("wiki", "wiki"), *deploying("root", TRAEFIK, argocd.application("wiki"), project="default")]
    before = build(request_for(home))
    entries = [entry | ({} if entry["kind"] == "Application" else {"status": "Synced"}) for entry in home[-3]["status"]["resources"]]
    on_talos = manifest("Application/argocd/root", argocd.specs(before)["Application root"], status={"resources": entries})
    assert build(replace(request_for(home), on_talos=ClusterObjects.from_manifests([on_talos]))).files() == before.files()


def test_copy_of_a_parent_has_the_source_with_its_stubs_from_the_start(api):
    home = deploying("certs", TRAEFIK, argocd.application("wiki"), project="default")
    context = takeover.context_of(*home, tasks=[Task(COPY_PLATFORM, COPY_PLATFORM)])
    context.migration.reached = lambda *asked: asked[1] in ("done", "committed")
    path = "/apis/argoproj.io/v1alpha1/namespaces/argocd/applications"
    api.on("GET", f"{path}/certs", reply(200, home[0]))
    api.on("POST", path, reply(201, {}))
    source, target = (api.kube_with_argo_cd(side) for side in ("source", "target"))
    context.systems["source"].digest = source.digest
    target.send(TakeOverRelease("Application", "argocd", "certs").first_change(Observation(None), context), Observation(None), "1.1#1")
    spec = api.requests[-1].body["spec"]
    assert ("source" in spec, [source["path"] for source in spec["sources"]]) == (False, ["apps/certs", "talos-apps/skipped-on-talos/certs"])


def test_parent_that_the_owner_has_written_for_talos_is_left_alone():
    request = request_for([*website("wiki", "wiki"), *deploying("root", TRAEFIK, argocd.application("wiki"))])
    folder = build(replace(request, on_talos=ClusterObjects.from_manifests([argocd.application("root")])))
    assert ("Application root" in argocd.specs(folder), folder.stubs) == (False, {})


def test_remedy_for_a_project_that_forbids_the_repository_works():
    def folder(*allowed):
        chart = {"repoURL": "https://charts.example", "chart": "edge"}
        project = manifest("AppProject/argocd/charts", {"sourceRepos": [chart["repoURL"], *allowed]})
        return argocd_folder(project, *deploying("edge", TRAEFIK, KURED, project="charts", source=chart))

    (note,) = folder().notes
    assert f"{argocd.URL} to skip some objects. Add that to `sourceRepos` of AppProject charts" in note
    assert (skipped(folder()), skipped(folder(argocd.URL))) == ({}, {"edge": ["DaemonSet kured"]})


def test_application_ignores_the_addresses_that_the_copies_lack_and_keeps_its_own_rules():
    own = {"kind": "Secret", "jsonPointers": ["/data"]}
    policy = {"automated": {"selfHeal": True}, "syncOptions": ["CreateNamespace=true"]}
    home = deploying("edge", TRAEFIK, asking(), GATEWAY_WITH_ADDRESS, ignoreDifferences=[own], syncPolicy=policy)
    written = argocd.specs(argocd_folder(*home))["Application edge"]
    pointers = ["/metadata/annotations/metallb.io~1loadBalancerIPs", "/spec/loadBalancerIP"]
    assert written["ignoreDifferences"] == [
        own,
        {"kind": "Service", "name": "edge", "namespace": "edge", "jsonPointers": pointers},
        {"group": "gateway.networking.k8s.io", "kind": "Gateway", "name": "door", "namespace": "edge", "jsonPointers": ["/spec/addresses"]},
    ]
    assert written["syncPolicy"] == {**policy, "syncOptions": ["CreateNamespace=true", "RespectIgnoreDifferences=true"]}


@pytest.mark.parametrize("moves_at_once", [False, True])
def test_external_ips_are_ignored_only_if_the_nodes_get_new_addresses(moves_at_once):
    home = deploying("edge", TRAEFIK, service("edge", "edge", externalIPs=[ADDRESS]))
    assert ("ignoreDifferences" in argocd.specs(argocd_folder(*home, moves_at_once=moves_at_once))["Application edge"]) != moves_at_once


# ---- Flux ----

OF_THE_SERVICE = [("Service", {"loadBalancerIP": None}), ("Service", {"op": "remove", "path": "/metadata/annotations/metallb.io~1loadBalancerIPs"})]


def flux_folder(contents, others=(), spec=None, **request):
    """`contents`: what the Kustomization `edge` has applied."""
    home = [*flux_home(), kustomization("edge", "./platform/edge", contents, **(spec or {})), *contents, *others]
    return FluxFolder(request_for(home, **request)).build()


def traefik_release(namespace="edge", *, has_address=False, **spec):
    """The HelmRelease `edge`, and its objects."""
    helm_release, deployment = release("edge", "traefik:3", **spec)
    labels = deployment["metadata"]["labels"]
    helm_release["metadata"]["namespace"] = deployment["metadata"]["namespace"] = labels["helm.toolkit.fluxcd.io/namespace"] = namespace
    return helm_release, [deployment, *([asking(namespace, labels=labels)] if has_address else [])]


@pytest.mark.parametrize(
    ("contents", "others"),
    [
        ([TRAEFIK, service("edge", "edge"), manifest("ClusterRole//edge")], []),
        ([traefik_release()[0]], traefik_release()[1]),
        ([ingress("edge", "dashboard", "edge")], [TRAEFIK, service("edge", "edge")]),
    ],
    ids=["manifests", "release", "routes"],
)
def test_kustomization_of_a_copied_component_is_written_without_patches(contents, others):
    folder = flux_folder(contents, others)
    assert not flux.specs(folder)["edge"].get("patches")
    assert not [note for note, names in folder.notes.items() if "edge" in names]


@pytest.mark.parametrize(
    ("contents", "others", "terms", "note"),
    [
        ([TRAEFIK], [], {"left": ["traefik"]}, "Deployment that Git deploys only on K3s, because the plan leaves traefik"),
        ([traefik_release()[0]], traefik_release()[1], {"left": ["edge"]}, "the plan leaves edge"),
        ([traefik_release()[0]], traefik_release()[1], {"on_talos": ClusterObjects.from_manifests([TRAEFIK])}, "Talos has its own edge"),
        ([traefik_release()[0]], [TRAEFIK], {}, "HelmRelease that Git deploys only on K3s, because it deploys nothing on K3s"),
    ],
)
def test_what_flux_does_not_deploy_on_talos_is_named_with_the_reason(contents, others, terms, note):
    folder = flux_folder(contents, others, **terms)
    assert "edge" not in flux.specs(folder)
    assert [names for found, names in folder.notes.items() if found.endswith(note)] == [["edge"]], folder.notes


def test_network_plugin_of_k3s_stays_out_beside_the_copied_components():
    folder = flux_folder([TRAEFIK])
    assert flux.deleted(flux.specs(folder)["mixed"]) == [("HelmRelease", "cilium")]
    assert all("because" in note for note in folder.notes), folder.notes


def removed(patches):
    """The kind of each patch's target, and the field that it removes."""
    contents = [(patch["target"]["kind"], yaml.safe_load(patch["patch"])) for patch in patches]
    return [(kind, content[-1] if isinstance(content, list) else content["spec"]) for kind, content in contents]


def test_kustomization_removes_the_addresses_that_the_copies_lack():
    patches = flux.specs(flux_folder([TRAEFIK, asking(), GATEWAY_WITH_ADDRESS]))["edge"]["patches"]
    assert removed(patches) == [("Gateway", {"addresses": None}), *OF_THE_SERVICE]
    assert all(map(is_our_patch, patches))


@pytest.mark.parametrize(("own", "path"), [([], "/spec/postRenderers"), ([{"kustomize": {"images": []}}], "/spec/postRenderers/-")])
def test_release_gets_a_post_renderer_after_its_own(own, path):
    helm_release, objects = traefik_release(has_address=True, **({"postRenderers": own} if own else {}))
    (patch,) = flux.specs(flux_folder([helm_release], objects))["edge"]["patches"]
    (operation,) = json.loads(patch["patch"])
    renderer = operation["value"] if own else operation["value"][0]
    assert (operation["path"], removed(renderer["kustomize"]["patches"])) == (path, OF_THE_SERVICE)
    assert is_our_patch(patch)


def release_with(path):
    """The HelmRelease `edge` and its objects, of which the last is this one."""
    helm_release, objects = traefik_release()
    return helm_release, [*objects, manifest(path, labels=objects[0]["metadata"]["labels"])]


STAYS = {"not_copied": {"ConfigMap/edge/for.k3s": "they name a node of K3s"}}


def test_release_goes_to_talos_without_the_objects_that_stay():
    helm_release, objects = release_with("ConfigMap/edge/for.k3s")
    folder = flux_folder([helm_release], objects, **STAYS)
    (patch,) = flux.specs(folder)["edge"]["patches"]
    (deletion,) = json.loads(patch["patch"])[0]["value"][0]["kustomize"]["patches"]
    assert (deletion["target"], is_our_patch(patch)) == ({"kind": "ConfigMap", "name": r"for\.k3s"}, True)
    assert folder.notes["HelmRelease that skips objects that stay on K3s, as they name a node of K3s"] == ["edge"]


def test_release_whose_upgrade_would_delete_an_application_is_left_to_helm():
    helm_release, objects = release_with("Application/argocd/root")
    folder = flux_folder([helm_release], objects)
    assert [names for note, names in folder.notes.items() if note.endswith("with its script in talos/helm/")] == [["edge"]]


def test_release_that_no_kustomization_deploys_is_named():
    helm_release, objects = traefik_release()
    folder = flux_folder([], [helm_release, *objects])
    assert [names for note, names in folder.notes.items() if "no Kustomization deploys it" in note] == [["edge"]]


def test_service_of_an_app_keeps_its_address_although_a_component_has_one_of_its_name():
    of_app = [workload("Deployment/shop/edge", image="registry.example/shop:1"), asking("shop")]
    patches = flux.specs(flux_folder([TRAEFIK, asking(), *of_app]))["edge"]["patches"]
    assert [patch["target"] for patch in patches] == [{"kind": "Service", "name": "edge", "namespace": "edge"}] * 2


def test_post_renderer_reaches_only_one_of_two_releases_of_a_name():
    (first, of_first), (second, of_second) = traefik_release(has_address=True), traefik_release("inner")
    patches = flux.specs(flux_folder([first, second], [*of_first, *of_second]))["edge"]["patches"]
    assert [patch["target"] for patch in patches] == [{"kind": "HelmRelease", "name": "edge", "namespace": "edge"}]


def test_patch_names_a_service_as_git_has_it():
    patches = flux.specs(flux_folder([TRAEFIK, asking(name="home-edge")], spec={"namePrefix": "home-"}))["edge"]["patches"]
    assert {patch["target"]["name"] for patch in patches} == {"edge"}


def test_flux_creates_the_custom_resources_of_a_carried_component():
    velero = workload("Deployment/velero/velero", image="velero/velero:v1.17.0")
    folder = flux_folder([manifest("Schedule.velero.io/velero/nightly")], [velero], carried=["velero"])
    assert not flux.specs(folder)["edge"].get("patches")


@pytest.mark.parametrize(
    ("contents", "spec", "reason"),
    [
        ([manifest("Plan.upgrade.cattle.io/kube-system/server")], {}, "Talos gets none of its objects from Git"),
        ([TRAEFIK], {"suspend": True}, "it is suspended on K3s"),
    ],
)
def test_kustomization_that_talos_does_not_get_is_named(contents, spec, reason):
    assert "edge" in flux_folder(contents, spec=spec).notes[f"Kustomization of K3s that Talos does not get, because {reason}"]
