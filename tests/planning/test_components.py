"""The plan installs Rook, copies the monitoring, seeds generated Secrets, lets the operator decide on other components, and names the commits."""

from dataclasses import replace
from functools import partial

import pytest

from portkey_migrate.apps.platform.carried import carried_settings, release_overrides
from portkey_migrate.commands.session import init
from portkey_migrate.core.errors import PlanInvalid
from portkey_migrate.core.model import Ref
from portkey_migrate.inspection.assignment.assignment import assign
from portkey_migrate.inspection.platform.fates import Fates
from portkey_migrate.inspection.platform.planned_copy import terms_of
from portkey_migrate.inspection.platform.shared_deployers import waiting_for
from portkey_migrate.moves.registry import CHECKS
from portkey_migrate.planning.files.commits import needed_commits
from portkey_migrate.planning.platform import copied
from portkey_migrate.systems import helm
from portkey_migrate.systems.kube.helm_values import ChartValues
from tests.planning.test_platform import copies, from_flux, home_with, installation
from tests.support.homes import answer, context_of, load, write
from tests.support.manifests import manifest, of_release, service, workload

NO_POOLS = {"cephBlockPools": [], "cephECBlockPools": [], "cephFileSystems": [], "cephObjectStores": []}
CLUSTERS = "cephclusters.ceph.rook.io"
EXTERNAL = {"external": {"enable": True}}
ROOK_CHARTS = [{"name": "rook-ceph", "version": "1.19.1"}, {"name": "rook-ceph-cluster", "alias": "cluster"}]


def plan_of(home, folder, choice="carry"):
    settings = write(home, folder) / "phases/migration.yaml"
    settings.write_text(settings.read_text().replace("{ decide: [carry, leave] }", choice))
    answer(folder)
    return load(folder)


def application(name, *objects, **metadata):
    """An Application with its chart in the folder of its name, and what it deploys."""
    resources = [{"group": found["apiVersion"].rpartition("/")[0], "kind": found["kind"], **found["metadata"]} for found in objects]
    spec = {"source": {"path": name}, "syncPolicy": {"automated": {}}}
    return [manifest(f"Application/argocd/{name}", spec, status={"resources": resources}, **metadata), *objects]


def installed(plan):
    return {found.release for task in plan.tasks.values() for found in helm.installations(task.commands.run)}


# ---- Rook ----


def rook_in_git(*objects, cluster=EXTERNAL, charts=ROOK_CHARTS, values=None, target=None):
    deployed = application(
        "rook",
        workload("Deployment/ceph/rook-ceph-operator", image="rook/ceph:v1.19.0"),
        manifest("CephCluster.ceph.rook.io/ceph/nas", cluster),
        manifest("CephBlockPool.ceph.rook.io/ceph/blocks"),
        manifest("StorageClass//blocks", provisioner="ceph.rbd.csi.ceph.com", parameters={"clusterID": "ceph"}),
        manifest("StorageClass//buckets", provisioner="ceph.ceph.rook.io/bucket"),
        *objects,
    )
    git = {"rook/Chart.yaml": {"dependencies": charts}, "rook/values.yaml": values or {}}
    return home_with([*deployed, manifest("Secret/ceph/rook-csi-rbd-node")], {"rook": ChartValues({})}, target, git)


def test_rook_gets_its_access_and_its_classes_but_no_pools(tmp_path):
    definition = manifest(f"CustomResourceDefinition//{CLUSTERS}")
    home = rook_in_git(definition, values={"cluster": {"cephFileSystems": [], "cephObjectZones": [{"name": "a"}]}})
    plan = plan_of(home, tmp_path)
    expected = NO_POOLS | {"cephObjectZones": [], "cephClusterSpec.external.enable": True}
    assert installation(plan, "rook").overrides == {f"cluster.{path}": value for path, value in expected.items()}
    assert "cephcluster/nas" in plan.tasks["install-rook"].commands.done
    assert [*plan.tasks].index("seed-ceph-access") < [*plan.tasks].index("install-rook")
    assert {key.name for key in carried_settings(plan.tasks.values())} == {"blocks", CLUSTERS}
    assert copies(home) <= {"StorageClass/blocks", f"CustomResourceDefinition/{CLUSTERS}", "Secret/ceph/rook-csi-rbd-node"}


@pytest.mark.parametrize(
    ("has_class", "has_snapshots", "tasks"),
    [
        ("true", "true", ["storage-carries-a-write"]),
        ("true", "false", ["storage-keeps-a-write"]),
        ("false", "true", ["ceph-works-on-talos", "storage-carries-a-write"]),
    ],
)
def test_plan_asks_about_ceph_only_without_a_default_class_and_tests_snapshots_only_if_k3s_has_them(tmp_path, has_class, has_snapshots, tasks):
    """`init` reads the VolumeSnapshotClass without its driver."""
    driver, default = "ceph.rbd.csi.ceph.com", "kubernetes.io/is-default-class"
    home = rook_in_git(
        manifest("StorageClass//usual", provisioner=driver, annotations={f"storageclass.{default}": has_class}),
        manifest("VolumeSnapshotClass.snapshot.storage.k8s.io//usual", annotations={f"snapshot.storage.{default}": has_snapshots}),
        workload("Deployment/diary/diary", claims=["pages"]),
        manifest(
            "PersistentVolumeClaim/diary/pages", {"volumeName": "pages", "resources": {"requests": {"storage": "1Gi"}}}, status={"phase": "Bound"}
        ),
        manifest("PersistentVolume//pages", {"csi": {"driver": driver, "volumeAttributes": {"clusterID": "ceph", "pool": "a", "imageName": "b"}}}),
    )
    plan = plan_of(home, tmp_path)
    assert [name for name in plan.tasks if name.startswith(("ceph-", "storage-"))] == tasks


def test_flux_takes_rook_over_without_the_default_pools_of_its_chart(tmp_path):
    objects = [*from_flux("rook-ceph-operator", "rook/ceph"), *from_flux("nas", "ceph/ceph"), manifest("Secret/edge/rook-csi-rbd-node")]
    objects.append(manifest("CephCluster.ceph.rook.io/edge/nas", EXTERNAL, **of_release("edge", "nas")))
    objects.append(manifest("StorageClass//blocks", provisioner="edge.rbd.csi.ceph.com", **of_release("edge", "nas")))
    values = {"rook-ceph-operator": ChartValues({}, "rook-ceph", "v1.19.1"), "nas": ChartValues({}, "rook-ceph-cluster", "v1.19.1")}
    plan = plan_of(home_with(objects, values), tmp_path)
    assert [*plan.tasks].index("install-rook") < [*plan.tasks].index("install-nas-in-edge")
    assert release_overrides(plan.tasks.values(), manifest("HelmRelease/edge/nas")) == NO_POOLS | {"cephClusterSpec": EXTERNAL}
    assert plan.tasks["copy-what-charts-name"].copies == ("StorageClass//blocks",)


@pytest.mark.parametrize(
    ("home", "reason"),
    [
        (rook_in_git(charts=[*ROOK_CHARTS, {"name": "raw"}]), "the chart raw"),
        (rook_in_git(workload("Deployment/ceph/nfs", image="nfsplugin"), charts=[*ROOK_CHARTS, {"name": "nfs"}]), "the chart nfs"),
        (rook_in_git(charts=ROOK_CHARTS[:1]), "no chart rook-ceph-cluster"),
        (rook_in_git(values={"extra": [{"apiVersion": "ceph.rook.io/v1"}]}), "an object in the values"),
        (rook_in_git(manifest("CephNFS.ceph.rook.io/ceph/shares")), "CephNFS shares"),
    ],
)
def test_rook_that_could_change_pools_is_not_installed(tmp_path, home, reason):
    plan = plan_of(home, tmp_path)
    assert "rook" not in installed(plan)
    assert f"does not install Rook, because {reason}" in " ".join(plan.doubts)


@pytest.mark.parametrize(
    ("path", "content", "is_installed"),
    [
        ("templates/class.yaml", b"provisioner: ceph.ceph.rook.io/bucket", True),
        ("charts/rook-ceph-v1.19.1.tgz", b"\x1f\x8b", True),
        ("charts/pools-1.0.0.tgz", b"\x1f\x8b", False),
        ("templates/more/pool.yaml", b"apiVersion: ceph.rook.io/v1", False),
        ("templates/setup.yaml", b"kind: Job", False),
    ],
)
def test_files_beside_the_charts_of_rook_are_read(tmp_path, path, content, is_installed):
    (tmp_path / "rook" / path).parent.mkdir(parents=True)
    (tmp_path / "rook" / path).write_bytes(content)
    home = replace(rook_in_git(), files_in_git=partial(init._texts, str(tmp_path)))
    assert ("rook" in installed(plan_of(home, tmp_path))) == is_installed


@pytest.mark.parametrize("home", [rook_in_git(cluster={}), rook_in_git(target=[workload("DaemonSet/a/rbd", image="cephcsi/cephcsi")])])
def test_rook_is_neither_installed_nor_copied_for_a_ceph_in_k3s_or_beside_another_driver(tmp_path, home):
    assert "rook" not in installed(plan_of(home, tmp_path))
    assert copies(home) == set()


# ---- the monitoring, snapshots and generated Secrets ----


def test_operator_of_the_monitoring_is_copied_and_its_alertmanager_and_grafana_move_as_an_app(tmp_path):
    stack = of_release("edge", "stack")
    objects = [*from_flux("stack", "prometheus-operator"), *from_flux("door", "traefik:3"), manifest("Secret/loki/loki")]
    objects += [manifest("Alertmanager/edge/alerts", **stack), workload("Deployment/edge/grafana", image="grafana/grafana", **stack)]
    objects += [manifest("CustomResourceDefinition//servicemonitors.monitoring.coreos.com")]
    objects += [manifest("ServiceMonitor/edge/door", **of_release("edge", "door")), manifest("PrometheusRule/edge/nodes", **stack)]
    objects += [manifest(f"Secret/edge/sh.helm.release.v1.{name}.v1", labels={"owner": "helm", "name": name}) for name in ("stack", "door")]
    home = home_with(objects)
    plan = plan_of(home, tmp_path)
    (app,) = (app for app in home.apps if app.name != "wiki")
    assert ({key.name for key in app.workloads}, plan.apps[app.name].installed, plan.carried_components) == ({"alerts", "grafana"}, False, ())
    assert copies(home) == {
        "CustomResourceDefinition/servicemonitors.monitoring.coreos.com",
        "Deployment/edge/door",
        "Deployment/edge/stack",
        "PrometheusRule/edge/nodes",
        "Secret/edge/sh.helm.release.v1.door.v1",
        "Secret/loki/loki",
        "ServiceMonitor/edge/door",
    }
    assert [key.name for key in copied.fates(home).later_revisions] == ["sh.helm.release.v1.stack.v1"]
    subjects = plan.subjects()
    assert subjects.index("task/copy-platform") < subjects.index(f"app/{app.name}") < subjects.index("task/copy-helm-releases")


def test_operator_that_an_alertmanager_needs_is_copied_without_a_question_however_it_was_installed(tmp_path):
    home = home_with([workload("Deployment/edge/operator", image="prometheus-operator"), manifest("Alertmanager/edge/alerts")])
    plan = plan_of(home, tmp_path, "leave")
    assert (plan.left_components, copies(home)) == ((), {"Deployment/edge/operator"})


def test_device_plugin_that_an_operator_runs_is_copied_without_a_question(tmp_path):
    plugin = manifest("GpuDevicePlugin.deviceplugin.intel.com//sample")
    home = home_with([plugin, workload("DaemonSet/gpu/intel-gpu-plugin", image="intel/intel-gpu-plugin", owner=plugin)])
    assert plan_of(home, tmp_path, "leave").left_components == ()
    assert copies(home) == {"GpuDevicePlugin.deviceplugin.intel.com/sample"}


def test_driver_is_copied_with_its_snapshot_controller():
    objects = application("nfs", *(workload(f"Deployment/nfs/{name}", image=name) for name in ("nfsplugin", "snapshot-controller")))
    assert copies(home_with(objects)) == {"Deployment/nfs/nfsplugin", "Deployment/nfs/snapshot-controller"}


def test_generated_secrets_are_seeded_before_any_chart(tmp_path):
    objects = [manifest("ServiceAccount/vault/secret-generator"), manifest("Secret/vault/wiki")]
    plan = plan_of(home_with(objects), tmp_path / "new")
    assert plan.source.names.global_secrets == ("vault",)
    assert [*plan.tasks].index("seed-global-secrets") < [*plan.tasks].index("install-metrics-server")
    release = manifest("Secret/vault/sh.helm.release.v1.vault.v1", labels={"owner": "helm"})
    assert "seed-global-secrets" not in plan_of(home_with([*objects, release], target=objects), tmp_path / "seeded").tasks


def test_secret_that_a_task_copies_is_not_said_to_stay(tmp_path):
    home = home_with([manifest("Secret/global-secrets/passwords"), manifest("Secret/old/unused"), service("old", "dead")])
    plan_of(home, tmp_path)
    assert "Secret/old/unused" in copies(home)
    assert "names them: Service/old/dead." in (tmp_path / "phases/migration.yaml").read_text()


# ---- other components ----


def copies_under(plan, home):
    """The names of the objects that `copy-platform` takes with the owner's decisions."""
    return {key.as_in_plans for key in Fates(assign(home.source.cluster, plan), terms_of(plan, home.on_talos.cluster)).to_copy}


def velero(*objects):
    agent = workload("DaemonSet/edge/node-agent", image="velero/velero", pods={"hostPID": True}, **of_release("edge", "velero"))
    values = {"velero": ChartValues({"existingSecret": "bucket"}, "velero", "1.0.0")}
    return home_with([*from_flux("velero", "velero/velero"), agent, manifest("Secret/edge/bucket"), *objects], values)


@pytest.mark.parametrize(
    ("choice", "expected"), [("carry", {"Deployment/edge/velero", "DaemonSet/edge/node-agent", "Secret/edge/bucket"}), ("leave", set())]
)
def test_one_decision_carries_or_leaves_all_of_a_component(tmp_path, choice, expected):
    plan = plan_of(velero(), tmp_path, choice)
    assert copies_under(plan, velero()) == expected
    assert not any("velero" in name for name in plan.tasks)


def test_open_decision_is_one_fault(tmp_path):
    with pytest.raises(PlanInvalid) as invalid:
        load(write(velero(), tmp_path))
    (fault,) = (fault for fault in invalid.value.faults if "velero" in fault)
    assert "one of: carry, leave" in fault


@pytest.mark.parametrize(
    ("keys", "fault"), [("component: velro", "lacks this name"), ("needs: {task/carry-velero: done}", "the plan has no task with this name")]
)
def test_task_cannot_name_an_unknown_component_or_need_one_that_is_left(tmp_path, keys, fault):
    plan_of(velero(), tmp_path, "leave")
    (tmp_path / "phases/9-more.yaml").write_text(f"goal: More\ndo: [{{task: more, ask: Ready, {keys}}}]\n")
    with pytest.raises(PlanInvalid) as invalid:
        load(tmp_path)
    assert fault in invalid.value.why


@pytest.mark.parametrize("name", ["Application/argocd/apps", "CephBlockPool.ceph.rook.io/edge/pool", "Deployment/edge/mailer"])
def test_copy_of_a_release_starts_no_app_and_makes_no_pool(tmp_path, name):
    create = partial(workload, claims=["mail"]) if name.startswith("Deployment") else manifest
    revision = manifest("Secret/edge/sh.helm.release.v1.velero.v1", labels={"owner": "helm", "name": "velero"})
    home = velero(create(name, **of_release("edge", "velero")), manifest("PersistentVolumeClaim/edge/mail"), revision)
    assert copies_under(plan_of(home, tmp_path), home) == {"Deployment/edge/velero", "DaemonSet/edge/node-agent", "Secret/edge/bucket"}


@pytest.mark.parametrize(("choice", "waiting"), [("carry", []), ("leave", ["DaemonSet/loki/promtail"])])
def test_agent_in_the_application_of_an_app_holds_its_commit_only_if_it_is_left(tmp_path, choice, waiting):
    home = home_with(application("loki", workload("Deployment/loki/loki"), workload("DaemonSet/loki/promtail", pods={"hostPID": True})))
    plan = plan_of(home, tmp_path, choice)
    assert ("DaemonSet/loki/promtail" in copies_under(plan, home)) == (choice == "carry")
    assert waiting_for(context_of(home, plan, "loki"), Ref("target", "Application", "argocd", "loki"), "resume-sync:target/loki") == waiting


# ---- obstacles and commits ----


def test_app_that_cannot_be_stopped_is_named():
    search = manifest("Search.example.org/shop/search")
    home = home_with([search, workload("StatefulSet/shop/search", owner=search)])
    assert "is refused: Search.example.org shop/search is run by an operator" in " ".join(init._demands(home))


def test_one_run_names_all_commits_and_the_first_phase_waits_for_them(tmp_path):
    generator = manifest("ApplicationSet/argocd/root")
    data = [workload("Deployment/shop/shop"), manifest("ReplicationSource/shop/shop", {"restic": {"repository": "a"}})]
    shop, *objects = application("shop", *data, manifest("ReplicationDestination/shop/shop"), owner=generator)
    home = home_with([generator, manifest("ApplicationSet/argocd/without-apps"), *application("parent", shop), *objects])
    commits = [warning for warning in init._demands(home) if warning.startswith("A commit is needed")]
    expected = ("stopped app: root, without-apps", "Application parent", "3 backups: shop/shop", "old backups: shop", "last one from K3s: shop")
    for commit, words in zip(commits, expected, strict=True):
        assert words in commit
    ready = {item.subject for row in plan_of(home, tmp_path).phases[0].items for item in row}
    assert ready >= {"task/argocd-tolerates-a-pause", "task/source-renders-retain"}
    announced = {check.id for check in CHECKS.values() if check.for_tasks and "commit" in check.settled_by}
    assert {commit.check for commit in needed_commits(home) if commit.task} == announced - {"platform-can-be-copied"}  # it has a task of its own
