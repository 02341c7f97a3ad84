"""Reads the quantities of Kubernetes."""

from functools import lru_cache

from kubernetes.utils.quantity import parse_quantity


@lru_cache(maxsize=1024)
def value_of(text: str) -> float:
    """Raises `ValueError` for a text that is no quantity."""
    return float(parse_quantity(text))
