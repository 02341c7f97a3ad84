"""Selectors mean what they mean to Kubernetes."""

import pytest

from portkey_migrate.core.cluster.drained_pods import budgets_of
from portkey_migrate.inspection.nodes.placement import is_selected

LABELLED = {"metadata": {"name": "metal0", "namespace": "web", "labels": {"cores": "8", "disk": "ssd"}}}


def requiring(key, operator, *values, part="matchExpressions"):
    return {part: [{"key": key, "operator": operator, "values": list(values)}]}


@pytest.mark.parametrize(
    ("selector", "selects"),
    [
        (None, False),
        ({}, True),
        ({"matchLabels": {"disk": "hdd"}, **requiring("cores", "Exists")}, False),
        (requiring("disk", "In", "ssd"), True),
        (requiring("gpu", "NotIn", "intel"), True),
        (requiring("gpu", "DoesNotExist"), True),
        (requiring("gpu", "Unknown"), False),
        (requiring("cores", "Gt", "4"), False),
    ],
)
def test_label_selector_selects_a_pod(selector, selects):
    assert bool(budgets_of(LABELLED, [{"metadata": {"namespace": "web"}, "spec": {"selector": selector}}])) == selects


@pytest.mark.parametrize(
    ("terms", "selects"),
    [
        (None, True),
        ([], False),
        ([{}], False),
        ([requiring("gpu", "Unknown")], False),
        ([requiring("gpu", "Unknown"), requiring("disk", "Exists")], True),
        ([requiring("cores", "Gt", "4")], True),
        ([requiring("cores", "Gt", "8")], False),
        ([requiring("cores", "Lt", "16")], True),
        ([requiring("gpu", "Lt", "1")], False),
        ([requiring("disk", "Gt", "1")], False),
        ([requiring("metadata.name", "In", "metal0", part="matchFields")], True),
        ([requiring("disk", "Exists") | requiring("metadata.name", "NotIn", "metal0", part="matchFields")], False),
    ],
)
def test_node_terms_select_a_node(terms, selects):
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}}
    assert is_selected({"spec": {} if terms is None else {"affinity": affinity}}, LABELLED) == selects
