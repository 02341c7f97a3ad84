"""A test double for a time server of the Internet. Usage: time_server.py ADDRESS."""

import socket
import struct
import sys
import time

SECONDS_BEFORE_1970 = 2_208_988_800

if __name__ == "__main__":
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind((sys.argv[1], 123))
        while True:
            request, client = server.recvfrom(512)
            now = struct.pack("!Q", int((time.time() + SECONDS_BEFORE_1970) * 2**32) % 2**64)
            server.sendto(b"\x24\x02" + bytes(14) + now + request[40:48] + now + now, client)
