"""Proposes the `connection-wait` of a plan, from the app that takes longest to stop and start on K3s."""

import math
from collections.abc import Collection, Mapping
from typing import Any

from portkey_migrate.apps.after_start.vault import sealed_servers
from portkey_migrate.apps.workloads.slow_ends import sleep_before_stop
from portkey_migrate.core.cluster.workloads import POSTGRES_CLUSTER
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.relays import DEFAULT_WAIT, LONGEST_WAIT
from portkey_migrate.core.text import as_in_a_plan, duration
from portkey_migrate.core.yaml_writer import entry
from portkey_migrate.data.downtime import ATTACHMENT, PROMOTION, STOP_AND_ROUTE, seconds_to_start
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.apps import FoundApp

#: Seconds for the stop of one workload, which Kubernetes does not record. Home Assistant takes 5 to 10.
_STOP = 10.0
#: For the last copy of the files, and for a start that is slower than the one on K3s.
_MARGIN = 1.5


def connection_wait_lines(home: Home) -> list[str]:
    """The lines for migration.yaml. There are none if no connection will wait for a stopped app."""
    attached = {value_at(attachment, "spec.source.persistentVolumeName") for attachment in home.source.all("VolumeAttachment")}
    restarts = {
        app.name: _seconds_down(home.assignment, app, attached)
        for app in home.apps
        if home.proposals[app.name].method != "stateless" and home.assignment.apps[app.name].of_kind("Service")
    }
    if home.all_at_once or not restarts:
        return []
    slowest = max(restarts, key=restarts.__getitem__)
    wait = min(math.ceil(restarts[slowest] * _MARGIN / DEFAULT_WAIT) * DEFAULT_WAIT, LONGEST_WAIT)
    reason = f"how long a connection waits for a stopped app; {slowest} may need {duration(restarts[slowest])} to stop and start"
    return [entry("connection-wait", as_in_a_plan(wait), reason), ""]


def _seconds_down(assignment: Assignment, app: FoundApp, attached: Collection[str]) -> float:
    """Its workloads restart one after the other, and its volumes attach side by side. `attached`: the PersistentVolumes on nodes of K3s."""
    is_sealed = any(sealed_servers(assignment, app.name))
    restarts = sum(_seconds_to_restart(assignment, workload, is_sealed=is_sealed) for workload in app.workloads)
    attaches = any(value_at(assignment.objects[claim.key], "spec.volumeName") in attached for claim in app.claims)
    return STOP_AND_ROUTE + restarts + (ATTACHMENT if attaches else 0.0)


def _seconds_to_restart(assignment: Assignment, workload: ObjectKey, *, is_sealed: bool) -> float:
    """The stop and the start of a workload. The delays of its probes count too, because a Pod may no longer show how long its start took."""
    if workload.kind == "CronJob":
        return 0.0
    containers = [program.spec for program in assignment.programs_of(workload) if not program.is_init]
    pods = [assignment.objects[key] for key in assignment.index.children.get(workload, ()) if key.kind == "Pod"]
    measured = None if is_sealed else seconds_to_start(pods)  # a sealed app has waited for its owner
    start = max([measured or 0.0, *map(_delay_of_probes, containers)])
    stop = PROMOTION if workload.kind == POSTGRES_CLUSTER else _STOP
    return max(map(sleep_before_stop, containers), default=0) + stop + start


def _delay_of_probes(container: Mapping[str, Any]) -> float:
    return max(float(value_at(container, f"{probe}.initialDelaySeconds") or 0) for probe in ("startupProbe", "readinessProbe"))
