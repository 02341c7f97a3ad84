"""Asks DNS servers, and reads how this computer reaches the network. The libraries are loaded late, because few commands need them."""

import socket
from contextlib import suppress
from pathlib import Path

lazy import psutil
lazy from dns import exception, message, query, rcode, rdatatype, resolver

from portkey_migrate.core.ports import DnsReply

#: With systemd-resolved, the first file names only its local stub.
_RESOLVER_FILES = ("/etc/resolv.conf", "/run/systemd/resolve/resolv.conf")


class RealHomeNetwork:
    def query(self, address: str, port: int, name: str, timeout: float) -> DnsReply:
        try:
            reply = query.udp(message.make_query(name, rdatatype.A), address, timeout, port)
        except (exception.DNSException, OSError, ValueError) as error:
            return DnsReply("", error=str(error).removesuffix(".") or type(error).__name__)
        return DnsReply(rcode.to_text(reply.rcode()), any(records.rdtype == rdatatype.A for records in reply.answer))

    def name_servers(self) -> list[str]:
        servers: list[str] = []
        for file in _RESOLVER_FILES:
            with suppress(exception.DNSException, ValueError):
                servers += map(str, resolver.Resolver(file).nameservers)
        return [server for server in servers if not server.startswith("127.")]

    def is_in_hosts_file(self, name: str) -> bool:
        try:
            lines = Path("/etc/hosts").read_text(encoding="utf-8", errors="replace").lower().splitlines()
        except OSError:
            return False
        return any(name.lower() in line.partition("#")[0].split()[1:] for line in lines)

    def tunnel_to(self, address: str) -> str:
        try:
            with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM) as probe:
                probe.connect((address, 9))  # this only chooses a route, and sends nothing
                own = probe.getsockname()[0]
        except OSError:
            return ""
        tunnels = [name for name, state in psutil.net_if_stats().items() if "pointopoint" in state.flags]
        addresses = psutil.net_if_addrs()
        return next((name for name in tunnels if any(entry.address == own for entry in addresses.get(name, ()))), "")
