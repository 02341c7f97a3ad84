"""Who answers for an address on the wire, whatever the clusters report."""

import socket
import struct
from contextlib import suppress

from tests.e2e.site.waiting import Repeated

ARP = 0x0806
REQUEST, REPLY = 1, 2
PACKET = struct.Struct("!HHBBH6s4s6s4s")


class Announcements:
    """Asks for addresses by ARP twenty times a second. `turns` has the machines that have answered for each, one entry for each change.

    While two machines answer for one address, it grows with each request.
    """

    def __init__(self, asker, machines, addresses):
        self.turns = {address: [] for address in addresses}
        self._names = {machine.mac: machine.name for machine in machines}
        self._sender = bytes.fromhex(asker.mac.replace(":", "")), socket.inet_aton(asker.address)
        self._socket = asker.call(socket.socket, socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ARP))
        self._asking = Repeated(self._ask, 0.05)

    def _ask(self):
        for address in self.turns:
            request = PACKET.pack(1, 0x0800, 6, 4, REQUEST, *self._sender, bytes(6), socket.inet_aton(address))
            self._socket.sendto(request, ("eth0", ARP, 0, 0, b"\xff" * 6))
        with suppress(BlockingIOError):
            while True:
                *_, operation, mac, address, _, _ = PACKET.unpack_from(self._socket.recv(64, socket.MSG_DONTWAIT))
                turns, name = self.turns.get(socket.inet_ntoa(address)), self._names.get(mac.hex(":"))
                if operation == REPLY and turns is not None and turns[-1:] != [name]:
                    turns.append(name)

    def close(self):
        self._asking.stop()
        self._socket.close()
