"""The options with which K3s runs on a machine. Its Node has them, also those of the configuration files (facts/k3s#options-of-a-node)."""

import json
from collections import defaultdict, deque
from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.model import value_at


def options_of(node: Mapping[str, Any]) -> dict[str, list[str]]:
    """The values of each option, by its name without dashes. A switch has the value `true`."""
    words = deque(_words(node))
    options = defaultdict(list)
    while words:
        word = words.popleft()
        name, equals, attached = word.removeprefix("--").partition("=")
        if word.startswith("--"):
            options[name].append(attached if equals else _take_value(name, words))
    return dict(options)


def _words(node: Mapping[str, Any]) -> list[str]:
    try:
        words = json.loads(value_at(node, r"metadata.annotations.k3s\.io/node-args") or "[]")
    except ValueError:
        return []
    return [*map(str, words)] if isinstance(words, list) else []


def _take_value(option: str, words: deque[str]) -> str:
    """K3s splits each word that begins with two dashes at its `=`, also the value in `--kubelet-arg --max-pods=200`."""
    if words and not words[0].startswith("--"):
        return words.popleft()
    if words and option.endswith("-arg"):
        flag = words.popleft()
        return flag if "=" in flag else f"{flag}={_take_value('', words)}"
    return "true"
