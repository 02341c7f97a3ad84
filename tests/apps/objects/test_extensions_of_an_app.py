"""The API server of Talos calls an app only while it runs there, and an app's silent API holds no other app up."""

from dataclasses import replace

import pytest

from portkey_migrate.apps.gitops.argocd.engine import ArgoCd
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.items import Undo
from portkey_migrate.inspection.assignment.reading import require_all_kinds
from portkey_migrate.moves.inventory import read_inventory
from portkey_migrate.moves.recipes import all_at_once, stateless, stop_and_start
from tests.support.fake_cluster import all_objects
from tests.support.manifests import plan
from tests.support.speedtest import APP, make_object

API = "APIService//v1.speed.example"
WEBHOOK = "ValidatingWebhookConfiguration//hook"


def context_with_extensions(clusters, service="speedtest"):
    client = {"service": {"namespace": "speedtest", "name": service}}
    webhook = {"name": "time.example", "clientConfig": client, "rules": [{"apiGroups": [""], "operations": ["*"], "resources": ["configmaps"]}]}
    clusters.source.put(make_object("APIService", "v1.speed.example", "", spec=client))
    clusters.source.put(make_object("ValidatingWebhookConfiguration", "hook", "", webhooks=[webhook]))
    context = clusters.context()
    with_app = plan({"speedtest": {}})
    context.plan = replace(with_app, target=replace(with_app.target, products={"gitops": "none"}))
    return context


@pytest.mark.parametrize("recipe", [stateless, stop_and_start, all_at_once])
@pytest.mark.parametrize("name", [API, WEBHOOK])
def test_extension_is_created_after_the_start(clusters, recipe, name):
    inventory = read_inventory(APP, context_with_extensions(clusters), "none")
    states = {state: [item.name for item in items] for state, items in recipe.forward(APP, inventory).items()}
    step = f"object:target/{name}"
    assert [(state, names.count(step)) for state, names in states.items() if step in names] == [("started", 1)]
    assert not any(later.startswith("scale") for later in states["started"][states["started"].index(step) :])


@pytest.mark.parametrize("recipe", [stateless, stop_and_start])
def test_rollback_deletes_an_extension_unless_the_move_has_recorded_it_with_the_other_objects(clusters, recipe):
    inventory = read_inventory(APP, context_with_extensions(clusters), "none")

    def undone_in(inventory):
        states = recipe.back(APP, inventory).items()
        return [state for state, items in states for item in items if isinstance(item, Undo) and item.step.name == f"object:target/{WEBHOOK}"]

    assert (undone_in(inventory), undone_in(replace(inventory, extensions=()))) == (["prepared"], ["planned"])


def test_argo_cd_syncs_the_extensions_apart_from_the_other_objects(clusters):
    service = {"kind": "Service", "namespace": "speedtest", "name": "speedtest"}
    api = {"group": "apiregistration.k8s.io", "kind": "APIService", "name": "v1.speed.example"}
    clusters.target.objects["Application", "argocd", "speedtest"]["status"]["resources"] = [service, api]
    clusters.inventory = replace(clusters.inventory, extensions=(API,))
    engine = ArgoCd("target")
    steps = [*engine.create_app(clusters.inventory), *engine.create_extensions(clusters.inventory)]
    assert [step.sent_only(clusters.context())["resources"] for step in steps] == [[service], [api]]
    assert engine.create_extensions(replace(clusters.inventory, extensions=())) == []


def test_silent_api_blocks_only_if_no_app_serves_it(clusters):
    clusters.source.all_objects = lambda _: all_objects(clusters.source.objects.values(), {"*.speed.example": "it does not answer"})
    require_all_kinds(context_with_extensions(clusters))
    with pytest.raises(Blocked, match=r"does not list \*\.speed\.example"):
        require_all_kinds(context_with_extensions(clusters, service="other"))
