"""The page that rebuilds Talos. tests/e2e/areas/gitops/test_rebuild.py follows it on real clusters."""

import re
import shlex
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from portkey_migrate.apps.gitops.platforms import GITOPS_ENGINES
from portkey_migrate.apps.platform.installed import release_of
from portkey_migrate.apps.platform.k3s_charts import helm_commands
from portkey_migrate.commands.session.git import write_rebuild
from portkey_migrate.core.cluster.names import MADE_BY
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import COPY_PLATFORM, Commands
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.inspection.workloads.pod_security import ENFORCE
from portkey_migrate.moves.rebuild.page import rebuild_of
from portkey_migrate.systems import helm
from portkey_migrate.systems.kube.helm_values import ChartValues
from tests.support.flux_homes import kustomization
from tests.support.manifests import manifest, of_kustomization, of_release, plan, service, workload

pytestmark = pytest.mark.world("subprocess")
CANARY = "canary-7d1"
COPIED = {"annotations": {MADE_BY: "pm-0a1b-1"}}
INSTALL = "helm install edge traefik --repo https://charts.example --version 1.0.0 -n edge --kube-context {target}"
APPLY = "kubectl --context {target} apply --filename={plan}/own.yaml"


@pytest.fixture
def rebuild(tmp_path):
    def make(*commands, objects=(), values=None, engine="none", unread=None, is_copied=False):
        """`values`: those that each release has on Talos."""
        run = tuple(tuple(shlex.split(command)) for command in commands)
        releases = {found.key: release_of(found, ChartValues(values or {}, "", "1.2.0"), str(tmp_path)) for found in helm.installations(run)}
        cluster, tasks = ClusterObjects.from_manifests(objects, unread), [Task("platform", "run", commands=Commands(run))]
        tasks += [Task(COPY_PLATFORM, COPY_PLATFORM)] if is_copied else []
        return rebuild_of(cluster, GITOPS_ENGINES[engine]("target"), None, replace(plan({}), home=str(tmp_path)), tasks, releases)

    return make


def run_block(found, heading, folder, programs='helm() { printf "%s\\n" "$*"; }; kubectl() { helm "$@"; }'):
    """The arguments of each call that a shell makes of the block below a heading."""
    block = re.search(rf"(?s)# {heading}.*?```sh\n(.*?)```", found.files["README.md"])[1]
    script = f"{programs}; CONTEXT=new SAVED=saved PLAN=plan REPOSITORY=repo\n{block}"
    return subprocess.run(["sh", "-c", script], cwd=folder, capture_output=True, text=True, check=False).stdout.splitlines()


def test_chart_is_installed_in_the_version_that_runs_with_the_values_of_the_plan(rebuild, tmp_path):
    (tmp_path / "values.yaml").write_bytes("\ufeffports:\r\n  web: 80\r\n".encode())
    values = {"ports": {"web": 80}, "replicas": 2}
    found = rebuild(f"{INSTALL} -f {{plan}}/values.yaml --set-json replicas=2", values=values)
    options = "--version 1.2.0 --repo https://charts.example -n edge --kube-context new --values values/edge.edge.yaml"
    assert run_block(found, "The platform", tmp_path) == [f"upgrade --install edge traefik {options}"]
    assert (yaml.safe_load(found.files["values/edge.edge.yaml"]), found.needs.values) == (values, [])


@pytest.mark.parametrize(
    ("option", "values"),
    [
        ("--values k3s:release/edge/edge", {"greeting": CANARY}),
        ("--set-json replicas=2", {"replicas": 2, "set-by-hand-since": CANARY}),
        ("--values {repo}/values.yaml", {"greeting": CANARY}),
        ("--values {plan}/values.yaml", {"admin": {"password": CANARY}}),
        ("--values {plan}/values.yaml", {"env": [{"name": "DNS_TOKEN", "value": CANARY}]}),
    ],
)
def test_values_that_can_be_secret_are_saved_by_the_owner(rebuild, tmp_path, option, values):
    (tmp_path / "values.yaml").write_text(yaml.safe_dump(values))
    found = rebuild(f"{INSTALL} {option}", values=values)
    assert (CANARY in str(found), found.needs.values) == (False, ["edge/edge"])
    assert run_block(found, "The platform", tmp_path)[0].endswith("--values saved/values/edge.edge.yaml")


def test_app_that_has_waited_with_0_replicas_is_rebuilt_running(rebuild):
    commands = (f"{INSTALL} --set alerts.replicas=0", "kubectl --context {target} scale deployment/exporter --replicas=0")
    found = rebuild(*commands, values={"alerts": {"replicas": 0}})
    assert ("replicas" in str(found), found.needs.values, found.needs.tasks) == (False, [], [])


@pytest.mark.parametrize(("owner", "saved"), [("CephCluster.ceph.rook.io", ["Secret a/key"]), ("ExternalSecret", [])])
def test_copied_secret_is_saved_unless_its_owner_can_make_it(rebuild, owner, saved):
    assert rebuild(objects=[manifest("Secret/a/key", owner=manifest(f"{owner}/a/b"), **COPIED)]).needs.objects == saved


def test_release_that_the_plan_has_changed_later_comes_before_what_needs_it(rebuild, tmp_path):
    found = rebuild(INSTALL, APPLY, f"{INSTALL} --set alerts.replicas=0", values={"greeting": CANARY, "alerts": {"replicas": 0}})
    assert [call.split()[0] for call in run_block(found, "The platform", tmp_path)] == ["upgrade", "--context"]
    assert (found.needs.values, "remove the replica count of 0 from the saved values of edge" in found.files["README.md"]) == (["edge/edge"], True)


def test_saving_from_a_cluster_that_fails_keeps_the_private_file(rebuild, tmp_path):
    found, file = rebuild(INSTALL, values={"greeting": CANARY}), tmp_path / "saved/values/edge.edge.yaml"
    run_block(found, "Today", tmp_path, "helm() { echo saved; }")
    run_block(found, "Today", tmp_path, "helm() { false; }")
    assert (file.read_text(), file.stat().st_mode & 0o777) == ("saved\n", 0o600)


@pytest.mark.parametrize("command", [f"{INSTALL} --password {CANARY}", f"./install.sh {{target}} {CANARY}"])
def test_command_that_cannot_be_shown_is_named_by_its_task(rebuild, command):
    found = rebuild(command)
    assert (CANARY in str(found), found.needs.tasks) == (False, ["platform"])


def test_words_of_the_plan_stay_words_in_the_shell(rebuild, tmp_path):
    assert "a; $(false) 'b'" in run_block(rebuild(f"""{INSTALL} --description "a; $(false) 'b'" """), "The platform", tmp_path)[0]


@pytest.mark.parametrize(("kind", "file"), [("StorageClass", "manifests/platform/own.yaml"), ("Secret", "plan/own.yaml")])
def test_applied_file_is_copied_unless_it_has_a_secret(rebuild, tmp_path, kind, file):
    (tmp_path / "own.yaml").write_text(yaml.safe_dump(manifest(f"{kind}//own", data={"a": CANARY})))
    found = rebuild(APPLY)
    assert run_block(found, "The platform", tmp_path) == [f"--context new apply --filename={file}"]
    assert (CANARY in str(found)) == (file in found.files) == (kind != "Secret")


def test_moved_address_is_written_with_the_pools(rebuild, tmp_path):
    pool = manifest("CiliumLoadBalancerIPPool//talos", {"blocks": [{"cidr": "192.0.2.0/28"}]})
    (tmp_path / "own.yaml").write_text(yaml.safe_dump(pool))
    asked = {"loadBalancerIP": "192.0.2.80", "ports": [{"port": 80}]}
    service = manifest("Service/edge/pm-ingress-address", asked | {"clusterIP": "10.45.0.9", "ports": [{"port": 80, "nodePort": 30001}]}, **COPIED)
    found = rebuild(APPLY, INSTALL, objects=[pool, service])
    assert [written["spec"] for written in yaml.safe_load_all(found.files["addresses.yaml"])] == [pool["spec"], asked]
    assert [call.split()[-1] for call in run_block(found, "The platform", tmp_path)] == ["addresses.yaml", "values/edge.edge.yaml"]


def test_namespace_keeps_its_profile_and_loses_its_fence(rebuild):
    namespaces = [
        manifest(f"Namespace//{name}", labels={ENFORCE: "privileged", "portkey-migrate.io/fence-a": "open"}, **COPIED) for name in ("a", "pm-try-a")
    ]
    assert yaml.safe_load(rebuild(objects=namespaces).files["namespaces.yaml"])["metadata"] == {"name": "a", "labels": {ENFORCE: "privileged"}}


def talos_with_flux(**of_apps):
    repository = manifest("GitRepository/flux-system/home", {"secretRef": {"name": "deploy-key"}}, **of_kustomization("talos-root"))
    secrets = [manifest("Secret/flux-system/deploy-key"), manifest("Secret/notes/in-git", **COPIED)]
    in_git = [*secrets, manifest("HelmRelease/edge/edge"), workload("Deployment/notes/notes", **COPIED)]
    apps = kustomization("apps", "./apps", in_git, **of_apps)
    apps["metadata"] |= COPIED
    return [kustomization("talos-root", "./clusters/talos", [repository, apps]), repository, apps, *in_git]


def test_kustomization_whose_file_has_left_git_is_saved(rebuild):
    left = manifest("Kustomization/flux-system/configs", **of_kustomization("talos-root"))
    assert "Kustomization flux-system/configs" in rebuild(objects=[*talos_with_flux(), left], engine="flux").needs.objects


def test_what_git_lacks_is_named(rebuild):
    by_hand = [manifest("Secret/notes/by-hand"), manifest("ClusterIssuer.cert-manager.io//acme", **COPIED), workload("Deployment/a/b", **COPIED)]
    of_others = [manifest("Secret/a/derived", owner=by_hand[1]), manifest("Secret/kube-system/portkey-migrate-journal"), manifest("ConfigMap/a/lock")]
    workloads = [workload("Deployment/kube-system/coredns"), workload("Deployment/c/web", **of_release("c", "d"))]
    workloads.append(workload("Deployment/longhorn-system/csi-attacher", labels={"longhorn.io/managed-by": "longhorn-manager"}))
    needs = rebuild(objects=[*talos_with_flux(), *by_hand, *of_others, *workloads], engine="flux").needs
    assert needs.objects == ["ClusterIssuer acme", "Secret flux-system/deploy-key", "Secret notes/by-hand"]
    assert needs.installations == ["Deployment a/b", "release c/d"]


def test_kustomization_with_inline_settings_is_saved(rebuild):
    found = rebuild(objects=talos_with_flux(postBuild={"substitute": {"GREETING": CANARY}}), engine="flux")
    assert ("Kustomization flux-system/apps" in found.needs.objects, CANARY in str(found)) == (True, False)


def test_release_that_the_owner_has_in_git_is_left_to_gitops_unless_that_needs_it(rebuild, tmp_path):
    objects = [*talos_with_flux(), manifest("HelmRelease/flux-system/flux-system", **of_kustomization("apps"))]
    found = rebuild(INSTALL, INSTALL.replace("edge", "flux-system"), objects=objects, engine="flux")
    assert [call.split()[2] for call in run_block(found, "The platform", tmp_path)] == ["flux-system"]


def test_page_says_if_talos_has_not_listed_everything(rebuild):
    assert ["can be incomplete" in rebuild(unread=unread).files["README.md"] for unread in ({}, {"Secret": "forbidden"})] == [False, True]


@pytest.mark.parametrize(("engine", "folder"), [("flux", "git/clusters/talos/rebuild"), ("none", "talos/rebuild")])
def test_edited_page_stays(rebuild, tmp_path, engine, folder):
    write_rebuild(rebuild(objects=talos_with_flux(), engine=engine), tmp_path)
    readme = tmp_path / folder / "README.md"
    readme.write_text(edited := f"{readme.read_text()}Ask the neighbour for the key.\n")
    page = write_rebuild(rebuild(objects=[*talos_with_flux(), manifest("Secret/a/new")], engine=engine), tmp_path)
    assert (readme.read_text(), "Merge README.md.new" in page.edits[0]) == (edited, True)


def test_generated_values_are_restored_after_their_controller_has_run(rebuild, tmp_path):
    generator = {"refreshInterval": "0", "dataFrom": [{"sourceRef": {"generatorRef": {"kind": "Password", "name": "key"}}}]}
    written = {"reconcile.external-secrets.io/data-hash": "1"}
    objects = [manifest("ExternalSecret/wiki/key", generator), manifest("Secret/wiki/key", annotations=written)]
    objects += [manifest("ExternalSecret/wiki/mail", {"refreshInterval": "1h"}), manifest("Secret/wiki/mail", annotations=written)]
    page = rebuild(objects=objects).files["README.md"]
    assert re.findall(r"save generated (.*)", page) == ["secret key wiki"]
    assert "### Generated values" in page


def helm_chart(**spec):
    found = manifest("HelmChart.helm.cattle.io/kube-system/memos", {"chart": "memos", "targetNamespace": "memos", **spec})
    return list(helm_commands([ObjectKey.of(found)], {ObjectKey.of(found): found}))


def test_helm_chart_of_k3s_becomes_a_command_with_the_version_that_runs(rebuild, tmp_path):
    (command,) = helm_chart(repo="https://charts.example.org", version="1.0.0", valuesContent=f"greeting: {CANARY}")
    found = rebuild(shlex.join(command), objects=[workload("Deployment/memos/memos", **of_release("memos", "memos"))], values={"greeting": CANARY})
    options = "--version 1.2.0 --repo https://charts.example.org --namespace memos --create-namespace --kube-context new"
    assert run_block(found, "The platform", tmp_path) == [f"upgrade --install memos memos {options} --values saved/values/memos.memos.yaml"]
    assert (found.needs.installations, found.needs.values, CANARY in str(found)) == ([], ["memos/memos"], False)


@pytest.mark.parametrize(
    "spec", [{"repo": f"https://me:{CANARY}@charts.example.org"}, {"chart": "https://%{KUBERNETES_API}%/static/memos.tgz"}, {"chartContent": "H4sI"}]
)
def test_helm_chart_that_only_k3s_can_get_has_no_command(spec):
    assert helm_chart(**spec) == []


def test_copied_services_and_routes_are_saved_and_restored_last(rebuild):
    kinds = ("EndpointSlice", "IngressRoute", "Service")
    found = rebuild(objects=[*(manifest(f"{kind}/a/b", **COPIED) for kind in kinds), manifest("Ingress/a/made-on-talos")])
    assert (found.needs.objects, found.needs.installations) == ([f"{kind} a/b" for kind in kinds], ["Ingress a/made-on-talos"])
    assert re.findall(r"(?m)^save (\w+) ", found.files["README.md"]) == ["last"] * len(kinds)


@pytest.mark.parametrize(("address", "cleared"), [("10.43.0.9", ["clusterIP", "clusterIPs", "healthCheckNodePort"]), ("None", [])])
def test_saved_service_loses_its_cluster_ip_unless_it_is_headless(rebuild, tmp_path, address, cleared):
    found = rebuild(objects=[manifest("Service/a/b", {"clusterIP": address}, **COPIED)])
    run_block(found, "Today", tmp_path, 'kubectl() { for last; do :; done; printf "%s\\n" "$last"; }')
    patch = yaml.safe_load((tmp_path / "saved/last/service.a.b.yaml").read_text())
    assert (patch.get("spec", {}), patch["metadata"]["uid"]) == (dict.fromkeys(cleared), None)


# ---- a copied platform ----


def copied_platform():
    """Traefik from Helm and cert-manager from kubectl."""
    of_helm = {"annotations": COPIED["annotations"] | of_release("edge", "edge")["annotations"]}
    return [
        workload("Deployment/edge/edge", image="traefik:3", env=[CANARY], secrets=["login"], **of_helm),
        manifest("Service/edge/edge", service("edge", "edge", clusterIP="10.45.0.9")["spec"], **of_helm),
        manifest("Secret/edge/login", data={"password": CANARY}, **of_helm),
        manifest("Secret/edge/sh.helm.release.v1.edge.v1", type="helm.sh/release.v1", labels={"owner": "helm", "name": "edge"}, **COPIED),
        workload("Deployment/certs/cert-manager", image="quay.io/jetstack/cert-manager-controller:v1.19.1", **COPIED),
        manifest("CustomResourceDefinition//clusterissuers.cert-manager.io", **COPIED),
        manifest("ClusterIssuer.cert-manager.io//acme", **COPIED),
        manifest("ValidatingWebhookConfiguration//cert-manager-webhook", **COPIED),
    ]


def listed_in(found):
    """The names in each list of the page, by its file."""
    lists = {path: yaml.safe_load_all(text) for path, text in found.files.items() if path.startswith("platform/")}
    return {Path(path).stem: [f"{one['kind']} {one['metadata']['name']}" for one in objects] for path, objects in lists.items()}


def test_copied_components_are_saved_and_none_is_left_to_the_owner(rebuild):
    found = rebuild(objects=copied_platform(), is_copied=True)
    assert (found.needs.components, found.needs.installations) == (["Deployment certs/cert-manager", "Deployment edge/edge"], [])
    assert listed_in(found) == {
        "crds-of-kubectl": ["CustomResourceDefinition clusterissuers.cert-manager.io"],
        "objects-of-helm": ["Deployment edge", "Secret login"],
        "objects-of-kubectl": ["ClusterIssuer acme", "Deployment cert-manager", "Secret sh.helm.release.v1.edge.v1"],
        "services-of-helm": ["Service edge"],
        "webhooks-of-kubectl": ["ValidatingWebhookConfiguration cert-manager-webhook"],
    }
    assert CANARY not in str(found)


def test_crds_are_restored_first_and_webhooks_last_with_the_field_manager_of_their_deployer(rebuild, tmp_path):
    found = rebuild(objects=copied_platform(), is_copied=True)
    calls = [*run_block(found, "The CRDs", tmp_path), *run_block(found, "The components", tmp_path)]
    assert "wait --for=condition=Established" in calls.pop(1)
    restored = [re.search(r"--field-manager (\w+) .*saved/platform/(\w+)-of-\1.yaml", call)[2] for call in calls]
    assert restored == ["crds", "objects", "objects", "services", "webhooks"]


def test_each_list_is_saved_privately_and_a_service_without_its_cluster_ip(rebuild, tmp_path):
    found = rebuild(objects=copied_platform(), is_copied=True)
    run_block(found, "Today", tmp_path, 'kubectl() { printf "%s\\n" "$*"; }')
    saved = {file.stem: file for file in tmp_path.glob("saved/platform/*")}
    assert (saved.keys(), {file.stat().st_mode & 0o777 for file in saved.values()}) == (listed_in(found).keys(), {0o600})
    assert [name for name, file in saved.items() if "clusterIP: null" in file.read_text()] == ["services-of-helm"]


def test_component_that_talos_has_from_elsewhere_is_left_to_the_owner(rebuild):
    own = workload("Deployment/vault/external-secrets", image="ghcr.io/external-secrets/external-secrets:v1", **of_release("vault", "vault"))
    needs = rebuild(objects=[*copied_platform(), own], is_copied=True).needs
    assert (needs.installations, "Deployment vault/external-secrets" in needs.components) == (["release vault/vault"], False)


def test_of_the_components_in_git_only_its_engine_is_saved(rebuild):
    engine = workload("Deployment/flux-system/kustomize-controller", image="ghcr.io/fluxcd/kustomize-controller:v1.7.0", **COPIED)
    in_git = [engine, workload("Deployment/edge/edge", image="traefik:3", **COPIED)]
    platform = kustomization("platform", "./platform", in_git)
    objects = [kustomization("talos-root", "./clusters/talos", [platform]), platform, *in_git]
    needs = rebuild(objects=objects, engine="flux", is_copied=True).needs
    assert (needs.components, needs.installations) == (["Deployment flux-system/kustomize-controller"], [])
