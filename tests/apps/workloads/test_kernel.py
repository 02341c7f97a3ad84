"""The check `talos-kernel-suffices`, with both strategies."""

import pytest

from tests.support.demanding_app import all_at_once, home_with


def container(*capabilities, image="app:1", path="", **rights):
    mounts = [{"name": "node", "mountPath": path}] if path else []
    main = {"name": "main", "image": image, "volumeMounts": mounts, "securityContext": {"capabilities": {"add": [*capabilities]}, **rights}}
    return {"containers": [main], "volumes": [{"name": "node", "hostPath": {"path": path}}] if path else []}


@pytest.mark.parametrize("is_at_once", [False, True])
@pytest.mark.parametrize(
    ("pods", "verdict", "words"),
    [
        (container("NET_ADMIN", "SYS_MODULE"), "block", "SYS_MODULE"),
        (container("sys_boot"), "block", "SYS_BOOT"),
        (container("SYS_MODULE", privileged=True), "ok", ""),
        (container("NET_ADMIN", image="pihole/pihole:1"), "ok", ""),
        (container("NET_ADMIN", image="ghcr.io/wg-easy/wg-easy:15"), "warn", "iptables-legacy"),
        (container("NET_ADMIN", path="/dev/net/tun"), "warn", "iptables-legacy"),
        (container(path="/var/run/dbus/system_bus_socket"), "warn", "Bluetooth"),
    ],
)
def test_what_a_container_asks_of_the_kernel(tmp_path, is_at_once, pods, verdict, words):
    home = home_with(pods=pods)
    result = (all_at_once(home, tmp_path) if is_at_once else home).check("talos-kernel-suffices")
    assert result.verdict == verdict
    assert words in result.message
