"""What the copies of workloads get to keep their local time, and what the check `local-time-is-kept` says of the others."""

from base64 import b64decode
from dataclasses import replace
from datetime import datetime, timedelta
from io import BytesIO
from zoneinfo import ZoneInfo

import pytest

from portkey_migrate.apps.copies.copying import CopyObject
from portkey_migrate.apps.local_time.copies import MakeZoneFiles, added_for_the_zone, with_time_zone
from portkey_migrate.apps.objects.choice import copy_objects
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.planning.for_the_lab.simulated_apps import SimulatedObjects
from tests.support.accepting import accepting
from tests.support.manifests import of_release, proposed, workload
from tests.support.two_clusters import TwoClusters

BERLIN = "Europe/Berlin"
CHECK = "local-time-is-kept"


def home_with(found, zone=BERLIN):
    home = TwoClusters([found], [])
    home.systems["source"].kubectl = lambda: ("kubectl", "--context", "k3s")
    home.plan = replace(accepting(home.plan), source=replace(home.plan.source, timezone=zone))
    return home


def cron_job(schedule="0 4 * * *", **spec):
    found = workload("CronJob/wiki/wiki")
    found["spec"] |= {"schedule": schedule, **spec}
    return found


def mounting(path, variables=(), sub_path="", **metadata):
    mount = {"name": "zone", "mountPath": path, **({"subPath": sub_path} if sub_path else {})}
    container = {"name": "main", "image": "wiki:1", "env": [*variables], "volumeMounts": [mount]}
    return workload("Deployment/wiki/wiki", pods={"containers": [container], "volumes": [{"name": "zone", "hostPath": {"path": path}}]}, **metadata)


def copy_in(home, kind):
    return CopyObject(kind, "wiki", "wiki").content(home.context(home.inventory()))


@pytest.mark.parametrize(
    ("found", "zone", "expected"),
    [
        (cron_job(), BERLIN, BERLIN),
        (cron_job(), "Europe/London", "Europe/London"),
        (cron_job(timeZone="Asia/Tokyo"), BERLIN, "Asia/Tokyo"),
        (cron_job("CRON_TZ=Asia/Tokyo 0 4 * * *"), BERLIN, None),
        (cron_job(), "Etc/UTC", None),
        (cron_job(), "", None),
    ],
)
def test_copy_of_a_cron_job_keeps_its_hours_without_a_warning(found, zone, expected):
    home = home_with(found, zone)
    assert copy_in(home, "CronJob").get("spec.timeZone") == expected
    assert home.check(CHECK).verdict == "ok"


@pytest.mark.parametrize(
    ("found", "zone", "verdict"),
    [
        *((cron_job(schedule), BERLIN, "block") for schedule in ("0 4 * * *", "@daily", "0 */6 * * *", "0 * * * 1")),
        *((cron_job(schedule), BERLIN, "ok") for schedule in ("*/5 * * * *", "@hourly", "@every 6h")),
        (cron_job(timeZone=BERLIN), BERLIN, "ok"),
        (cron_job(), "UTC", "ok"),
    ],
)
def test_cron_job_that_argo_cd_creates_needs_the_line_in_git(found, zone, verdict):
    home = home_with(found, zone)
    result = check_by_id(CHECK).run(home.context(replace(home.inventory(), objects=())))
    assert result.verdict == verdict
    assert (f"timeZone: {BERLIN}" in result.fix) == (verdict == "block")


@pytest.mark.parametrize("found", [cron_job(), mounting("/etc/localtime")])
def test_zone_that_is_named_after_the_preparation_needs_a_new_one(found):
    prepared = home_with(found, "").inventory()
    assert "migrate rollback app wiki --to planned" in check_by_id(CHECK).run(home_with(found).context(prepared)).fix
    assert check_by_id(CHECK).run(home_with(found, "Etc/UTC").context(prepared)).verdict == "ok"


@pytest.mark.parametrize(
    ("path", "key"), [("/etc/localtime", "Europe.Berlin"), ("/etc/timezone", "timezone"), ("/usr/share/zoneinfo/Etc/GMT+3", "Etc.GMT_3")]
)
def test_copy_has_the_file_from_a_config_map(path, key):
    home = home_with(mounting(path))
    copy = copy_in(home, "Deployment")
    assert copy["spec.template.spec.volumes"][0]["configMap"]["name"] == "wiki-local-time"
    assert copy["spec.template.spec.containers"][0]["volumeMounts"] == [{"name": "zone", "mountPath": path, "subPath": key}]
    assert copy_objects(home.inventory())[0] == MakeZoneFiles("Deployment", "wiki", "wiki")
    assert [home.check(name).verdict for name in (CHECK, "host-paths-exist-on-talos")] == ["warn", "ok"]
    assert f"subPath: {key}" in home.check(CHECK).fix


def test_config_map_has_summer_time():
    home = home_with(mounting("/etc/localtime"))
    content = MakeZoneFiles("Deployment", "wiki", "wiki").sent_only(home.context(home.inventory()))
    zone = ZoneInfo.from_file(BytesIO(b64decode(content[r"binaryData.Europe\.Berlin"])))
    assert datetime(2026, 7, 1, tzinfo=zone).utcoffset() == timedelta(hours=2)
    assert content["data.timezone"] == "Europe/Berlin\n"


def test_mount_stays_if_k3s_runs_in_utc():
    home = home_with(mounting("/etc/localtime"), "Etc/UTC")
    assert "hostPath" in copy_in(home, "Deployment")["spec.template.spec.volumes"][0]
    assert home.check(CHECK).verdict == "ok"


@pytest.mark.parametrize(("sub_path", "verdict"), [("", "block"), ("Asia/Tokyo", "warn")])
def test_folder_gets_the_zones_that_the_pod_names(sub_path, verdict):
    home = home_with(mounting("/usr/share/zoneinfo/", [{"name": "TZ", "value": "Asia/Tokyo"}], sub_path))
    items = copy_in(home, "Deployment")["spec.template.spec.volumes"][0]["configMap"]["items"]
    assert [item["path"] for item in items] == ["Asia/Tokyo", "Etc/UTC", BERLIN, "UTC"]
    assert home.check(CHECK).verdict == verdict


@pytest.mark.parametrize(("path", "refusing"), [("/etc/localtime", CHECK), ("/etc/timezone", "host-paths-exist-on-talos")])
def test_mount_of_a_helm_release_is_refused_once(path, refusing):
    home = home_with(mounting(path, **of_release("wiki", "wiki")))
    assert "hostPath" in copy_in(home, "Deployment")["spec.template.spec.volumes"][0]
    assert [name for name in (CHECK, "host-paths-exist-on-talos") if not home.check(name).passes] == [refusing]
    assert "with a `helm upgrade` on K3s" in home.check(refusing).fix


@pytest.mark.parametrize(("value", "verdict"), [(BERLIN, "ok"), (":/etc/localtime", "block")])
def test_container_with_its_own_zone_loses_nothing(value, verdict):
    home = home_with(mounting("/etc/localtime", [{"name": "TZ", "value": value}], **of_release("wiki", "wiki")))
    assert home.check(CHECK).verdict == verdict


@pytest.mark.parametrize("found", [cron_job(timeZone=BERLIN), mounting("/etc/localtime", [{"name": "TZ", "value": BERLIN}])])
def test_rehearsal_does_not_refuse_what_has_its_zone_in_git(found):
    home = home_with(SimulatedObjects(proposed([found]), {}, "traefik").manifest(ObjectKey.of(found), "wiki"))
    assert check_by_id(CHECK).run(home.context(replace(home.inventory(), objects=(), zone_mounts=()))).verdict == "ok"


def test_copy_that_flux_takes_over_gets_no_config_map():
    """While an inventory is read, its context has no products yet."""
    found = mounting("/etc/localtime")
    home = home_with(found)
    inventory = replace(home.inventory(), deployed_by=("Kustomization/flux-system/wiki",), platforms={"target": {"gitops": "flux"}})
    assert with_time_zone(inventory, proposed([found]), replace(home.context(), products={})).zone_mounts == ()


def test_owner_learns_all_that_the_manifest_of_a_cron_job_lacks():
    found = cron_job()
    found["spec"]["jobTemplate"]["spec"]["template"] = mounting("/etc/timezone")["spec"]["template"]
    home = home_with(found)
    fix = home.check(CHECK).fix
    assert f"timeZone: {BERLIN}" in fix
    assert "name: wiki-cronjob-local-time" in fix
    inventory = home.inventory()
    moved = TwoClusters([found], [cron_job(timeZone=BERLIN)])
    assert [name for _, name in added_for_the_zone(inventory, moved.context(inventory))] == ["wiki/wiki-cronjob-local-time", "wiki/wiki"]


@pytest.mark.parametrize(
    ("on_talos", "zone", "passes"),
    [(cron_job(), BERLIN, False), (cron_job(timeZone=BERLIN), BERLIN, True), (cron_job("0 2 * * *"), BERLIN, True), (cron_job(), "Etc/UTC", True)],
)
def test_cron_job_of_an_installed_app_needs_the_zone_in_its_own_manifest(on_talos, zone, passes):
    home = home_with(cron_job(), zone)
    inventory = replace(home.inventory(), installed=True)
    home.systems["target"].put(on_talos)
    assert check_by_id(CHECK).run(home.context(inventory)).passes == passes
