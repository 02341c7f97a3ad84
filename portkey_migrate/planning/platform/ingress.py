"""Whether Talos gets the certificates that Traefik has ordered, and what its ingress will lack."""

from collections.abc import Iterator

from portkey_migrate.core.cluster.workloads import OWNERS
from portkey_migrate.inspection.assignment.objects import CLAIM, ObjectIndex
from portkey_migrate.inspection.nodes.machine_data import Data
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.platform import charts, copied, talos_pools
from portkey_migrate.traffic.acme.resolvers import Traefik, counterpart, traefiks_among


def _traefiks(index: ObjectIndex) -> list[Traefik]:
    return list(traefiks_among((key, index.programs_of(key)) for key in index.of_kind(*OWNERS)))


def _is_continued(traefik: Traefik, home: Home) -> bool:
    """Whether the plan copies it, or Talos has its resolvers already."""
    if traefik.workload in copied.fates(home).to_copy:
        return True
    on_talos = _traefiks(ObjectIndex(home.on_talos.cluster))
    return all(counterpart(traefik, resolver, on_talos) for resolver in traefik.files)


def carries_certificates(home: Home) -> bool:
    found = _traefiks(home.assignment.index)
    return bool(found) and all(_is_continued(traefik, home) for traefik in found)


def data_with_copied_certificates(home: Home) -> list[Data]:
    """The volumes of each Traefik whose certificates the plan copies."""
    found: list[Data] = []
    for traefik in _traefiks(home.assignment.index) if carries_certificates(home) else ():
        workload = traefik.workload
        claims = [f"{key.namespace}/{key.name}" for key in home.assignment.companions_of(workload) if key.kind == CLAIM]
        user = f"{workload.kind} {workload.namespace}/{workload.name}"
        found += (data for data in home.data_without_app if data.name in claims or data.user == user)
    return found


def doubts(home: Home) -> Iterator[str]:
    for traefik in _traefiks(home.assignment.index):
        if not _is_continued(traefik, home):
            yield (
                f"Talos lacks the certificate resolvers of {traefik.name} ({', '.join(traefik.files)}), so its routes get no certificates there. "
                "Give them to a Traefik on Talos, and add the task `copy-traefik-certificates` before the first app."
            )
    if home.converts_machines or any(release.component.name == "metallb" for release in charts.releases(home)):
        yield from talos_pools.doubts(home)
