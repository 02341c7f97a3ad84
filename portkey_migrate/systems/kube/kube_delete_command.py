"""A command for the operator that deletes the object that a step created, and no other object with the same name.

`kubectl delete` deletes any object with the name. `kubectl delete --raw` can send the UID as a precondition, which the server checks.
"""

from __future__ import annotations

from collections.abc import Sequence
from urllib.parse import quote

from portkey_migrate.core.cluster.names import FENCE, identifying_fields
from portkey_migrate.core.model import Change, Ref
from portkey_migrate.core.text import shell_line
from portkey_migrate.systems.kube.kube_contents import DEPENDENT_KINDS
from portkey_migrate.systems.kube.kube_kinds import Kind

_OPTIONS = '{"apiVersion":"v1","kind":"DeleteOptions","propagationPolicy":"Background","preconditions":{"uid":"%s"}}'
#: Objects that every namespace contains, and the fence, as `kubectl get -o name` prints them.
_ALWAYS_THERE = f"configmap/kube-root-ca[.]crt|serviceaccount/default|resourcequota/{FENCE}"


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
    look = shell_line([*kubectl, "-n", ref.name, "get", "--ignore-not-found", "-o", "name"])
    each = f'case $kind in {"|".join(sorted(DEPENDENT_KINDS))}) ;; *) {look} "$kind" || echo "$kind cannot be listed" ;; esac'
    each = f"for kind in $kinds; do {each}; done | grep -vxE {shell_line([_ALWAYS_THERE])}"
    return [f"kinds=$({kinds}) || exit", f"left=$({each})", f'[ -z "$left" ] || {{ echo {shell_line([f"{ref} is not empty:"])} $left; exit; }}']
