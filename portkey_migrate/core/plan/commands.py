"""The commands of a task: lists of words, in which placeholders such as `{target}` are replaced when they run."""

import json
from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.model import flatten
from portkey_migrate.core.model.tasks import PLACEHOLDER, PLACEHOLDERS, VALUES_OF_K3S, Words
from portkey_migrate.core.plan.document import Document, Loc
from portkey_migrate.core.plan.faults import Fault, did_you_mean


def read(value: Any, doc: Document, loc: Loc, faults: list[Fault], more: tuple[str, ...] = ()) -> tuple[Words, ...]:
    """The commands in the value of a key: one list of words, or several. `more`: placeholders that are only known here."""
    if not value:
        return ()
    several, placeholders = isinstance(value[0], list), (*PLACEHOLDERS, *more)
    commands = [(words, (*loc, n)) for n, words in enumerate(value)] if several else [(value, tuple(loc))]
    for words, place in commands:
        for n, word in enumerate(words):
            if word.startswith("k3s:") and words[n - 1] in ("--values", "-f") and not VALUES_OF_K3S.fullmatch(word):
                faults.append(doc.fault((*place, n), "should be k3s:KIND/NAMESPACE/NAME, with release, Application or HelmChartConfig", repr(word)))
            for name in PLACEHOLDER.findall(word):
                if name not in placeholders:
                    known = ", ".join(f"{{{one}}}" for one in placeholders)
                    faults.append(doc.fault((*place, n), f"unknown placeholder{did_you_mean(name, placeholders)} (known: {known})", repr(word)))
        if _lacks_limit(words):
            why = "ansible-playbook needs --limit with the node; without it, it changes every host in the inventory"
            faults.append(doc.fault(place, why))
    return tuple(tuple(words) for words, _ in commands)


def with_overrides(run: tuple[Words, ...], overrides: Mapping[str, Any]) -> tuple[Words, ...]:
    """The commands with each override as an option of Helm, so that it is confirmed, rendered and recorded with them."""
    fields: dict[str, Any] = {}
    for path, value in overrides.items():
        fields |= flatten(value, path) if value and isinstance(value, Mapping) else {path: value}
    options = [word for path, value in fields.items() for word in ("--set-json", f"{path}={json.dumps(value, separators=(',', ':'), default=str)}")]
    return tuple((*words, *options) if words[0].rpartition("/")[2] == "helm" and {"upgrade", "install"} & {*words} else words for words in run)


def _lacks_limit(words: list[str]) -> bool:
    """Whether the command runs a playbook on all machines."""
    playbook = any(word.rpartition("/")[2] == "ansible-playbook" for word in words)
    return playbook and not any(word == "--limit" or word.startswith(("--limit=", "-l")) for word in words)
