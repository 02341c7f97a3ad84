"""The configurations of HAProxy, for version 2.6 or newer (facts/haproxy).

Only numbers and addresses from a cluster are written into them. The names of Services travel in certificates.
"""

from collections.abc import Sequence
from importlib.resources import files
from ipaddress import IPv4Address

from portkey_migrate.core.cluster.names import ENTRANCE

FOLDER = "/etc/relay"
CONFIGURATION, CERTIFICATE, AUTHORITY = "haproxy.cfg", "tls.pem", "ca.crt"
ENTRANCE_PORT, STATUS_PORT = 8475, 8476
PAUSE = "127.0.0.1:8477"  # in the Pod of an entrance
#: With one port behind both node ports, a check of the detour could reset a user's connection (facts/cilium#two-node-ports-for-one-port).
DETOUR_PORT = 8478
READY = "/ready"
#: A relay answers this path and an address with that status, if it has got a connection from there in the last seconds.
CALLERS, HAS_CALLED = "/callers/", 202
#: Seconds for which a Pod that is told to stop still accepts connections, because ingress controllers and kube-proxy learn of it later.
GRACE = 3
#: A connection may wait while a Pod of the entrance has fewer than these for its Service, and for all Services. That leaves half of `maxconn`.
WAITING_FOR_ONE, WAITING_FOR_ALL = 500, 2000
_ATTEMPTS_A_SECOND = 5
#: Connections a minute to one port of a relay, above which clients may reuse theirs. Each new one costs a TLS handshake.
MOST_RECONNECTIONS = 1800
_RELAY_SCRIPT = "no_reuse.lua"
_ENTRANCE_SCRIPT = "count_waits.lua"
#: A variable of an entrance. It tells its counts only to those who know the UID of its Pod, which takes a login to the cluster.
POD_UID = "POD_UID"

_START = f"exec haproxy -db -f {FOLDER}/{CONFIGURATION}"
#: On a kernel without IPv6, HAProxy would not start with the address `::`. An empty one means all addresses of IPv4.
RELAY_COMMAND = ("sh", "-c", f"[ -e /proc/net/if_inet6 ] && export ANY_ADDRESS=::; {_START}")
#: HAProxy ignores the search list of the resolver. Its first entry, NAMESPACE.svc.DOMAIN, has the domain of the cluster.
_FIND_DOMAIN = (
    "SERVICES=svc.cluster.local; "
    'while read -r key first rest; do case "$key $first" in "search "*.svc.*) SERVICES=${first#*.};; esac; done </etc/resolv.conf; '
    "export SERVICES; "
)
ENTRANCE_COMMAND = ("sh", "-c", _FIND_DOMAIN + _START)

_TLS = f"ssl crt {FOLDER}/{CERTIFICATE} ca-file {FOLDER}/{AUTHORITY} verify required ssl-min-ver TLSv1.3"
_COMMON = f"""\
global
  maxconn 4000
  no strict-limits
  nbthread 1
  tune.ssl.cachesize 1000
  tune.bufsize 65536
  # With the default, one fast transfer delays each new connection by seconds, until the entrance counts as down.
  tune.runqueue-depth 32
  grace {GRACE}s
  hard-stop-after 5s
defaults
  mode tcp
  timeout connect 2s
  # A pool of database connections can be idle for days. Keep-alive probes find a peer that is gone (facts/haproxy#lost-connections).
  timeout client 24d
  timeout server 24d
  option tcpka
  srvtcpka-idle 15s
  srvtcpka-intvl 5s
  srvtcpka-cnt 6
  # A client can be a phone, which each probe wakes.
  clitcpka-idle 60s
  clitcpka-intvl 10s
  clitcpka-cnt 6
"""
_RUN_SCRIPT = f"""\
.if feature(LUA)
  tcp-response inspect-delay 24d
  tcp-response content lua.no-reuse if {{ sc1_conn_rate le {MOST_RECONNECTIONS} }} {{ res.len gt 0 }}
.endif
"""


def _load(script: str) -> str:
    """Lines for the section `global`."""
    return f"""\
.if feature(LUA)
.if version_atleast(3.2)
  tune.lua.bool-sample-conversion normal
.endif
  lua-load {FOLDER}/{script}
.endif
"""


def scripts_of(configuration: str) -> dict[str, str]:
    """The files that a configuration loads, by their names."""
    names = (name for name in (_RELAY_SCRIPT, _ENTRANCE_SCRIPT) if name in configuration)
    return {name: files(__package__).joinpath(name).read_text(encoding="utf-8") for name in names}


def path_of_waits(uid: str, seconds: int, services: Sequence[str]) -> str:
    """Where a Pod of an entrance tells what became of the connections of the last seconds. `services`: each as NAMESPACE.NAME."""
    return f"/waits/{uid}/{seconds:d}/{','.join(services)}"


def _log_failures(where: str) -> str:
    """Lines for a frontend. docs/trouble/troubleshooting.md explains the two letters of the state."""
    return f"""\
  log stdout format raw daemon notice
  option dontlog-normal
  log-format "%t connection to {where}: state %ts after %rc retries and %Tt ms"
"""


def count_unconnected(log: str) -> int:
    """The connections in a log for which each attempt was refused or got no answer."""
    return log.count(": state SC after ") + log.count(": state sC after ")


def server_name(side: str, first_label: str) -> str:
    """A name of the entrance of a side. A relay puts the port that it wants in front."""
    return f"{first_label}.{side}.entrance.invalid"


def status_port(taken: Sequence[int]) -> int:
    """The port of a relay's readiness probe, beside the ports of its workload."""
    return next(port for port in range(STATUS_PORT, STATUS_PORT + len(taken) + 1) if port not in taken)


def relay_configuration(ports: Sequence[int], far_side: str, addresses: Sequence[str], *node_ports: int) -> str:
    """Carries each connection to an entrance of the other cluster. `addresses`: all machines that are nodes of it, or may become one."""
    binds = "".join(f'  bind "$ANY_ADDRESS:{port:d}" v4v6\n' for port in ports)
    ways = zip(("entrance", "detour"), node_ports, strict=False)
    places = {f"{way}-{n}": f"{IPv4Address(address)}:{port:d}" for way, port in ways for n, address in enumerate(addresses, 1)}
    servers = "".join(f"  server {name} {place}{' backup' if name.startswith('detour') else ''}\n" for name, place in places.items())
    trackers = "".join(f"  server {name} {place} track entrances/{name}\n" for name, place in places.items())
    last = f"  server last {places['entrance-1']} backup no-check observe none\n"  # a connection ends as soon as its backend has no server left
    backend = f"""\
{_RUN_SCRIPT}\
  retries 15
  option redispatch 1
  default-server {_TLS} sni var(sess.port),concat({server_name(far_side, "")})
"""
    return f"""{_COMMON}\
global
  max-spread-checks 10ms
{_load(_RELAY_SCRIPT)}\
frontend workload
{binds}\
{_log_failures("port %[var(sess.port)] through %s")}\
  stick-table type ip size 1k expire 10s store conn_rate(2s)
  tcp-request connection track-sc0 src
  tcp-request connection track-sc1 dst_port table ports
  tcp-request connection set-var(sess.port) dst_port
  tcp-request content set-log-level notice
  use_backend burst if {{ be_sess_rate(entrances) ge 20 }} || {{ be_sess_rate(unchecked) ge 20 }}
  # Checks also fail while an entrance is only busy, so a connection is still tried.
  use_backend unchecked if {{ nbsrv(checked) eq 0 }}
  default_backend entrances
backend unchecked
  # Among backups, HAProxy pauses for a second before each retry. So a connection outlasts a drain that replaces all entrances.
  option allbackups
  default-server backup
{backend}{servers}\
backend entrances
{backend}\
  timeout check 2s
  default-server check-sni {server_name(far_side, "0")}
  default-server check inter 30s fastinter 1s downinter 2s rise 1 fall 3 observe layer4 error-limit 1
{servers}{last}\
backend burst
{backend}{trackers}{last}\
  # Handshakes that begin together also end together, so with a short limit all would fail, again and again (facts/haproxy#bursts).
  timeout connect 30s
backend ports
  stick-table type integer size 1k expire 2m store conn_rate(1m)
backend checked
{trackers}\
frontend status
  mode http
  bind "$ANY_ADDRESS:{status_port(ports)}" v4v6
  timeout client 10s
  http-request return status {HAS_CALLED} if {{ path_beg {CALLERS} }} {{ path,word(2,/),table_conn_rate(workload) gt 0 }}
  http-request return status 200 if {{ nbsrv(checked) gt 0 }}
  http-request return status 503
"""


def _attempts(seconds: float, *, has_cilium: bool) -> str:
    """Lines for a backend that tries its Service for so long.

    Cilium fails the call `connect` itself if a Service has no endpoint, and HAProxy repeats such an attempt without any pause. So there, each second
    attempt goes to a listener that never completes the handshake, and which therefore gets no byte of the caller (facts/haproxy#retries).
    """
    retries = round(seconds * _ATTEMPTS_A_SECOND) * (2 if has_cilium else 1)
    lines = f"""\
  timeout connect {1000 // _ATTEMPTS_A_SECOND}ms
  retries {retries}
  server service 0.0.0.0
.if feature(LUA)
  tcp-response content lua.connects
.endif
"""
    pauses = f"""\
  server pause {PAUSE} socks4 {PAUSE}
  balance first
  option redispatch 1
"""
    return lines + pauses if has_cilium else lines


_SILENT_LISTENER = f"""\
frontend pause
  bind {PAUSE}
  maxconn 1
  tcp-request inspect-delay 24d
  tcp-request content reject if WAIT_END
"""


def entrance_configuration(side: str, wait: float, *, has_cilium: bool = False) -> str:
    """Connects a relay to the Service that its certificate names, within `wait` seconds. It is the same for all apps, so no move restarts it."""
    return f"""{_COMMON}\
global
{_load(_ENTRANCE_SCRIPT)}\
resolvers cluster
  parse-resolv-conf
  # Each connection needs an answer. By default, it would be dropped if DNS is silent for 1.5 s (facts/haproxy#silent-dns).
  timeout retry 500ms
  resolve_retries 9
  hold valid 2s
frontend entrance
  bind :{ENTRANCE_PORT} {_TLS}
  bind :{DETOUR_PORT} {_TLS}
{_log_failures("%[var(txn.namespace)]/%[var(txn.service)] at %[var(txn.address)]:%[dst_port]")}\
  # The checks of relays ask for port 0, or end during the handshake. They keep a level that is not logged.
  tcp-request content set-log-level notice unless {{ ssl_fc_sni,word(1,.) -m str 0 }}
  tcp-request content set-var(txn.service) ssl_c_s_dn(cn)
  tcp-request inspect-delay 5s
  tcp-request content reject unless {{ ssl_c_s_dn(o) -m str {side} }}
  tcp-request content reject unless {{ ssl_fc_sni,word(1,.) -m int 1:65535 }}
  tcp-request content set-var(txn.namespace) ssl_c_s_dn(ou)
  tcp-request content do-resolve(txn.address,cluster,ipv4) "ssl_c_s_dn(cn),concat(.,txn.namespace,.$SERVICES)"
  tcp-request content reject unless {{ var(txn.address) -m found }}
  tcp-request content set-dst var(txn.address)
  tcp-request content set-dst-port ssl_fc_sni,word(1,.)
.if feature(LUA)
  tcp-request content lua.arrives
.endif
  use_backend crowded if {{ var(txn.address),table_conn_cur(waiting) ge {WAITING_FOR_ONE} }} || {{ be_conn(waiting) ge {WAITING_FOR_ALL} }}
  default_backend waiting
backend waiting
  stick-table type ip size 10k expire 1m store conn_cur
  tcp-request content track-sc0 var(txn.address)
  # An attempt takes this long, whether the Service refuses it or is silent. No byte is sent twice (facts/haproxy#retries).
{_attempts(wait, has_cilium=has_cilium)}\
backend crowded
{_attempts(1, has_cilium=has_cilium)}\
{_SILENT_LISTENER if has_cilium else ""}\
frontend status
  mode http
  bind :{STATUS_PORT}
  timeout client 10s
.if feature(LUA)
  http-request return status 200 content-type application/json lf-string %[lua.waits] if {{ path_beg "/waits/${POD_UID}/" }}
.else
  http-request return status 501 if {{ path_beg /waits/ }}
.endif
  http-request do-resolve(txn.address,cluster,ipv4) "str({ENTRANCE}.{ENTRANCE}.$SERVICES)"
  http-request return status 200 if {{ var(txn.address) -m found }}
  http-request return status 503
"""
