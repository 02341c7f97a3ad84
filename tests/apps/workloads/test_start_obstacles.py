"""What the checks say about scalers, slow starts, and apps that call themselves."""

from dataclasses import replace

import pytest

from portkey_migrate.apps.fence import close_fence
from portkey_migrate.apps.fence_policy import BINDING, POLICY
from portkey_migrate.apps.workloads.running_app import app_runs_on_source
from portkey_migrate.apps.workloads.scalers import resume_scalers
from portkey_migrate.apps.workloads.scaling import Scale
from portkey_migrate.apps.workloads.start_obstacles import app_starts_without_its_hosts, awaited_jobs_are_on_target, scalers_are_paused
from portkey_migrate.core.cluster.names import fence_label, fence_policy_name
from portkey_migrate.core.model import Change, Member, Observation, unflatten
from portkey_migrate.core.model.inventory import BY_POLICY, BY_QUOTA
from portkey_migrate.data.downtime import MeasuredStart, downtime_fits_the_limit, start_fits_the_limit
from portkey_migrate.data.writers import source_is_quiet, target_is_quiet
from portkey_migrate.inspection.objects.metadata import carried_metadata
from portkey_migrate.inspection.workloads.pod_problems import explain
from tests.support.fake_clock import FakeClock
from tests.support.manifests import manifest, website, workload
from tests.support.two_clusters import TwoClusters, controller
from tests.support.vaultwarden import INVENTORY, NAME, clusters, make_object, pod

__all__ = ["clusters"]
PAUSED = {"autoscaling.keda.sh/paused": "true"}
FOR_THE_MOVE = PAUSED | {"portkey.dev/paused-for-move": "true"}
MEMBER = INVENTORY.members[0]


def prepared(clusters):
    context = clusters.context()
    context.migration.reached = lambda _, state: state == "prepared"
    return context


@pytest.mark.parametrize(
    ("on_k3s", "on_talos", "verdict"),
    [
        ({}, PAUSED, "block"),
        (PAUSED, {}, "block"),
        (PAUSED | {"autoscaling.keda.sh/paused-replicas": "1"}, PAUSED, "block"),
        (PAUSED, PAUSED, "warn"),
        (FOR_THE_MOVE, FOR_THE_MOVE, "ok"),
    ],
)
def test_keda_has_to_be_paused_on_both_clusters(clusters, on_k3s, on_talos, verdict):
    name = f"ScaledObject.keda.sh/{NAME}/web"
    clusters.inventory = replace(INVENTORY, owned=(name,))
    clusters.source.put(manifest(name, annotations=on_k3s))
    clusters.target.put(manifest(name, annotations=on_talos))
    assert scalers_are_paused(prepared(clusters)).verdict == verdict


@pytest.mark.parametrize(("annotations", "removed"), [(FOR_THE_MOVE, 2), (PAUSED, 0)])
def test_move_ends_only_the_pause_that_was_set_for_it(clusters, annotations, removed):
    name = f"ScaledObject.keda.sh/{NAME}/web"
    (step,) = resume_scalers(replace(INVENTORY, owned=(name,)))
    copy = unflatten(carried_metadata(manifest(name, annotations=annotations)))
    change = step.first_change(Observation(copy), clusters.context())
    assert ([*change.before.values()], [*change.after.values()]) == (["true"] * removed, [None] * removed)


@pytest.mark.parametrize(("replicas", "verdict"), [(0, "ok"), (1, "block")])
def test_prepared_workload_has_to_be_stopped(clusters, replicas, verdict):
    clusters.target.get("Deployment")["spec"]["replicas"] = replicas
    assert scalers_are_paused(prepared(clusters)).verdict == verdict


@pytest.mark.parametrize(
    ("quota", "pods", "verdict"), [("0", [], "ok"), ("1M", [], "block"), ("5", [], "block"), ("0", [pod("late", "metal0")], "block")]
)
def test_replicas_are_harmless_only_behind_a_closed_fence_and_without_a_pod(clusters, quota, pods, verdict):
    clusters.stop_source()
    clusters.inventory = replace(INVENTORY, fences={"source": BY_QUOTA})
    fence = close_fence("source", clusters.inventory)[0].ref(clusters.context())
    clusters.source.put(make_object("ResourceQuota", fence.name, spec={"hard": {"pods": quota}}), *pods)
    clusters.source.get("Deployment")["spec"]["replicas"] = 1
    assert source_is_quiet(clusters.context()).verdict == verdict


@pytest.mark.parametrize(("replicas", "verdict"), [(1, "ok"), (2, "not-yet"), (0, "not-yet")])
def test_app_runs_with_fewer_pods_if_its_scaler_wants_fewer(clusters, replicas, verdict):
    clusters.inventory = replace(INVENTORY, members=(replace(MEMBER, replicas=3),))
    clusters.source.get("Deployment")["spec"]["replicas"] = replicas
    assert app_runs_on_source(clusters.context()).verdict == verdict


@pytest.mark.parametrize("witness", ["Node", "Pod"])
@pytest.mark.parametrize(("time", "verdict"), [("08:14:30", "ok"), ("08:00:00", "block")])
def test_pod_that_became_ready_with_its_node_or_an_old_pod_shows_no_slow_start(clusters, witness, time, verdict):
    young = clusters.source.get("Pod", "vaultwarden-1")
    young["status"]["containerStatuses"][0]["state"] = {"running": {"startedAt": "2026-01-10T08:00:00Z"}}
    young["status"]["conditions"][0]["lastTransitionTime"] = "2026-01-10T08:14:36Z"
    node = young["spec"]["nodeName"]
    status = {
        "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": f"2026-01-10T{time}Z"}],
        "containerStatuses": [{"state": {"running": {"startedAt": "2026-01-01T08:00:00Z"}}}],
    }
    name, namespace = (node, "") if witness == "Node" else ("coredns", "kube-system")
    clusters.source.put(make_object(witness, name, namespace, spec={"nodeName": node}, status=status))
    assert start_fits_the_limit(replace(clusters.context(), rollback_seconds=60)).verdict == verdict


def test_slow_start_is_recorded_and_blocks_only_a_downtime(clusters):
    slow = clusters.source.get("Pod", "vaultwarden-1")
    slow["status"]["containerStatuses"][0]["state"] = {"running": {"startedAt": "2026-01-10T08:00:00Z"}}
    slow["status"]["conditions"][0]["lastTransitionTime"] = "2026-01-10T08:06:00Z"
    assert start_fits_the_limit(replace(clusters.context(), rollback_seconds=60)).fix == "phases/apps.yaml: outage: 10m"
    assert MeasuredStart.of(start_fits_the_limit(clusters.context())).pod_seconds == 360
    slow["spec"]["terminationGracePeriodSeconds"] = 600
    assert MeasuredStart.of(start_fits_the_limit(clusters.context())).pod_seconds == 600


def test_estimate_counts_the_stop_of_each_running_workload(clusters):
    clusters.inventory = replace(
        INVENTORY, volumes=(), members=tuple(Member("Deployment", f"web{replicas}", replicas, NAME) for replicas in range(4))
    )
    assert downtime_fits_the_limit(clusters.context()).values["value"] == 12


@pytest.mark.parametrize(("time", "is_quoted"), [("13:25:00", False), ("13:30:20", True)])
def test_refusal_of_the_fence_explains_only_the_start_that_it_has_refused(clusters, time, is_quoted):
    refusal = {"type": "Warning", "message": "exceeded quota: pm-fence", "lastTimestamp": f"2026-01-10T{time}Z"}
    clusters.source.put(make_object("Event", "refusal", involvedObject={"name": NAME}, **refusal))
    explain(prepared(clusters), MEMBER.ref("source"), [])
    clusters.clock.at += 60
    assert bool(explain(prepared(clusters), MEMBER.ref("source"), [])[0]) == is_quoted


@pytest.mark.parametrize(
    ("caller", "settings", "verdict"),
    [
        ("proxy", {"args": ["https://wiki.example/"]}, "warn"),
        ("proxy", {"args": ["--oidc-issuer-url=https://wiki.example/"]}, "warn"),
        ("proxy", {"env": [{"name": "OIDC_DISCOVERY_URL", "value": "https://wiki.example/"}]}, "warn"),
        ("proxy", {"env": [{"name": "URL", "value": "https://wiki.example/"}], "command": ["sh", "-c", "fetch $URL"]}, "warn"),
        ("proxy", {"env": [{"name": "APP_URL", "value": "https://wiki.example/"}]}, "ok"),
        ("proxy", {"args": ["--external-url", "https://wiki.example/"]}, "ok"),
        ("wiki", {"args": ["https://wiki.example/"]}, "ok"),
        ("proxy", {"args": ["old.wiki.example"]}, "ok"),
    ],
)
def test_only_a_call_to_a_host_that_another_workload_serves_is_a_warning(caller, settings, verdict):
    objects = [*website("wiki", "wiki"), workload("Deployment/wiki/proxy"), *controller("traefik", "192.0.2.1")]
    both = TwoClusters(objects, controller("traefik", "192.0.2.2"))
    both.systems["source"].objects["Deployment", "wiki", caller]["spec"]["template"]["spec"]["containers"][0].update(settings)
    assert app_starts_without_its_hosts(replace(both.context(both.inventory()), rollback_seconds=30)).verdict == verdict


@pytest.mark.parametrize(
    ("label", "kinds", "verdict"),
    [
        ("closed", (POLICY, BINDING), "ok"),
        ("open", (POLICY, BINDING), "block"),
        (None, (POLICY, BINDING), "block"),
        ("closed", (POLICY,), "block"),
        ("closed", (BINDING,), "block"),
    ],
)
def test_replicas_on_talos_need_the_label_the_policy_and_its_binding(clusters, label, kinds, verdict):
    clusters.inventory = replace(INVENTORY, own_name=NAME, fences={"target": BY_POLICY})
    clusters.target.put(make_object("Namespace", NAME, "", meta={"labels": {fence_label(NAME): label} if label else {}}))
    clusters.target.put(*(make_object(kind, fence_policy_name(NAME, NAME), "") for kind in kinds))
    clusters.target.get("Deployment")["spec"]["replicas"] = 1
    assert target_is_quiet(clusters.context()).verdict == verdict


@pytest.mark.parametrize(("probe", "counts"), [("readinessProbe", True), ("startupProbe", True), ("livenessProbe", False)])
def test_it_is_recorded_whether_ready_pods_have_started(clusters, probe, counts):
    clusters.source.get("Pod", "vaultwarden-1")["spec"]["containers"][0][probe] = {"tcpSocket": {"port": 80}}
    assert MeasuredStart.of(start_fits_the_limit(clusters.context())).has_probes is counts


@pytest.mark.parametrize(
    ("argument", "readable", "on_talos", "verdict"),
    [
        ("job/schema", "jobs", False, "block"),
        ("job/schema", "jobs", True, "ok"),
        ("job/schema", "pods", False, "ok"),
        ("schema.sql", "jobs", False, "ok"),
    ],
)
def test_job_has_to_be_on_talos_if_a_pod_names_it_and_may_read_it(clusters, argument, readable, on_talos, verdict):
    job = workload(f"Job/{NAME}/schema")
    binding = make_object(
        "RoleBinding", "reader", roleRef={"kind": "Role", "name": "reader"}, subjects=[{"kind": "ServiceAccount", "name": "default"}]
    )
    clusters.source.put(job, binding, make_object("Role", "reader", rules=[{"resources": [readable]}]))
    clusters.source.get("Deployment")["spec"]["template"]["spec"]["initContainers"] = [{"name": "wait", "image": "kubectl", "args": [argument]}]
    clusters.target.put(*[job] * on_talos)
    assert awaited_jobs_are_on_target(prepared(clusters)).verdict == verdict


@pytest.mark.parametrize(("by_hand", "verdict"), [({}, "block"), ({"talos": "Is the stick there?"}, "not-yet")])
def test_start_without_a_node_is_given_up_unless_a_device_is_carried(clusters, by_hand, verdict):
    clusters.clock, clusters.app = FakeClock(), replace(clusters.app, while_stopped=by_hand)
    clusters.target.put(pod("new", "") | {"status": {"conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]}})
    step, change = Scale("target", "Deployment", NAME, NAME, 1), Change(MEMBER.ref("target"), {}, {"spec.replicas": 1})
    assert step.verify(change, prepared(clusters)).verdict == "not-yet"
    clusters.clock.sleep(30)
    assert step.verify(change, prepared(clusters)).verdict == verdict
