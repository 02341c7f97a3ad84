"""Without GitOps on the target, a move copies everything that belongs to the app, and nothing else."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.apps.copies.copying import CopyObject
from portkey_migrate.apps.gitops.engine import GitOps
from portkey_migrate.apps.volsync import CopyBackupRepository, CopyBackupSchedule
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Observation, unflatten
from tests.support.speedtest import APP, INVENTORY, Clusters, make_object

PLAIN = replace(INVENTORY, platforms={side: {"gitops": "none"} for side in ("source", "target")})
MONITOR = "PodMonitor.monitoring.coreos.com"


def copied(clusters, *names, copy_kinds=()):
    """The objects that are copied for an app that owns these, each as `KIND name`."""
    context = clusters.context()
    context.plan = SimpleNamespace(copy_kinds=copy_kinds)
    inventory = replace(PLAIN, owned=tuple(name.replace(" ", "/speedtest/") for name in names))
    return [name.replace("/speedtest/", " ") for name in GitOps("target").objects(inventory, context)]


def test_each_object_is_copied_after_those_that_it_needs(clusters):
    in_order = ["ServiceAccount bot", "Role reader", "RoleBinding reads", "Service speedtest", "Deployment speedtest", "Ingress speedtest"]
    assert copied(clusters, *sorted(in_order)) == in_order


def test_objects_that_would_run_again_or_have_steps_of_their_own_are_not_copied(clusters):
    names = ("Job setup", "ReplicationDestination restore", "PersistentVolumeClaim data", "ServiceAccount default", "ConfigMap settings")
    assert copied(clusters, *names) == ["ConfigMap settings"]


def test_service_without_a_selector_comes_with_its_addresses(clusters):
    clusters.source.put(make_object("Service", "nas", spec={"ports": [{"port": 80}]}), make_object("Endpoints", "nas", subsets=[]))
    clusters.source.put(make_object("Endpoints", "speedtest", subsets=[]))
    assert copied(clusters, "Service nas", "Service speedtest") == ["Service nas", "Service speedtest", "Endpoints nas"]


def test_unknown_custom_resource_is_copied_only_if_the_plan_lists_its_kind(clusters):
    with pytest.raises(Blocked, match=f"whether to copy {MONITOR}/speedtest/web") as refused:
        copied(clusters, f"{MONITOR} web")
    assert f"add {MONITOR} to `copy-kinds`" in refused.value.why
    assert copied(clusters, f"{MONITOR} web", copy_kinds=(MONITOR,)) == [f"{MONITOR} web"]


def test_headless_service_stays_headless(clusters):
    clusters.source.objects["Service", "speedtest", "speedtest"]["spec"] = {"clusterIP": "None", "clusterIPs": ["None"]}
    assert CopyObject("Service", "speedtest", "speedtest").sent_only(clusters.context()) == {"spec.clusterIP": "None"}


def test_service_asks_for_no_address_of_the_source(clusters: Clusters) -> None:
    """Both clusters would answer at the same address."""
    service = clusters.source.objects["Service", "speedtest", "speedtest"]
    service["spec"] = {"type": "LoadBalancer", "loadBalancerIP": "10.0.0.9", "externalIPs": ["10.0.0.9"]}
    service["metadata"]["annotations"] = {"metallb.io/loadBalancerIPs": "10.0.0.9", "lbipam.cilium.io/ips": "10.0.0.9"}
    sent = CopyObject("Service", "speedtest", "speedtest").sent_only(clusters.context())
    assert sent == {"spec.type": "LoadBalancer"}


def test_copy_has_nothing_that_the_source_cluster_added(clusters: Clusters) -> None:
    service = clusters.source.objects["Service", "speedtest", "speedtest"]
    service["spec"] |= {"clusterIP": "10.43.0.9", "ports": [{"port": 80, "nodePort": 30001}]}
    service["metadata"] |= {"annotations": {"kubectl.kubernetes.io/last-applied-configuration": "{}", "mine": "1"}, "ownerReferences": []}
    sent = CopyObject("Service", "speedtest", "speedtest").sent_only(clusters.context())
    assert sent == {"spec.selector.app": "speedtest", "spec.ports": [{"port": 80}], "metadata.annotations.mine": "1"}


def test_folder_that_is_left_behind_is_empty_on_the_target(clusters: Clusters) -> None:
    """Talos cannot create most folders, so the Pod would not start."""
    volumes = [{"name": name, "hostPath": {"path": f"/{name}"}} for name in ("srv", "dev")]
    clusters.source.objects["Deployment", "speedtest", "speedtest"]["spec"]["template"]["spec"]["volumes"] = volumes
    context = clusters.context()
    context.app = replace(APP, leave_behind=("/srv",))
    sent = CopyObject("Deployment", "speedtest", "speedtest").sent_only(context)
    assert sent["spec.template.spec.volumes"] == [{"name": "srv", "emptyDir": {}}, volumes[1]]


def test_object_of_somebody_else_is_not_overwritten(clusters: Clusters) -> None:
    clusters.source.put(make_object("ConfigMap", "settings", data={"a": "1"}))
    step = CopyObject("ConfigMap", "speedtest", "settings")
    assert step.desired(Observation(make_object("ConfigMap", "settings", data={"a": "1"})), clusters.context()) == {}
    with pytest.raises(Blocked, match="with different values"):
        step.desired(Observation(make_object("ConfigMap", "settings", data={"a": "2"})), clusters.context())


def test_backup_of_an_app_that_flux_deploys_gets_a_secret_that_git_does_not_have(clusters):
    """Flux would write the repository of K3s into a Secret of the same name, and its name into the ReplicationSource."""
    flux = {side: {"gitops": "flux"} for side in ("source", "target")}
    clusters.inventory = replace(INVENTORY, platforms=flux, deployed_by=("Kustomization/flux-system/apps",), backups=("speedtest/daily",))
    clusters.source.put(make_object("ReplicationSource", "daily", spec={"restic": {"repository": "restic"}}))
    context, repository = clusters.context(), CopyBackupRepository("speedtest", "daily")
    assert (repository.ref(context).name, repository.sent_only(context)["copy-of"]) == ("restic-talos", "source/speedtest/restic")
    sent = unflatten(CopyBackupSchedule("ReplicationSource", "speedtest", "daily").sent_only(context))
    assert sent["spec"]["restic"]["repository"] == "restic-talos"
    assert sent["metadata"]["annotations"]["kustomize.toolkit.fluxcd.io/reconcile"] == "disabled"
