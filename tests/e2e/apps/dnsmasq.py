"""dnsmasq as the DNS server of a home."""

import socket

import dns.message
import dns.query

from tests.e2e import programs
from tests.e2e.apps.client import PATIENCE, Client
from tests.e2e.site import images


def image(name):
    layer = images.Layer(programs.app_folder(name))
    layer.copy(layer.root / "usr/sbin/dnsmasq")
    layer.add_folder("var/run")
    return images.manifest([images.busybox(), layer.store()], Entrypoint=["dnsmasq", "--keep-in-foreground"])


class Users(Client):
    """They ask over TCP, which waits in a downtime. `test_home_dns.py` asks over UDP. A query stores nothing."""

    host = "dns.home.arpa"

    def write(self, key):
        query = dns.message.make_query(f"{key}.ads.example", "A")
        response = dns.query.tcp(query, socket.gethostbyname(self.host), timeout=PATIENCE)
        assert response.answer, response
        return []

    def stored(self):
        return []
