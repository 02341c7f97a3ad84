"""Whether the API server lets a Pod be created or evicted.

Reproduces facts/kubernetes#admission-policies, facts/simplifications#kubernetes-api, facts/talos#pod-security, facts/kubernetes#quota-of-zero-pods,
facts/kubernetes#quotas-of-other-kinds and facts/kubernetes#drains-and-disruption-budgets.
"""

import ast
import re
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import TYPE_CHECKING, Any

from portkey_migrate.lab.api.fields import amount
from portkey_migrate.lab.api.message import Refused, forbidden
from portkey_migrate.lab.api.selectors import label_matcher
from portkey_migrate.lab.controllers.controller import is_ready
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import Object, Store, Writer, has_ended, timestamp

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

# ---- CEL ----
# Evaluates the part of CEL that admission policies in the lab can use. Anything else is an error, as is a missing field.
# It has strings, lists, fields, indexes, `!`, `&&`, `||`, `==`, `in`, `has`, `exists` and `matches`. With other spellings of three operators this is
# also Python's syntax, so `ast` parses it.

_TOKEN = re.compile(r""""(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|&&|\|\||!(?!=)|\n""")
_IN_PYTHON = {"&&": " and ", "||": " or ", "!": "~", "\n": " "}  # `~` binds as tightly as `!` does
_CONSTANTS = {"true": True, "false": False}


class CelError(Exception):
    """An expression has no value."""


def evaluate(expression: str, variables: Mapping[str, Any]) -> Any:
    try:
        return _value(_parsed(expression), {**_CONSTANTS, **variables})
    except (SyntaxError, TypeError, re.error) as error:
        raise CelError(str(error)) from None


@lru_cache(maxsize=256)
def _parsed(expression: str) -> ast.expr:
    return ast.parse(_TOKEN.sub(lambda token: _IN_PYTHON.get(token[0], token[0]), expression).strip(), mode="eval").body


def _value(node: ast.expr, variables: Mapping[str, Any]) -> Any:
    match node:
        case ast.Constant(value=str() as text):
            return text
        case ast.List(elts=elements):
            return [_value(element, variables) for element in elements]
        case ast.Name(id=name):
            return _entry(variables, name)
        case ast.Attribute(value=parent, attr=name):
            return _entry(_value(parent, variables), name)
        case ast.Subscript(value=parent, slice=key):
            return _entry(_value(parent, variables), _value(key, variables))
        case _:
            return _condition(node, variables)


def _condition(node: ast.expr, variables: Mapping[str, Any]) -> bool:
    match node:
        case ast.UnaryOp(op=ast.Invert(), operand=operand):
            return not _value(operand, variables)
        case ast.BoolOp(op=operator, values=operands):
            return _decided(((operand, variables) for operand in operands), by=isinstance(operator, ast.Or))
        case ast.Compare(left=left, ops=[ast.Eq() | ast.In() as operator], comparators=[right]):
            first, second = _value(left, variables), _value(right, variables)
            return bool(first == second) if isinstance(operator, ast.Eq) else bool(first in second)
        case ast.Call(func=ast.Name(id="has"), args=[ast.Attribute(value=parent, attr=name)]):
            return bool(_value(parent, variables).get(name) not in (None, {}, []))  # the server drops empty maps and lists
        case ast.Call(func=ast.Attribute(value=elements, attr="exists"), args=[ast.Name(id=name), condition]):
            return _decided(((condition, {**variables, name: element}) for element in _value(elements, variables)), by=True)
        case ast.Call(func=ast.Attribute(value=text, attr="matches"), args=[pattern]):
            return re.search(_value(pattern, variables), _value(text, variables)) is not None
    raise CelError(f"the lab does not know {ast.unparse(node)}")


def _decided(conditions: Iterable[tuple[ast.expr, Mapping[str, Any]]], *, by: bool) -> bool:
    """One condition with the value `by` decides, also if another one is an error."""
    errors = []
    for condition, variables in conditions:
        try:
            if _value(condition, variables) == by:
                return by
        except CelError as error:
            errors.append(error)
    if errors:
        raise errors[0]
    return not by


def _entry(parent: Any, key: str) -> Any:
    if not isinstance(parent, Mapping) or parent.get(key) in (None, {}, []):
        raise CelError(f"no such key: {key}")
    return parent[key]


# ---- admission policies ----
# ValidatingAdmissionPolicies for new Pods: the lab evaluates what a policy and its binding say.

POLICY, BINDING = "ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"
_NEW_POD = {"apiGroups": "", "apiVersions": "v1", "operations": "CREATE", "resources": "pods"}


def policy_refusal(store: Store, cluster: str, pod: Object) -> str:
    """Why a policy refuses a new Pod; "" if none does."""
    namespace = store.get(cluster, "Namespace", "", pod["metadata"]["namespace"])
    for binding in store.list(cluster, BINDING) if namespace is not None else ():
        policy = store.get(cluster, POLICY, "", binding["spec"]["policyName"])
        if policy is None or namespace is None or "Deny" not in binding["spec"]["validationActions"]:
            continue
        selections = (binding["spec"].get("matchResources") or {}, policy["spec"]["matchConstraints"])
        if all(_selects(selection, namespace, pod) for selection in selections) and (problem := _problem(policy["spec"], pod)):
            return f"{POLICY} '{policy['metadata']['name']}' with binding '{binding['metadata']['name']}' denied request: {problem}"
    return ""


def _selects(selection: Object, namespace: Object, pod: Object) -> bool:
    rules = selection.get("resourceRules")
    is_for_pods = not rules or any(all({value, "*"} & set(rule[key]) for key, value in _NEW_POD.items()) for rule in rules)
    labels = {**namespace["metadata"].get("labels", {}), "kubernetes.io/metadata.name": namespace["metadata"]["name"]}
    selected = (("namespaceSelector", {"metadata": {"labels": labels}}), ("objectSelector", pod))
    return is_for_pods and all(not selection.get(selector) or label_matcher(selection[selector])(obj) for selector, obj in selected)


def _problem(policy: Object, pod: Object) -> str:
    for validation in policy["validations"]:
        try:
            if evaluate(validation["expression"], {"object": pod}) is not True:
                return str(validation.get("message") or f"failed expression: {validation['expression']}")
        except CelError as error:
            if policy.get("failurePolicy") != "Ignore":
                return f"expression '{validation['expression']}' resulted in error: {error}"
    return ""


# ---- Pod Security ----
# Pod Security: which Pods a Namespace refuses. The profile `baseline`, without its rarer fields.

POD_SECURITY_LABEL = "pod-security.kubernetes.io/enforce"
_EXEMPT = ("kube-system",)


def pod_refusal(store: Store, cluster: str, namespace: str, spec: Object) -> str:
    """The reason for which a Namespace refuses a Pod; "" if it accepts it."""
    labels = (store.get(cluster, "Namespace", "", namespace) or {"metadata": {}})["metadata"].get("labels", {})
    level = labels.get(POD_SECURITY_LABEL, store.pod_security.get(cluster, "privileged"))
    if level == "privileged" or (namespace in _EXEMPT and cluster in store.pod_security):
        return ""
    violations = ", ".join(_violations(spec))
    return f'violates PodSecurity "{level}:latest": {violations}' if violations else ""


def _violations(spec: Object) -> Iterator[str]:
    shared = [f"{name}=true" for name in ("hostNetwork", "hostPID", "hostIPC") if spec.get(name)]
    if shared:
        yield f"host namespaces ({', '.join(shared)})"
    paths = [f'"{one["name"]}"' for one in spec.get("volumes", ()) if "hostPath" in one]
    if paths:
        yield f"hostPath volumes (volume{'s' if len(paths) > 1 else ''} {', '.join(paths)})"
    containers = [*spec.get("initContainers", ()), *spec.get("containers", ())]
    ports = [
        f'container "{one["name"]}" uses hostPort {port["hostPort"]}' for one in containers for port in one.get("ports", ()) if port.get("hostPort")
    ]
    if ports:
        yield f"hostPort ({', '.join(ports)})"
    privileged = [f'"{one["name"]}"' for one in containers if one.get("securityContext", {}).get("privileged")]
    if privileged:
        yield f"privileged (container{'s' if len(privileged) > 1 else ''} {', '.join(privileged)} must not set securityContext.privileged=true)"


# ---- quotas ----
# ResourceQuota at admission: refuses a Pod beyond `status.hard`, also in a dry run.
# As on the real server, the limit is in the quota's *status*. The old limit stays valid until the quota controller has copied a change of `spec.hard`
# (7-15 ms, measured), and a quota without a status limits nothing.

#: Kinds that a quota can also name without `count/`.
_ALIASES = frozenset({"Pod", "Service", "Secret", "ConfigMap", "PersistentVolumeClaim", "ResourceQuota"})
#: Kinds that no quota counts (kubernetes pkg/quota/v1/install/registry.go:43).
_IGNORED = frozenset({"Event"})


def count_objects(store: Store, cluster: str, kind: str, quota: Object) -> int:
    """The number of objects that count. Terminating Pods do, ended ones do not."""
    objects = store.list(cluster, kind, quota["metadata"]["namespace"])
    if kind == "Pod":
        objects = [pod for pod in objects if not has_ended(pod)]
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
        if over := [name for name in limited if count + 1 > amount(hard[name])]:
            requested, used = (",".join(f"{name}={number}" for name in over) for number in (1, count))
            limits = ",".join(f"{name}={hard[name]}" for name in over)
            return f"exceeded quota: {quota['metadata']['name']}, requested: {requested}, used: {used}, limited: {limits}"
    return ""


def admit(store: Store, cluster: str, kind: str, obj: Object) -> None:
    """Raises the 403 of Pod Security, of a policy or of a quota, in the server's order."""
    name = obj["metadata"]["name"]
    if kind == "Pod" and (reason := pod_refusal(store, cluster, obj["metadata"]["namespace"], obj["spec"])):
        raise forbidden(KINDS[kind], name, reason)
    if kind == "Pod" and (reason := policy_refusal(store, cluster, obj)):
        raise forbidden(KINDS[kind], name, reason, [{"message": reason}])
    if reason := quota_refusal(store, cluster, kind, obj):
        raise forbidden(KINDS[kind], name, reason)


# ---- Pods of controllers ----
# What the API server says to a Pod that a controller creates: Pod security, admission policies and quotas, in the server's order.


def refusal(world: Simulation, cluster: str, pod: Object) -> str:
    """Why the server refuses a new Pod; "" if it accepts it."""
    return pod_refusal(world.store, cluster, pod["metadata"]["namespace"], pod["spec"]) or start_refusal(world, cluster, pod)


def start_refusal(world: Simulation, cluster: str, pod: Object) -> str:
    """The same without Pod security."""
    return policy_refusal(world.store, cluster, pod) or quota_refusal(world.store, cluster, "Pod", pod)


def next_pod(workload: Object) -> Object:
    """The Pod that a workload would create, with the owner that it would have, and without a name."""
    kind, name, spec = workload["kind"], workload["metadata"]["name"], workload["spec"]
    template = (spec["jobTemplate"]["spec"] if kind == "CronJob" else spec)["template"]
    owner_kind, owner_name = {"Deployment": ("ReplicaSet", f"{name}-5d4f8b7c9"), "CronJob": ("Job", f"{name}-29000000")}.get(kind, (kind, name))
    owners = [{"kind": owner_kind, "name": owner_name, "controller": True}]
    metadata = {**template.get("metadata", {}), "namespace": workload["metadata"]["namespace"], "ownerReferences": owners}
    return {"metadata": metadata, "spec": template["spec"]}


# ---- eviction ----
# POST pods/X/eviction: a DELETE that respects PodDisruptionBudgets.

_BLOCKED = "Cannot evict pod as it would violate the pod's disruption budget."
_TWO_BUDGETS = "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support."


def refuse_eviction(store: Store, cluster: str, pod: Object, *, dry: bool) -> None:
    """Raises 429 or 500 if a budget forbids the eviction. Otherwise counts it in the budget, before the Pod is deleted."""
    metadata = pod["metadata"]
    if (pod.get("status") or {}).get("phase", "Pending") in ("Pending", "Succeeded", "Failed") or metadata.get("deletionTimestamp"):
        return
    budgets = [item for item in store.list(cluster, "PodDisruptionBudget", metadata["namespace"]) if label_matcher(item["spec"].get("selector"))(pod)]
    if not budgets:
        return
    if len(budgets) > 1:
        raise Refused(500, "", _TWO_BUDGETS)
    (budget,) = budgets
    name, status = budget["metadata"]["name"], budget.get("status") or {}
    healthy, desired = status.get("currentHealthy", 0), status.get("desiredHealthy", 0)
    if not is_ready(pod):
        always = budget["spec"].get("unhealthyPodEvictionPolicy") == "AlwaysAllow"
        if always or (healthy >= desired > 0):
            return
    if budget["metadata"].get("generation", 0) > status.get("observedGeneration", 0):  # checked after Pods that are not ready (measured)
        raise _blocked(f"The disruption budget {name} is still being processed by the server.", retry=10)
    if status.get("disruptionsAllowed", 0) <= 0:
        raise _blocked(f"The disruption budget {name} needs {desired} healthy pods and has {healthy} currently")
    if not dry:
        disrupted = {**(status.get("disruptedPods") or {}), metadata["name"]: timestamp(store.clock.now)}
        remaining = status["disruptionsAllowed"] - 1
        conditions = _disruption_condition(status, allowed=remaining > 0, now=timestamp(store.clock.now))
        new_status = {**status, "disruptionsAllowed": remaining, "disruptedPods": disrupted, "conditions": conditions}
        store.replace(cluster, "PodDisruptionBudget", {**budget, "status": new_status}, Writer("eviction"))


def _disruption_condition(status: Object, *, allowed: bool, now: str) -> list[Object]:
    """The budget's condition: whether another eviction is allowed."""
    other_conditions = [item for item in status.get("conditions") or () if item["type"] != "DisruptionAllowed"]
    condition = {"type": "DisruptionAllowed", "status": str(allowed), "reason": "SufficientPods" if allowed else "InsufficientPods", "message": ""}
    return [*other_conditions, {**condition, "observedGeneration": status.get("observedGeneration", 0), "lastTransitionTime": now}]


def mark_evicted(store: Store, cluster: str, pod: Object) -> None:
    """Adds a condition to the Pod that says that it was evicted."""
    status = pod.get("status") or {}
    conditions = status.get("conditions") or []
    if any(condition["type"] == "DisruptionTarget" and condition["status"] == "True" for condition in conditions):
        return
    reason = {"reason": "EvictionByEvictionAPI", "message": "Eviction API: evicting"}
    new_conditions = [*conditions, {"type": "DisruptionTarget", "status": "True", "lastTransitionTime": timestamp(store.clock.now), **reason}]
    store.replace(cluster, "Pod", {**pod, "status": {**status, "conditions": new_conditions}}, Writer("eviction"))


def _blocked(message: str, retry: int = 0) -> Refused:
    details: dict[str, Any] = {"causes": [{"reason": "DisruptionBudget", "message": message}]}
    if retry:
        details["retryAfterSeconds"] = retry
    return Refused(429, "TooManyRequests", _BLOCKED, details, {"Retry-After": str(retry)} if retry else None)
