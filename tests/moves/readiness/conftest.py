"""The fixtures that these tests share with other folders."""

from tests.support.planned_worlds import as_found, portkey, shipped

__all__ = ["as_found", "portkey", "shipped"]
