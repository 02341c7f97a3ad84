"""A further virtual address of a running control plane (facts/talos#a-second-virtual-address)."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any

from portkey_migrate.core.model import value_at

VIRTUAL_ADDRESS = "VirtualAddress"
_DOCUMENT = "Layer2VIPConfig"
#: The arguments of `talosctl`, which reads the patch from its input. It fails if the change would need a restart.
PATCH = ("patch", "machineconfig", "--mode", "no-reboot", "--patch", "@/dev/stdin")


def has_address(configuration: Sequence[Mapping[str, Any]], address: str) -> bool:
    return any((document.get("kind"), document.get("name")) == (_DOCUMENT, address) for document in configuration)


def link_of_first_address(configuration: Sequence[Mapping[str, Any]]) -> str:
    """The link that has the cluster's own virtual address; "" if there is none. It can be an alias, which outlasts a new name of the card."""
    return next((str(value_at(document, "link")) for document in configuration if document.get("kind") == _DOCUMENT), "")


def patch(address: str, link: str) -> str:
    """Talos appends to both lists of names, and adds a document with a new name."""
    names = {"machine": {"certSANs": [address]}, "cluster": {"apiServer": {"certSANs": [address]}}}
    documents = names, {"apiVersion": "v1alpha1", "kind": _DOCUMENT, "name": address, "link": link}
    return "".join(f"---\n{json.dumps(document)}\n" for document in documents)
