"""The addresses, settings and rights of the platform."""

import json
from pathlib import Path

import pytest
import yaml

from portkey_migrate.systems import helm
from tests.homes.remedies import copies, fates
from tests.homes.test_whole_plan import remove_task
from tests.support.loaded_home import fresh_talos
from tests.support.manifests import manifest, of_release, service, workload


def balancer(namespace, name, app):
    return service(namespace, name, type="LoadBalancer", selector={"app": app}) | {"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.205"}]}}}


def binding(key, namespace, account, **metadata):
    subjects = [{"kind": "ServiceAccount", "namespace": namespace, "name": account}]
    return manifest(key, roleRef={"kind": "ClusterRole", "name": "cluster-admin"}, subjects=subjects, **metadata)


def test_ingress_and_argo_cd_keep_their_addresses_in_one_evening(load):
    home = load("one-machine", "ingress-with-metallb")
    home.init(all_at_once=True)
    _, *reserved, _ = yaml.safe_load_all(home.read("talos/load-balancer.yaml"))
    addresses = {pool["metadata"]["name"]: pool["spec"]["blocks"][0]["start"] for pool in reserved}
    assert addresses == {"argocd.argocd-server": "192.0.2.204", "kube-system.traefik": "192.0.2.200"}
    assert {"Service/argocd/argocd-server", "Service/kube-system/traefik"} < copies(home)
    assert home.findings() == {}


def test_rolling_plan_moves_the_address_of_the_ingress_and_names_that_of_argo_cd(load):
    home = load("three-machines", "ingress-with-metallb")
    home.init()
    assert "move-ingress-address" in home.plan.tasks
    assert ": argocd/argocd-server (192.0.2.204)." in home.plan.tasks["clients-use-new-addresses"].text
    assert home.findings() == {}


def test_load_balancer_beside_a_chart_is_copied(load):
    release = manifest("HelmRelease/longhorn-system/longhorn", {"chart": {"spec": {"chart": "longhorn", "version": "1.10.2"}}})
    ui = workload("Deployment/longhorn-system/ui", image="longhornio/longhorn-ui:v1.10.2", **of_release("longhorn-system", "longhorn"))
    home = load("three-machines", release, ui, balancer("longhorn-system", "by-hand", "ui"))
    assert "by-hand" not in home.init()
    assert "Service/longhorn-system/by-hand" in copies(home)


def test_load_balancer_that_talos_will_lack_is_named(load):
    ui = workload("Deployment/longhorn-system/ui", image="longhornio/longhorn-ui:v1.10.2")
    home = load("three-machines", ui, balancer("longhorn-system", "longhorn-frontend", "ui"))
    assert "reaches Service longhorn-system/longhorn-frontend (192.0.2.205)" in home.init()


def test_rules_of_a_chart_are_copied(load):
    home = load("one-machine", "rules-of-a-chart")
    alertmanager = home.k3s.objects["Alertmanager", "monitoring", "main"]
    of_its_operator = workload("StatefulSet/monitoring/alertmanager-main", owner=alertmanager)
    of_its_operator["spec"]["template"]["metadata"]["labels"] = {"app.kubernetes.io/instance": "main", "app.kubernetes.io/name": "alertmanager"}
    home.k3s.put(of_its_operator)
    assert "Left behind" not in home.init(all_at_once=True)
    assert {fate for name, (fate, _) in fates(home).items() if name.startswith("PrometheusRule/")} == {"copied"}
    assert home.findings() == {}


def test_velero_gets_volumes_that_it_backs_up_and_its_backups_are_no_settings(load):
    backups = [manifest(f"{kind}.velero.io/velero/monday") for kind in ("Backup", "PodVolumeBackup")]
    home = load("three-machines", workload("Deployment/velero/velero", image="velero/velero:v1.17.0"), *backups)
    assert "monday" not in home.init()
    (provisioner,) = helm.installations(home.plan.tasks["install-local-path-provisioner"].commands.run)
    assert provisioner.overrides["storageClass.defaultVolumeType"] == "local"


def test_rule_of_the_owner_is_copied(load):
    home = load("one-machine", "rules-of-a-chart", manifest("PrometheusRule.monitoring.coreos.com/kube-system/mine"))
    home.init(all_at_once=True)
    assert "PrometheusRule/kube-system/mine" in copies(home)


@pytest.mark.parametrize(("namespace", "is_owned"), [("kube-system", True), ("wiki", True), ("wiki", False)])
def test_app_takes_along_only_the_rights_of_its_own_accounts(load, namespace, is_owned):
    chart = manifest(f"HelmChart.helm.cattle.io/{namespace}/wiki", {"chart": "wiki", "targetNamespace": "wiki"})
    objects = [
        workload("Deployment/wiki/wiki", pods={"serviceAccountName": "wiki"}, **of_release("wiki", "wiki")),
        *map(manifest, ("Namespace//wiki", "ServiceAccount/wiki/default", "ServiceAccount/wiki/wiki")),
        manifest(f"ServiceAccount/{namespace}/helm-wiki", owner=chart if is_owned else None),
        binding(f"ClusterRoleBinding//helm-{namespace}-wiki", namespace, "helm-wiki"),
        binding("RoleBinding/wiki/forgotten", "wiki", "deleted"),
        binding("RoleBinding/wiki/of-a-hook", "wiki", "hook", **of_release("wiki", "wiki")),
        binding("ClusterRoleBinding//wiki", "wiki", "wiki"),
    ]
    home = load("three-machines", chart, *objects)
    home.init()
    moving = [found for found in json.loads(home.migrate("inventory", "-o", "json").out)["objects"] if found["apps"]]
    assert {found["name"] for found in moving if found["kind"].endswith("Binding")} == {"wiki", "of-a-hook"}
    assert "helm-wiki" not in {found["name"] for found in moving}


def test_inventory_does_not_say_that_a_secret_stays_which_a_task_copies(load):
    issued = {"cert-manager.io/certificate-name": "old"}
    secrets = [
        manifest("Secret/global-secrets/passwords"),
        manifest("Secret/old/certificate", annotations=issued, type="kubernetes.io/tls"),
        manifest("Secret/old/sops", data={"home.agekey": "eA=="}),
        manifest("Secret/old/listed"),
        manifest("Secret/old/unused"),
    ]
    home = load("three-machines", manifest("Namespace//old"), manifest("Namespace//global-secrets"), *secrets)
    home.init()
    remove_task(home, "copy-platform")

    def staying():
        objects = json.loads(home.migrate("inventory", "-o", "json").out)["objects"]
        return {found["name"] for found in objects if (found["kind"], found["assignment"]) == ("Secret", "unassigned")}

    assert staying() == {"certificate", "sops", "listed", "unused"}
    tasks = [{"task": "seed-tls-secrets"}, {"task": "seed-gitops-keys"}, {"task": "copy-old", "copies": ["Secret/old/listed"]}]
    (home.folder / "phases" / "9-secrets.yaml").write_text(json.dumps({"goal": "Copy the Secrets", "do": tasks}))
    assert staying() == {"unused"}


@pytest.mark.parametrize("talos", [(), fresh_talos()], ids=["converted", "existing"])
def test_applications_go_to_the_namespace_to_which_argo_cd_is_copied(load, talos):
    case = (Path(__file__).parent / "cases/app-of-apps.yaml").read_text()
    elsewhere = case.replace("namespace: argocd", "namespace: delivery").replace("{name: argocd}", "{name: delivery}")
    home = load("three-machines", *yaml.safe_load_all(elsewhere), talos=talos)
    home.init()
    assert any(name.startswith("StatefulSet/delivery/") for name in copies(home))
    assert home.plan.target.names.argocd_namespace == "delivery"
