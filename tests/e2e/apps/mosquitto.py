"""Mosquitto, the MQTT broker of Home Assistant and Node-RED."""

from tests.e2e import programs
from tests.e2e.site import images

ENTRY_POINT = b'#!/bin/sh\n[ "$(id -u)" != 0 ] || chown -R 1883:1883 /mosquitto\nexec "$@"\n'


def image(_name):
    layer = images.Layer(programs.app_folder("mosquitto"))
    layer.copy(layer.root / "usr/sbin/mosquitto")
    layer.add("docker-entrypoint.sh", ENTRY_POINT)
    layer.add_user("mosquitto", 1883)
    for folder in ("config", "data", "log"):
        layer.add_folder(f"mosquitto/{folder}", owner=1883)
    layer.add("mosquitto/config/mosquitto.conf", mode=0o644)
    command = {"Entrypoint": ["/docker-entrypoint.sh"], "Cmd": ["mosquitto", "-c", "/mosquitto/config/mosquitto.conf"]}
    return images.manifest([images.busybox(), layer.store()], **command, Volumes={"/mosquitto/data": {}, "/mosquitto/log": {}})
