"""What the scenarios for apps with databases, shared files and devices change."""

from typing import Any

import pytest

from portkey_migrate.data.databases.database_scripts import command
from portkey_migrate.lab.commands.kubectl import kubectl
from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.lab.scenarios.writers import start_jobs
from portkey_migrate.lab.verdict.judge import verdict
from portkey_migrate.lab.world import Simulation

Operator = Any


def test_dump_is_cut_off(operator: Operator, world: Simulation) -> None:
    scenarios.apply(world, "dump-cut-off")
    pod = next(one["metadata"]["name"] for one in operator.pods("source", "immich") if "server" in one["metadata"]["name"])
    result = kubectl(world, ["kubectl", "exec", "-n", "immich", pod, "-c", "postgres", "--", *command("postgres", "dump")], "")
    assert result["code"] == 0
    assert "PostgreSQL database cluster dump\n" in result["stdout"]
    assert "dump complete" not in result["stdout"]
    reason = "immich is protected, but the last dump of its database was cut off"
    assert reason in verdict(world, {"apps": [{"name": "immich", "state": "protected"}]})["reasons"]


@pytest.mark.parametrize(("app", "image"), [("immich", "postgres:15-"), ("case10", "mariadb:12.")])
def test_target_gets_another_database_version(operator: Operator, world: Simulation, app: str, image: str) -> None:
    scenarios.apply(world, "database-version-differs", app)
    operator.deploy(app)
    operator.wait(60)
    workloads = [*world.store.list("target", "Deployment", app), *world.store.list("target", "StatefulSet", app)]
    images = [container["image"] for one in workloads for container in one["spec"]["template"]["spec"]["containers"]]
    assert any(image in one for one in images)


def test_program_on_the_target_writes_to_the_folder(world: Simulation) -> None:
    scenarios.apply(world, "nfs-folder-used-on-target", "jellyfin")
    assert {at[0] for at, _ in world.nfs.folders["192.168.0.41:/nfs/plex"].writers.values()} == {"source", "target"}


@pytest.mark.parametrize("app", ["cloudflared", "zerotier", "renovate"])
def test_single_app_runs_on_the_target_too(operator: Operator, world: Simulation, app: str) -> None:
    scenarios.apply(world, "runs-on-target-too", app)
    operator.wait(10)
    runs = verdict(world, {"apps": [{"name": app}]})["apps"][0]["both_clusters_seconds"]
    assert runs == (0 if app == "zerotier" else 10)  # the target refuses Pods that use the node


def test_forgotten_stick_stays_where_it_is(world: Simulation) -> None:
    scenarios.apply(world, "stick-not-plugged", "home-automation")
    world.usb.asked("Plug the Zigbee stick into gondor. Is it there?")
    assert world.usb.devices["zigbee"].host == "mirkwood"


def test_external_dns_gets_the_policy_sync(operator: Operator, world: Simulation) -> None:
    scenarios.apply(world, "external-dns-deletes")
    args = operator.get("source", "Deployment", "external-dns", "external-dns")["spec"]["template"]["spec"]["containers"][0]["args"]
    assert "--policy=sync" in args


def test_job_starts_between_two_times_of_its_schedule(operator: Operator, world: Simulation) -> None:
    operator.wait(300)
    start_jobs(world, "source", "nextcloud")
    operator.wait(5)
    assert any("nextcloud-cron" in pod["metadata"]["name"] and pod["status"]["phase"] != "Succeeded" for pod in operator.pods("source", "nextcloud"))


def test_stick_is_plugged_into_the_other_host(world: Simulation) -> None:
    for host in ("gondor", "mirkwood"):
        scenarios.apply(world, "stick-plugged", "home-automation")
        assert world.usb.devices["zigbee"].host == host
