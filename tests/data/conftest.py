"""The fixtures that these tests share with other folders."""

from tests.support.vaultwarden import clusters

__all__ = ["clusters"]
