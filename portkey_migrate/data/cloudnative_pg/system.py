"""Changes of a cluster that take several requests. Each can be interrupted anywhere, and sent again.

| kind | exists when |
|---|---|
| `Replica` | this transition has emptied the cluster, and has told the operator to fill it from the other side, which has not failed |
| `Promotion` | it is no replica, and has no Pod of a replica |
| `Admission` | it lacks the rule that refuses clients |
| `Shutdown` | it has no Pod that was not told to end |
| `Release` | it owns no Service that `migrate` has made, and no Pod tries a volume for it |

The name of each is `SIDE/CLUSTER/KEY`.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import count

from portkey_migrate.apps.pods.helper_pods import HelperPods, part
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.cluster.workloads import POSTGRES_CLUSTER, REPLICA_LABEL, is_owned
from portkey_migrate.core.errors import Conflict, SendRefused, Unreachable
from portkey_migrate.core.model import CLUSTERS, Change, Fields, Observation, Ref, matches, value_at
from portkey_migrate.core.model.relays import OTHER_SIDE
from portkey_migrate.core.ports import Clock, RunCommand, System
from portkey_migrate.core.text import visible
from portkey_migrate.data.cloudnative_pg.room import RoomTrial, trial_pod
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.storage import postgres
from portkey_migrate.inspection.storage.postgres import CONTAINER, FOLLOWS, OF_CLUSTER, PAUSED, REFUSES_CLIENTS, SYSTEM
from portkey_migrate.systems.output import parsing

REPLICA, PROMOTION, ADMISSION, SHUTDOWN, RELEASE = "Replica", "Promotion", "Admission", "Shutdown", "Release"
DONE: Fields = {"done": True}
_RETAINED: Fields = {"spec.persistentVolumeReclaimPolicy": "Retain"}
_TIMEOUT, _CHECKPOINT_TIMEOUT = 30.0, 600.0  # seconds
_POSITION = (
    "SELECT pg_is_in_recovery(), CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END, "
    "(SELECT status FROM pg_stat_wal_receiver), (SELECT system_identifier FROM pg_control_system())"
)
_SIZE = "SELECT pg_tablespace_size('pg_default') + pg_tablespace_size('pg_global')"
_TABLESPACES = "SELECT spcname, pg_tablespace_size(oid) FROM pg_tablespace"
#: The time of the file has whole seconds.
_ADMITS_CLIENTS = (
    f"SELECT strpos(pg_read_file(file), '{REFUSES_CLIENTS}') = 0 AND pg_conf_load_time() >= (pg_stat_file(file)).modification "  # noqa: S608 - a constant
    "FROM current_setting('hba_file') AS file"
)


class PostgresClusters(HelperPods, System):
    """The clusters of CloudNativePG on both sides."""

    def __init__(self, systems: Mapping[str, System], clock: Clock, run: RunCommand, kubectl: Callable[[str], Sequence[str]]) -> None:
        super().__init__(systems, clock)
        self._run, self._kubectl, self._calls = run, kubectl, count()

    def read(self, ref: Ref) -> Observation:
        cluster, key = _cluster_of(ref)
        found = self.systems[cluster.system].read(cluster).object
        if ref.kind == REPLICA:
            is_done = value_at(found, FOLLOWS) == key and not any(map(postgres.has_failed, self._parts(cluster, "Job")))
        elif ref.kind == PROMOTION:
            is_done = not (postgres.is_replica(found) or value_at(found, PAUSED)) and not self._running(cluster, REPLICA_LABEL)
        elif ref.kind == ADMISSION:
            is_done = matches(found, postgres.access(found, admits_clients=True))
        elif ref.kind == RELEASE:
            is_done = not self._stand_ins(cluster) and not self._has_trial_pod(cluster)
        else:
            is_done = not self._running(cluster, OF_CLUSTER)
        return Observation(DONE, "1") if is_done else Observation(None)

    def send(self, change: Change, observed: Observation, token: str) -> str:
        cluster, key = _cluster_of(change.ref)
        if change.ref.kind == REPLICA:
            keeps_data = change.sent_only["keeps_volumes"] and not postgres.is_replica(self.systems[cluster.system].read(cluster).object)
            if not keeps_data:  # this frees room
                self._empty(cluster, token, keeps_data=False)
            self._try_room(cluster, key, token)
            if keeps_data:
                self._empty(cluster, token, keeps_data=True)
            self._own_services(cluster, token)
            self._patch(cluster, lambda found: postgres.as_replica(found, change.sent_only["host"], key), token)
        elif change.ref.kind == PROMOTION:
            self._patch(cluster, partial(_promotion, admits_clients=not change.sent_only.get("refuses_clients")), token)
            self._delete_all(cluster, "Pod", self._running(cluster, REPLICA_LABEL), token)
        elif change.ref.kind == ADMISSION:
            self._patch(cluster, partial(postgres.access, admits_clients=True), token)
        elif change.ref.kind == RELEASE:
            if self._has_trial_pod(cluster):
                RoomTrial(self, cluster, key, token).remove("left")
            for service in self._stand_ins(cluster):
                self._patch(service, lambda _: {"metadata.ownerReferences": None}, token)
        else:
            self._delete_all(cluster, "Pod", self._running(cluster, OF_CLUSTER), token)
        return ""

    def _try_room(self, cluster: Ref, key: str, token: str) -> None:
        sender = replace(cluster, system=OTHER_SIDE[cluster.system])
        found = self.systems[sender.system].read(sender).object
        status = value_at(found, "status") or {}
        primary = Ref(sender.system, "Pod", sender.namespace, status.get("currentPrimary", ""))
        size = self._query(primary, _SIZE)
        tablespaces = self._tablespaces(primary) if value_at(found, "spec.tablespaces") else {}
        RoomTrial(self, cluster, key, token).refuse_without_room(int(size), status.get("image", ""), tablespaces)

    def _tablespaces(self, pod: Ref) -> dict[str, int]:
        """The bytes of each tablespace."""
        answer = self._query(pod, _TABLESPACES)
        with parsing("its tablespaces", f"PostgreSQL in {pod.name}", answer):
            return {name: int(size) for name, size in (line.rsplit("|", 1) for line in answer.split("\n"))}

    def _has_trial_pod(self, cluster: Ref) -> bool:
        return self.systems[cluster.system].read(trial_pod(cluster)).object is not None

    def _empty(self, cluster: Ref, token: str, *, keeps_data: bool) -> None:
        """Leaves a cluster as it was when it was created. `keeps_data`: its volumes stay, without their claims."""
        system = self.systems[cluster.system]
        self._patch(cluster, lambda _: {PAUSED: "disabled"}, token)

        def is_empty() -> bool:
            parts = {kind: self._parts(cluster, kind) for kind in ("Job", "Pod", "PersistentVolumeClaim")}
            for volume in filter(None, (value_at(claim, "spec.volumeName") for claim in parts["PersistentVolumeClaim"] if keeps_data)):
                self._patch(Ref(cluster.system, "PersistentVolume", "", volume), lambda _: _RETAINED, token)
            for kind, of_kind in parts.items():
                self._delete_all(cluster, kind, of_kind, token)
            if any(parts.values()):
                return False
            self._patch(cluster, lambda _: {"status": None}, token)
            return not value_at(system.read(cluster).object, "status")

        self.wait_for(is_empty, f"{cluster} still has Pods or PVCs")

    def _own_services(self, cluster: Ref, token: str) -> None:
        """Callers that have moved before have got these Services. The operator stops at one that its cluster does not own."""
        system = self.systems[cluster.system]
        seen = system.read(cluster)
        owner = {"apiVersion": "postgresql.cnpg.io/v1", "kind": "Cluster", "name": cluster.name, "uid": seen.uid, "controller": True}
        additional = value_at(seen.object, "spec.managed.services.additional") or ()
        names = {
            *(f"{cluster.name}-{end}" for end in ("rw", "ro", "r", "any")),
            *(value_at(entry, "serviceTemplate.metadata.name") for entry in additional),
        }
        for service in system.list("Service", cluster.namespace)[0]:
            if service["metadata"]["name"] in names and not service["metadata"].get("ownerReferences"):
                ref = Ref(cluster.system, "Service", cluster.namespace, service["metadata"]["name"])
                self._patch(ref, lambda _: {"metadata.ownerReferences": [owner]}, token)

    def _stand_ins(self, cluster: Ref) -> list[Ref]:
        names = (service["metadata"]["name"] for service in self._parts(cluster, "Service") if value_at(service, MADE_BY_FIELD))
        return [Ref(cluster.system, "Service", cluster.namespace, name) for name in names]

    def _parts(self, cluster: Ref, kind: str) -> list[Object]:
        return [found for found in self.systems[cluster.system].list(kind, cluster.namespace)[0] if is_owned(found, "Cluster", cluster.name)]

    def _running(self, cluster: Ref, label: str) -> list[Object]:
        pods = self._parts(cluster, "Pod")
        return [pod for pod in pods if label in (pod["metadata"].get("labels") or {}) and "deletionTimestamp" not in pod["metadata"]]

    def _delete_all(self, cluster: Ref, kind: str, found: Sequence[Object], token: str) -> None:
        """Each by its uid, because the operator gives a new Pod the name of the old one."""
        for metadata in (manifest["metadata"] for manifest in found if "deletionTimestamp" not in manifest["metadata"]):
            ref, seen = Ref(cluster.system, kind, cluster.namespace, metadata["name"]), Observation({}, metadata["resourceVersion"], metadata["uid"])
            with suppress(Conflict):
                self.systems[ref.system].send(Change(ref, {}, None), seen, part(token, next(self._calls)))

    def _patch(self, ref: Ref, fields_for: Callable[[Object], Fields], token: str) -> Object:
        """Returns the object as it was before. The operator updates its status all the time, so a conflict is usual."""
        system = self.systems[ref.system]

        def attempt() -> Object | None:
            seen = system.read(ref)
            if seen.object is None:
                raise SendRefused(0, "NotFound", f"{ref} does not exist")
            fields = fields_for(seen.object)
            with suppress(Conflict):
                if not matches(seen.object, fields):
                    system.send(Change(ref, seen.fields(list(fields)), fields), seen, part(token, next(self._calls)))
                return seen.object
            return None

        return self.wait_for(attempt, f"{ref} is not changed") or {}

    def admits_clients(self, pod: Ref) -> bool:
        return self._query(pod, _ADMITS_CLIENTS) == "t"

    def checkpoint_seconds(self, pod: Ref) -> float:
        """How long a server takes to write its buffers to the disk, as at a shutdown."""
        began = self.clock.monotonic()
        self._query(pod, "CHECKPOINT", _CHECKPOINT_TIMEOUT)
        return self.clock.monotonic() - began

    def position(self, pod: Ref) -> postgres.Position:
        """How far a running server has written or replayed."""
        row = self._query(pod, _POSITION)
        with parsing(f"the position of {pod.name}", "psql", row):
            in_recovery, position, receiver, identifier = row.split("|")
            return {"in_recovery": in_recovery == "t", "position": _number(position), "streams": receiver == "streaming", "database": identifier}

    def last_checkpoint(self, pod: Ref) -> postgres.Checkpoint:
        """How far a server has written, as its files say."""
        output = self._exec(pod, "env", "LC_ALL=C", "pg_controldata")
        control = dict(re.findall(r"^([^:\n]+): +(\S.*)\n", output, re.MULTILINE))  # a position that is cut off would be an earlier one
        with parsing(f"the last checkpoint of {pod.name}", "pg_controldata", output):
            return {
                "shut_down": control["Database cluster state"] == "shut down",
                "position": _number(control["Latest checkpoint location"]),
                "database": control["Database system identifier"],
            }

    def _query(self, pod: Ref, query: str, timeout: float = _TIMEOUT) -> str:
        options = "--no-psqlrc", "--no-align", "--tuples-only", "--username=postgres"
        return self._exec(pod, "psql", *options, f"--command={query}", timeout=timeout).strip()

    def _exec(self, pod: Ref, *words: str, timeout: float = _TIMEOUT) -> str:
        place = ["--namespace", pod.namespace, pod.name, "--container", CONTAINER]
        result = self._run([*self._kubectl(pod.system), "exec", *place, "--", *words], timeout)
        if result.code:
            why = visible(next(iter(result.stderr.splitlines()), "no message"))[:200]
            raise Unreachable(f"PostgreSQL in {pod.name} on {CLUSTERS[pod.system]} does not answer", why=why)
        return result.stdout


def _promotion(cluster: Object, *, admits_clients: bool) -> Fields:
    """With its own settings and no data, the operator would create an empty database, and the app would start on it."""
    if postgres.lacks_data(cluster):
        kept = "Its earlier PVs are Released: see docs/reference/special-apps.md#cloudnativepg"
        raise SendRefused(0, "NoData", f"the first copy of {cluster['metadata']['name']} was not completed. {kept}")
    return postgres.as_primary(cluster, admits_clients=admits_clients) if postgres.is_replica(cluster) else {}


def ref_of(kind: str, side: str, namespace: str, cluster: str, key: str) -> Ref:
    return Ref(SYSTEM, kind, namespace, f"{side}/{cluster}/{key}")


def _cluster_of(ref: Ref) -> tuple[Ref, str]:
    side, name, key = ref.name.split("/")
    return Ref(side, POSTGRES_CLUSTER, ref.namespace, name), key


def _number(position: str) -> int:
    """A position in the write-ahead log, such as `16/B374D848`, in bytes."""
    high, _, low = (position or "0/0").partition("/")
    return int(high, 16) << 32 | int(low, 16)
