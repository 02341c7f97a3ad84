"""Reads and merges the YAML documents of machine configurations, patches, schematics and secrets of Talos."""

from collections.abc import Mapping, Sequence
from functools import reduce
from pathlib import Path
from typing import Any

import yaml

from portkey_migrate.core.model import Node, Plan, value_at

Document = Mapping[str, Any]
SCHEMATIC = "talos/schematic.yaml"
GUEST_AGENT = "qemu-guest-agent"


def documents(text: str) -> list[dict[str, Any]]:
    """The documents of a text. A text that is no YAML has none: `talosctl` says what is wrong with it, and PyYAML's error would quote secrets."""
    try:
        return [document for document in yaml.safe_load_all(text) if isinstance(document, dict)]
    except yaml.YAMLError:
        return []


def documents_in(file: str | Path) -> list[dict[str, Any]]:
    """The documents of a file. A file that cannot be read has none."""
    try:
        return documents(Path(file).read_text(encoding="utf-8"))
    except OSError, UnicodeDecodeError:
        return []


def documents_of(node: Node, plan: Plan) -> list[dict[str, Any]]:
    """What the operator has written for a machine: its own configuration, or else its patches."""
    return [document for file in ([node.config] if node.config else node.machine.patches) for document in documents_in(Path(plan.home) / file)]


def merged(parts: Sequence[Document]) -> list[Document]:
    """The parts as one patch. That can have only one main document, so those without a kind are merged as Talos would: lists are appended."""
    main = [part for part in parts if "kind" not in part]
    return [*([reduce(_merge, main)] if main else []), *(part for part in parts if "kind" in part)]


def _merge(first: Any, second: Any) -> Any:
    if isinstance(first, Mapping):
        return {**first, **{key: _merge(first.get(key), value) for key, value in second.items()}}
    return [*first, *second] if isinstance(first, list) else second


def sets_time(found: list[dict[str, Any]]) -> bool:
    return any(document.get("kind") == "TimeSyncConfig" or value_at(document, "machine.time") for document in found)


def has_guest_agent(plan: Plan) -> bool:
    """Whether the schematic beside the plan has the extension with the QEMU guest agent."""
    lists = (value_at(schematic, "customization.systemExtensions.officialExtensions") for schematic in documents_in(Path(plan.home) / SCHEMATIC))
    return any(f"siderolabs/{GUEST_AGENT}" in extensions for extensions in lists if isinstance(extensions, list))
