"""ResourceQuota at admission: refuses a Pod beyond `status.hard`, also in a dry run.

As on the real server, the limit is in the quota's *status*. The old limit stays valid until the quota controller has copied a change of
`spec.hard` (7-15 ms, measured), and a quota without a status limits nothing.

Reproduces facts/kubernetes#quota-of-zero-pods, facts/kubernetes#quotas-of-other-kinds and facts/simplifications#kubernetes-api.
"""

from __future__ import annotations

from portkey_migrate.lab.api.message import forbidden
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import Object, Store

_ENDED = ("Succeeded", "Failed")
#: Kinds that a quota can also name without `count/`.
_ALIASES = frozenset({"Pod", "Service", "Secret", "ConfigMap", "PersistentVolumeClaim", "ResourceQuota"})
#: Kinds that no quota counts (kubernetes pkg/quota/v1/install/registry.go:43).
_IGNORED = frozenset({"Event"})
_SUFFIX = {"": 1.0, "k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "Ki": 1024.0, "Mi": 1024.0**2, "Gi": 1024.0**3, "Ti": 1024.0**4, "m": 1e-3}


def quantity(text: str | float) -> float:
    """A quantity as a number: `5`, `10Gi`, `250m`."""
    text = str(text)
    bare = text.rstrip("kKMGTim")
    return float(bare) * _SUFFIX[text[len(bare) :]]


def count_objects(store: Store, cluster: str, kind: str, quota: Object) -> int:
    """The number of objects that count. Terminating Pods do, ended ones do not."""
    objects = store.list(cluster, kind, quota["metadata"]["namespace"])
    if kind == "Pod":
        objects = [pod for pod in objects if pod.get("status", {}).get("phase") not in _ENDED]
    return sum(_is_in_scope(quota, kind, obj) for obj in objects)


def _is_in_scope(quota: Object, kind: str, obj: Object) -> bool:
    """Of the scopes, the lab knows `NotTerminating`, which has the Pods without a deadline, and `PriorityClass` with `NotIn`."""
    selected = {scope["scopeName"]: scope for scope in (quota["spec"].get("scopeSelector") or {}).get("matchExpressions", ())}
    if kind == "Pod" and "PriorityClass" in selected and obj["spec"].get("priorityClassName") in selected["PriorityClass"]["values"]:
        return False
    has_scope = "NotTerminating" in (*selected, *quota["spec"].get("scopes", ()))
    return not has_scope or (kind == "Pod" and "activeDeadlineSeconds" not in obj["spec"])


def quota_names(kind: str) -> tuple[str, ...]:
    """The names of a kind in a quota."""
    if kind in _IGNORED or not KINDS[kind].namespaced or not KINDS[kind].stored:
        return ()
    definition = KINDS[kind]
    return (f"count/{definition.qualified}", *([definition.resource] if kind in _ALIASES else []))


def used_amounts(store: Store, cluster: str, quota: Object) -> dict[str, str]:
    """`status.used`: the usage of everything that the quota limits and the lab can count."""
    hard = quota["spec"].get("hard", {})
    return {name: str(count_objects(store, cluster, kind, quota)) for kind in KINDS for name in quota_names(kind) if name in hard}


def quota_refusal(store: Store, cluster: str, kind: str, obj: Object) -> str:
    """The quota's name and the requested, used and allowed amounts; "" if no quota refuses the object."""
    names = quota_names(kind)
    for quota in store.list(cluster, "ResourceQuota", obj["metadata"].get("namespace", "")):
        hard = quota.get("status", {}).get("hard") or {}
        limited = [name for name in names if name in hard and _is_in_scope(quota, kind, obj)]
        count = count_objects(store, cluster, kind, quota) if limited else 0
        if over := [name for name in limited if count + 1 > quantity(hard[name])]:
            requested, used = (",".join(f"{name}={amount}" for name in over) for amount in (1, count))
            limits = ",".join(f"{name}={hard[name]}" for name in over)
            return f"exceeded quota: {quota['metadata']['name']}, requested: {requested}, used: {used}, limited: {limits}"
    return ""


def refuse_over_quota(store: Store, cluster: str, kind: str, obj: Object) -> None:
    """Raises the 403."""
    if refusal := quota_refusal(store, cluster, kind, obj):
        raise forbidden(KINDS[kind], obj["metadata"].get("name", ""), refusal)
