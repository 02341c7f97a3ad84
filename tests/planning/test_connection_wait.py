"""`migrate init` proposes a `connection-wait` that fits the slowest app."""

from dataclasses import replace

import pytest
import yaml

from portkey_migrate.planning.files.connection_wait import connection_wait_lines
from tests.support.homes import home_with_objects
from tests.support.manifests import claim, manifest, website


def app(name, ready_after="00:01", *, has_data=True, has_service=True, **container):
    """A Deployment whose Pod was ready after so many minutes and seconds."""
    labels = {"app": name}
    spec = {"containers": [{"name": "app", "image": "registry.example/app:1", **container}]}
    if has_data:
        spec["volumes"] = [{"name": "data", "hostPath": {"path": f"/srv/{name}"}}]
        spec["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    status = {
        "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": f"2026-01-01T00:{ready_after}Z"}],
        "containerStatuses": [{"state": {"running": {"startedAt": "2026-01-01T00:00:00Z"}}}],
    }
    pod = manifest(f"Pod/{name}/{name}-0", spec=spec, status=status)
    pod["metadata"]["ownerReferences"] = [{"apiVersion": "apps/v1", "kind": "Deployment", "name": name, "controller": True}]
    yield pod
    template = {"metadata": {"labels": labels}, "spec": spec}
    yield manifest(f"Deployment/{name}/{name}", spec={"replicas": 2, "selector": {"matchLabels": labels}, "template": template})
    if has_service:
        yield manifest(f"Service/{name}/{name}", spec={"selector": labels, "ports": [{"port": 80}]})


@pytest.mark.parametrize(
    ("other", "wait", "slowest"),
    [
        ({"ready_after": "00:20"}, "1m", "other"),
        ({"ready_after": "12:00"}, "10m", "other"),
        ({"ready_after": "59:00", "readinessProbe": {"initialDelaySeconds": 60}}, "2m", "other"),
        ({"lifecycle": {"preStop": {"sleep": {"seconds": 20}}}}, "1m", "other"),
        ({"ready_after": "05:00", "has_data": False}, "30s", "notes"),
        ({"ready_after": "05:00", "has_service": False}, "30s", "notes"),
    ],
    ids=["slow start", "highest value", "start no longer known", "slow stop", "no downtime", "no connections"],
)
def test_wait_fits_the_slowest_app_for_which_connections_wait(other, wait, slowest):
    line = connection_wait_lines(home_with_objects([*app("notes"), *app("other", **other)]))[0]
    assert yaml.safe_load(line) == {"connection-wait": wait}
    assert f"{slowest} may need" in line


def test_plan_without_relays_gets_no_wait():
    assert connection_wait_lines(replace(home_with_objects([*app("notes")]), all_at_once=True)) == []


@pytest.mark.parametrize(("attached", "wait"), [("notes-data", "1m"), ("another", "30s")])
def test_wait_has_time_for_a_volume_that_attaches(attached, wait):
    notes = [*website("notes", "notes", claims=["data"]), *claim("notes", "data", csi={"driver": "driver.longhorn.io"})]
    attachment = manifest("VolumeAttachment//csi-1", {"nodeName": "attic", "source": {"persistentVolumeName": attached}})
    assert yaml.safe_load(connection_wait_lines(home_with_objects([*notes, attachment]))[0]) == {"connection-wait": wait}
