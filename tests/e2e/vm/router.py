"""What a home's router does for a machine that starts from the ISO: DHCP by dnsmasq, and the time by chrony."""

from tests.e2e import programs
from tests.e2e.site.network import COMPUTER, start_time_server


class Router:
    def __init__(self, computer):
        """The site has no time server until `serve_time`."""
        self._computer = computer
        computer.stop("time")

    def reserve_address(self, machine):
        """The lease names this computer as the gateway, the resolver and the time server."""
        server = ["--no-daemon", "--conf-file=/dev/null", "--port=0", "--leasefile-ro", "--interface=lan", "--dhcp-authoritative"]
        lease = [f"--dhcp-range={COMPUTER},static", f"--dhcp-host={machine.mac},{machine.address}"]
        options = [f"--dhcp-option=option:{name},{COMPUTER}" for name in ("router", "dns-server", "ntp-server")]
        self._computer.start("dhcp", ["dnsmasq", *server, *lease, *options])

    def serve_time(self):
        """With -x, chrony leaves the clock of this computer alone, and it gets no right to set it."""
        chrony = [programs.unpacked_folder() / "usr/sbin/chronyd", "-d", "-x", "-u", "root"]
        settings = ["local stratum 2", "allow all", f"bindaddress {COMPUTER}", "cmdport 0", "bindcmdaddress /"]
        self._computer.start("time", ["setpriv", "--bounding-set=-sys_time", *chrony, *settings, f"pidfile {self._computer.folder}/chronyd.pid"])

    def stop(self):
        self._computer.stop("dhcp")
        self._computer.stop("time")
        start_time_server(self._computer)
