"""Ports for servers that are told their port before they start."""

import socket
from contextlib import ExitStack, suppress

# Linux and macOS give higher ports to outgoing connections and to servers that ask for any port. These could take a port before its server starts.
PORTS = range(20000, 32768)


def reserve_port(stack: ExitStack) -> int:
    """A free TCP port. The UDP port of the same number is kept until the stack closes, so that no other call in any process returns it."""
    for port in PORTS:
        with suppress(OSError), ExitStack() as attempt:
            attempt.enter_context(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.1", port))
            socket.create_server(("127.0.0.1", port)).close()
            stack.enter_context(attempt.pop_all())
            return port
    raise OSError(f"No port from {PORTS[0]} to {PORTS[-1]} is free.")
