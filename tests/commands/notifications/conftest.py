"""The fixtures that these tests share with other folders."""

from tests.support.message_server import server

__all__ = ["server"]
