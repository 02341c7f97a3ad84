"""A home network: the operator's computer, which is the test process itself, and machines on the same switch. No route leads out of it."""

import ctypes
import os
import signal
import socket
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from http.server import ThreadingHTTPServer
from pathlib import Path
from typing import NamedTuple

from tests.e2e import programs
from tests.e2e.site import registry
from tests.e2e.site.waiting import wait_for

COMPUTER = "192.168.1.1"
DOMAIN = "home.arpa"
CLONE_NEWNET = 0x40000000
SYSTEM_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"

COREFILE = """\
. {{
    bind {address}
    hosts {hosts} {{
        ttl 1
        reload 500ms
        fallthrough
    }}
    forward . 127.0.0.1:5353
}}
.:5353 {{
    bind 127.0.0.1
    template ANY ANY . {{
        rcode NXDOMAIN
    }}
}}
"""


def run(*command, **options):
    """Runs a command and returns its output. If it fails, the error contains what it printed."""
    result = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False, **options)
    if result.returncode:
        raise ChildProcessError(f"{' '.join(map(str, command))} exited with {result.returncode}:\n{result.stdout}{result.stderr}")
    return result.stdout


def is_private_network():
    """Whether this process is in the namespaces that `tests/e2e/run` has made."""
    return os.getppid() == 1 and [name for _, name in socket.if_nameindex() if name.startswith(("eth", "en", "wl"))] == []


def kernel_settings():
    """Those that can be set and hold for the whole computer. `ns_last_pid` is a counter, and the kernel lowers the rate of `perf` by itself."""
    files = (file for group in ("fs", "kernel", "vm") for file in Path("/proc/sys", group).rglob("*") if file.is_file())
    settings = (file for file in files if file.stat().st_mode & 0o644 == 0o644 and file.name not in ("ns_last_pid", "perf_event_max_sample_rate"))
    return {str(file): file.read_text() for file in settings}


class Host:
    """A computer that runs servers. The output of each is in `logs/`."""

    def __init__(self, name, address, folder, logs):
        self.name, self.address, self.folder, self.logs = name, address, folder, logs
        self.enter = []  # the words before a command that run it in this host's network
        self._processes = {}
        folder.mkdir(parents=True)

    def start(self, name, command, environment=None):
        assert not self.runs(name), f"{name} already runs on {self.name}"
        with (self.logs / f"{self.name}.{name}.log").open("a") as log:
            self._processes[name] = subprocess.Popen(
                [*self.enter, *map(str, command)],
                env={"PATH": SYSTEM_PATH, **(environment or {})},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        return self._processes[name]

    def keep_network(self, *other_namespaces):
        """Starts and returns the process "network", which keeps a new network namespace alive."""
        keeper = self.start("network", ["unshare", "--net", *other_namespaces, "sleep", "infinity"])
        wait_for(f"the network of {self.name}", lambda: Path(f"/proc/{keeper.pid}/comm").read_text() == "sleep\n")
        return keeper

    def process_id(self, name):
        return self._processes[name].pid

    def runs(self, name):
        return name in self._processes and self._processes[name].poll() is None

    def stop(self, name):
        """Kills the server, as a power cut would."""
        if self.runs(name):
            os.killpg(self._processes[name].pid, signal.SIGKILL)
            self._processes[name].wait()

    def stop_all(self):
        for name in reversed(self._processes):
            self.stop(name)


class Card(NamedTuple):
    mac: str
    switch: str  # a bridge of the operator's computer
    port: str  # where the card is plugged in

    def plug_in(self, name, process):
        """Gives the network namespace of a process this card, under a name."""
        run("ip", "link", "add", self.port, "type", "veth", "peer", "name", name, "address", self.mac, "netns", process.pid)
        run("ip", "link", "set", self.port, "master", self.switch, "up")


def ip(enter, *commands):
    """Runs commands of `ip` in a network namespace."""
    run(*enter, "ip", "-batch", "-", input="".join(f"{command}\n" for command in commands))


class Machine(Host):
    """A machine with a network namespace of its own, and the network card `eth0`. The folder `var` is its /var."""

    def __init__(self, name, address, folder, logs):
        super().__init__(name, address, folder, logs)
        self.var = folder / "var"
        self.var.mkdir()
        self.cards = []
        self._keeper = self.keep_network()
        self._namespace = Path(f"/proc/{self._keeper.pid}/ns/net")
        self.enter = ["nsenter", f"--net={self._namespace}"]
        self.mac = self.add_card(f"{address}/24", "lan").mac
        ip(self.enter, "link set lo up", f"route add default via {COMPUTER}")

    def add_card(self, address, switch="storage"):
        """The operator's computer has no address on the switch `storage`."""
        number = len(self.cards)
        card = Card(f"02:00:00:00:{number:02x}:{int(self.address.rpartition('.')[2]):02x}", switch, f"{self.name.partition('.')[0]}{number or ''}")
        card.plug_in(f"eth{number}", self._keeper)
        ip(self.enter, f"address add {address} dev eth{number}", f"link set eth{number} up")
        self.cards.append(card)
        return card

    def call(self, function, *arguments, **options):
        """Calls a function in a thread whose new connections come from this machine."""

        def inside():
            with self._namespace.open() as namespace:
                assert ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET) == 0, f"no thread can enter the network of {self.name}"
            return function(*arguments, **options)

        with ThreadPoolExecutor(1) as thread:
            return thread.submit(inside).result()

    def remove(self):
        ip([], *(f"link delete {card.port}" for card in self.cards))
        self.stop_all()


def start_time_server(computer):
    computer.start("time", [sys.executable, "-I", Path(__file__).with_name("time_server.py"), COMPUTER])


class Site:
    """The network with its resolver, its time server and its image registry, which all run on the operator's computer."""

    def __init__(self, folder):
        self.folder, self.logs = folder, folder / "logs"
        self.logs.mkdir(exist_ok=True)
        self.first_kernel_settings = kernel_settings()
        self.computer = Host("computer", COMPUTER, folder / "computer", self.logs)
        self._machines, self._servers, self._names = [], [], {}
        ip([], "link set lo up", "link add lan up type bridge", "link add storage up type bridge", f"address add {COMPUTER}/24 dev lan")
        # A bridge takes the lowest address of its ports unless it has its own, which would change with each new machine.
        run("ip", "link", "set", "lan", "address", "02:00:00:00:00:01")
        self._start_resolver()
        self.registry = registry.Registry()
        self.serve(registry.PORT, self.registry.handler())
        start_time_server(self.computer)
        self.set_addresses([registry.NAME, "time.cloudflare.com"], COMPUTER)

    def _start_resolver(self):
        folder = self.computer.folder
        (folder / "hosts").touch()
        (folder / "Corefile").write_text(COREFILE.format(address=COMPUTER, hosts=folder / "hosts"))
        (folder / "resolv.conf").write_text(f"nameserver {COMPUTER}\n")
        run("mount", "--bind", folder / "resolv.conf", "/etc/resolv.conf")
        self.computer.start("resolver", [programs.find("coredns"), "-conf", folder / "Corefile"])

    def set_address(self, host_name, address):
        """Lets a name lead to an address, as a change in the router's DNS would."""
        self.set_addresses([host_name], address)

    def set_addresses(self, host_names, address):
        self._names |= dict.fromkeys(host_names, address)
        self._write_names()
        wait_for(f"the names {host_names}", lambda: all(socket.gethostbyname(name) == address for name in host_names))

    def forget_names_of(self, address):
        """Deletes the names that point to an address, which a machine of a later test can have."""
        self._names = {name: known_address for name, known_address in self._names.items() if known_address != address}
        self._write_names()

    def _write_names(self):
        new = self.computer.folder / "hosts.new"
        new.write_text("".join(f"{known_address} {name}\n" for name, known_address in self._names.items()))
        new.replace(self.computer.folder / "hosts")

    def serve(self, port, handler, tls=None):
        """Serves HTTP on the operator's computer until the site is closed, or until `shutdown` of the returned server."""
        server = ThreadingHTTPServer((COMPUTER, port), handler)
        if tls is not None:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self._servers.append(server)
        return server

    def add_machine(self, name, address):
        machine = Machine(name, address, self.folder / f"{name}-{len(self._machines)}", self.logs)
        self._machines.append(machine)
        return machine

    def close(self):
        for server in self._servers:
            server.shutdown()
            server.server_close()
        for host in (*self._machines, self.computer):
            host.stop_all()
