"""Converts a change to kubectl commands for the rollback runbook."""

import json
from collections.abc import Mapping, Sequence
from typing import Any
from urllib.parse import quote

from portkey_migrate.core.cluster.names import DETOUR, FENCE, identifying_fields
from portkey_migrate.core.cluster.workloads import LAST_RUN
from portkey_migrate.core.model import Change, Ref, unflatten
from portkey_migrate.core.text import shell_line
from portkey_migrate.systems.kube import operation
from portkey_migrate.systems.kube.catalog import Kind, kind_of
from portkey_migrate.systems.kube.listings import DEPENDENT_KINDS, LISTED_OWNERS

# ---- deletes ----
# A command must delete the object that a step created, and no other with the same name. `kubectl delete` deletes any object with the name. `kubectl
# delete --raw` can send the UID as a precondition, which the server checks.

_OPTIONS = '{"apiVersion":"v1","kind":"DeleteOptions","propagationPolicy":"Background","preconditions":{"uid":"%s"}}'
#: A line for each object, with the kinds of its owners. No name can contain the separator.
_OBJECTS = r'jsonpath={range .items[*]}{.kind}/{.metadata.name}%{.metadata.ownerReferences[*].kind}{"\n"}{end}'
#: Objects that every namespace contains, and ours that end with their namespace.
_ALWAYS_THERE = f"^(ConfigMap/kube-root-ca[.]crt|ServiceAccount/default|ResourceQuota/{FENCE}|Service/{DETOUR})%"
_ENDS_WITH_ITS_OWNER = f"%({'|'.join(sorted(LISTED_OWNERS))})$"


def delete_command(change: Change, kubectl: Sequence[str], kind: Kind) -> list[str]:
    """The command as one line for a shell. `kubectl`: how a command for that cluster begins."""
    ref = change.ref
    before = _only_if_empty(ref, kubectl) if ref.kind == "Namespace" else []
    if kind.versions:
        path = shell_line([kind.path(ref.namespace, ref.name)])
    else:
        before += look_up_kind(kind, kubectl)
        within = f"/namespaces/{quote(ref.namespace, safe='')}" if ref.namespace else ""
        path = f'"/apis/$1{within}/$2/{quote(ref.name, safe="")}"'
    send = f"{shell_line([*kubectl, 'delete', '--raw'])} {path} -f - >/dev/null"
    if change.uid:
        line = f"echo {shell_line([_OPTIONS % change.uid])} | {send}"
    else:
        before += _find_uid(change, kubectl, kind)
        line = f'printf {shell_line([_OPTIONS])} "$uid" | {send}'
    return ["sh", "-c", f"( {'; '.join([*before, line])} )" if before else line]


def look_up_kind(kind: Kind, kubectl: Sequence[str]) -> list[str]:
    """Sets $1 to the API version and $2 to the plural of a kind, for a runbook that is written while the cluster does not answer."""
    kinds = shell_line([*kubectl, "api-resources", "--no-headers", *([f"--api-group={kind.group}"] if kind.group else [])])
    row = shell_line(["awk", "-v", f"kind={kind.kind}", "$NF == kind { print $(NF-2), $1 }"])
    return [f"set -- $({kinds} | {row})", f"[ $# = 2 ] || {{ echo {shell_line([f'the cluster has no API for {kind.name}'])}; exit 1; }}"]


def _find_uid(change: Change, kubectl: Sequence[str], kind: Kind) -> list[str]:
    """Reads the UID from the cluster if it was not recorded, and compares the fields that identify our object."""
    ref, expected = change.ref, {path: str(value) for path, value in identifying_fields(change).items()}
    within = ["-n", ref.namespace] if ref.namespace else []
    shown = "jsonpath={.metadata.uid}" + "".join(f" {{.{path}}}" for path in expected)
    look = shell_line([*kubectl, *within, "get", f"{kind.argument}/{ref.name}", "--ignore-not-found", "-o", shown])
    wanted = shell_line([" ".join(["", *expected.values()])])
    return [
        f"found=$({look})",
        "uid=${found%% *}",
        f'[ "$uid"{wanted} = "$found" ] || {{ echo {shell_line([f"{ref}: our object no longer exists"])}; exit; }}',
    ]


def _only_if_empty(ref: Ref, kubectl: Sequence[str]) -> list[str]:
    """Ends the command if the namespace contains an object, or if a kind cannot be listed."""
    kinds = shell_line([*kubectl, "api-resources", "--namespaced", "--verbs=create,list", "-o", "name"])
    look = shell_line([*kubectl, "-n", ref.name, "get", "--ignore-not-found", "-o", _OBJECTS])
    # Inside of $(…), an old shell such as the `sh` of macOS needs both parentheses of a pattern.
    each = f'case $kind in ({"|".join(sorted(DEPENDENT_KINDS))}) ;; (*) {look} "$kind" || echo "$kind cannot be listed" ;; esac'
    only_others = shell_line(["sed", "-E", "-e", rf"\,{_ALWAYS_THERE}|{_ENDS_WITH_ITS_OWNER},d", "-e", "s/%.*//"])
    each = f"for kind in $kinds; do {each}; done | {only_others}"
    return [
        f"kinds=$({kinds}) || exit",
        f"left=$({each}) || exit",
        f'[ -z "$left" ] || {{ echo {shell_line([f"{ref} is not empty:"])} $left; exit; }}',
    ]


# ---- any change ----

Commands = list[list[str]]

_COPY_OF = "copy-of"
#: Metadata that is removed from the copy of a Secret.
_NOT_COPIED = ("uid", "resourceVersion", "creationTimestamp", "managedFields", "ownerReferences", "annotations")


def commands_for(change: Change, kubectl: Mapping[str, Sequence[str]], kind: Kind | None = None) -> Commands:
    """The command that makes the change, and one that shows the result.

    `kubectl`: how a command begins, for each cluster. `kind`: what the cluster has said about the kind, if it was asked.
    """
    ref = change.ref
    if ref.kind == "Operation":
        patch = operation.patch(change, {})
        front = [*kubectl[ref.system], "-n", ref.namespace]
        show = [*front, "get", f"applications.argoproj.io/{ref.name}", "-o", "jsonpath={.operation}{.status.operationState.phase}"]
        return [[*front, "patch", f"applications.argoproj.io/{ref.name}", "--type=merge", "-p", _json(patch)], show]
    kind = kind or kind_of(ref.kind)
    front = [*kubectl[ref.system], *(["-n", ref.namespace] if ref.namespace else [])]
    one = f"{kind.argument}/{ref.name}"  # as one word, because kubectl would read a name such as --all as an option
    show = [*front, "get", one]
    match change.call:
        case "delete":
            return [delete_command(change, kubectl[ref.system], kind), [*show, "--ignore-not-found"]]
        case "create":
            return [_create(change, front, kubectl, kind), show]
        case "patch":
            return [_patch(change, front, kind), [*show, "-o", "jsonpath=" + " ".join(f"{{.{path}}}" for path in change.after or {})]]


def is_scale(kind: str, wanted: Mapping[str, Any]) -> bool:
    """Whether a patch changes only the replicas. Then the subresource `scale` is used, for which a role needs fewer permissions."""
    return kind in ("Deployment", "StatefulSet") and set(wanted) == {"spec.replicas"}


def _patch(change: Change, front: list[str], kind: Kind) -> list[str]:
    wanted = {**change.sent_only, **(change.after or {})}
    if change.uid:
        wanted["metadata.uid"] = change.uid  # with another UID, the server refuses the patch
    if is_scale(change.ref.kind, wanted):
        return [*front, "scale", f"{kind.argument}/{change.ref.name}", f"--replicas={wanted['spec.replicas']}"]
    # Flux removes fields that kubectl has set: the label without which a fence is closed, and a suspension.
    manager = ["--field-manager=portkey-migrate"] if change.ref.kind in ("Namespace", "Kustomization", "HelmRelease") else []
    subresource = ["--subresource=status"] if LAST_RUN in wanted or kind.subresource_for(change.after or ()) else []
    return [*front, "patch", f"{kind.argument}/{change.ref.name}", *manager, *subresource, "--type=merge", "-p", _json(unflatten(wanted))]


def _create(change: Change, front: list[str], kubectl: Mapping[str, Sequence[str]], kind: Kind) -> list[str]:
    copy_of = str(change.sent_only.get(_COPY_OF, ""))
    if copy_of:
        side, namespace, name = copy_of.split("/")
        read = [*kubectl[side], "-n", namespace, "get", f"{'secret' if kind.name == 'Secret' else kind.argument}/{name}", "-o", "json"]
        clean = ["jq", "del(" + ", ".join(f".metadata.{key}" for key in _NOT_COPIED) + ")"]
        return ["sh", "-c", " | ".join(shell_line(part) for part in (read, clean, [*front, "create", "-f", "-"]))]
    create, manifest = shell_line([*front, "create", "-f", "-"]), body(change, change.after or {}, kind)
    if manifest["apiVersion"]:
        return ["sh", "-c", f"printf %s {shell_line([_json(manifest)])} | {create}"]
    rest = _json({key: value for key, value in manifest.items() if key != "apiVersion"}).removeprefix("{")
    look_up = "; ".join(look_up_kind(kind, kubectl[change.ref.system]))
    return ["sh", "-c", f"""( {look_up}; printf '{{"apiVersion":"%s",%s' "$1" {shell_line([rest])} | {create} )"""]


def body(change: Change, wanted: Mapping[str, Any], kind: Kind) -> dict[str, Any]:
    """The complete object for a POST."""
    ref, out = change.ref, unflatten({path: value for path, value in wanted.items() if value is not None})
    meta = {**out.get("metadata", {}), "name": ref.name, **({"namespace": ref.namespace} if ref.namespace else {})}
    return {"apiVersion": kind.api_version if kind.versions else "", "kind": kind.kind, **out, "metadata": meta}


def _json(thing: Any) -> str:
    """JSON without spaces. A terminal breaks a long line at a space, and the rest of a value could look like output of `migrate`."""
    return json.dumps(thing, separators=(",", ":"), sort_keys=True).replace(" ", "\\u0020")
