"""Node-RED with a flow that takes half a second for each request, appends it to a file, and publishes it at Mosquitto."""

from tests.e2e import programs
from tests.e2e.apps.client import Client
from tests.e2e.site import images
from tests.e2e.site.waiting import wait_for

NOTES = {"filename": "/data/notes.txt", "filenameType": "str"}
NODES = [
    {"id": "post", "type": "http in", "method": "post", "url": "/notes", "wires": [["slow"]]},
    {"id": "slow", "type": "delay", "pauseType": "delay", "timeout": "500", "timeoutUnits": "milliseconds", "wires": [["append"]]},
    {"id": "append", "type": "file", **NOTES, "appendNewline": True, "overwriteFile": "false", "wires": [["answer", "publish"]]},
    {"id": "publish", "type": "mqtt out", "broker": "mosquitto", "topic": "home/meter", "wires": []},
    {"id": "get", "type": "http in", "method": "get", "url": "/notes", "wires": [["read"]]},
    {"id": "read", "type": "file in", **NOTES, "format": "utf8", "wires": [["answer"]]},
    {"id": "answer", "type": "http response", "wires": []},
]
BROKER = {"id": "mosquitto", "type": "mqtt-broker", "broker": "mosquitto.mosquitto", "port": "1883"}


def image(name):
    layer = images.Layer()
    layer.add_folder("data", owner=1000)
    layers = [images.busybox(), *images.whole_folder(programs.app_folder(name)), layer.store()]
    return images.manifest(layers, Entrypoint=["node-red", "--userDir", "/data"], User="1000:1000")


class Users(Client):
    host = "nodered.home.arpa"
    needs = ("mosquitto",)
    users = 3

    def set_up(self):
        wait_for("Node-RED", lambda: self.ask("GET", "/flows"))
        self.ask("POST", "/flow", json={"label": "notes", "nodes": [{**node, "x": 0, "y": 0} for node in NODES], "configs": [BROKER]})

    def write(self, key):
        return [self.ask("POST", "/notes", data=key, headers={"Content-Type": "text/plain"}).text]

    def stored(self):
        return self.ask("GET", "/notes").text.split()
