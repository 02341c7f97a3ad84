"""Converts a journal of format 1 (release 90853d10) to format 2.

Both formats never change. The conversion therefore uses no step, check or recipe of today, whose names and fields can grow.
"""

import hashlib
import json
import re
import sqlite3
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from portkey_migrate.core.earlier_releases.checks import RENAMED_CHECKS
from portkey_migrate.core.errors import NotAJournal

# ---- items, with their names, changes and results ----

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


def renamed_check(id_: str) -> str:
    return id_ if id_ == "image-is-on-the-target" else RENAMED_CHECKS.get(id_, id_)  # its successor checks more than this record has


def name(old_name: str, old_item: Data) -> str:
    """The name of a row. A rollback finds the undo of a step by it."""
    parts = _NAME.fullmatch(old_name)
    assert parts is not None  # noqa: S101 (the pattern matches every text)
    what, object_ = parts["what"], parts["object"]
    if what == "secret":
        object_ = ":target/{namespace}/{secret}".format_map(old_item["step"]["args"])
    return f"{parts['undo'] or ''}{(_STEPS | _QUESTIONS).get(what, renamed_check(what))}{object_}{parts['number']}"


def converted_item(old: Data) -> Data:
    """The item with its effect. One that format 1 does not have is kept, so that the command that needs it names it as unknown."""
    new: Data
    effect = ""
    match old["do"]:
        case "step":
            new, effect = {"do": "step", "step": _step(old["step"])}, _effects(old["step"])[0]
        case "undo":
            required, only_if = _UNDO_CONDITIONS.get(old["step"]["kind"], ([renamed_check(id_) for id_ in old["asks"]], []))
            over = _step(old["over"]) if old["over"] else None
            new = {"do": "undo", "step": _step(old["step"]), "over": over, "required_checks": required, "only_if": only_if}
            effect = _effects(old["step"])[1]
        case "check":
            new, effect = {**old, "id": renamed_check(old["id"])}, CONFIRMS.get(renamed_check(old["id"]), "")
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
        args["required_checks"] = [renamed_check(id_) for id_ in args.pop("asks")]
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


# ---- rows ----
# What format 2 adds follows from what release 90853d10 could do, or is marked as unknown.

Cells = dict[str, Any]
Tables = dict[str, list[Cells]]

_METHODS: Final = {"seen": "check"}
_GATES: Final = {"person": "operator", "ages": "expires"}
_OUTCOMES: Final = {"went-back": "rolled-back"}
_GUARANTEES: Final = {"stateless": {"data": "none", "writes": "none"}, "handover": {"data": "same-volume", "writes": "kept"}}
_NO_GUARANTEE: Final = {"data": "unknown", "writes": "unknown"}
#: The only products that the release supports.
_PRODUCTS: Final = {"gitops": "argocd", "ingress": "ingress-nginx", "volumes": "ceph-rbd"}
_STATES: Final = {
    "app": {"first": ["planned"], "prepared": ["prepared"], "done": ["committed", "reclaimed"], "one_way": ["reclaimed"]},
    "node": {"first": ["absent", "k3s"], "prepared": [""], "done": ["joined"], "one_way": []},
    "phase": {"first": ["pending"], "prepared": [""], "done": ["closed"], "one_way": []},
    "task": {"first": ["todo"], "prepared": [""], "done": ["done"], "one_way": []},
}
_CHECKS_ABOUT_DATA: Final = frozenset(
    {
        "backup-is-fresh",
        "backup-is-real",
        "backup-keeps-three",
        "claim-is-bound",
        "claim-name-is-free",
        "csi-secrets-are-there",
        "image-is-on-the-target",
        "nothing-else-mounts-the-volume",
        "restic-has-one-writer",
        "same-ceph",
        "secret-generator-is-quiet",
        "target-repository-is-its-own",
        "vm-snapshot-exists",
        "vm-snapshot-is-fresh",
        "volsync-is-idle",
        "volume-is-retained",
    }
)


def converted(old: Tables) -> Tables:
    """All tables of format 2 except `made`, which stays empty: format 1 records no uids."""
    by_number = {(row["transition"], row["n"]): row for row in old["rows"]}
    unfinished = {transition["id"] for transition in old["transitions"] if transition["ended"] is None}
    rows = [_row(by_number[number], by_number) for number in sorted(by_number)]
    rows = [new for row in rows for new in (_with_closed_namespace(row) if row["transition"] in unfinished else [row])]
    serves = _serving_sides(old["transitions"], rows)
    return {
        "meta": [{**row, "value": _plan_summary(row["value"])} if row["name"] == "plan" else row for row in old["meta"]],
        "lock": old["lock"],
        # `verified`: 0 would mean that the operator has accepted a server without a verified certificate.
        "pins": [{**pin, "context": "unknown", "server": "unknown", "version": "unknown", "verified": 1} for pin in old["pins"]],
        "subjects": [_subject(subject, serves) for subject in old["subjects"]],
        "transitions": [_transition(transition) for transition in old["transitions"]],
        "rows": rows,
        "check_results": [_check_result(answer) for answer in old["answers"]],
    }


def _plan_summary(stored: str) -> str:
    return _text({**json.loads(stored), "products": "argocd, ingress-nginx and ceph-rbd on both clusters", "kinds": _STATES})


def _subject(old: Cells, serves: Mapping[str, str]) -> Cells:
    method, gate = _METHODS.get(old["method"], old["method"]), _GATES.get(old["gate"], old["gate"])
    return {**old, "method": method, "gate": gate, "serves": serves.get(f"{old['kind']}/{old['name']}", "")}


def _serving_sides(transitions: list[Cells], rows: list[Cells]) -> dict[str, str]:
    """Where the users of each subject were routed last. A route counts from its first attempt, a check from its result."""
    subjects = {transition["id"]: transition["subject"] for transition in transitions}
    serves = {}
    for row in rows:
        what, _, where = json.loads(row["item"]).get("effect", "").partition(":")
        if (what == "routes" and row["attempt"]) or (what == "serves" and row["done_at"]):
            serves[subjects[row["transition"]]] = where
    return serves


def _transition(old: Cells) -> Cells:
    found = json.loads(old["found"])
    return {
        **old,
        "method": _METHODS.get(old["method"], old["method"]),
        "outcome": _OUTCOMES.get(old["outcome"], old["outcome"]),
        "found": _text(_inventory(found) if found else {}),
        "guarantee": _text({} if old["subject"].startswith("phase/") else _GUARANTEES.get(old["method"], _NO_GUARANTEE)),
    }


def _inventory(found: Cells) -> Cells:
    """An app of format 1 has one namespace, one Application, and one Ingress with one host."""
    namespace = found["namespace"]
    host = {key: found[key] for key in ("namespace", "path", "ingress", "service", "port", "tls_secret")}
    return {
        "applications": [found["application"]],
        "members": [{**member, "namespace": namespace, "running": {}} for member in found["members"]],
        "hosts": [{**host, "name": found["host"], "kind": "Ingress", "https": False}],
        "secrets": [f"{namespace}/{secret}" for secret in found["secrets"]],
        "volumes": [{**volume, "namespace": namespace} for volume in found["volumes"]],
        "backups": [f"{namespace}/{found['backup']}"] if found["backup"] else [],
        "source_address": found["source_address"],
        "target_address": found["target_address"],
        "platforms": {"source": _PRODUCTS, "target": _PRODUCTS},
        "installed": False,
        **{key: [] for key in ("shares", "databases", "called", "calls", "deployed_by", "objects")},
    }


def _row(old: Cells, by_number: Mapping[tuple[int, int], Cells]) -> Cells:
    item = json.loads(old["item"])
    new = {**_with_result(old), "name": name(old["name"], item), "item": _text(converted_item(item))}
    if old["undoes_transition"] is not None:
        undone = by_number[old["undoes_transition"], old["undoes_n"]]
        new["change"] = _text(undo(json.loads(old["change"]), item["step"], json.loads(undone["change"])))
    elif old["undo"] is not None:
        new["undo"] = _text([undo(change, item["step"], json.loads(old["change"])) for change in json.loads(old["undo"])])
    return new


def _with_closed_namespace(row: Cells) -> list[Cells]:
    """A rollback deletes a namespace only while new objects are blocked in it. So one that has yet to do this, as its last row, gets those steps."""
    if not row["name"].startswith("undo-namespace:") or row["attempt"] or row["done_at"] is not None:
        return [row]
    args = json.loads(row["item"])["step"]["args"]
    unsent = dict.fromkeys(row) | {"transition": row["transition"], "attempt": 0, "sent_under": "", "reply": ""}
    close, reopen = (
        unsent | {"name": f"{kind}:target/{args['namespace']}", "item": _text({"do": "step", "step": {"kind": kind, "args": args}})}
        for kind in ("close-namespace", "reopen-namespace")
    )
    return [{**new, "n": n} for n, new in enumerate((close, row, reopen), row["n"])]


def _check_result(old: Cells) -> Cells:
    check = renamed_check(old["check"])
    data = {**json.loads(old["data"]), "effect": CONFIRMS.get(check, ""), "about_data": check in _CHECKS_ABOUT_DATA}
    return {**_with_result(old), "check": check, "data": _text(data)}


def _with_result(old: Cells) -> Cells:
    """The row with the column `result` in place of `answer`."""
    new = dict(old)
    answer = new.pop("answer")
    return {**new, "result": None if answer is None else _text(result(json.loads(answer)))}


def _text(value: object) -> str:
    return json.dumps(value, separators=(",", ":"), sort_keys=True)


# ---- the whole journal ----

_TABLES = ("meta", "lock", "pins", "subjects", "transitions", "rows", "answers")
#: SHA-256 of the SQL of all triggers of format 1.
_TRIGGERS = "f0ea82d62407f68796e99ef2b418c25692c8827570e1af247fe6ba6f434f342e"


def convert(db: sqlite3.Connection) -> None:
    """Replaces all tables, within the caller's transaction. Raises `NotAJournal` if the release cannot have written the file."""
    _refuse_other_triggers(db)
    old = {table: _read(db, table) for table in _TABLES}
    try:
        new = converted(old)
    except (LookupError, TypeError, ValueError, AttributeError) as fault:
        raise NotAJournal("the journal has format 1, but not the content of that format", why=f"{type(fault).__name__}: {fault}") from None
    _drop_everything(db)
    for statement in _statements_of_format_2():
        db.execute(statement)
    _write(db, new)


def _refuse_other_triggers(db: sqlite3.Connection) -> None:
    """`migrate trust` shows a converted copy and then seals the original, in which a trigger could change what the operator has seen."""
    statements = db.execute("SELECT sql FROM sqlite_master WHERE type IN ('trigger', 'view') ORDER BY name")
    if hashlib.sha256("\n".join(sql for (sql,) in statements).encode()).hexdigest() != _TRIGGERS:
        raise NotAJournal("the journal has format 1, but not the triggers of that format", why="another program has changed it")


def _read(db: sqlite3.Connection, table: str) -> list[dict[str, object]]:
    cursor = db.execute(f"SELECT * FROM {table} NOT INDEXED ORDER BY rowid")
    columns = [column[0] for column in cursor.description]
    return [dict(zip(columns, cells, strict=True)) for cells in cursor]


def _drop_everything(db: sqlite3.Connection) -> None:
    """Indexes and triggers go with their tables."""
    for (name,) in db.execute("SELECT name FROM sqlite_master WHERE type = 'table' AND substr(name, 1, 7) <> 'sqlite_'").fetchall():
        db.execute(f"DROP TABLE {_quoted(name)}")


def _statements_of_format_2() -> list[str]:
    _comment, *statements = Path(__file__).with_name("format_2.sql").read_text(encoding="utf-8").split("\n\n")
    return statements


def _write(db: sqlite3.Connection, tables: Tables) -> None:
    for table, rows in tables.items():
        for row in rows:
            db.execute(f"INSERT INTO {table} ({', '.join(map(_quoted, row))}) VALUES ({', '.join('?' * len(row))})", tuple(row.values()))


def _quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'
