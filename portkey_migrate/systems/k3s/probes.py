"""Asks name servers, time servers and the gateway from a K3s machine. Nothing on the machine changes.

A minimal system has neither dig nor an NTP client. So the datagrams are made and read here, and the machine's bash only sends them.
"""

from base64 import b64decode, b64encode
from collections.abc import Mapping, Sequence
from itertools import product
from shlex import join, quote
from typing import NamedTuple

lazy from dns import exception, message, rcode, rdatatype  # few commands need it

from portkey_migrate.core.cluster.names import DNS_PORT
from portkey_migrate.systems.k3s.k3s_service import Read

_NTP_PORT = 123
#: Version 4, as a client. Some servers ignore a request without a time of sending, which is in its last eight bytes.
_NTP_REQUEST = b"\x23" + bytes(39) + b"migrate!"
_NO_BASH = "no bash"
#: Each argument is the call of one of its functions. They run at once, and each prints a line that begins with its place among the arguments.
#: `dd` makes one datagram of what it gets. A datagram to a neighbour makes the kernel ask for its hardware address.
_SCRIPT = """
export LC_ALL=C
set -f
exchange() {
  for try in 1 2 3; do
    echo "$3" | base64 -d | dd bs=512 iflag=fullblock status=none >&3 || return
    reply=$(timeout 2 dd bs=2048 count=1 status=none <&3 | base64 -w 0)
    if [ "$reply" ]; then echo "reply $reply"; return; fi
  done 3<>"/dev/udp/$1/$2"
}
neighbour() {
  for pause in 0.1 1 2 2; do
    echo >"/dev/udp/$1/9" || return
    sleep $pause
    if ip neighbour show to "$1" | grep -q lladdr; then echo reply; return; fi
  done
}
lookup() { timeout 8 getent ahostsv4 "$1" | grep STREAM | cut -d " " -f 1; }
place=0
for call; do
  echo $place $($call 2>&1) &
  place=$((place + 1))
done
wait
"""
#: These errors come from the network. Any other one, such as that of the old system's firewall, says nothing about what Talos will find.
_OF_THE_NETWORK = ("Connection refused", "No route to host")


class CannotTry(Exception):
    """The machine cannot send a probe. The text has the reason."""


class Question(NamedTuple):
    server: str
    name: str


class Answer(NamedTuple):
    """What a name server says about a name."""

    code: str = ""  # such as NOERROR or NXDOMAIN; "": it is silent
    addresses: tuple[str, ...] = ()


def is_neighbour(read: Read, address: str) -> bool:
    """Whether a computer in the machine's own network has this address. Unlike a ping, that passes its firewall."""
    (printed,) = _run(read, [f"neighbour {address}"])
    return _reply(printed) is not None


def ask_name_servers(read: Read, servers: Sequence[str], names: Sequence[str]) -> Mapping[Question, Answer]:
    """What each server answers for the IPv4 addresses of each name."""
    questions = [Question(server, name) for server, name in product(servers, dict.fromkeys(names))]
    printed = _run(read, [_exchange(question.server, DNS_PORT, _query(question.name)) for question in questions])
    return {question: _answer(_reply(line)) for question, line in zip(questions, printed, strict=True)}


def look_up(read: Read, names: Sequence[str]) -> Mapping[str, Sequence[str]]:
    """The addresses that the old system finds for each name, also in /etc/hosts and by mDNS."""
    printed = _run(read, [f"lookup {name}" for name in names])
    return {name: line.split() if line[:1].isdigit() else [] for name, line in zip(names, printed, strict=True)}


def with_the_time(read: Read, addresses: Sequence[str]) -> list[str]:
    """The time servers that answer, and do not say that they lack the time themselves."""
    printed = _run(read, [_exchange(address, _NTP_PORT, _NTP_REQUEST) for address in addresses])
    return [address for address, line in zip(addresses, printed, strict=True) if _has_the_time(_reply(line) or b"")]


def _has_the_time(reply: bytes) -> bool:
    """The first two bits are set without the time. A server that the machine has asked too often sets them too, and says RATE (RFC 5905)."""
    not_synchronized = 0b11
    return len(reply) >= len(_NTP_REQUEST) and (reply[0] >> 6 != not_synchronized or reply[12:16] == b"RATE")


def _exchange(address: str, port: int, datagram: bytes) -> str:
    return f"exchange {address} {port} {b64encode(datagram).decode()}"


def _run(read: Read, calls: Sequence[str]) -> list[str]:
    """What each call of `_SCRIPT` prints."""
    if not calls:
        return []
    text = read(f"if command -v bash >/dev/null; then bash -c {quote(_SCRIPT)} probes {join(calls)}; else echo {_NO_BASH}; fi")
    printed = dict(line.partition(" ")[::2] for line in text.splitlines())
    try:
        return [printed[str(place)] for place in range(len(calls))]
    except KeyError:
        raise CannotTry("the node has no bash" if text.strip() == _NO_BASH else "the node's output is incomplete") from None


def _reply(printed: str) -> bytes | None:
    """The datagram that has come back. None: there was none."""
    words = printed.split()
    if "reply" in words[-2:]:
        return b"" if words[-1] == "reply" else b64decode(words[-1])
    if printed and not printed.endswith(_OF_THE_NETWORK):
        raise CannotTry(f"the node says `{printed.rpartition(': ')[2][:100]}`")
    return None


def _query(name: str) -> bytes:
    try:
        return message.make_query(name, "A", id=1).to_wire()
    except exception.DNSException:
        raise CannotTry(f"{name} is not a host name") from None


def _answer(reply: bytes | None) -> Answer:
    try:
        parsed = message.from_wire(reply or b"", raise_on_truncation=True)
    except message.Truncated:
        raise CannotTry("the DNS server answers only over TCP") from None
    except exception.DNSException:
        return Answer()
    addresses: list[str] = []
    for records in parsed.answer:
        if records.rdtype == rdatatype.A:
            addresses += map(str, records)
    # A blocker of advertisements answers 0.0.0.0 for the names on its lists.
    return Answer(rcode.to_text(parsed.rcode()), tuple(address for address in addresses if not address.startswith("0.")))
