"""The fixtures that these tests share with other folders."""

from tests.support.console import console

__all__ = ["console"]
