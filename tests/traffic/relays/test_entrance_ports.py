"""The two node ports of an entrance. `tests/e2e/areas/routes/test_detour.py` shows on Cilium why they must not lead to one port."""

from types import SimpleNamespace

from portkey_migrate.traffic.relays.entrance import MakeDetour, MakeEntranceService
from portkey_migrate.traffic.relays.haproxy import entrance_configuration

EMPTY_CLUSTERS = SimpleNamespace(exists=lambda _ref: False, sides=())


def pod_port(step):
    (port,) = step.sent_only(EMPTY_CLUSTERS)["spec"]["ports"]
    return port["targetPort"]


def test_each_node_port_leads_to_a_listener_of_its_own():
    direct = pod_port(MakeEntranceService("target"))
    detour = pod_port(MakeDetour("target"))
    assert direct != detour
    for port in (direct, detour):
        assert f"bind :{port} ssl" in entrance_configuration("target", 30)
