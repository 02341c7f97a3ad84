"""Finds the Traefiks of a cluster that order certificates, and the file of each of their resolvers."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.programs import Entries, Program, running_programs
from portkey_migrate.core.cluster.workloads import OWNERS, pod_spec, wanted_pods
from portkey_migrate.core.model import Ref, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.platform_parts import product_of_image
from portkey_migrate.inspection.network.route_addresses import TRAEFIK
from portkey_migrate.systems.traefik import settings_of

_DEFAULT_FILE = "acme.json"
_SETTING = re.compile(r"(?i)certificatesresolvers\.([^.]+)\.acme(?:\.(.+))?")


class Traefik(NamedTuple):
    """A workload that runs Traefik with at least one resolver."""

    workload: ObjectKey
    container: str
    files: Mapping[str, str]  # by the name of the resolver, in lower case

    @property
    def name(self) -> str:
        return f"{self.workload.namespace}/{self.workload.name}"


def traefiks_among(workloads: Iterable[tuple[ObjectKey, Iterable[Program]]]) -> Iterator[Traefik]:
    for key, programs in workloads:
        for program in programs:
            if program.keeps_running and product_of_image(program.image) == TRAEFIK and (files := _files_of(program)):
                yield Traefik(key, program.name, files)


def traefiks_of(context: Context, side: str) -> list[Traefik]:
    """Those that should run."""
    workloads = []
    for kind in OWNERS:
        for workload in filter(wanted_pods, context.list(side, kind)):
            key = ObjectKey(kind, workload["metadata"]["namespace"], workload["metadata"]["name"])
            workloads.append((key, running_programs(pod_spec(kind, workload), _config_maps(context, side, key.namespace))))
    return list(traefiks_among(workloads))


def _config_maps(context: Context, side: str, namespace: str) -> Entries:
    def entries(kind: str, name: str) -> Mapping[str, str]:
        found = context.get(Ref(side, kind, namespace, name)).object if kind == "ConfigMap" else None
        return value_at(found, "data") or {}

    return entries


def counterpart(traefik: Traefik, resolver: str, on_talos: Sequence[Traefik]) -> Traefik | None:
    """The Traefik of Talos that continues a resolver: that in the same place, that of the same name, or the only one."""
    candidates = [other for other in on_talos if resolver in other.files]
    in_place = [other for other in candidates if other.name == traefik.name]
    namesakes = [other for other in candidates if other.workload.name == traefik.workload.name]
    return next((found[0] for found in (in_place, namesakes, candidates) if len(found) == 1), None)


def _files_of(program: Program) -> dict[str, str]:
    files: dict[str, str] = {}
    for path, value in settings_of(program):
        if found := _SETTING.fullmatch(path):
            resolver = found[1].lower()
            files.setdefault(resolver, _DEFAULT_FILE)
            if (found[2] or "").lower() == "storage":
                files[resolver] = str(value)
    return files
