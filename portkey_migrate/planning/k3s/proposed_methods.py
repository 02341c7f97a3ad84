"""Proposes the method of each app for `migrate init`, with the reason. The volume with the weakest guarantee decides."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any, NamedTuple

from portkey_migrate.apps.workloads.members import replicated_claims
from portkey_migrate.core.cluster.workloads import POSTGRES_CLUSTER
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.ways import COPY, REBIND
from portkey_migrate.core.text import listed
from portkey_migrate.data.databases.servers import engine_of
from portkey_migrate.data.discovery import volume_of
from portkey_migrate.inspection.assignment.assignment import AssignedApp, Assignment
from portkey_migrate.inspection.assignment.objects import CLAIM, Object, ObjectMeta
from portkey_migrate.inspection.nodes.devices import has_portable_device
from portkey_migrate.inspection.nodes.k3s_servers import address_of
from portkey_migrate.inspection.nodes.machine_data import data_folders, only_node, single_files
from portkey_migrate.inspection.storage.nfs import overlap, share_of, shares_of_pod
from portkey_migrate.inspection.storage.ways import Ways, storage_of
from portkey_migrate.inspection.workloads.single_programs import SINGLE, why_single

_SINGLE_KINDS = {"Alertmanager": SINGLE["alertmanager"], "AutoscalingRunnerSet": SINGLE["actions-runner"]}


class Proposal(NamedTuple):
    method: str
    reason: str  # a comment in the plan; "": the method explains itself
    tell: str
    settings: Mapping[str, Any]  # further keys of the app's entry: `soak`, `volumes`, `databases` and `concurrent-shares`
    uncopied_folders: tuple[str, ...]  # of its nodes, which cannot be copied: those of a DaemonSet, and single files
    databases: tuple[str, ...]  # their engines


def propose_methods(assignment: Assignment, target_drivers: Collection[str] | None = None) -> dict[str, Proposal]:
    """A proposal for each app. `target_drivers`: the provisioners of the StorageClasses on Talos; None if Talos does not exist yet."""
    proposer = _Proposer(assignment, target_drivers)
    return {name: proposer.propose(app) if app.workloads else _without_workloads(app, assignment) for name, app in assignment.apps.items()}


def _without_workloads(app: AssignedApp, assignment: Assignment) -> Proposal:
    """Nothing of such an app stops on K3s, so a soak would show nothing."""
    destinations = {*assignment.external.destinations(service) for service in app.of_kind("Service")}
    nodes = [ObjectMeta(node).name for node in assignment.index.list("source", "Node") if destinations & {ObjectMeta(node).name, address_of(node)}]
    if nodes:
        reason = f"no workload; it points to the node {listed(nodes)}. A program outside K3s stops when its node is converted to Talos"
        return Proposal("stateless", reason, "", {"soak": "0s"}, (), ())
    reason = f"no workload; both clusters point to {listed(sorted(destinations))}" if destinations else "no workload; both clusters serve it"
    return Proposal("stateless", reason, "No downtime.", {"soak": "0s"}, (), ())


class _Proposer:
    def __init__(self, assignment: Assignment, target_drivers: Collection[str] | None) -> None:
        self._assignment, self._target_drivers, self._ways = assignment, target_drivers, Ways(assignment.index)
        self._written = {workload: set(self._written_shares(workload)) for workload in assignment.index.workloads}
        self._writers = grouped((share, workload) for workload, shares in self._written.items() for share in shares)

    def propose(self, app: AssignedApp) -> Proposal:
        replicated, has_cluster = replicated_claims(app.workloads, self._assignment), any(key.kind == POSTGRES_CLUSTER for key in app.workloads)
        volumes = {f"{claim.namespace}/{claim.name}": volume_of(self._assignment, claim) for claim in app.claims if claim not in replicated}
        ways = {claim: self._way(volume) for claim, volume in volumes.items()}
        copied = [volume for claim, volume in volumes.items() if ways[claim] == COPY]
        rebound = {claim: way for claim, way in ways.items() if way == REBIND}
        folders, uncopied_folders = self._folders(app)
        shares = {share for workload in app.workloads for share in self._written.get(workload, ())}
        databases = self._databases(app)
        separated = [claim for claim, volume in volumes.items() if self._overlaps_own_claims(volume, app)]
        corrected = {**rebound, **dict.fromkeys(separated, COPY)}
        settings: dict[str, Any] = {"volumes": corrected} if corrected and (copied or folders or has_cluster) else {}
        if concurrent := sorted(share for share in shares - set(map(share_of, copied)) if self._has_other_writers(share, app)):
            settings["concurrent-shares"] = concurrent
        if sidecars := dict(self._sidecar_databases(app)):
            settings["databases"] = sidecars
        down = f"{app.name.replace('-', ' ').capitalize()} will be unavailable for"
        if copied or folders:
            warning = ". The PVCs with `copy` below have files in common, and get separate copies" if separated else ""
            choice = "copy", self._why_copied(copied, folders) + warning, f"{down} a few minutes."
        elif has_cluster:
            choice = "copy", "CloudNativePG replicates its database", f"{down} a few minutes."
        elif (volumes or shares) and databases:
            choice = "database", f"has a database ({', '.join(databases)})", f"{down} about 10 minutes."
        elif rebound:
            choice = "handover", "", f"{down} about 3 minutes."
        elif volumes or shares:
            choice = "shared", "its files are on a share, which both clusters can mount", f"{down} about 5 minutes."
        elif why := self._why_single(app):
            choice = "singleton", why, ""
        else:
            choice = "stateless", "", "No downtime."
        return Proposal(*choice, settings, uncopied_folders, databases)

    def _way(self, volume: Object) -> str:
        """A share is mounted again even if Talos lacks its driver: preflight asks for the driver, instead of a copy that nobody has asked for."""
        way = self._ways.best(volume)
        lacks_driver = self._target_drivers is not None and value_at(volume, "spec.csi.driver") not in self._target_drivers
        return COPY if way == REBIND and lacks_driver else way

    def _overlaps_own_claims(self, volume: Object, app: AssignedApp) -> bool:
        """Whether further claims have the files of a local volume, but none of another app. A share can be served from elsewhere instead."""
        others = [] if share_of(volume) else self._ways.claims_with_the_same_files(volume)
        places = (self._assignment.places.get(ObjectKey(CLAIM, *other.split("/"))) for other in others)
        return bool(others) and all(place is None or set(place.apps) <= {app.name} for place in places)

    def _why_copied(self, copied: list[Object], folders: list[str]) -> str:
        if ending := sorted({"its file server" if share_of(volume) else "its Ceph cluster" for volume in copied if self._ways.ends_with_k3s(volume)}):
            return f"{' and '.join(ending)} {'is' if len(ending) == 1 else 'are'} lost when K3s is decommissioned"
        if nodes := sorted(filter(None, set(map(only_node, copied)))):
            return f"its data is only on the disk of {', '.join(nodes)}"
        if storages := sorted({storage_of(volume) for volume in copied if volume}):
            return f"Talos cannot use its volumes on {', '.join(storages)}"
        if copied:
            return "its PVCs are not bound yet, so their storage is unknown"
        return f"on Talos, a PVC replaces {', '.join(folders)}"

    def _folders(self, app: AssignedApp) -> tuple[list[str], tuple[str, ...]]:
        """The folders of nodes that can be copied, and the others."""
        specs = [(workload, pods.spec) for workload in app.workloads for pods in self._assignment.pods_of(workload)]
        uncopied = {folder for workload, spec in specs for folder in (data_folders(spec) if workload.kind == "DaemonSet" else single_files(spec))}
        return sorted({folder for _, spec in specs for folder in data_folders(spec)} - uncopied), tuple(sorted(uncopied))

    def _written_shares(self, workload: ObjectKey) -> Iterator[str]:
        claims = (key for key in self._assignment.companions_of(workload) if key.kind == CLAIM)
        shares = {claim.name: share_of(volume_of(self._assignment, claim)) for claim in claims}
        for pods in self._assignment.pods_of(workload):
            yield from (share for share, writes in shares_of_pod(pods.spec, shares) if writes)

    def _has_other_writers(self, share: str, app: AssignedApp) -> bool:
        return any(overlap(share, other) and not set(writers).issubset(app.workloads) for other, writers in self._writers.items())

    def _databases(self, app: AssignedApp) -> tuple[str, ...]:
        engines = map(engine_of, self._assignment.programs_of(*app.workloads))
        return tuple(dict.fromkeys(filter(None, (*engines, *("postgres" for key in app.workloads if key.kind == POSTGRES_CLUSTER)))))

    def _sidecar_databases(self, app: AssignedApp) -> Iterator[tuple[str, str]]:
        """The servers among the init containers, which the plan has to name."""
        for workload in app.workloads:
            for program in self._assignment.programs_of(workload):
                if program.is_init and (engine := engine_of(program)):
                    yield f"{workload.name}/{program.name}", engine

    def _why_single(self, app: AssignedApp) -> str:
        """Why only one cluster may run an app without data; "" if both may."""
        programs = self._assignment.programs_of(*app.workloads)
        jobs = [key for key in (*app.owned, *app.created) if key.kind == "Job" and key not in self._assignment.index.owners]
        reasons = [
            *(_SINGLE_KINDS[workload.kind] for workload in app.workloads if workload.kind in _SINGLE_KINDS),
            *("only one cluster can have its device" for program in programs if has_portable_device(program.pods, program.entries)),
            *(why if program is programs[0] else f"container {program.name}: {why}" for program in programs if (why := why_single(program))),
            *(f"its Job {job.name} would run on both clusters" for job in jobs),
            *(f"{key.name} accepts only the tokens of its own cluster" for key in app.workloads if self._assignment.token_logins.get(key)),
            *(["it runs at fixed times"] if all(workload.kind == "CronJob" for workload in app.workloads) else []),
            *(f"Kubernetes never runs its {key.kind} {key.name} twice" for key in app.workloads if _runs_alone(key, self._assignment)),
        ]
        return next(iter(reasons), "")


def _runs_alone(workload: ObjectKey, assignment: Assignment) -> bool:
    """Whether a workload has one Pod, which an update ends before it starts the next one (facts/kubernetes#rollout-strategies)."""
    spec = value_at(assignment.objects.get(workload), "spec") or {}
    ends_first = value_at(spec, "strategy.type") == "Recreate" or value_at(spec, "strategy.rollingUpdate.maxSurge") in (0, "0%")
    return spec.get("replicas", 1) == 1 and (workload.kind == "StatefulSet" or ends_first)
