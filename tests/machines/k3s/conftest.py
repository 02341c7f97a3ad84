"""The fixture of the tests of K3s' machines."""

from tests.machines.k3s.three_servers import home

__all__ = ["home"]
