"""The steps that close a route on Talos, and open it again (docs/reference/traffic.md#a-route-without-its-login).

A closed route names a class, an entry point or a Gateway that does not exist. Its own annotation has the former values, so neither step has an undo.
"""

import json
from collections.abc import Iterable, Mapping
from typing import Any

from portkey_migrate.apps.volsync import NOT_RECONCILED
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Fields, Ref, value_at
from portkey_migrate.core.model.changes import annotation_path
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.network.routes import GATEWAY_API, GATEWAY_ROUTES
from portkey_migrate.traffic.refresh.steps import Update

_FORMER_VALUES = annotation_path("portkey-migrate.io/closed")
_NOWHERE = "closed-by-portkey-migrate"
_CLASS_AS_ANNOTATION = annotation_path("kubernetes.io/ingress.class")


class CloseRoute(Update):
    """Takes a route from its controller."""

    kind = "close-route"
    title = Title("Close the route on Talos")


class OpenRoute(Update):
    """Gives a closed route back to its controller."""

    kind = "open-route"
    title = Title("Open the route on Talos")


def closing(context: Context, routes: Iterable[Ref]) -> list[CloseRoute]:
    """For those of the routes that exist and are open."""
    steps = []
    for ref in routes:
        route = context.get(ref).object
        if route is not None and not is_closed(ref, route):
            closed = {**_closed_values(ref, route), **NOT_RECONCILED}  # Flux would open it again
            former = {path: value_at(route, path) for path in closed}
            steps.append(CloseRoute(ref, {**closed, _FORMER_VALUES: json.dumps(former)}))
    return steps


def opening(context: Context, routes: Iterable[Ref]) -> list[OpenRoute]:
    """For those of the routes that were closed. A value that the owner has set since then stays."""
    steps = []
    for ref in routes:
        route = context.get(ref).object
        if route is not None and was_closed(route):
            former = _former_values(route)
            closed = {**_closed_values(ref, route), **{path: value for path, value in NOT_RECONCILED.items() if path in former}}
            still_closed = (path for path, value in closed.items() if value_at(route, path) == value)
            steps.append(OpenRoute(ref, {**{path: former.get(path) for path in still_closed}, _FORMER_VALUES: None}))
    return steps


def was_closed(route: Mapping[str, Any]) -> bool:
    """Whether `migrate` has closed a route and not opened it since. Its owner can have done so."""
    return bool(value_at(route, _FORMER_VALUES))


def is_closed(ref: Ref, route: Mapping[str, Any]) -> bool:
    return all(value_at(route, path) == value for path, value in _closed_values(ref, route).items())


def _former_values(route: Mapping[str, Any]) -> Mapping[str, Any]:
    """Whoever can change the route can also change this annotation."""
    try:
        values = json.loads(value_at(route, _FORMER_VALUES))
    except ValueError:
        return {}
    return values if isinstance(values, dict) else {}


def _closed_values(ref: Ref, route: Mapping[str, Any]) -> Fields:
    if ref.kind == "Ingress":
        return {"spec.ingressClassName": _NOWHERE, **({_CLASS_AS_ANNOTATION: _NOWHERE} if value_at(route, _CLASS_AS_ANNOTATION) else {})}
    if ref.kind in GATEWAY_ROUTES:
        return {"spec.parentRefs": [{"group": GATEWAY_API, "kind": "Gateway", "name": _NOWHERE}]}
    return {"spec.entryPoints": [_NOWHERE]}
