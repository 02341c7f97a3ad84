"""ntfy, whose users publish messages over HTTP."""

import json

from tests.e2e import programs
from tests.e2e.apps.client import Client
from tests.e2e.site import images


def image(name):
    layer = images.Layer(programs.app_folder(name))
    layer.copy(layer.root / "usr/local/bin/ntfy")
    return images.manifest([images.busybox(), layer.store()], Entrypoint=["ntfy"])


class Users(Client):
    host = "ntfy.home.arpa"
    users = 2

    def write(self, key):
        return [self.ask("POST", "/alerts", data=key).json()["message"]]

    def stored(self):
        return [json.loads(line)["message"] for line in self.ask("GET", "/alerts/json?poll=1&since=all").text.splitlines()]
