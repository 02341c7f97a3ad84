"""The fixtures that these tests share with other folders."""

from tests.support.speedtest import clusters

__all__ = ["clusters"]
