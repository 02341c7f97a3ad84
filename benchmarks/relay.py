"""Measures a download through a relay and an entrance, relative to the direct path over the same link of 1 Gbit/s, and the relay's memory.

    client -> relay ==== link ==== entrance -> app
    client --------- the same link ----------> app

Each end of the link is a network namespace. HAProxy runs with the commands, configurations and certificates that `migrate` gives to its Pods.
"""

import base64
import os
import re
import shutil
import socket
import socketserver
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

from benchmarks.measured import empty_folder, print_results
from portkey_migrate.core.model.relays import DEFAULT_WAIT
from portkey_migrate.systems.kube import certificates
from portkey_migrate.traffic.relays import haproxy

APP, CLIENT, PORT = "10.0.0.1", "10.0.0.2", 8080
MEBIBYTES, ROUNDS, CONNECTIONS = 256, 5, 100
REQUESTS = 1000
MIN_RATIO, MAX_MEMORY = 0.9, 20
#: Holds connections open in the client's network, each after a request, until its input ends.
IDLE_CLIENTS = f"""
import socket, sys
connections = [socket.create_connection(("{CLIENT}", {PORT})) for _ in range({CONNECTIONS})]
for connection in connections:
    connection.sendall(b"GET /0 HTTP/1.1\\r\\n\\r\\n")
    assert connection.recv(100)
print(flush=True)
sys.stdin.read()
"""


class App(socketserver.StreamRequestHandler):
    """Answers `GET /N` with N MiB, and leaves the connection open."""

    content = os.urandom(1 << 20)

    def handle(self) -> None:
        for line in self.rfile:
            if request := re.match(rb"GET /(\d+)", line):
                mebibytes = int(request[1])
                self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % (mebibytes << 20))
                for _ in range(mebibytes):
                    self.wfile.write(self.content)


class Resolver(socketserver.BaseRequestHandler):
    """The cluster's DNS, in which each Service has the address of the app."""

    def handle(self) -> None:
        query, server = self.request
        question = query[12 : query.index(0, 12) + 5]
        record = b"\xc0\x0c\0\1\0\1\0\0\0\5\0\4" + socket.inet_aton(APP)
        server.sendto(query[:2] + b"\x81\x80\0\1\0\1\0\0\0\0" + question + record, self.client_address)


def run(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def make_link() -> list[str]:
    """This process has the app's end. Returns the words before a command that run it at the client's end."""
    keeper = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sleep infinity"], stdout=subprocess.PIPE)
    assert keeper.stdout is not None  # noqa: S101 - for the type checker
    keeper.stdout.readline()
    at_client = ["nsenter", f"--net=/proc/{keeper.pid}/ns/net"]
    run("ip", "link", "add", "name", "eth0", "type", "veth", "peer", "name", "eth0", "netns", str(keeper.pid))
    for at_end, address in (([], APP), (at_client, CLIENT)):
        run(*at_end, "ip", "address", "add", f"{address}/24", "dev", "eth0")
        for device in ("lo", "eth0"):
            run(*at_end, "ip", "link", "set", device, "up")
        run(*at_end, "tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", "1gbit", "burst", "1mb", "latency", "20ms")
    return at_client


def start_haproxy(etc: Path, at_end: Sequence[str], command: Sequence[str], configuration: str, secret: Mapping[str, str]) -> int:
    """Starts HAProxy with a folder of its own as /etc, waits until it is ready, and returns its process id."""
    folder = etc / Path(haproxy.FOLDER).relative_to("/etc")
    folder.mkdir(parents=True)
    (etc / "resolv.conf").write_text(f"nameserver {APP}\n")
    for name, text in {haproxy.CONFIGURATION: configuration, **haproxy.scripts_of(configuration)}.items():
        (folder / name).write_text(text)
    for name, content in secret.items():
        (folder / name).write_bytes(base64.b64decode(content))
    process = subprocess.Popen([*at_end, "unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc && exec "$@"', str(etc), *command])
    retries = ("--retry", "60", "--retry-delay", "1", "--retry-all-errors")
    run(*at_end, "curl", "--noproxy", "*", "--silent", "--fail", *retries, f"http://127.0.0.1:{haproxy.STATUS_PORT}{haproxy.READY}")
    return process.pid


def download(at_client: Sequence[str], address: str) -> float:
    """The speed in Mbit/s. curl fails if a byte is missing."""
    url = f"http://{address}:{PORT}/{MEBIBYTES}"
    return float(run(*at_client, "curl", "--noproxy", "*", "-sS", "--output", os.devnull, "--write-out", "%{speed_download}", url)) * 8e-6


def milliseconds_of_request(at_client: Sequence[str], address: str) -> float:
    """The median of empty answers to a client that reuses its connection where it may."""
    url = f"http://{address}:{PORT}/0?[1-{REQUESTS}]"
    return 1000 * statistics.median(map(float, run(*at_client, "curl", "--noproxy", "*", "-sS", "--write-out", "%{time_total} ", url).split()))


def peak_memory(process: int) -> float:
    """In MiB, with all pages of the libraries, although the relays of a node share them."""
    (kibibytes,) = re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{process}/status").read_text())
    return int(kibibytes) / 1024


def processor_seconds(process: int) -> float:
    fields = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def measure(work: Path) -> int:
    at_client = make_link()
    socketserver.ThreadingTCPServer.request_queue_size, socketserver.ThreadingTCPServer.daemon_threads = CONNECTIONS, True
    for server in (socketserver.ThreadingTCPServer((APP, PORT), App), socketserver.UDPServer((APP, 53), Resolver)):
        threading.Thread(target=server.serve_forever, daemon=True).start()
    authority = {"data": certificates.new_authority()}
    secret = certificates.issued(authority, {"server-name": haproxy.server_name("target", "*")}, "")
    entrance = start_haproxy(work / "entrance", [], haproxy.ENTRANCE_COMMAND, haproxy.entrance_configuration("target", DEFAULT_WAIT), secret)
    secret = certificates.issued(authority, {"side": "target", "namespace": "films", "service": "pm-to-films"}, "")
    configuration = haproxy.relay_configuration([PORT], "target", [APP], haproxy.ENTRANCE_PORT)
    relay = start_haproxy(work / "relay", at_client, haproxy.RELAY_COMMAND, configuration, secret)

    began = time.monotonic()
    direct, relayed = zip(*((download(at_client, APP), download(at_client, CLIENT)) for _ in range(ROUNDS)), strict=True)
    print(f"{run('haproxy', '-v').partition(' - ')[0]}, {2 * ROUNDS} downloads of {MEBIBYTES} MiB in {time.monotonic() - began:.0f} s")
    for name, speeds in (("direct", direct), ("through the relay", relayed)):
        print(f"{name}: {statistics.median(speeds):.0f} Mbit/s ({', '.join(f'{speed:.0f}' for speed in speeds)})")
    for name, process in (("relay", relay), ("entrance", entrance)):
        print(f"{name}: {processor_seconds(process) * 1024 / (ROUNDS * MEBIBYTES):.1f} s of processor time a GiB, {peak_memory(process):.1f} MiB")
    for name, address in (("direct", APP), ("through the relay", CLIENT)):
        print(f"{name}: {milliseconds_of_request(at_client, address):.1f} ms a request")
    with subprocess.Popen([*at_client, sys.executable, "-c", IDLE_CLIENTS], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as clients:
        if clients.stdout is None or not clients.stdout.readline():
            sys.exit(f"The relay did not carry {CONNECTIONS} connections.")
        download(at_client, CLIENT)
        memory = peak_memory(relay)
    ratio = statistics.median(own / baseline for own, baseline in zip(relayed, direct, strict=True))
    return print_results(
        [
            ("speed of a download relative to the direct path", f"{ratio:.2f}", f">= {MIN_RATIO}", ratio >= MIN_RATIO),
            (f"peak memory of a relay, with {CONNECTIONS} idle connections", f"{memory:.1f} MiB", f"<= {MAX_MEMORY} MiB", memory <= MAX_MEMORY),
        ]
    )


def main() -> int:
    """Starts itself again in new namespaces, with which all its servers end. Returns 1 if a limit is not met."""
    if os.getpid() == 1:
        with empty_folder("relay") as work:
            return measure(work)
    environment = {**os.environ, "PATH": f"{os.environ['PATH']}:/usr/sbin:/sbin"}
    if missing := [name for name in ("haproxy", "curl", "ip", "tc", "unshare") if not shutil.which(name, path=environment["PATH"])]:
        sys.exit(f"The benchmark of relays needs {', '.join(missing)}. Next: sudo apt-get install haproxy curl iproute2 util-linux")
    namespaces = ["unshare", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    return subprocess.run([*namespaces, sys.executable, "-m", "benchmarks.relay"], env=environment, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
