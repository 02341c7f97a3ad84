"""Home Assistant with a sensor at Mosquitto. Its users add items to a to-do list."""

import json
from contextlib import closing

import websocket

from tests.e2e import programs
from tests.e2e.apps.client import PATIENCE, Client
from tests.e2e.site import images
from tests.e2e.site.waiting import wait_for

LIST = {"entity_id": "todo.shopping"}
BROKER = {"broker": "mosquitto.mosquitto", "port": 1883, "other_settings": {"set_client_cert": False, "set_ca_cert": "off"}}
#: These files for browsers and for other languages only make the image larger.
NOT_NEEDED = ("frontend_es5/*", "frontend_latest/*", "static/translations", "translations/[!e]*.json", "home_assistant_intents/data/[!e]*")
#: Home Assistant exits with 100 when it wants to be started again. The official image has a supervisor for that.
ENTRY_POINT = b"""\
#!/bin/sh
trap 'kill $!; wait; exit' TERM
while true; do
    python -P -m homeassistant --config /config --skip-pip &
    wait $!
    [ $? = 100 ] || exit 1
done
"""


def image(name):
    layer = images.Layer()
    layer.add("init", ENTRY_POINT)
    layer.add_folder("config")
    python = images.whole_folder(programs.app_folder(name), *NOT_NEEDED)
    return images.manifest([images.busybox(), *python, layer.store()], Entrypoint=["/init"], WorkingDir="/config")


class Users(Client):
    host = "ha.home.arpa"
    needs = ("mosquitto",)

    def set_up(self):
        wait_for("Home Assistant", lambda: self.ask("GET", "/api/onboarding"))
        client = {"client_id": f"http://{self.host}/"}
        owner = {"name": "Owner", "username": "owner", "password": "only-for-this-test", "language": "en"}
        code = self.ask("POST", "/api/onboarding/users", json=owner | client).json()["auth_code"]
        self._token = self.ask("POST", "/auth/token", data={"grant_type": "authorization_code", "code": code, **client}).json()["access_token"]
        self._token = self._command("auth/long_lived_access_token", client_name="phone", lifespan=1)
        self.session.headers["Authorization"] = f"Bearer {self._token}"
        self._confirm_http_settings()
        for integration, answers in {"local_todo": {"todo_list_name": "Shopping"}, "mqtt": BROKER}.items():
            flow = self.ask("POST", "/api/config/config_entries/flow", json={"handler": integration}).json()
            result = self.ask("POST", f"/api/config/config_entries/flow/{flow['flow_id']}", json=answers).json()
            assert result["type"] == "create_entry", result

    def _command(self, kind, **arguments):
        try:
            with closing(websocket.create_connection(f"ws://{self.host}/api/websocket", PATIENCE)) as connection:
                for message in ({"type": "auth", "access_token": self._token}, {"id": 1, "type": kind, **arguments}):
                    connection.recv()
                    connection.send(json.dumps(message))
                answer = json.loads(connection.recv())
        except (websocket.WebSocketException, json.JSONDecodeError) as error:
            raise ConnectionError(error) from error
        assert answer["success"], answer
        return answer["result"]

    def _confirm_http_settings(self):
        """Home Assistant takes new settings back after five minutes unless the owner confirms them."""
        wait_for("Home Assistant to use its new settings", lambda: self._command("http/config")["revert_at"])
        self._command("http/config/promote")
        wait_for("the end of its start", lambda: self.ask("GET", "/api/config").json()["state"] == "RUNNING")

    def write(self, key):
        changed = self.ask("POST", "/api/services/todo/add_item", json={**LIST, "item": key}).json()
        assert changed, "the list is not loaded"
        return [key]

    def stored(self):
        lists = self.ask("POST", "/api/services/todo/get_items?return_response", json=LIST).json()["service_response"]
        return [item["summary"] for item in lists[LIST["entity_id"]]["items"]]

    def fails_at_any_restart(self, error):
        """Home Assistant answers its probe before it has loaded the list."""
        return "400 for /api/services/todo/add_item" in error or "the list is not loaded" in error
