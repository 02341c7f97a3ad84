"""The fields by which the operator is told what to do (facts/databases#cloudnativepg)."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.cluster.cluster_operators import REPLICA_LABEL
from portkey_migrate.core.model import Fields, escape_key, matches, value_at
from portkey_migrate.core.model.changes import split_path

SYSTEM = "cloudnative-pg"

Object = Mapping[str, Any]

CONTAINER, PORT = "postgres", 5432
OF_CLUSTER = "cnpg.io/cluster"  # the label of its Pods, claims, Jobs and Services


def _annotation(key: str) -> str:
    return f"metadata.annotations.{escape_key(key)}"


#: PostgreSQL is shut down at once, and its Pods stay.
FENCED: Fields = {_annotation("cnpg.io/fencedInstances"): '["*"]'}
PAUSED = _annotation("cnpg.io/reconciliationLoop")
FOLLOWS = _annotation("portkey-migrate.io/follows")  # the key of the transition that has made it a replica
AS_PRIMARY = _annotation("portkey-migrate.io/as-primary")  # the fields that make a replica what it was before, as JSON
_NEVER = 2**30  # seconds
_SENDER = "portkey-migrate"
_RULES = "spec.postgresql.pg_hba"
#: While it is the first rule, PostgreSQL admits only the operator and the other instances.
REFUSES_CLIENTS = "host all all all reject # portkey-migrate"


def secret_names(cluster: Object) -> tuple[str, str]:
    """The Secrets with the certificate of the user for replication, and with the authority of the servers."""
    name, certificates = cluster["metadata"]["name"], value_at(cluster, "spec.certificates") or {}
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
    keeps_archive = {_annotation("cnpg.io/skipEmptyWalArchiveCheck"): "enabled"}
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
    return any((condition["type"], condition["status"]) == ("Failed", "True") for condition in value_at(job, "status.conditions") or ())
