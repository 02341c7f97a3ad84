"""The versions that `migrate init` proposes, and those that have run in `make e2e`. `known_products.py` has those of charts."""

import re
from typing import NamedTuple


class Versions(NamedTuple):
    """The versions of one product. Those of a component are numbered as its chart is."""

    proposed: str = ""  # unless K3s runs one that Talos can get; "": it is copied
    has_run: str = ""  # the newest whose program has run; "": none
    program: str = ""  # the version of the program in the proposed chart; "": charts have the number of their program


DATE = "2026-12-29"
OF_PROGRAMS = {
    "talos": Versions("v1.14.9", has_run="v1.14.1"),
    "kubernetes": Versions("v1.35.4", has_run="v1.34.3"),
    "helm": Versions("v4.2.0", has_run="v4.2.0"),
}
PROPOSED_TALOS = OF_PROGRAMS["talos"].proposed
OLDEST_KUBERNETES_OF_CILIUM = (1, 33)
_VERSION = re.compile(r"v?(\d+)\.(\d+)(?:\.(\d+))?")


def numbers(version: str) -> tuple[int, ...]:
    """The numbers of a version: (1, 34, 3) for v1.34.3+k3s1. () for a text that does not begin with three numbers, such as a moving tag."""
    found = _VERSION.match(version)
    return tuple(map(int, found.groups())) if found and found[3] else ()


def minor(version: str) -> tuple[int, ...]:
    """The minor version: (1, 12) for v1.12.3 and for 1.12. () for what is no version."""
    found = _VERSION.match(version)
    return (int(found[1]), int(found[2])) if found else ()
