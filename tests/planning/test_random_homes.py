"""Whatever runs on K3s, `migrate init` writes a valid plan that selects exactly what it has proposed."""

import random

import pytest
import yaml

from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.inspection.assignment.assignment import assign
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.contents import Contents
from tests.planning.test_cases import CASES
from tests.support.homes import answer, write
from tests.support.manifests import ingress, service, website
from tests.support.random_clusters import random_cluster


def assert_plan_gives_the_proposal(manifests, folder, *, all_at_once=False):
    objects = ClusterObjects.from_manifests([*yaml.safe_load_all((CASES / "_nodes.yaml").read_text()), *manifests])
    home = Home("home", "UTC", Contents.of(objects), all_at_once=all_at_once)
    answer(write(home, folder))
    planned = assign(objects, load_plan(folder))
    assert planned.places == home.assignment.places
    assert [problem for app in planned.apps.values() for problem in app.problems] == []


@pytest.mark.parametrize("seed", range(20))
def test_plan_for_a_random_cluster(seed, tmp_path):
    manifests = random_cluster(random.Random(seed))  # noqa: S311 (a seed makes a failure repeatable)
    assert_plan_gives_the_proposal(manifests, tmp_path, all_at_once=seed % 4 == 0)


@pytest.mark.parametrize("all_at_once", [False, True])
def test_plan_for_a_cluster_without_apps(all_at_once, tmp_path):
    assert_plan_gives_the_proposal([], tmp_path, all_at_once=all_at_once)


@pytest.mark.parametrize("name", ["one-time-secret", "2048", "no", "files.example.org", "a" * 63])
def test_plan_for_an_app_with_an_awkward_name(name, tmp_path):
    manifests = website("default", name)
    manifests[0]["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] = {"httpGet": {"path": "health", "port": 80}}
    wildcard = ingress("default", "any", name)
    wildcard["spec"]["rules"][0]["host"] = "*.example"
    second_host = [service("default", "mail", selector={"app": name}, ports=[{"port": 80, "targetPort": 81}]), ingress("default", "mail")]
    assert_plan_gives_the_proposal([*manifests, wildcard, *second_host], tmp_path)
