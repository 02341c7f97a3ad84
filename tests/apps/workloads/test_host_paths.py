"""The check `host-paths-exist-on-talos`."""

from dataclasses import replace

import pytest

from portkey_migrate.moves.registry import check_by_id
from tests.support.speedtest import APP

SOCKET = "/run/k3s/containerd/containerd.sock"
PRESENT = ("/", "/dev/dri", "/run/dbus", "/var/log/", "/etc/ssl/certs", "/lib/modules", "/usr/share/zoneinfo/Etc/UTC", "/srv/is-copied")
MISSING = ("/var/run/k3s", "/var/run/docker.sock", "/var/lib/rancher/k3s/agent", "/etc/rancher/k3s/k3s.yaml", "/etc/hostname", "/usr/bin/docker")


def result_for(clusters, path, **settings):
    clusters.source.objects["Deployment", "speedtest", "speedtest"]["spec"]["template"]["spec"]["volumes"] = [
        {"name": "node", "hostPath": {"path": path}}
    ]
    context = clusters.context()
    context.app = replace(APP, **settings)
    return check_by_id("host-paths-exist-on-talos").run(context)


@pytest.mark.parametrize(
    ("path", "verdict", "advice"),
    [
        *((path, "block", "timezone: NAME") for path in ("/etc/timezone", "/usr/share/zoneinfo/", "/usr/share/zoneinfo/Europe/Berlin")),
        ("/etc/localtime", "ok", ""),
        (SOCKET, "block", "/run/containerd/containerd.sock"),
        *((path, "block", f"leave-behind: [{path}]") for path in MISSING),
        *((path, "ok", "") for path in PRESENT),
    ],
)
def test_path_of_the_node(clusters, path, verdict, advice):
    result = result_for(clusters, path)
    assert result.verdict == verdict
    assert advice in result.message + result.fix


@pytest.mark.parametrize(("path", "passes"), [(SOCKET, True), ("/etc/timezone", False)])
def test_empty_folder_replaces_a_socket_but_no_file_of_the_image(clusters, path, passes):
    assert result_for(clusters, path, leave_behind=(path,)).passes == passes
