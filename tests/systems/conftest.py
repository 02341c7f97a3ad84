"""The fixtures of the tests that talk to an API server."""

from tests.systems.api_servers import api, server

__all__ = ["api", "server"]
