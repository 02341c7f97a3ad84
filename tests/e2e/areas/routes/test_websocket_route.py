"""Mosquitto answers no plain GET, and is asked with the handshake of a WebSocket."""

from tests.e2e.judge.users import ask
from tests.e2e.shared_home import in_home
from tests.e2e.site.waiting import wait_for


def mosquitto(case):
    case.apply("websocket-only-route.yaml")
    case.source.wait_for_workloads("mosquitto")
    case.site.set_addresses(["mqtt.home.arpa"], case.source.machine.address)
    wait_for("the route", lambda: ask("GET", "http://mqtt.home.arpa/").status == 502)


@in_home("answers", mosquitto, users=False)
def test_route_for_websockets_alone_is_tried_moved_guarded_and_rolled_back(case):
    case.migrate("advance app mosquitto --to prepared -y")
    if case.target.has_cilium:
        assert case.json("try app mosquitto -y")["trial"]["result"] == "passed"
    case.migrate("advance app mosquitto --to protected -y")
    case.migrate("guard")

    to_plain_mqtt = '[{"op": "replace", "path": "/spec/rules/0/http/paths/0/backend/service/port/number", "value": 1883}]'
    case.source.kubectl("patch", "ingress/mosquitto", "--namespace=mosquitto", "--type=json", f"--patch={to_plain_mqtt}")
    wait_for("the guard to notice", lambda: "before 101 (WebSocket), now" in " ".join(case.migrate("guard", status=None).split()))
    case.source.kubectl("patch", "ingress/mosquitto", "--namespace=mosquitto", "--type=json", f"--patch={to_plain_mqtt.replace('1883', '9001')}")
    case.migrate("rollback app mosquitto -y")
