"""Each kind of route is taken from its controller, and gets back what it had."""

from copy import deepcopy
from types import SimpleNamespace

import pytest

from portkey_migrate.core.model import Observation, Ref, unflatten
from portkey_migrate.systems.helm import merged
from portkey_migrate.traffic.answers.closed_routes import closing, is_closed, opening

CLASS = "kubernetes.io/ingress.class"


class Route:
    def __init__(self, kind, spec, annotations):
        self.ref = Ref("target", kind, "wiki", "wiki")
        self.manifest = {"metadata": {"annotations": annotations}, "spec": spec}
        self.context = SimpleNamespace(get=lambda _: Observation(self.manifest))

    def change(self, steps_for):
        """Returns the number of steps. As in a merge patch, null deletes a field."""
        steps = steps_for(self.context, [self.ref])
        for step in steps:
            self.manifest = _without_nulls(merged(self.manifest, unflatten(step.fields)))
        return len(steps)


def _without_nulls(value):
    return {key: _without_nulls(inner) for key, inner in value.items() if inner is not None} if isinstance(value, dict) else value


@pytest.mark.parametrize(
    ("kind", "spec", "annotations"),
    [
        ("Ingress", {"ingressClassName": "traefik"}, {}),
        ("Ingress", {}, {CLASS: "nginx"}),
        ("IngressRoute", {"entryPoints": ["websecure"]}, {}),
        ("IngressRoute", {}, {}),
        ("HTTPRoute.gateway.networking.k8s.io", {"parentRefs": [{"name": "front", "sectionName": "https"}]}, {}),
    ],
)
def test_route_is_closed_once_and_opened_as_it_was(kind, spec, annotations):
    route = Route(kind, spec, annotations)
    before = deepcopy(route.manifest)
    assert (route.change(opening), route.change(closing), route.change(closing)) == (0, 1, 0)
    assert is_closed(route.ref, route.manifest)
    assert route.manifest["metadata"]["annotations"]["kustomize.toolkit.fluxcd.io/reconcile"] == "disabled"
    assert route.manifest["metadata"]["annotations"].get(CLASS) != "nginx"
    assert (route.change(opening), route.manifest) == (1, before)


def test_class_that_the_owner_has_set_since_stays():
    route = Route("Ingress", {"ingressClassName": "nginx"}, {})
    route.change(closing)
    route.manifest["spec"]["ingressClassName"] = "traefik"
    route.change(opening)
    assert route.manifest == {"metadata": {"annotations": {}}, "spec": {"ingressClassName": "traefik"}}
