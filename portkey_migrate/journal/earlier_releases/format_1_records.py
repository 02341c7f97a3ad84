"""Converts the rows of each table of format 1. What format 2 adds follows from what release 90853d10 could do, or is marked as unknown."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, Final

from portkey_migrate.journal.earlier_releases import format_1_items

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
    new = {**_with_result(old), "name": format_1_items.name(old["name"], item), "item": _text(format_1_items.item(item))}
    if old["undoes_transition"] is not None:
        undone = by_number[old["undoes_transition"], old["undoes_n"]]
        new["change"] = _text(format_1_items.undo(json.loads(old["change"]), item["step"], json.loads(undone["change"])))
    elif old["undo"] is not None:
        new["undo"] = _text([format_1_items.undo(change, item["step"], json.loads(old["change"])) for change in json.loads(old["undo"])])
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
    check = format_1_items.check(old["check"])
    data = {**json.loads(old["data"]), "effect": format_1_items.CONFIRMS.get(check, ""), "about_data": check in _CHECKS_ABOUT_DATA}
    return {**_with_result(old), "check": check, "data": _text(data)}


def _with_result(old: Cells) -> Cells:
    """The row with the column `result` in place of `answer`."""
    new = dict(old)
    answer = new.pop("answer")
    return {**new, "result": None if answer is None else _text(format_1_items.result(json.loads(answer)))}


def _text(value: object) -> str:
    return json.dumps(value, separators=(",", ":"), sort_keys=True)
