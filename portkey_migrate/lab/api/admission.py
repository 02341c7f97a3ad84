"""ValidatingAdmissionPolicies for new Pods: the lab evaluates what a policy and its binding say.

Reproduces facts/kubernetes#admission-policies and facts/simplifications#kubernetes-api.
"""

from __future__ import annotations

from portkey_migrate.lab.api.cel import CelError, evaluate
from portkey_migrate.lab.api.message import forbidden
from portkey_migrate.lab.api.selectors import label_matcher
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import Object, Store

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


def refuse_by_policy(store: Store, cluster: str, pod: Object) -> None:
    """Raises the 403 of a validation with the reason `Forbidden`."""
    if refusal := policy_refusal(store, cluster, pod):
        raise forbidden(KINDS["Pod"], pod["metadata"].get("name", ""), refusal, [{"message": refusal}])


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
