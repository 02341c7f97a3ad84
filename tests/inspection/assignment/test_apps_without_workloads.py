"""Routes and Services that lead to other computers are apps without workloads."""

from dataclasses import replace

import pytest

from portkey_migrate.commands.session.init import _planned_apps
from portkey_migrate.core.model import Selector
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.assignment import assign
from tests.support.homes import answer, context_of, home_with_objects, load, write
from tests.support.manifests import assigned, ingress, manifest, place_of, proposed, service, website
from tests.support.other_computers import external_service

NAS = [*external_service("nas", "nas"), ingress("nas", "nas")]
NODE = manifest("Node//box", status={"addresses": [{"type": "InternalIP", "address": "192.0.2.10"}]})


def without_workloads(*objects):
    return {name: [*map(str, app.named)] for name, app in proposed(objects).apps.items() if not app.workloads}


def alias(namespace):
    return manifest(f"Service/{namespace}/printer", {"type": "ExternalName", "externalName": "printer.example"})


def application(name, *objects):
    keys = map(ObjectKey.of, objects)
    return manifest(f"Application/argocd/{name}", {}, status={"resources": [key._asdict() for key in keys]})


@pytest.mark.parametrize("all_at_once", [False, True])
def test_plan_of_init_carries_the_route_before_the_other_apps(tmp_path, all_at_once):
    home = replace(home_with_objects([NODE, *NAS, *website("blog", "blog")]), all_at_once=all_at_once)
    answer(write(home, tmp_path))
    plan = load(tmp_path)
    assert [subject for subject in plan.subjects() if subject.startswith("app/")] == ["app/nas", "app/blog"]
    assert assign(home.source.cluster, plan).keys("unassigned") == []
    assert _planned_apps(home, tmp_path) == ({"nas", "blog"}, set())
    inventory = context_of(home, plan, "nas").inventory
    assert inventory.objects == ("Service/nas/nas", "Endpoints/nas/nas", "Ingress/nas/nas")
    assert [(host.path, host.is_external) for host in inventory.hosts] == [("/", True)]


def test_service_stays_with_the_apps_beside_it():
    assignment = proposed([*website("music", "music"), *external_service("music", "nas"), ingress("music", "nas")])
    assert place_of(assignment, "Service/music/nas") == ("shared", "music", "nas")


def test_route_in_select_of_another_app_brings_its_service():
    select = (Selector("blog"), Selector("nas", names=("Ingress/nas",)))
    assert place_of(assigned([*NAS, *website("blog", "blog")], {"blog": {"select": select}}), "Service/nas/nas") == ("app", "blog")


def test_route_that_is_left_behind_needs_no_app_for_its_service():
    assert assigned(NAS, {}, leave_behind={"objects": ["Ingress/nas/nas"]}).missing_apps() == {}


def test_service_without_a_route_is_carried():
    assert without_workloads(alias("lan")) == {"printer": ["Service/lan/printer"]}


def test_redirect_is_carried():
    rule = {"match": "Host(`old.example`)", "services": [{"kind": "TraefikService", "name": "noop@internal"}]}
    assert without_workloads(manifest("IngressRoute/lan/old", {"routes": [rule]})) == {"old": ["IngressRoute/lan/old"]}


def test_service_beside_the_platform_is_carried_if_an_app_names_it():
    assert without_workloads(alias("kube-system"), *website("blog", "blog")) == {}
    caller = website("blog", "blog", env=["http://printer.kube-system.svc"])
    assert without_workloads(alias("kube-system"), *caller) == {"printer": ["Service/kube-system/printer"]}


def test_route_whose_workload_is_gone_is_no_app():
    objects = [service("old", "old"), ingress("old", "old")]
    assert without_workloads(*objects) == {}
    app = assigned(objects, {"old": {"select": (Selector("old", names=("Ingress/old",)),)}}).apps["old"]
    assert [problem.what for problem in app.problems] == ["`select` names no workload"]


def test_addresses_of_pods_are_no_other_computer():
    assert without_workloads(*external_service("db", "primary", targetRef={"kind": "Pod", "name": "db-0"})) == {}


def test_name_of_another_app_is_not_taken():
    assert [*without_workloads(*NAS, *website("default", "nas"))] == ["external-nas"]


def test_app_gets_only_an_application_that_deploys_nothing_else():
    blog = website("blog", "blog")
    assert [key.name for key in proposed([*NAS, *blog, application("lan", *NAS)]).apps["nas"].deployed_by] == ["lan"]
    assert proposed([*NAS, *blog, application("all", *NAS, *blog)]).apps["nas"].deployed_by == ()
