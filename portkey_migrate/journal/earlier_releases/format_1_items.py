"""Converts the items of format 1, with their names, changes and results."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final

from portkey_migrate.core.model.aliases import CHECKS

Data = dict[str, Any]

_STEPS: Final = {"hold": "pause-sync", "release": "resume-sync"}
_QUESTIONS: Final = {"go": "confirm", "asked": "question"}
#: `undo-hold:source/notes#2`: whether it is an undo, the step or check, its object, and its number among rows of the same name.
_NAME: Final = re.compile(r"(?P<undo>undo-)?(?P<what>[^:#]*)(?P<object>[^#]*)(?P<number>.*)", re.DOTALL)
_PLACEHOLDERS: Final = {"{home}": "{automatic_rollback}", "{back}": "{requested_rollback}", "{node}": "its node"}

#: Format 1 records no effects. These are the ones that format 2 records for the same checks.
CONFIRMS: Final = {
    "app-answers-on-target": "answers:target",
    "app-answers-publicly": "serves:target",
    "backup-is-fresh": "scheduled-backup:source",
    "backup-is-real": "backed-up:source",
    "node-is-responsive": "stopped:source",
    "single-writer": "one-writer:target",
    "source-answers": "answers:source",
    "source-answers-publicly": "serves:source",
    "source-has-single-writer": "one-writer:source",
    "source-is-quiet": "pods-ended:source",
    "source-pods-have-ended": "pods-ended:source",
    "target-backup-is-real": "backed-up:target",
    "target-is-quiet": "pods-ended:target",
    "target-node-is-responsive": "stopped:target",
    "vm-snapshot-exists": "vm-snapshots:proxmox",
    "writer-is-known": "one-writer:source",
}
#: The effects of a step and of its undo.
_EFFECTS: Final = {
    "blocklist": ("blocks-writer:source", "allows-writer:source"),
    "close": ("routes:nobody", ""),
    "restore-point": ("keeps-snapshot:source", ""),
    "route": ("routes:target", "routes:source"),
    "sync-source": ("backs-up:target", "stops-backups:target"),
}
#: Conditions that format 2 has on the undo of a step: its `required_checks` and its `only_if`. An unfinished rollback gets them too.
_UNDO_CONDITIONS: Final = {
    "claim": (["target-claim-leaves-its-volume"], []),
    "namespace": ([], ["namespace-is-empty"]),
    "retain": ([], ["volume-is-in-use"]),
}

_TRACKED_BY: Final = r"metadata.annotations.argocd\.argoproj\.io/tracking-id"
#: Format 1 would delete these with an app. They stay, because they can hold the objects of others.
_CONTAINERS: Final = frozenset({"Namespace", "CustomResourceDefinition", "PersistentVolume", "Application", "ApplicationSet", "AppProject"})


def check(id_: str) -> str:
    return CHECKS.get(id_, id_)


def name(old_name: str, old_item: Data) -> str:
    """The name of a row. A rollback finds the undo of a step by it."""
    parts = _NAME.fullmatch(old_name)
    assert parts is not None  # noqa: S101 (the pattern matches every text)
    what, object_ = parts["what"], parts["object"]
    if what == "secret":
        object_ = ":target/{namespace}/{secret}".format_map(old_item["step"]["args"])
    return f"{parts['undo'] or ''}{(_STEPS | _QUESTIONS).get(what, check(what))}{object_}{parts['number']}"


def item(old: Data) -> Data:
    """The item with its effect. One that format 1 does not have is kept, so that the command that needs it names it as unknown."""
    new: Data
    effect = ""
    match old["do"]:
        case "step":
            new, effect = {"do": "step", "step": _step(old["step"])}, _effects(old["step"])[0]
        case "undo":
            required, only_if = _UNDO_CONDITIONS.get(old["step"]["kind"], ([check(id_) for id_ in old["asks"]], []))
            over = _step(old["over"]) if old["over"] else None
            new = {"do": "undo", "step": _step(old["step"]), "over": over, "required_checks": required, "only_if": only_if}
            effect = _effects(old["step"])[1]
        case "check":
            new, effect = {**old, "id": check(old["id"])}, CONFIRMS.get(check(old["id"]), "")
        case "go":
            question = re.sub(r"\{\w+\}", lambda found: _PLACEHOLDERS.get(found[0], found[0]), old["question"])
            new = {"do": "confirm", "question": question, "typed": False}
        case "ask":
            new = {"do": "question", "question": old["question"]}
        case _:
            new = old
    return {**new, "effect": effect} if effect else new


def result(answer: Data) -> Data:
    return {"message" if key == "why" else key: value for key, value in answer.items()}


def undo(change: Data, step: Data, step_change: Data) -> Data:
    """One change that undoes a step. `step_change`: what the step has sent.

    A rollback deletes only what it recognizes as its own, and format 1 records no uids. The objects that `migrate` has created have its annotation.
    Those that Argo CD has created for a step get the annotation by which Argo CD tracks them.
    """
    _, kind, namespace, object_name = change["ref"]
    if step["kind"] not in ("staged-sync", "sync-source") or change["after"] is not None or kind in _CONTAINERS:
        return change
    groups = {resource["kind"]: resource.get("group", "") for resource in step_change["along"]["resources"]}
    return {**change, "along": {_TRACKED_BY: f"{step['args']['application']}:{groups.get(kind, '')}/{kind}:{namespace}/{object_name}"}}


def _step(old: Data) -> Data:
    args = dict(old["args"])
    if "asks" in args:
        args["required_checks"] = [check(id_) for id_ in args.pop("asks")]
    if old["kind"] == "scale":
        args["switchover"] = False
    return {"kind": _STEPS.get(old["kind"], old["kind"]), "args": args}


def _effects(step: Mapping[str, Any]) -> tuple[str, str]:
    args = step["args"]
    if step["kind"] == "scale":
        starts, stops = f"starts:{args['side']}", f"stops:{args['side']}"
        return (starts, stops) if args["to"] else (stops, starts)
    if step["kind"] == "fence":
        blocks, allows = f"blocks-starts:{args['side']}", f"allows-starts:{args['side']}"
        return (blocks, allows) if args["on"] else (allows, blocks)
    return _EFFECTS.get(step["kind"], ("", ""))
