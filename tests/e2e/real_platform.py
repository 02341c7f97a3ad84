"""Six real components on the K3s of a case, each with settings of its owner, and an app that needs them. The files are in `cases/real-platform`.

| component | deployer |
|---|---|
| cert-manager | Helm 3 |
| Sealed Secrets, Traefik | Helm 4 |
| External Secrets | Argo CD, from a chart in Git |
| CloudNativePG | `kubectl apply --server-side` |
| Argo CD | `kubectl apply` |
"""

import json
import shutil

import yaml

from tests.e2e import programs
from tests.e2e.case import CASES
from tests.e2e.deployers import complaints_of
from tests.e2e.judge.users import ask
from tests.e2e.site import argocd, charts, cloudnative_pg, platforms, secret_controllers
from tests.e2e.site.network import run
from tests.e2e.site.secret_controllers import sealed, sealing_keys, value_of
from tests.e2e.site.waiting import wait_for

FILES = CASES / "real-platform"
APP, HOST, PASSWORD = "diary", "diary.home.arpa", "canary-of-the-diary"
#: Each component has a namespace of its own, which stands for it here.
COMPONENTS = ("argocd", "cert-manager", cloudnative_pg.NAMESPACE, "external-secrets", "sealed-secrets", "traefik")
CHART_VERSIONS = secret_controllers.VERSIONS | {"traefik": "1.2.3"}
FIRST_SETTINGS = {"OWNER_CHANGES": "first", "OWNER_DROPS": "first"}
LAST_SETTINGS = {"OWNER_CHANGES": "last"}
ARGO_CD_CONFIG = "/api/v1/namespaces/argocd/configmaps/argocd-cm"
EDITED_BY_HAND = {"ui.bannercontent": "edited by hand"}


def _variables(settings):
    return [{"name": name, "value": value} for name, value in settings.items()]


def _with_variables(objects, settings):
    for deployment in (found for found in objects if found["kind"] == "Deployment"):
        container = deployment["spec"]["template"]["spec"]["containers"][0]
        container["env"] = [*container.get("env", ()), *_variables(settings)]
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})


def _pods(cluster, component):
    return [pod for pod in cluster.get(f"/api/v1/namespaces/{component}/pods")["items"] if "deletionTimestamp" not in pod["metadata"]]


def settings_of_pods(cluster, component):
    """The chart of Sealed Secrets takes no environment variables, so its settings are annotations."""

    def settings_of(pod):
        variables = {variable["name"]: variable.get("value") for variable in pod["spec"]["containers"][0].get("env", ())}
        return {name: value for name, value in (variables | pod["metadata"].get("annotations", {})).items() if name in FIRST_SETTINGS}

    return [settings_of(pod) for pod in _pods(cluster, component)]


def _containers(cluster):
    pods = [pod for component in COMPONENTS for pod in _pods(cluster, component)]
    return {(pod["metadata"]["name"], status["containerID"]) for pod in pods for status in pod["status"]["containerStatuses"]}


def is_ready(cluster):
    """Whether each component has a workload, and each of these a ready Pod."""
    workloads = [cluster.workloads(component) for component in COMPONENTS]
    return all(found and all(workload["status"].get("readyReplicas") for workload in found) for found in workloads)


def carry_all_components(case):
    """Decides what `migrate init` has left open about the components."""
    if components := yaml.safe_load((case.folder / "phases" / "migration.yaml").read_text()).get("components"):
        case.edit("migration.yaml", {"components": dict.fromkeys(components, "carry")})


class RealPlatform:
    def __init__(self, case, folder, stack):
        """`stack`: an ExitStack, which ends the Git server. The charts in `folder` are the owner's own, and nothing serves them."""
        self._case, self._folder = case, folder
        self._settings = dict.fromkeys(COMPONENTS, FIRST_SETTINGS)
        self._sealing_key = None
        self.repository = argocd.Repository(case.site, folder / "repositories")
        stack.callback(self.repository.stop)
        charts.package(folder / "charts", CHART_VERSIONS)

    def install(self):
        """Returns when the app runs on K3s. Helm's Traefik replaces that of the site."""
        k3s, git = self._case.source, self.repository.folder
        k3s.kubectl("delete", "--ignore-not-found", f"--filename={platforms.MANIFESTS / 'traefik.yaml'}")
        platforms.define(k3s, ["argocd"])
        shutil.copytree(FILES / "git", git, dirs_exist_ok=True)
        secret_controllers.write_chart("external-secrets", git / "charts/external-secrets")
        for component in COMPONENTS:
            self.deploy(k3s, component)
        k3s.patch(ARGO_CD_CONFIG, {"data": EDITED_BY_HAND})
        k3s.kubectl("apply", f"--filename={FILES / 'bootstrap.yaml'}")
        wait_for("the platform on K3s", lambda: is_ready(k3s))

        k3s.kubectl("apply", f"--filename={FILES / 'settings.yaml'}")
        (self._folder / "ca.crt").write_text(wait_for("the CA", lambda: value_of(k3s, "cert-manager/home-ca", "tls.crt")))
        self._sealing_key = wait_for("a sealing key", lambda: sealing_keys(k3s))[0]
        (git / "apps/diary/sealed.yaml").write_text(sealed(self._sealing_key, "diary/diary", PASSWORD, self._folder))
        shutil.copy(FILES / "diary.yaml", git / "k3s")
        self.commit(k3s)
        wait_for("the app on K3s", lambda: k3s.workloads(APP))
        k3s.wait_for_workloads(APP)

    def commit(self, cluster, files=None):
        """Commits, and waits until the Argo CD of the cluster has read the commit."""
        self.repository.commit(files)
        argocd.refresh(cluster)

    def deploy(self, cluster, component, settings=None):
        """Installs or upgrades a component in its own way, without forcing anything. The deployer may print no warning."""
        settings = self._settings[component] = settings or self._settings[component]
        variables = _variables(settings)
        match component:
            case "argocd":
                objects = list(yaml.safe_load_all((platforms.MANIFESTS / "argocd.yaml").read_text()))
                self._apply(cluster, _with_variables(objects, settings))
            case "cert-manager":
                self._helm(cluster, component, {"crds": {"enabled": True}, "extraEnv": variables}, programs.HELM_3_PACKAGES)
            case cloudnative_pg.NAMESPACE:
                self._apply(cluster, _with_variables(json.loads(cloudnative_pg.release_manifest())["items"], settings), "--server-side")
            case "external-secrets":
                (self.repository.folder / "charts/external-secrets/home.yaml").write_text(yaml.safe_dump({"extraEnv": variables}))
                self.commit(cluster)
            case "sealed-secrets":
                self._helm(cluster, component, {"podAnnotations": settings})
            case "traefik":
                self._helm(cluster, component, {"env": variables})

    def _apply(self, cluster, manifest, *options):
        self._run_without_complaints(cluster, programs.find("kubectl"), "apply", *options, "--filename=-", stdin=manifest)

    def _helm(self, cluster, name, values, packages=programs.CONDA_PACKAGES):
        command = (programs.conda_folder(packages) / "bin/helm", "upgrade", "--install", name, self._folder / "charts" / name)
        options = (f"--namespace={name}", "--create-namespace", "--values=-")
        self._run_without_complaints(cluster, *command, *options, stdin=json.dumps(values))

    def _run_without_complaints(self, cluster, *command, stdin):
        """Talos warns of each Pod outside the profile `restricted`, however that has got there."""
        complaints = complaints_of(self._case, cluster, *command, stdin=stdin)
        assert [line for line in complaints if "Warning: would violate PodSecurity" not in line] == [], complaints

    def wait_for_settings(self, cluster, *components):
        for component in components:
            wanted = [self._settings[component]]
            wait_for(f"{wanted} in {component}", lambda component=component, wanted=wanted: settings_of_pods(cluster, component) == wanted)
        cluster.wait_for_workloads(*components)

    def assert_that_it_works(self, cluster):
        """Each component has its settings and does new work. The app's host name points to this cluster afterwards."""
        self.wait_for_settings(cluster, *COMPONENTS)
        self._assert_that_secrets_are_made(cluster)

        wait_for("the webhooks of CloudNativePG", lambda: cloudnative_pg.has_webhooks(cluster))
        database = json.loads(cluster.kubectl("apply", "--dry-run=server", "--output=json", "--filename=-", stdin=cloudnative_pg.TRIAL))
        assert database["spec"].get("imageName"), "the webhook of CloudNativePG has set no default"

        addresses = wait_for("Traefik's address", lambda: platforms.addresses_of(cluster.get("/api/v1/namespaces/traefik/services/traefik")))
        self._case.site.set_addresses([HOST], addresses[0])
        wait_for("the app", lambda: self._case.served_by(f"http://{HOST}/") in {node.machine.name for node in cluster.nodes})
        assert ask("GET", f"http://{HOST}/").content["says"] == PASSWORD

        assert EDITED_BY_HAND.items() <= cluster.get(ARGO_CD_CONFIG)["data"].items()
        argocd.refresh(cluster)
        wait_for("the Applications", lambda: argocd.synced(cluster) >= {APP, "external-secrets"})

    def _assert_that_secrets_are_made(self, cluster):
        probes = f"{(FILES / 'probes.yaml').read_text()}---\n{sealed(self._sealing_key, 'default/probe', PASSWORD, self._folder)}"
        cluster.kubectl("create", "--filename=-", stdin=probes)
        certificate = wait_for("a new certificate", lambda: value_of(cluster, "default/probe-tls", "tls.crt"))
        run("openssl", "verify", "-CAfile", self._folder / "ca.crt", input=certificate)
        assert wait_for("the unsealed value", lambda: value_of(cluster, "default/probe")) == PASSWORD
        assert wait_for("the value of the store", lambda: value_of(cluster, "default/probe-mail")) == "of-the-store"
        cluster.kubectl("delete", "--filename=-", stdin=probes)
        cluster.kubectl("delete", "--namespace=default", "--ignore-not-found", "secrets", "probe", "probe-mail", "probe-tls")

    def assert_that_the_owner_can_upgrade(self, cluster):
        """Unchanged settings restart nothing. After that, each component gets one changed setting, and loses another."""
        before = _containers(cluster)
        for component in COMPONENTS:
            self.deploy(cluster, component)
        wait_for("the sync of External Secrets", lambda: "external-secrets" in argocd.synced(cluster))
        cluster.wait_for_workloads(*COMPONENTS)
        assert _containers(cluster) == before, _containers(cluster) ^ before

        # Argo CD comes last, so that it does not restart in the middle of a sync.
        others = [component for component in COMPONENTS if component != "argocd"]
        for components in (others, ["argocd"]):
            for component in components:
                self.deploy(cluster, component, LAST_SETTINGS)
            self.wait_for_settings(cluster, *components)
