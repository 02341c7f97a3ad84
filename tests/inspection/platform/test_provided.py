"""Which task of a plan counts as providing a kind. Before an all-at-once migration, nothing else shows that Talos will serve it."""

from types import SimpleNamespace

import pytest

from portkey_migrate.core.errors import NotServed
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.tasks import Commands
from portkey_migrate.inspection.platform.provided import result_of_refusal, task_for_kind


def with_chart(chart):
    return Task("proxy", "run", commands=Commands((("helm", "install", "proxy", chart),)))


def copying(*copies, method="copy-platform"):
    return Task("copy", method, copies=copies)


@pytest.mark.parametrize(
    ("task", "kind", "counts"),
    [
        (Task("install-traefik", "run"), "Middleware", True),
        (Task("install-traefik-forward-auth", "run"), "Middleware", False),
        (with_chart("charts/traefik"), "Middleware", True),
        (with_chart("charts/traefik-forward-auth"), "Middleware", False),
        (copying("Deployment/auth/traefik-forward-auth"), "Middleware", False),
        (copying("Deployment/web/example-site"), "Oven.ovens.example.org", False),
        (copying("ClusterRole//ovens.ovens.example.org"), "Oven.ovens.example.org", False),
        (copying("CustomResourceDefinition//indices.search.example.org"), "Index.search.example.org", True),
        (copying("CustomResourceDefinition//ovens.ovens.example.org", method="run"), "Oven.ovens.example.org", True),
        (copying("CustomResourceDefinition//trays.ovens.example.org", method="run"), "Oven.ovens.example.org", False),
    ],
)
def test_task_provides_a_kind_by_its_crd_or_by_the_exact_name_of_its_product(task, kind, counts):
    assert task_for_kind([task], kind) == (task.name if counts else "")


@pytest.mark.parametrize(("side", "settler"), [("target", "time"), ("source", None)])
def test_only_a_kind_that_talos_lacks_can_still_come_from_an_unknown_task(side, settler):
    error = NotServed("the cluster does not serve Application")
    error.side = side
    error.kind = "Application"
    result = result_of_refusal(SimpleNamespace(tasks_ahead=[Task("my-platform", "run")]), error)
    assert (result.verdict, result.settled_by) == ("block", settler)
