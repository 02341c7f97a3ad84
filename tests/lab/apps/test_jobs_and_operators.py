"""CronJobs, operators that revert changes, and apps of which only one cluster may run."""

from typing import Any

import pytest

from portkey_migrate.lab.machines.nodes import freeze
from portkey_migrate.lab.verdict.judge import verdict
from portkey_migrate.lab.world import Simulation

Operator = Any


def on_both(world: Simulation, app: str) -> float:
    return float(verdict(world, {"apps": [{"name": app, "method": "", "state": ""}]})["apps"][0]["both_clusters_seconds"])


def test_cronjob_starts_a_job_and_keeps_the_last_three(operator: Operator) -> None:
    operator.wait(6 * 3600)
    jobs = operator.world.store.list("source", "Job", "nextcloud")
    assert [job["status"]["succeeded"] for job in jobs] == [1, 1, 1]
    assert {pod["status"]["phase"] for pod in operator.pods("source", "nextcloud")} == {"Running", "Succeeded"}


def test_suspended_cronjob_starts_nothing_and_makes_up_for_one_time_later(operator: Operator) -> None:
    operator.pause_sync("source", "nextcloud")
    operator.patch("source", "CronJob", "nextcloud", "nextcloud-cron", {"spec": {"suspend": True}})
    before = {job["metadata"]["name"] for job in operator.world.store.list("source", "Job", "nextcloud")}
    operator.wait(3 * 3600)
    assert {job["metadata"]["name"] for job in operator.world.store.list("source", "Job", "nextcloud")} == before
    operator.patch("source", "CronJob", "nextcloud", "nextcloud-cron", {"spec": {"suspend": False}})
    operator.wait(5)
    assert len({job["metadata"]["name"] for job in operator.world.store.list("source", "Job", "nextcloud")} - before) == 1


@pytest.mark.parametrize(("deadline", "jobs"), [(None, 2), (60, 1)])
def test_time_at_which_the_last_job_still_runs_is_made_up_for(operator: Operator, deadline: int | None, jobs: int) -> None:
    """Unless its deadline has passed. The Pod of the first Job waits for three hours."""
    operator.pause_sync("source", "nextcloud")
    operator.patch("source", "CronJob", "nextcloud", "nextcloud-cron", {"spec": {"startingDeadlineSeconds": deadline}})
    before = {job["metadata"]["name"] for job in operator.world.store.list("source", "Job", "nextcloud")}
    operator.fence("source", "nextcloud", "0")
    operator.wait(3.25 * 3600)
    operator.fence("source", "nextcloud", "1000000")
    operator.wait(300)
    assert len({job["metadata"]["name"] for job in operator.world.store.list("source", "Job", "nextcloud")} - before) == jobs


@pytest.mark.parametrize(
    ("app", "kind", "name", "statefulset", "stop"),
    [
        ("case10", "MariaDB", "mariadb", "mariadb", {"suspend": True}),
        (
            "monitoring-system",
            "Alertmanager",
            "monitoring-system-kube-pro-alertmanager",
            "alertmanager-monitoring-system-kube-pro-alertmanager",
            {"paused": True},
        ),
    ],
)
def test_operator_reverts_a_scale_until_it_is_suspended(operator: Operator, app: str, kind: str, name: str, statefulset: str, stop: Any) -> None:
    operator.pause_sync("source", app)
    replicas = operator.get("source", "StatefulSet", app, statefulset)["spec"]["replicas"]
    operator.patch("source", "StatefulSet", app, statefulset, {"spec": {"replicas": 0}})
    operator.wait(1)
    assert operator.get("source", "StatefulSet", app, statefulset)["spec"]["replicas"] == replicas
    operator.patch("source", kind, app, name, {"spec": stop})
    operator.wait(1)
    operator.patch("source", "StatefulSet", app, statefulset, {"spec": {"replicas": 0}})
    operator.wait(60)
    assert operator.get("source", "StatefulSet", app, statefulset)["status"]["replicas"] == 0
    operator.patch("source", kind, app, name, {"spec": dict.fromkeys(stop)})
    operator.wait(60)
    assert operator.get("source", "StatefulSet", app, statefulset)["status"]["readyReplicas"] == replicas


def test_database_has_three_claims_and_a_service_for_its_primary(operator: Operator) -> None:
    claims = [one["metadata"]["name"] for one in operator.world.store.list("source", "PersistentVolumeClaim", "case10")]
    assert claims == ["storage-mariadb-0", "storage-mariadb-1", "storage-mariadb-2", "wordpress"]
    selector = operator.get("source", "Service", "case10", "mariadb-primary")["spec"]["selector"]
    assert selector["statefulset.kubernetes.io/pod-name"] == "mariadb-0"


def test_site_does_not_answer_without_its_database(operator: Operator, world: Simulation) -> None:
    operator.pause_sync("source", "case10")
    operator.patch("source", "MariaDB", "case10", "mariadb", {"spec": {"suspend": True}})
    operator.wait(1)
    operator.patch("source", "StatefulSet", "case10", "mariadb", {"spec": {"replicas": 0}})
    operator.wait(60)
    assert 40 < verdict(world, {"apps": [{"name": "case10"}]})["apps"][0]["outage_seconds"] < 60


def test_runners_end_when_none_is_wanted(operator: Operator) -> None:
    def pods(namespace: str) -> int:
        return len(operator.pods("source", namespace))

    assert (pods("k8s-runners"), pods("actions-runner-controller")) == (1, 1)
    operator.pause_sync("source", "k8s-runners")
    operator.patch("source", "AutoscalingRunnerSet", "k8s-runners", "k8s-runners", {"spec": {"maxRunners": 0}})
    operator.wait(1)
    assert pods("k8s-runners") == 1
    operator.wait(120)
    assert (pods("k8s-runners"), pods("actions-runner-controller")) == (0, 1)


def test_tunnel_on_both_clusters_is_noticed(operator: Operator, world: Simulation) -> None:
    operator.wait(60)
    assert on_both(world, "cloudflared") == 0
    operator.deploy("cloudflared")
    operator.wait(100)
    assert 60 < on_both(world, "cloudflared") < 100


def test_tunnel_runs_as_long_as_one_of_its_pods_does(operator: Operator, world: Simulation) -> None:
    operator.pause_sync("source", "cloudflared")
    operator.scale("source", "cloudflared", 2)
    operator.wait(60)
    nodes = [pod["spec"]["nodeName"] for pod in operator.pods("source", "cloudflared", ready=True)]
    assert len(set(nodes)) == 2
    freeze(world, "source", nodes[0])
    assert world.single_apps.runs(world, "source", "cloudflared")
    freeze(world, "source", nodes[1])
    assert not world.single_apps.runs(world, "source", "cloudflared")


def test_prometheus_may_run_on_both_clusters(operator: Operator, world: Simulation) -> None:
    """Only the Alertmanager may not."""
    operator.pause_sync("source", "monitoring-system")
    name = "monitoring-system-kube-pro-alertmanager"
    operator.patch("source", "Alertmanager", "monitoring-system", name, {"spec": {"replicas": 0}})
    operator.wait(60)
    operator.deploy("monitoring-system")
    operator.wait(100)
    assert on_both(world, "monitoring-system") == 0
    assert len(operator.pods("source", "monitoring-system", ready=True)) == 1
    assert len(operator.pods("target", "monitoring-system", ready=True)) == 2


def test_cronjob_that_could_start_counts_as_running(operator: Operator, world: Simulation) -> None:
    """Unless a quota of 0 Pods prevents it."""
    operator.create("target", {"kind": "Namespace", "metadata": {"name": "renovate"}})
    operator.fence("target", "renovate", "0")
    operator.deploy("renovate")
    operator.wait(60)
    assert on_both(world, "renovate") == 0
    operator.fence("target", "renovate", "1000000")
    operator.wait(10)
    assert 9 < on_both(world, "renovate") <= 10
