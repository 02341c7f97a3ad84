"""In any cluster and with any plan, each object has exactly one place."""

import random
import sys
from collections import Counter

import pytest

from portkey_migrate.core.model import Selector
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.deployers import DEPLOYER_KINDS
from tests.support.manifests import assigned, claim, manifest, of_kustomization, proposed, website, workload
from tests.support.random_clusters import NAMES, NAMESPACES, random_cluster


def random_apps(chance):
    def entry():
        namespace, name = chance.choice(NAMESPACES), chance.choice(NAMES)
        selectors = (Selector(namespace), Selector(namespace, {"app": name}), Selector(namespace, names=(name, f"Secret/{name}")))
        return chance.choice(
            ({}, {"members": (name,)}, {"objects_left_behind": (f"Deployment/{namespace}/{name}",)}, *({"select": (found,)} for found in selectors))
        )

    return {name: entry() for name in chance.sample(("media", "wiki", "films", "default", "books"), chance.randint(0, 5))}


def assert_each_object_has_one_place(assignment, manifests):
    keys = [ObjectKey.of(found) for found in manifests]
    categories = ("app", "shared", "platform", "left-behind", "unassigned")
    assert Counter(key for category in categories for key in assignment.keys(category)) == Counter(keys)
    holders = {key: [] for key in keys}
    for app in assignment.apps.values():
        assert set(app.workloads) <= {*app.owned, *app.shared}
        assert {assignment.places[key].assignment for key in app.owned} <= {"app"}
        assert {assignment.places[key].assignment for key in app.shared} <= {"shared"}
        for key in (*app.owned, *app.shared, *app.created):
            holders[key].append(app.name)
    for key, place in assignment.places.items():
        assert bool(place.apps) == (place.assignment in ("app", "shared"))
        assert place.assignment != "app" or len(place.apps) == 1
        if key.kind not in ("Namespace", "PersistentVolume", *DEPLOYER_KINDS):
            assert sorted(holders[key]) == list(place.apps), key
        if key in assignment.index.workloads and len(place.apps) > 1:
            assert all(assignment.apps[name].problems for name in place.apps)


@pytest.mark.parametrize("seed", range(60))
def test_each_object_is_assigned_exactly_once(seed):
    chance = random.Random(seed)  # noqa: S311 (a seed makes a failure repeatable)
    manifests = random_cluster(chance)
    proposal = proposed(manifests)
    assert_each_object_has_one_place(proposal, manifests)
    assert {proposal.places[key].assignment for key in proposal.index.workloads if key.kind != "Pod"} <= {"app", "platform"}
    assert_each_object_has_one_place(assigned(manifests, random_apps(chance), leave_behind={"claims": ("media/films",)}), manifests)
    assert proposed(chance.sample(manifests, len(manifests))).places == proposal.places


def calls_for(apps):
    """The number of function calls for a cluster with so many apps in one namespace. Unlike time, it does not depend on the machine."""
    manifests = [manifest("Kustomization/flux-system/apps"), manifest("Secret/default/mail"), manifest("LimitRange/default/limits")]
    for name in (f"app{number}" for number in range(apps)):
        manifests += website("default", name, claims=[name], secrets=["mail"], **of_kustomization("apps")) + claim("default", name)
        manifests += [workload(f"StatefulSet/default/{name}-db", image="postgres:17"), manifest(f"ConfigMap/default/unused{name}")]
    entries = {f"app{number}": {"select": (Selector("default", {"app": f"app{number}"}),)} for number in range(apps)}
    events = Counter()
    before = sys.getprofile()
    sys.setprofile(lambda *_: events.update(("call",)))
    try:
        assert len(proposed(manifests).apps) == len(assigned(manifests, entries).apps) == apps
    finally:
        sys.setprofile(before)
    return events["call"]


def test_work_grows_in_proportion_to_the_number_of_apps():
    calls_for(10)  # the first call in a process also compiles patterns, whatever the number of apps
    assert calls_for(100) < 11 * calls_for(10)
