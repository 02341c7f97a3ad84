"""The steps of a move without relays, which rewrites the routes of its app."""

import pytest

from portkey_migrate.core.model import Change, Ref
from portkey_migrate.traffic.earlier_releases.traefik import TraefikCloseRoute, TraefikRoute


@pytest.mark.parametrize(("proxy", "closed"), [("pm-proxy-films", "pm-closed-films"), ("pm-proxy", "pm-closed")])
def test_runbook_closes_a_route_with_the_service_of_its_own_move(proxy, closed):
    place, route = ("IngressRoute", "media", "films"), Ref("source", "IngressRoute", "media", "films")
    before, after = ({"spec.routes": [{"services": [{"name": name, "port": 80}]}]} for name in ("films", proxy))
    change = TraefikCloseRoute(*place).manual_change({TraefikRoute(*place).name: Change(route, before, after)})
    assert change.after == {"spec.routes": [{"services": [{"name": closed, "port": 80}]}]}
