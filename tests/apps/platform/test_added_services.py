"""A Service that the owner has added beside an installed app reaches Talos with its node port, or the app is refused before it stops."""

import shlex
from dataclasses import replace

import pytest
import yaml

from portkey_migrate.apps.platform.seed import SeedObject
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Observation, Task
from portkey_migrate.core.model.tasks import COPY_SETTINGS
from portkey_migrate.inspection.objects.object_rules import carried_metadata
from tests.support.manifests import managed_by, service, workload
from tests.support.two_clusters import TwoClusters

WIKI = workload("Deployment/wiki/wiki")
COPY = SeedObject("Service", "wiki", "open")


def opened(number=30787, name="open", **spec):
    return service("wiki", name, **{"type": "NodePort", "selector": {"app": "wiki"}, "ports": [{"port": 80, "nodePort": number}], **spec})


def installed(*on_talos, **app):
    return TwoClusters([WIKI, opened()], on_talos, installed=True, **app)


@pytest.mark.parametrize("number", [30787, 8080])
def test_task_copies_a_service_with_its_node_port(number):
    context = TwoClusters([opened(number)], []).context()
    assert COPY.sent_only(context)["spec.ports"] == [{"port": 80, "nodePort": number}]


def test_task_refuses_a_node_port_that_talos_has_given_away():
    with pytest.raises(Blocked, match="node port 30787 of Service wiki/open belongs to wiki/other on Talos"):
        COPY.desired(Observation(None), TwoClusters([opened()], [opened(name="other")]).context())


def test_load_balancer_does_without_a_node_port_that_is_taken():
    context = TwoClusters([opened(type="LoadBalancer")], [opened(name="other")]).context()
    assert COPY.desired(Observation(None), context)
    assert COPY.sent_only(context)["spec.ports"] == [{"port": 80}]


def test_copy_of_an_exposed_service_does_not_seem_to_be_of_a_helm_release():
    original = managed_by("kubectl-expose", opened())
    original["metadata"]["labels"] = {"app": "wiki", "helm.toolkit.fluxcd.io/name": "wiki"}
    assert carried_metadata(original) == {"metadata.labels.app": "wiki"}


@pytest.mark.parametrize(
    ("tasks", "advice"),
    [
        ({}, "- task: copy-platform-settings"),
        ({"copy-platform-settings": Task("copy-platform-settings", COPY_SETTINGS)}, "add to `copies` of the task copy-platform-settings"),
    ],
)
def test_installed_app_is_refused_while_talos_lacks_its_service(tasks, advice):
    clusters = installed(WIKI)
    clusters.plan = replace(clusters.plan, tasks=tasks)
    result = clusters.check("settings-are-on-target")
    assert (result.verdict, "Talos lacks Service wiki/open" in result.message) == ("block", True)
    assert all(text in result.fix for text in (advice, "- Service/wiki/open", "migrate advance task copy-platform-settings"))


@pytest.mark.parametrize(
    "clusters",
    [lambda: installed(WIKI, opened()), installed, lambda: installed(WIKI, objects_left_behind=("Service/wiki/open",))],
    ids=["is there", "chart is not installed yet", "left behind"],
)
def test_service_is_not_missed(clusters):
    assert clusters().check("settings-are-on-target").verdict == "ok"


def test_installed_app_is_refused_until_it_has_the_node_port_of_k3s():
    result = installed(WIKI, opened(32526)).check("node-ports-are-free")
    assert (result.verdict, result.message) == ("block", "Service wiki/open has node port 30787 on K3s, and 32526 on Talos")
    patch = yaml.safe_load(shlex.split(result.fix.partition(" -p ")[2].replace("\\\n", ""))[0])
    assert patch == [{"op": "replace", "path": "/spec/ports/0/nodePort", "value": 30787}]
    assert installed(WIKI, opened()).check("node-ports-are-free").verdict == "ok"


def test_installed_app_is_refused_if_another_service_has_its_node_port():
    result = installed(WIKI, opened(32526), opened(name="other")).check("node-ports-are-free")
    assert (result.verdict, "belongs to wiki/other" in result.message) == ("block", True)
