"""Mosquitto, the MQTT broker of Home Assistant and Node-RED."""

import uuid
from contextlib import contextmanager
from itertools import cycle

from paho.mqtt import client as mqtt

from tests.e2e import programs
from tests.e2e.apps.client import Client
from tests.e2e.site import images
from tests.e2e.site.waiting import wait_for

TOPIC = "home/readings"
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


class Users(Client):
    """Two sensors publish, over TCP and over WebSocket. The broker keeps their readings for a subscriber that is offline."""

    host = "mqtt.home.arpa"

    @contextmanager
    def _connected(self, name, port=1883, transport="tcp"):
        client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, name, clean_session=False, transport=transport)
        client.on_message = lambda _client, _data, message: self._received.add(message.payload.decode())
        client.reconnect_delay_set(1, 2)
        client.connect_async(self.host, port)
        client.loop_start()
        try:
            wait_for(f"the connection of {name} to Mosquitto", client.is_connected)
            yield client
        finally:
            client.disconnect()
            client.loop_stop()

    def set_up(self):
        self._received = set()
        with self._connected("subscriber") as subscriber:
            subscriber.subscribe(TOPIC, qos=1)
            self._read_to_end(subscriber)

    def connect(self, stack):
        self._confirmed = set()
        sensors = [stack.enter_context(self._connected("wired")), stack.enter_context(self._connected("browser", 80, "websockets"))]
        for sensor in sensors:
            sensor.on_publish = lambda client, _data, number, *_reason: self._confirmed.add((client, number))
        self._sensors = cycle(sensors)

    def write(self, key):
        sensor = next(self._sensors)
        message = sensor.publish(TOPIC, key, qos=1)
        wait_for("the broker's acknowledgement", lambda: (sensor, message.mid) in self._confirmed)
        return [key]

    def _read_to_end(self, subscriber):
        end = uuid.uuid4().hex
        subscriber.publish(TOPIC, end, qos=1)
        wait_for("the messages of the subscriber's session", lambda: end in self._received)

    def stored(self):
        with self._connected("subscriber") as subscriber:
            self._read_to_end(subscriber)
        return self._received
