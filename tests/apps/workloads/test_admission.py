"""What the clusters make of a Pod, and what the Pods of `migrate` add when a namespace refuses them."""

from types import SimpleNamespace

import pytest

from portkey_migrate.apps.workloads.admission import differences_by_admission, node_selectors_match
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.own_pods import OF_A_HELPER, with_demanded_resources
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import App, Observation
from tests.support.inventories import make_inventory
from tests.support.journals import EMPTY_PLAN

PLAIN = {"containers": [{"name": "web"}]}
LIMITED = {"containers": [{"name": "web", "resources": {"limits": {"memory": "64Mi"}}}]}
WITH_SIDECAR = {"containers": [{"name": "web"}, {"name": "mesh", "resources": {"limits": {"cpu": "1"}}}]}
WITH_LOGIN = {**PLAIN, "imagePullSecrets": [{"name": "login"}]}


@pytest.mark.parametrize(
    ("on_k3s", "on_talos", "first"),
    [
        (PLAIN, LIMITED, "memory limit of web: none on K3s, 64Mi on Talos"),
        (LIMITED, PLAIN, "memory limit of web: 64Mi on K3s, none on Talos"),
        (WITH_LOGIN, PLAIN, "registry login login: present on K3s, none on Talos"),
        (WITH_SIDECAR, PLAIN, "container mesh: present on K3s, none on Talos"),
        ({**PLAIN, "priority": 1000}, {**PLAIN, "priority": 5}, "priority: 1000 on K3s, 5 on Talos"),
    ],
)
def test_pods_of_one_template_must_not_differ(on_k3s, on_talos, first):
    assert next(differences_by_admission((PLAIN, PLAIN), (on_k3s, on_talos))) == first


@pytest.mark.parametrize("on_talos", [WITH_LOGIN, WITH_SIDECAR, {**PLAIN, "priority": 0}])
def test_talos_may_add_a_login_or_a_container(on_talos):
    assert list(differences_by_admission((PLAIN, PLAIN), (PLAIN, on_talos))) == []


def test_limit_that_the_owner_states_for_talos_is_no_difference():
    assert list(differences_by_admission((PLAIN, LIMITED), (PLAIN, LIMITED))) == []


@pytest.mark.parametrize(
    ("refusal", "demanded"),
    [
        ("failed quota: share: must specify limits.cpu for: web; requests.memory for: web", ["cpu", "memory"]),
        ("failed quota: share: must specify memory for: web", ["memory"]),
        ("maximum memory usage per Pod is 1Gi.  No limit is specified", ["memory"]),
    ],
)
def test_helper_states_only_what_is_demanded_and_only_once(refusal, demanded):
    containers = with_demanded_resources(PLAIN["containers"], refusal, OF_A_HELPER)
    assert {part: list(values) for part, values in containers[0]["resources"].items()} == {"requests": demanded, "limits": demanded}
    assert with_demanded_resources(containers, refusal, OF_A_HELPER) is None


def test_full_quota_demands_nothing():
    refusal = "exceeded quota: share, requested: limits.cpu=1,limits.memory=1Gi"
    assert with_demanded_resources(PLAIN["containers"], refusal, OF_A_HELPER) is None


def on_node(name):
    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [name]}]}
    return {"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}}


@pytest.mark.parametrize(
    ("demand", "verdict"),
    [
        ({"nodeSelector": {"kubernetes.io/hostname": "attic"}}, "block"),
        ({"nodeName": "attic"}, "block"),
        (on_node("attic"), "block"),
        (on_node("cellar"), "ok"),
        ({"nodeSelector": {"feature.node.kubernetes.io/usb-ff_10c4_ea60.present": "true"}}, "warn"),
    ],
)
def test_question_about_a_device_excuses_only_the_label_of_a_device(demand, verdict):
    node = {"metadata": {"name": "cellar", "labels": {"kubernetes.io/hostname": "cellar"}}}
    source = SimpleNamespace(read=lambda _: Observation({"spec": {"template": {"spec": {**PLAIN, **demand}}}}))
    target = SimpleNamespace(read=lambda _: Observation(None), list=lambda *_: ([node], ""), kubectl=lambda: ("kubectl", "--context", "home"))
    app = App("shop", "copy", (), 60.0, 0.0, while_stopped={"talos": "Is its device connected?"})
    context = Context(
        "app/shop",
        "",
        None,
        {"source": source, "target": target},
        None,
        None,
        app,
        plan=EMPTY_PLAN,
        migration=NothingBegun(),
        inventory=make_inventory("shop"),
    )
    assert node_selectors_match(context).verdict == verdict
