"""Reads the clusters of CloudNativePG: their fields, and how far a replica has come (facts/databases#cloudnativepg)."""

import json
from typing import Any, Protocol, TypedDict, cast

from portkey_migrate.core.cluster.conditions import condition_holds
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import REPLICA_LABEL, is_owned, is_primary_pod
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import CLUSTERS, Fields, Ref, escape_key, matches, value_at
from portkey_migrate.core.model.changes import annotation_path, split_path
from portkey_migrate.core.model.relays import OTHER_SIDE
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.workloads.pod_problems import explain
from portkey_migrate.systems.kube.clients import KUBECTL

# ---- the fields that control a cluster ----

SYSTEM = "cloudnative-pg"


CONTAINER, PORT = "postgres", 5432
OF_CLUSTER = "cnpg.io/cluster"  # the label of its Pods, claims, Jobs and Services


class Position(TypedDict):
    database: str  # the system identifier
    position: int
    in_recovery: bool
    streams: bool


class Checkpoint(TypedDict):
    database: str
    position: int
    shut_down: bool


class Servers(Protocol):
    """What this module asks `data.cloudnative_pg.system.PostgresClusters`."""

    def admits_clients(self, pod: Ref) -> bool: ...
    def checkpoint_seconds(self, pod: Ref) -> float: ...
    def position(self, pod: Ref) -> Position: ...
    def last_checkpoint(self, pod: Ref) -> Checkpoint: ...


def _servers(context: Context) -> Servers:
    return cast("Servers", context.system(SYSTEM))


#: PostgreSQL is shut down at once, and its Pods stay.
FENCED: Fields = {annotation_path("cnpg.io/fencedInstances"): '["*"]'}
PAUSED = annotation_path("cnpg.io/reconciliationLoop")
FOLLOWS = annotation_path("portkey-migrate.io/follows")  # the key of the transition that has made it a replica
AS_PRIMARY = annotation_path("portkey-migrate.io/as-primary")  # the fields that make a replica what it was before, as JSON
_NEVER = 2**30  # seconds
_SENDER = "portkey-migrate"
_RULES = "spec.postgresql.pg_hba"
#: While it is the first rule, PostgreSQL admits only the operator and the other instances.
REFUSES_CLIENTS = "host all all all reject # portkey-migrate"


def secret_names(cluster: Object) -> tuple[str, str]:
    """The Secrets with the certificate of the user for replication, and with the authority of the servers."""
    name, certificates = ObjectMeta(cluster).name, value_at(cluster, "spec.certificates") or {}
    return certificates.get("replicationTLSSecret") or f"{name}-replication", certificates.get("serverCASecret") or f"{name}-ca"


def as_replica(cluster: Object, host: str, key: str) -> Fields:
    """The change that makes an emptied cluster a replica of the server at `host`.

    Its Pod never gets ready, so no Service leads to a server that refuses writes. It makes no backups, because the other cluster has the archive.
    """
    certificate, authority = secret_names(cluster)
    sender = {
        "name": _SENDER,
        "connectionParameters": {"host": host, "user": "streaming_replica", "dbname": "postgres", "sslmode": "verify-ca"},
        "sslKey": {"name": certificate, "key": "tls.key"},
        "sslCert": {"name": certificate, "key": "tls.crt"},
        "sslRootCert": {"name": authority, "key": "ca.crt"},
    }
    fields = {
        "spec.bootstrap.initdb": None,
        "spec.bootstrap.recovery": None,
        "spec.bootstrap.pg_basebackup.source": _SENDER,
        "spec.replica.enabled": True,
        "spec.replica.source": _SENDER,
        "spec.externalClusters": [sender],
        "spec.probes.readiness.initialDelaySeconds": _NEVER,
        f"spec.inheritedMetadata.labels.{escape_key(REPLICA_LABEL)}": "true",
        "spec.backup": None,
        "spec.plugins": None,
    }
    earlier = value_at(cluster, AS_PRIMARY) or json.dumps(dict(_earlier_value(cluster, path) for path in fields))
    # It continues the archive of the other cluster on a new timeline, as after a failover.
    keeps_archive = {annotation_path("cnpg.io/skipEmptyWalArchiveCheck"): "enabled"}
    return {**fields, **keeps_archive, **dict.fromkeys(FENCED), AS_PRIMARY: earlier, FOLLOWS: key, PAUSED: None}


def as_primary(replica: Object, *, admits_clients: bool) -> Fields:
    """The change that promotes a replica."""
    return {**json.loads(value_at(replica, AS_PRIMARY)), **access(replica, admits_clients=admits_clients), AS_PRIMARY: None}


def access(cluster: Object | None, *, admits_clients: bool) -> Fields:
    """The rules of a cluster, with or without the one that refuses all clients. PostgreSQL needs no restart for them."""
    own = [rule for rule in value_at(cluster, _RULES) or () if rule != REFUSES_CLIENTS]
    return {_RULES: (own or None) if admits_clients else [REFUSES_CLIENTS, *own]}


def _earlier_value(cluster: Object, path: str) -> tuple[str, Any]:
    """A path with its value. If its parent is missing, the parent is named, so that no empty section stays."""
    keys = [escape_key(key) for key in split_path(path)]
    prefixes = (".".join(keys[:length]) for length in range(1, len(keys)))
    return next(((prefix, None) for prefix in prefixes if value_at(cluster, prefix) is None), (path, value_at(cluster, path)))


def is_replica(cluster: Object | None) -> bool:
    return bool(value_at(cluster, AS_PRIMARY))


def lacks_data(cluster: Object | None) -> bool:
    """Whether a cluster is being emptied, or is a replica whose first copy has not ended."""
    return bool(value_at(cluster, PAUSED)) or (is_replica(cluster) and not value_at(cluster, "status.currentPrimary"))


def is_fenced(cluster: Object | None) -> bool:
    return matches(cluster, FENCED)


def has_failed(job: Object) -> bool:
    return condition_holds(job, "Failed")


# ---- a replica and the cluster that it follows ----

_SMALL_LAG = 16 * 2**20  # bytes, one file of the log


def follows(context: Context, replica: Ref) -> CheckResult:
    """Whether a replica receives the log of the other side, and is close behind."""
    pods = [pod for pod in context.list(replica.system, "Pod", replica.namespace) if _is_part(pod, replica)]
    failed = [job for job in context.list(replica.system, "Job", replica.namespace) if is_owned(job, "Cluster", replica.name) and has_failed(job)]
    if failed:
        name = ObjectMeta(failed[0]).name
        fix = Fix(to_copy=KUBECTL.line(context, replica.system, replica.namespace, "logs", f"job/{name}"))
        return block(f"the first copy of {replica.name} has failed", fix)
    try:
        received = _servers(context).position(_primary_pod(context, replica))
        sent = _servers(context).position(_primary_pod(context, _sender_of(replica)))
    except Unreachable as error:
        why = explain(context, replica, pods)[0] or value_at(context.get(replica).object, "status.phase") or error.what
        return _later(f"{replica.name}: {why}", "the first copy of the database")
    if received["database"] != sent["database"] or not received["in_recovery"]:
        return block(f"{replica} is not a replica of the cluster on the other side")
    lag = max(sent["position"] - received["position"], 0)
    if not received["streams"] or lag > _SMALL_LAG:
        return _later(f"{replica.name} is {lag / 1e6:.0f} MB behind{'' if received['streams'] else ', and not connected'}", "the replica")
    return ok(f"{replica.name} on {CLUSTERS[replica.system]} follows, {lag} bytes behind", value=lag)


def is_complete(context: Context, replica: Ref) -> CheckResult:
    """Whether a replica has replayed the record with which the other side has shut down. No transaction can follow that one."""
    if not is_replica(context.get(replica).object):
        return block(f"{replica} is not a replica")
    try:
        sent = _servers(context).last_checkpoint(_primary_pod(context, _sender_of(replica)))
        received = _servers(context).position(_primary_pod(context, replica))
    except Unreachable as error:
        return _later(error.what, "PostgreSQL to answer")
    if not sent["shut_down"]:
        return _later(f"{replica.name} has not shut down yet", "PostgreSQL to shut down")
    if received["database"] != sent["database"] or received["position"] <= sent["position"]:
        command = KUBECTL.line(
            context, "target", replica.namespace, "annotate", "clusters.postgresql.cnpg.io", replica.name, "cnpg.io/fencedInstances-"
        )
        fix = Fix("in a rollback, start it on Talos again, and repeat the rollback with --to prepared", command) if context.rolling_back else ""
        return _later(f"the replica of {replica.name} lacks the last transactions", "the replica").changed(fix=fix)
    return ok(f"the replica of {replica.name} has every transaction")


def takes_writes(context: Context, cluster: Ref) -> CheckResult:
    try:
        in_recovery = _servers(context).position(_primary_pod(context, cluster))["in_recovery"]
    except Unreachable as error:
        return _later(error.what, "PostgreSQL to answer")
    return _later(f"{cluster.name} is not promoted yet", "the promotion") if in_recovery else ok(f"{cluster.name} takes writes")


def admits_clients(context: Context, cluster: Ref) -> CheckResult:
    try:
        is_open = _servers(context).admits_clients(_primary_pod(context, cluster))
    except Unreachable as error:
        return _later(error.what, "PostgreSQL to answer")
    if is_open:
        return ok(f"{cluster.name} admits clients")
    return not_yet(f"{cluster.name} has not loaded its rules yet", None, "PostgreSQL to admit clients", retry_after=0.2)


def seconds_to_shut_down(context: Context, replica: Ref) -> float:
    """How long a checkpoint takes on the other side, and then on the replica. Both shut down in the downtime, and have less to write after this."""
    return sum(_servers(context).checkpoint_seconds(_primary_pod(context, cluster)) for cluster in (_sender_of(replica), replica))


def _primary_pod(context: Context, cluster: Ref) -> Ref:
    pods = [pod for pod in context.list(cluster.system, "Pod", cluster.namespace) if is_owned(pod, "Cluster", cluster.name)]
    named = value_at(context.get(cluster).object, "status.currentPrimary")
    primary = next((pod for pod in pods if (ObjectMeta(pod).name == named if named else is_primary_pod(pod))), None)
    if primary is None:
        raise Unreachable(f"{cluster.name} has no primary Pod on {CLUSTERS[cluster.system]}")
    return Ref(cluster.system, "Pod", cluster.namespace, ObjectMeta(primary).name)


def _is_part(pod: Object, cluster: Ref) -> bool:
    owners = {owner["kind"] for owner in pod["metadata"].get("ownerReferences") or ()}
    return bool((pod["metadata"].get("labels") or {}).get(OF_CLUSTER) == cluster.name and owners & {"Cluster", "Job"})


def _sender_of(replica: Ref) -> Ref:
    return Ref(OTHER_SIDE[replica.system], replica.kind, replica.namespace, replica.name)


def _later(why: str, waits_for: str) -> CheckResult:
    return not_yet(why, None, waits_for, retry_after=1.0)
